//! The things that allow Pulsar to deliver a message again, each with the earliest time at which
//! it can have that effect.

use std::collections::BTreeSet;

use super::trace::{Call, MS, Message, SeenFrame, Trace};
use crate::evidence::event::script::FrameKind;
use crate::spec::script::Action;

/// Clients round their timers down, by up to 256 ms.
const TIMER_SLACK: u64 = 300 * MS;
/// A lost connection can affect messages this long before and after the runner learns of it.
const RECONNECT_SLACK: u64 = 1_000 * MS;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TriggerKind {
    Nack,
    Timeout,
    /// A fault, a consumer that comes or goes, or a call that asks for everything again.
    Disruption,
}

pub(super) struct Trigger<'a> {
    pub(super) kind: TriggerKind,
    /// When the nack was made, or the disruption began.
    pub(super) started: u64,
    /// The earliest time of its redelivery.
    pub(super) due: u64,
    /// It has no effect on a message that is first dispatched after this time.
    ended: u64,
    /// `None` if it affects the whole subscription.
    entry: Option<&'a [String]>,
}

impl Trigger<'_> {
    fn disruption(started: u64, ended: u64) -> Self {
        Self { kind: TriggerKind::Disruption, started, due: started, ended, entry: None }
    }
}

pub(super) struct Triggers<'a>(Vec<Trigger<'a>>);

impl<'a> Triggers<'a> {
    pub(super) fn of(trace: &Trace<'a>) -> Self {
        let mut triggers = disruptions(trace);
        triggers.extend(trace.calls.iter().filter_map(|call| nack(trace, call)));
        let dispatches = trace.frames.iter().filter(|frame| frame.kind == FrameKind::Dispatch);
        let mut seen_events = BTreeSet::new();
        // A later dispatch of an entry already has a trigger that is due earlier.
        let first_dispatches = dispatches.filter(|frame| seen_events.insert(frame.events.first()));
        triggers.extend(first_dispatches.filter_map(|frame| timeout(trace, frame)));
        Self(triggers)
    }

    pub(super) fn all(&self) -> &[Trigger<'a>] {
        &self.0
    }

    pub(super) fn affecting(
        &self,
        trace: &Trace<'a>,
        event: &str,
        message: &Message<'a>,
    ) -> Vec<&Trigger<'a>> {
        let first_dispatch = trace.frames_of(message, FrameKind::Dispatch).next();
        let dispatched = first_dispatch.map_or(0, |frame| frame.at);
        let affects = |trigger: &&Trigger<'a>| {
            let is_in_scope = trigger.entry.is_none_or(|entry| entry.iter().any(|id| id == event));
            is_in_scope && dispatched <= trigger.ended
        };
        self.0.iter().filter(affects).collect()
    }
}

fn disruptions<'a>(trace: &Trace<'a>) -> Vec<Trigger<'a>> {
    let mut triggers = Vec::new();
    for call in &trace.calls {
        let ended = match call.action {
            Action::Disconnect | Action::Unload | Action::RedeliverAll | Action::CloseConsumer => {
                call.returned.map_or(u64::MAX, |returned| returned + RECONNECT_SLACK)
            }
            Action::Rewind | Action::TerminateDeadLetterTopics => u64::MAX,
            _ => continue,
        };
        triggers.push(Trigger::disruption(call.invoked, ended));
    }
    // The broker can move partitions or keys between consumers at any time.
    let second_consumer = trace.first_concurrent_consumer();
    triggers.extend(second_consumer.map(|opened| Trigger::disruption(opened, u64::MAX)));
    for at in resubscriptions(trace) {
        triggers
            .push(Trigger::disruption(at.saturating_sub(RECONNECT_SLACK), at + RECONNECT_SLACK));
    }
    triggers
}

/// When a consumer subscribed again by itself. A busy machine can cause that without a fault.
pub(super) fn resubscriptions(trace: &Trace<'_>) -> Vec<u64> {
    let subscribes = trace.frames.iter().filter(|frame| frame.kind == FrameKind::Subscribe);
    let is_opening = |at| trace.calls_of(Action::OpenConsumer).any(|call| call.was_running_at(at));
    subscribes.map(|frame| frame.at).filter(|at| !is_opening(*at)).collect()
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
        ended: u64::MAX,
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
    Some(Trigger { kind: TriggerKind::Timeout, started: due, due, ended: u64::MAX, entry })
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
