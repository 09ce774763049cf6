//! A faulty and a correct history for each risk and warning.

mod bad_messages;

use serde_json::{Value, json};

use super::policy::Defaults;
use super::*;
use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
use crate::checks::service::batching::Burst;
use crate::checks::service::tests::table;
use crate::checks::service::warnings::{self, Warning, WarningKind};
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;

/// A record, with its time in seconds.
type Timed = (u64, Value);

const ALL_PAID: &str = "order=e-0001, order=e-0002, order=e-0003";

fn process() -> Value {
    json!({"worker": "consumer", "incarnation": 1})
}

/// Every event is published and delivered at once. Odd and even events have different keys.
pub(in crate::checks::service) fn history(events: u32, extra: &[Timed]) -> History {
    let mut records: Vec<Timed> = Vec::new();
    for ordinal in 1..=events {
        let event = event_id(ordinal);
        let planned = json!({
            "event": event, "key": format!("k-{}", ordinal % 2), "payload_sha256": "",
            "properties": {}, "poison": false,
        });
        // The fourth event is the bad message, which comes second.
        let offset = [0, 2, 3, 1][ordinal as usize - 1];
        let published = json!({
            "process": process(), "operation": "publish", "event": event, "outcome": "ok",
            "position": format!("in/0@{offset}"),
        });
        records.push((0, json!({"planned": planned})));
        records.push((0, json!({"claim_result": published})));
        records.push((0, json!({"delivered": {"process": process(), "event": event}})));
    }
    records.extend_from_slice(extra);
    records.push((99, json!({"settle": {"step": "final_reads", "done": true, "detail": ""}})));
    records.sort_by_key(|(at_s, _)| *at_s);
    History::from_timed(records.into_iter().map(|(at_s, event)| (at_s * 1_000_000, event)))
}

fn stored(kind: TableKind, name: &str, rows: &str) -> Timed {
    let table = Table { kind, ..table(name, rows) };
    (90, json!({"table": table}))
}

pub(in crate::checks::service) fn payments(rows: &str) -> Timed {
    stored(TableKind::Database, "payments", rows)
}

fn output(rows: &str) -> Timed {
    stored(TableKind::Output, "out", rows)
}

pub(in crate::checks::service) fn offset(next: i64) -> Timed {
    let cursor = json!({"committed": [[0, next]]});
    let read = json!({"topic": "source", "destination": "work", "why": "final", "cursor": cursor});
    (90, json!({"stands": read}))
}

pub(super) fn crash() -> Timed {
    (1, json!({"program_exited": {"process": process(), "exit": {"code": 1}, "output": ""}}))
}

fn timeout(at_s: u64) -> Timed {
    (at_s, json!({"settle": {"step": "expected", "done": false, "detail": ""}}))
}

fn commit(ordinal: u32, at_s: u64) -> Timed {
    let write = json!({
        "event": event_id(ordinal), "committed_us": at_s * 1_000_000, "changes": ["INSERT t"],
    });
    (90, json!({"committed": write}))
}

fn stage(at_s: u64, stage: Value) -> Timed {
    (at_s, json!({"fault": {"fault": "fault", "stage": stage}}))
}

/// Whether the risk is observed. `None` without evidence.
fn shows(risk: Risk, spec: &StateSpec, action: &str, histories: [&History; 3]) -> Option<bool> {
    shows_with(risk, spec, call_fault(action), histories)
}

fn call_fault(action: &str) -> Value {
    let at = json!({"worker": "consumer", "dependency": "http", "operation": "call"});
    json!({"interaction": {"id": "fault", "at": at, "event": 1, "action": action}})
}

/// A run without a fault, a bad message or any other disturbance.
pub(super) fn plain_run<'a>(
    spec: &'a StateSpec,
    run: &'a History,
    serial: &'a History,
) -> RiskRun<'a> {
    RiskRun {
        spec,
        histories: Histories::new(run, [serial; 2]),
        faults: &[],
        bad_message: None,
        is_partitioned: false,
        has_idle_gap: false,
        disturbs_input: false,
    }
}

fn shows_with(
    risk: Risk,
    spec: &StateSpec,
    fault: Value,
    [run, first, second]: [&History; 3],
) -> Option<bool> {
    let faults: [FaultSpec; 1] = [serde_json::from_value(fault).expect("a fault")];
    let run = RiskRun {
        histories: Histories { run, first, second },
        faults: &faults,
        bad_message: Some(risk),
        ..plain_run(spec, run, first)
    };
    match Assessment::strongest(run.assess(risk).into_iter()) {
        Assessment::NoEvidence => None,
        Assessment::Absent => Some(false),
        Assessment::Observed(_) => Some(true),
    }
}

fn after_fault(risk: Risk, action: &str, runs: [&[Timed]; 3]) -> Option<bool> {
    let histories = runs.map(|records| history(3, records));
    shows(risk, &StateSpec::default(), action, histories.each_ref())
}

#[test]
fn only_a_long_wait_shows_a_missing_timeout() {
    for (held_s, gave_up, expected) in
        [(30, false, Some(true)), (5, true, Some(false)), (3, false, None)]
    {
        let held_us: u64 = held_s * 1_000_000;
        let held =
            json!({"process": process(), "held_us": held_us, "until": "", "reached": gave_up});
        let run = [stage(held_s, json!({"held": held}))];
        assert_eq!(after_fault(Risk::NoTimeout, "no_response", [&run, &[], &[]]), expected);
        assert_eq!(after_fault(Risk::NoTimeout, "delay", [&run, &[], &[]]), None);
    }
}

#[test]
fn a_retry_blocks_if_another_key_waits_longer_than_without_faults() {
    for (finished_s, usual_s, expected) in [(12, 1, Some(true)), (2, 1, Some(false)), (12, 9, None)]
    {
        let run = [
            stage(1, json!({"triggered": {}})),
            stage(11, json!({"outage_ended": {"lasted_ms": 10_000}})),
            commit(2, finished_s),
            commit(3, 12),
        ];
        let usual = [commit(2, usual_s)];
        assert_eq!(
            after_fault(Risk::BlockingRetry, "lasting_error", [&run, &usual, &usual]),
            expected
        );
    }
}

#[test]
fn a_request_that_fails_for_every_event_shows_no_blocking_retry() {
    let run = [
        stage(1, json!({"triggered": {}})),
        stage(11, json!({"outage_ended": {"lasted_ms": 10_000}})),
        commit(2, 12),
    ];
    let run = history(3, &run);
    let usual = history(3, &[commit(2, 1)]);
    for (without_id, expected) in [(false, Some(true)), (true, None)] {
        let mut fault = call_fault("lasting_error");
        fault["interaction"]["without_id"] = json!(without_id);
        let shown =
            shows_with(Risk::BlockingRetry, &StateSpec::default(), fault, [&run, &usual, &usual]);
        assert_eq!(shown, expected);
    }
}

#[test]
fn only_first_effects_within_a_key_can_be_reordered() {
    let judge = |run: &[Timed], usual: &[Timed]| {
        after_fault(Risk::Reordering, "error", [run, usual, usual])
    };
    let usual = [output(ALL_PAID)];
    let swapped = || output("order=e-0002, order=e-0003, order=e-0001");
    let repeated = output("order=e-0002, order=e-0001, order=e-0003, order=e-0001");
    let redrive = (50, json!({"redriven": {"events": ["e-0001"]}}));
    assert_eq!(judge(&[swapped()], &usual), Some(true));
    assert_eq!(judge(&[repeated], &usual), Some(false));
    assert_eq!(judge(&[swapped(), redrive], &usual), None);
    assert_eq!(judge(&[swapped()], &[swapped()]), None);
    let usual = [commit(1, 1), commit(3, 2)];
    assert_eq!(judge(&[commit(3, 1), commit(1, 2)], &usual), Some(true));
    assert_eq!(judge(&[commit(3, 1), commit(1, 1)], &usual), Some(false));
}

#[test]
fn a_copy_is_a_risk_with_a_new_id_or_from_a_transactional_producer() {
    let judge = |run: &[Timed], operation: &str| {
        let observed = json!({
            "interaction": {"worker": "consumer", "dependency": "broker", "operation": operation},
            "requests": 1, "has_ids": false, "requests_by_event": {}, "first_times_us": [],
            "last_us": 0,
        });
        let first = [output("event=e-0001 id=a"), (90, json!({"interacted": observed}))];
        after_fault(Risk::OutputCopies, "error", [run, &first, &[output("event=e-0001 id=b")]])
    };
    let same_id = [output("event=e-0001 id=c, event=e-0001 id=c")];
    let new_id = || output("event=e-0001 id=c, event=e-0001 id=d");
    let redrive = (50, json!({"redriven": {"events": ["e-0001"]}}));
    assert_eq!(judge(&same_id, "publish"), Some(false));
    assert_eq!(judge(&same_id, "commit"), Some(true));
    assert_eq!(judge(&[new_id()], "publish"), Some(true));
    assert_eq!(judge(&[new_id(), redrive], "commit"), None);
}

#[test]
fn a_fault_free_run_gets_warnings_only_for_unusual_behaviour() {
    let sql_error = |state: &str| {
        let step = json!({
            "event": "e-0001", "process": process(), "action": {"sql_error": state}, "count": 1,
            "first_us": 0, "last_us": 0,
        });
        (90, json!({"traced": step}))
    };
    let call = |status: u16, changes_body: bool| {
        let call = json!({
            "endpoint": "pay", "method": "PUT", "events": [], "is_write": true, "status": status,
            "is_effect": false, "changes_body": changes_body,
        });
        (1, json!({"http_call": call}))
    };
    for (record, expected) in [
        (payments(ALL_PAID), None),
        (stored(TableKind::Dlq, "dlq", "event=e-0001"), Some(WarningKind::UnfinishedWork)),
        (crash(), Some(WarningKind::Crash)),
        (sql_error("23505"), None),
        (sql_error("42P01"), Some(WarningKind::RefusedRequest)),
        (call(409, false), None),
        (call(500, false), Some(WarningKind::RefusedRequest)),
        (call(200, true), Some(WarningKind::ChangedBody)),
    ] {
        let run = history(3, &[record]);
        let mut found = warnings::of_fault_free_run(&run);
        found.extend(warnings::changed_body(&run));
        assert_eq!(found.first().map(Warning::kind), expected, "{found:?}");
    }
}

#[test]
fn a_slow_handler_is_a_risk_if_its_event_returns_after_both_attempts() {
    let held = |at_s| {
        let held =
            json!({"process": process(), "held_us": 9_000_000, "until": "", "reached": true});
        stage(at_s, json!({"held": held}))
    };
    let again = |at_s| (at_s, json!({"delivered": {"process": process(), "event": "e-0001"}}));
    let judge = |run: &[Timed]| after_fault(Risk::SlowHandler, "outlast", [run, &[], &[]]);
    assert_eq!(judge(&[held(9), again(10), held(19), again(20)]), Some(true));
    assert_eq!(judge(&[held(9), again(10), held(19)]), Some(false));
    assert_eq!(judge(&[held(9)]), Some(false));
    assert_eq!(judge(&[]), None);
}

#[test]
fn only_an_exit_with_code_0_is_an_idle_exit() {
    let exited = json!({"process": process(), "exit": {"code": 0}, "output": ""});
    let assess = |records: &[Timed]| waiting::idle_exit(&history(3, records));
    let evidence = Evidence::Exited { worker: String::from("consumer") };
    assert_eq!(assess(&[(9, json!({"program_exited": exited}))]), Assessment::Observed(evidence));
    assert_eq!(assess(&[crash()]), Assessment::Absent);
    assert_eq!(assess(&[]), Assessment::Absent);
}

#[test]
fn a_plan_of_an_older_release_gets_no_idle_exit() {
    let exited = json!({"process": process(), "exit": {"code": 0}, "output": ""});
    let history = history(3, &[(9, json!({"program_exited": exited}))]);
    let assess = |burst: Option<&str>| {
        let spec = StateSpec { burst: burst.map(String::from), ..StateSpec::default() };
        let run = RiskRun { has_idle_gap: true, ..plain_run(&spec, &history, &history) };
        Assessment::strongest(run.assess(Risk::IdleExit).into_iter())
    };
    assert!(matches!(assess(Some("reference-burst")), Assessment::Observed(_)));
    assert_eq!(assess(None), Assessment::NoEvidence);
}

fn used(setting: Value) -> Timed {
    (0, json!({"used_setting": {"worker": "consumer", "setting": setting}}))
}

#[test]
fn a_setting_is_a_risk_if_a_service_has_only_its_risky_value() {
    for (risk, name, values) in [
        (Risk::ReadUncommitted, "reads_committed", [json!(false), json!(true)]),
        (Risk::StartLatest, "starts_at_earliest", [json!(false), json!(true)]),
        (Risk::LeaderAck, "producer_acks", [json!(1), json!(-1)]),
    ] {
        let both = values.map(|value| used(json!({name: value})));
        let assess = |records: &[Timed]| settings::assess(risk, &history(3, records));
        assert!(matches!(assess(&both[..1]), Assessment::Observed(_)));
        assert_eq!(assess(&both[1..]), Assessment::Absent);
        assert_eq!(assess(&both), Assessment::NoEvidence);
        assert_eq!(assess(&[]), Assessment::NoEvidence);
    }
}

fn without_fault(risk: Risk, spec: &StateSpec, run: &History, serial: &History) -> Assessment {
    let run = RiskRun { disturbs_input: true, ..plain_run(spec, run, serial) };
    Assessment::strongest(run.assess(risk).into_iter())
}

#[test]
fn a_safe_consumer_does_not_excuse_the_initial_position_of_its_redriver() {
    let serial = history(3, &[used(json!({"starts_at_earliest": true}))]);
    let assess = |is_earliest: bool| {
        let used = json!({"worker": "redriver", "setting": {"starts_at_earliest": is_earliest}});
        let run = history(3, &[(0, json!({"used_setting": used}))]);
        without_fault(Risk::StartLatest, &StateSpec::default(), &run, &serial)
    };
    assert!(matches!(assess(false), Assessment::Observed(_)));
    assert_eq!(assess(true), Assessment::Absent);
}

#[test]
fn a_burst_that_drops_earlier_messages_is_a_risk_except_in_an_older_plan() {
    let topic = |rows: &str| {
        let topic = Table { kind: TableKind::Output, primary_key: Vec::new(), ..table("t", rows) };
        history(3, &[(90, json!({"table": topic}))])
    };
    let serial = topic("key=k-1 value=a,key=k-0 value=b,key=k-1 value=c");
    let coalesced = topic("key=k-0 value=b,key=k-1 value=c");
    let assess = |burst: &History, witness: bool, deny: Option<Risk>| {
        let deny = deny.into_iter().collect();
        let spec = StateSpec { burst: Some("burst".into()), witness, deny, ..StateSpec::default() };
        let spec = spec.learn_from(&Burst::of(burst, [&serial; 2], true));
        without_fault(Risk::Coalescing, &spec, &serial, &serial)
    };
    assert!(matches!(assess(&coalesced, true, None), Assessment::Observed(_)));
    assert!(matches!(assess(&coalesced, false, Some(Risk::Coalescing)), Assessment::Observed(_)));
    assert_eq!(assess(&serial, true, None), Assessment::Absent);
    assert_eq!(assess(&coalesced, false, None), Assessment::NoEvidence);
}

#[test]
fn versioned_snapshots_are_coalescing_only_if_that_is_denied() {
    let run = history(3, &[]);
    let mut spec = StateSpec { burst: Some("burst".into()), witness: true, ..StateSpec::default() };
    spec.learned.batching.dependences.push(("outbox".into(), Dependence::Snapshots("key".into())));
    assert_eq!(without_fault(Risk::Coalescing, &spec, &run, &run), Assessment::Absent);
    spec.deny.push(Risk::Coalescing);
    assert!(matches!(without_fault(Risk::Coalescing, &spec, &run, &run), Assessment::Observed(_)));
}

#[test]
fn copies_for_every_event_are_a_risk_and_one_of_them_is_enough() {
    let judge = |run: &str, usual: &str| {
        let [run, usual] = [run, usual].map(|rows| history(3, &[output(rows)]));
        let spec = StateSpec::default();
        let finding = spec.compare(&run, [&usual; 2], true, SettingNames::KEYS).0;
        (finding.result, shows(Risk::OutputCopies, &spec, "error", [&run, &usual, &usual]))
    };
    let all_twice = format!("{ALL_PAID}, {ALL_PAID}");
    assert_eq!(judge(ALL_PAID, &all_twice), (Holds, Some(true)));
    assert_eq!(judge("order=e-0001, order=e-0002", &all_twice).0, Violated);
    assert_eq!(judge(ALL_PAID, &format!("{ALL_PAID}, order=e-0002")), (Violated, Some(false)));
}

#[test]
fn a_new_plan_finds_coalescing_in_each_topic_but_not_in_an_outbox() {
    let run = history(3, &[output(ALL_PAID)]);
    let burst = Some(String::from("burst"));
    let mut spec = StateSpec { burst, defaults: Defaults::current(), ..StateSpec::default() };
    spec.learned.batching.dependences = vec![
        ("outbox".into(), Dependence::Snapshots("key".into())),
        ("out".into(), Dependence::Snapshots("key".into())),
        ("receipts".into(), Dependence::LatestPerKey),
    ];
    let coalesced = |table: &str| Assessment::Observed(Evidence::Coalesced { table: table.into() });
    let expected = [Assessment::Absent, coalesced("out"), coalesced("receipts")];
    assert_eq!(assess_coalescing(&spec, &run), expected);
}

#[test]
fn a_changed_body_is_a_risk_unless_only_a_bad_message_has_it() {
    let spec = StateSpec {
        defaults: Defaults::current(),
        bad_message_before: Some(2),
        ..StateSpec::default()
    };
    for (event, expected) in [("e-0002", true), ("e-0004", false)] {
        let call = json!({
            "endpoint": "pay", "method": "POST", "events": [event], "is_write": true,
            "status": 200, "is_effect": false, "changes_body": true,
        });
        let run = history(4, &[(1, json!({"http_call": call}))]);
        let is_observed = matches!(assess_bodies(&spec, &run)[..], [Assessment::Observed(_)]);
        assert_eq!(is_observed, expected, "{event}");
        assert!(assess_bodies(&StateSpec::default(), &run).is_empty());
    }
}
