//! Finds the client options of a scenario that a worker would refuse to start with, according to
//! the worker's manifest.

use super::unit::UnitTarget;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::ignored_options::is_ignored;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::options;
use crate::suite::loading::problem::ProblemDetails;

/// A script has no `client_options`.
const SCRIPT_FIX: &str = "change the script, or select another client with --workers";

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RejectedOption {
    pub(super) worker: String,
    pub(super) name: String,
    value: String,
}

/// The options that `client` rejects, each with its diagnostic. Skips the workers that do not use
/// this client, such as a producer with another library.
pub(super) fn rejected_options(
    variant: &EffectiveScenario,
    target: &UnitTarget,
    client: &ClientManifest,
    is_script: bool,
) -> Vec<(RejectedOption, ProblemDetails)> {
    let mut rejected = Vec::new();
    for (worker, spec) in &variant.workers {
        let uses_other_client = spec.role.publishes() && target.producer.is_some();
        if uses_other_client || spec.role == Role::Reconciler || spec.program.is_some() {
            continue;
        }
        for (name, value) in spec.options.get(&target.broker).into_iter().flatten() {
            let diagnostic = rejection(client, target.broker, spec.role, name, value, is_script);
            if let Some(diagnostic) = diagnostic {
                let option = RejectedOption {
                    worker: worker.clone(),
                    name: name.clone(),
                    value: value.clone(),
                };
                rejected.push((option, diagnostic));
            }
        }
    }
    rejected
}

/// A manifest without a list of options rejects none.
fn rejection(
    client: &ClientManifest,
    broker: BrokerKind,
    role: Role,
    option: &str,
    value: &str,
    is_script: bool,
) -> Option<ProblemDetails> {
    let listed = client.options.as_ref()?;
    if options::find_worker_option(option).is_some()
        || is_ignored(client, broker, role, option, value)
    {
        return None;
    }
    let library = &client.library;
    let fix = |for_worker: String| if is_script { SCRIPT_FIX.to_owned() } else { for_worker };
    let Some(allowed) = listed.allowed_values(broker, role, option) else {
        let message = format!("the client `{library}` has no option `{option}`");
        let help = format!("unset it with `client_options: {{{library}: {{{option}: null}}}}`");
        return Some(ProblemDetails::new(message).help(fix(help)));
    };
    if allowed.allows(value) {
        return None;
    }
    let message = format!("client `{library}` does not support the value `{value}` for `{option}`");
    let advice = format!("override the value for `{library}` in this worker's `client_options`");
    let help = format!("supported values: {}; {}", allowed.describe(), fix(advice));
    Some(ProblemDetails::new(message).help(help))
}
