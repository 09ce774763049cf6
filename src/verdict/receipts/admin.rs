//! Confirms that an administrative action took effect.

use super::{Receipt, Stages};
use crate::evidence::event::FaultStage;
use crate::names::serialized_name;
use crate::spec::admin::AdminSpec;

pub(super) fn confirm(spec: &AdminSpec, stages: &Stages<'_>) -> Receipt {
    let action = serialized_name(&spec.action);
    match find_action(stages) {
        None => Err(format!("{action} was never run")),
        Some((_, Err(response))) => Err(format!("{action} had no effect: {response}")),
        Some((_, Ok(response))) => Ok(format!("{action} took effect: {response}")),
    }
}

/// The name and the response of a chaos step's action, if it recorded one. A step has at most one.
pub(super) fn confirm_step_action<'a>(
    stages: &Stages<'a>,
) -> Result<Option<(&'a str, &'a str)>, String> {
    match find_action(stages) {
        None => Ok(None),
        Some((action, Err(response))) => Err(format!("{action}: {response}")),
        Some((action, Ok(response))) => Ok(Some((action, response))),
    }
}

/// The name of the recorded action, and its response: `Ok` if the action took effect.
fn find_action<'a>(stages: &Stages<'a>) -> Option<(&'a str, Result<&'a str, &'a str>)> {
    stages.iter().find_map(|&(_, stage)| {
        let FaultStage::Administered { action, answer, took_effect } = stage else { return None };
        let response = if *took_effect { Ok(answer.as_str()) } else { Err(answer.as_str()) };
        Some((action.as_str(), response))
    })
}
