//! The promises of a Kafka share group, whose members lock single records and then accept, release
//! or reject them.

use super::excuses::Effect;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, MS, Message, Received, Trace};
use crate::checks::spec::script::Action;

/// The settings of a share group.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShareGroup {
    pub(crate) lock_ms: u64,
    /// The broker archives a record after this many attempts.
    pub(crate) delivery_limit: u64,
    pub(crate) reads_committed: bool,
}

impl ShareGroup {
    pub(super) fn lock(self) -> u64 {
        self.lock_ms.saturating_mul(MS).max(1)
    }
}

/// An accepted or rejected record is not delivered again.
pub(super) fn stays_acknowledged(trace: &Trace<'_>, group: ShareGroup, results: &mut Results) {
    for (event, message) in trace.messages.iter().filter(|(_, one)| !trace.has_copies(one)) {
        for (index, received) in message.received.iter().enumerate() {
            let Some((ack, sender)) = acknowledgment(trace, message, *received) else { continue };
            let Some(sent) = sender.succeeded() else { continue };
            results.count_item();
            let Some(again) = message.received.get(index + 1) else { continue };
            // Only a synchronous commit reports whether the broker has applied the ACK.
            let is_confirmed = sender.action == Action::CommitPosition && sent < again.at;
            let settled = if is_confirmed { sent } else { again.at };
            // A client fetches ahead, so the lock can be much older than the delivery.
            let consumer = trace.client(&received.delivery.client);
            let locked = consumer.opened.max(trace.sent_at(message));
            let is_excused = settled.saturating_sub(locked) >= group.lock()
                || trace.excuses.allow(Effect::LostAck, locked, settled)
                || !is_confirmed && trace.excuses.allow(Effect::ConsumerError, locked, settled);
            if !is_excused {
                let reason = format!("acknowledged with `{ack}`, and then redelivered");
                results.fail_after(Kind::RedeliveredAfterAck, Some(sender.action), event, reason);
            }
        }
    }
}

/// The call that accepted or rejected a delivery, and the call that sent this to the broker.
fn acknowledgment<'t, 'a>(
    trace: &'t Trace<'a>,
    message: &Message<'a>,
    received: Received<'a>,
) -> Option<(Action, &'t Call<'a>)> {
    let mode = trace.consumer_option("share.acknowledgement.mode");
    let settlement = settlement_of(trace, message, received);
    match settlement {
        Some(call) if call.action.nacks() || call.succeeded().is_none() => None,
        Some(call) => Some((call.action, next_request(trace, call)?)),
        None if mode == Some("implicit") => {
            let sender = next_request(trace, trace.receive_of(received)?)?;
            // In this mode, a close releases the records of the last poll.
            (sender.action != Action::CloseConsumer).then_some((sender.action, sender))
        }
        None => None,
    }
}

fn settlement_of<'t, 'a>(
    trace: &'t Trace<'a>,
    message: &Message<'a>,
    received: Received<'a>,
) -> Option<&'t Call<'a>> {
    let number = received.delivery.delivery;
    trace.settlements(message).find(|call| call.invocation.deliveries.contains(&number))
}

/// The consumer's next call that sends its pending ACKs.
fn next_request<'t, 'a>(trace: &'t Trace<'a>, call: &Call<'a>) -> Option<&'t Call<'a>> {
    use Action::{CloseConsumer, CommitAsync, CommitPosition, Receive};
    let next_of =
        |action| trace.later_calls(action, call).find(|one| one.client() == call.client());
    let candidates = [Receive, CommitAsync, CommitPosition, CloseConsumer].into_iter();
    candidates.filter_map(next_of).min_by_key(|next| next.invocation.id)
}

/// Whether the application gave a delivery back, with a nack or by closing its consumer first.
pub(super) fn is_released<'a>(
    trace: &Trace<'a>,
    message: &Message<'a>,
    received: Received<'a>,
) -> bool {
    // The ACK of another delivery may have completed the record.
    if message.received.iter().any(|other| acknowledgment(trace, message, *other).is_some()) {
        return false;
    }
    if let Some(call) = settlement_of(trace, message, received) {
        return call.action.nacks() && call.succeeded().is_some();
    }
    let next = trace.receive_of(received).and_then(|receive| next_request(trace, receive));
    next.is_some_and(|call| call.action == Action::CloseConsumer)
}

/// Whether a record may have used up its attempts by `time`. A fetch counts as an attempt even if
/// a fault, a close, a rebalance or an expired lock keeps the record from the application.
pub(super) fn may_be_archived(trace: &Trace<'_>, message: &Message<'_>, time: u64) -> bool {
    let Some(group) = trace.setup.share_group else { return false };
    let sent = trace.sent_at(message);
    let releasing = [Action::CloseConsumer, Action::Subscribe].into_iter();
    let releases = releasing.flat_map(|action| trace.calls_of(action));
    let releases = releases.filter(|call| call.invoked < time && call.period().1 > sent).count();
    let expiries = time.saturating_sub(sent) / group.lock();
    let attempts = (message.received.len() + releases) as u64 + expiries;
    attempts.saturating_add(trace.excuses.lost_fetches(sent)) >= group.delivery_limit
}
