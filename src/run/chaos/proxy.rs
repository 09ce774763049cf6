//! Connects a schedule to the proxy: frames start steps, and wait until their step releases them.

use std::sync::Arc;
use std::time::Duration;

use super::agenda::Sign;
use super::inject;
use crate::env::link::{Does, Strike};
use crate::evidence::event::{FaultStage, Process};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::{ServerKind, goes_by};
use crate::run::context::UnitContext;
use crate::spec::chaos::{Aim, ChaosSpec, Kind};
use crate::wire::{self, Frame};

/// A batch can have thousands of events; a receipt names this many.
const NAMED_EVENTS: usize = 5;

fn sign(server: ServerKind, kind: &str) -> Option<Sign> {
    match server {
        ServerKind::Postgres if goes_by(kind, "Commit") => Some(Sign::Commit),
        ServerKind::Postgres if goes_by(kind, "CommitComplete") => Some(Sign::Committed),
        _ => wire::is_acknowledgment(server, kind).then_some(Sign::Ack),
    }
}

pub(in crate::run) fn wants(spec: &ChaosSpec, server: ServerKind, kind: &str) -> bool {
    let mut errors = spec.steps.iter().filter_map(|step| step.error);
    sign(server, kind).is_some() || errors.any(|error| error.requests().contains(&kind))
}

fn ordinals(stage: &UnitContext, frame: &Frame) -> Vec<u32> {
    let ordinals = frame.events.iter().filter_map(|event| ordinal_of(event));
    ordinals.filter(|ordinal| *ordinal <= stage.unit.workload.events).collect()
}

fn receipt(stage: &UnitContext, process: &Process, frame: &Frame, passed: u32) -> FaultStage {
    FaultStage::FrameStruck {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events: ordinals(stage, frame).into_iter().take(NAMED_EVENTS).map(event_id).collect(),
        passed,
    }
}

pub(in crate::run) fn strike(
    stage: &Arc<UnitContext>,
    server: ServerKind,
    from: &Process,
    frame: &Frame,
) -> Option<Strike> {
    let (spec, chaos) = (stage.unit.chaos()?, &stage.board.chaos);
    let error = chaos.lock().error.take_if(|(_, own)| own.server() == server && own.fits(frame));
    if let Some((fault, error)) = error {
        return Some(Strike { fault, does: Does::Error(error) });
    }
    let sign = sign(server, &frame.kind)?;
    let is_target =
        stage.worker_name(from) == spec.worker && stage.board.exit_status(from).is_none();
    if !is_target || !stage.board.has_phase_begun(&spec.in_phase) {
        return None;
    }
    let (ordinals, received) = (ordinals(stage, frame), stage.board.events_received());
    let entry = chaos.lock().agenda.at_frame(sign, &ordinals, received, from)?;
    let (does, passed) = match (entry.step.at, entry.step.fault) {
        (Some(Aim::AfterAck), _) => (Does::Delay(Duration::ZERO), 1),
        (_, Kind::Kill | Kind::DropFrame) => (Does::HoldAndSever, 0),
        _ => (Does::Pause, 0),
    };
    let strike = Strike { fault: entry.id.clone(), does };
    inject::start(stage, entry, Some(from.clone()), Some(receipt(stage, from, frame, passed)));
    Some(strike)
}

pub(in crate::run) async fn hold(stage: &UnitContext, strike: &Strike) {
    let mut released = stage.board.chaos.released.subscribe();
    // The sender lives as long as the stage.
    let _ = released.wait_for(|all| all.contains(&strike.fault)).await;
}

pub(in crate::run) fn struck(
    stage: &UnitContext,
    strike: Strike,
    process: &Process,
    frame: &Frame,
    passed: u32,
) {
    let receipt = receipt(stage, process, frame, passed);
    let is_error = matches!(strike.does, Does::Error(_));
    stage.board.chaos.lock().struck.insert((strike.fault, is_error), receipt);
}
