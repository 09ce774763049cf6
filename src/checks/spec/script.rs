//! A script: the client calls that the runner makes through a worker, with faults between them.
//! Any subset of its steps is a valid script, so a failing one can be shrunk.
//!
//! A new call needs an `Action`, a row in `docs/call-protocol.md`, and its effect in
//! `checks::script` and `commands::chaos::vary::program`. A client option needs only a manifest
//! feature.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::interaction::RequestFault;
use super::restart::ShutdownMode;
use super::scalar::Scalar;
pub(crate) use crate::names::action::Action;

/// The capability of a worker that implements the call protocol.
pub(crate) const CAPABILITY: &str = "scripted_calls";
/// The capability of such a worker that also accepts several topics, and messages that lack a key
/// or a payload.
pub(crate) const TOPICS_CAPABILITY: &str = "scripted_topics";
/// The most consumers that one step opens.
pub(crate) const MAX_CONSUMERS: u32 = 32;

/// Client calls and faults. They replace a scenario's workers, phases, faults, checks and controls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The producer's client options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) producer: BTreeMap<String, String>,
    /// The client options of each consumer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) consumer: BTreeMap<String, String>,
    /// Pulsar: turns on the client's DLQ policy, with this many deliveries before a dead letter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = 100))]
    pub(crate) max_deliveries: Option<u32>,
    /// The number of topics. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 8))]
    pub(crate) topics: Option<u32>,
    /// The steps, in order. The runner then receives and acknowledges the remaining messages.
    pub(crate) steps: Vec<Step>,
}

impl Script {
    pub(crate) fn uses(&self, action: Action) -> bool {
        self.steps.iter().any(|step| step.action == action)
    }

    pub(crate) fn sent_events(&self) -> u32 {
        self.events_before(self.steps.len())
    }

    /// How many events the steps before this one send.
    pub(crate) fn events_before(&self, index: usize) -> u32 {
        let sends = self.steps.iter().take(index).filter(|step| step.action.sends());
        sends.map(|step| step.count.unwrap_or(1)).fold(0, u32::saturating_add)
    }

    pub(crate) fn has_transactions(&self) -> bool {
        self.steps.iter().any(|step| step.action.is_transactional())
    }

    /// Whether its consumers stay in their Kafka group when they close.
    pub(crate) fn has_static_members(&self) -> bool {
        self.consumer.contains_key("group.instance.id") && !self.uses(Action::Assign)
    }

    pub(crate) fn topic_count(&self) -> u32 {
        self.topics.unwrap_or(1)
    }

    /// The numbers of the topics that a step acts on.
    pub(crate) fn topics_of(&self, step: &Step) -> Vec<u32> {
        if step.topics.is_empty() {
            (1..=self.topic_count()).collect()
        } else {
            step.topics.clone()
        }
    }

    /// Whether its worker needs [`TOPICS_CAPABILITY`].
    pub(crate) fn needs_topics_capability(&self) -> bool {
        let mut shapes = self.steps.iter().filter_map(|step| step.shape);
        self.topic_count() > 1 || shapes.any(Shape::needs_topics_capability)
    }

    /// The step that sends the nth event.
    pub(crate) fn step_of_event(&self, ordinal: u32) -> Option<&Step> {
        let mut sent = 0;
        self.steps.iter().filter(|step| step.action.sends()).find(|step| {
            sent += step.count.unwrap_or(1);
            ordinal <= sent
        })
    }
}

/// The name of a script's nth topic, given that of the first.
pub(crate) fn topic_name(source: &str, number: u32) -> String {
    if number == 1 { source.to_owned() } else { format!("{source}-{number}") }
}

/// One step of a script. A step that has nothing to act on does nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ScriptStep")]
pub(crate) struct Step {
    /// The call or fault.
    #[serde(rename = "do")]
    pub(crate) action: Action,
    /// The number of messages. Defaults to 1 for sending and receiving, and otherwise to all that
    /// are held: received, and neither acknowledged nor nacked. For `open_consumer`, the number of
    /// consumers. For `deliver_late`, the later publishes and ACKs that overtake the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000))]
    pub(crate) count: Option<u32>,
    /// Leaves out this many of the oldest held messages or, for a `disrupt`, of the requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) skip: Option<u32>,
    /// Takes every nth held message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) every: Option<u32>,
    /// Spreads the calls over this many threads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 8))]
    pub(crate) threads: Option<u32>,
    /// The payload size of a `send`. Defaults to the workload's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 900_000))]
    pub(crate) bytes: Option<u32>,
    /// The length of a `wait` or a fault, the delay of a `retry`, the timeout for receiving, or
    /// the time over which a `send` spreads its events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 30_000))]
    pub(crate) ms: Option<u32>,
    /// The topics (1-based) that it sends to in turn, subscribes to or changes. Default: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) topics: Vec<u32>,
    /// The form of the messages of a `send`. Default: a key and a payload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shape: Option<Shape>,
    /// Goes on with the next step without waiting for this one's calls or fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) background: bool,
    /// What a `disrupt` does, and to which request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) fault: Option<RequestFault>,
    /// The script can pass although this `disrupt` has met no request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) optional: bool,
    /// How `stop_broker` or `roll_brokers` takes a broker down. Default: `killed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) how: Option<ShutdownMode>,
}

/// The form of a message.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "MessageShape")]
pub(crate) enum Shape {
    /// No key, so the client chooses the partition.
    Keyless,
    /// The same key for every message.
    OneKey,
    /// A payload of zero bytes.
    Empty,
    /// A null payload.
    Tombstone,
    /// Many headers, among them empty, long and non-ASCII values.
    ManyHeaders,
    /// A payload that compresses to almost nothing.
    Compressible,
    /// A payload that does not compress.
    Incompressible,
}

impl Shape {
    pub(crate) fn needs_topics_capability(self) -> bool {
        matches!(self, Self::Keyless | Self::Empty | Self::Tombstone)
    }
}

impl From<Action> for Step {
    fn from(action: Action) -> Self {
        Self {
            action,
            count: None,
            skip: None,
            every: None,
            threads: None,
            bytes: None,
            ms: None,
            topics: Vec::new(),
            shape: None,
            background: false,
            fault: None,
            optional: false,
            how: None,
        }
    }
}
