//! Writes the scenarios of `try` as an ordinary suite.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::scenarios::Scenario;
use super::service::Service;
use crate::cli::generated::{block, merge};

/// The keys of a fault-free scenario.
pub(crate) fn defaults(service: &Service) -> Value {
    let (start, events) = ([service.consumers(), vec!["producer"]].concat(), service.events);
    let destination = service.destination();
    let mut keys = json!({
        "about": "The final state must equal that of a fault-free run.",
        "clauses": ["ACK-3"],
        "level": "core",
        "brokers": [service.broker],
        "topology": {"partitions": 1, "destinations": {&destination: {"subscription": "shared"}}},
        "workload": {"events": events, "keys": events.min(5), "payload_bytes": 0},
        "workers": {
            "consumer": {
                "role": "consumer", "destination": destination, "program": service.consumer,
            },
            "producer": {"role": "producer"},
        },
        "phases": [{"name": "flow", "start": start, "until": "drained"}],
        "checks": [{"state": service.state}, {"drained": {}}],
        "limits": {"deadline_s": service.deadline_s, "deliveries": 20_000},
        "controls": [{
            "id": "event-withheld", "defect": "wrong_worker", "caught_by": "state",
            "change": {"withhold_event": service.target()},
        }],
    });
    if service.consumer.dlq.is_some() {
        keys["topology"]["dead_letter"] = json!({"topic": "created", "subscription": "created"});
    }
    for (role, program) in [("relay", &service.relay), ("producer", &service.producer)] {
        if program.is_some() {
            keys["workers"][role] = json!({"role": role, "program": program});
        }
    }
    keys
}

pub(super) fn render(service: &Service, scenarios: &[Scenario]) -> String {
    let mut text = String::from("kind: suite\nproperty: try\nscenarios:");
    let mut anchors = [("consumer", None), ("relay", None)];
    let mut first = Value::Null;
    for Scenario { id, title, keys } in scenarios {
        let head = if first.is_null() { "&first" } else { "<<: *first" };
        let _ = writeln!(text, "\n  - {head}\n    id: {id}\n    title: {title}");
        let mut all = defaults(service);
        merge(&mut all, keys);
        let own =
            all.as_object().into_iter().flatten().filter(|(key, value)| first[key] != **value);
        text.extend(own.map(|(key, value)| block(key, value, 4, &mut anchors)));
        if first.is_null() {
            first = all;
        }
    }
    text
}
