//! Receipts of a barrier: all that came are in one event, by the word of ledger or database.
//! A `World` whose fault is a barrier comes in; what it took to open is taken away or changed.
//! It must never count a process that nobody but itself has seen there.

use ackproof::evidence::event::{Event, FailpointHit, FaultStage, ProbeTiming};
use ackproof::names::{Cause, Failpoint, Outcome};
use ackproof::spec::barrier::BarrierSpec;
use ackproof::spec::{EventRef, FailpointTrigger, FaultSpec};
use ackproof::verdict::CellReport;

use crate::receipts::instead;
use crate::story::*;
use crate::world::outcome::*;

const ONE: &str = "consumer/1";
const TWO: &str = "consumer/2";
const POINT: Failpoint = Failpoint::InTransaction;

/// A handler is held at a point with event 2.
fn arrived_at(point: Failpoint, who: &str) -> Event {
    let Event::ClaimAt(at) = received(who, 2) else { unreachable!() };
    Event::ClaimAt(FailpointHit { point, held: true, ..at })
}

fn arrived(who: &str) -> Event {
    arrived_at(POINT, who)
}

fn look(effects: u64) -> Event {
    probe("b", ProbeTiming::After, 2, effects, false)
}

/// The database shows consumer/2 waiting.
fn waits_for(blocker: &str) -> Event {
    Event::Blocked { event: id(2), waiter: process(TWO), blocker: process(blocker) }
}

/// The barrier opens for those who are held and those who wait.
fn opens(held: &[&str], waiting: &[&str], wanted: u32, complete: bool) -> Event {
    let all = |list: &[&str]| list.iter().map(|who| process(who)).collect();
    let (held, waiting, point) = (all(held), all(waiting), POINT);
    fault("b", FaultStage::Gathered { point, held, waiting, wanted, held_us: 9000, complete })
}

fn both() -> Event {
    opens(&[ONE, TWO], &[], 2, true)
}

fn barrier_at(point: Failpoint, steps: Vec<Event>) -> CellReport {
    let when = FailpointTrigger {
        worker: String::from("consumer"),
        point,
        event: EventRef::Ordinal(2),
        times: None,
    };
    let spec = BarrierSpec { id: String::from("b"), when, with: Vec::new() };
    instead(FaultSpec::Barrier(spec), steps, None)
}

/// Consumer/1 came first; then this happened.
fn told(then: Vec<Event>) -> CellReport {
    let first = [arrived(ONE), triggered("b", ONE, POINT, 2)];
    barrier_at(POINT, first.into_iter().chain(then).collect())
}

#[track_caller]
fn landed(cell: &CellReport, receipt: &str) {
    assert_outcome(cell, Outcome::Pass, None, "");
    assert_eq!(cell.faults[0].receipt, receipt);
}

#[track_caller]
fn refused(cell: &CellReport, reason: &str) {
    assert_outcome(cell, Outcome::Inconclusive, Some(Cause::FaultNotLanded), reason);
}

#[test]
fn it_opens_when_all_are_there() {
    let both_held = "consumer/1 and consumer/2 handled e-0002 concurrently, all held at \
                     in_transaction; released after 9 ms";
    landed(&told(vec![arrived(TWO), look(0), both()]), both_held);
    let one_waits = "consumer/1 and consumer/2 handled e-0002 concurrently, consumer/2 waiting \
                     for the lock; released after 9 ms";
    landed(&told(vec![waits_for(ONE), look(0), opens(&[ONE], &[TWO], 2, true)]), one_waits);
}

#[test]
fn all_have_to_come_and_to_be_seen() {
    let alone = |complete| opens(&[ONE], &[], 2, complete);
    let waiting = || opens(&[ONE], &[TWO], 2, true);
    for (then, reason) in [
        (vec![arrived(TWO), look(0)], "no barrier formed"),
        (
            vec![look(0), alone(false)],
            "1 of 2 reached in_transaction with e-0002 in 9 ms: consumer/1",
        ),
        (vec![look(0), alone(true)], "1 of 2 reached"),
        (vec![look(0), opens(&[ONE], &[ONE], 2, true)], "1 of 2 reached"),
        // Two are a barrier at least, whatever was wanted; and what the runner says counts as well.
        (vec![look(0), opens(&[ONE], &[], 1, true)], "1 of 1 reached"),
        (vec![arrived(TWO), look(0), opens(&[ONE, TWO], &[], 3, true)], "2 of 3 reached"),
        (vec![arrived(TWO), look(0), opens(&[ONE, TWO], &[], 2, false)], "2 of 2 reached"),
        (vec![look(0), both()], "consumer/2 was not held"),
        (vec![look(0), both(), arrived(TWO)], "consumer/2 was not held"),
        (vec![arrived_at(Failpoint::Received, TWO), look(0), both()], "consumer/2 was not held"),
        (vec![look(0), waiting()], "did not show consumer/2 blocked"),
        (vec![look(0), waiting(), waits_for(ONE)], "did not show consumer/2 blocked"),
        (vec![waits_for("other/1"), look(0), waiting()], "did not show consumer/2 blocked"),
        (
            vec![look(0), opens(&[ONE, "other/1"], &[], 2, true)],
            "other/1 is not one of the barrier's workers: consumer",
        ),
    ] {
        refused(&told(then), reason);
    }
    // Who waited before the first one came did not wait for the barrier.
    let early = [waits_for(ONE), arrived(ONE), triggered("b", ONE, POINT, 2), look(0), waiting()];
    refused(&barrier_at(POINT, early.into()), "did not show consumer/2 blocked");
}

#[test]
fn the_ledger_has_to_agree_with_the_point() {
    let (before, after) = (|| vec![arrived(TWO), look(0)], || vec![both(), look(0)]);
    refused(&told([vec![arrived(TWO)], after()].concat()), "the state of e-0002 was not read");
    refused(&told(vec![arrived(TWO), look(1), both()]), "already had 1 effect for e-0002");
    // Only its own looks at this event count, and the last one while they were held.
    let others = [
        probe("b", ProbeTiming::After, 1, 1, false),
        probe("another", ProbeTiming::After, 2, 1, false),
        both(),
        look(1),
    ];
    let at_once = "consumer/1 and consumer/2 handled e-0002 concurrently, all held at \
                   in_transaction; released after 9 ms";
    landed(&told([before(), others.into()].concat()), at_once);
    let early = [look(0), arrived(ONE), triggered("b", ONE, POINT, 2), arrived(TWO), both()];
    refused(&barrier_at(POINT, early.into()), "the state of e-0002 was not read");
    // Behind the commit there has to be an effect.
    let committed = |effects| {
        let point = Failpoint::BeforeAck;
        let first = [arrived_at(point, ONE), triggered("b", ONE, point, 2), arrived_at(point, TWO)];
        barrier_at(point, first.into_iter().chain([look(effects), both()]).collect())
    };
    refused(&committed(0), "the database had no effect for e-0002");
    assert_outcome(&committed(1), Outcome::Pass, None, "");
}
