//! Confirms that an administrative action took effect.

use super::Unconfirmed::Failed;
use super::{Receipt, Stages, Unconfirmed};
use crate::checks::spec::admin::AdminSpec;
use crate::evidence::event::FaultStage;
use crate::names::serialized_name;

pub(super) fn confirm(spec: &AdminSpec, stages: &Stages<'_>) -> Receipt {
    let action = serialized_name(&spec.action);
    match find_action(stages) {
        None => Err(missing!("{action} was never run")),
        Some((_, response, false)) => Err(Failed(format!("{action} had no effect: {response}"))),
        Some((_, response, true)) => Ok(format!("{action} took effect: {response}")),
    }
}

pub(super) fn confirm_republish(stages: &Stages<'_>) -> Receipt {
    let outcome = outcome(stages)?;
    Ok(outcome.ok_or("the services did not finish, so nothing was published again")?)
}

/// Confirms a step that moves the topic to another broker and back.
pub(super) fn confirm_moves(stages: &Stages<'_>) -> Receipt {
    let mut moves = stages.to_vec();
    moves.retain(|(_, stage)| matches!(stage, FaultStage::Administered { .. }));
    let away = outcome(&moves)?.ok_or("the topic was not moved")?;
    let back = outcome(&moves[1..])?.ok_or("the topic was not moved back")?;
    Ok(format!("{away}; {back}"))
}

/// The response to the recorded action, if there is one. Fails if it had no effect.
pub(super) fn outcome(stages: &Stages<'_>) -> Result<Option<String>, Unconfirmed> {
    match find_action(stages) {
        Some((_, reason, false)) => Err(Failed(reason.to_owned())),
        action => Ok(action.map(|(_, response, _)| response.to_owned())),
    }
}

/// The first recorded action's name, its response and whether it took effect.
pub(super) fn find_action<'a>(stages: &Stages<'a>) -> Option<(&'a str, &'a str, bool)> {
    stages.iter().find_map(|&(_, stage)| {
        let FaultStage::Administered { action, answer, took_effect } = stage else { return None };
        Some((action.as_str(), answer.as_str(), *took_effect))
    })
}
