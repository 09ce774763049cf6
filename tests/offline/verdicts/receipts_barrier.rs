//! Tests the receipt of a `barrier` fault: all its processes must handle the same event at the
//! same time, and the database must agree with what they report.

use ackproof::CellReport;
use ackproof::internals::{
    BarrierSpec, Event, EventRef, Failpoint, FailpointHit, FailpointTrigger, FaultSpec, FaultStage,
    ProbeTiming,
};

use super::receipts::judge_fault;
use crate::history_builder::*;
use crate::run_fixture::assertions::*;

const FIRST: &str = "consumer/1";
const SECOND: &str = "consumer/2";
const POINT: Failpoint = Failpoint::InTransaction;

const BOTH_HELD_RECEIPT: &str = "consumer/1 and consumer/2 handled e-0002 concurrently, all held \
                                 at in_transaction; released after 9 ms";

/// A process reports that it is held at a failpoint with event 2.
fn arrived_at(point: Failpoint, process_name: &str) -> Event {
    let Event::ClaimAt(hit) = received(process_name, 2) else { unreachable!() };
    Event::ClaimAt(FailpointHit { point, held: true, ..hit })
}

fn arrived(process_name: &str) -> Event {
    arrived_at(POINT, process_name)
}

fn trigger() -> Event {
    triggered("b", FIRST, POINT, 2)
}

/// The runner finds this many effects of event 2.
fn probed(effect_count: u64) -> Event {
    probe("b", ProbeTiming::After, 2, effect_count, false)
}

/// The database shows that consumer/2 waits for a lock.
fn blocked_by(blocker: &str) -> Event {
    Event::Blocked { event: event_id(2), waiter: process(SECOND), blocker: process(blocker) }
}

fn released(held: &[&str], waiting: &[&str], wanted: u32, complete: bool) -> Event {
    let stage = FaultStage::Gathered {
        point: POINT,
        held: held.iter().map(|name| process(name)).collect(),
        waiting: waiting.iter().map(|name| process(name)).collect(),
        wanted,
        held_us: 9000,
        complete,
    };
    fault_step("b", stage)
}

fn both_held() -> Event {
    released(&[FIRST, SECOND], &[], 2, true)
}

fn second_waiting() -> Event {
    released(&[FIRST], &[SECOND], 2, true)
}

fn judge_barrier(point: Failpoint, events: Vec<Event>) -> CellReport {
    let when = FailpointTrigger {
        worker: String::from("consumer"),
        point,
        event: EventRef::Ordinal(2),
        times: None,
    };
    let spec = BarrierSpec { id: String::from("b"), when, with: Vec::new() };
    judge_fault(FaultSpec::Barrier(spec), events, None)
}

/// The events follow the arrival of consumer/1, which triggers the barrier.
fn judge_after_trigger(events: Vec<Event>) -> CellReport {
    judge_barrier(POINT, [vec![arrived(FIRST), trigger()], events].concat())
}

#[track_caller]
fn assert_confirmed(report: &CellReport, receipt: &str) {
    assert_passes(report);
    assert_eq!(report.faults[0].receipt, receipt);
}

#[test]
fn barrier_is_confirmed_when_all_processes_are_held_or_blocked() {
    let report = judge_after_trigger(vec![arrived(SECOND), probed(0), both_held()]);
    assert_confirmed(&report, BOTH_HELD_RECEIPT);
    let report = judge_after_trigger(vec![blocked_by(FIRST), probed(0), second_waiting()]);
    let receipt = "consumer/1 and consumer/2 handled e-0002 concurrently, consumer/2 waiting \
                   for the lock; released after 9 ms";
    assert_confirmed(&report, receipt);
}

#[test]
fn barrier_needs_evidence_that_every_process_arrived() {
    let first_alone = |complete| released(&[FIRST], &[], 2, complete);
    let both = |wanted, complete| released(&[FIRST, SECOND], &[], wanted, complete);
    let not_held = "consumer/2 was not held";
    let not_blocked = "did not show consumer/2 blocked";
    for (events, reason) in [
        (vec![arrived(SECOND), probed(0)], "no barrier formed"),
        (
            vec![probed(0), first_alone(false)],
            "1 of 2 reached in_transaction with e-0002 in 9 ms: consumer/1",
        ),
        (vec![probed(0), first_alone(true)], "1 of 2 reached"),
        (vec![probed(0), released(&[FIRST], &[FIRST], 2, true)], "1 of 2 reached"),
        // A barrier needs at least two processes, whatever number was wanted.
        (vec![probed(0), released(&[FIRST], &[], 1, true)], "1 of 1 reached"),
        (vec![arrived(SECOND), probed(0), both(3, true)], "2 of 3 reached"),
        // The runner must also have recorded it as complete.
        (vec![arrived(SECOND), probed(0), both(2, false)], "2 of 2 reached"),
        (vec![probed(0), both_held()], not_held),
        (vec![probed(0), both_held(), arrived(SECOND)], not_held),
        (vec![arrived_at(Failpoint::Received, SECOND), probed(0), both_held()], not_held),
        (vec![probed(0), second_waiting()], not_blocked),
        (vec![probed(0), second_waiting(), blocked_by(FIRST)], not_blocked),
        (vec![blocked_by("other/1"), probed(0), second_waiting()], not_blocked),
        (
            vec![probed(0), released(&[FIRST, "other/1"], &[], 2, true)],
            "other/1 is not one of the barrier's workers: consumer",
        ),
    ] {
        assert_unconfirmed(&judge_after_trigger(events), reason);
    }
    // A lock wait before the trigger has nothing to do with the barrier.
    let events = vec![blocked_by(FIRST), arrived(FIRST), trigger(), probed(0), second_waiting()];
    assert_unconfirmed(&judge_barrier(POINT, events), not_blocked);
}

#[test]
fn effect_count_must_agree_with_the_failpoint() {
    let not_read = "the state of e-0002 was not read";
    let report = judge_after_trigger(vec![arrived(SECOND), both_held(), probed(0)]);
    assert_unconfirmed(&report, not_read);
    let report = judge_after_trigger(vec![arrived(SECOND), probed(1), both_held()]);
    assert_unconfirmed(&report, "already had 1 effect for e-0002");
    // Only this fault's last probe of this event between the trigger and the release counts.
    let report = judge_after_trigger(vec![
        arrived(SECOND),
        probed(0),
        probe("b", ProbeTiming::After, 1, 1, false),
        probe("another", ProbeTiming::After, 2, 1, false),
        both_held(),
        probed(1),
    ]);
    assert_confirmed(&report, BOTH_HELD_RECEIPT);
    let events = vec![probed(0), arrived(FIRST), trigger(), arrived(SECOND), both_held()];
    assert_unconfirmed(&judge_barrier(POINT, events), not_read);
    // After the commit, the effect has to exist.
    let judge_after_commit = |effect_count| {
        let point = Failpoint::BeforeAck;
        let events = vec![
            arrived_at(point, FIRST),
            triggered("b", FIRST, point, 2),
            arrived_at(point, SECOND),
            probed(effect_count),
            both_held(),
        ];
        judge_barrier(point, events)
    };
    assert_unconfirmed(&judge_after_commit(0), "the database had no effect for e-0002");
    assert_passes(&judge_after_commit(1));
}
