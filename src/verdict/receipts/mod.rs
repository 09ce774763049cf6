//! Decides from the runner's own records whether each fault was injected as its scenario asks.
//! A worker's report is never enough: the database, the broker or the kernel has to agree.
//!
//! In the file of each kind, `confirm` handles a suite fault and `confirm_step` a chaos step. They
//! apply the same rule to the recorded stages, and differ in their trigger and their sentence.

mod admin;
mod barrier;
mod chaos;
mod cut;
mod frame;
mod freeze;
mod handover;
mod http;
mod interaction;
mod kill;
mod outage;
mod restart;
mod rolling_restart;
mod service_kill;
mod stall;
mod swap;
mod terminate;
mod trigger;
mod withhold;

use super::FaultReport;
use crate::checks::Scope;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};
use crate::names::serialized_name;
use crate::spec::frame::FrameSpec;
use crate::spec::{FaultSpec, skew};

/// The receipt of a chaos step that lacks the record of its fault.
const NO_EFFECT: &str = "the records do not show that the fault took effect";

/// The evidence that a fault was injected, or the reason why it is not confirmed.
type Receipt = Result<String, String>;

/// The recorded stages of one fault, each with the sequence number of its record.
type Stages<'a> = [(u64, &'a FaultStage)];

/// The reports of all faults of a unit, in the order of its scenario.
pub(super) fn fault_reports(history: &History, scope: &Scope) -> Vec<FaultReport> {
    scope.faults.iter().flat_map(|fault| reports_of(fault, history, scope)).collect()
}

/// One report, or one for each step of a chaos schedule.
fn reports_of(fault: &FaultSpec, history: &History, scope: &Scope) -> Vec<FaultReport> {
    let descriptor = fault.describe();
    let stages = recorded_stages(history, descriptor.id);
    let (target, receipt) = match fault {
        FaultSpec::Kill(spec) => (spec.when.worker.clone(), kill::confirm(spec, &stages, history)),
        FaultSpec::Terminate(spec) => {
            (spec.when.worker.clone(), terminate::confirm(spec, &stages, history))
        }
        FaultSpec::Stall(spec) => {
            (spec.when.worker.clone(), stall::confirm(spec, &stages, history, scope))
        }
        FaultSpec::Freeze(spec) => {
            (spec.when.worker.clone(), freeze::confirm(spec, &stages, history, scope))
        }
        FaultSpec::Barrier(spec) => {
            let workers: Vec<&str> = spec.workers().into_iter().collect();
            (workers.join(", "), barrier::confirm(spec, &stages, history))
        }
        FaultSpec::Withhold(spec) => {
            (serialized_name(&spec.piece), withhold::confirm(spec, &stages, history))
        }
        FaultSpec::Admin(spec) => (spec.topic.to_string(), admin::confirm(spec, &stages)),
        FaultSpec::Cut(spec) => (cut::target(spec.link), cut::confirm(spec, &stages, history)),
        FaultSpec::Frame(spec) => (spec.worker.clone(), frame::confirm(spec, &stages, history)),
        FaultSpec::Restart(spec) => {
            (serialized_name(&spec.target), restart::confirm(spec, &stages, history, scope))
        }
        FaultSpec::Swap(spec) => {
            (serialized_name(&spec.target), swap::confirm(spec, &stages, history, scope))
        }
        FaultSpec::Outage(spec) => {
            (spec.at.worker.clone(), outage::confirm(spec, &stages, history))
        }
        FaultSpec::Republish(spec) => (spec.topic.clone(), admin::confirm_republish(&stages)),
        FaultSpec::RollingRestart(spec) => {
            (spec.worker.clone(), rolling_restart::confirm(&stages, history))
        }
        FaultSpec::Handover(spec) => (spec.worker.clone(), handover::confirm(&stages, history)),
        FaultSpec::Http(spec) => (spec.worker.clone(), http::confirm(spec, &stages)),
        FaultSpec::Interaction(spec) => {
            (spec.at.worker.clone(), interaction::confirm(spec, &stages, history))
        }
        FaultSpec::Chaos(spec) => return chaos::step_reports(spec, history),
        FaultSpec::Skew(_) => {
            let reason = skew::unsupported_reason(fault).unwrap_or("this fault was never injected");
            (String::from("nothing"), Err(reason.to_owned()))
        }
    };
    let kind =
        if skew::unsupported_reason(fault).is_some() { "unbuilt" } else { descriptor.keyword };
    vec![FaultReport {
        id: descriptor.id.to_owned(),
        kind: kind.to_owned(),
        trigger: trigger::describe(&descriptor),
        target,
        landed: receipt.is_ok(),
        receipt: receipt.unwrap_or_else(|reason| reason),
        healed: healed(fault, &stages, history),
    }]
}

fn recorded_stages<'a>(history: &'a History, fault_id: &str) -> Vec<(u64, &'a FaultStage)> {
    let stages = history.global_records().filter_map(|record| match &record.event {
        Event::Fault(step) if step.fault == fault_id => Some((record.seq, &step.stage)),
        _ => None,
    });
    stages.collect()
}

/// Whether the fault is confirmed to be over. `None` if it has nothing to heal.
fn healed(fault: &FaultSpec, stages: &Stages<'_>, history: &History) -> Option<bool> {
    let last_heal = stages.iter().rev().find_map(|&(_, stage)| match stage {
        FaultStage::Healed { verified, .. } => Some(*verified),
        _ => None,
    });
    let is_verified = last_heal.unwrap_or(false);
    match fault {
        FaultSpec::Kill(_) | FaultSpec::Terminate(_) | FaultSpec::Frame(_) => {
            fault.restarted_worker().and_then(|_| kill::has_restarted(stages, history))
        }
        FaultSpec::Freeze(_)
        | FaultSpec::Cut(_)
        | FaultSpec::Restart(_)
        | FaultSpec::RollingRestart(_)
        | FaultSpec::Swap(_) => Some(is_verified),
        FaultSpec::Withhold(spec) => spec.heal_in.is_some().then_some(is_verified),
        FaultSpec::Outage(_) | FaultSpec::Http(_) | FaultSpec::Interaction(_)
            if stages.is_empty() =>
        {
            None
        }
        FaultSpec::Http(_) | FaultSpec::Interaction(_) => {
            Some(is_verified && kill::has_restarted(stages, history).unwrap_or(true))
        }
        FaultSpec::Outage(_) => {
            let has_ended = outage::duration_ms(stages).is_some();
            Some(has_ended && kill::has_restarted(stages, history).unwrap_or(true))
        }
        FaultSpec::Stall(_)
        | FaultSpec::Handover(_)
        | FaultSpec::Republish(_)
        | FaultSpec::Barrier(_)
        | FaultSpec::Admin(_)
        | FaultSpec::Chaos(_)
        | FaultSpec::Skew(_) => None,
    }
}

/// Whether the fault killed a service, and the database or the broker does not confirm where.
pub(super) fn is_unconfirmed_service_kill(spec: &FrameSpec, history: &History) -> bool {
    let stages = recorded_stages(history, &spec.id);
    matches!(service_kill::confirm(spec, &stages, history), Some(Err(_)))
}
