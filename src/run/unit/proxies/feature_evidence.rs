//! Records the batches and fetches from which the `exercised` check confirms a feature.

use crate::checks::ExtraEvidence;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, Process};
use crate::names::Role;
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::workload;
use crate::wire::{Frame, publish};

const FETCH_RESPONSE: &str = "FetchResponse";

pub(super) fn is_needed(unit: &Unit) -> bool {
    unit.needs_evidence(ExtraEvidence::Batches) || unit.needs_evidence(ExtraEvidence::Fetches)
}

/// Whether the proxy must pass complete frames of this kind to `record`.
pub(super) fn wants(unit: &Unit, kind: &str) -> bool {
    if publish::is_publish(kind) {
        return unit.needs_evidence(ExtraEvidence::Batches);
    }
    kind == FETCH_RESPONSE && unit.needs_evidence(ExtraEvidence::Fetches)
}

pub(super) fn record(context: &UnitContext, process: &Process, frame: &Frame) {
    if !wants(&context.unit, &frame.kind) {
        return;
    }
    let Some(worker) = context.worker_spec(process) else { return };
    // A consumer's publishes go to the retry topic or the DLQ, and say nothing about the source.
    if worker.role.publishes() {
        record_batches(&context.unit, &context.recorder, process, frame);
    } else if worker.role == Role::Consumer && frame.kind == FETCH_RESPONSE {
        let events = context.planned_events(frame);
        if !events.is_empty() {
            let destination = worker.destination.clone().unwrap_or_default();
            let process = process.clone();
            context.recorder.record(Event::Fetched { process, destination, events });
        }
    }
}

fn record_batches(unit: &Unit, recorder: &Recorder, process: &Process, frame: &Frame) {
    for mut batch in publish::batches(frame) {
        batch.events.retain(|event| workload::is_planned(event, unit.workload.events));
        if !batch.events.is_empty() {
            recorder.record(Event::BatchSent {
                process: process.clone(),
                events: batch.events,
                compressed: batch.is_compressed,
                chunk: batch.is_chunk,
            });
        }
    }
}
