//! Tests the validity, receipts, metrics and timeline of a script, with given findings.

use std::path::Path;

use serde_json::{Value, json};

use super::*;
use crate::checks::spec::script::CAPABILITY;
use crate::names::event_id::event_id;
use crate::plan::{Request, build};
use crate::suite::definition::manifest;
use crate::suite::load;

/// The shared negative control on Kafka.
fn control_unit() -> Unit {
    let mut worker = manifest::load(Path::new("fixtures/suites/valid/worker.yaml")).unwrap();
    worker.clients.get_mut(&BrokerKind::Kafka).unwrap().capabilities.push(CAPABILITY.to_owned());
    let loaded = load(&["fixtures/suites/valid/script.yaml", "fixtures/suites/valid/pins.yaml"]);
    let request =
        Request { sets: vec![String::from("new")], manifests: vec![worker], ..Request::default() };
    let plan = build(&loaded, &request).unwrap();
    plan.units.into_iter().find(|unit| unit.id.ends_with("~lost-publish")).unwrap()
}

fn attested(subject: &Value, version: &str) -> Value {
    json!({"attested": {"subject": subject, "pin": version, "version": version, "grade": "broker"}})
}

fn process() -> Value {
    json!({"worker": "client", "incarnation": 1})
}

/// A sealed history with one millisecond between its records.
fn history(unit: &Unit, records: &[Value]) -> History {
    let mut events = vec![
        json!({"unit": {"version": 1, "unit": unit.id, "run": "r", "seed": unit.seed}}),
        attested(&json!({"server": "kafka"}), "4.3.1"),
        attested(&json!({"client": {"process": process(), "library": "rdkafka"}}), "0.39.0"),
    ];
    for event in (1..=3).map(event_id) {
        events.push(json!({"planned": {
            "event": event, "key": "k", "payload_sha256": "", "properties": {}, "poison": false,
        }}));
    }
    events.extend_from_slice(records);
    events.push(json!({"sealed": {"records": 0}}));
    History::from_timed((0..).step_by(1000).zip(events))
}

fn invoked(id: u32, action: &str, client: &str, events: &[&str], deliveries: &[u32]) -> Value {
    json!({"script": {"invoked": {
        "id": id, "action": action, "client": client, "thread": client,
        "events": events, "deliveries": deliveries,
    }}})
}

fn returned(id: u32, error: Option<&str>) -> Value {
    json!({"script": {"returned": {"id": id, "error": error}}})
}

fn confirmed(event: &str) -> Value {
    json!({"script": {"sent": {"event": event, "outcome": "ok"}}})
}

fn delivered(number: u32) -> Value {
    json!({"script": {"delivered": {
        "client": "consumer-1", "delivery": number, "event": event_id(number),
        "position": format!("source/0@{number}"), "partition": 0, "fingerprint": "",
    }}})
}

/// Two events are delivered and committed, and the third is discarded.
fn control_records() -> Vec<Value> {
    vec![
        invoked(1, "send", "producer-1", &["e-0001", "e-0002"], &[]),
        returned(1, None),
        confirmed("e-0001"),
        confirmed("e-0002"),
        invoked(2, "send_and_lose", "", &["e-0003"], &[]),
        confirmed("e-0003"),
        returned(2, None),
        invoked(3, "receive", "consumer-1", &[], &[]),
        delivered(1),
        delivered(2),
        returned(3, None),
        invoked(4, "commit", "consumer-1", &[], &[2]),
        returned(4, None),
        json!({"script": {"drain_ended": {"backlog": 0, "is_stalled": false}}}),
    ]
}

fn finding(check: &str, result: FindingResult, events: &[&str]) -> Finding {
    Finding {
        check: check.to_owned(),
        result,
        examined: 3,
        expected: String::new(),
        observed: String::new(),
        events: events.iter().map(|event| (*event).to_owned()).collect(),
        grade: EvidenceSource::Claimed,
        extent: Default::default(),
        caveats: Vec::new(),
    }
}

#[test]
fn a_crash_is_left_to_the_model_but_a_foreign_sigkill_is_not() {
    let unit = control_unit();
    let causes = |exit: Value| -> Vec<Cause> {
        let exited = json!({"worker_exited": {"process": process(), "exit": exit}});
        let problems = find_script_problems(&unit, "r", &history(&unit, &[exited]));
        problems.iter().map(|problem| problem.cause).collect()
    };
    assert!(causes(json!({"signal": 11})).is_empty());
    assert!(causes(json!({"code": 101})).is_empty());
    assert_eq!(causes(json!({"signal": 9})), [Cause::Oom]);
    assert_eq!(causes(json!({"code": 64})), [Cause::Environment]);
}

#[test]
fn only_a_fault_that_returned_without_an_error_is_confirmed() {
    let records = [
        invoked(1, "disconnect", "", &[], &[]),
        returned(1, None),
        invoked(2, "unload", "", &[], &[]),
        returned(2, Some("HTTP 500")),
        invoked(3, "disconnect", "", &[], &[]),
    ];
    let reports = fault_reports(&Script::default(), &history(&control_unit(), &records));
    let receipts: Vec<_> = reports
        .iter()
        .map(|report| (report.id.as_str(), report.landed, report.receipt.as_str()))
        .collect();
    let expected = [
        ("disconnect-1", true, "the proxy reset them"),
        ("unload-2", false, "HTTP 500"),
        ("disconnect-3", false, "the injection did not finish"),
    ];
    assert_eq!(receipts, expected);
}

#[test]
fn the_discarded_event_is_counted_as_lost() {
    let unit = control_unit();
    let history = history(&unit, &control_records());
    let observed = Observations::from_history(&history);
    let findings = [finding("delivered", FindingResult::Violated, &["e-0003"])];
    let anomalies = observed.anomalies(&findings);
    assert_eq!(anomalies.lost, discarded_events(unit.script().unwrap(), &history));
    let counts = observed.counts(&findings, &anomalies);
    let shown = [counts.confirmed, counts.deliveries, counts.lost, counts.backlog, counts.effects];
    let values = shown.map(|count| count.map(|count| count.value));
    assert_eq!(values, [Some(3), Some(2), Some(1), Some(0), None]);
    assert_eq!(observed.events_by_delivery_count(), BTreeMap::from([(0, 1), (1, 2)]));
}

#[test]
fn a_pass_needs_a_checked_delivery_and_the_end_of_the_drain() {
    let unit = control_unit();
    let can_pass = |records: &[Value], check: &str| {
        let findings = [finding(check, FindingResult::Holds, &[])];
        Observations::from_history(&history(&unit, records)).missing_for_pass(&findings).is_none()
    };
    let records = control_records();
    assert!(can_pass(&records, "delivered"));
    assert!(!can_pass(&records, "calls_return"));
    assert!(!can_pass(&records[..records.len() - 1], "delivered"));
}

#[test]
fn batch_index_acks_follow_the_setting_or_else_the_version() {
    let is_on = |version: &str, setting: Option<&str>| {
        let mut unit = control_unit();
        let entry = setting.map(|value| (BATCH_INDEX_ACK_SETTING.to_owned(), value.to_owned()));
        unit.server.settings.extend(entry);
        let reported = attested(&json!({"server": "pulsar"}), version);
        has_batch_index_ack(&unit, &history(&unit, &[reported]))
    };
    assert!(is_on("4.2.4", None) && is_on("4.0.7", Some("true")));
    assert!(!is_on("4.0.7", None) && !is_on("4.2.4", Some("false")));
}

#[test]
fn the_timeline_follows_the_first_failed_event() {
    let history = history(&control_unit(), &control_records());
    let findings = [finding("stays_acknowledged", FindingResult::Violated, &["e-0001", "e-0002"])];
    let timeline = script_timeline(&history, &findings, BTreeMap::new());
    assert_eq!((timeline.shown_events.concat().as_str(), timeline.omitted_events), ("e-0001", 1));
    let captions: Vec<&str> = timeline.entries.iter().map(|entry| entry.words.as_str()).collect();
    let expected = [
        "producer-1: send, done after 1 ms",
        "publish confirmed",
        "send_and_lose, done after 2 ms",
        "consumer-1: receive, done after 3 ms",
        "delivered to consumer-1",
        "consumer-1: commit, done after 1 ms",
        "ended with a backlog of 0",
    ];
    assert_eq!(captions, expected);
}

#[test]
fn a_request_fault_is_confirmed_by_a_request_or_else_must_be_optional() {
    let confirmed = |is_optional: bool, has_fired: bool| -> Vec<bool> {
        let step = json!({"do": "disrupt", "fault": {"action": "delay"}, "optional": is_optional});
        let script = serde_json::from_value(json!({"steps": [step]})).unwrap();
        let mut records = vec![invoked(1, "disrupt", "", &[], &[]), returned(1, None)];
        records[0]["script"]["invoked"]["step"] = json!(0);
        if has_fired {
            let request = json!({"id": 1, "method": "Fetch", "events": [], "is_retriable": true});
            records.insert(1, json!({"script": {"disrupted": request}}));
        }
        let reports = fault_reports(&script, &history(&control_unit(), &records));
        reports.iter().map(|report| report.landed).collect()
    };
    assert_eq!(confirmed(true, true), [true]);
    assert_eq!(confirmed(false, false), [false]);
    assert!(confirmed(true, false).is_empty());
}
