//! Lists the known defects of the tested releases, each with the features that it concerns. They
//! change no result. The records are those of the release that writes the report, and so are no
//! part of the evidence.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Conformance;
use crate::defects::{self, Defect, Feature, Harm, Standing};
use crate::names::release::Release;
use crate::plan::Plan;
use crate::plan::conformance::ConformanceProfile;

/// Stands for the feature of a defect that concerns none of a report's features.
pub(crate) const OTHER_FEATURES: &str = "other";

/// A recorded defect of a tested release, whether or not a scenario shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KnownDefect {
    pub(crate) id: String,
    /// The product and version that has it.
    pub(crate) release: String,
    pub(crate) title: String,
    pub(crate) harm: Harm,
    /// The behaviour is documented or looks deliberate.
    pub(crate) hazard: bool,
    /// The features of the report that it concerns, or else `other`.
    pub(crate) features: BTreeSet<String>,
    /// The URL of the upstream report, fix or source code.
    pub(crate) source: String,
}

impl KnownDefect {
    /// Such as `stall` or `hazard of loss`.
    pub(crate) fn describe_harm(&self) -> String {
        if self.hazard { format!("hazard of {}", self.harm) } else { self.harm.to_string() }
    }
}

impl Conformance {
    pub(crate) fn defects_of(&self, feature: &str) -> Vec<&KnownDefect> {
        self.known_defects.iter().filter(|defect| defect.features.contains(feature)).collect()
    }

    /// The features that have a known defect.
    pub(crate) fn defective_features(&self) -> BTreeSet<&String> {
        self.known_defects.iter().flat_map(|defect| &defect.features).collect()
    }
}

/// The defects that a tested release is known to have. `native_library` gives the library that a
/// wrapper ships.
pub(crate) fn find(
    file: &Conformance,
    plans: &[&Plan],
    native_library: fn(&Release) -> Option<Release>,
) -> Vec<KnownDefect> {
    let reported = file.standings.clone().unwrap_or_default().features;
    let mut found = Vec::new();
    for release in tested_releases(file, plans) {
        let native = native_library(&release);
        let is_affected = |defect: &&Defect| {
            let mut builds = native.iter().chain([&release]);
            builds.any(|build| defect.standing(build) == Standing::Affected)
        };
        for defect in defects::all().iter().filter(is_affected) {
            let mut features = concerned_features(defect);
            features.retain(|feature| reported.contains_key(feature));
            if features.is_empty() {
                features.insert(OTHER_FEATURES.to_owned());
            }
            found.push(KnownDefect {
                id: defect.id.clone(),
                release: release.to_string(),
                title: defect.title.clone(),
                harm: defect.harm,
                hazard: defect.hazard,
                features,
                source: defect.source.clone(),
            });
        }
    }
    found
}

/// The subjects of the report, by the names that the records give them.
fn tested_releases(file: &Conformance, plans: &[&Plan]) -> BTreeSet<Release> {
    let profile = ConformanceProfile::named(&file.run.profile);
    let mut releases = BTreeSet::new();
    if profile.is_none_or(|profile| !profile.tests_broker()) {
        let cells = plans.iter().flat_map(|plan| &plan.cells);
        let products = cells.map(|cell| (product_of(&cell.client.library), &cell.client.version));
        releases.extend(products.map(|(product, version)| Release::new(product, version)));
    }
    if profile.is_none_or(ConformanceProfile::tests_broker) {
        // Another vendor's server has an Apache version only as its level of compatibility.
        let project = file.implementation.project.to_lowercase();
        let product = project.strip_prefix("apache ").unwrap_or(&project);
        for server in plans.iter().flat_map(|plan| &plan.units).map(|unit| &unit.server) {
            releases.insert(if server.cluster_file.is_none() && server.images.is_empty() {
                Release::new(&server.kind.to_string(), &server.pin)
            } else {
                Release::new(product, &file.implementation.version)
            });
        }
    }
    releases
}

/// The names, in a conformance report, of the optional features that the defect needs.
fn concerned_features(defect: &Defect) -> BTreeSet<String> {
    let needs = |feature: Feature| defect.needs.contains(&feature);
    let names = defect.needs.iter().filter_map(|feature| match feature {
        Feature::ShareGroup | Feature::DeadLetterPolicy
            if needs(Feature::ShareGroup) && needs(Feature::DeadLetterPolicy) =>
        {
            Some("share_group_dlq")
        }
        Feature::ShareGroup => Some("share_groups"),
        Feature::DeadLetterPolicy => Some("dead_letter_policy"),
        Feature::ConsumerProtocol => Some("consumer_protocol"),
        Feature::IdempotentProducer => Some("idempotent_producer"),
        Feature::Transactions => Some("transactions"),
        Feature::Chunking => Some("chunking"),
        Feature::BatchIndexAck => Some("batch_index_ack"),
        Feature::CumulativeAck => Some("cumulative_ack"),
        Feature::AckReceipt => Some("ack_receipt"),
        Feature::RetryTopic => Some("retry_topic"),
        Feature::DelayedDelivery => Some("delayed_delivery"),
        Feature::AutoCommit => Some("auto_commit"),
        Feature::BlockIfQueueFull => Some("pending_limit"),
        _ => None,
    });
    names.map(str::to_owned).collect()
}

/// A worker's manifest calls the crate by its own name, which the records keep for the broker.
fn product_of(library: &str) -> &str {
    if library == "pulsar" { "pulsar-rs" } else { library }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::BrokerKind;
    use crate::plan::Request;
    use crate::plan::conformance::tests::{plan, request};
    use crate::plan::external::{BrokerSettings, restrict};
    use crate::reports::conformance::file::comparison_table;
    use crate::reports::conformance::profile_result::tests::{file_of, passing_report};

    fn file_with_defects(plan: &Plan, project: &str) -> Conformance {
        let mut file = file_of(plan, &passing_report(plan));
        project.clone_into(&mut file.implementation.project);
        "4.3.1".clone_into(&mut file.implementation.version);
        file.known_defects = find(&file, &[plan], |_| None);
        file
    }

    #[test]
    fn a_defect_stands_beside_its_feature_but_only_for_its_product() {
        let overrides = vec!["kafka=4.3.1".to_owned()];
        let local = plan(&Request { overrides, ..request("kafka.broker", &["java", "rust"]) });
        let table = comparison_table(&[file_with_defects(&local, "Example")]);
        let row =
            "| feature transactions | passed; known: kafka-transaction-marker-skipped (stall)";
        assert!(table.contains(row), "{table}");
        assert!(!table.contains("librdkafka-"), "{table}");
        let cluster = restrict(local, "a.yaml", BrokerKind::Kafka, &BrokerSettings::default());
        assert!(file_with_defects(&cluster, "Example").known_defects.is_empty());
        assert_eq!(file_with_defects(&cluster, "Apache Kafka").defects_of("transactions").len(), 1);
    }

    #[test]
    fn a_client_has_its_own_defects_and_not_those_of_the_broker() {
        let file = file_with_defects(&plan(&request("pulsar.client", &["rust"])), "Example");
        assert!(!file.defects_of(OTHER_FEATURES).is_empty());
        assert!(file.known_defects.iter().all(|defect| defect.id.starts_with("pulsar-rs-")));
    }
}
