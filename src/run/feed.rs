//! Streams a workload to its producers, records events as planned when they are handed over, and
//! ends a workload early.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use super::context::UnitContext;
use super::workload;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, PlannedEvent};
use crate::names::{Cause, Role};
use crate::plan::Unit;
use crate::suite::model::WorkerSpec;
use crate::suite::workload::PublishAttribute;
use crate::wait;
use crate::workers::live::LiveWorker;
use crate::workers::protocol::{STREAMED_WORKLOAD, ToWorker, WorkItem};

/// Limits on the events that a producer holds without a publish result.
const WINDOW_EVENTS: u64 = 10_000;
const WINDOW_BYTES: u64 = 32 << 20;
const CHUNKS_PER_WINDOW: u64 = 20;
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct Feed {
    state: Mutex<State>,
    joined: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// Events up to this ordinal have their `Planned` record.
    planned: u32,
    /// The last ordinal that may be handed over for now.
    allowed: Option<u32>,
    is_ended: bool,
    is_over: bool,
    /// Producers that are not being served yet.
    waiting: Vec<Arc<LiveWorker>>,
}

impl Feed {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Holds back the events after this ordinal.
    pub(super) fn allow(&self, ordinal: u32) {
        self.lock().allowed = Some(ordinal);
    }

    /// Ends the workload after the events that are already recorded as planned.
    pub(super) fn end(&self) {
        self.lock().is_ended = true;
    }

    /// Whether a producer has been given its last event.
    pub(super) fn is_over(&self) -> bool {
        self.lock().is_over
    }

    pub(super) fn planned(&self) -> u32 {
        self.lock().planned
    }

    /// The ordinal of the last event, which is lower after an early end.
    pub(super) fn last(&self, unit: &Unit) -> u32 {
        let state = self.lock();
        if state.is_ended { state.planned } else { unit.workload.events }
    }

    /// Starts streaming to a producer process, from its first event.
    pub(super) fn join(&self, producer: Arc<LiveWorker>) {
        self.lock().waiting.push(producer);
        self.joined.notify_one();
    }

    fn holds_back(&self, ordinal: u32) -> bool {
        let state = self.lock();
        !state.is_ended && state.allowed.is_some_and(|allowed| ordinal > allowed)
    }

    /// Calls `record` for each ordinal up to this one that is not planned yet. Returns whether the
    /// event is part of the workload.
    fn plan(&self, ordinal: u32, record: impl FnMut(u32)) -> bool {
        let mut state = self.lock();
        if !state.is_ended && ordinal > state.planned {
            (state.planned + 1..=ordinal).for_each(record);
            state.planned = ordinal;
        }
        ordinal <= state.planned
    }
}

/// Whether the unit's workload is sent in chunks, to producers that support it.
pub(super) fn is_streamed(unit: &Unit) -> bool {
    workload::is_large(unit) || unit.chaos().is_some()
}

/// Whether events are recorded as they are handed over. Only then can the workload end early.
fn plans_late(unit: &Unit) -> bool {
    let mut publishers = unit.workers.values().filter(|spec| spec.role.has_workload());
    is_streamed(unit)
        && unit.workload.again.is_empty()
        && publishers.all(|spec| spec.publishes.is_none())
}

/// Records the workload at the start of a history, unless that happens as it is handed over.
pub(super) fn record_opening(unit: &Unit, recorder: &Recorder) {
    if plans_late(unit) {
        return;
    }
    for ordinal in 1..=unit.workload.events {
        recorder.record(Event::Planned(workload::event(unit, ordinal).0));
    }
    for (planned, _) in workload::again(unit) {
        recorder.record(Event::PlannedAgain(planned));
    }
}

pub(super) fn streams_to(context: &UnitContext, spec: &WorkerSpec) -> bool {
    spec.role == Role::Producer
        && spec.program.is_none()
        && is_streamed(&context.unit)
        && context.worker_build(spec).capabilities.contains(STREAMED_WORKLOAD)
        && context
            .unit
            .workload
            .attributes
            .iter()
            .all(|rule| rule.has != PublishAttribute::AbortedCopy)
}

/// Serves each producer that joins, until the unit ends.
pub(super) fn open(context: &Arc<UnitContext>) {
    if !plans_late(&context.unit) {
        context.progress().feed.lock().planned = context.unit.workload.events;
    }
    context.spawn(|context| async move {
        loop {
            context.progress().feed.joined.notified().await;
            let waiting = std::mem::take(&mut context.progress().feed.lock().waiting);
            for producer in waiting {
                context.spawn(|context| serve(context, producer));
            }
        }
    });
}

async fn serve(context: Arc<UnitContext>, producer: Arc<LiveWorker>) {
    let (UnitContext { unit, board, .. }, process) = (context.as_ref(), &producer.process);
    let Some(spec) = context.worker_spec(process) else { return };
    let window = window(unit, spec);
    let chunk = window.div_ceil(CHUNKS_PER_WINDOW);
    // Repeating a confirmed event would hide its loss.
    let resends = unit.chaos().is_some() && process.incarnation > 1;
    let mut publishes = workload::publishes(unit, spec.publishes.as_ref())
        .filter(|own| !resends || board.confirmations(&own.2.event) == 0);
    let (mut next, mut sent, mut last) = (publishes.next(), 0, false);
    while !last && board.exit_status(process).is_none() {
        let has_room = sent + chunk <= board.publish_results(process) + window;
        let mut items = Vec::new();
        while has_room
            && (items.len() as u64) < chunk
            && let Some((n, planned, item)) = next.take_if(|own| !board.feed.holds_back(own.0))
        {
            if !plan(&context, n, Some(planned)) {
                break;
            }
            items.push(item);
            next = publishes.next();
        }
        last = next.as_ref().is_none_or(|next| next.0 > board.feed.last(unit));
        if items.is_empty() && !last {
            wait::sleep_until(Instant::now() + LOOK_EVERY).await;
            continue;
        }
        sent += items.len() as u64;
        producer.send(&ToWorker::Work { items, last });
        tokio::task::yield_now().await;
    }
    board.feed.lock().is_over |= last;
}

/// A paced producer holds about two seconds of events, so that an early end is prompt.
fn window(unit: &Unit, spec: &WorkerSpec) -> u64 {
    let option = |name: &str| spec.options.get(&unit.broker)?.get(name)?.parse::<u64>().ok();
    let limits = [
        option("publish_rate").map(|rate| rate.saturating_mul(2)),
        option("publish_every_ms").and_then(|ms| 2000_u64.checked_div(ms)),
        WINDOW_BYTES.checked_div(unit.workload.payload_bytes.into()),
    ];
    limits.into_iter().flatten().fold(WINDOW_EVENTS, u64::min).max(2)
}

/// `built` saves generating the event at `ordinal` again.
fn plan(context: &UnitContext, ordinal: u32, mut built: Option<PlannedEvent>) -> bool {
    context.progress().feed.plan(ordinal, |n| {
        let planned = built.take_if(|_| n == ordinal);
        let planned = planned.unwrap_or_else(|| workload::event(&context.unit, n).0);
        context.recorder.record(Event::Planned(planned));
    })
}

/// Records the remaining events as planned, unless the workload has ended. Returns the last one.
fn plan_rest(context: &UnitContext) -> u32 {
    plan(context, context.unit.workload.events, None);
    context.progress().feed.lock().is_over = true;
    context.progress().feed.planned()
}

/// The rest of a producer's workload, for one that gets it all at once.
pub(super) fn all_items(context: &UnitContext, spec: &WorkerSpec) -> Vec<WorkItem> {
    let last = plan_rest(context);
    let publishes = workload::publishes(&context.unit, spec.publishes.as_ref());
    publishes.take_while(|(ordinal, ..)| *ordinal <= last).map(|(_, _, item)| item).collect()
}

/// Completes the history's list of planned events.
pub(super) fn close(context: &UnitContext) {
    let events = plan_rest(context);
    if events == context.unit.workload.events {
        return;
    }
    context.recorder.record(Event::WorkloadEnded { events });
    if context.unit.state_check().is_some() {
        let detail = format!("ended after {events} events, but the `state` check needs all");
        super::context::abort(context, Cause::Cancelled, "workload", detail);
    }
}

#[cfg(test)]
mod tests {
    use super::Feed;

    #[test]
    fn each_event_is_planned_once_and_none_after_the_end() {
        let (feed, mut recorded) = (Feed::default(), Vec::new());
        for ordinal in [1, 3, 1] {
            assert!(feed.plan(ordinal, |n| recorded.push(n)));
        }
        feed.end();
        assert!(feed.plan(3, |n| recorded.push(n)), "a restarted producer repeats it");
        assert!(!feed.plan(4, |n| recorded.push(n)));
        assert_eq!(recorded, [1, 2, 3]);
    }
}
