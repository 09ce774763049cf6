//! The known defects of servers and client libraries, with the versions that have them.
//!
//! The records are in `fixtures/embedded/defects`. The findings page and the built-in deviations
//! are generated from them.

pub(crate) mod acceptance;
pub(crate) mod change;
pub(crate) mod deviations;
mod feature;
#[cfg(test)]
mod findings_page;
mod observed;
mod record;
#[cfg(test)]
mod tests;
mod trigger;
mod versions;

use std::sync::LazyLock;

pub(crate) use feature::{Feature, Harm};
pub(crate) use observed::UsedFeatures;
pub(crate) use record::Defect;
use serde::Deserialize;
pub(crate) use trigger::{FailedRun, Trigger};
pub(crate) use versions::Standing;

use crate::names::release::Release;
use crate::suite::loading::parse::parse_document;

/// The text of each product's file.
const FILES: &[&str] = &[
    include_str!("../../fixtures/embedded/defects/kafka.yaml"),
    include_str!("../../fixtures/embedded/defects/nisshi.yaml"),
    include_str!("../../fixtures/embedded/defects/kfake.yaml"),
    include_str!("../../fixtures/embedded/defects/kafka-clients.yaml"),
    include_str!("../../fixtures/embedded/defects/kafkajs.yaml"),
    include_str!("../../fixtures/embedded/defects/librdkafka.yaml"),
    include_str!("../../fixtures/embedded/defects/rdkafka.yaml"),
    include_str!("../../fixtures/embedded/defects/pulsar.yaml"),
    include_str!("../../fixtures/embedded/defects/pulsar-client-java.yaml"),
    include_str!("../../fixtures/embedded/defects/pulsar-client-go.yaml"),
    include_str!("../../fixtures/embedded/defects/pulsar-client-cpp.yaml"),
    include_str!("../../fixtures/embedded/defects/pulsar-rs.yaml"),
];

static DEFECTS: LazyLock<Vec<Defect>> =
    LazyLock::new(|| FILES.iter().copied().flat_map(parse_product).collect());

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProductFile {
    product: String,
    /// The libraries that ship or link this one, and so can have any of its defects.
    #[serde(default)]
    wrapped_by: Vec<String>,
    defects: Vec<Defect>,
}

/// A defect that a release has or may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exposure {
    pub(crate) defect: &'static Defect,
    /// Never `NotAffected`.
    pub(crate) standing: Standing,
}

/// Every known defect, grouped by product.
pub(crate) fn all() -> &'static [Defect] {
    &DEFECTS
}

/// The defects that a release has or may have, each once. `bundled` is the native library that it
/// ships. That version decides the library's defects, because a wrapper can be built with another.
pub(crate) fn of_release(release: &Release, bundled: Option<&Release>) -> Vec<Exposure> {
    let exposures = all().iter().map(|defect| {
        let native = bundled.filter(|library| library.product == defect.product);
        Exposure { defect, standing: defect.standing(native.unwrap_or(release)) }
    });
    exposures.filter(|exposure| exposure.standing != Standing::NotAffected).collect()
}

fn parse_product(text: &str) -> Vec<Defect> {
    let mut file: ProductFile = parse_document(text).expect("a test parses the embedded defects");
    for defect in &mut file.defects {
        defect.product.clone_from(&file.product);
        for wrapper in &file.wrapped_by {
            defect.wrappers.entry(wrapper.clone()).or_default();
        }
    }
    file.defects
}
