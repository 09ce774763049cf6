//! The messages of the call protocol (`docs/call-protocol.md`), with which a worker runs scripts.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::protocol::{BrokerAddress, LineError, WorkItem};
use crate::checks::spec::script::Action;
use crate::evidence::event::script::{AssignmentChange, Delivery};
use crate::names::{CallOutcome, Position, Properties};
use crate::suite::definition::model::SubscriptionType;

/// The stderr of the nth worker that serves calls is saved as `logs/<this>-<n>.stderr`.
pub(crate) const CALL_WORKER_LOG: &str = "script-client";

/// A message from the runner to a worker.
#[derive(Debug)]
pub(crate) enum Request<'a> {
    StartCalls { broker: BrokerAddress },
    Call { id: u32, thread: &'a str, client: &'a str, call: Action, arguments: &'a Arguments },
    Ping,
}

impl Request<'_> {
    pub(crate) fn to_json(&self) -> Value {
        match self {
            Self::StartCalls { broker } => json!({"type": "start_calls", "broker": broker}),
            Self::Ping => json!({"type": "ping"}),
            Self::Call { id, thread, client, call, arguments } => {
                let mut request = arguments.to_json();
                request["type"] = json!("call");
                request["id"] = json!(id);
                request["thread"] = json!(thread);
                request["client"] = json!(client);
                request["call"] = json!(call);
                request
            }
        }
    }
}

#[derive(Debug)]
pub(crate) enum Arguments {
    None,
    OpenProducer { topic: String, options: Properties },
    OpenConsumer(ConsumerArguments),
    Subscribe { topics: Vec<String> },
    Send { items: Vec<SendItem> },
    Offsets { consumer: String, deliveries: Vec<u32> },
    Receive { count: u32, timeout_ms: u32 },
    Messages { deliveries: Vec<u32>, delay_ms: Option<u32> },
}

impl Arguments {
    fn to_json(&self) -> Value {
        match self {
            Self::None => json!({}),
            Self::OpenProducer { topic, options } => json!({"topic": topic, "options": options}),
            Self::OpenConsumer(consumer) => json!(consumer),
            Self::Subscribe { topics } => json!({"topics": topics}),
            Self::Offsets { consumer, deliveries } => {
                json!({"consumer": consumer, "deliveries": deliveries})
            }
            Self::Send { items } => {
                json!({"items": Value::from_iter(items.iter().map(SendItem::to_json))})
            }
            Self::Receive { count, timeout_ms } => {
                json!({"count": count, "timeout_ms": timeout_ms})
            }
            Self::Messages { deliveries, delay_ms: None } => json!({"deliveries": deliveries}),
            Self::Messages { deliveries, delay_ms } => {
                json!({"deliveries": deliveries, "delay_ms": delay_ms})
            }
        }
    }
}

/// The fields of `open_consumer` and `assign`. Workers reject unknown fields, so those that need
/// a capability or a listed call are omitted unless used.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ConsumerArguments {
    pub(crate) topic: String,
    /// Replaces `topic`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) topics: Vec<String>,
    pub(crate) subscription: String,
    pub(crate) subscription_type: Option<SubscriptionType>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) share_group: bool,
    /// How many partitions each topic has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) partitions: Option<u32>,
    pub(crate) options: Properties,
    pub(crate) dead_letter: Option<DeadLetterPolicy>,
}

#[derive(Debug)]
pub(crate) struct SendItem {
    pub(crate) message: WorkItem,
    pub(crate) tombstone: bool,
}

impl SendItem {
    fn to_json(&self) -> Value {
        let mut item = json!(self.message);
        if self.tombstone {
            item["tombstone"] = json!(true);
        }
        item
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct DeadLetterPolicy {
    pub(crate) topic: String,
    pub(crate) retry_topic: Option<String>,
    pub(crate) max_deliveries: u32,
}

/// A message from a worker that serves calls.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Reply {
    Returned {
        id: u32,
        error: Option<String>,
        unsupported: Option<bool>,
        effective: Option<Properties>,
    },
    Sent {
        event: String,
        outcome: CallOutcome,
        position: Option<Position>,
        error: Option<String>,
    },
    Delivered(Delivery),
    Rebalanced {
        client: String,
        change: Option<AssignmentChange>,
    },
    Pong {},
}

/// `None` unless the line has the type of a reply.
pub(super) fn parse_reply(line: &str) -> Option<Result<Reply, LineError>> {
    const TYPES: [&str; 5] = ["returned", "sent", "delivered", "rebalanced", "pong"];
    let message: Value = serde_json::from_str(line).ok()?;
    let reply_type = TYPES.into_iter().find(|name| message["type"] == *name)?;
    Some(serde_json::from_value(message).map_err(|error| LineError::Reply { reply_type, error }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_fields_of_the_call() {
        let arguments = &Arguments::Messages { deliveries: vec![3], delay_ms: None };
        let nack =
            Request::Call { id: 7, thread: "t", client: "c", call: Action::NackId, arguments };
        let expected = json!({
            "type": "call", "id": 7, "thread": "t", "client": "c",
            "call": "nack_id", "deliveries": [3],
        });
        assert_eq!(nack.to_json(), expected);
    }

    #[test]
    fn a_plain_consumer_gets_only_the_fields_that_every_worker_knows() {
        let expected = json!({
            "topic": "", "subscription": "", "subscription_type": null,
            "options": {}, "dead_letter": null,
        });
        assert_eq!(Arguments::OpenConsumer(ConsumerArguments::default()).to_json(), expected);
    }

    #[test]
    fn a_delivery_with_an_unknown_field_is_rejected() {
        let fields = r#""type":"delivered","client":"c","delivery":1,"event":"e-0001",
            "position":"orders/0@6","partition":0,"fingerprint":"f9""#;
        assert!(matches!(parse_reply(&format!("{{{fields}}}")), Some(Ok(Reply::Delivered(_)))));
        let rejected = parse_reply(&format!(r#"{{{fields},"colour":1}}"#));
        assert!(matches!(rejected, Some(Err(error)) if error.to_string().contains("colour")));
    }
}
