//! Finds the features of a valid scenario that ackproof cannot run, which make a cell unsupported.
//! What a client library lacks does not belong here: its manifest lists that, with a source.

use crate::checks::CheckSpec;
use crate::checks::events::order::OrderBy;
use crate::checks::spec::{FaultSpec, skew};
use crate::names::Role;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::model::Scenario;

const FAULTS_DOC: &str = "docs/suites/faults.md";
const WORKERS_DOC: &str = "docs/conformance/workers.md";
const BLACK_BOX_DOC: &str = "docs/service/testing-your-consumer.md";
const UPGRADES_DOC: &str = "docs/upgrades/selecting.md#upgrade-paths";

/// The first feature of the scenario that cannot be run. `unsupported_role` is a role of the
/// scenario that no available worker supports.
pub(crate) fn first_unsupported_feature(
    scenario: &Scenario,
    unsupported_role: Option<Role>,
) -> Option<MissingCapability> {
    for fault in &scenario.faults {
        if let Some(reason) = skew::unsupported_reason(&fault.value) {
            return Some(unsupported(format!("fault {}", fault.value.id()), reason, FAULTS_DOC));
        }
    }
    if let Some(role) = unsupported_role {
        let reason = "no available worker supports this role";
        return Some(unsupported(format!("role {role}"), reason, WORKERS_DOC));
    }
    black_box_limitation(scenario)
}

/// Why a scenario with `client: old` cannot run with this library.
pub(crate) fn no_client_upgrade_path(library: &str) -> MissingCapability {
    let reason = format!("no `client_paths` entry connects two available versions of {library}");
    unsupported("client old", &reason, UPGRADES_DOC)
}

fn unsupported(capability: impl Into<String>, reason: &str, url: &str) -> MissingCapability {
    MissingCapability {
        capability: capability.into(),
        reason: reason.to_owned(),
        url: url.to_owned(),
    }
}

/// A black-box consumer reports nothing, and can only be observed from outside.
fn black_box_limitation(scenario: &Scenario) -> Option<MissingCapability> {
    let is_black_box =
        |name: &str| scenario.workers.get(name).is_some_and(|spec| spec.value.program.is_some());
    for fault in scenario.faults.iter().map(|fault| &fault.value) {
        let needs_failpoint = match fault {
            FaultSpec::Barrier(barrier) => barrier.workers().into_iter().any(is_black_box),
            _ => fault.failpoint().is_some_and(|trigger| is_black_box(&trigger.worker)),
        };
        if needs_failpoint {
            let reason = "a black-box consumer has no failpoints: use a `frame` fault";
            return Some(unsupported(format!("fault {}", fault.id()), reason, BLACK_BOX_DOC));
        }
    }
    for (name, spec) in &scenario.workers {
        let Some(program) = &spec.value.program else { continue };
        let mut faults = scenario.faults.iter();
        let is_scaled = faults.any(|fault| fault.value.scaled_worker() == Some(name));
        let needs_second_instance = spec.value.count > 1 || is_scaled;
        if program.single_instance && needs_second_instance {
            let reason = "the service listens on a fixed port or is single-instance; give each \
                          instance its own port with the `{port}` placeholder, such as \
                          `PORT={port}`";
            return Some(unsupported("a second instance", reason, BLACK_BOX_DOC));
        }
    }
    if !scenario.workers.keys().any(|name| is_black_box(name)) {
        return None;
    }
    scenario.checks.iter().find_map(|check| {
        let reason = why_check_needs_worker(&check.value)?;
        Some(unsupported(format!("check {}", check.value.name()), reason, BLACK_BOX_DOC))
    })
}

/// Why the check needs a protocol worker, or `None` if it also works with a black-box consumer.
fn why_check_needs_worker(check: &CheckSpec) -> Option<&'static str> {
    let no_events = "a black-box consumer does not report the handler events that it needs";
    match check {
        CheckSpec::Gaps(_)
        | CheckSpec::NotRedelivered(_)
        | CheckSpec::RedeliveryCounts(_)
        | CheckSpec::WithinLimit(_)
        | CheckSpec::Overlap(_) => Some(no_events),
        CheckSpec::Order(spec) if spec.by == OrderBy::Delivery => Some(no_events),
        CheckSpec::Agrees(_)
        | CheckSpec::Answers(_)
        | CheckSpec::Balance(_)
        | CheckSpec::Issued(_)
        | CheckSpec::Lookups(_)
        | CheckSpec::Reconciled(_)
        | CheckSpec::Sums(_) => Some("it reads tables that a black-box consumer does not have"),
        _ => None,
    }
}
