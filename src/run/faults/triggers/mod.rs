//! Decides when faults start: at a worker's failpoint, at a request (`interaction`), or on a chaos
//! schedule. A trigger injects nothing itself; it calls the injectors in `faults`.

pub(crate) mod chaos;
pub(crate) mod failpoint;
pub(crate) mod http;
pub(crate) mod interaction;

use crate::evidence::event::{FaultStage, Process};
use crate::host::env::EnvError;
use crate::names::Cause;
use crate::reports::progress::ProgressEvent;
use crate::run::unit::context::{UnitContext, abort};
use crate::wire::Frame;

/// Aborts the unit if an injector failed, because the effect of its fault is unknown.
pub(crate) fn check_injection(context: &UnitContext, fault: &str, outcome: Result<(), EnvError>) {
    if let Err(error) = outcome {
        abort(context, Cause::RunnerError, fault, error.to_string());
    }
}

fn announce(context: &UnitContext, fault: &str) {
    let unit = context.unit.id.clone();
    let _ = context.notices.send(ProgressEvent::FaultInjected { unit, fault: fault.to_owned() });
}

/// A fault that repeats is announced only once.
fn finish(context: &UnitContext, fault: &str) {
    if !context.progress().is_fault_finished(fault) {
        announce(context, fault);
        context.progress().note_fault_finished(fault);
    }
}

fn frame_receipt(process: &Process, frame: &Frame, events: Vec<String>, copies: u32) -> FaultStage {
    FaultStage::FrameInjected {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events,
        passed: copies,
    }
}
