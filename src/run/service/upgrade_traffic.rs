//! Spreads the workload of `try --upgrade` over the steps of its swaps, so that each restart meets
//! traffic however long it takes.

use std::time::Instant;

use crate::checks::completion::limits::{UPGRADE_CATCH_UP, UPGRADE_EVENT_INTERVAL};
use crate::checks::spec::FaultSpec;
use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::host::wait;
use crate::names::event_id::event_id;
use crate::plan::Unit;
use crate::run::faults::injection::Injection;
use crate::run::faults::target::SwapStep;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;

/// Holds most of the workload back, before any producer starts.
pub(crate) fn prepare(unit: &Unit, progress: &UnitProgress) {
    if let Some(events) = unit.events_before_upgrade() {
        progress.feed.allow_up_to(events);
    }
}

fn swap_ids(unit: &Unit) -> Vec<&str> {
    let swaps = unit.faults.iter().filter(|fault| matches!(fault, FaultSpec::Swap(_)));
    swaps.map(FaultSpec::id).collect()
}

/// The last event of a step. `None` if the workload is not spread.
fn last_event_of(unit: &Unit, step: SwapStep<'_>) -> Option<u32> {
    let first = unit.events_before_upgrade()?;
    let swaps = swap_ids(unit);
    let steps_so_far = swaps.iter().position(|id| *id == step.fault)? * step.steps + step.number;
    // The last event of all follows the last step, and shows that the service still works.
    let spread = unit.workload.events.saturating_sub(first + 1) as usize;
    Some(first + (spread * steps_so_far / (swaps.len() * step.steps)) as u32)
}

/// Half of a step's events wait until the server has stopped. A Pulsar cluster has about three for
/// each step, which would otherwise all be handled before a slow shutdown has ended.
pub(crate) async fn publish_steadily(context: &UnitContext, step: SwapStep<'_>) {
    let Some(last) = last_event_of(&context.unit, step) else { return };
    let released = context.progress().feed.held_back_after().unwrap_or(last);
    release_at_intervals(context, released.midpoint(last)).await;
    step.stopped.notified().await;
    release_at_intervals(context, last).await;
}

async fn release_at_intervals(context: &UnitContext, last: u32) {
    while context.progress().feed.held_back_after().is_some_and(|released| released < last) {
        wait::sleep_until(Instant::now() + UPGRADE_EVENT_INTERVAL).await;
        release_next(context.progress(), &context.recorder, last);
    }
}

pub(crate) async fn end_step(context: &UnitContext, step: SwapStep<'_>) {
    let Some(last) = last_event_of(&context.unit, step) else { return };
    context.deadline.note_progress();
    while release_next(context.progress(), &context.recorder, last) {}
    if step.number < step.steps {
        return;
    }
    if swap_ids(&context.unit).last() == Some(&step.fault) {
        while release_next(context.progress(), &context.recorder, context.unit.workload.events) {}
        return context.progress().feed.allow_up_to(u32::MAX);
    }
    // The old version must get data that the service has written to the new one.
    let has_caught_up = || context.progress().events_received() >= last;
    Injection::new(step.fault, context).let_run(UPGRADE_CATCH_UP, has_caught_up).await;
}

/// Returns false if the events up to `last` are released already.
fn release_next(progress: &UnitProgress, recorder: &Recorder, last: u32) -> bool {
    let feed = &progress.feed;
    let Some(released) = feed.held_back_after().filter(|released| *released < last) else {
        return false;
    };
    recorder.record(Event::Released { event: event_id(released + 1) });
    feed.allow_up_to(released + 1);
    true
}
