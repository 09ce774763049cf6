//! The YAML types of a scenario's workload: the number of events, their payloads and any repeat
//! publishes. The events themselves are generated during the run.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::checks::spec::script::Script;
use crate::suite::definition::handler::EventSelector;

/// The events to publish.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Workload {
    /// Number of events, named `e-0001`, `e-0002`, …
    #[schemars(range(min = 1, max = 9_999_999))]
    pub events: u32,
    /// Number of distinct message keys, assigned round-robin.
    #[schemars(range(min = 1, max = 100_000))]
    pub keys: u32,
    /// Minimum payload size in bytes. The JSON payload is padded to this size.
    #[schemars(range(max = 900_000))]
    pub payload_bytes: u32,
    /// Amounts assigned in rotation to each key's events: `[1, -1]` alternates a like and an
    /// unlike. Defaults to values from 1 to 100, derived from the seed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(range(min = -1_000_000, max = 1_000_000)))]
    pub amounts: Vec<i64>,
    /// 1-based ordinals of the events in the `poison` set. This only labels them: to make them
    /// fail, add a `handler` rule or an invalid payload under `bytes`.
    #[serde(default)]
    #[schemars(inner(range(min = 1, max = 9_999_999)))]
    pub poison: Vec<u32>,
    /// 1-based ordinals of the events in the `marked` set, which rules and checks can select.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(range(min = 1, max = 9_999_999)))]
    pub marked: Vec<u32>,
    /// Events with a raw payload instead of a JSON order. Their event id is sent only in a header
    /// or property.
    #[serde(default)]
    pub bytes: Vec<RawPayload>,
    /// Events to publish a second time with the same id, after all other events.
    #[serde(default)]
    pub again: Vec<RepeatPublish>,
    /// Publishing attributes of selected events. An event gets those of every rule that matches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<AttributeRule>,
    /// Client calls and faults that publish and consume the events, without a database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<Script>,
}

impl Workload {
    /// Whether any rule gives this attribute.
    pub(crate) fn uses(&self, attribute: PublishAttribute) -> bool {
        self.attributes.iter().any(|rule| rule.has == attribute)
    }

    pub(crate) fn has(&self, ordinal: u32, attribute: PublishAttribute) -> bool {
        self.attributes_of(ordinal).any(|own| own == attribute)
    }

    /// The attributes of the n-th event (1-based), in rule order.
    pub(crate) fn attributes_of(&self, ordinal: u32) -> impl Iterator<Item = PublishAttribute> {
        let rules = self.attributes.iter().filter(move |rule| rule.of.matches(ordinal, self));
        rules.map(|rule| rule.has)
    }
}

/// Gives an attribute to selected events.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AttributeRule {
    /// The events that get the attribute.
    pub(crate) of: EventSelector,
    /// The attribute that these events get.
    pub(crate) has: PublishAttribute,
}

/// A publishing attribute of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Attribute")]
pub(crate) enum PublishAttribute {
    /// The message has a null value (a tombstone).
    NullValue,
    /// The payload is padded to this size instead of the workload's.
    PayloadBytes(#[schemars(range(max = 900_000))] u32),
    /// Pulsar: the broker delays the delivery by this many milliseconds.
    DeliverAfterMs(#[schemars(range(min = 1, max = 3_600_000))] u32),
    /// A copy is written first, in a transaction that is then aborted.
    AbortedCopy,
    /// The message is published twice in a row. This and all later attributes need `state`.
    Copied,
    /// The event has the first key instead of its own, which makes that key hot.
    FirstKey,
    /// The message has no key.
    NoKey,
    /// This field of the JSON value is null. Fields count from 1, in alphabetical order.
    NullField(#[schemars(range(min = 1))] u32),
    /// This field is missing.
    MissingField(#[schemars(range(min = 1))] u32),
    /// This field has another type.
    RetypedField(#[schemars(range(min = 1))] u32),
    /// This field is a very long string, or a very large number.
    LongField(#[schemars(range(min = 1))] u32),
    /// Its `request` is sent together with the preceding ones of other keys, and with its copy.
    Concurrent,
}

impl PublishAttribute {
    /// The capability that the producer's client needs for this attribute.
    pub(crate) fn required_capability(self) -> Option<&'static str> {
        match self {
            Self::NullValue => Some("null_value"),
            Self::DeliverAfterMs(_) => Some("delayed_delivery"),
            Self::AbortedCopy => Some("aborted_copy"),
            _ => None,
        }
    }

    /// The field of the value that it changes.
    pub(crate) fn field(self) -> Option<u32> {
        match self {
            Self::NullField(field)
            | Self::MissingField(field)
            | Self::RetypedField(field)
            | Self::LongField(field) => Some(field),
            _ => None,
        }
    }

    /// Whether a service may reject a message that has it.
    pub(crate) fn spoils_message(self) -> bool {
        matches!(self, Self::NullValue | Self::NoKey) || self.field().is_some()
    }

    pub(crate) fn needs_state_check(self) -> bool {
        matches!(self, Self::Copied | Self::FirstKey | Self::NoKey | Self::Concurrent)
            || self.field().is_some()
    }
}

/// A raw message payload.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RawPayload {
    /// The 1-based ordinal of the event.
    #[schemars(range(min = 1, max = 9_999_999))]
    pub event: u32,
    /// The Base64-encoded payload. An empty string gives an empty payload.
    pub(crate) base64: String,
}

/// A repeat publish of an event.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Again")]
pub struct RepeatPublish {
    /// The 1-based ordinal of the event.
    #[schemars(range(min = 1, max = 9_999_999))]
    pub event: u32,
    /// The payload of the repeat publish.
    pub payload: RepeatPayload,
    /// 1-based ordinal of the key for the repeat publish. Defaults to the original key. A different
    /// key can route it to another partition, where another consumer can process it concurrently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000))]
    pub key: Option<u32>,
}

/// The payload of a repeat publish.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "AgainPayload")]
pub enum RepeatPayload {
    /// The same bytes: a duplicate.
    Same,
    /// The same id with a different amount: a conflict.
    Other,
}
