//! Tests the receipts of `stall`, `freeze`, `withhold` and `admin` faults, and has the helpers for
//! the other receipt tests. A fault that the records do not confirm makes its cell inconclusive.

use ackproof::internals::{
    AdminAction, AdminSpec, Event, EventRef, Failpoint, FaultSpec, FaultStage, FreezeSpec,
    StallEnd, StallSpec, TopicRole, WithheldResource, WithholdSpec,
};
use ackproof::{Cause, CellReport, Outcome};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

/// Judges the subject with this fault in place of its kill. The kill's stages are removed from its
/// history, and `events` are appended.
pub fn judge_fault(spec: FaultSpec, events: Vec<Event>, ack_timeout_ms: Option<u64>) -> CellReport {
    judge_cell(|fixture| {
        set_fault(fixture.unit_mut(SUBJECT), spec);
        fixture.unit_mut(SUBJECT).scope.ack_timeout_ms = ack_timeout_ms;
        fixture.edit_history(SUBJECT, |history| {
            history.without(|event| matches!(event, Event::Fault(_))).extend(events)
        });
    })
}

/// The trigger of fault `f`, which names no worker, failpoint or event.
pub(crate) fn phase_trigger() -> Event {
    fault_step("f", FaultStage::Triggered { process: None, point: None, event: None })
}

#[test]
fn trigger_can_name_an_arrival_instead_of_an_event() {
    let report = judge_cell(|fixture| {
        let mut spec = kill_spec();
        spec.when.event = EventRef::Arrival(1);
        set_fault(fixture.unit_mut(SUBJECT), FaultSpec::Kill(spec));
    });
    assert_passes(&report);
    assert_eq!(report.faults[0].trigger, "before_ack, arrival 1");
    assert_eq!(judge_cell(|_| {}).faults[0].trigger, "before_ack of event 2");
}

fn stall_until(until: StallEnd) -> FaultSpec {
    FaultSpec::Stall(StallSpec { id: String::from("stall"), when: kill_spec().when, until })
}

/// The trigger that holds consumer/1 with event 2, the records during the hold, and its release.
fn hold_events(during: Vec<Event>, release: Event) -> Vec<Event> {
    let mut events = vec![triggered("stall", "consumer/1", Failpoint::BeforeAck, 2)];
    events.extend(during);
    events.push(release);
    events
}

fn hold_for(held_ms: u64, during: Vec<Event>) -> Vec<Event> {
    hold_events(during, held("stall", "consumer/1", held_ms))
}

#[test]
fn stall_ends_when_another_process_has_the_event() {
    let judge = |events| judge_fault(stall_until(StallEnd::ReceivedElsewhere), events, None);
    let redelivery = || vec![received("consumer/2", 2)];
    let report = judge(hold_for(9, redelivery()));
    assert_passes(&report);
    assert!(report.faults[0].receipt.ends_with("for 9 ms, until consumer/2 received it"));
    // A process that received the event before the hold began shows as a lock wait instead.
    let lock_wait = |waiter: &str, blocker: &str, ordinal: u32| {
        let event = event_id(ordinal);
        vec![Event::Blocked { event, waiter: process(waiter), blocker: process(blocker) }]
    };
    let report = judge(hold_for(9, lock_wait("consumer/2", "consumer/1", 2)));
    assert_passes(&report);
    let receipt = "for 9 ms, while consumer/2 waited for it in the database";
    assert!(report.faults[0].receipt.ends_with(receipt), "{}", report.faults[0].receipt);

    let timed_out = FaultStage::Held {
        process: process("consumer/1"),
        held_us: 9000,
        until: String::new(),
        reached: false,
    };
    let not_received = "no other process received e-0002";
    for (events, reason) in [
        (vec![held("stall", "consumer/1", 9)], "never triggered"),
        (hold_events(redelivery(), held("stall", "consumer/2", 9)), "was not held"),
        (
            hold_events(redelivery(), fault_step("stall", timed_out)),
            "for 9 ms, but `until` was never met",
        ),
        (hold_for(9, vec![received("consumer/1", 2)]), not_received),
        (hold_for(9, vec![received("consumer/2", 1)]), not_received),
        (hold_for(9, lock_wait("consumer/1", "consumer/2", 2)), not_received),
        (hold_for(9, lock_wait("consumer/2", "consumer/1", 1)), not_received),
        ([hold_for(9, Vec::new()), redelivery()].concat(), not_received),
    ] {
        assert_unconfirmed(&judge(events), reason);
    }
}

/// The receipt quotes what the runner saw of the other process, whichever event that had.
#[test]
fn stall_ends_when_another_process_is_at_work() {
    let report = judge_fault(stall_until(StallEnd::AnotherAtWork), hold_for(9, Vec::new()), None);
    assert_passes(&report);
    assert!(report.faults[0].receipt.contains("for 9 ms; then: "), "{}", report.faults[0].receipt);
}

#[test]
fn stall_must_last_its_percentage_of_the_ack_timeout() {
    let judge = |held_ms, ack_timeout_ms| {
        let spec = stall_until(StallEnd::PercentOfAckTimeout(60));
        judge_fault(spec, hold_for(held_ms, Vec::new()), ack_timeout_ms)
    };
    let report = judge(600, Some(1000));
    assert_passes(&report);
    assert!(report.faults[0].receipt.ends_with("60% of 1000 ms"), "{}", report.faults[0].receipt);
    assert_unconfirmed(&judge(599, Some(1000)), "less than 60% of 1000 ms");
    assert_unconfirmed(&judge(600, None), "no ack timeout");
}

#[test]
fn timed_stall_must_last_and_its_handler_must_not_continue() {
    let judge = |events| judge_fault(stall_until(StallEnd::AfterMs(600)), events, None);
    assert_passes(&judge(hold_for(600, vec![received("consumer/2", 1)])));
    assert_unconfirmed(&judge(hold_for(599, Vec::new())), "less than 600 ms");
    let report = judge(hold_for(600, vec![failpoint_hit("consumer/1", Failpoint::AckReturned, 2)]));
    assert_unconfirmed(&report, "but continued to ack_returned of e-0002");
}

#[test]
fn frozen_process_must_be_seen_to_stop_and_to_resume() {
    let judge = |events| {
        let until = StallEnd::ReceivedElsewhere;
        let spec = FreezeSpec { id: String::from("stall"), when: kill_spec().when, until };
        judge_fault(FaultSpec::Freeze(spec), events, None)
    };
    let frozen = |process_name: &str, stopped: bool| {
        let proof = String::from("process states: 7 T");
        fault_step("stall", FaultStage::Frozen { process: process(process_name), proof, stopped })
    };
    let resumed = |verified: bool| {
        fault_step(
            "stall",
            FaultStage::Healed { proof: String::from("process states: 7 S"), verified },
        )
    };
    let freeze_events = |freeze: Option<Event>, resume: Option<Event>| {
        let mut during = Vec::from_iter(freeze);
        during.push(received("consumer/2", 2));
        let mut events = hold_for(9, during);
        events.extend(resume);
        events
    };
    let report = judge(freeze_events(Some(frozen("consumer/1", true)), Some(resumed(true))));
    assert_passes(&report);
    assert_eq!(report.faults[0].kind, "freeze");
    let receipt = &report.faults[0].receipt;
    assert!(receipt.ends_with("until consumer/2 received it; process states: 7 T"), "{receipt}");
    for (freeze, reason) in [
        (None, "consumer/1 was not frozen"),
        (Some(frozen("consumer/2", true)), "consumer/1 was not frozen"),
        (Some(frozen("consumer/1", false)), "consumer/1 did not stop"),
    ] {
        assert_unconfirmed(&judge(freeze_events(freeze, Some(resumed(true)))), reason);
    }
    let mut frozen_early = vec![frozen("consumer/1", true)];
    frozen_early.extend(freeze_events(None, Some(resumed(true))));
    assert_unconfirmed(&judge(frozen_early), "was frozen before it received the event");
    for resume in [None, Some(resumed(false))] {
        let report = judge(freeze_events(Some(frozen("consumer/1", true)), resume));
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::HealNotVerified), "stall");
    }
}

#[test]
fn withheld_topic_must_be_absent_until_it_is_healed() {
    let judge = |heal_in: Option<&str>, events| {
        let spec = WithholdSpec {
            id: String::from("f"),
            piece: WithheldResource::DeadLetterTopic,
            heal_in: heal_in.map(str::to_owned),
        };
        judge_fault(FaultSpec::Withhold(spec), events, None)
    };
    let topic_exists = || {
        let proof = String::from("it has a leader");
        fault_step("f", FaultStage::Withheld { piece: String::new(), proof, absent: false })
    };
    let report = judge(None, vec![dlq_withheld("f")]);
    assert_passes(&report);
    assert_eq!(report.faults[0].healed, None);
    let report = judge(Some("later"), vec![dlq_withheld("f"), healed("f")]);
    assert_passes(&report);
    assert_eq!(report.faults[0].healed, Some(true));
    let report = judge(Some("later"), vec![dlq_withheld("f")]);
    let cause = Some(Cause::HealNotVerified);
    assert_outcome(&report, Outcome::Inconclusive, cause, "fault f was not confirmed healed");
    for (events, reason) in [
        (vec![], "the absence of the dead_letter_topic was not checked"),
        (vec![topic_exists()], "exists: it has a leader"),
        (vec![dlq_withheld("f"), topic_exists()], "exists: it has a leader"),
        (vec![dlq_withheld("other")], "was not checked"),
    ] {
        assert_unconfirmed(&judge(None, events), reason);
    }
}

#[test]
fn administrative_action_must_take_effect() {
    let judge = |events| {
        let spec = AdminSpec {
            id: String::from("trim"),
            action: AdminAction::UnloadAndTrim,
            topic: TopicRole::DeadLetter,
            after: String::from("dead"),
        };
        judge_fault(FaultSpec::Admin(spec), events, None)
    };
    let report = judge(vec![admin_action("trim")]);
    assert_passes(&report);
    assert_eq!(report.faults[0].trigger, "after phase dead");
    assert_unconfirmed(&judge(vec![]), "was never run");
    let refusal = FaultStage::Administered {
        action: String::new(),
        answer: String::from("409"),
        took_effect: false,
    };
    assert_unconfirmed(&judge(vec![fault_step("trim", refusal)]), "had no effect: 409");
}
