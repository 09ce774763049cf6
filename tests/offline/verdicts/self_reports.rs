//! Tests that a worker's report invalidates the evidence if it contradicts the workload, the
//! broker's log or the worker's other reports.

use ackproof::internals::{
    CallOutcome, Event, Failpoint, FailpointHit, Operation, RepeatPayload, RepeatPublish, Role,
    TopicRole,
};
use ackproof::{Cause, CellReport, Outcome};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

/// The consumer reports that it received event 1 with this payload hash, at this position.
fn reported_delivery(fingerprint: &str, position: &str) -> Event {
    let Event::ClaimAt(mut hit) = received("consumer/2", 1) else { unreachable!() };
    hit.fingerprint = Some(fingerprint.to_owned());
    hit.position = Some(position.parse().expect("a position"));
    Event::ClaimAt(hit)
}

fn fingerprint_of(ordinal: u32) -> String {
    let Event::Planned(event) = planned(ordinal) else { unreachable!() };
    event.payload_sha256
}

/// Event 1 with its real payload. The broker has it at `orders/0@0`.
fn reported_at(position: &str) -> Event {
    reported_delivery(&fingerprint_of(1), position)
}

fn judge_with_appended(events: Vec<Event>) -> CellReport {
    judge_cell(|fixture| fixture.edit_history(SUBJECT, |history| history.extend(events)))
}

#[track_caller]
fn assert_inconsistent(reason: &str, event: Event) {
    assert_inconclusive_with(Cause::RunnerError, reason, event);
}

#[test]
fn report_that_agrees_with_the_workload_and_the_log_is_accepted() {
    assert_passes(&judge_with_appended(vec![reported_at("orders/0@0")]));
}

#[test]
fn payload_that_was_never_published_is_inconsistent() {
    let wrong_payload = || reported_delivery(&fingerprint_of(2), "orders/0@0");
    let reason = "a payload that was never published";
    assert_inconsistent(reason, wrong_payload());
    let judge_with_repeat = |event, payload| {
        judge_cell(|fixture| {
            fixture.unit_mut(SUBJECT).workload.again.push(RepeatPublish {
                event,
                payload,
                key: None,
            });
            fixture.edit_history(SUBJECT, |history| history.and(wrong_payload()));
        })
    };
    // A repeated publish may have another payload, and be trimmed before the runner reads it.
    assert_passes(&judge_with_repeat(1, RepeatPayload::Other));
    // A repeat of another event, or with the same payload, explains nothing.
    for (ordinal, payload) in [(2, RepeatPayload::Other), (1, RepeatPayload::Same)] {
        let report = judge_with_repeat(ordinal, payload);
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::RunnerError), reason);
    }
}

#[test]
fn position_that_contradicts_the_log_is_inconsistent() {
    assert_inconsistent("where the broker has e-0002", reported_at("orders/0@1"));
    assert_inconsistent("has no such message", reported_at("orders/0@9"));
    assert_inconsistent("has no such message", reported_at("nowhere/9@99"));
    // After a publish with an unknown outcome, the event can be at any position.
    let unknown = || publish_result(1, CallOutcome::Unknown, None);
    assert_passes(&judge_with_appended(vec![unknown(), reported_at("orders/0@9")]));
    // An acknowledged retry does not reveal what became of the first attempt.
    let retry = publish_result(1, CallOutcome::Ok, Some("orders/0@0"));
    assert_passes(&judge_with_appended(vec![unknown(), retry, reported_at("orders/0@9")]));
}

/// Producer acknowledgments alone do not prove that the log has no other copy.
#[test]
fn any_position_is_accepted_if_the_log_was_not_read_to_its_end() {
    let is_end_of_read =
        |event: &Event| matches!(event, Event::LogRead { topic: TopicRole::Source, .. });
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| {
            history.without(is_end_of_read).and(reported_at("orders/0@9"))
        });
    });
    assert_ne!(report.cause, Some(Cause::RunnerError), "{}", report.reason);
}

#[test]
fn call_result_needs_a_reported_delivery() {
    let ack_of = |delivery| {
        let ack = call_result("consumer/2", Operation::Ack, 2, CallOutcome::Ok, None);
        let Event::ClaimResult(mut result) = ack else { unreachable!() };
        result.delivery = Some(delivery);
        Event::ClaimResult(result)
    };
    assert_inconsistent("a result for unreported delivery 2 of e-0002", ack_of(2));
    assert_passes(&judge_with_appended(vec![ack_of(1)]));
    // A redriver receives dead letters, so its reports concern another topic.
    let Event::ClaimAt(hit) = reported_delivery("other", "letters/0@7") else { unreachable!() };
    let hit = FailpointHit { process: process("redriver/1"), point: Failpoint::Received, ..hit };
    let report =
        judge_with_appended(vec![started("redriver/1", Role::Redriver), Event::ClaimAt(hit)]);
    assert_ne!(report.cause, Some(Cause::RunnerError), "{}", report.reason);
}

/// A worker could report that it is held and silently carry on. The audit table exposes that.
#[test]
fn effect_needs_a_reported_delivery() {
    let reason = "an effect for e-0001 without a reported delivery";
    assert_inconsistent(reason, effect(9, "consumer/2", 1));
}

/// `repeats` lists the events that the workload publishes again, for which the history has no
/// further results. Without repeats, the only result for event 2 is removed instead.
fn judge_producer(spec_json: &str, repeats: &[u32], stop_signal: Option<i32>) -> CellReport {
    let is_removed = |event: &Event| match event {
        Event::ClaimResult(result) => repeats.is_empty() && result.event == event_id(2),
        _ => false,
    };
    let set_stop_signal = |event: &mut Event| {
        if let Event::WorkerExited { process, signalled_by_us, .. } = event
            && process.belongs_to("producer")
        {
            *signalled_by_us = stop_signal;
        }
    };
    judge_cell(|fixture| {
        let spec = serde_json::from_str(spec_json).expect("a producer");
        let unit = fixture.unit_mut(SUBJECT);
        unit.workers.insert(String::from("producer"), spec);
        for &event in repeats {
            let repeat = RepeatPublish { event, payload: RepeatPayload::Same, key: None };
            unit.workload.again.push(repeat);
        }
        fixture.edit_history(SUBJECT, |history| history.without(is_removed).edit(set_stop_signal));
    })
}

#[test]
fn producer_that_finished_must_report_a_result_for_each_message() {
    let publishes_all = r#"{"role": "producer"}"#;
    let publishes_repeats = r#"{"role": "producer", "publishes": "again"}"#;
    let publishes_event_1 = r#"{"role": "producer", "publishes": {"events": [1]}}"#;
    let reason =
        "inconsistent report from producer/1: it finished without a publish result for e-0002";
    for report in [
        judge_producer(publishes_all, &[], None),
        judge_producer(publishes_all, &[2], None),
        judge_producer(publishes_repeats, &[2, 2], None),
    ] {
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::RunnerError), reason);
    }
    assert_passes(&judge_producer(publishes_event_1, &[], None));
    // Its one result for event 2 is that of the repeat.
    assert_passes(&judge_producer(publishes_repeats, &[2], None));
    // It was stopped before it reached event 2.
    assert_passes(&judge_producer(publishes_all, &[], Some(15)));
}
