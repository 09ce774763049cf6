//! Compares small histories of two versions.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::{Changes, VersionRuns, describe};
use crate::evidence::History;

const OLD_UNITS: [&str; 3] = ["old", "old+again", "old+burst"];
const NEW_UNITS: [&str; 3] = ["new", "new+again", "new+burst"];
const EVENTS: u64 = 5;

/// Records, each with its time in milliseconds.
type Records = Vec<(u64, Value)>;

fn history(mut records: Records) -> History {
    records.sort_by_key(|(at_ms, _)| *at_ms);
    let lines = records.iter().enumerate().map(|(seq, (at_ms, event))| {
        json!({"seq": seq, "at_us": at_ms * 1000, "event": event}).to_string()
    });
    History::parse(&Vec::from_iter(lines).join("\n")).unwrap()
}

fn fault_free<'a>(units: [&'a str; 3], histories: &'a [History]) -> VersionRuns<'a> {
    let fault_free = units.into_iter().zip(histories).collect();
    VersionRuns { fault_free, killed: Vec::new(), has_fast_start: false }
}

fn changes(dir: &Path, old: &[History], new: &[History]) -> Changes {
    describe(dir, &fault_free(OLD_UNITS, old), &fault_free(NEW_UNITS, new))
}

fn measured(old: &[History], new: &[History]) -> Vec<String> {
    changes(Path::new("unused"), old, new).measured
}

fn process(incarnation: u32) -> Value {
    json!({"worker": "consumer", "incarnation": incarnation})
}

fn started(incarnation: u32) -> Value {
    let process = process(incarnation);
    json!({"worker_started": {"process": process, "pid": 7, "role": "consumer", "pattern": ""}})
}

fn start_up((elapsed_ms, starved_ms): (u64, u64)) -> History {
    let starved = json!({
        "period_us": elapsed_ms * 1000, "starved_us": starved_ms * 1000, "while_ready_us": 0
    });
    history(vec![
        (0, started(1)),
        (elapsed_ms, json!({"starved": starved})),
        (elapsed_ms, json!({"subscribed": {"process": process(1)}})),
    ])
}

#[test]
fn a_start_up_has_changed_if_every_run_is_far_beyond_every_other() {
    let quick = [(400, 0), (1500, 1000), (600, 0)].map(start_up);
    let slow = [(6000, 0), (8000, 1500), (7000, 0)].map(start_up);
    let rose = "The start-up time of consumer rose from 500 ms to 6.5 s.";
    assert_eq!(measured(&quick, &slow), [rose]);
    let fell = "The start-up time of consumer fell from 6.5 s to 500 ms.";
    assert_eq!(measured(&slow, &quick), [fell]);
    assert!(measured(&quick, &slow[..1]).is_empty());
    assert!(measured(&quick, &[(6000, 0), (2000, 0), (7000, 0)].map(start_up)).is_empty());
}

#[test]
fn waits_for_a_cpu_make_no_version_slower_or_faster() {
    let calm = [(4000, 0); 3].map(start_up);
    assert!(measured(&calm, &[(24_000, 12_000); 3].map(start_up)).is_empty());
    assert!(measured(&calm, &[(4500, 4000); 3].map(start_up)).is_empty());
}

#[test]
fn start_ups_are_not_compared_if_only_some_may_have_had_a_class_archive() {
    let cached = [(3000, 0); 3].map(start_up);
    let learning = [(9000, 0); 3].map(start_up);
    let old = fault_free(OLD_UNITS, &cached);
    for (has_fast_start, expected_changes) in [(false, 1), (true, 0)] {
        let new = VersionRuns { has_fast_start, ..fault_free(NEW_UNITS, &learning) };
        assert_eq!(describe(Path::new("unused"), &old, &new).measured.len(), expected_changes);
    }
}

#[test]
fn recovery_is_the_start_up_after_a_kill() {
    let killed = |elapsed_ms: u64| {
        let exit = json!({"process": process(1), "exit": {"signal": 9}, "signalled_by_us": 9});
        history(vec![
            (0, json!({"worker_exited": exit})),
            (1000, started(2)),
            (1000 + elapsed_ms, json!({"subscribed": {"process": process(2)}})),
        ])
    };
    let compare = |old_ms: u64, new_ms: u64| {
        let [old_run, new_run] = [old_ms, new_ms].map(killed);
        let old =
            VersionRuns { fault_free: Vec::new(), killed: vec![&old_run], has_fast_start: false };
        let new =
            VersionRuns { fault_free: Vec::new(), killed: vec![&new_run], has_fast_start: false };
        describe(Path::new("unused"), &old, &new).measured
    };
    assert_eq!(compare(500, 9000), ["The recovery time after a kill rose from 500 ms to 9.0 s."]);
    assert!(compare(500, 4000).is_empty());
}

/// A finished serial run, in which the service sends `reads` queries without an event id.
fn serial_run(latency_ms: u64, pause_ms: u64, reads: u64) -> History {
    let mut records = Records::new();
    for ordinal in 1..=EVENTS {
        let event = format!("e-{ordinal:04}");
        let began_ms = ordinal * 10_000;
        let ended_ms = began_ms + 9000;
        let planned = json!({
            "event": event, "key": "k", "payload_sha256": "", "properties": {}, "poison": false
        });
        let footprint = json!({
            "event": event, "began_us": began_ms * 1000, "ended_us": ended_ms * 1000,
            "longest_pause_us": pause_ms * 1000, "tables": []
        });
        let delivered = json!({"process": process(1), "event": event});
        records.push((0, json!({"planned": planned})));
        records.push((began_ms + latency_ms, json!({"delivered": delivered})));
        records.push((ended_ms, json!({"footprint": footprint})));
    }
    let interaction = json!({
        "worker": "consumer", "dependency": "database", "operation": "read",
        "object": "rates", "method": "SELECT"
    });
    let observed = json!({
        "interaction": interaction, "requests": reads, "has_ids": false,
        "requests_by_event": {}, "first_times_us": [], "last_us": 0
    });
    records.push((90_000, json!({"settle": {"step": "expected", "done": true, "detail": ""}})));
    records.push((90_000, json!({"interacted": observed})));
    history(records)
}

#[test]
fn latency_has_changed_unless_a_timer_explains_it() {
    let runs = |latency_ms: u64, pause_ms: u64| vec![serial_run(latency_ms, pause_ms, 0); 2];
    let rose = "The median latency of an event rose from 30 ms to 900 ms.";
    assert_eq!(measured(&runs(30, 0), &runs(900, 0)), [rose]);
    assert!(measured(&runs(30, 0), &runs(200, 0)).is_empty());
    assert!(measured(&runs(30, 1000), &runs(900, 1000)).is_empty());
}

#[test]
fn requests_for_each_event_are_compared_but_polls_are_not() {
    let runs = |reads: [u64; 2]| reads.map(|count| serial_run(30, 0, count));
    let rose = "The requests of consumer for each event rose from 1 to 3: SELECT rates.";
    assert_eq!(measured(&runs([5, 5]), &runs([15, 15])), [rose]);
    assert!(measured(&runs([5, 10]), &runs([15, 15])).is_empty());
    assert!(measured(&runs([7, 7]), &runs([19, 19])).is_empty());
}

fn used(setting: Value) -> (u64, Value) {
    (0, json!({"used_setting": {"worker": "consumer", "setting": setting}}))
}

fn sent(api: i16, version: i16) -> (u64, Value) {
    used(json!({"request_version": {"api": api, "version": version}}))
}

#[test]
fn replaced_versions_and_group_settings_are_named() {
    let run = |version: i16, assignor: &str, session_ms: u32| {
        let timeouts = json!({"worker": "consumer", "timeouts_ms": [session_ms, 300_000]});
        history(vec![
            sent(1, version),
            sent(3, version),
            used(json!({"assignors": [assignor]})),
            used(json!({"group_protocol": "classic"})),
            (0, json!({"group_timeouts": timeouts})),
        ])
    };
    let old = [run(11, "range", 10_000)];
    let expected = [
        "The request versions of consumer changed: Fetch from v11 to v12, Metadata from v11 to \
         v12.",
        "The assignors of consumer changed from range to sticky.",
        "The session timeout of consumer changed from 10000 ms to 45000 ms.",
    ];
    assert_eq!(measured(&old, &[run(12, "sticky", 45_000)]), expected);
    assert!(measured(&old, &old).is_empty());
    assert!(measured(&old, &[run(11, "range", 10_000), run(12, "sticky", 45_000)]).is_empty());
}

#[test]
fn a_version_that_did_not_start_only_has_its_removed_requests_named() {
    let old = [history(vec![sent(3, 0), sent(3, 1), sent(19, 0), sent(11, 1), sent(1, 11)])];
    let new = [history(vec![sent(3, 0), sent(19, 0)])];
    let removed =
        "Kafka 4 no longer serves CreateTopics v0, which both versions send: it needs v2 or later.";
    assert_eq!(measured(&old, &new), [removed]);
    let of_old = removed.replace("both versions send", "the old version sends");
    assert_eq!(measured(&old, &[]), [of_old]);
}

#[test]
fn an_old_join_group_is_named_only_on_the_release_that_lacks_it() {
    let on = |version: &str| {
        let attested = json!({
            "subject": {"server": "kafka"}, "pin": version, "version": version, "grade": "artifact"
        });
        [history(vec![(0, json!({"attested": attested})), sent(11, 1)])]
    };
    let removed =
        "Kafka 4.0.0 does not serve JoinGroup v1, which both versions send: it needs v2 or later.";
    assert_eq!(measured(&on("3.9.1"), &on("4.0.0")), [removed]);
    assert!(measured(&on("3.9.1"), &on("4.1.2")).is_empty());
}

fn logged(old_logs: [&str; 3], new_logs: [&str; 3]) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let units = OLD_UNITS.into_iter().chain(NEW_UNITS);
    for (unit, log) in units.zip(old_logs.into_iter().chain(new_logs)) {
        let folder = dir.path().join("logs").join(unit);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("consumer-1.stdout"), "").unwrap();
        fs::write(folder.join("consumer-1.stderr"), log).unwrap();
    }
    let runs = [0, 1, 2].map(|at_ms| history(vec![(at_ms, started(1))]));
    changes(dir.path(), &runs, &runs).logged
}

#[test]
fn a_warning_is_new_if_every_new_log_has_it_and_no_old_one() {
    let warning = "1 WARN poll took 12 ms";
    let similar = "2 WARN poll took 340 ms\n3 INFO done";
    let expected = "Only the new version of consumer logs: 1 WARN poll took 12 ms";
    assert_eq!(logged([""; 3], [warning, similar, ""]), [expected]);
    assert!(logged(["", "", similar], [warning; 3]).is_empty());
    assert!(logged([""; 3], [warning, similar, "3 INFO done"]).is_empty());
    assert!(logged([""; 3], [warning, "", ""]).is_empty());
    assert!(logged([""; 3], ["3 INFO done"; 3]).is_empty());
}
