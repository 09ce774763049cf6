//! Builds the indexes of a [`Trace`] in one pass over the history.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Call, Disruption, DrainPass, Hang, Received, SeenFrame, Trace};
use crate::checks::script::Setup;
use crate::checks::script::clients::{Partition, Rebalance, partition_of};
use crate::checks::script::excuses::Excuses;
use crate::checks::script::transactions;
use crate::checks::script::triggers::Triggers;
use crate::checks::spec::script::{Action, Script};
use crate::evidence::History;
use crate::evidence::event::script::{Delivery, Invocation, ScriptRecord};
use crate::evidence::event::{Event, ReadKind};
use crate::names::{Position, Properties, TopicRole};

/// Every later cumulative ACK covers a message again. Only this many are linked to it, which keeps
/// the index linear.
const MAX_CUMULATIVE_ACKS: usize = 32;

impl<'a> Trace<'a> {
    pub(in crate::checks::script) fn new(
        setup: Setup,
        script: &'a Script,
        history: &'a History,
    ) -> Self {
        let mut indexer = Indexer {
            trace: Self::empty(setup, script, history),
            running_receives: BTreeMap::new(),
            by_partition: BTreeMap::new(),
            by_consumer: BTreeMap::new(),
        };
        for record in history.records() {
            match &record.event {
                Event::Script(script_record) => indexer.add(record.at_us, script_record),
                Event::WorkerExited { exit, signalled_by_us: None, .. } => {
                    indexer.trace.crash = Some(*exit);
                }
                _ => {}
            }
        }
        let mut trace = indexer.trace;
        transactions::link(&mut trace);
        trace.excuses = Excuses::of(&trace);
        trace.triggers = Triggers::of(&trace);
        trace
    }

    fn empty(setup: Setup, script: &'a Script, history: &'a History) -> Self {
        let dead_letters = match setup.max_deliveries {
            None => Some(Vec::new()),
            Some(_) => history.log_entries(TopicRole::DeadLetter, ReadKind::Final),
        };
        let dlq_entries = dead_letters.iter().flatten();
        let dlq_events = dlq_entries.filter_map(|entry| entry.event.as_deref()).collect();
        Self {
            setup,
            script,
            history,
            calls: Vec::new(),
            calls_by_id: BTreeMap::new(),
            calls_by_action: BTreeMap::new(),
            clients: BTreeMap::new(),
            frames: Vec::new(),
            messages: BTreeMap::new(),
            deliveries: BTreeMap::new(),
            transactions: Vec::new(),
            drain_passes: Vec::new(),
            excuses: Excuses::default(),
            triggers: Triggers::default(),
            ended: 0,
            hang: None,
            crash: None,
            dead_letters,
            dlq_events,
            committed_log: history.log_entries(TopicRole::Source, ReadKind::Final),
            producer_options: None,
            consumer_options: None,
        }
    }
}

/// The events that a cumulative ACK can cover, each with the number of those that have.
type Coverable<'a> = BTreeMap<(&'a Position, &'a str), usize>;

struct Indexer<'a> {
    trace: Trace<'a>,
    /// By consumer, indexes into `Trace::calls`. All but the first are queued.
    running_receives: BTreeMap<&'a str, VecDeque<usize>>,
    by_partition: BTreeMap<Partition<'a>, Coverable<'a>>,
    by_consumer: BTreeMap<&'a str, Coverable<'a>>,
}

impl<'a> Indexer<'a> {
    fn add(&mut self, at: u64, record: &'a ScriptRecord) {
        let trace = &mut self.trace;
        trace.ended = at;
        match record {
            ScriptRecord::Invoked(invocation) => self.add_call(at, invocation),
            ScriptRecord::Returned { id, error, effective } => {
                self.end_call(at, *id, error.as_deref(), effective);
            }
            ScriptRecord::Sent { event, outcome, error, .. } => {
                let message = trace.messages.entry(event).or_default();
                message.result = Some((at, *outcome));
                message.error = error.as_deref();
            }
            ScriptRecord::Delivered(delivery) => self.add_delivery(at, delivery),
            ScriptRecord::Frame { kind, events } => {
                for event in events {
                    trace.messages.entry(event).or_default().frames.push(trace.frames.len());
                }
                trace.frames.push(SeenFrame { at, kind: *kind, events });
            }
            ScriptRecord::Disrupted { id, method, is_retriable, .. } => {
                let Some(index) = trace.calls_by_id.get(id) else { return };
                let disruption = Disruption { at, method, is_retriable: *is_retriable };
                trace.calls[*index].disruptions.push(disruption);
            }
            ScriptRecord::Rebalanced { client, change } => {
                let rebalance = Rebalance { at, change: change.as_ref() };
                trace.clients.entry(client).or_default().rebalances.push(rebalance);
            }
            &ScriptRecord::GaveUp { id, waited_ms } => {
                trace.hang = Some(Hang { at, id, waited_ms })
            }
            &ScriptRecord::DrainEnded { backlog, is_stalled } => {
                trace.drain_passes.push(DrainPass { ended: at, backlog, is_stalled });
            }
            ScriptRecord::DrainStarted | ScriptRecord::Traffic { .. } => {}
        }
    }

    fn add_call(&mut self, at: u64, invocation: &'a Invocation) {
        let action = invocation.action;
        let index = self.trace.calls.len();
        let call = Call {
            invocation,
            action,
            invoked: at,
            returned: None,
            error: None,
            delivered: Vec::new(),
            disruptions: Vec::new(),
        };
        for event in self.events_settled_by(&call) {
            self.trace.messages.entry(event).or_default().settlements.push(index);
        }
        let trace = &mut self.trace;
        trace.calls.push(call);
        trace.calls_by_id.insert(invocation.id, index);
        trace.calls_by_action.entry(action).or_default().push(index);
        let client = trace.clients.entry(&invocation.client).or_default();
        if client.calls.is_empty() {
            client.opened = at;
            client.is_consumer = action.opens_consumer();
            client.topics = &invocation.topics;
        }
        client.calls.push(index);
        if action == Action::Send {
            for event in &invocation.events {
                trace.messages.entry(event).or_default().send = Some(index);
            }
        } else if action.receives() {
            self.running_receives.entry(&invocation.client).or_default().push_back(index);
        } else if matches!(action, Action::CloseProducer | Action::CloseConsumer) {
            client.closing.get_or_insert(at);
        }
    }

    fn end_call(&mut self, at: u64, id: u32, error: Option<&'a str>, effective: &'a Properties) {
        let trace = &mut self.trace;
        let Some(&index) = trace.calls_by_id.get(&id) else { return };
        let call = &mut trace.calls[index];
        call.returned = Some(at);
        call.error = error;
        let invocation = call.invocation;
        let client = trace.clients.entry(&invocation.client).or_default();
        match (call.action, error) {
            (Action::OpenProducer, None) => trace.producer_options = Some(effective),
            (Action::OpenConsumer | Action::Assign, None) => {
                trace.consumer_options = Some(effective);
            }
            (Action::OpenProducer | Action::OpenConsumer | Action::Assign, Some(_)) => {
                client.closed = Some(at);
            }
            (Action::CloseProducer | Action::CloseConsumer, _) => {
                client.closed = Some(at);
                client.has_closed_cleanly = error.is_none();
            }
            (Action::Subscribe, None) => {
                client.topics = &invocation.topics;
                // A client can drop a topic's positions without calling its listener.
                client.rebalances.push(Rebalance { at, change: None });
            }
            _ => {}
        }
        if let Some(receives) = self.running_receives.get_mut(invocation.client.as_str()) {
            receives.retain(|receive| *receive != index);
        }
    }

    fn add_delivery(&mut self, at: u64, delivery: &'a Delivery) {
        let trace = &mut self.trace;
        let consumer = delivery.client.as_str();
        let receive = self.running_receives.get(consumer).and_then(VecDeque::front).copied();
        if let Some(index) = receive {
            trace.calls[index].delivered.push(delivery.delivery);
        }
        let received = Received { at, delivery, receive };
        trace.messages.entry(&delivery.event).or_default().received.push(received);
        trace.deliveries.insert(delivery.delivery, received);
        trace.clients.entry(consumer).or_default().first_delivery.get_or_insert(at);
        if trace.setup.share_group.is_none() {
            let key = (&delivery.position, delivery.event.as_str());
            self.by_partition.entry(partition_of(delivery)).or_default().insert(key, 0);
            self.by_consumer.entry(consumer).or_default().insert(key, 0);
        }
    }

    fn events_settled_by(&mut self, call: &Call<'a>) -> BTreeSet<&'a str> {
        let mut events = BTreeSet::new();
        if call.action == Action::CommitPosition {
            events.extend(cover(self.by_consumer.entry(call.client()).or_default(), None));
        } else if call.action.is_cumulative() || call.action == Action::SendOffsets {
            for (partition, last) in self.trace.last_by_partition(call) {
                let coverable = self.by_partition.entry(partition).or_default();
                events.extend(cover(coverable, Some(&last.delivery.position)));
            }
        }
        if call.action != Action::Seek {
            events.extend(self.trace.deliveries_of(call).map(|delivery| delivery.event.as_str()));
        }
        events
    }
}

/// The events up to `last`, or all of them.
fn cover<'a>(coverable: &mut Coverable<'a>, last: Option<&Position>) -> Vec<&'a str> {
    let mut events = Vec::new();
    let mut exhausted = Vec::new();
    for (&(position, event), count) in coverable.iter_mut() {
        if last.is_some_and(|last| position > last) {
            break;
        }
        events.push(event);
        *count += 1;
        if *count == MAX_CUMULATIVE_ACKS {
            exhausted.push((position, event));
        }
    }
    for key in exhausted {
        coverable.remove(&key);
    }
    events
}
