//! Reports the requested versions that no planned cell uses, so that a run is not mistaken for a
//! test of those versions.

use super::{RunnablePlan, pin, server_config};
use crate::commands::stderr;
use crate::plan::{self, Plan, Request};
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, Problem};

/// Who has selected the client sets of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SetOrigin {
    User,
    /// The default set applies to any selection, which may use none of its libraries.
    Default,
}

/// Warns about each unused pin. The user's client set is an error if none of its pins applies.
pub(super) fn check(
    loaded: &LoadedFiles,
    request: &Request,
    runnable: &RunnablePlan,
    origin: SetOrigin,
) -> Result<(), Vec<Problem>> {
    server_config::warn_of_unused_in_pins(loaded, request, &runnable.plan);
    let request = Request {
        overrides: request.overrides.iter().map(|pin| plain_pin(pin)).collect(),
        manifests: runnable.manifests.iter().map(|(manifest, _)| manifest.clone()).collect(),
        ..request.clone()
    };
    for pin in plan::unused_pin_overrides(&runnable.plan, &request) {
        stderr::message(&format!(
            "--pin {pin} has no effect: no selected cell uses that version (upgrade scenarios \
             take their versions from `paths`)"
        ));
    }
    let mut problems = Vec::new();
    for name in &request.clients {
        problems.extend(check_client_set(name, loaded, &request, &runnable.plan, origin));
    }
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// `NAME=VERSION` as the plan has it: without a `v` prefix or the path of a local build.
fn plain_pin(pin: &str) -> String {
    pin::split(pin).map_or_else(|| pin.to_owned(), |(name, version)| format!("{name}={version}"))
}

fn check_client_set(
    name: &str,
    loaded: &LoadedFiles,
    request: &Request,
    plan: &Plan,
    origin: SetOrigin,
) -> Option<Problem> {
    let pins = loaded.pins.iter().find_map(|read| read.file.clients.get(name))?;
    let mut reasons = Vec::new();
    let mut has_a_worker = false;
    for (library, version) in pins {
        let version = &version.value;
        if !request.manifests.iter().any(|manifest| manifest.client_named(library).is_some()) {
            reasons.push(format!("no selected worker has {library} (pinned to {version})"));
            continue;
        }
        has_a_worker = true;
        if !is_overridden(library, request) && !is_used(library, version, plan) {
            reasons.push(format!("no selected cell uses {library} {version}"));
        }
    }
    let none_applies = !pins.is_empty() && reasons.len() == pins.len();
    let applies_elsewhere = has_a_worker && is_part_of_larger_run(request, plan);
    if origin == SetOrigin::User && none_applies && !applies_elsewhere {
        let message = format!("no pin of the client set `{name}` applies: {}", reasons.join("; "));
        let help = if has_a_worker {
            "select cells that use one of its libraries, or remove it from --clients"
        } else {
            "select a worker for its libraries with --workers, or remove it from --clients"
        };
        let details = ProblemDetails::new(message).help(help.to_owned());
        return Some(Problem::in_request(Rule::BadPin, details));
    }
    for reason in reasons {
        stderr::message(&format!("warning: a pin of --clients {name} has no effect: {reason}"));
    }
    None
}

/// `--pin` replaces a set's version on purpose. A broker's name always means the broker.
fn is_overridden(library: &str, request: &Request) -> bool {
    request.overrides.iter().filter_map(|pin| pin.split_once('=')).any(|(name, _)| {
        let is_broker = pin::broker_named(name).is_some();
        let mut clients = request.manifests.iter().filter_map(|worker| worker.client_named(name));
        !is_broker && clients.any(|(_, client)| client.library == library)
    })
}

/// An unsupported cell counts, because the report shows it with that version.
fn is_used(library: &str, version: &str, plan: &Plan) -> bool {
    plan.cells
        .iter()
        .flat_map(|cell| std::iter::once(&cell.client).chain(&cell.producer))
        .any(|client| client.library == library && client.version == version)
}

/// A shard, or the command that reproduces some cells, has the options of a larger run.
fn is_part_of_larger_run(request: &Request, plan: &Plan) -> bool {
    let names_each_cell = plan.cells.iter().all(|cell| {
        let exact = format!("id({})", cell.id);
        request.filters.iter().any(|filter| filter.contains(&exact))
    });
    request.shard.is_some() || names_each_cell
}
