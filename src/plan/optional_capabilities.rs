//! Finds an optional capability that a scenario needs and its worker does not list.

use super::request::Request;
use super::unit::UnitTarget;
use super::{ClientPin, gap};
use crate::checks::CheckSpec;
use crate::checks::spec::{FaultSpec, script};
use crate::suite::definition::manifest::{ClientManifest, MissingCapability};
use crate::suite::definition::model::Scenario;
use crate::suite::definition::vocabulary::{OPTIONAL_CAPABILITIES, capability_applies_to};

/// The optional capabilities that are looked up in the consumer's client. All others are looked up
/// in the producer's client, if the unit has a separate one.
pub(super) const CONSUMER_CAPABILITIES: [&str; 5] = [
    "batched_handling",
    "broker_dead_letters",
    "handler_threads",
    script::CAPABILITY,
    script::TOPICS_CAPABILITY,
];

pub(super) fn missing_capability(
    scenario: &Scenario,
    target: &UnitTarget,
    consumer: &ClientManifest,
    request: &Request,
) -> Option<MissingCapability> {
    let producer = target.producer.as_ref().and_then(|producer| {
        let manifests = request.all_manifests();
        let mut clients = manifests.filter_map(|manifest| manifest.clients.get(&target.broker));
        clients.find(|client| ClientPin::from_manifest(client) == producer.client)
    });
    let services = || scenario.workers.values().filter_map(|worker| worker.value.program.as_ref());
    let holds_back_events = scenario.faults.iter().any(
        |fault| matches!(&fault.value, FaultSpec::Interaction(spec) if spec.holds_back_events()),
    );
    let is_overlap = scenario
        .checks
        .iter()
        .any(|check| matches!(&check.value, CheckSpec::State(spec) if spec.is_overlap()));
    let calls = scenario.workload.script.as_ref();
    let needs_topics = calls.is_some_and(script::Script::needs_topics_capability);
    let is_needed = |name: &str| {
        scenario.needs.iter().any(|need| need.value == name)
            || (name == script::CAPABILITY && calls.is_some())
            || (name == script::TOPICS_CAPABILITY && needs_topics)
            || (name == "streamed_workload" && (holds_back_events || is_overlap))
            || (name == "chosen_partition" && is_overlap)
            || services().flat_map(|service| &service.samples).any(|sample| sample.needs(name))
            || scenario
                .workload
                .attributes
                .iter()
                .any(|rule| rule.has.required_capability() == Some(name))
    };
    OPTIONAL_CAPABILITIES.iter().copied().find_map(|name| {
        let client =
            producer.filter(|_| !CONSUMER_CAPABILITIES.contains(&name)).unwrap_or(consumer);
        if !is_needed(name) || !capability_applies_to(name, target.broker) {
            return None;
        }
        gap::missing_in(client, name)
    })
}
