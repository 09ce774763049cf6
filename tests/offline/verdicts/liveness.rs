//! Tests that a missed deadline fails a cell only with evidence of a stall, a loss or a duplicate.

use ackproof::internals::{
    CallOutcome, Event, Failpoint, Operation, PinSubject, ReadKind, SettleStep,
};
use ackproof::{Cause, CellReport, Outcome};
use serde_json::{Value, from_value, json};

use super::known_issues::known_issue;
use crate::history_builder::*;
use crate::run_fixture::assertions::{add_duplicate_effect, assert_outcome};
use crate::run_fixture::{BASELINE, RunFixture, SUBJECT};

/// Inserts a pause, and then more records, before the subject settles.
fn insert_before_settling(fixture: &mut RunFixture, pause_ms: u64, inserted: Vec<Event>) {
    fixture.edit_history(SUBJECT, |history| {
        let mut events: Vec<_> = history.build().events().cloned().collect();
        let settle_index = events.iter().position(|event| matches!(event, Event::Settle { .. }));
        let settling = events.split_off(settle_index.unwrap());
        HistoryBuilder::new().extend(events).wait_ms(pause_ms).extend(inserted).extend(settling)
    });
}

fn configure_consumer(fixture: &mut RunFixture, options: &Value) {
    let consumer =
        json!({"role": "consumer", "destination": DESTINATION, "options": {"kafka": options}});
    fixture.unit_mut(SUBJECT).workers.insert("consumer".into(), from_value(consumer).unwrap());
}

/// Event 2 is still unacknowledged at a deadline of 60 s, after `idle_s` without progress.
fn timed_out_run(idle_s: u64, options: &Value) -> RunFixture {
    let mut fixture = RunFixture::new();
    configure_consumer(&mut fixture, options);
    insert_before_settling(&mut fixture, idle_s * 1000, Vec::new());
    fixture.edit_history(SUBJECT, |history| {
        history.edit(|event| match event {
            Event::Settle { step: SettleStep::Expected, done, .. } => *done = false,
            Event::Stands { cursor, .. } => *cursor = committed(1),
            _ => {}
        })
    });
    fixture
}

fn judge_timeout(
    idle_s: u64,
    options: &Value,
    edit: impl FnOnce(HistoryBuilder) -> HistoryBuilder,
) -> CellReport {
    let mut fixture = timed_out_run(idle_s, options);
    fixture.edit_history(SUBJECT, edit);
    fixture.cell_report()
}

/// Asserts that the cell is inconclusive because of its deadline.
#[track_caller]
fn assert_late(report: &CellReport, reason: &str) {
    assert_outcome(report, Outcome::Inconclusive, Some(Cause::Deadline), reason);
}

#[test]
fn running_consumer_without_progress_fails() {
    let report = timed_out_run(55, &json!({})).cell_report();
    assert_outcome(&report, Outcome::Fail, None, "consumer/2 made no progress on e-0002 for 55 s");
}

/// A timed-out run, with a deviation for each check that its unacknowledged event fails.
fn known_stall(idle_s: u64) -> RunFixture {
    let mut fixture = timed_out_run(idle_s, &json!({}));
    let issue = |check| known_issue(check, PinSubject::Client("rdkafka".into()), "<2.2");
    fixture.cell_mut().known = vec![issue("drained"), issue("conserved")];
    fixture
}

fn add_gaps_check(fixture: &mut RunFixture, events: &str) {
    let check = json!({"gaps": {"of": events, "between": "all", "at_most_ms": 100_000}});
    fixture.unit_mut(SUBJECT).checks.push(from_value(check).unwrap());
}

#[test]
fn stall_that_a_deviation_declares_is_known() {
    assert_outcome(
        &known_stall(55).cell_report(),
        Outcome::Known,
        None,
        "known issue with drained",
    );
}

#[test]
fn deviation_does_not_make_slow_work_a_stall() {
    assert_late(&known_stall(7).cell_report(), "last made progress 7 s earlier");
}

#[test]
fn known_stall_does_not_excuse_missing_evidence_of_other_events() {
    let mut fixture = known_stall(55);
    add_gaps_check(&mut fixture, "all");
    assert_late(&fixture.cell_report(), "delivered only once");
}

#[test]
fn known_stall_does_not_excuse_a_missing_read() {
    let mut fixture = known_stall(55);
    fixture.edit_history(SUBJECT, |history| {
        history.edit(|event| {
            if let Event::Stands { why: ReadKind::Teardown, destination, .. } = event {
                *destination = String::from("another");
            }
        })
    });
    assert_late(&fixture.cell_report(), "was not read twice");
}

#[test]
fn deviation_in_another_check_does_not_excuse_a_stall() {
    let mut fixture = timed_out_run(55, &json!({}));
    fixture.unit_mut(SUBJECT).checks.retain(|check| check.name() == "effects");
    fixture.edit_history(SUBJECT, add_duplicate_effect);
    let issue = known_issue("effects", PinSubject::Client("rdkafka".into()), "<2.2");
    fixture.cell_mut().known = vec![issue];
    assert_late(&fixture.cell_report(), "settled");
}

#[test]
fn consumer_that_still_advances_is_inconclusive() {
    assert_late(&timed_out_run(7, &json!({})).cell_report(), "last made progress 7 s earlier");
}

#[test]
fn unit_that_timed_out_does_not_pass_on_its_checks_so_far() {
    let mut fixture = timed_out_run(7, &json!({}));
    fixture.unit_mut(SUBJECT).scope.drained = false;
    fixture.unit_mut(SUBJECT).checks.retain(|check| check.name() == "effects");
    assert_late(&fixture.cell_report(), "time ran out");
}

#[test]
fn message_that_is_not_due_is_inconclusive() {
    let options = json!({"attempt_backoff_ms": "10,90000"});
    assert_late(&timed_out_run(55, &options).cell_report(), "`attempt_backoff_ms`");
}

fn never_ready(history: HistoryBuilder) -> HistoryBuilder {
    history.edit(|event| {
        if matches!(event, Event::ClaimReady { .. }) {
            *event = Event::Phase { name: "starting".into() };
        }
    })
}

fn under_load(history: HistoryBuilder, load: f64) -> HistoryBuilder {
    history.edit(|event| {
        if let Event::Health { load_1m, .. } = event {
            *load_1m = load;
        }
    })
}

#[test]
fn consumer_that_never_connects_fails_unless_a_backoff_or_overload_explains_it() {
    let hung = judge_timeout(55, &json!({}), never_ready);
    assert_outcome(&hung, Outcome::Fail, None, "consumer/2 did not connect, and was idle for 55 s");
    let backoff = json!({"reconnect.backoff.max.ms": "60000"});
    assert_late(&judge_timeout(55, &backoff, never_ready), "no running consumer");
    let overloaded = judge_timeout(55, &json!({}), |history| under_load(never_ready(history), 9.0));
    assert_late(&overloaded, "load 9.0 on 2 CPUs");
}

fn sigterm_ignored() -> Event {
    Event::StopIgnored { process: process("consumer/2"), waited_s: 30 }
}

#[test]
fn worker_that_ignores_sigterm_fails_unless_the_machine_is_overloaded() {
    let judge_at_load = |load| {
        let mut fixture = RunFixture::new();
        insert_before_settling(&mut fixture, 0, vec![sigterm_ignored()]);
        fixture.edit_history(SUBJECT, |history| under_load(history, load));
        fixture.cell_report()
    };
    assert_outcome(&judge_at_load(0.5), Outcome::Fail, None, "still running 30 s after SIGTERM");
    assert_late(&judge_at_load(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn configured_timer_explains_a_late_stop() {
    let mut fixture = RunFixture::new();
    configure_consumer(&mut fixture, &json!({"attempt_backoff_ms": "60000"}));
    insert_before_settling(&mut fixture, 0, vec![sigterm_ignored()]);
    assert_late(&fixture.cell_report(), "which `attempt_backoff_ms` can explain");
}

#[test]
fn producer_whose_publishes_all_expire_fails_although_its_baseline_does_too() {
    let needs_a_message = |event: &Event| match event {
        Event::ClaimResult(result) => result.operation != Operation::Publish,
        Event::ClaimAt(_) | Event::AuditRow(_) | Event::LogEntry(_) => true,
        Event::Probe(_) | Event::Fault(_) => true,
        _ => false,
    };
    let expire_publishes = |event: &mut Event| match event {
        Event::ClaimResult(result) => {
            result.outcome = CallOutcome::Unknown;
            result.position = None;
        }
        Event::LogRead { entries, .. } => *entries = 0,
        Event::Stands { cursor, .. } => *cursor = committed(0),
        _ => {}
    };
    let mut fixture = RunFixture::new();
    for unit in [SUBJECT, BASELINE] {
        fixture
            .edit_history(unit, |history| history.without(needs_a_message).edit(expire_publishes));
    }
    assert_outcome(&fixture.cell_report(), Outcome::Fail, None, "all 2 publishes expired");
}

/// Event 2 has no publish result after 55 s, on a topic whose settings may refuse it.
fn judge_pending_publish(timeout_ms: &str, load: f64) -> CellReport {
    let mut fixture = timed_out_run(55, &json!({}));
    let options = json!({"kafka": {"message.timeout.ms": timeout_ms}});
    let producer = from_value(json!({"role": "producer", "options": options})).unwrap();
    let unit = fixture.unit_mut(SUBJECT);
    unit.workers.insert("producer".into(), producer);
    unit.topology.settings = from_value(json!({"kafka": {"max.message.bytes": "100"}})).unwrap();
    let ends_publish = |event: &Event| match event {
        Event::ClaimResult(result) => {
            result.operation == Operation::Publish && result.event == "e-0002"
        }
        Event::WorkerExited { process, .. } => process.worker == "producer",
        _ => false,
    };
    fixture.edit_history(SUBJECT, |history| {
        let pending = history.edit(|event| {
            if ends_publish(event) {
                *event = Event::Phase { name: "publishing".into() };
            }
        });
        under_load(pending, load)
    });
    fixture.cell_report()
}

#[test]
fn publish_without_a_result_fails_long_after_its_own_timeout() {
    let overdue = judge_pending_publish("10000", 0.5);
    assert_outcome(&overdue, Outcome::Fail, None, "no publish result for 1 event after 55 s");
    assert_late(&judge_pending_publish("50000", 0.5), "had not been confirmed");
    assert_late(&judge_pending_publish("10000", 9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn slowness_excuses_neither_a_duplicate_nor_a_loss() {
    assert_outcome(
        &judge_timeout(7, &json!({}), add_duplicate_effect),
        Outcome::Fail,
        None,
        "effects",
    );
    let report = judge_timeout(7, &json!({}), |history| {
        history.without(|event| matches!(event, Event::AuditRow(_)))
    });
    assert_outcome(&report, Outcome::Fail, None, "effects");
    assert_eq!(report.findings[0].events, [event_id(1)].into());
}

#[test]
fn late_handler_fails_unless_the_machine_is_overloaded() {
    let judge_at_load = |load| {
        let mut fixture = RunFixture::new();
        let unit = fixture.unit_mut(SUBJECT);
        unit.scope.ack_timeout_ms = Some(3000);
        unit.checks.push(from_value(json!({"within_limit": {"of": "struck"}})).unwrap());
        let ack = failpoint_hit("consumer/2", Failpoint::AckReturned, 2);
        insert_before_settling(&mut fixture, 3084, vec![ack]);
        fixture.edit_history(SUBJECT, |history| under_load(history, load));
        fixture.cell_report()
    };
    assert_outcome(&judge_at_load(0.5), Outcome::Fail, None, "within_limit");
    assert_late(&judge_at_load(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn refused_publish_fails_and_one_with_an_unknown_outcome_is_named() {
    let judge_publish = |outcome| {
        let mut fixture = RunFixture::new();
        fixture.unit_mut(SUBJECT).workload.events = 3;
        insert_before_settling(&mut fixture, 0, vec![planned(3), publish_result(3, outcome, None)]);
        fixture.cell_report()
    };
    let refused = judge_publish(CallOutcome::Error);
    assert_outcome(&refused, Outcome::Fail, None, "publish refused: e-0003");
    assert_outcome(&judge_publish(CallOutcome::Unknown), Outcome::Pass, None, "or found: e-0003");
}

/// A worker waited for a CPU for this much of the last `period_s`.
fn starved(starved_s: u64, period_s: u64) -> Event {
    let starved_us = starved_s * 1_000_000;
    Event::Starved { period_us: period_s * 1_000_000, starved_us, while_ready_us: starved_us }
}

fn judge_pause(pause_s: u64, then: Event) -> CellReport {
    let mut fixture = timed_out_run(0, &json!({}));
    insert_before_settling(&mut fixture, pause_s * 1000, vec![then]);
    fixture.cell_report()
}

#[test]
fn starved_time_is_no_part_of_a_stall() {
    assert_late(&judge_pause(55, starved(48, 55)), "last made progress 7 s earlier");
    assert_outcome(&judge_pause(55, starved(5, 55)), Outcome::Fail, None, "e-0002 for 50 s");
}

#[test]
fn shortened_wait_is_inconclusive_and_says_why() {
    let report = judge_pause(15, Event::WaitShortened { has_bad_message: false });
    assert_late(&report, "had stalled in another scenario");
}

#[test]
fn recorded_stall_is_not_measured_again() {
    let judge_stall =
        |stall: Value| judge_pause(15, from_value(json!({"decided": {"stalled": stall}})).unwrap());
    let pause = judge_stall(json!({"pause": {"quiet_ms": 71_000}}));
    assert_outcome(&pause, Outcome::Fail, None, "no progress on e-0002 for 71 s");
    let looping = judge_stall(json!({"redelivery_loop": {"quiet_ms": 71_000, "redeliveries": 70}}));
    assert_outcome(&looping, Outcome::Fail, None, "gets the same events again and again");
    let shortened = judge_stall(json!({"at_bad_message": {"quiet_ms": 21_000}}));
    assert_late(&shortened, "the workload has a bad message");
}

#[test]
fn worker_that_starves_after_sigterm_has_not_hung() {
    let judge_stop = |starved_s: u64| {
        let mut fixture = RunFixture::new();
        let records = vec![starved(starved_s, 30), sigterm_ignored()];
        insert_before_settling(&mut fixture, 30_000, records);
        fixture.cell_report()
    };
    assert_late(&judge_stop(25), "waited 25 s for a CPU");
    assert_outcome(&judge_stop(2), Outcome::Fail, None, "30 s after SIGTERM");
}

#[test]
fn asynchronous_commit_that_survives_a_crash_decides_nothing() {
    let judge_commit = |mode: &str| {
        let mut fixture = RunFixture::new();
        let unit = fixture.unit_mut(SUBJECT);
        unit.database.settings.insert("synchronous_commit".into(), mode.into());
        let crash = json!({"restart": {
            "id": "outage", "target": "database", "how": "killed", "in_phase": "flow",
            "down_for": "1 s",
        }});
        unit.faults.push(from_value(crash).unwrap());
        unit.checks.push(from_value(json!({"lost": {"of": "all"}})).unwrap());
        fixture.cell_report()
    };
    assert_outcome(&judge_commit("on"), Outcome::Fail, None, "not lost");
    let cause = Some(Cause::FaultNotLanded);
    assert_outcome(&judge_commit("off"), Outcome::Inconclusive, cause, "wrote its WAL");
}
