//! Words that the language has and that cannot be carried out: such a cell is unsupported.
//! A scenario comes in, with the role that nobody at hand plays; the first such word comes out.
//! It must never excuse a client or a broker: what those lack stands in manifests, with a source.

use crate::checks::CheckSpec;
use crate::checks::order::OrderBy;
use crate::names::Role;
use crate::spec::frame::FrameAction;
use crate::spec::{FaultSpec, unbuilt};
use crate::suite::manifest::Lack;
use crate::suite::model::Scenario;

/// Where a reader finds what is not built yet.
const WHERE: &str = "docs/faults.md";
/// Where a reader finds what can be known of programs.
const PROGRAMS: &str = "docs/testing-your-consumer.md";

/// Where a reader finds how old and new versions meet.
const UPGRADES: &str = "docs/upgrades.md";

/// The first thing in a scenario that cannot be done here.
pub fn missing(scenario: &Scenario, unplayed: Option<Role>) -> Option<Lack> {
    let lack = |capability: String, reason: &str| Lack {
        capability,
        reason: reason.to_owned(),
        url: WHERE.to_owned(),
    };
    let fault = scenario.faults.iter().find_map(|fault| {
        let reason = unbuilt::reason(&fault.value)?;
        Some(lack(format!("fault {}", fault.value.id()), reason))
    });
    let role = unplayed.map(|role| Lack {
        url: "docs/workers.md".to_owned(),
        ..lack(format!("role {role}"), "no available worker supports this role")
    });
    fault.or(role).or_else(|| unseen(scenario))
}

/// Some workers are to have an older version of this client than others.
pub fn no_path(library: &str) -> Lack {
    Lack {
        capability: String::from("client old"),
        reason: format!("no `client_paths` entry connects two available versions of {library}"),
        url: UPGRADES.to_owned(),
    }
}

/// What nobody can know of an ordinary program, which says nothing and is seen from outside.
fn unseen(scenario: &Scenario) -> Option<Lack> {
    let is_program =
        |name: &str| scenario.workers.get(name).is_some_and(|own| own.value.program.is_some());
    let lack = |capability: String, reason: &str| Lack {
        capability,
        reason: reason.to_owned(),
        url: PROGRAMS.to_owned(),
    };
    let mut faults = scenario.faults.iter().map(|fault| &fault.value);
    let at_a_point = faults.find(|fault| match fault {
        FaultSpec::Barrier(spec) => spec.workers().into_iter().any(is_program),
        _ => fault.trigger().is_some_and(|when| is_program(&when.worker)),
    });
    if let Some(fault) = at_a_point {
        let reason = "a black-box consumer has no failpoints: use a `frame` fault";
        return Some(lack(format!("fault {}", fault.id()), reason));
    }
    let needs_two = |name: &String| {
        scenario.faults.iter().any(|fault| {
            let FaultSpec::Frame(own) = &fault.value else { return false };
            own.action == FrameAction::HandOver && own.worker == *name
        })
    };
    let mut several =
        scenario.workers.iter().filter(|(n, own)| own.value.count > 1 || needs_two(n));
    if several.any(|(_, own)| own.value.program.as_ref().is_some_and(|own| own.single_instance)) {
        let reason = "the service listens on a fixed port or is single-instance; give each \
                      instance its own port with the `{port}` placeholder, such as `PORT={port}`";
        return Some(lack(String::from("a second instance"), reason));
    }
    if !scenario.workers.keys().any(|name| is_program(name)) {
        return None;
    }
    scenario.checks.iter().find_map(|check| {
        let reason = match &check.value {
            CheckSpec::Gaps(_)
            | CheckSpec::NotRedelivered(_)
            | CheckSpec::RedeliveryCounts(_)
            | CheckSpec::WithinLimit(_)
            | CheckSpec::Overlap(_) => {
                "a black-box consumer does not report the handler events that it needs"
            }
            CheckSpec::Order(spec) if spec.by == OrderBy::Delivery => {
                "a black-box consumer does not report the handler events that it needs"
            }
            CheckSpec::Agrees(_)
            | CheckSpec::Answers(_)
            | CheckSpec::Balance(_)
            | CheckSpec::Issued(_)
            | CheckSpec::Lookups(_)
            | CheckSpec::Reconciled(_)
            | CheckSpec::Sums(_) => "it reads tables that a black-box consumer does not have",
            _ => return None,
        };
        Some(lack(format!("check {}", check.value.name()), reason))
    })
}
