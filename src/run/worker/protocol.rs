//! The messages of the worker protocol (`docs/worker-protocol.md`): one JSON object per line.
//! Parsing is strict, so that the runner never has to guess what a worker meant.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::host::wait::MAX_DEADLINE_FACTOR;
use crate::names::{
    BrokerKind, CallOutcome, Failpoint, LogCoordinates, Operation, Position, Properties, Role,
};
use crate::suite::definition::handler::{HandlerAction, HandlerRule};
use crate::suite::definition::model::{Limits, OnDeadLetterFailure, SubscriptionType};
use crate::suite::definition::workload::PublishAttribute;

pub(crate) const PROTOCOL_VERSION: u32 = 1;
/// The longest line that a worker may write.
pub(crate) const LINE_BYTES_MAX: usize = 64 * 1024;
/// The capability of a producer that accepts [`ToWorker::StartStreamed`].
pub(crate) const STREAMED_WORKLOAD: &str = "streamed_workload";
/// The capability of a producer whose items can name their topic and its schema.
pub(crate) const TOPICS_AND_SCHEMAS: &str = "topics_and_schemas";
/// The capability of a producer whose items can name their partition.
pub(crate) const CHOSEN_PARTITION: &str = "chosen_partition";

/// More than the failpoints and call results of one delivery, in any pattern.
const MESSAGES_PER_DELIVERY: u64 = 16;
/// Allows for failed calls, which a worker retries periodically.
const MESSAGES_PER_SECOND: u64 = 100;
/// Allows for `hello`, `options`, `ready`, `rebalance` and `bye`.
const LIFECYCLE_MESSAGES: u64 = 1000;

/// The most messages that one worker process may send in a scenario with these limits.
pub(crate) fn message_limit(limits: &Limits) -> u64 {
    let for_deliveries = limits.deliveries.saturating_mul(MESSAGES_PER_DELIVERY);
    let for_retries = u64::from(limits.deadline_s * MAX_DEADLINE_FACTOR) * MESSAGES_PER_SECOND;
    for_deliveries.saturating_add(for_retries).saturating_add(LIFECYCLE_MESSAGES)
}

/// A message from the runner to a worker.
#[derive(Debug, Clone, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum ToWorker {
    /// Configures the worker, after its `hello`.
    Start(Box<StartMessage>),
    /// Releases a handler that is paused at a failpoint.
    Proceed { point: Failpoint, event: String, delivery: u32 },
    /// `Start` for a producer whose workload continues in `Work` messages.
    StartStreamed(Box<StartMessage>),
    /// The next part of a streamed workload.
    Work { items: Vec<WorkItem>, last: bool },
}

/// A worker's whole configuration. Sections that its role does not use are null or empty.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct StartMessage {
    pub worker: String,
    pub(crate) incarnation: u32,
    pub role: Role,
    pub(crate) pattern: Option<String>,
    pub broker: BrokerAddress,
    pub database: Option<DatabaseAddress>,
    /// The mock payment provider, if the scenario has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ProviderAddress>,
    pub source: Option<SourceConfig>,
    pub target: Option<TargetConfig>,
    pub dead_letter: Option<DeadLetterConfig>,
    pub options: Properties,
    pub(crate) behaviour: BehaviourTable,
    pub(crate) armed: Vec<ArmedFailpoint>,
    pub workload: Vec<WorkItem>,
    pub(crate) redrive: Option<RedriveConfig>,
    /// Omitted unless used, because few workers support it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outbox: Option<OutboxConfig>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct BrokerAddress {
    pub kind: BrokerKind,
    pub url: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct DatabaseAddress {
    pub url: String,
    pub schema: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct ProviderAddress {
    /// The `host:port` of its HTTP/1.1 server.
    pub address: String,
}

/// The topic that a worker consumes.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct SourceConfig {
    pub topic: String,
    pub subscription: String,
    pub(crate) subscription_type: Option<SubscriptionType>,
    /// The name under which effects are stored.
    pub destination: String,
}

/// The topic that a worker publishes to.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct TargetConfig {
    pub topic: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct DeadLetterConfig {
    pub topic: String,
    pub mode: crate::suite::definition::model::DeadLetterMode,
    pub(crate) max_deliveries: u32,
    pub(crate) on_failure: OnDeadLetterFailure,
}

/// Overrides how the handler treats an event. The first rule that is not used up applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct BehaviourRule {
    /// The keyword of the behaviour, such as `fail`.
    pub(crate) does: &'static str,
    /// The duration, for a behaviour that has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
    /// Limits the rule to this many first deliveries of the event to this process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times: Option<u32>,
}

impl BehaviourRule {
    /// Relative durations must already be resolved.
    pub(crate) fn from_handler_rule(rule: &HandlerRule) -> Self {
        let does = match rule.does {
            HandlerAction::Ok => "ok",
            HandlerAction::Fail => "fail",
            HandlerAction::FailForGood => "fail_for_good",
            HandlerAction::Undecodable => "undecodable",
            HandlerAction::Decode => "decode",
            HandlerAction::Slow(_) => "slow",
            HandlerAction::Hang => "hang",
            HandlerAction::ForgetAck => "forget_ack",
            HandlerAction::AckCumulative => "ack_cumulative",
            HandlerAction::Nack => "nack",
            HandlerAction::NackFirst => "nack_first",
            HandlerAction::ReconsumeLater(_) => "reconsume_later",
            HandlerAction::Crash => "crash",
        };
        let ms = rule.does.duration().and_then(|time| time.to_millis(None));
        Self { does, ms, times: rule.times }
    }
}

/// Rules by event id. An event without rules follows the worker's pattern.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct BehaviourTable {
    pub events: BTreeMap<String, Vec<BehaviourRule>>,
}

/// A failpoint at which the worker must pause. `None` matches any event or delivery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ArmedFailpoint {
    pub point: Failpoint,
    pub event: Option<String>,
    pub delivery: Option<u32>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct WorkItem {
    pub event: String,
    pub key: Option<String>,
    /// A binary key, instead of `key`. Needs the capability `raw_fields`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key_base64: Option<String>,
    /// Base64.
    pub payload: String,
    pub properties: Properties,
    /// Names and Base64 values of headers that precede `properties`. Needs `raw_fields` too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) raw_headers: Vec<(String, String)>,
    /// Omitted unless used, because workers reject unknown fields.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attributes: Option<ItemAttributes>,
    /// Replaces the producer's target topic. Needs the capability `topics_and_schemas`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The Pulsar schema of its topic, for this item and later ones. Needs that capability too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<ItemSchema>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ItemSchema {
    /// Pulsar's name of the schema type: `AVRO`, `PROTOBUF_NATIVE`, `JSON` or `STRING`.
    #[serde(rename = "type")]
    pub(crate) kind: &'static str,
    pub(crate) definition: String,
}

/// How a work item is published. Each field needs a capability.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct ItemAttributes {
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    null_value: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    deliver_after_ms: Option<u32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    aborted_copy: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) partition: Option<u32>,
}

impl ItemAttributes {
    /// The attributes that concern the worker, if any do. The last delay applies.
    pub(crate) fn from_attributes(
        attributes: impl Iterator<Item = PublishAttribute>,
    ) -> Option<Self> {
        let mut item = Self::default();
        for attribute in attributes {
            match attribute {
                PublishAttribute::NullValue => item.null_value = true,
                PublishAttribute::DeliverAfterMs(ms) => item.deliver_after_ms = Some(ms),
                PublishAttribute::AbortedCopy => item.aborted_copy = true,
                _ => {}
            }
        }
        (item != Self::default()).then_some(item)
    }
}

/// The outbox table that an application writes to and a relay publishes from.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct OutboxConfig {
    pub table: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct RedriveConfig {
    pub id: String,
    /// The size of the canary batch.
    pub(crate) pilot: u32,
    pub(crate) rate_per_s: u32,
}

/// A message from a worker to the runner.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum FromWorker {
    Hello {
        protocol: u32,
        language: String,
        clients: BTreeMap<BrokerKind, LoadedClient>,
        capabilities: BTreeMap<BrokerKind, Vec<String>>,
    },
    Options {
        effective: Properties,
    },
    Ready {},
    Rebalance {
        kind: String,
        partitions: Vec<String>,
    },
    /// The worker reached a failpoint. If `held`, the handler waits for `Proceed`.
    At {
        point: Failpoint,
        event: String,
        delivery: u32,
        redelivery_count: Option<u32>,
        position: Option<Position>,
        fingerprint: Option<String>,
        held: bool,
    },
    Result {
        operation: Operation,
        event: Option<String>,
        outcome: CallOutcome,
        position: Option<Position>,
        error: Option<String>,
        delivery: Option<u32>,
    },
    /// A redriver has republished `done` distinct events, out of `of` if it knows the total.
    Progress {
        redrive: String,
        done: u64,
        of: Option<u64>,
        stage: String,
    },
    Bye {
        reason: String,
        error: Option<String>,
    },
}

/// The client library that a worker actually loaded.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoadedClient {
    pub(crate) library: String,
    pub version: String,
    pub(crate) native: Option<String>,
}

/// Why a line of a worker's stdout is no message.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LineError {
    #[error("stdout line is longer than {LINE_BYTES_MAX} bytes")]
    TooLong,
    #[error("stdout line is not UTF-8: {0}")]
    Encoding(#[from] std::str::Utf8Error),
    #[error(
        "stdout line is not a valid protocol {PROTOCOL_VERSION} message: {error}; the line: \
         {excerpt}; write log output to stderr (see docs/worker-protocol.md)"
    )]
    Message { error: serde_json::Error, excerpt: String },
    #[error("invalid `{reply_type}`: {error} (see docs/call-protocol.md)")]
    Reply { reply_type: &'static str, error: serde_json::Error },
}

/// Parses one line of a worker's stdout.
pub(crate) fn parse_message(line: &str) -> Result<FromWorker, LineError> {
    serde_json::from_str(line).map(without_unknown_offset).map_err(|error| {
        let excerpt = line.chars().take(200).flat_map(char::escape_default).collect();
        LineError::Message { error, excerpt }
    })
}

/// Kafka clients report a negative offset for a record that was acknowledged without one, for
/// example after a timeout, when only a later batch of an idempotent producer got a response.
fn without_unknown_offset(mut message: FromWorker) -> FromWorker {
    if let FromWorker::Result { position, .. } = &mut message {
        position.take_if(|position| {
            matches!(position.place, LogCoordinates::Offset { offset: ..0, .. })
        });
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_attributes_in_use_are_sent() {
        assert_eq!(
            ItemAttributes::from_attributes([PublishAttribute::PayloadBytes(9)].into_iter()),
            None
        );
        let null = ItemAttributes::from_attributes([PublishAttribute::NullValue].into_iter());
        assert_eq!(serde_json::to_string(&null).expect("JSON"), r#"{"null_value":true}"#);
    }

    #[test]
    fn a_failpoint_message_is_parsed() {
        let line = r#"{"type":"at","point":"before_ack","event":"e-0007","delivery":1,
            "redelivery_count":null,"position":"u-orders/0@6","held":true}"#;
        let message = parse_message(&line.replace('\n', "")).expect("a message");
        assert!(matches!(message, FromWorker::At { point: Failpoint::BeforeAck, held: true, .. }));
    }

    #[test]
    fn a_negative_offset_is_not_a_position() {
        for (offset, is_known) in [(-1001, false), (-1, false), (0, true)] {
            let line = serde_json::json!({
                "type": "result", "operation": "publish", "event": "e-0001", "outcome": "ok",
                "position": format!("orders/0@{offset}"),
            });
            let message = parse_message(&line.to_string()).expect("a message");
            assert_eq!(matches!(message, FromWorker::Result { position: Some(_), .. }), is_known);
        }
    }

    #[test]
    fn the_message_limit_follows_from_the_scenario_limits() {
        let cap = |deliveries, deadline_s| message_limit(&Limits { deadline_s, deliveries });
        assert_eq!(cap(200, 60), 16 * 200 + 100 * 180 + 1000);
        assert_eq!(cap(u64::MAX, 1), u64::MAX);
    }

    #[test]
    fn an_invalid_line_is_escaped_and_truncated_in_the_error() {
        let line = format!("\u{7}hello{}", "x".repeat(100_000));
        let error = parse_message(&line).expect_err("garbage").to_string();
        assert!(error.contains("\\u{7}hello") && error.len() < 1000, "{error}");
        assert!(error.contains("stderr"));
    }

    #[test]
    fn an_unknown_field_is_rejected() {
        assert!(parse_message(r#"{"type":"ready","colour":"red"}"#).is_err());
    }
}
