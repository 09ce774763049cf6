//! Confirms that an outage failed the request that its scenario names, ended, and was interrupted
//! as the scenario asks.

use super::kill::Kill;
use super::{Receipt, Stages, admin, frame, terminate};
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::spec::outage::{Interruption, OutageSpec};

pub(super) fn confirm(spec: &OutageSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    // Later requests may be for other events.
    let first_index = stages.iter().position(|(_, stage)| is_failed_request(stage));
    let until_first = first_index.map_or(stages, |index| &stages[..=index]);
    let first = frame::affected_frames(&spec.first_failure(), until_first, history)?.first;
    let failure = match spec.action.error_name() {
        Some(error) => format!("requests failed with {error}"),
        None => String::from("connections were refused"),
    };
    let lasted_ms = duration_ms(stages).ok_or("the outage did not end")?;
    let outage = format!("{failure} for {lasted_ms} ms, starting with {first}");
    match spec.then {
        None => Ok(outage),
        Some(interruption) => match confirm_interruption(interruption, stages) {
            Ok(receipt) => Ok(format!("{outage}; {receipt}")),
            Err(reason) => Err(format!("{outage}, but {reason}")),
        },
    }
}

/// `None` if the outage did not end.
pub(super) fn duration_ms(stages: &Stages<'_>) -> Option<u64> {
    stages.iter().find_map(|(_, stage)| match stage {
        FaultStage::OutageEnded { lasted_ms } => Some(*lasted_ms),
        _ => None,
    })
}

fn is_failed_request(stage: &FaultStage) -> bool {
    matches!(stage, FaultStage::FrameStruck { .. })
}

fn confirm_interruption(interruption: Interruption, stages: &Stages<'_>) -> Receipt {
    // This is a rebalance, or the exit of a process that did not wait for its signal.
    if let Some((_, outcome, took_effect)) = admin::find_action(stages) {
        return if took_effect { Ok(outcome.to_owned()) } else { Err(outcome.to_owned()) };
    }
    match interruption {
        Interruption::Terminate => terminate::confirm_step(stages),
        Interruption::Kill => {
            let kill = Kill::find(stages).ok_or("the worker was not killed")?;
            Ok(format!("{} was killed", kill.process))
        }
        Interruption::Rebalance => Err(String::from("no second instance was started")),
    }
}
