//! Confirms each step of a chaos schedule.

use std::collections::BTreeMap;

use super::Receipt;
use super::restart::confirm_down;
use crate::checks::counted;
use crate::evidence::History;
use crate::evidence::event::{Event, Exit, FaultStage};
use crate::names::wire_name;
use crate::spec::chaos::{ChaosSpec, Kind, Step};
use crate::spec::frame::FrameAction;
use crate::spec::restart::HowDown;
use crate::spec::terminate::SIGTERM;
use crate::verdict::FaultReport;

/// One report for each step, in the order of the schedule.
pub(super) fn step_reports(spec: &ChaosSpec, history: &History) -> Vec<FaultReport> {
    let mut recorded: BTreeMap<&str, Vec<&FaultStage>> = BTreeMap::new();
    for event in history.events() {
        if let Event::Fault(step) = event {
            recorded.entry(&step.fault).or_default().push(&step.stage);
        }
    }
    let report = |(id, step): (String, &Step)| {
        let stages = recorded.remove(id.as_str()).unwrap_or_default();
        let landing = landing(step, &stages);
        let is_healed =
            |own: &&FaultStage| matches!(own, FaultStage::Healed { verified: true, .. });
        FaultReport {
            id,
            kind: wire_name(&step.fault),
            trigger: trigger(step),
            target: match (step.fault, step.fault.server()) {
                (_, Some(server)) => wire_name(&server),
                (kind, _) if kind == Kind::Cut || kind.fails_request() => {
                    format!("proxy to the {}", wire_name(&step.link()))
                }
                (Kind::Unload, _) => String::from("source"),
                _ => spec.worker.clone(),
            },
            landed: landing.is_ok(),
            receipt: landing.unwrap_or_else(|why| why),
            healed: stages.last().map(is_healed),
        }
    };
    spec.named_steps().map(report).collect()
}

fn trigger(step: &Step) -> String {
    match (step.at, step.delay) {
        (Some(at), _) => format!("{} from event {}", wire_name(&at), step.event),
        (None, Some(delay)) => format!("{delay} after event {}", step.event),
        (None, None) => format!("event {}", step.event),
    }
}

fn landing(step: &Step, stages: &[&FaultStage]) -> Receipt {
    let Some((FaultStage::Triggered { .. }, rest)) = stages.split_first() else {
        return Err(String::from("not injected: no trigger or free target before the work ended"));
    };
    let (frame, rest) = match (step.at, rest.split_first()) {
        (None, _) => (String::new(), rest),
        (Some(_), Some((FaultStage::FrameStruck { process, frame, events, .. }, rest))) => {
            let about = events.first().map(|event| format!(" for {event}")).unwrap_or_default();
            (format!("at {frame} of {process}{about}: "), rest)
        }
        (Some(_), _) => return Err(String::from("its frame was not recorded")),
    };
    let failure = rest.iter().find_map(|stage| match stage {
        FaultStage::Administered { action, answer, took_effect: false } => {
            Some(format!("{action}: {answer}"))
        }
        _ => None,
    });
    failure.map_or_else(|| proof(step, rest), Err).map(|proof| format!("{frame}{proof}"))
}

/// Each kind has one sequence of records that confirms it.
fn proof(step: &Step, stages: &[&FaultStage]) -> Receipt {
    use FaultStage::{Administered, Cut, FrameStruck, Frozen, Held, Killed, Signalled, Slowed};
    Ok(match (step.fault, stages) {
        (Kind::Kill, [Killed { process, exit: Exit::Signal(9) | Exit::Code(137), .. }, ..]) => {
            format!("{process} was killed by signal 9")
        }
        (
            Kind::Terminate | Kind::ScaleDown,
            [Signalled { signal: SIGTERM, .. }, Killed { process, exit, .. }, ..],
        ) => format!("{process} received SIGTERM and exited with {exit}"),
        (Kind::Freeze, [Frozen { process, proof, stopped: true }, Held { held_us, .. }, ..]) => {
            format!("{process} was frozen for {} ms; {proof}", held_us / 1000)
        }
        (
            Kind::Stall | Kind::DropFrame | Kind::DelayFrame,
            [Held { held_us, until, reached, .. }, ..],
        ) => {
            let held = format!("the frame was held for {} ms, until {until}", held_us / 1000);
            return if *reached { Ok(held) } else { Err(held) };
        }
        (
            Kind::Cut,
            [Cut { connections, lasted_ms } | Slowed { connections, lasted_ms, .. }, ..],
        ) => {
            let cut =
                format!("{} disrupted for {lasted_ms} ms", counted(*connections, "connection"));
            return if *connections > 0 { Ok(cut) } else { Err(cut) };
        }
        (kind, [FrameStruck { process, frame, .. }, ..]) if kind.fails_request() => {
            let error = step.frame_action().and_then(FrameAction::error_name);
            let error = error.ok_or("the step names no error")?;
            format!("{frame} of {process} was answered with {error}")
        }
        (
            Kind::ScaleUp | Kind::Unload | Kind::Partition,
            [Administered { action, answer, .. }, ..],
        ) => {
            format!("{action}: {answer}")
        }
        (Kind::BrokerRestart | Kind::DatabaseRestart, [down, back, ..]) => {
            outage(step, down, back)?
        }
        (Kind::LeaderLoss, [down, Administered { answer, .. }, back, ..]) => {
            format!("{}; {answer}", outage(step, down, back)?)
        }
        _ => return Err(String::from("the records do not show that the fault took effect")),
    })
}

fn outage(step: &Step, down: &FaultStage, back: &FaultStage) -> Receipt {
    let (
        FaultStage::ServerDown { before, then },
        FaultStage::ServerBack { now, down_ms, told, answered },
    ) = (down, back)
    else {
        return Err(String::from("the server was not taken down and brought back"));
    };
    let node = then.node.map(|node| format!(" node {node}")).unwrap_or_default();
    let server = format!("{}{node}", then.server);
    let how = confirm_down(step.down(), then).map_err(|why| format!("{server} {why}"))?;
    if *answered {
        return Err(format!("{server} responded during the planned outage: {told}"));
    }
    if (now.started_at == before.started_at) != (step.down() == HowDown::Paused) {
        return Err(format!("{server} {how}, but its start time contradicts that"));
    }
    Ok(format!("{server} {how} and was down for {down_ms} ms"))
}
