//! Builds histories from a short notation, such as `a deliver 1, a write 1, a commit 1 payments`.
//! Each item has a worker, an action, the digits of its events (0 for none), and any arguments.

use serde_json::{Value, json};

use crate::checks::spec::FaultSpec;
use crate::evidence::History;

pub(crate) const WORKERS: [&str; 3] = ["a", "b", "relay"];

/// The action `error-publish` is the receipt of the fault with that id.
pub(crate) fn faults() -> Vec<FaultSpec> {
    let mut faults = vec![json!({"withhold": {"id": "new-group", "piece": "subscription"}})];
    for (dependency, operation) in [("database", "write"), ("broker", "publish")] {
        for action in ["error", "kill_before", "lose_response"] {
            let at = json!({"worker": "a", "dependency": dependency, "operation": operation});
            let id = format!("{action}-{operation}");
            faults.push(json!({"interaction": {"id": id, "at": at, "action": action}}));
        }
    }
    serde_json::from_value(Value::Array(faults)).expect("faults")
}

/// Events 1 to 3 share a key and a partition, and 4 has its own. Event N has the amount 10 * N.
pub(crate) fn history(items: &str) -> History {
    let mut records =
        vec![(0, json!({"unit": {"version": 1, "unit": "u", "run": "r", "seed": 1}}))];
    for ordinal in 1..=4 {
        let partition = ordinal / 4;
        let key = format!("k-{}", partition + 1);
        let position = format!("t/{partition}@{ordinal}");
        let event = format!("e-000{ordinal}");
        let is_poison = items.contains(&format!("poison {ordinal}"));
        let planned = json!({"event": event, "key": key, "payload_sha256": "", "properties": {},
            "poison": is_poison, "amount": 10 * ordinal});
        let entry = json!({"topic": "source", "why": "final", "position": position,
            "event": event, "payload_sha256": "", "payload_bytes": 1, "properties": {}});
        records.extend([(0, json!({"planned": planned})), (0, json!({"log_entry": entry}))]);
    }
    for (at_us, item) in (1_u64..).zip(items.split(',')) {
        let words: Vec<&str> = item.split_whitespace().collect();
        for digit in words.get(2).unwrap_or(&"0").chars() {
            let event = if digit == '0' { String::new() } else { format!("e-000{digit}") };
            records.extend(contents(&words, &event, at_us).into_iter().map(|one| (at_us, one)));
        }
    }
    History::from_timed(records)
}

fn contents(words: &[&str], event: &str, at_us: u64) -> Vec<Value> {
    let process = json!({"worker": words[0], "incarnation": 1});
    let arguments = words.get(3..).unwrap_or_default();
    let traced = |action: Value| {
        json!({"traced": {"event": event, "process": process, "action": action, "count": 1,
            "first_us": at_us, "last_us": at_us}})
    };
    let exited = |exit: Value| json!({"worker_exited": {"process": process, "exit": exit}});
    let fault = |stage: Value| json!({"fault": {"fault": words[1], "stage": stage}});
    let committed = |command: &str| {
        let changes = Vec::from_iter(arguments.iter().map(|table| format!("{command} {table}")));
        let write = json!({"committed": {"event": event, "process": process,
            "committed_us": at_us, "changes": changes}});
        let confirmation = (!event.is_empty()).then(|| traced(json!("commit")));
        confirmation.into_iter().chain((!changes.is_empty()).then_some(write)).collect()
    };
    vec![match words[1] {
        "commit" => return committed("INSERT"),
        "update" => return committed("UPDATE"),
        "poison" => return Vec::new(),
        "delete" => return committed("DELETE"),
        "delete-by-key" => json!({"committed": {"event": event, "process": process,
            "committed_us": at_us, "changes": [format!("DELETE {}", arguments[0])]}}),
        "deliver" => json!({"delivered": {"process": process, "event": event}}),
        "write" => traced(json!("statement")),
        "error" => traced(json!({"sql_error": arguments[0]})),
        "ack" => traced(json!("offset_commit")),
        "ack-singly" => traced(json!("ack")),
        "publish" => traced(json!("publish")),
        "call" => json!({"http_call": {"process": process, "endpoint": "pay", "method": "POST",
            "events": [event], "is_write": true, "status": 200, "is_effect": true}}),
        "send" => {
            let request = json!({"requested": {"process": process,
                "target": {"topic": arguments[0]}, "times_by_event": {event: [at_us]},
                "times_without_id": []}});
            return vec![traced(json!("publish")), request];
        }
        "reads" => json!({"used_names": {"worker": words[0], "written": [],
            "read": [{"topic": arguments[0], "group": null}]}}),
        "respond" => {
            let status = arguments.first().map(|text| text.parse::<u16>().expect("a status"));
            json!({"request_sent": {"process": process, "event": event, "sent_us": 0,
                "status": status}})
        }
        "alone" => json!({"footprint": {"event": event, "began_us": at_us, "ended_us": 1000,
            "longest_pause_us": 0, "tables": []}}),
        "heartbeat" => json!({"heartbeat": {"table": arguments[0]}}),
        "at-rest" | "at-work" => json!({"interacted": {
            "interaction": {"worker": words[0], "dependency": "database", "operation": "write",
                "object": arguments[0], "method": arguments[1]},
            "requests": 1, "has_ids": false, "requests_by_event": {}, "first_times_us": [],
            "last_us": at_us, "is_sent_at_rest": words[1] == "at-rest"}}),
        "join" => json!({"joined": {"process": process}}),
        "killed" => exited(json!({"signal": 9})),
        "crash" => exited(json!({"code": 1})),
        "evicted" => json!({"evicted": {"group": "work", "members": 1}}),
        "end" => json!({"settle": {"step": "expected", "done": false, "detail": ""}}),
        "exit" => exited(json!({"code": 0})),
        "new-group" => fault(json!({"withheld": {"piece": "", "proof": "", "absent": true}})),
        _ => fault(json!({"frame_struck": {"process": process, "bytes": 1,
            "frame": arguments.first().unwrap_or(&""), "events": [event], "passed": 0}})),
    }]
}
