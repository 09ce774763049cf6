//! Derives the built-in deviations from the defects, and writes deviations as YAML.

use serde_json::json;

use super::record::{Defect, FailingChecks};
use crate::names::{BrokerKind, ServerKind};
use crate::suite::definition::deviations::{AffectedVersions, DeviationSpec};

/// Starts the id of every scenario in `fixtures/conformance`.
const WORKER_PROTOCOL_PREFIX: &str = "conformance/";

/// Scenarios that are loaded together. A deviation is invalid beside any others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suites {
    /// Those in `suites`.
    BuiltIn,
    /// Those of `validate --worker`.
    WorkerProtocol,
}

impl Suites {
    fn of(failing: &FailingChecks) -> Self {
        let is_protocol = failing.scenarios.iter().any(|id| id.starts_with(WORKER_PROTOCOL_PREFIX));
        if is_protocol { Self::WorkerProtocol } else { Self::BuiltIn }
    }
}

/// The deviations of all defects in these suites. None has an expiry date.
pub(crate) fn in_suites(suites: Suites) -> Vec<DeviationSpec> {
    let mut deviations = Vec::new();
    for defect in super::all() {
        for failing in defect.deviations.iter().filter(|failing| Suites::of(failing) == suites) {
            let products = match failing.wrappers.as_slice() {
                [] => std::slice::from_ref(&defect.product),
                wrappers => wrappers,
            };
            for product in products {
                deviations.extend(failing.checks.iter().map(|check| DeviationSpec {
                    scenarios: failing.scenarios.clone(),
                    check: check.clone(),
                    versions_of: affected_versions(defect, product),
                    reason: defect.title.trim_end_matches('.').to_owned(),
                    url: defect.source.clone(),
                    expires: None,
                    occurs: failing.occurs,
                }));
            }
        }
    }
    deviations
}

fn affected_versions(defect: &Defect, product: &str) -> AffectedVersions {
    let versions = defect.versions_of(product).map(|known| known.affected_range());
    let versions = versions.unwrap_or_default();
    let broker = BrokerKind::ALL.into_iter().find(|broker| broker.to_string() == product);
    let server = broker.map(ServerKind::from);
    // A worker's manifest calls the crate by its own name, which a record keeps for the broker.
    let library = if product == "pulsar-rs" { "pulsar" } else { product };
    let client = server.is_none().then(|| library.to_owned());
    AffectedVersions { client, server, versions }
}

/// The lines of a deviations file. Text is written as JSON strings, which YAML reads unchanged.
pub(crate) fn yaml_lines(deviations: &[DeviationSpec]) -> Vec<String> {
    let mut lines = vec![String::from("kind: deviations"), String::from("deviations:")];
    for deviation in deviations {
        let AffectedVersions { client, server, versions } = &deviation.versions_of;
        let subject = match server {
            Some(server) => format!("server: {}", json!(server)),
            None => format!("client: {}", json!(client)),
        };
        let scenarios = Vec::from_iter(deviation.scenarios.iter().map(|id| json!(id).to_string()));
        lines.extend([
            format!("  - scenarios: [{}]", scenarios.join(", ")),
            format!("    check: {}", deviation.check),
            format!("    for: {{{subject}, versions: {}}}", json!(versions)),
            format!("    reason: {}", json!(deviation.reason)),
            format!("    url: {}", json!(deviation.url)),
        ]);
        lines.extend(deviation.expires.iter().map(|date| format!("    expires: {date}")));
        lines.push(format!("    occurs: {}", deviation.occurs));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "\
# yaml-language-server: $schema=../fixtures/schemas/deviations.schema.json
# The checks that known defects fail, generated from ackproof's fixtures/embedded/defects.
# No entry has `expires`, so each explains a failure and none accepts it.
";

    #[test]
    fn the_built_in_deviations_are_current() {
        let path = "suites/deviations.yaml";
        let expected = format!("{HEADER}{}\n", yaml_lines(&in_suites(Suites::BuiltIn)).join("\n"));
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(path, &expected).unwrap();
        }
        let stored = std::fs::read_to_string(path).unwrap();
        assert!(stored == expected, "{path} is stale: run `UPDATE_GOLDEN=1 cargo test defects::`");
    }

    #[test]
    fn a_deviation_names_the_crate_as_a_client_and_the_broker_as_a_server() {
        let deviations = in_suites(Suites::BuiltIn);
        let subject_of = |scenario: &str| {
            let entry = deviations.iter().find(|entry| entry.scenarios == [scenario]).unwrap();
            (entry.versions_of.client.as_deref(), entry.versions_of.server)
        };
        assert_eq!(subject_of("findings/nack-in-batch"), (Some("pulsar"), None));
        assert_eq!(subject_of("reports/b04-counted"), (None, Some(ServerKind::Pulsar)));
        assert_eq!(subject_of("reports/b48-auto-commit"), (Some("rdkafka"), None));
    }
}
