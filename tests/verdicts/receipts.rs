//! Receipts: a fault that did not land as its scenario says makes the cell inconclusive.
//! A `World` in order comes in; steps and looks of its fault are taken away or changed.
//! It must never accept a fault on the word of the worker that it was done to.

use ackproof::evidence::event::{Event, FaultStage};
use ackproof::names::{Cause, Failpoint, Outcome, TopicRole};
use ackproof::spec::admin::{AdminAction, AdminSpec};
use ackproof::spec::freeze::FreezeSpec;
use ackproof::spec::stall::{StallEnd, StallSpec};
use ackproof::spec::withhold::{WithheldResource, WithholdSpec};
use ackproof::spec::{EventRef, FaultSpec};
use ackproof::verdict::CellReport;

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

#[test]
fn any_of_several_processes_and_any_arrival_may_fire() {
    let cell = cell(|world| {
        let FaultSpec::Kill(mut spec) = kill() else { unreachable!() };
        spec.when.event = EventRef::Arrival(1);
        set_fault(world.unit(SUBJECT), FaultSpec::Kill(spec));
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert_eq!(cell.faults[0].trigger, "before_ack, arrival 1");
    assert_eq!(cell_as_it_is().faults[0].trigger, "before_ack of event 2");
}

fn cell_as_it_is() -> CellReport {
    cell(|_| {})
}

/// The killed consumer's story with another fault in the place of the kill.
pub fn instead(spec: FaultSpec, steps: Vec<Event>, timeout_ms: Option<u64>) -> CellReport {
    cell(|world| {
        set_fault(world.unit(SUBJECT), spec);
        world.unit(SUBJECT).scope.ack_timeout_ms = timeout_ms;
        world.tell(SUBJECT, |story| {
            story.without(|event| matches!(event, Event::Fault(_))).all(steps)
        });
    })
}

fn stall(until: StallEnd) -> FaultSpec {
    let FaultSpec::Kill(kill) = kill() else { unreachable!() };
    FaultSpec::Stall(StallSpec { id: String::from("stall"), when: kill.when, until })
}

fn steps(between: Vec<Event>, last: Event) -> Vec<Event> {
    let first = triggered("stall", "consumer/1", Failpoint::BeforeAck, 2);
    std::iter::once(first).chain(between).chain([last]).collect()
}

#[test]
fn a_stall_ends_when_another_process_has_the_event() {
    let elsewhere = || stall(StallEnd::ReceivedElsewhere);
    let received = || vec![received("consumer/2", 2)];
    let landed = instead(elsewhere(), steps(received(), held("stall", "consumer/1", 9)), None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert!(landed.faults[0].receipt.ends_with("for 9 ms, until consumer/2 received it"));
    // Who had it before the holder was held waits for it in the database, by the database's word.
    let blocked = |waiter: &str, blocker: &str, event: u32| Event::Blocked {
        event: id(event),
        waiter: process(waiter),
        blocker: process(blocker),
    };
    let waits = vec![blocked("consumer/2", "consumer/1", 2)];
    let landed = instead(elsewhere(), steps(waits, held("stall", "consumer/1", 9)), None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let said = "for 9 ms, while consumer/2 waited for it in the database";
    assert!(landed.faults[0].receipt.ends_with(said), "{}", landed.faults[0].receipt);
    let by_another = vec![blocked("consumer/1", "consumer/2", 2)];
    let for_another = vec![blocked("consumer/2", "consumer/1", 1)];
    let in_vain = FaultStage::Held {
        process: process("consumer/1"),
        held_us: 9000,
        until: String::new(),
        reached: false,
    };
    let own = vec![crate::story::received("consumer/1", 2)];
    let other = vec![crate::story::received("consumer/2", 1)];
    let late = || {
        let mut steps = steps(Vec::new(), held("stall", "consumer/1", 9));
        steps.extend(received());
        steps
    };
    for (steps, reason) in [
        (vec![held("stall", "consumer/1", 9)], "never triggered"),
        (steps(received(), held("stall", "consumer/2", 9)), "was not held"),
        (steps(received(), fault("stall", in_vain)), "for 9 ms, but `until` was never met"),
        (steps(own, held("stall", "consumer/1", 9)), "no other process received e-0002"),
        (steps(other, held("stall", "consumer/1", 9)), "no other process received e-0002"),
        (steps(by_another, held("stall", "consumer/1", 9)), "no other process received e-0002"),
        (steps(for_another, held("stall", "consumer/1", 9)), "no other process received e-0002"),
        (late(), "no other process received e-0002"),
    ] {
        let cell = instead(elsewhere(), steps, None);
        let cause = Some(Cause::FaultNotLanded);
        assert_outcome(&cell, Outcome::Inconclusive, cause, reason);
    }
}

/// What the runner saw of the other one stands in its receipt, whichever event that had.
#[test]
fn a_stall_ends_when_another_process_is_at_work() {
    let beside = || stall(StallEnd::AnotherAtWork);
    let landed = instead(beside(), steps(Vec::new(), held("stall", "consumer/1", 9)), None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert!(landed.faults[0].receipt.contains("for 9 ms; then: "), "{}", landed.faults[0].receipt);
}

#[test]
fn a_stall_for_a_share_of_the_limit_lasts_that_long() {
    let share = || stall(StallEnd::PercentOfAckTimeout(60));
    let held = |ms| steps(Vec::new(), crate::story::held("stall", "consumer/1", ms));
    let landed = instead(share(), held(600), Some(1000));
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert!(landed.faults[0].receipt.ends_with("60% of 1000 ms"), "{}", landed.faults[0].receipt);
    let cause = Some(Cause::FaultNotLanded);
    let short = instead(share(), held(599), Some(1000));
    assert_outcome(&short, Outcome::Inconclusive, cause, "less than 60% of 1000 ms");
    let free = instead(share(), held(600), None);
    assert_outcome(&free, Outcome::Inconclusive, cause, "no ack timeout");
}

#[test]
fn a_handler_that_goes_on_was_not_held() {
    let after = || stall(StallEnd::AfterMs(600));
    let held = |between, ms| steps(between, crate::story::held("stall", "consumer/1", ms));
    let others = vec![received("consumer/2", 1)];
    let landed = instead(after(), held(others, 600), None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let cause = Some(Cause::FaultNotLanded);
    let short = instead(after(), held(Vec::new(), 599), None);
    assert_outcome(&short, Outcome::Inconclusive, cause, "less than 600 ms");
    let went_on = vec![crate::story::at("consumer/1", Failpoint::AckReturned, 2)];
    let liar = instead(after(), held(went_on, 600), None);
    assert_outcome(&liar, Outcome::Inconclusive, cause, "but continued to ack_returned of e-0002");
}

#[test]
fn a_freeze_is_a_stopped_process_that_goes_on_again() {
    let freeze = || {
        let FaultSpec::Kill(kill) = kill() else { unreachable!() };
        let until = StallEnd::ReceivedElsewhere;
        FaultSpec::Freeze(FreezeSpec { id: String::from("stall"), when: kill.when, until })
    };
    let frozen = |who: &str, stopped: bool| {
        let proof = String::from("process states: 7 T");
        fault("stall", FaultStage::Frozen { process: process(who), proof, stopped })
    };
    let thawed = |verified: bool| {
        fault("stall", FaultStage::Healed { proof: String::from("process states: 7 S"), verified })
    };
    let told = |before: Vec<Event>, after: Vec<Event>| {
        let between = before.into_iter().chain([received("consumer/2", 2)]).collect();
        let mut steps = steps(between, held("stall", "consumer/1", 9));
        steps.extend(after);
        instead(freeze(), steps, None)
    };
    let landed = told(vec![frozen("consumer/1", true)], vec![thawed(true)]);
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert_eq!(landed.faults[0].kind, "freeze");
    let receipt = &landed.faults[0].receipt;
    assert!(receipt.ends_with("until consumer/2 received it; process states: 7 T"), "{receipt}");
    let early = || {
        let steps = steps(vec![received("consumer/2", 2)], held("stall", "consumer/1", 9));
        let early = std::iter::once(frozen("consumer/1", true)).chain(steps).chain([thawed(true)]);
        instead(freeze(), early.collect(), None)
    };
    for (cell, reason) in [
        (told(Vec::new(), vec![thawed(true)]), "consumer/1 was not frozen"),
        (told(vec![frozen("consumer/2", true)], vec![thawed(true)]), "consumer/1 was not frozen"),
        (told(vec![frozen("consumer/1", false)], vec![thawed(true)]), "consumer/1 did not stop"),
        (early(), "was frozen before it received the event"),
    ] {
        assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::FaultNotLanded), reason);
    }
    for after in [Vec::new(), vec![thawed(false)]] {
        let cell = told(vec![frozen("consumer/1", true)], after);
        assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::HealNotVerified), "stall");
    }
}

#[test]
fn a_withheld_piece_is_absent_until_it_is_healed() {
    let spec = |heal_in: Option<&str>| {
        FaultSpec::Withhold(WithholdSpec {
            id: String::from("f"),
            piece: WithheldResource::DeadLetterTopic,
            heal_in: heal_in.map(str::to_owned),
        })
    };
    let there = || {
        let (piece, proof) = (String::new(), String::from("it has a leader"));
        fault("f", FaultStage::Withheld { piece, proof, absent: false })
    };
    let for_good = instead(spec(None), vec![withheld("f")], None);
    assert_outcome(&for_good, Outcome::Pass, None, "");
    assert_eq!(for_good.faults[0].healed, None);
    let made = instead(spec(Some("later")), vec![withheld("f"), healed("f")], None);
    assert_outcome(&made, Outcome::Pass, None, "");
    assert_eq!(made.faults[0].healed, Some(true));
    let cause = Some(Cause::HealNotVerified);
    let never = instead(spec(Some("later")), vec![withheld("f")], None);
    assert_outcome(&never, Outcome::Inconclusive, cause, "fault f was not confirmed healed");
    let cause = Some(Cause::FaultNotLanded);
    for (steps, reason) in [
        (vec![], "the absence of the dead_letter_topic was not checked"),
        (vec![there()], "exists: it has a leader"),
        (vec![withheld("f"), there()], "exists: it has a leader"),
        (vec![withheld("other")], "was not checked"),
    ] {
        let cell = instead(spec(None), steps, None);
        assert_outcome(&cell, Outcome::Inconclusive, cause, reason);
    }
}

#[test]
fn an_administrative_action_takes_effect() {
    let spec = || {
        FaultSpec::Admin(AdminSpec {
            id: String::from("trim"),
            action: AdminAction::UnloadAndTrim,
            topic: TopicRole::DeadLetter,
            after: String::from("dead"),
        })
    };
    let landed = instead(spec(), vec![administered("trim")], None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert_eq!(landed.faults[0].trigger, "after phase dead");
    let cause = Some(Cause::FaultNotLanded);
    assert_outcome(&instead(spec(), vec![], None), Outcome::Inconclusive, cause, "was never run");
    let (action, answer) = (String::new(), String::from("409"));
    let refused = FaultStage::Administered { action, answer, took_effect: false };
    let refused = instead(spec(), vec![fault("trim", refused)], None);
    assert_outcome(&refused, Outcome::Inconclusive, cause, "had no effect: 409");
}
