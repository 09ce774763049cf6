//! The messages of the call protocol (`docs/call-protocol.md`), with which a worker runs scripts.

use serde::{Deserialize, Serialize};

use super::protocol::{BrokerAddress, WorkItem};
use crate::evidence::event::script::Delivery;
use crate::names::{CallOutcome, Position, Properties};
use crate::spec::script::Action;
use crate::suite::model::SubscriptionType;

/// A message from the runner to a worker.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Request<'a> {
    StartCalls {
        broker: BrokerAddress,
    },
    Call {
        id: u32,
        thread: &'a str,
        client: &'a str,
        call: Action,
        #[serde(flatten)]
        arguments: &'a Arguments,
    },
    Ping,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Arguments {
    None {},
    OpenProducer {
        topic: String,
        options: Properties,
    },
    OpenConsumer {
        topic: String,
        subscription: String,
        subscription_type: Option<SubscriptionType>,
        options: Properties,
        dead_letter: Option<DeadLetterPolicy>,
    },
    Send {
        items: Vec<WorkItem>,
    },
    Receive {
        count: u32,
        timeout_ms: u32,
    },
    Messages {
        deliveries: Vec<u32>,
        #[serde(skip_serializing_if = "Option::is_none")]
        delay_ms: Option<u32>,
    },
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
pub enum Reply {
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
    },
    Pong {},
}

/// `None` unless the line has the type of a reply.
pub(super) fn parse_reply(line: &str) -> Option<Result<Reply, String>> {
    const TYPES: [&str; 5] = ["returned", "sent", "delivered", "rebalanced", "pong"];
    let message: serde_json::Value = serde_json::from_str(line).ok()?;
    let reply_type = TYPES.into_iter().find(|name| message["type"] == *name)?;
    let invalid = |error| format!("invalid `{reply_type}`: {error} (see docs/call-protocol.md)");
    Some(serde_json::from_value(message).map_err(invalid))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_fields_of_the_call() {
        let encode = |call, arguments: &Arguments| {
            let request = Request::Call { id: 7, thread: "t", client: "c", call, arguments };
            serde_json::to_string(&request).expect("JSON")
        };
        let start = r#"{"type":"call","id":7,"thread":"t","client":"c","call":"#;
        let nack = Arguments::Messages { deliveries: vec![3], delay_ms: None };
        assert_eq!(
            encode(Action::NackId, &nack),
            format!(r#"{start}"nack_id","deliveries":[3]}}"#)
        );
        assert_eq!(encode(Action::Flush, &Arguments::None {}), format!(r#"{start}"flush"}}"#));
    }

    #[test]
    fn a_delivery_with_an_unknown_field_is_rejected() {
        let fields = r#""type":"delivered","client":"c","delivery":1,"event":"e-0001",
            "position":"orders/0@6","partition":0,"fingerprint":"f9""#;
        assert!(matches!(parse_reply(&format!("{{{fields}}}")), Some(Ok(Reply::Delivered(_)))));
        let rejected = parse_reply(&format!(r#"{{{fields},"colour":1}}"#));
        assert!(matches!(rejected, Some(Err(error)) if error.contains("colour")));
    }
}
