//! Tests the receipt of a `restart` in a Pulsar cluster: the cluster must name the nodes, each must
//! go down and come back, and the other nodes must notice.

use ackproof::internals::{ContainerState, Event, FaultStage, ServerKind};
use ackproof::{Cause, CellReport, Outcome};
use serde_json::json;

use super::receipts::{judge_fault, phase_trigger};
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::running_container;

/// The number of bookie 1 in a history.
const FIRST_BOOKIE: u32 = 2;

fn judge_two_bookies(how: &str, events: Vec<Event>) -> CellReport {
    let fault = json!({"restart": {
        "id": "f", "target": "bookie", "count": 2, "how": how, "in_phase": "flow",
        "down_for": "50 ms",
    }});
    judge_fault(serde_json::from_value(fault).unwrap(), events, None)
}

fn running(node: u32) -> ContainerState {
    ContainerState { node: Some(node), ..running_container(ServerKind::Pulsar) }
}

fn observed(answer: &str, took_effect: bool) -> Event {
    let answer = answer.to_owned();
    fault_step("f", FaultStage::Administered { action: String::new(), answer, took_effect })
}

fn down(then: ContainerState) -> Event {
    fault_step("f", FaultStage::ServerDown { before: running(then.node.unwrap()), then })
}

fn killed(node: u32) -> Event {
    down(ContainerState { running: false, exit_code: Some(137), ..running(node) })
}

fn back(now: ContainerState, answered: bool) -> Event {
    let probe_result = String::from("a response");
    fault_step("f", FaultStage::ServerBack { now, down_ms: 60, probe_result, answered })
}

fn restarted(node: u32) -> ContainerState {
    ContainerState { started_at: String::from("later"), ..running(node) }
}

fn two_bookies_killed() -> Vec<Event> {
    vec![
        phase_trigger(),
        observed("ledger 7 was on both", true),
        killed(FIRST_BOOKIE),
        killed(FIRST_BOOKIE + 1),
        observed("ZooKeeper dropped both", true),
        back(restarted(FIRST_BOOKIE), false),
        back(restarted(FIRST_BOOKIE + 1), false),
        healed("f"),
    ]
}

#[test]
fn the_receipt_has_each_node_between_the_states_of_the_cluster() {
    let report = judge_two_bookies("killed", two_bookies_killed());
    assert_passes(&report);
    assert_eq!(report.faults[0].target, "bookie");
    assert_eq!(
        report.faults[0].receipt,
        "ledger 7 was on both; bookie 1 was killed and was down for 60 ms; bookie 2 was killed and \
         was down for 60 ms; ZooKeeper dropped both, while phase flow was in progress"
    );
}

#[test]
fn a_loss_is_not_confirmed_without_any_part_of_its_evidence() {
    let second = FIRST_BOOKIE + 1;
    for (index, replacement, reason) in [
        (1, None, "the topic's nodes were not read"),
        (3, None, "1 of 2 nodes were taken down"),
        (3, Some(down(running(second))), "bookie 2 kept running"),
        (4, None, "the cluster's reaction was not read"),
        (4, Some(observed("ZooKeeper still lists them", false)), "ZooKeeper still lists them"),
        (6, None, "bookie 2 was not brought back up"),
        (6, Some(back(restarted(second), true)), "bookie 2 responded"),
        (6, Some(back(running(second), false)), "bookie 2 did not restart"),
    ] {
        let mut events = two_bookies_killed();
        events.splice(index..=index, replacement);
        let report = judge_two_bookies("killed", events);
        assert_outcome(&report, Outcome::Inconclusive, Some(Cause::FaultNotLanded), reason);
    }
}

#[test]
fn an_isolated_node_keeps_running() {
    let mut events = two_bookies_killed();
    let report = judge_two_bookies("isolated", events.clone());
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::FaultNotLanded), "being isolated");
    for (offset, node) in [FIRST_BOOKIE, FIRST_BOOKIE + 1].into_iter().enumerate() {
        events[2 + offset] = down(running(node));
        events[5 + offset] = back(running(node), false);
    }
    assert_passes(&judge_two_bookies("isolated", events));
}
