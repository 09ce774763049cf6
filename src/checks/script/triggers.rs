//! The things that allow Pulsar to deliver a message again, each with the earliest time at which
//! it can have that effect.

use std::collections::{BTreeMap, BTreeSet};

use super::excuses::Effect;
use super::trace::{Call, MS, Message, SeenFrame, Trace};
use crate::checks::spec::script::Action;
use crate::evidence::event::script::FrameKind;

/// Clients round their timers down, by up to 256 ms.
const TIMER_SLACK: u64 = 300 * MS;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TriggerKind {
    Nack,
    Timeout,
    /// A fault, a consumer that comes or goes, or a call that asks for everything again.
    Disruption,
}

#[derive(Clone, Copy)]
pub(super) struct Trigger<'a> {
    pub(super) kind: TriggerKind,
    /// When the nack was made, or the disruption began.
    pub(super) started: u64,
    /// The earliest time of its redelivery.
    pub(super) due: u64,
    /// `None` if it affects the whole subscription.
    entry: Option<&'a [String]>,
}

/// The nacks and timeouts of a script.
#[derive(Default)]
pub(super) struct Triggers<'a> {
    /// By the events of their entry. Those of one batch share a list.
    by_entry: Vec<Timers<'a>>,
    entries_by_event: BTreeMap<&'a str, Vec<usize>>,
    of_subscription: Timers<'a>,
}

#[derive(Default)]
struct Timers<'a> {
    by_due_time: BTreeMap<u64, Trigger<'a>>,
    first_started: Option<Trigger<'a>>,
}

impl<'a> Timers<'a> {
    fn add(&mut self, trigger: Trigger<'a>) {
        self.by_due_time.insert(trigger.due, trigger);
        if self.first_started.is_none_or(|first| trigger.started < first.started) {
            self.first_started = Some(trigger);
        }
    }
}

impl<'a> Triggers<'a> {
    pub(super) fn of(trace: &Trace<'a>) -> Self {
        let nacks = trace.calls.iter().filter_map(|call| nack(trace, call));
        let dispatches = trace.frames.iter().filter(|frame| frame.kind == FrameKind::Dispatch);
        let mut seen_events = BTreeSet::new();
        // A later dispatch of an entry already has a trigger that is due earlier.
        let first_dispatches = dispatches.filter(|frame| seen_events.insert(frame.events.first()));
        let timeouts = first_dispatches.filter_map(|frame| timeout(trace, frame));
        let mut triggers = Self::default();
        let mut indexes = BTreeMap::new();
        for trigger in nacks.chain(timeouts) {
            let Some(entry) = trigger.entry else {
                triggers.of_subscription.add(trigger);
                continue;
            };
            let index = *indexes.entry(entry).or_insert_with(|| triggers.add_entry(entry));
            triggers.by_entry[index].add(trigger);
        }
        triggers
    }

    fn add_entry(&mut self, entry: &'a [String]) -> usize {
        let index = self.by_entry.len();
        self.by_entry.push(Timers::default());
        for event in entry {
            self.entries_by_event.entry(event).or_default().push(index);
        }
        index
    }

    fn timers_of(&self, event: &str) -> impl Iterator<Item = &Timers<'a>> {
        let entries = self.entries_by_event.get(event).into_iter().flatten();
        entries.map(|index| &self.by_entry[*index]).chain([&self.of_subscription])
    }

    /// Whether a nack or a timeout that affects the event became due in this interval.
    pub(super) fn is_due_in(&self, event: &str, from: u64, to: u64) -> bool {
        self.timers_of(event).any(|timers| timers.by_due_time.range(from..=to).next().is_some())
    }
}

impl<'a> Trace<'a> {
    /// The first disruption that affects a message, and the first timers to start and to be due.
    pub(super) fn triggers_of(&self, event: &str, message: &Message<'a>) -> Vec<Trigger<'a>> {
        let first_dispatch = self.frames_of(message, FrameKind::Dispatch).next();
        let dispatched = first_dispatch.map_or(0, |frame| frame.at);
        let mut triggers = Vec::new();
        if let Some((started, _)) = self.excuses.first_from(Effect::Redelivery, dispatched) {
            let kind = TriggerKind::Disruption;
            triggers.push(Trigger { kind, started, due: started, entry: None });
        }
        for timers in self.triggers.timers_of(event) {
            triggers.extend(timers.first_started);
            triggers.extend(timers.by_due_time.values().next().copied());
        }
        triggers
    }
}

/// Only a shared subscription redelivers single entries. The others start again from the cursor.
fn scope<'a>(trace: &Trace<'a>, entry: Option<&'a [String]>) -> Option<&'a [String]> {
    entry.filter(|_| trace.setup.is_shared)
}

fn nack<'a>(trace: &Trace<'a>, call: &Call<'a>) -> Option<Trigger<'a>> {
    // A client that cannot reach the retry topic falls back to a redelivery.
    let is_failed_retry = call.action == Action::Retry && call.succeeded().is_none();
    if !call.action.nacks() && !is_failed_retry {
        return None;
    }
    let delay = if is_failed_retry { 0 } else { trace.consumer_timer("nack_delay_ms") };
    let message = trace.messages.get(trace.deliveries_of(call).next()?.event.as_str())?;
    Some(Trigger {
        kind: TriggerKind::Nack,
        started: call.invoked,
        due: call.invoked + delay.saturating_sub(TIMER_SLACK),
        entry: scope(trace, trace.entry_of(message)),
    })
}

/// The ACK timeout of an entry, unless the application stopped it in time.
fn timeout<'a>(trace: &Trace<'a>, dispatch: &SeenFrame<'a>) -> Option<Trigger<'a>> {
    let due = timeout_due(trace, dispatch.at)?;
    if is_timer_stopped_by(trace, dispatch.events, due) {
        return None;
    }
    let entry = scope(trace, Some(dispatch.events));
    Some(Trigger { kind: TriggerKind::Timeout, started: due, due, entry })
}

/// The earliest time at which the ACK timeout of a dispatch can expire, if the consumer has one.
pub(super) fn timeout_due(trace: &Trace<'_>, dispatched: u64) -> Option<u64> {
    let ack_timeout = trace.consumer_timer("ack_timeout_ms");
    (ack_timeout > 0).then(|| dispatched + ack_timeout.saturating_sub(TIMER_SLACK))
}

/// An entry has one timer. Each delivery from it starts the timer, and its last ACK or any nack
/// stops it.
fn is_timer_stopped_by(trace: &Trace<'_>, entry: &[String], deadline: u64) -> bool {
    let mut last_delivery = 0;
    let mut last_nack = None;
    for message in entry.iter().filter_map(|event| trace.messages.get(event.as_str())) {
        let in_time = |call: &&Call<'_>| call.succeeded().is_some_and(|at| at <= deadline);
        let Some(settlement) = trace.settlements(message).find(in_time) else { return false };
        let delivery_times = message.received.iter().map(|received| received.at);
        last_delivery = last_delivery.max(delivery_times.min().unwrap_or(u64::MAX));
        if settlement.action.nacks() {
            last_nack = last_nack.max(Some(settlement.invoked));
        }
    }
    last_nack.is_none_or(|nacked| nacked >= last_delivery)
}
