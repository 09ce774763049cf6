//! Chooses the one client that runs each scenario of a broker's conformance profile.

use std::collections::{BTreeMap, BTreeSet};

use super::build::{needed_capabilities, scenario_variant};
use super::candidates::Candidate;
use super::conformance::restarts;
use super::request::{Exclusions, Request};
use super::{deviation, optional_capabilities};
use crate::suite::definition::vocabulary::OPTIONAL_CAPABILITIES;

/// The Rust worker starts fastest and needs no toolchain. The Java clients have the most features.
const PREFERRED_LANGUAGES: [&str; 2] = ["rust", "java"];
/// librdkafka sometimes stays out of its group after a restart, which is not the broker's defect.
const PREFERRED_LANGUAGES_FOR_RESTARTS: [&str; 2] = ["java", "rust"];

/// Orders the clients of a scenario. The lowest is the best, and the first field decides first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    lacks_capability: bool,
    is_excluded: bool,
    has_known_deviation: bool,
    language_position: usize,
}

/// Keeps the best of the candidates that differ only in their client.
pub(super) fn keep_best_clients(
    candidates: &mut Vec<Candidate<'_>>,
    request: &Request,
    exclusions: &Exclusions,
) {
    let mut alternatives: BTreeMap<_, Vec<&Candidate<'_>>> = BTreeMap::new();
    for candidate in &*candidates {
        let cell = &candidate.cell;
        let control = candidate.control.map(|control| &control.id);
        let servers = (&cell.server_pin, &cell.database_pin);
        let key = (&cell.scenario, servers, control, &candidate.repetition_suffix);
        alternatives.entry(key).or_default().push(candidate);
    }
    let mut chosen_ids = BTreeSet::new();
    for group in alternatives.into_values() {
        let best = group.into_iter().min_by_key(|candidate| rank(candidate, request, exclusions));
        chosen_ids.extend(best.map(|candidate| candidate.cell.id.clone()));
    }
    candidates.retain(|candidate| chosen_ids.contains(&candidate.cell.id));
}

/// The first capability or option that the scenario needs and the client does not declare.
pub(super) fn missing_in_client(candidate: &Candidate<'_>, request: &Request) -> Option<String> {
    let Candidate { scenario, client, resolved, .. } = candidate;
    let target = &resolved.target;
    let manifest = client.current.client;
    let mut needed = needed_capabilities(scenario, target.broker);
    // An optional capability can belong to the producer's client, so it has its own look-up.
    needed.retain(|name| !OPTIONAL_CAPABILITIES.contains(name));
    let is_declared = |name: &str| manifest.capabilities.iter().any(|declared| declared == name);
    if let Some(name) = needed.into_iter().find(|name| !is_declared(name)) {
        return Some(name.to_owned());
    }
    let variant = scenario_variant(scenario.spec, resolved, None);
    optional_capabilities::missing_capability(scenario.spec, target, manifest, request)
        .or_else(|| client.missing_option(&variant, target, request))
        .map(|missing| missing.capability)
}

fn rank(candidate: &Candidate<'_>, request: &Request, exclusions: &Exclusions) -> Rank {
    let Candidate { scenario, client, resolved, cell, .. } = candidate;
    let worker = client.current.manifest;
    let variant = scenario_variant(scenario.spec, resolved, None);
    let issues =
        deviation::applicable_issues(&scenario.known_issues, &resolved.target, &variant.checks);
    let languages = if restarts(scenario.spec, cell.broker.into()) {
        PREFERRED_LANGUAGES_FOR_RESTARTS
    } else {
        PREFERRED_LANGUAGES
    };
    let position = languages.iter().position(|language| *language == worker.language);
    Rank {
        lacks_capability: missing_in_client(candidate, request).is_some(),
        is_excluded: exclusions.matching(worker, cell.broker).is_some(),
        has_known_deviation: issues.iter().any(|issue| issue.of.library().is_some()),
        language_position: position.unwrap_or(languages.len()),
    }
}
