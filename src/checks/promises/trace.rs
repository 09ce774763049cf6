//! The records of a script, indexed by call and by message. All times are in microseconds.

use std::collections::{BTreeMap, BTreeSet};

use super::Setup;
use crate::evidence::History;
use crate::evidence::event::script::{Delivery, FrameKind, Invocation, ScriptRecord};
use crate::evidence::event::{Event, Exit, LogEntry, ReadKind};
use crate::names::{BrokerKind, CallOutcome, Properties, TopicRole};
use crate::spec::script::Action;

pub(super) const MS: u64 = 1_000;

/// A call or a fault.
pub(super) struct Call<'a> {
    pub(super) invocation: &'a Invocation,
    pub(super) action: Action,
    pub(super) invoked: u64,
    pub(super) returned: Option<u64>,
    pub(super) error: Option<&'a str>,
}

impl Call<'_> {
    /// When it returned without an error.
    pub(super) fn succeeded(&self) -> Option<u64> {
        self.returned.filter(|_| self.error.is_none())
    }

    pub(super) fn client(&self) -> &str {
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
    pub(super) received: Vec<Received<'a>>,
    /// Indexes into `Trace::frames`.
    frames: Vec<usize>,
    /// Indexes into `Trace::calls` of the ACKs, nacks and retries that cover it.
    settlements: Vec<usize>,
}

impl Message<'_> {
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

pub(super) struct Trace<'a> {
    pub(super) setup: Setup,
    pub(super) history: &'a History,
    pub(super) calls: Vec<Call<'a>>,
    pub(super) frames: Vec<SeenFrame<'a>>,
    pub(super) messages: BTreeMap<&'a str, Message<'a>>,
    /// By the number of the delivery.
    pub(super) deliveries: BTreeMap<u32, Received<'a>>,
    pub(super) rebalances: Vec<(u64, &'a str)>,
    pub(super) drain_passes: Vec<DrainPass>,
    /// The id of a call that hung, and the milliseconds that the runner waited.
    pub(super) hang: Option<(u32, u64)>,
    pub(super) crash: Option<Exit>,
    /// `None` if the DLQ was not read.
    pub(super) dead_letters: Option<Vec<&'a LogEntry>>,
    producer_options: Option<&'a Properties>,
    consumer_options: Option<&'a Properties>,
}

impl<'a> Trace<'a> {
    pub(super) fn new(setup: Setup, history: &'a History) -> Self {
        let dead_letters = match setup.max_deliveries {
            None => Some(Vec::new()),
            Some(_) => history.log_entries(TopicRole::DeadLetter, ReadKind::Final),
        };
        let mut trace = Self {
            setup,
            history,
            calls: Vec::new(),
            frames: Vec::new(),
            messages: BTreeMap::new(),
            deliveries: BTreeMap::new(),
            rebalances: Vec::new(),
            drain_passes: Vec::new(),
            hang: None,
            crash: None,
            dead_letters,
            producer_options: None,
            consumer_options: None,
        };
        for record in history.records() {
            match &record.event {
                Event::Script(script_record) => trace.add(record.at_us, script_record),
                Event::WorkerExited { exit, signalled_by_us: None, .. } => {
                    trace.crash = Some(*exit)
                }
                _ => {}
            }
        }
        trace.link_settlements();
        trace
    }

    fn add(&mut self, at: u64, record: &'a ScriptRecord) {
        match record {
            ScriptRecord::Invoked(invocation) => self.calls.push(Call {
                invocation,
                action: invocation.action,
                invoked: at,
                returned: None,
                error: None,
            }),
            ScriptRecord::Returned { id, error, effective } => {
                let call = self.calls.iter_mut().rfind(|call| call.invocation.id == *id);
                let Some(call) = call else { return };
                call.returned = Some(at);
                call.error = error.as_deref();
                match call.action {
                    _ if error.is_some() => {}
                    Action::OpenProducer => self.producer_options = Some(effective),
                    Action::OpenConsumer => self.consumer_options = Some(effective),
                    _ => {}
                }
            }
            ScriptRecord::Sent { event, outcome, .. } => {
                self.messages.entry(event).or_default().result = Some((at, *outcome));
            }
            ScriptRecord::Delivered(delivery) => {
                let received = Received { at, delivery };
                self.messages.entry(&delivery.event).or_default().received.push(received);
                self.deliveries.insert(delivery.delivery, received);
            }
            ScriptRecord::Frame { kind, events } => {
                for event in events {
                    self.messages.entry(event).or_default().frames.push(self.frames.len());
                }
                self.frames.push(SeenFrame { at, kind: *kind, events });
            }
            ScriptRecord::Rebalanced { client } => self.rebalances.push((at, client)),
            ScriptRecord::GaveUp { id, waited_ms } => self.hang = Some((*id, *waited_ms)),
            ScriptRecord::DrainStarted => {}
            &ScriptRecord::DrainEnded { backlog, is_stalled } => {
                self.drain_passes.push(DrainPass { ended: at, backlog, is_stalled });
            }
        }
    }

    fn link_settlements(&mut self) {
        for index in 0..self.calls.len() {
            for event in self.events_settled_by(&self.calls[index]) {
                self.messages.entry(event).or_default().settlements.push(index);
            }
        }
    }

    fn events_settled_by(&self, call: &Call<'a>) -> BTreeSet<&'a str> {
        let named: Vec<&Delivery> = self.deliveries_of(call).collect();
        let is_covered = |earlier: &Delivery| match call.action {
            Action::CommitPosition => earlier.client == call.client(),
            _ => named.iter().any(|chosen| {
                earlier.is_in_partition_of(chosen) && earlier.position <= chosen.position
            }),
        };
        if call.action.is_cumulative() || call.action == Action::CommitPosition {
            let earlier = self.deliveries.values().filter(|received| received.at <= call.invoked);
            let covered = earlier.map(|received| received.delivery).filter(|one| is_covered(one));
            return covered.map(|delivery| delivery.event.as_str()).collect();
        }
        let settles = call.action != Action::Seek;
        named.iter().filter(|_| settles).map(|delivery| delivery.event.as_str()).collect()
    }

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

    pub(super) fn calls_of(&self, action: Action) -> impl Iterator<Item = &Call<'a>> {
        self.calls.iter().filter(move |call| call.action == action)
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
            || self.settlements(message).any(|call| call.action == Action::Retry)
    }

    /// Whether Pulsar can store this message's ACK without those of its whole batch.
    pub(super) fn is_acknowledged_singly(&self, message: &Message<'a>) -> bool {
        let tracks_indexes = self.setup.has_batch_index_ack && self.consumer_has("batch_index_ack");
        tracks_indexes || self.entry_of(message).is_some_and(|entry| entry.len() == 1)
    }

    /// When a consumer was first opened beside another.
    pub(super) fn first_concurrent_consumer(&self) -> Option<u64> {
        let mut open = BTreeSet::new();
        for call in &self.calls {
            if call.action == Action::OpenConsumer && !open.is_empty() {
                return Some(call.invoked);
            }
            match call.action {
                Action::OpenConsumer if call.error.is_none() => open.insert(call.client()),
                Action::CloseConsumer if call.error.is_none() => open.remove(call.client()),
                _ => false,
            };
        }
        None
    }

    /// When a Kafka consumer was first rebalanced between its first delivery and its close.
    pub(super) fn first_unplanned_rebalance(&self) -> Option<u64> {
        let is_consuming = |client: &str, at: u64| {
            let mut deliveries = self.deliveries.values();
            let has_received = deliveries.any(|one| one.delivery.client == client && one.at < at);
            let mut closes = self.calls_of(Action::CloseConsumer);
            let is_closing = closes.any(|close| close.client() == client && close.invoked <= at);
            has_received && !is_closing
        };
        let unplanned = self.rebalances.iter().find(|(at, client)| is_consuming(client, *at));
        unplanned.map(|(at, _)| *at)
    }

    pub(super) fn is_in_dlq(&self, event: &str) -> bool {
        self.dead_letters.iter().flatten().any(|entry| entry.event.as_deref() == Some(event))
    }

    pub(super) fn has_terminated_topics(&self) -> bool {
        self.calls_of(Action::TerminateDeadLetterTopics).next().is_some()
    }

    pub(super) fn is_kafka(&self) -> bool {
        self.setup.broker == BrokerKind::Kafka
    }

    pub(super) fn ended_early(&self) -> bool {
        self.hang.is_some() || self.crash.is_some()
    }

    pub(super) fn consumer_option(&self, name: &str) -> Option<&'a str> {
        self.consumer_options?.get(name).map(String::as_str)
    }

    pub(super) fn consumer_has(&self, name: &str) -> bool {
        self.consumer_option(name) == Some("true")
    }

    pub(super) fn producer_has(&self, name: &str) -> bool {
        let value = self.producer_options.and_then(|options| options.get(name));
        value.is_some_and(|value| value == "true")
    }

    /// A consumer option in milliseconds, as microseconds. 0 if it is off.
    pub(super) fn consumer_timer(&self, name: &str) -> u64 {
        let ms = self.consumer_option(name).and_then(|value| value.parse::<u64>().ok());
        ms.unwrap_or(0).saturating_mul(MS)
    }
}
