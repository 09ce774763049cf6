//! Decides when faults start: at a worker's failpoint, at a frame in the proxy, at an HTTP
//! request, or on a chaos schedule. A trigger injects nothing itself; it calls the injectors in
//! `faults`.

pub(super) mod chaos;
pub(super) mod failpoint;
pub(super) mod frame;
pub(super) mod http;
pub(super) mod interaction;
mod outage;

use super::context::{UnitContext, abort};
use crate::env::EnvError;
use crate::names::Cause;
use crate::reports::progress::ProgressEvent;

/// Aborts the unit if an injector failed, because the effect of its fault is unknown.
pub(super) fn check_injection(context: &UnitContext, fault: &str, outcome: Result<(), EnvError>) {
    if let Err(error) = outcome {
        abort(context, Cause::RunnerError, fault, error.to_string());
    }
}

fn announce(context: &UnitContext, fault: &str) {
    let unit = context.unit.id.clone();
    let _ = context.notices.send(ProgressEvent::FaultStruck { unit, fault: fault.to_owned() });
}
