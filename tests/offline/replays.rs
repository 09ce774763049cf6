//! Tests the scenarios in `suites/reports`, which model upstream bug reports, without a broker.
//! Each bug has two synthetic histories. The scenario's checks must pass on the fixed one and
//! fail on the buggy one.

mod kafka;
mod pulsar;

use std::collections::BTreeSet;
use std::path::Path;

use crate::golden_file::assert_golden;
use crate::history_builder::{HistoryBuilder, confirmed, default_scope, effect, planned, poison};
use ackproof::internals::{
    CheckSpec, Event, FindingResult, History, PhaseEndCondition, ResourcePresence, Role, Scenario,
    Scope,
};
use ackproof::{LoadedFiles, load};

const CONSUMER: &str = "consumer/1";
/// The next process of the same worker.
const RESTARTED: &str = "consumer/2";
// Two consumers that run concurrently.
const FIRST: &str = "consumer-1/1";
const SECOND: &str = "consumer-2/1";

/// The histories of one upstream bug, with and without its fix.
pub struct BugReplay {
    /// The id of the bug report, such as `b01`.
    pub report: &'static str,
    /// The check that must fail on the buggy history.
    pub failing_check: &'static str,
    pub fixed: HistoryBuilder,
    pub buggy: HistoryBuilder,
}

fn replays() -> Vec<BugReplay> {
    pulsar::replays().into_iter().chain(kafka::replays()).collect()
}

fn load_suites() -> LoadedFiles {
    load(&["suites"])
}

fn scenarios_of_report<'a>(suites: &'a LoadedFiles, report: &str) -> Vec<&'a Scenario> {
    let belongs_to_report = |id: &str| id == report || id.starts_with(&format!("{report}-"));
    suites
        .scenarios()
        .filter(|(suite, _, _)| suite.file.property.value == "reports")
        .map(|(_, _, scenario)| scenario)
        .filter(|scenario| belongs_to_report(&scenario.id.value))
        .collect()
}

/// Plans events 1 to `count`. Those in `poisoned` are poison messages.
fn workload(count: u32, poisoned: &[u32]) -> HistoryBuilder {
    let plan = |n| if poisoned.contains(&n) { poison(n) } else { planned(n) };
    HistoryBuilder::new().extend((1..=count).map(plan))
}

fn published_at(count: u32, poisoned: &[u32], position_of: fn(u32) -> String) -> HistoryBuilder {
    workload(count, poisoned).extend((1..=count).map(|n| confirmed(n, &position_of(n))))
}

/// The final audit table: the worker and the event of each effect, in commit order.
fn effects(rows: &[(&str, u32)]) -> Vec<Event> {
    (1..).zip(rows).map(|(seq, (worker, n))| effect(seq, worker, *n)).collect()
}

fn borrowed(messages: &[(u32, String)]) -> Vec<(u32, &str)> {
    messages.iter().map(|(n, position)| (*n, position.as_str())).collect()
}

/// The scope that the planner would give the scenario, for a client that supports all its needs.
fn scope(scenario: &Scenario) -> Scope {
    let topology = &scenario.topology;
    let has_redriver = scenario.workers.values().any(|spec| spec.value.role == Role::Redriver);
    let dlq = topology.dead_letter.as_ref();
    let has_dlq_subscription = dlq.is_some_and(|dlq| dlq.subscription == ResourcePresence::Created);
    let end = scenario.phases.last().map(|phase| &phase.value.until);
    Scope {
        destinations: topology.destinations.keys().cloned().collect(),
        redriver: (has_redriver || has_dlq_subscription).then(|| String::from("redriver")),
        ack_timeout_ms: Some(1000),
        drained: matches!(end, Some(PhaseEndCondition::Drained | PhaseEndCondition::Redriven)),
        faults: scenario.faults.iter().map(|fault| fault.value.clone()).collect(),
        delivery_cap: scenario.limits.deliveries,
        ..default_scope()
    }
}

/// The name, result and `observed` text of each check that the scenario itself lists.
fn judge(scenario: &Scenario, history: &History) -> Vec<(&'static str, FindingResult, String)> {
    let scope = scope(scenario);
    let examine = |check: &CheckSpec| {
        let finding = check.examine(history, &scope);
        (check.name(), finding.result, finding.observed)
    };
    // The histories have no traffic, from which `exercised` could confirm a feature.
    let checks = scenario.checks.iter().map(|check| &check.value);
    checks.filter(|check| check.name() != "exercised").map(examine).collect()
}

#[test]
fn checks_pass_on_the_fixed_history_and_fail_on_the_buggy_one() {
    let suites = load_suites();
    let mut problems = Vec::new();
    for replay in replays() {
        let report = replay.report;
        let scenarios = scenarios_of_report(&suites, report);
        if scenarios.is_empty() {
            problems.push(format!("{report}: no scenario in suites/reports"));
        }
        for scenario in scenarios {
            for (check, result, observed) in judge(scenario, &replay.fixed.build()) {
                if result != FindingResult::Holds {
                    problems.push(format!("{report} fixed: {check} is {result:?}: {observed}"));
                }
            }
            let findings = judge(scenario, &replay.buggy.build());
            let expected = replay.failing_check;
            let is_caught = findings
                .iter()
                .any(|(check, result, _)| *check == expected && *result == FindingResult::Violated);
            if !is_caught {
                problems.push(format!("{report} buggy: {expected} does not fail: {findings:?}"));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn every_bug_report_scenario_has_histories() {
    let suites = load_suites();
    let covered: BTreeSet<&str> = replays().iter().map(|replay| replay.report).collect();
    for (suite, _, scenario) in suites.scenarios() {
        if suite.file.property.value == "reports" {
            let id = &scenario.id.value;
            let report = id.split('-').next().unwrap_or_default();
            assert!(covered.contains(report), "{id} has no histories");
        }
    }
}

/// The stored files can be read and judged without this code. `UPDATE_GOLDEN=1` rewrites them.
#[test]
fn stored_histories_match_the_generated_ones() {
    let fixtures_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/testdata/replays");
    for replay in replays() {
        for (name, history) in [("fixed", &replay.fixed), ("buggy", &replay.buggy)] {
            let path = fixtures_dir.join(replay.report).join(format!("{name}.ndjson"));
            assert_golden(path, &history.ndjson());
        }
    }
}
