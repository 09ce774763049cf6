//! Claims that cannot be: of other contents, of another place, of a delivery that never was.
//! A `World` in order comes in with one claim changed or added; the evidence must be invalid.
//! It must never let a worker's word stand beside a record of the runner that says otherwise.

use ackproof::evidence::event::Event;
use ackproof::names::{CallOutcome, Cause, Failpoint, Operation, Outcome, Role, TopicRole};
use ackproof::suite::workload::{RepeatPayload, RepeatPublish};

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

/// A claim of the consumer that it received event 1, with contents and place.
fn received_as(contents: &str, place: &str) -> Event {
    let Event::ClaimAt(mut at) = received("consumer/2", 1) else { unreachable!() };
    at.fingerprint = Some(contents.to_owned());
    at.position = Some(place.parse().expect("a position"));
    Event::ClaimAt(at)
}

fn contents(n: u32) -> String {
    let Event::Planned(planned) = planned(n) else { unreachable!() };
    planned.payload_sha256
}

fn impossible(reason: &str, event: Event) {
    with(Cause::RunnerError, reason, event);
}

#[test]
fn a_claim_that_agrees_with_workload_and_log_is_taken() {
    let right = received_as(&contents(1), "orders/0@0");
    let cell = cell(|world| world.tell(SUBJECT, |story| story.and(right.clone())));
    assert_outcome(&cell, Outcome::Pass, None, "");
}

#[test]
fn contents_that_nobody_published_are_no_claim() {
    impossible("a payload that was never published", received_as(&contents(2), "orders/0@0"));
    // The second publication may have other ones, and may be trimmed before anybody reads it.
    let published_again = |event, payload| {
        cell(|world| {
            world.unit(SUBJECT).workload.again.push(RepeatPublish { event, payload, key: None });
            world.tell(SUBJECT, |story| story.and(received_as(&contents(2), "orders/0@0")));
        })
    };
    assert_outcome(&published_again(1, RepeatPayload::Other), Outcome::Pass, None, "");
    // Nor does it excuse another event, or one whose second publication is the same.
    for cell in [published_again(2, RepeatPayload::Other), published_again(1, RepeatPayload::Same)]
    {
        let cause = Some(Cause::RunnerError);
        assert_outcome(&cell, Outcome::Inconclusive, cause, "a payload that was never published");
    }
}

#[test]
fn a_place_where_the_broker_has_something_else_is_no_claim() {
    impossible("where the broker has e-0002", received_as(&contents(1), "orders/0@1"));
    impossible("has no such message", received_as(&contents(1), "orders/0@9"));
    impossible("has no such message", received_as(&contents(1), "nowhere/9@99"));
    // Where a publication is unknown, the event may stand anywhere.
    let cell = cell(|world| {
        world.tell(SUBJECT, |story| {
            let lost = publish(1, CallOutcome::Unknown, None);
            story.and(lost).and(received_as(&contents(1), "orders/0@9"))
        });
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
    // What was confirmed when it was tried again says nothing of the first attempt.
    let cell = self::cell(|world| {
        world.tell(SUBJECT, |story| {
            let tried = [(CallOutcome::Unknown, None), (CallOutcome::Ok, Some("orders/0@0"))];
            let tried = tried.map(|(outcome, position)| publish(1, outcome, position));
            story.all(tried).and(received_as(&contents(1), "orders/0@9"))
        });
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
}

/// Confirmations alone do not say that there is nothing else.
#[test]
fn where_the_log_was_not_read_to_its_end_no_place_is_wrong() {
    let is_read = |event: &Event| matches!(event, Event::LogRead { topic: TopicRole::Source, .. });
    let cell = cell(|world| {
        world.tell(SUBJECT, |story| {
            story.without(is_read).and(received_as(&contents(1), "orders/0@9"))
        });
    });
    assert_ne!(cell.cause, Some(Cause::RunnerError), "{}", cell.reason);
}

#[test]
fn a_result_needs_a_delivery() {
    let acked = |delivery| {
        let ack = call("consumer/2", Operation::Ack, 2, CallOutcome::Ok, None);
        let Event::ClaimResult(mut result) = ack else { unreachable!() };
        result.delivery = Some(delivery);
        Event::ClaimResult(result)
    };
    impossible("a result for unreported delivery 2 of e-0002", acked(2));
    let known = cell(|world| world.tell(SUBJECT, |story| story.and(acked(1))));
    assert_outcome(&known, Outcome::Pass, None, "");
    // A redriver receives letters: its claims are about another topic.
    let redriver = cell(|world| {
        world.tell(SUBJECT, |story| {
            let Event::ClaimAt(at) = received_as("other", "letters/0@7") else { unreachable!() };
            let at = ackproof::evidence::event::FailpointHit {
                process: process("redriver/1"),
                point: Failpoint::Received,
                ..at
            };
            story.and(started("redriver/1", Role::Redriver)).and(Event::ClaimAt(at))
        });
    });
    assert_ne!(redriver.cause, Some(Cause::RunnerError), "{}", redriver.reason);
}

/// It says that it is held, works on, and keeps silent about it: the trail has what it did.
#[test]
fn an_effect_of_an_event_that_was_never_received_is_hidden_work() {
    impossible("an effect for e-0001 without a reported delivery", effect(9, "consumer/2", 1));
}

/// It would be a publication that nobody can account for.
#[test]
fn a_producer_that_came_to_its_end_has_a_word_on_each_of_its_messages() {
    let told = |spec: &str, again: &[u32], signalled_by_us: Option<i32>| {
        cell(|world| {
            let spec = serde_json::from_str(spec).expect("a producer");
            let unit = world.unit(SUBJECT);
            unit.workers.insert(String::from("producer"), spec);
            let copies = again.iter().map(|event| RepeatPublish {
                event: *event,
                payload: RepeatPayload::Same,
                key: None,
            });
            unit.workload.again.extend(copies);
            let second = |event: &Event| match event {
                Event::ClaimResult(result) => again.is_empty() && result.event == id(2),
                _ => false,
            };
            let stop = |event: &mut Event| {
                if let Event::WorkerExited { process, signalled_by_us: by, .. } = event
                    && process.belongs_to("producer")
                {
                    *by = signalled_by_us;
                }
            };
            world.tell(SUBJECT, |story| story.without(second).with(stop));
        })
    };
    let all = r#"{"role": "producer"}"#;
    let silent =
        [(all, &[][..]), (all, &[2]), (r#"{"role": "producer", "publishes": "again"}"#, &[2, 2])];
    for (spec, again) in silent {
        let reason =
            "inconsistent report from producer/1: it finished without a publish result for e-0002";
        let cause = Some(Cause::RunnerError);
        assert_outcome(&told(spec, again, None), Outcome::Inconclusive, cause, reason);
    }
    // Not its own; a second word for the second copy; or it was stopped before it came to that.
    let first = r#"{"role": "producer", "publishes": {"events": [1]}}"#;
    assert_outcome(&told(first, &[], None), Outcome::Pass, None, "");
    let copies = r#"{"role": "producer", "publishes": "again"}"#;
    assert_outcome(&told(copies, &[2], None), Outcome::Pass, None, "");
    assert_outcome(&told(all, &[], Some(15)), Outcome::Pass, None, "");
}
