//! Confirms that an endpoint disrupted the request that an `http` fault names.

use super::Unconfirmed::NotTriggered;
use super::{Receipt, Stages, admin, followed_by, frame, kill, outage, stall};
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::http::{HttpAction, HttpFaultSpec};
use crate::evidence::event::FaultStage;
use crate::names::event_id::event_id;

pub(super) fn describe_trigger(spec: &HttpFaultSpec) -> String {
    let request = format!("request {} to {}", spec.nth.unwrap_or(1), spec.endpoint);
    match spec.event {
        Some(event) => format!("{request} for event {event}"),
        None => request,
    }
}

pub(super) fn confirm(spec: &HttpFaultSpec, stages: &Stages<'_>) -> Receipt {
    let Some((_, FaultStage::Triggered { process: Some(process), event, .. })) = stages.first()
    else {
        return Err(NotTriggered(format!("there was no {}", describe_trigger(spec))));
    };
    if !process.belongs_to(&spec.worker) {
        return Err(mismatch!(
            "the fault affected a request of {process}, expected {}",
            spec.worker
        ));
    }
    if let Some(expected) = spec.event.map(event_id)
        && event.as_ref() != Some(&expected)
    {
        return Err(mismatch!("the affected request is not for {expected}"));
    }
    confirm_action(spec.action, spec.lasts, stages)
}

/// The rule for both a fault and a chaos step.
pub(super) fn confirm_action(
    action: HttpAction,
    lasts: Option<DurationSpec>,
    stages: &Stages<'_>,
) -> Receipt {
    let request = stages.iter().find_map(|&(_, stage)| match stage {
        FaultStage::FrameInjected { process, frame, events, passed, .. } => {
            Some((process, frame, events, *passed > 0))
        }
        _ => None,
    });
    let (process, label, events, was_applied) = request.ok_or("the request was not recorded")?;
    let for_events = frame::for_events(events);
    let handling = if was_applied { "applied" } else { "not applied" };
    let request = format!("{label} from {process}{for_events} was {handling}");
    if was_applied != action.applies_request() {
        return Err(mismatch!("{request}, which is not what the fault asks for"));
    }
    followed_by(&request, confirm_consequence(action, lasts, stages))
}

/// What the client got instead of its response.
fn confirm_consequence(
    action: HttpAction,
    lasts: Option<DurationSpec>,
    stages: &Stages<'_>,
) -> Receipt {
    if action == HttpAction::Timeout {
        let holds = stall::holds(stages);
        let hold = holds.first().ok_or("the wait for its response did not end")?;
        return Ok(format!("{} after {} ms without a response", hold.until, hold.held_us / 1000));
    }
    let consequence = match admin::outcome(stages)? {
        Some(outcome) => outcome,
        None if action.kills() => return kill::confirm_step(stages),
        None => return Err(missing!("the client's connection was not disrupted")),
    };
    if action.error_status().is_none() || lasts.is_none() {
        return Ok(consequence);
    }
    let lasted_ms = outage::duration_ms(stages).ok_or("the outage did not end")?;
    Ok(format!("{consequence}, as did all requests for {lasted_ms} ms"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::evidence::event::{Exit, Process};

    fn consumer() -> Process {
        Process { worker: String::from("consumer"), incarnation: 1 }
    }

    /// The receipt of a fault at event 7, whose request was applied this many times.
    fn receipt(mut spec: Value, passed: u32, later_stages: Vec<FaultStage>) -> Receipt {
        for (key, value) in [("id", "f"), ("worker", "consumer"), ("endpoint", "mail")] {
            spec[key] = json!(value);
        }
        spec["event"] = json!(7);
        let spec: HttpFaultSpec = serde_json::from_value(spec).expect("a fault");
        let (process, event) = (consumer(), event_id(7));
        let frame = String::from("HTTP POST to mail");
        let events = vec![event.clone()];
        let mut stages = vec![
            FaultStage::Triggered { process: Some(consumer()), point: None, event: Some(event) },
            FaultStage::FrameInjected { process, frame, id: None, bytes: 2, events, passed },
        ];
        stages.extend(later_stages);
        confirm(&spec, &(0_u64..).zip(&stages).collect::<Vec<_>>())
    }

    #[test]
    fn a_kill_needs_the_right_side_of_the_effect_and_a_killed_process() {
        let killed =
            || vec![FaultStage::Killed { process: consumer(), signal: 9, exit: Exit::Signal(9) }];
        let spec = || json!({"action": "kill_after"});
        let confirmed = receipt(spec(), 1, killed()).expect("a receipt");
        assert!(confirmed.contains("for e-0007 was applied; "), "{confirmed}");
        assert!(confirmed.ends_with("was killed by signal 9"), "{confirmed}");
        assert!(receipt(spec(), 0, killed()).is_err());
        assert!(receipt(spec(), 1, Vec::new()).is_err());
    }

    #[test]
    fn an_error_must_reach_the_client_and_an_outage_must_end() {
        let response = |took_effect| FaultStage::Administered {
            action: String::from("error response"),
            answer: String::from("it got status 503"),
            took_effect,
        };
        let once = || json!({"action": "server_error"});
        assert!(receipt(once(), 0, vec![response(true)]).is_ok());
        assert!(receipt(once(), 0, vec![response(false)]).is_err());
        let lasting = || json!({"action": "server_error", "lasts": "2 s"});
        assert!(receipt(lasting(), 0, vec![response(true)]).is_err());
        let stages = vec![response(true), FaultStage::OutageEnded { lasted_ms: 2001 }];
        let confirmed = receipt(lasting(), 0, stages).expect("a receipt");
        assert!(confirmed.ends_with("it got status 503, as did all requests for 2001 ms"));
    }
}
