//! Tests that a missed deadline fails a cell only with evidence of a stall, a loss or a duplicate.

use ackproof::evidence::event::{Event, SettleStep};
use ackproof::names::{CallOutcome, Cause, Failpoint, Operation, Outcome};
use ackproof::verdict::CellReport;
use serde_json::{Value, from_value, json};

use crate::story::*;
use crate::world::outcome::{assert_outcome, doubled};
use crate::world::{BASELINE, SUBJECT, World};

/// Inserts a pause, and then more records, before the subject settles.
fn insert_before_settling(fixture: &mut World, pause_ms: u64, inserted: Vec<Event>) {
    fixture.tell(SUBJECT, |history| {
        let mut events: Vec<_> = history.history().events().cloned().collect();
        let settle_index = events.iter().position(|event| matches!(event, Event::Settle { .. }));
        let settling = events.split_off(settle_index.unwrap());
        Story::new().all(events).wait_ms(pause_ms).all(inserted).all(settling)
    });
}

fn configure_consumer(fixture: &mut World, options: &Value) {
    let consumer = json!({"role": "consumer", "destination": SHOP, "options": {"kafka": options}});
    fixture.unit(SUBJECT).workers.insert("consumer".into(), from_value(consumer).unwrap());
}

/// Event 2 is still unacknowledged at a deadline of 60 s, after `idle_s` without progress.
fn timed_out_run(idle_s: u64, options: &Value) -> World {
    let mut fixture = World::new();
    configure_consumer(&mut fixture, options);
    insert_before_settling(&mut fixture, idle_s * 1000, Vec::new());
    fixture.tell(SUBJECT, |history| {
        history.with(|event| match event {
            Event::Settle { step: SettleStep::Expected, done, .. } => *done = false,
            Event::Stands { cursor, .. } => *cursor = committed(1),
            _ => {}
        })
    });
    fixture
}

fn judge_timeout(idle_s: u64, options: &Value, edit: impl FnOnce(Story) -> Story) -> CellReport {
    let mut fixture = timed_out_run(idle_s, options);
    fixture.tell(SUBJECT, edit);
    fixture.outcome()
}

/// Asserts that the cell is inconclusive because of its deadline.
#[track_caller]
fn assert_late(report: &CellReport, reason: &str) {
    assert_outcome(report, Outcome::Inconclusive, Some(Cause::Deadline), reason);
}

#[test]
fn running_consumer_without_progress_fails() {
    let report = timed_out_run(55, &json!({})).outcome();
    assert_outcome(&report, Outcome::Fail, None, "consumer/2 made no progress on e-0002 for 55 s");
}

#[test]
fn consumer_that_still_advances_is_inconclusive() {
    assert_late(&timed_out_run(7, &json!({})).outcome(), "last made progress 7 s earlier");
}

#[test]
fn unit_that_timed_out_does_not_pass_on_its_checks_so_far() {
    let mut fixture = timed_out_run(7, &json!({}));
    fixture.unit(SUBJECT).scope.drained = false;
    fixture.unit(SUBJECT).checks.retain(|check| check.name() == "effects");
    assert_late(&fixture.outcome(), "time ran out");
}

#[test]
fn message_that_is_not_due_is_inconclusive() {
    let options = json!({"attempt_backoff_ms": "10,90000"});
    assert_late(&timed_out_run(55, &options).outcome(), "`attempt_backoff_ms`");
}

fn never_ready(history: Story) -> Story {
    history.with(|event| {
        if matches!(event, Event::ClaimReady { .. }) {
            *event = Event::Phase { name: "starting".into() };
        }
    })
}

fn under_load(history: Story, load: f64) -> Story {
    history.with(|event| {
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
        let mut fixture = World::new();
        insert_before_settling(&mut fixture, 0, vec![sigterm_ignored()]);
        fixture.tell(SUBJECT, |history| under_load(history, load));
        fixture.outcome()
    };
    assert_outcome(&judge_at_load(0.5), Outcome::Fail, None, "still running 30 s after SIGTERM");
    assert_late(&judge_at_load(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn configured_timer_explains_a_late_stop() {
    let mut fixture = World::new();
    configure_consumer(&mut fixture, &json!({"attempt_backoff_ms": "60000"}));
    insert_before_settling(&mut fixture, 0, vec![sigterm_ignored()]);
    assert_late(&fixture.outcome(), "which `attempt_backoff_ms` can explain");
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
    let mut fixture = World::new();
    for unit in [SUBJECT, BASELINE] {
        fixture.tell(unit, |history| history.without(needs_a_message).with(expire_publishes));
    }
    assert_outcome(&fixture.outcome(), Outcome::Fail, None, "all 2 publishes expired");
}

#[test]
fn slowness_excuses_neither_a_duplicate_nor_a_loss() {
    assert_outcome(&judge_timeout(7, &json!({}), doubled), Outcome::Fail, None, "effects");
    let report = judge_timeout(7, &json!({}), |history| {
        history.without(|event| matches!(event, Event::AuditRow(_)))
    });
    assert_outcome(&report, Outcome::Fail, None, "effects");
    assert_eq!(report.findings[0].events, [id(1)].into());
}

#[test]
fn late_handler_fails_unless_the_machine_is_overloaded() {
    let judge_at_load = |load| {
        let mut fixture = World::new();
        let unit = fixture.unit(SUBJECT);
        unit.scope.ack_timeout_ms = Some(3000);
        unit.checks.push(from_value(json!({"within_limit": {"of": "struck"}})).unwrap());
        let ack = at("consumer/2", Failpoint::AckReturned, 2);
        insert_before_settling(&mut fixture, 3084, vec![ack]);
        fixture.tell(SUBJECT, |history| under_load(history, load));
        fixture.outcome()
    };
    assert_outcome(&judge_at_load(0.5), Outcome::Fail, None, "within_limit");
    assert_late(&judge_at_load(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn refused_publish_fails_and_one_with_an_unknown_outcome_is_named() {
    let judge_publish = |outcome| {
        let mut fixture = World::new();
        fixture.unit(SUBJECT).workload.events = 3;
        insert_before_settling(&mut fixture, 0, vec![planned(3), publish(3, outcome, None)]);
        fixture.outcome()
    };
    let refused = judge_publish(CallOutcome::Error);
    assert_outcome(&refused, Outcome::Fail, None, "publish refused: e-0003");
    assert_outcome(&judge_publish(CallOutcome::Unknown), Outcome::Pass, None, "or found: e-0003");
}
