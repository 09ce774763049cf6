//! Tests the timeline of a unit with a service, and how the HTML report presents that service.

use std::fs;

use ackproof::internals::{
    Event, Exit, FaultStage, Role, SettleStep, TestNaming, TimelineEntryKind, write_reports,
};
use serde_json::{Value, json};

use crate::history_builder::*;
use crate::run_fixture::{RunFixture, SUBJECT, set_fault, worker_exit};

fn delivered(worker: &str) -> Event {
    Event::Delivered { process: process(worker), event: event_id(1) }
}

fn repeated(worker: &str, action: Value, count: u64, [first_us, last_us]: [u64; 2]) -> Event {
    let step = json!({
        "event": event_id(1), "process": process(worker), "action": action,
        "count": count, "first_us": first_us, "last_us": last_us,
    });
    serde_json::from_value(json!({"traced": step})).unwrap()
}

fn traced(worker: &str, action: &str, at_us: u64) -> Event {
    repeated(worker, json!(action), 1, [at_us, at_us])
}

pub fn committed_write(worker: &str, event: &str, at_us: u64, change: &str) -> Event {
    let write = json!({
        "event": event, "process": process(worker), "committed_us": at_us, "changes": [change],
    });
    serde_json::from_value(json!({"committed": write})).unwrap()
}

/// The service is killed at 17 ms while its offset commit is held, and gets the event again at
/// 22 ms. As in a real run, the publish and the fault's trigger are recorded late.
fn killed_before_ack() -> HistoryBuilder {
    let first = process("consumer/1");
    let trigger = FaultStage::Triggered {
        process: Some(first.clone()),
        point: None,
        event: Some(event_id(1)),
    };
    let receipt = FaultStage::FrameInjected {
        process: first,
        frame: String::from("OffsetCommitRequest"),
        id: None,
        bytes: 9,
        events: vec![event_id(1)],
        passed: 0,
    };
    HistoryBuilder::new()
        .and(planned(1))
        .extend([started("consumer/1", Role::Consumer), started("producer/1", Role::Producer)])
        .extend([delivered("consumer/1"), confirmed(1, "0@0")])
        .wait_ms(10)
        .and(Event::Intercepted { fault: String::from("fault") })
        .extend([
            worker_exit("consumer/1", Exit::Signal(9), Some(9)),
            killed("fault", "consumer/1"),
        ])
        .extend([fault_step("fault", trigger), fault_step("fault", receipt)])
        .extend([started("consumer/2", Role::Consumer), delivered("consumer/2")])
}

/// The unit of a service with this history, which is followed by the clean-up and these records.
fn service_run(history: HistoryBuilder, late_records: Vec<Event>) -> RunFixture {
    let mut fixture = RunFixture::new();
    let program = json!({"command": ["/usr/bin/python", "<billing>.py"]});
    let worker = json!({"role": "consumer", "destination": DESTINATION, "program": program});
    let fault = json!({"frame": {
        "id": "fault", "worker": "consumer", "frame": {"kafka": "Ack"}, "which": {"event": 1},
        "action": "swallow", "then": "restart",
    }});
    let unit = fixture.unit_mut(SUBJECT);
    unit.workers.insert(String::from("consumer"), serde_json::from_value(worker).unwrap());
    set_fault(unit, serde_json::from_value(fault).unwrap());
    let history = history
        .wait_ms(10)
        .extend([settle_done(SettleStep::Heal), settle_done(SettleStep::Expected)])
        .and(worker_exit("consumer/2", Exit::Signal(15), Some(15)))
        .extend(late_records)
        .and(reads_done());
    fixture.edit_history(SUBJECT, |_| history);
    fixture
}

/// The descriptions of the entries before the final state.
fn entries(fixture: &RunFixture) -> Vec<String> {
    let entries = fixture.cell_report().timeline.entries.into_iter();
    entries.filter(|entry| entry.kind != TimelineEntryKind::End).map(|entry| entry.words).collect()
}

#[test]
fn entries_are_in_causal_order_and_leave_out_the_clean_up() {
    let late_records = vec![
        repeated("consumer/1", json!("statement"), 2, [6_000, 6_500]),
        traced("consumer/1", "commit", 8_000),
        traced("consumer/1", "offset_commit", 15_500),
        traced("consumer/2", "statement", 23_000),
        repeated("consumer/2", json!({"sql_error": "40P01"}), 413, [24_000, 28_000]),
        traced("consumer/2", "rollback", 28_500),
        traced("consumer/2", "statement", 29_000),
        traced("consumer/2", "commit", 30_000),
        traced("consumer/2", "offset_commit", 30_020),
        committed_write("consumer/1", "e-0001", 7_500, "INSERT payments"),
        // The database's clock makes this one seem to follow the offset commit.
        committed_write("consumer/2", "e-0001", 30_040, "INSERT payments"),
    ];
    let expected = [
        "consumer/1 starts",
        "producer/1 publishes",
        "consumer/1 receives it, attempt 1",
        "consumer/1 sends 2 statements",
        "consumer/1 commits INSERT payments",
        "consumer/1 sends an offset commit",
        "fault: triggered by an offset commit of consumer/1, which is not forwarded",
        "fault: consumer/1 is killed by signal 9",
        "consumer/2 starts",
        "consumer/2 receives it, attempt 2",
        "consumer/2 sends 1 statement",
        "consumer/2 fails with SQLSTATE 40P01 (deadlock)",
        "consumer/2 fails 412 more times",
        "consumer/2 rolls back",
        "consumer/2 sends 1 statement",
        "consumer/2 commits INSERT payments",
        "consumer/2 sends an offset commit",
    ];
    assert_eq!(entries(&service_run(killed_before_ack(), late_records)), expected);
}

#[test]
fn commits_are_shown_without_a_trace() {
    let late_records = vec![
        committed_write("consumer/1", "e-0001", 7_500, "INSERT payments"),
        committed_write("consumer/1", "", 8_500, "UPDATE heartbeat"),
    ];
    let entries = entries(&service_run(killed_before_ack(), late_records));
    assert_eq!(entries[3], "consumer/1 commits INSERT payments");
    assert!(entries[4].starts_with("fault: triggered"), "{entries:#?}");
}

#[test]
fn a_write_without_an_event_id_is_shown_next_to_the_steps_of_the_event() {
    let late_records = vec![
        traced("consumer/1", "statement", 7_000),
        traced("consumer/1", "commit", 8_000),
        committed_write("consumer/1", "", 6_000, "UPDATE balances"),
    ];
    let entries = entries(&service_run(killed_before_ack(), late_records));
    let expected = [
        "consumer/1 commits UPDATE balances, without an event id",
        "consumer/1 sends 1 statement",
        "consumer/1 commits, with no write recorded for it",
    ];
    assert_eq!(entries[3..6], expected);
}

#[test]
fn repeated_deliveries_are_counted() {
    let history = killed_before_ack().extend((0..300).map(|_| delivered("consumer/2")));
    let entries = entries(&service_run(history, Vec::new()));
    let expected = ["consumer/2 receives it, attempt 2", "consumer/2 receives it (300 more times)"];
    assert_eq!(entries[entries.len() - 2..], expected);
}

#[test]
fn the_page_is_titled_with_the_service_and_has_its_last_log_lines() {
    let fixture = service_run(killed_before_ack(), Vec::new());
    let dir = tempfile::tempdir().unwrap();
    let logs = dir.path().join("logs").join(SUBJECT);
    fs::create_dir_all(&logs).unwrap();
    fs::write(logs.join("consumer-2.stdout"), "charged <b>\n").unwrap();
    fs::write(dir.path().join("plan.json"), serde_json::to_string(&fixture.plan).unwrap()).unwrap();
    write_reports(dir.path(), &fixture.report(), None, TestNaming::Versioned, |_, _| Ok(()))
        .unwrap();
    let page = fs::read_to_string(dir.path().join("index.html")).unwrap();
    for expected in [
        "<title>ackproof: python '&lt;billing&gt;.py': ",
        "<th scope=\"col\">python '&lt;billing&gt;.py'</th>",
        "consumer/2, stdout</p><pre tabindex=\"0\">charged &lt;b&gt;</pre>",
    ] {
        assert!(page.contains(expected), "{expected}");
    }
    assert!(!page.contains("<th scope=\"col\">rdkafka"));
}
