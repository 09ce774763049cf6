//! Finds an optional capability that a scenario needs and its worker does not list.

use super::request::Request;
use super::unit::Place;
use crate::suite::manifest::{ClientManifest, Lack};
use crate::suite::model::Scenario;
use crate::suite::vocabulary::{OPTIONAL, concerns};

/// The other optional capabilities concern the producer's client.
const OF_CONSUMER: [&str; 2] = ["batched_handling", "handler_threads"];

/// The first such capability.
pub(super) fn lacking(
    scenario: &Scenario,
    place: &Place,
    consumer: &ClientManifest,
    request: &Request,
) -> Option<Lack> {
    let producer = place.producer.as_ref().and_then(|other| {
        let manifests = request.manifests.iter().chain(&request.publisher);
        let mut clients = manifests.filter_map(|manifest| manifest.clients.get(&place.broker));
        clients
            .find(|own| own.library == other.client.library && own.version == other.client.version)
    });
    let is_needed = |name: &str| {
        scenario.needs.iter().any(|need| need.value == name)
            || scenario.workload.attributes.iter().any(|rule| rule.has.needs() == Some(name))
    };
    OPTIONAL.iter().copied().find_map(|name| {
        let client = producer.filter(|_| !OF_CONSUMER.contains(&name)).unwrap_or(consumer);
        let is_listed = client.capabilities.iter().any(|own| own == name);
        if is_listed || !is_needed(name) || !concerns(name, place.broker) {
            return None;
        }
        let declared = client.lacks.iter().find(|lack| lack.capability == name).cloned();
        Some(declared.unwrap_or_else(|| Lack {
            capability: name.to_owned(),
            reason: format!("the worker for {} does not implement it", client.library),
            url: String::from("docs/worker-protocol.md"),
        }))
    })
}
