//! Offers requests to the faults of a suite, and checks which fault takes each.

use serde_json::{Value, json};

use super::*;

/// Each offer returns the id of the fault that starts, `still ID`, or `-`.
struct Unit {
    faults: Vec<FaultSpec>,
    progress: UnitProgress,
    log: RequestLog,
    sender: Process,
}

impl Unit {
    fn new(faults: &[Value]) -> Self {
        Self {
            faults: serde_json::from_value(json!(faults)).expect("faults"),
            progress: UnitProgress::default(),
            log: RequestLog::default(),
            sender: Process { worker: String::from("consumer"), incarnation: 1 },
        }
    }

    fn offer(&self, view: View<'_>) -> String {
        let selector = Selector {
            progress: &self.progress,
            log: &self.log,
            broker: BrokerKind::Kafka,
            process: &self.sender,
            worker: &self.sender.worker,
            has_rejoined: false,
            is_rebalancing: false,
        };
        match selector.select(&self.faults, view) {
            Some(Selected::Starts(fault)) => fault.id().to_owned(),
            Some(Selected::Continues(fault)) => format!("still {}", fault.id()),
            None => String::from("-"),
        }
    }

    fn frame(&self, kind: &str, event: Option<u32>) -> String {
        let events = Vec::from_iter(event.map(event_id));
        let frame = Frame { kind: kind.to_owned(), id: None, events, bytes: Vec::new() };
        self.offer(View::Frame(FrameView {
            server: ServerKind::Kafka,
            frame: &frame,
            meaning: &Meaning::default(),
            planned_events: &frame.events,
        }))
    }

    fn publish(&self, event: u32) -> String {
        self.frame("ProduceRequest", Some(event))
    }

    fn call(&self, endpoint: &str, event: u32) -> String {
        self.offer(View::Call { endpoint, events: &[event_id(event)] })
    }

    fn write(&self, side: Side, event: u32) -> String {
        self.offer(View::Operation(&Request {
            process: &self.sender,
            interaction: Interaction::any("consumer", Dependency::Database, Operation::Write),
            side,
            events: vec![event_id(event)],
            label: "Execute",
            bytes: 1,
        }))
    }
}

fn frame_fault(id: &str, name: &str, which: &Value) -> Value {
    json!({"frame": {
        "id": id, "worker": "consumer", "frame": {"kafka": name}, "which": which, "action": "drop",
    }})
}

fn outage(only_event: bool, then: Option<&str>) -> Unit {
    let frame = json!({"kafka": "ProduceRequest"});
    let at = json!({"worker": "consumer", "frame": frame, "which": {"event": 2}});
    Unit::new(&[json!({"outage": {
        "id": "f", "at": at, "action": "sever", "lasts": "1 s",
        "only_event": only_event, "then": then,
    }})])
}

#[test]
fn each_position_selects_its_frame() {
    for (which, expected) in [
        (json!({"event": 2}), ["-", "-", "f", "-"]),
        (json!({"nth": 1}), ["f", "-", "-", "-"]),
        (json!({"since": {"event": 2, "nth": 2}}), ["-", "f", "-", "-"]),
        (json!({"since": {"event": 3, "nth": 2}}), ["-", "-", "f", "-"]),
        (json!({"during": {"event": 2, "nth": 2}}), ["-", "-", "-", "f"]),
        (json!("every"), ["f"; 4]),
    ] {
        let unit = Unit::new(&[frame_fault("f", "ProduceRequest", &which)]);
        assert_eq!(unit.frame("FetchResponse", Some(2)), "-");
        assert_eq!([1, 3, 2, 2].map(|event| unit.publish(event)), expected, "{which}");
    }
}

#[test]
fn a_fault_counts_the_requests_that_another_one_claims() {
    let at = |id: &str, nth: u32| frame_fault(id, "ProduceRequest", &json!({"nth": nth}));
    let unit = Unit::new(&[at("a", 1), at("b", 1), at("c", 3)]);
    assert_eq!([1, 2, 3, 4].map(|event| unit.publish(event)), ["a", "b", "c", "-"]);
}

#[test]
fn an_empty_ack_and_another_worker_are_not_counted() {
    let mut unit = Unit::new(&[frame_fault("f", "Ack", &json!("every"))]);
    assert_eq!(unit.frame("OffsetCommitRequest", None), "-");
    assert_eq!(unit.frame("OffsetCommitRequest", Some(1)), "f");
    unit.sender.worker = String::from("relay");
    assert_eq!(unit.frame("OffsetCommitRequest", Some(1)), "-");
}

#[test]
fn an_outage_fails_later_requests_until_it_is_released() {
    for (only_event, other_event) in [(false, "still f"), (true, "-")] {
        let unit = outage(only_event, None);
        let selected = [1, 2, 2, 3].map(|event| unit.publish(event));
        assert_eq!(selected, ["-", "f", "still f", other_event]);
        assert_eq!(unit.frame("ProduceRequest", None), "-");
        assert_eq!(unit.frame("OffsetCommitRequest", Some(2)), "-");
        unit.progress.release_frame("f");
        assert_eq!(unit.publish(2), "-");
    }
}

#[test]
fn an_outage_with_a_rebalance_spares_other_processes() {
    let mut unit = outage(false, Some("rebalance"));
    assert_eq!(unit.publish(2), "f");
    unit.progress.note_affected_process("f", &unit.sender);
    assert_eq!(unit.publish(2), "still f");
    unit.sender.incarnation = 2;
    assert_eq!(unit.publish(2), "-");
}

#[test]
fn a_call_is_counted_for_its_endpoint_and_event() {
    let fault = |id: &str, event: Option<u32>| {
        json!({"http": {
            "id": id, "worker": "consumer", "endpoint": "mail", "event": event, "nth": 2,
            "action": "timeout",
        }})
    };
    let unit = Unit::new(&[fault("after-delivery", None), fault("f", Some(2))]);
    assert_eq!(unit.call("billing", 2), "-");
    assert_eq!(unit.publish(2), "-");
    assert_eq!([2, 1, 2, 2].map(|event| unit.call("mail", event)), ["-", "-", "f", "-"]);
}

#[test]
fn an_operation_is_selected_on_the_side_of_its_action() {
    for (action, expected) in [
        ("error", ["f", "-", "-"]),
        ("lose_response", ["-", "f", "-"]),
        ("lasting_error", ["f", "-", "still f"]),
    ] {
        let at = json!({"worker": "consumer", "dependency": "database", "operation": "write"});
        let fault = json!({"interaction": {"id": "f", "at": at, "action": action, "event": 2}});
        let unit = Unit::new(&[fault]);
        let sides = [Side::Request, Side::Response, Side::Request];
        assert_eq!(sides.map(|side| unit.write(side, 1)), ["-"; 3], "{action}");
        assert_eq!(sides.map(|side| unit.write(side, 2)), expected, "{action}");
        assert_eq!(unit.write(Side::Request, 3), "-", "{action}");
    }
}

#[test]
fn a_fault_at_one_statement_passes_over_the_others_of_its_table() {
    let write = |statement: &str| Interaction {
        statement: statement.to_owned(),
        ..Interaction::any("consumer", Dependency::Database, Operation::Write)
    };
    for (planned, expected) in [("insert", ["-", "f"]), ("", ["f", "-"])] {
        let fault = json!({"interaction": {"id": "f", "at": write(planned), "action": "error"}});
        let unit = Unit::new(&[fault]);
        unit.log.note_working(&unit.sender);
        let selected = ["upsert", "insert"].map(|statement| {
            unit.offer(View::Operation(&Request {
                process: &unit.sender,
                interaction: write(statement),
                side: Side::Request,
                events: Vec::new(),
                label: "Execute",
                bytes: 1,
            }))
        });
        assert_eq!(selected, expected);
    }
}

#[test]
fn a_request_without_an_id_is_selected_for_an_event_that_has_arrived_alone() {
    for (alone, expected) in [(true, ["-", "f"]), (false, ["-", "-"])] {
        let read = Interaction::any("consumer", Dependency::Database, Operation::Read);
        let delivery = Interaction::any("consumer", Dependency::Broker, Operation::Deliver);
        let unit = Unit::new(&[json!({"interaction": {
            "id": "f", "at": read, "action": "error", "event": 2, "without_id": true,
            "alone": alone,
        }})]);
        let selected = [1, 2].map(|event| {
            unit.log.note_idle();
            unit.log.count(&unit.sender, &delivery, &[event_id(event)], 0);
            unit.offer(View::Operation(&Request {
                process: &unit.sender,
                interaction: read.clone(),
                side: Side::Request,
                events: Vec::new(),
                label: "Execute",
                bytes: 1,
            }))
        });
        assert_eq!(selected, expected);
    }
}
