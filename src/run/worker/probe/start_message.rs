//! Builds a valid `start` message, which each protocol probe then breaks in one place.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::names::{BrokerKind, Role};
use crate::run::worker::protocol::{
    BehaviourTable, BrokerAddress, DatabaseAddress, SourceConfig, StartMessage, ToWorker,
};

/// A closed port, which refuses connections at once. A probe must not reach a real server.
const CLOSED_ADDRESS: &str = "127.0.0.1:1";

/// The `start` message for a consumer with the pattern `inbox` and unreachable servers.
pub(super) fn start(broker: BrokerKind) -> Value {
    let url = match broker {
        BrokerKind::Kafka => CLOSED_ADDRESS.to_owned(),
        BrokerKind::Pulsar => format!("pulsar://{CLOSED_ADDRESS}"),
    };
    let start = StartMessage {
        provider: None,
        worker: "consumer-1".into(),
        incarnation: 1,
        role: Role::Consumer,
        pattern: Some("inbox".into()),
        broker: BrokerAddress { kind: broker, url },
        database: Some(DatabaseAddress {
            url: format!("postgres://nobody:nothing@{CLOSED_ADDRESS}/nothing"),
            schema: "nothing".into(),
        }),
        source: Some(SourceConfig {
            topic: match broker {
                BrokerKind::Kafka => "probe".into(),
                BrokerKind::Pulsar => "persistent://public/default/probe".into(),
            },
            subscription: "probe".into(),
            subscription_type: None,
            destination: "probe".into(),
        }),
        target: None,
        dead_letter: None,
        options: BTreeMap::new(),
        behaviour: BehaviourTable::default(),
        armed: Vec::new(),
        workload: Vec::new(),
        redrive: None,
        outbox: None,
    };
    // Serialising a plain struct of strings and maps cannot fail.
    serde_json::to_value(ToWorker::Start(Box::new(start))).unwrap_or(Value::Null)
}

/// A `workload` section, which a consumer must reject.
pub(super) fn workload() -> Value {
    json!([{"event": "e-0001", "key": null, "payload": "", "properties": {}}])
}
