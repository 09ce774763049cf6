//! Tracks the statements, calls and ACKs in which a service mentions an event. Unlike a delivery,
//! which a client may only have prefetched, they show that a handler has reached that event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::evidence::event::Process;
use crate::run::activity::Stopwatch;
use crate::run::context::UnitContext;

/// This many requests and redeliveries without a new event are a retry loop.
const RETRY_LOOP: u64 = 50;
/// Bounds the memory for a large workload.
const MAX_REMEMBERED: usize = 10_000;

#[derive(Debug, Default)]
pub(in crate::run) struct Requests(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    reached: BTreeMap<Process, BTreeSet<String>>,
    repetitions: u64,
    pending_calls: usize,
    since_first_delivery: Option<Stopwatch>,
    since_new_event: Option<Stopwatch>,
}

fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.progress().supervisor.requests.0.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(in crate::run) fn note_request(context: &UnitContext, process: &Process, events: &[String]) {
    if events.is_empty() {
        return;
    }
    let mut state = state_of(context);
    let reached = state.reached.entry(process.clone()).or_default();
    if events.iter().rev().all(|event| reached.contains(event)) {
        state.repetitions += 1;
        return;
    }
    if reached.len() > MAX_REMEMBERED {
        reached.clear();
    }
    reached.extend(events.iter().cloned());
    state.repetitions = 0;
    state.since_new_event = Some(Stopwatch::start(context));
}

pub(super) fn note_delivery(context: &UnitContext, is_repeated: bool) {
    let mut state = state_of(context);
    state.repetitions = if is_repeated { state.repetitions + 1 } else { 0 };
    state.since_first_delivery.get_or_insert_with(|| Stopwatch::start(context));
}

pub(super) fn has_reached(context: &UnitContext, process: &Process, event: &str) -> bool {
    state_of(context).reached.get(process).is_some_and(|events| events.contains(event))
}

/// The most events that any one process has reached.
pub(super) fn farthest_reach(context: &UnitContext) -> usize {
    state_of(context).reached.values().map(BTreeSet::len).max().unwrap_or(0)
}

pub(super) fn is_retrying(context: &UnitContext) -> bool {
    state_of(context).repetitions >= RETRY_LOOP
}

pub(super) fn has_pending_call(context: &UnitContext) -> bool {
    state_of(context).pending_calls > 0
}

/// How long the handlers have slept, or waited for other systems, since the first delivery.
pub(super) fn rest_while_handling(context: &UnitContext) -> Duration {
    let stopwatch = state_of(context).since_first_delivery;
    stopwatch.map_or(Duration::ZERO, |stopwatch| stopwatch.rested(context))
}

/// How long the service has rested or retried, without progress and without reaching a new event.
pub(super) fn standstill(context: &UnitContext) -> Duration {
    let supervisor = &context.progress().supervisor;
    let pause = if is_retrying(context) { supervisor.idle_for() } else { supervisor.rested_for() };
    let stopwatch = state_of(context).since_new_event;
    stopwatch.map_or(pause, |stopwatch| pause.min(stopwatch.unstarved(context)))
}

/// An HTTP call, which is pending until this is dropped.
pub(in crate::run) struct PendingCall<'a>(&'a UnitContext);

/// `None` for a call without an event, which may be an endless long poll.
pub(in crate::run) fn begin_call<'a>(
    context: &'a UnitContext,
    process: Option<&Process>,
    events: &[String],
) -> Option<PendingCall<'a>> {
    if events.is_empty() {
        return None;
    }
    if let Some(process) = process {
        note_request(context, process, events);
    }
    state_of(context).pending_calls += 1;
    Some(PendingCall(context))
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        state_of(self.0).pending_calls -= 1;
    }
}
