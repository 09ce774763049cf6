//! Tests the receipt of a `swap` fault, which upgrades a server on its existing data, and the
//! durations that are measured across the outage.

use std::collections::BTreeMap;

use ackproof::CellReport;
use ackproof::internals::{
    CallOutcome, ContainerState, DurationSpec, Event, Exit, FaultSpec, FaultStage, FrameSelector,
    FrameTrigger, Operation, Role, ServerKind, ServerRole, ServerUpgradePath, ShutdownMode,
    SwapSpec, UpgradeOutcome, UpgradeSide,
};

use super::receipts::phase_trigger;
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

/// The server reports its version.
fn version(version: &str) -> Event {
    fault_step("f", FaultStage::Attested { version: version.to_owned(), artifact: None })
}

fn restarted_container() -> ContainerState {
    ContainerState { started_at: String::from("later"), ..running_container(ServerKind::Kafka) }
}

fn exited_container(exit_code: i64) -> ContainerState {
    ContainerState { running: false, exit_code: Some(exit_code), ..restarted_container() }
}

fn server_down() -> Event {
    let before = running_container(ServerKind::Kafka);
    fault_step("f", FaultStage::ServerDown { before, then: exited_container(143) })
}

fn server_back(down_ms: u64) -> Event {
    let stage = FaultStage::ServerBack {
        now: restarted_container(),
        down_ms,
        probe_result: String::from("connection refused"),
        answered: false,
    };
    fault_step("f", stage)
}

fn data_rejected() -> Event {
    let stage = FaultStage::Refused {
        pin: String::from("4.3.1"),
        now: exited_container(1),
        error: String::from("unknown record version"),
    };
    fault_step("f", stage)
}

/// The start of a swap, until the old version is down.
fn shutdown_events() -> Vec<Event> {
    vec![phase_trigger(), version("4.1.2"), server_down()]
}

fn complete_swap(old_version: &str, new_version: &str) -> Vec<Event> {
    vec![
        phase_trigger(),
        version(old_version),
        server_down(),
        server_back(50),
        version(new_version),
        healed("f"),
    ]
}

/// Judges an upgrade from 4.1.2 to 4.3.1, which is expected to accept the data.
fn judge_upgrade(events: Vec<Event>) -> CellReport {
    judge_swap(None, UpgradeOutcome::TakesOver, events)
}

fn judge_swap(
    frame_trigger: Option<FrameTrigger>,
    expected: UpgradeOutcome,
    events: Vec<Event>,
) -> CellReport {
    let spec = FaultSpec::Swap(SwapSpec {
        id: String::from("f"),
        target: ServerRole::Broker,
        to: UpgradeSide::New,
        how: ShutdownMode::Stopped,
        in_phase: String::from("flow"),
        at: frame_trigger,
        down_for: DurationSpec::Ms(50),
        expects: None,
        then: Vec::new(),
    });
    let path = ServerUpgradePath {
        server: ServerKind::Kafka,
        from: String::from("4.1.2"),
        to: String::from("4.3.1"),
        forth: expected,
        back: UpgradeOutcome::TakesOver,
    };
    judge_cell(|fixture| {
        set_fault(fixture.unit_mut(SUBJECT), spec);
        fixture.unit_mut(SUBJECT).scope.path = Some(path);
        fixture.edit_history(SUBJECT, |history| {
            history.without(|event| matches!(event, Event::Fault(_))).extend(events)
        });
    })
}

#[test]
fn server_must_come_back_with_the_new_version() {
    let report = judge_upgrade(complete_swap("4.1.2", "4.3.1"));
    assert_passes(&report);
    let swap = &report.faults[0];
    assert_eq!((swap.kind.as_str(), swap.target.as_str()), ("swap", "broker"));
    let receipt = "4.1.2 exited with code 143 and restarted as 4.3.1 after 50 ms, on the same \
                   data, while phase flow was in progress";
    assert_eq!(swap.receipt, receipt);
    for (old_version, new_version, reason) in [
        ("4.3.1", "4.3.1", "the version did not change: the server restarted as 4.3.1"),
        ("4.1.2", "4.2.0", "4.1.2 restarted as 4.2.0, expected 4.3.1"),
    ] {
        assert_unconfirmed(&judge_upgrade(complete_swap(old_version, new_version)), reason);
    }
}

#[test]
fn receipt_mentions_data_that_was_dumped_and_restored() {
    let restored = fault_step("f", FaultStage::Restored { bytes: 4_096 });
    let mut events = shutdown_events();
    events.extend([server_back(50), restored, version("4.3.1"), healed("f")]);
    let report = judge_upgrade(events);
    assert_passes(&report);
    let receipt = &report.faults[0].receipt;
    assert!(
        receipt.contains("restarted as 4.3.1 after 50 ms, with its data restored, while"),
        "{receipt}"
    );
}

#[test]
fn incomplete_swap_is_not_confirmed() {
    let after_shutdown = |events: Vec<Event>| [shutdown_events(), events].concat();
    for (mut events, reason) in [
        (vec![], "did not reach its midpoint"),
        (vec![phase_trigger(), version("4.1.2")], "was not taken down"),
        (shutdown_events(), "was not brought back"),
        (after_shutdown(vec![server_back(50)]), "reported its version 1 time,"),
        (
            after_shutdown(vec![server_back(49), version("4.3.1")]),
            "was down for 49 ms, less than 50 ms",
        ),
    ] {
        events.push(healed("f"));
        assert_unconfirmed(&judge_upgrade(events), reason);
    }
}

#[test]
fn triggering_frame_must_be_held_until_the_server_is_down() {
    let frame_name = "ProduceResponse";
    let response = |times_forwarded: u32| {
        let stage = FaultStage::FrameInjected {
            process: process("producer/1"),
            frame: frame_name.to_owned(),
            id: Some(9),
            bytes: 80,
            events: vec![event_id(2)],
            passed: times_forwarded,
        };
        fault_step("f", stage)
    };
    let judge = |outage_events: Vec<Event>| {
        let frame_trigger = FrameTrigger {
            worker: String::from("producer"),
            frame: BTreeMap::from([(ServerKind::Kafka, frame_name.to_owned())]),
            which: FrameSelector::Event(2),
        };
        let mut events = vec![phase_trigger(), version("4.1.2")];
        events.extend(outage_events);
        events.extend([server_back(50), version("4.3.1"), healed("f")]);
        judge_swap(Some(frame_trigger), UpgradeOutcome::TakesOver, events)
    };
    assert_passes(&judge(vec![server_down(), response(0)]));
    for (events, reason) in [
        (vec![server_down()], "never triggered: no frame matched ProduceResponse of event 2"),
        (vec![response(0), server_down()], "was not held until the server was down"),
        (vec![server_down(), response(1)], "forwarded 1 time, expected 0"),
    ] {
        assert_unconfirmed(&judge(events), reason);
    }
}

#[test]
fn new_version_must_reject_the_data_exactly_if_that_is_expected() {
    let mut rejection = shutdown_events();
    rejection.extend([server_back(50), data_rejected()]);
    rejection.extend([server_back(90), version("4.1.2"), healed("f")]);

    let report = judge_swap(None, UpgradeOutcome::Refuses, rejection.clone());
    assert_passes(&report);
    let receipt = "4.3.1 rejected its data as expected, and 4.1.2 resumed on that data";
    assert!(report.faults[0].receipt.contains(receipt), "{}", report.faults[0].receipt);
    let report = judge_upgrade(rejection);
    assert_unconfirmed(&report, "4.3.1 rejected the data from 4.1.2: unknown record version");
    let report = judge_swap(None, UpgradeOutcome::Refuses, complete_swap("4.1.2", "4.3.1"));
    assert_unconfirmed(&report, "accepted the data from 4.1.2 but should have rejected it");
}

#[test]
fn outage_durations_are_the_longest_gaps_between_successes() {
    let acked_publish = || publish_result(1, CallOutcome::Ok, Some("orders/0@0"));
    let history = HistoryBuilder::new()
        .extend([planned(1), started("consumer/1", Role::Consumer), acked_publish()])
        .and(received("consumer/1", 1))
        .extend(shutdown_events())
        .wait_ms(300)
        // Delivered from the client's buffer.
        .extend([received("consumer/1", 1), server_back(50)])
        .wait_ms(700)
        .extend([version("4.3.1"), healed("f")])
        .wait_ms(40)
        .and(acked_publish())
        .wait_ms(10)
        .and(received("consumer/1", 1));
    let mut fixture = RunFixture::new();
    fixture.unit_histories.insert(SUBJECT.to_owned(), history);
    let durations = fixture.cell_report().ages;
    let is_near = |ms: Option<u64>, expected: u64| ms.is_some_and(|ms| ms.abs_diff(expected) < 20);
    assert!(is_near(durations.unconfirmed_ms, 1045), "{durations:?}");
    assert!(is_near(durations.undelivered_ms, 750), "{durations:?}");
    assert!(is_near(durations.recovery_ms, 40), "{durations:?}");
}

/// Everything is delivered before the outage, and the next producer starts long after it.
#[test]
fn idle_time_does_not_count_as_an_outage() {
    let acked_publish = |producer: &str, ordinal, position| {
        call_result(producer, Operation::Publish, ordinal, CallOutcome::Ok, Some(position))
    };
    let history = HistoryBuilder::new()
        .extend([planned(1), planned(2), started("consumer/1", Role::Consumer)])
        .and(started("producer/1", Role::Producer))
        .and(acked_publish("producer/1", 1, "orders/0@0"))
        .and(received("consumer/1", 1))
        .and(worker_exit("producer/1", Exit::Code(0), None))
        .extend(complete_swap("4.1.2", "4.3.1"))
        .wait_ms(5000)
        .and(started("later/1", Role::Producer))
        .wait_ms(20)
        .and(acked_publish("later/1", 2, "orders/0@1"))
        .wait_ms(10)
        .and(received("consumer/1", 2));
    let mut fixture = RunFixture::new();
    fixture.unit_histories.insert(SUBJECT.to_owned(), history);
    let durations = fixture.cell_report().ages;
    for ms in [durations.unconfirmed_ms, durations.undelivered_ms, durations.recovery_ms] {
        assert!(ms.is_none_or(|ms| ms < 1000), "{durations:?}");
    }
}
