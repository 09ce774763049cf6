//! What the runner knows of a script's clients, calls and messages.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::hang_timer::HangTimer;
use super::messages::Messages;
use crate::checks::spec::script::Action;
use crate::evidence::event::script::Invocation;
use crate::names::Properties;

#[derive(Default)]
pub(super) struct State {
    pub(super) producer: Option<String>,
    /// The script's options, overridden by those that the worker reports.
    pub(super) producer_options: Properties,
    pub(super) consumer_options: Properties,
    /// The open consumers, oldest first.
    pub(super) consumers: Vec<Consumer>,
    pub(super) had_several_consumers: bool,
    pub(super) is_paused: bool,
    /// A `wait` step promises that no call is made.
    pub(super) is_in_wait_step: bool,
    pub(super) messages: Messages,
    /// A publish of the open producer has failed.
    pub(super) has_failed_publish: bool,
    pub(super) transaction: Option<Transaction>,
    /// A producer closed during a transaction, and no other has been opened since.
    pub(super) has_abandoned_transaction: bool,
    pub(super) last_id: u32,
    pub(super) running_calls: BTreeMap<u32, RunningCall>,
    /// The ids of the calls that returned an error.
    pub(super) failed_calls: BTreeSet<u32>,
    /// The id of the `send` of each event that has no result yet.
    pub(super) unconfirmed: BTreeMap<String, u32>,
    /// Whether those results are due. Until then, a producer may wait for its batch to fill.
    pub(super) awaits_publishes: bool,
    /// Progress removes a timer, so a busy client cannot hide that another has hung.
    pub(super) hang_timers: BTreeMap<Party, HangTimer>,
    pub(super) is_in_server_step: bool,
    pub(super) last_server_step_end: Option<Instant>,
    pub(super) added_partitions: u32,
    /// How long faults have been active. `None` until one is injected or armed.
    pub(super) fault_time: Option<Duration>,
    pub(super) awaits_pong: bool,
    /// When the runner sent the probe that the broker has yet to answer.
    pub(super) broker_probe_start: Option<Instant>,
    /// The library may have left threads behind, so its process must run no other script.
    pub(super) is_worker_tainted: bool,
}

pub(super) struct Consumer {
    pub(super) name: String,
    pub(super) topics: Vec<u32>,
    pub(super) last_poll: Instant,
    /// The value of `added_partitions` when it began to open.
    pub(super) known_partitions: u32,
}

/// The producer's open transaction.
#[derive(Default)]
pub(super) struct Transaction {
    pub(super) events: BTreeSet<String>,
    /// One of its publishes or calls has failed, so it can only be aborted.
    pub(super) has_failed: bool,
}

pub(super) struct RunningCall {
    pub(super) action: Action,
    pub(super) party: Party,
    pub(super) started: Instant,
}

/// A client that can hang. Only one producer is open at a time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Party {
    Producer,
    Consumer(String),
}

impl From<&Invocation> for RunningCall {
    fn from(call: &Invocation) -> Self {
        let party = if call.action.is_producer_call() {
            Party::Producer
        } else {
            Party::Consumer(call.client.clone())
        };
        Self { action: call.action, party, started: Instant::now() }
    }
}

impl State {
    pub(super) fn consumer_names(&self) -> Vec<String> {
        self.consumers.iter().map(|consumer| consumer.name.clone()).collect()
    }

    pub(super) fn consumer_calls(&self) -> impl Iterator<Item = &RunningCall> {
        self.running_calls.values().filter(|call| call.party != Party::Producer)
    }

    pub(super) fn has_consumer_of(&self, topic: u32) -> bool {
        self.consumers.iter().any(|consumer| consumer.topics.contains(&topic))
    }

    /// Whether an open consumer can receive this event.
    pub(super) fn can_receive(&self, event: &str) -> bool {
        let is_uncommitted =
            self.transaction.as_ref().is_some_and(|open| open.events.contains(event));
        let topic = self.messages.topic_of(event);
        !is_uncommitted && topic.is_some_and(|topic| self.has_consumer_of(topic))
    }

    pub(super) fn expects_messages(&self) -> bool {
        !self.is_paused && self.messages.awaited.iter().any(|event| self.can_receive(event))
    }

    /// The id and the action of the oldest call that each client owes a result for.
    pub(super) fn oldest_calls(&self) -> BTreeMap<Party, (u32, Action)> {
        let mut oldest = BTreeMap::new();
        for (id, call) in &self.running_calls {
            oldest.entry(call.party.clone()).or_insert((*id, call.action));
        }
        if self.awaits_publishes
            && let Some(id) = self.unconfirmed.values().min()
        {
            oldest.entry(Party::Producer).or_insert((*id, Action::Send));
        }
        oldest
    }
}
