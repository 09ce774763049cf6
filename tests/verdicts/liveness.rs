//! A missed deadline fails a cell only with evidence of a stall, a loss or a duplicate.

use ackproof::evidence::event::{Event, SettleStep};
use ackproof::names::{CallOutcome, Cause, Failpoint, Operation, Outcome};
use ackproof::verdict::CellReport;
use serde_json::{Value, from_value, json};

use crate::story::*;
use crate::world::outcome::{assert_outcome, doubled};
use crate::world::{BASELINE, SUBJECT, World};

/// Inserts a pause and more records before the subject settles.
fn pause(world: &mut World, ms: u64, then: Vec<Event>) {
    world.tell(SUBJECT, |story| {
        let mut events: Vec<_> = story.history().events().cloned().collect();
        let at = events.iter().position(|event| matches!(event, Event::Settle { .. }));
        let rest = events.split_off(at.unwrap());
        Story::new().all(events).wait_ms(ms).all(then).all(rest)
    });
}

/// Event 2 is still unacknowledged at a deadline of 60 s, after `quiet_s` without progress.
fn unfinished(quiet_s: u64, options: &Value, more: impl FnOnce(Story) -> Story) -> World {
    let mut world = World::new();
    let consumer = json!({"role": "consumer", "destination": SHOP, "options": {"kafka": options}});
    world.unit(SUBJECT).workers.insert("consumer".into(), from_value(consumer).unwrap());
    pause(&mut world, quiet_s * 1000, Vec::new());
    world.tell(SUBJECT, |story| {
        more(story.with(|event| match event {
            Event::Settle { step: SettleStep::Expected, done, .. } => *done = false,
            Event::Stands { cursor, .. } => *cursor = committed(1),
            _ => {}
        }))
    });
    world
}

fn timed_out(quiet_s: u64, options: &Value, more: impl FnOnce(Story) -> Story) -> CellReport {
    unfinished(quiet_s, options, more).outcome()
}

#[track_caller]
fn assert_late(cell: &CellReport, reason: &str) {
    assert_outcome(cell, Outcome::Inconclusive, Some(Cause::Deadline), reason);
}

#[test]
fn a_running_consumer_without_progress_fails() {
    let cell = timed_out(55, &json!({}), |story| story);
    assert_outcome(&cell, Outcome::Fail, None, "consumer/2 made no progress on e-0002 for 55 s");
}

#[test]
fn a_consumer_that_still_advances_is_inconclusive() {
    assert_late(&timed_out(7, &json!({}), |story| story), "last made progress 7 s earlier");
}

#[test]
fn a_unit_that_was_cut_short_does_not_pass_on_the_checks_so_far() {
    let mut world = unfinished(7, &json!({}), |story| story);
    world.unit(SUBJECT).scope.drained = false;
    world.unit(SUBJECT).checks.retain(|check| check.name() == "effects");
    assert_late(&world.outcome(), "time ran out");
}

#[test]
fn a_message_that_is_not_due_is_inconclusive() {
    let options = json!({"attempt_backoff_ms": "10,90000"});
    assert_late(&timed_out(55, &options, |story| story), "`attempt_backoff_ms`");
}

fn never_ready(story: Story) -> Story {
    story.with(|event| {
        if matches!(event, Event::ClaimReady { .. }) {
            *event = Event::Phase { name: "starting".into() };
        }
    })
}

fn under_load(story: Story, load: f64) -> Story {
    story.with(|event| {
        if let Event::Health { load_1m, .. } = event {
            *load_1m = load;
        }
    })
}

#[test]
fn a_consumer_that_never_connects_fails_unless_something_explains_it() {
    let hung = timed_out(55, &json!({}), never_ready);
    assert_outcome(&hung, Outcome::Fail, None, "consumer/2 did not connect, and was idle for 55 s");
    let backoff = json!({"reconnect.backoff.max.ms": "60000"});
    assert_late(&timed_out(55, &backoff, never_ready), "no running consumer");
    let overloaded = timed_out(55, &json!({}), |story| under_load(never_ready(story), 9.0));
    assert_late(&overloaded, "load 9.0 on 2 CPUs");
}

#[test]
fn a_worker_that_ignores_sigterm_fails_unless_the_machine_is_overloaded() {
    let ignored = |load| {
        let mut world = World::new();
        let process = process("consumer/2");
        pause(&mut world, 0, vec![Event::StopIgnored { process, waited_s: 30 }]);
        world.tell(SUBJECT, |story| under_load(story, load));
        world.outcome()
    };
    assert_outcome(&ignored(0.5), Outcome::Fail, None, "still running 30 s after SIGTERM");
    assert_late(&ignored(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn a_configured_timer_explains_a_late_stop() {
    let mut world = World::new();
    let options = json!({"kafka": {"attempt_backoff_ms": "60000"}});
    let consumer = json!({"role": "consumer", "destination": SHOP, "options": options});
    world.unit(SUBJECT).workers.insert("consumer".into(), from_value(consumer).unwrap());
    let process = process("consumer/2");
    pause(&mut world, 0, vec![Event::StopIgnored { process, waited_s: 30 }]);
    assert_late(&world.outcome(), "which `attempt_backoff_ms` can explain");
}

#[test]
fn a_producer_whose_publishes_all_expire_fails_although_its_baseline_does_too() {
    let mut world = World::new();
    for unit in [SUBJECT, BASELINE] {
        world.tell(unit, |story| {
            let was_consumed = |event: &Event| match event {
                Event::ClaimResult(result) => result.operation != Operation::Publish,
                Event::ClaimAt(_) | Event::AuditRow(_) | Event::LogEntry(_) => true,
                Event::Probe(_) | Event::Fault(_) => true,
                _ => false,
            };
            story.without(was_consumed).with(|event| match event {
                Event::ClaimResult(result) => {
                    result.outcome = CallOutcome::Unknown;
                    result.position = None;
                }
                Event::LogRead { entries, .. } => *entries = 0,
                Event::Stands { cursor, .. } => *cursor = committed(0),
                _ => {}
            })
        });
    }
    assert_outcome(&world.outcome(), Outcome::Fail, None, "all 2 publishes expired");
}

#[test]
fn slowness_excuses_no_duplicate_and_no_loss() {
    assert_outcome(&timed_out(7, &json!({}), doubled), Outcome::Fail, None, "effects");
    let lost = |story: Story| story.without(|event| matches!(event, Event::AuditRow(_)));
    let cell = timed_out(7, &json!({}), lost);
    assert_outcome(&cell, Outcome::Fail, None, "effects");
    assert_eq!(cell.findings[0].events, [id(1)].into());
}

#[test]
fn a_late_handler_fails_only_on_a_machine_that_is_not_overloaded() {
    let late = |load| {
        let mut world = World::new();
        let unit = world.unit(SUBJECT);
        unit.scope.ack_timeout_ms = Some(3000);
        unit.checks.push(from_value(json!({"within_limit": {"of": "struck"}})).unwrap());
        pause(&mut world, 3084, vec![at("consumer/2", Failpoint::AckReturned, 2)]);
        world.tell(SUBJECT, |story| under_load(story, load));
        world.outcome()
    };
    assert_outcome(&late(0.5), Outcome::Fail, None, "within_limit");
    assert_late(&late(9.0), "load 9.0 on 2 CPUs");
}

#[test]
fn a_refused_publish_counts_and_an_unknown_one_is_named() {
    let third = |outcome| {
        let mut world = World::new();
        world.unit(SUBJECT).workload.events = 3;
        pause(&mut world, 0, vec![planned(3), publish(3, outcome, None)]);
        world.outcome()
    };
    assert_outcome(&third(CallOutcome::Error), Outcome::Fail, None, "publish refused: e-0003");
    assert_outcome(&third(CallOutcome::Unknown), Outcome::Pass, None, "or found: e-0003");
}
