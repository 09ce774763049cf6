//! Confirms that an outage failed the request that its scenario names, ended, and was interrupted
//! as the scenario asks.

use super::kill::Kill;
use super::{Receipt, Stages, admin, followed_by, frame, terminate};
use crate::checks::spec::outage::{Interruption, OutageSpec};
use crate::evidence::History;
use crate::evidence::event::FaultStage;

pub(super) fn confirm(spec: &OutageSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let event = spec.at.which.event().and_then(|ordinal| history.event_id_at(ordinal));
    let trigger = triggering_request(stages, event);
    let first = frame::affected_frames(&spec.first_failure(), trigger.as_slice(), history)?.first;
    let failure = match spec.action.error_name() {
        Some(error) => format!("requests failed with {error}"),
        None => String::from("connections were refused"),
    };
    let lasted_ms = duration_ms(stages).ok_or("the outage did not end")?;
    let outage = format!("{failure} for {lasted_ms} ms, starting with {first}");
    let Some(interruption) = spec.then else { return Ok(outage) };
    followed_by(&outage, confirm_interruption(interruption, stages))
}

/// `None` if the outage did not end.
pub(super) fn duration_ms(stages: &Stages<'_>) -> Option<u64> {
    stages.iter().find_map(|(_, stage)| match stage {
        FaultStage::OutageEnded { lasted_ms } => Some(*lasted_ms),
        _ => None,
    })
}

/// The first failed request for the event, or else the first of all. Requests of other events fail
/// too, and one on another connection can be recorded before the trigger.
fn triggering_request<'a>(
    stages: &Stages<'a>,
    event: Option<&str>,
) -> Option<(u64, &'a FaultStage)> {
    let first_for = |wanted: Option<&str>| {
        stages.iter().copied().find(|(_, stage)| match stage {
            FaultStage::FrameInjected { events, .. } => {
                wanted.is_none_or(|wanted| events.iter().any(|id| id == wanted))
            }
            _ => false,
        })
    };
    first_for(event).or_else(|| first_for(None))
}

pub(super) fn confirm_interruption(interruption: Interruption, stages: &Stages<'_>) -> Receipt {
    // This is a rebalance, or the exit of a process that did not wait for its signal.
    if let Some(outcome) = admin::outcome(stages)? {
        return Ok(outcome);
    }
    match interruption {
        Interruption::Terminate => terminate::confirm_step(stages),
        Interruption::Kill => {
            let kill = Kill::find(stages).ok_or("the worker was not killed")?;
            Ok(format!("{} was killed", kill.process))
        }
        Interruption::Rebalance => Err(missing!("no second instance was started")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn failed_request(event: &str) -> FaultStage {
        let stage = json!({"frame_struck": {
            "process": {"worker": "consumer", "incarnation": 1},
            "frame": "Execute", "id": null, "bytes": 10, "events": [event], "passed": 0,
        }});
        serde_json::from_value(stage).expect("a stage")
    }

    #[test]
    fn a_concurrent_request_can_be_recorded_before_the_trigger() {
        let (concurrent, trigger) = (failed_request("e-0006"), failed_request("e-0007"));
        let stages = [(1, &concurrent), (2, &trigger), (3, &trigger)];
        let seq = |event| triggering_request(&stages, event).map(|(seq, _)| seq);
        assert_eq!(seq(Some("e-0007")), Some(2));
        assert_eq!(seq(None), Some(1));
        assert_eq!(seq(Some("e-0009")), Some(1), "the receipt then rejects its event");
    }
}
