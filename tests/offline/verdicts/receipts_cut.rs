//! Tests the receipt of a network fault (`cut`): it must affect a connection while a worker still
//! has work, and it must be healed.

use ackproof::internals::{
    Bandwidth, CutSpec, CutTrigger, DurationSpec, Event, Failpoint, FaultSpec, FaultStage,
    NetworkFault, Role, ServerRole,
};
use ackproof::{Cause, CellReport, Outcome};

use super::receipts::{judge_fault, phase_trigger};
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::kill_spec;

fn refusal_spec() -> CutSpec {
    CutSpec {
        id: String::from("f"),
        link: ServerRole::Broker,
        how: NetworkFault::Refused,
        begins: CutTrigger::InPhase(String::from("flow")),
        lasts: DurationSpec::Ms(50),
    }
}

fn judge_refusal(events: Vec<Event>) -> CellReport {
    judge_fault(FaultSpec::Cut(refusal_spec()), events, None)
}

fn disrupted(connections: u64) -> Event {
    fault_step("f", FaultStage::Cut { connections, lasted_ms: 50 })
}

#[test]
fn network_fault_must_affect_a_connection() {
    let report = judge_refusal(vec![phase_trigger(), disrupted(2), healed("f")]);
    assert_passes(&report);
    let receipt = "2 connections to the broker refused for 50 ms, while phase flow was in progress";
    assert_eq!(report.faults[0].receipt, receipt);
    assert_eq!(report.faults[0].trigger, "in phase flow");
    for (events, reason) in [
        (vec![healed("f")], "did not reach its midpoint"),
        (vec![phase_trigger(), healed("f")], "no network fault was injected"),
        (
            vec![phase_trigger(), disrupted(0), healed("f")],
            "no connection to the broker was affected",
        ),
    ] {
        assert_unconfirmed(&judge_refusal(events), reason);
    }
}

#[test]
fn running_worker_must_have_work_left() {
    let is_confirmed = |work: Option<Event>| {
        let mut events = vec![started("consumer/9", Role::Consumer), phase_trigger(), disrupted(2)];
        events.extend(work);
        events.push(healed("f"));
        judge_refusal(events).faults[0].landed
    };
    assert!(!is_confirmed(None));
    assert!(is_confirmed(Some(received("consumer/9", 2))));
}

#[test]
fn network_fault_that_never_healed_is_inconclusive() {
    let report = judge_refusal(vec![phase_trigger(), disrupted(2)]);
    let cause = Some(Cause::HealNotVerified);
    assert_outcome(&report, Outcome::Inconclusive, cause, "f was not confirmed healed");
}

#[test]
fn throttling_is_confirmed_only_by_a_throttling_record() {
    let judge = |disruption: Event| {
        let mut spec = refusal_spec();
        spec.how = NetworkFault::Slow(Bandwidth { bytes_per_s: 1000, piece_bytes: 10 });
        judge_fault(FaultSpec::Cut(spec), vec![phase_trigger(), disruption, healed("f")], None)
    };
    let report =
        judge(fault_step("f", FaultStage::Slowed { connections: 1, bytes: 40, lasted_ms: 50 }));
    assert_passes(&report);
    let receipt = "1 connection to the broker throttled (40 bytes forwarded, at most 10 per write \
                   and 1000 per second) for 50 ms, while phase flow was in progress";
    assert_eq!(report.faults[0].receipt, receipt);
    assert_unconfirmed(&judge(disrupted(1)), "no network fault was injected");
}

#[test]
fn network_fault_can_start_at_a_failpoint() {
    let mut spec = refusal_spec();
    spec.begins = CutTrigger::At(kill_spec().when);
    let trigger = triggered("f", "consumer/1", Failpoint::BeforeAck, 2);
    let report = judge_fault(FaultSpec::Cut(spec), vec![trigger, disrupted(1), healed("f")], None);
    assert_passes(&report);
    assert!(report.faults[0].receipt.ends_with("while consumer/1 was handling e-0002"));
    assert_eq!(report.faults[0].trigger, "before_ack of event 2");
}
