//! The records of a script, indexed by call and by message. All times are in microseconds.

mod build;

use std::collections::{BTreeMap, BTreeSet};

use super::clients::{Client, Partition, partition_of};
use super::excuses::{Effect, Excuses};
use super::periods::{FOREVER, Period};
use super::transactions::Transaction;
use super::triggers::Triggers;
use super::{PUBLISH_TIMEOUTS, Setup};
use crate::checks::spec::script::{Action, Script, Step};
use crate::evidence::History;
use crate::evidence::event::script::{Delivery, FrameKind, Invocation};
use crate::evidence::event::{Exit, LogEntry};
use crate::names::{BrokerKind, CallOutcome, Properties};

pub(super) const MS: u64 = 1_000;
pub(super) const SECOND: u64 = 1_000 * MS;

/// A call or a fault.
pub(super) struct Call<'a> {
    pub(super) invocation: &'a Invocation,
    pub(super) action: Action,
    pub(super) invoked: u64,
    pub(super) returned: Option<u64>,
    pub(super) error: Option<&'a str>,
    /// The numbers of the deliveries of a receive.
    pub(super) delivered: Vec<u32>,
    pub(super) disruptions: Vec<Disruption<'a>>,
}

/// A request that a fault has affected.
pub(super) struct Disruption<'a> {
    pub(super) at: u64,
    pub(super) method: &'a str,
    pub(super) is_retriable: bool,
}

impl<'a> Call<'a> {
    pub(super) fn period(&self) -> Period {
        (self.invoked, self.returned.unwrap_or(FOREVER))
    }

    /// Whether it certainly ended before the other one began. A thread runs its calls in order.
    pub(super) fn precedes(&self, other: &Call<'_>) -> bool {
        let is_queued_first = self.invocation.thread == other.invocation.thread
            && self.invocation.id < other.invocation.id;
        is_queued_first || self.returned.is_some_and(|returned| returned <= other.invoked)
    }

    /// Whether a receive ended because it had enough messages.
    pub(super) fn has_reached_count(&self) -> bool {
        self.invocation.count.is_some_and(|count| self.delivered.len() >= count as usize)
    }

    /// When it returned without an error.
    pub(super) fn succeeded(&self) -> Option<u64> {
        self.returned.filter(|_| self.error.is_none())
    }

    pub(super) fn client(&self) -> &'a str {
        &self.invocation.client
    }

    pub(super) fn was_running_at(&self, time: u64) -> bool {
        self.invoked <= time && self.returned.is_none_or(|returned| time <= returned)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Received<'a> {
    pub(super) at: u64,
    pub(super) delivery: &'a Delivery,
    /// An index into `Trace::calls`.
    receive: Option<usize>,
}

pub(super) struct SeenFrame<'a> {
    pub(super) at: u64,
    pub(super) kind: FrameKind,
    pub(super) events: &'a [String],
}

/// Everything that concerns one event.
#[derive(Default)]
pub(super) struct Message<'a> {
    /// The time and outcome of its publish.
    pub(super) result: Option<(u64, CallOutcome)>,
    pub(super) error: Option<&'a str>,
    pub(super) received: Vec<Received<'a>>,
    /// An index into `Trace::transactions`.
    pub(super) transaction: Option<usize>,
    /// How often it is in `Trace::committed_log`.
    pub(super) committed_copies: u32,
    /// An index into `Trace::calls`.
    send: Option<usize>,
    /// Indexes into `Trace::frames`.
    frames: Vec<usize>,
    /// Indexes into `Trace::calls` of the ACKs, nacks and retries that cover it.
    settlements: Vec<usize>,
}

impl Message<'_> {
    pub(super) fn failed_at(&self) -> Option<u64> {
        self.result.filter(|_| !self.is_confirmed()).map(|(at, _)| at)
    }

    pub(super) fn is_confirmed(&self) -> bool {
        matches!(self.result, Some((_, CallOutcome::Ok)))
    }
}

#[derive(Clone, Copy)]
pub(super) struct DrainPass {
    pub(super) ended: u64,
    pub(super) backlog: u64,
    pub(super) is_stalled: bool,
}

/// The runner stopped waiting for the call with this id, or for one of its publishes.
#[derive(Clone, Copy)]
pub(super) struct Hang {
    pub(super) at: u64,
    pub(super) id: u32,
    pub(super) waited_ms: u64,
}

pub(super) struct Trace<'a> {
    pub(super) setup: Setup,
    pub(super) script: &'a Script,
    pub(super) history: &'a History,
    pub(super) calls: Vec<Call<'a>>,
    calls_by_id: BTreeMap<u32, usize>,
    calls_by_action: BTreeMap<Action, Vec<usize>>,
    /// Has the client of every call, delivery and rebalance.
    pub(super) clients: BTreeMap<&'a str, Client<'a>>,
    pub(super) frames: Vec<SeenFrame<'a>>,
    pub(super) messages: BTreeMap<&'a str, Message<'a>>,
    /// By the number of the delivery.
    pub(super) deliveries: BTreeMap<u32, Received<'a>>,
    pub(super) transactions: Vec<Transaction>,
    pub(super) drain_passes: Vec<DrainPass>,
    pub(super) excuses: Excuses,
    pub(super) triggers: Triggers<'a>,
    /// The time of the last record.
    pub(super) ended: u64,
    pub(super) hang: Option<Hang>,
    pub(super) crash: Option<Exit>,
    /// `None` if the DLQ was not read.
    pub(super) dead_letters: Option<Vec<&'a LogEntry>>,
    dlq_events: BTreeSet<&'a str>,
    /// The runner reads it only in a script with transactions.
    pub(super) committed_log: Option<Vec<&'a LogEntry>>,
    producer_options: Option<&'a Properties>,
    consumer_options: Option<&'a Properties>,
}

impl<'a> Trace<'a> {
    /// By event, the hash of its payload.
    pub(super) fn published_fingerprints(&self) -> BTreeMap<&'a str, &'a str> {
        let planned = self.history.planned_events();
        planned.map(|planned| (&*planned.event, &*planned.payload_sha256)).collect()
    }

    /// The deliveries that a call names.
    pub(super) fn deliveries_of(&self, call: &Call<'a>) -> impl Iterator<Item = &'a Delivery> {
        let numbers = call.invocation.deliveries.iter();
        numbers.filter_map(|number| Some(self.deliveries.get(number)?.delivery))
    }

    /// Of the deliveries that a call names, the last one of each partition.
    pub(super) fn last_by_partition(
        &self,
        call: &Call<'a>,
    ) -> BTreeMap<Partition<'a>, Received<'a>> {
        let numbers = call.invocation.deliveries.iter();
        let mut named: Vec<_> = numbers.filter_map(|number| self.deliveries.get(number)).collect();
        named.sort_by_key(|received| received.delivery.position.place);
        named.into_iter().map(|received| (partition_of(received.delivery), *received)).collect()
    }

    pub(super) fn call(&self, id: u32) -> Option<&Call<'a>> {
        self.calls_by_id.get(&id).map(|index| &self.calls[*index])
    }

    pub(super) fn calls_of(&self, action: Action) -> impl Iterator<Item = &Call<'a>> {
        self.calls_by_action.get(&action).into_iter().flatten().map(|index| &self.calls[*index])
    }

    pub(super) fn calls_by(&self, client: &Client<'a>) -> impl Iterator<Item = &Call<'a>> {
        client.calls.iter().map(|index| &self.calls[*index])
    }

    pub(super) fn client_calls(&self) -> impl Iterator<Item = &Call<'a>> {
        self.calls.iter().filter(|call| !call.action.is_by_runner())
    }

    /// The calls with this action that were invoked after `call`.
    pub(super) fn later_calls(
        &self,
        action: Action,
        call: &Call<'a>,
    ) -> impl Iterator<Item = &Call<'a>> {
        let indexes = self.calls_by_action.get(&action).map(Vec::as_slice).unwrap_or_default();
        self.after(indexes, call).iter().map(|index| &self.calls[*index])
    }

    /// The next call of the same client.
    pub(super) fn next_call(&self, call: &Call<'a>) -> Option<&Call<'a>> {
        let later = self.after(&self.client(call.client()).calls, call);
        later.first().map(|index| &self.calls[*index])
    }

    fn after<'i>(&self, indexes: &'i [usize], call: &Call<'a>) -> &'i [usize] {
        let own_index = self.calls_by_id.get(&call.invocation.id);
        &indexes[indexes.partition_point(|index| Some(index) <= own_index)..]
    }

    /// Whether another client of the same kind was closing during a call.
    pub(super) fn overlaps_other_close(&self, call: &Call<'_>) -> bool {
        let is_producer = call.action.is_producer_call();
        let action = if is_producer { Action::CloseProducer } else { Action::CloseConsumer };
        self.calls_of(action).any(|close| {
            close.client() != call.client() && !close.precedes(call) && !call.precedes(close)
        })
    }

    pub(super) fn client(&self, name: &str) -> &Client<'a> {
        &self.clients[name]
    }

    pub(super) fn step_of(&self, call: &Call<'_>) -> Option<&'a Step> {
        self.script.steps.get(call.invocation.step?)
    }

    pub(super) fn messages_of(
        &self,
        send: &Call<'a>,
    ) -> impl Iterator<Item = (&'a str, &Message<'a>)> {
        let events = send.invocation.events.iter().map(String::as_str);
        events.filter_map(|event| Some((event, self.messages.get(event)?)))
    }

    pub(super) fn send_of(&self, message: &Message<'_>) -> Option<&Call<'a>> {
        message.send.map(|index| &self.calls[index])
    }

    /// When its `send` was invoked.
    pub(super) fn sent_at(&self, message: &Message<'_>) -> u64 {
        self.send_of(message).map_or(0, |send| send.invoked)
    }

    /// Whether the proxy saw the client send it.
    pub(super) fn was_published(&self, message: &Message<'a>) -> bool {
        self.frames_of(message, FrameKind::Publish).next().is_some()
    }

    pub(super) fn was_resent(&self, message: &Message<'a>) -> bool {
        self.frames_of(message, FrameKind::Publish).nth(1).is_some()
    }

    /// Whether the effect was possible between a message's `send` and its result.
    pub(super) fn publish_met(&self, message: &Message<'_>, effect: Effect) -> bool {
        let ended = message.result.map_or(FOREVER, |(at, _)| at);
        self.excuses.allow(effect, self.sent_at(message), ended)
    }

    pub(super) fn receive_of(&self, received: Received<'_>) -> Option<&Call<'a>> {
        received.receive.map(|index| &self.calls[index])
    }

    pub(super) fn transaction_of(&self, message: &Message<'_>) -> Option<&Transaction> {
        message.transaction.map(|index| &self.transactions[index])
    }

    pub(super) fn settlements(&self, message: &Message<'a>) -> impl Iterator<Item = &Call<'a>> {
        message.settlements.iter().map(|index| &self.calls[*index])
    }

    pub(super) fn acks(&self, message: &Message<'a>) -> impl Iterator<Item = &Call<'a>> {
        let is_ack = |action: Action| action.acknowledges() || action == Action::CommitPosition;
        self.settlements(message).filter(move |call| is_ack(call.action))
    }

    pub(super) fn frames_of(
        &self,
        message: &Message<'a>,
        kind: FrameKind,
    ) -> impl DoubleEndedIterator<Item = &SeenFrame<'a>> {
        let frames = message.frames.iter().map(|index| &self.frames[*index]);
        frames.filter(move |frame| frame.kind == kind)
    }

    /// The events of the Pulsar entry in which a message was first dispatched.
    pub(super) fn entry_of(&self, message: &Message<'a>) -> Option<&'a [String]> {
        self.frames_of(message, FrameKind::Dispatch).next().map(|frame| frame.events)
    }

    /// Otherwise the batches and their timeouts are unknown, for example with a new codec.
    pub(super) fn has_seen_every_dispatch(&self) -> bool {
        let mut received = self.messages.values().filter(|message| !message.received.is_empty());
        received.all(|message| self.entry_of(message).is_some())
    }

    /// Whether an event may be stored more than once, after a resend or in the retry topic.
    pub(super) fn has_copies(&self, message: &Message<'a>) -> bool {
        let mut pairs = message.received.windows(2);
        pairs.any(|pair| pair[0].delivery.position != pair[1].delivery.position)
            || message.committed_copies > 1
            || self.settlements(message).any(|call| call.action == Action::Retry)
    }

    /// Whether Pulsar can store this message's ACK without those of its whole batch.
    pub(super) fn is_acknowledged_singly(&self, message: &Message<'a>) -> bool {
        let tracks_indexes = self.setup.has_batch_index_ack && self.consumer_has("batch_index_ack");
        tracks_indexes || self.entry_of(message).is_some_and(|entry| entry.len() == 1)
    }

    pub(super) fn is_in_dlq(&self, event: &str) -> bool {
        self.dlq_events.contains(event)
    }

    pub(super) fn has_terminated_topics(&self) -> bool {
        self.calls_of(Action::TerminateDeadLetterTopics).next().is_some()
    }

    pub(super) fn is_kafka(&self) -> bool {
        match self.setup.broker {
            BrokerKind::Kafka => true,
            BrokerKind::Pulsar => false,
        }
    }

    /// Whether consumers have positions and commit offsets, instead of acknowledging each message.
    pub(super) fn has_offsets(&self) -> bool {
        self.is_kafka() && self.setup.share_group.is_none()
    }

    pub(super) fn reads_committed(&self) -> bool {
        match self.setup.share_group {
            Some(group) => group.reads_committed,
            None => self.consumer_option("isolation.level") == Some("read_committed"),
        }
    }

    pub(super) fn ended_early(&self) -> bool {
        self.hang.is_some() || self.crash.is_some()
    }

    /// The value that the worker reports, or else the script's.
    pub(super) fn consumer_option(&self, name: &str) -> Option<&'a str> {
        self.consumer_options?.get(name).or(self.script.consumer.get(name)).map(String::as_str)
    }

    pub(super) fn producer_option(&self, name: &str) -> Option<&'a str> {
        self.producer_options?.get(name).or(self.script.producer.get(name)).map(String::as_str)
    }

    pub(super) fn consumer_has(&self, name: &str) -> bool {
        self.consumer_option(name) == Some("true")
    }

    pub(super) fn producer_has(&self, name: &str) -> bool {
        self.producer_option(name) == Some("true")
    }

    pub(super) fn consumer_timer(&self, name: &str) -> u64 {
        timer(self.consumer_option(name))
    }

    pub(super) fn producer_timer(&self, name: &str) -> u64 {
        timer(self.producer_option(name))
    }

    pub(super) fn publish_timeout(&self) -> Option<u64> {
        PUBLISH_TIMEOUTS.iter().map(|name| self.producer_timer(name)).find(|timeout| *timeout > 0)
    }
}

/// An option in milliseconds, as microseconds. 0 if it is off.
fn timer(value: Option<&str>) -> u64 {
    value.and_then(|value| value.parse::<u64>().ok()).unwrap_or(0).saturating_mul(MS)
}
