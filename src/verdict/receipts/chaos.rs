//! Confirms each step of a chaos schedule. A step's records start with its trigger and, if it has
//! one, its frame. The rest is judged by the same rule as the suite fault of that kind.

use std::collections::BTreeMap;

use super::Unconfirmed::{Failed, NoEffect};
use super::{
    Receipt, Stages, admin, cluster, cut, frame, freeze, http, kill, restart, stall, terminate,
};
use crate::checks::spec::chaos::{ChaosSpec, Step, StepKind};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};
use crate::names::pulsar_node::NodeRole;
use crate::names::serialized_name;
use crate::verdict::FaultReport;

/// One report for each step, in the order of the schedule.
pub(super) fn step_reports(spec: &ChaosSpec, history: &History) -> Vec<FaultReport> {
    let mut stages_by_step: BTreeMap<&str, Vec<(u64, &FaultStage)>> = BTreeMap::new();
    for record in history.global_records() {
        if let Event::Fault(step) = &record.event {
            stages_by_step.entry(&step.fault).or_default().push((record.seq, &step.stage));
        }
    }
    let mut reports = Vec::new();
    for (id, step) in spec.named_steps() {
        let stages = stages_by_step.remove(id.as_str()).unwrap_or_default();
        let receipt = confirm_step(step, &stages);
        let healed = stages
            .last()
            .map(|(_, stage)| matches!(stage, FaultStage::Healed { verified: true, .. }));
        reports.push(FaultReport {
            id,
            kind: serialized_name(&step.fault),
            trigger: describe_trigger(step),
            target: target(spec, step),
            landed: receipt.is_ok(),
            receipt: receipt.unwrap_or_else(|reason| reason.to_string()),
            healed,
        });
    }
    reports
}

fn describe_trigger(step: &Step) -> String {
    match (step.at, step.delay) {
        (Some(frame), _) => format!("{} from event {}", serialized_name(&frame), step.event),
        (None, Some(delay)) => format!("{delay} after event {}", step.event),
        (None, None) => format!("event {}", step.event),
    }
}

fn target(spec: &ChaosSpec, step: &Step) -> String {
    if let Some(role @ (NodeRole::Bookie | NodeRole::ZooKeeper)) = step.fault.lost_role() {
        role.command().to_owned()
    } else if let Some(server) = step.fault.unavailable_server() {
        serialized_name(&server)
    } else if matches!(step.fault, StepKind::Cut | StepKind::Outage) || step.fault.fails_request() {
        cut::target(step.link())
    } else if matches!(step.fault, StepKind::Unload | StepKind::MoveTopic | StepKind::Duplicate) {
        String::from("source")
    } else {
        spec.worker.clone()
    }
}

fn confirm_step(step: &Step, stages: &Stages<'_>) -> Receipt {
    let [(_, FaultStage::Triggered { .. }), after_trigger @ ..] = stages else {
        return Err(missing!("not injected: no trigger or free target before the work ended"));
    };
    if step.at.is_none() {
        return confirm_fault(step, after_trigger);
    }
    let [(_, FaultStage::FrameInjected { process, frame, events, .. }), after_frame @ ..] =
        after_trigger
    else {
        return Err(missing!("its frame was not recorded"));
    };
    let receipt = confirm_fault(step, after_frame)?;
    let for_event = events.first().map(|event| format!(" for {event}")).unwrap_or_default();
    Ok(format!("at {frame} of {process}{for_event}: {receipt}"))
}

fn confirm_fault(step: &Step, stages: &Stages<'_>) -> Receipt {
    // A step of any kind that could not be injected records that as a failed action.
    let action = admin::find_action(stages);
    if let Some((name, response, false)) = action {
        return Err(Failed(format!("{name}: {response}")));
    }
    match step.fault {
        kind if kind.lost_role().is_some() && cluster::has_lost_node(stages) => {
            cluster::confirm_loss(step.down(), 1, stages)
        }
        StepKind::MoveTopic => admin::confirm_moves(stages),
        StepKind::Kill => kill::confirm_step(stages),
        StepKind::Terminate | StepKind::ScaleDown => terminate::confirm_step(stages),
        StepKind::Freeze => freeze::confirm_step(stages),
        StepKind::Stall | StepKind::DropFrame | StepKind::DelayFrame => stall::confirm_step(stages),
        StepKind::Cut | StepKind::Outage => cut::confirm_step(step, stages),
        StepKind::Http => http::confirm_action(step.action.ok_or(NoEffect)?, step.lasts, stages),
        StepKind::Duplicate => confirm_duplicate(stages),
        StepKind::BrokerRestart | StepKind::DatabaseRestart => restart::confirm_step(step, stages),
        StepKind::LeaderLoss => {
            let outage = restart::confirm_step(step, stages)?;
            let (_, election, _) = action.ok_or(NoEffect)?;
            Ok(format!("{outage}; {election}"))
        }
        StepKind::ScaleUp | StepKind::Unload | StepKind::Partition => {
            let (name, response, _) = action.ok_or(NoEffect)?;
            Ok(format!("{name}: {response}"))
        }
        kind if kind.fails_request() => frame::confirm_step(step, stages),
        _ => Err(NoEffect),
    }
}

fn confirm_duplicate(stages: &Stages<'_>) -> Receipt {
    let Some((_, FaultStage::Republished { event, position })) = stages.first() else {
        return Err(NoEffect);
    };
    let place = position.as_ref().map(|position| format!(" at {position}")).unwrap_or_default();
    Ok(format!("the broker acknowledged a second copy of {event}{place}"))
}
