//! Tests which runs of a conformance profile earn `success`, on plans of the shipped suites.

use serde_json::json;

use super::*;
use crate::evidence::source::HistorySource;
use crate::names::BrokerKind;
use crate::plan::conformance::tests::{plan, request};
use crate::plan::external::{BrokerSettings, restrict};
use crate::plan::fingerprint::Fingerprints;
use crate::plan::{Plan, Request};
use crate::reports::conformance::coverage::Coverage;
use crate::reports::conformance::file::comparison_table;
use crate::reports::conformance::standings::{Assessment, Standing, Standings};
use crate::reports::conformance::{Conformance, Implementation};
use crate::suite::definition::manifest::MissingCapability;
use crate::verdict::{self, REVISION, RunRecord, ServerRun};

const MANDATORY: &str = "at-least-once/ack-lost";
const OPTIONAL: &str = "share-groups/lock-expires";
/// The reference of a manifest's `lacks` entry, and that of any other gap.
const SOURCE: &str = "https://example.org";
const MANUAL: &str = "docs/running/images.md";

/// A report in which every supported cell passed.
pub(crate) fn passing_report(plan: &Plan) -> RunReport {
    let run: RunRecord = serde_json::from_value(json!({
        "version": 3, "id": "run", "started": "2026-01-01T00:00:00Z", "ackproof": "0.1.0",
        "command": ["ackproof", "run"], "duration_ms": 0, "cancelled": false, "strict": false,
        "host": {"os": "", "kernel": "", "cpus": 1, "memory_mb": 1, "engine": ""},
        "servers": [], "plan_sha256": "", "units": {},
    }))
    .unwrap();
    let source = HistorySource::Memory(&BTreeMap::new());
    let mut report = verdict::judge(verdict::RunEvidence { plan, run: &run, source }, "");
    for cell in report.cells.iter_mut().filter(|cell| cell.unsupported.is_none()) {
        cell.outcome = Outcome::Pass;
    }
    report
}

pub(crate) fn file_of(plan: &Plan, report: &RunReport) -> Conformance {
    let implementation: Implementation = serde_json::from_value(json!({
        "organization": "a", "project": "b", "url": "https://c", "version": "1", "contact": "d",
    }))
    .unwrap();
    Conformance::from_report(report, &[plan], "", REVISION, implementation)
}

/// The result of the plan's only client or broker, after an edit of its passing report.
fn result_after(plan: &Plan, edit: impl FnOnce(&mut RunReport)) -> ProfileResult {
    let mut report = passing_report(plan);
    edit(&mut report);
    let coverage = Coverage::measure(&report, Some(&Fingerprints::from_plans([plan])), REVISION);
    let mut results = judge(&report, &coverage.unofficial, REVISION);
    assert_eq!(results.len(), 1);
    results.pop_first().unwrap().1
}

fn cell_mut<'a>(report: &'a mut RunReport, scenario: &str) -> &'a mut CellReport {
    report.cells.iter_mut().find(|cell| cell.scenario == scenario).unwrap()
}

fn result_with_gap(plan: &Plan, scenario: &str, capability: &str, url: &str) -> ProfileResult {
    result_after(plan, |report| {
        let cell = cell_mut(report, scenario);
        cell.outcome = Outcome::Unsupported;
        cell.unsupported = Some(MissingCapability {
            capability: capability.to_owned(),
            reason: "an example".to_owned(),
            url: url.to_owned(),
        });
    })
}

#[test]
fn only_a_lacks_entry_makes_a_feature_absent() {
    for is_declared in [true, false] {
        let mut request = request("kafka.client", &["java"]);
        for client in request.manifests.iter_mut().flat_map(|one| one.clients.values_mut()) {
            client.capabilities.retain(|name| name != "transactions");
            client.lacks.extend(is_declared.then(|| MissingCapability {
                capability: "transactions".to_owned(),
                reason: "an example".to_owned(),
                url: SOURCE.to_owned(),
            }));
        }
        let plan = plan(&request);
        let result = result_after(&plan, |_| {});
        let standings = standings_after(&plan, |_| {});
        let expected = if is_declared {
            (LevelResult::Success, Standing::Absent)
        } else {
            (LevelResult::Partial, Standing::Untested)
        };
        assert_eq!((result.result, standings.features["transactions"]), expected);
        assert_eq!(result.unsupported_features.contains_key("transactions"), is_declared);
        assert_eq!(result.untested_features.contains_key("transactions"), !is_declared);
        assert_eq!(standings.features["max_poll_interval"], Standing::Passed);
    }
}

#[test]
fn a_client_may_lack_only_a_feature_of_the_official_scenario() {
    let plan = plan(&request("kafka.client", &["java"]));
    for (scenario, capability, url, expected) in [
        (OPTIONAL, "share_groups", SOURCE, LevelResult::Success),
        // The broker is too old, which says nothing about the client.
        (OPTIONAL, "share_groups", MANUAL, LevelResult::Partial),
        (OPTIONAL, "transactions", SOURCE, LevelResult::Partial),
        (OPTIONAL, "broker control", MANUAL, LevelResult::Partial),
        (MANDATORY, "share_groups", SOURCE, LevelResult::Partial),
        (MANDATORY, "manual_commit", SOURCE, LevelResult::Partial),
    ] {
        let result = result_with_gap(&plan, scenario, capability, url);
        assert_eq!(result.result, expected, "{scenario} without {capability}");
        assert_eq!(result.unsupported_features.contains_key(capability), url == SOURCE);
    }
}

#[test]
fn a_profile_has_one_result_and_no_clause_of_the_application() {
    let plan = plan(&request("kafka.client", &["java"]));
    let mut report = passing_report(&plan);
    cell_mut(&mut report, OPTIONAL).outcome = Outcome::Inconclusive;
    cell_mut(&mut report, MANDATORY).outcome = Outcome::Known;
    let file = file_of(&plan, &report);
    assert!(file.levels.values().all(|level| level.result.is_none()));
    assert!(file.durability.is_empty());
    assert!(file.clauses.contains("SUB-1") && !file.clauses.contains("ACK-4"));
    let table = comparison_table(&[file]);
    assert!(table.contains("| clause SUB-1 |") && !table.contains("clause ACK-4"), "{table}");
    assert!(table.contains(&format!("| {OPTIONAL} | inconclusive |")), "{table}");
    assert!(table.contains(&format!("| {MANDATORY} | known |")), "{table}");
}

#[test]
fn an_incomplete_run_is_partial_and_a_failure_is_a_failure() {
    let plan = plan(&request("kafka.client", &["java"]));
    let edits: [fn(&mut RunReport); 5] = [
        |report| report.run.command.push("--filter=all()".to_owned()),
        |report| report.run.cancelled = true,
        |report| report.cells.retain(|cell| cell.scenario != OPTIONAL),
        |report| cell_mut(report, OPTIONAL).outcome = Outcome::Inconclusive,
        |report| cell_mut(report, OPTIONAL).outcome = Outcome::Known,
    ];
    for edit in edits {
        let result = result_after(&plan, edit);
        assert_eq!((result.result, result.partial.len()), (LevelResult::Partial, 1), "{result:?}");
    }
    let result = result_after(&plan, |report| cell_mut(report, OPTIONAL).outcome = Outcome::Fail);
    assert_eq!(result.result, LevelResult::Failure);
    assert!(!result.supported_features.contains("share_groups"));
}

#[test]
fn a_changed_scenario_is_missing() {
    let mut plan = plan(&request("kafka.client", &["java"]));
    let cell = plan.cells.iter().find(|cell| cell.scenario == OPTIONAL).unwrap();
    let subject = plan.units.iter_mut().find(|unit| unit.id == cell.subject).unwrap();
    subject.checks.pop();
    let result = result_after(&plan, |_| {});
    assert_eq!(result.result, LevelResult::Partial);
    assert_eq!(result.missing, BTreeSet::from([format!("{OPTIONAL}@kafka")]));
    assert!(!result.supported_features.contains("share_groups"));
}

#[test]
fn a_client_must_publish_its_own_messages() {
    let request = Request {
        producer: Some("rdkafka".to_owned()),
        publisher: request("all", &["rust"]).manifests.into_iter().next(),
        ..request("kafka.client", &["java"])
    };
    let result = result_after(&plan(&request), |_| {});
    assert_eq!(result.result, LevelResult::Partial);
    assert!(result.partial.iter().any(|reason| reason.contains("another library")));
}

#[test]
fn a_broker_may_be_unable_to_run_only_extended_scenarios() {
    let plan = plan(&request("kafka.broker", &["java", "rust"]));
    assert_eq!(result_after(&plan, |_| {}).result, LevelResult::Success);
    for control in ["broker control", "power control"] {
        let result = result_with_gap(&plan, "at-least-once/broker-killed", control, MANUAL);
        assert_eq!(result.result, LevelResult::Success);
        assert!(result.unsupported_features.is_empty(), "{result:?}");
        assert_eq!(result_with_gap(&plan, MANDATORY, control, MANUAL).result, LevelResult::Partial);
    }
}

#[test]
fn a_broker_is_partial_if_no_client_could_run_a_scenario() {
    let result = result_after(&plan(&request("kafka.broker", &["rust"])), |_| {});
    assert_eq!(result.result, LevelResult::Partial);
    assert!(result.missing.contains(&format!("{OPTIONAL}@kafka")));
    assert!(result.unsupported_features.is_empty());
}

#[test]
fn the_shards_of_two_products_do_not_add_up() {
    let result = result_after(&plan(&request("kafka.broker", &["java"])), |report| {
        for image in ["one", "other"] {
            report.run.servers.push(ServerRun {
                kind: ServerKind::Kafka,
                pin: report.cells[0].server_pin.clone(),
                image: image.to_owned(),
                digest: image.to_owned(),
                source: "local".to_owned(),
                boot_ms: 0,
            });
        }
    });
    assert_eq!(result.partial, ["the merged runs used different servers"]);
}

#[test]
fn the_counts_of_an_edited_file_do_not_overflow() {
    let result: ProfileResult = serde_json::from_value(json!({
        "result": "failure",
        "counts": {"passed": 2, "failed": usize::MAX, "skipped": 0, "unsupported": 0},
        "partial": [], "supported_features": [], "unsupported_features": {}, "missing": [],
        "unsupported": {},
    }))
    .unwrap();
    let cells = format_count(usize::MAX as u64, "cell");
    assert_eq!(result.summary(), format!("failure, 2 of {cells} passed"));
}

#[test]
fn a_feature_that_cannot_be_tested_on_a_cluster_is_listed() {
    let local = plan(&request("kafka.broker", &["java", "rust"]));
    let plan = restrict(local, "cluster.yaml", BrokerKind::Kafka, &BrokerSettings::default());
    let result = result_after(&plan, |_| {});
    assert!(result.untested_features.contains_key("share_group_dlq"), "{result:?}");
    assert!(!result.untested_features.contains_key("transactions"), "{result:?}");
    assert!(result.unsupported_features.is_empty(), "{result:?}");
}

fn standings_after(plan: &Plan, edit: impl FnOnce(&mut RunReport)) -> Standings {
    let mut report = passing_report(plan);
    edit(&mut report);
    let coverage = Coverage::measure(&report, Some(&Fingerprints::from_plans([plan])), REVISION);
    Assessment::of(&report, &coverage.unofficial, REVISION).standings()
}

#[test]
fn a_feature_and_a_clause_are_only_as_good_as_their_worst_cell() {
    let mut plan = plan(&request("kafka.broker", &["java", "rust"]));
    let cell = plan.cells.iter_mut().find(|cell| cell.scenario == OPTIONAL).unwrap();
    cell.clauses.push("SUB-1".to_owned());
    for (outcome, expected) in [
        (Outcome::Pass, Standing::Passed),
        (Outcome::Fail, Standing::Failed),
        (Outcome::Known, Standing::Failed),
        (Outcome::Inconclusive, Standing::Untested),
    ] {
        let standings =
            standings_after(&plan, |report| cell_mut(report, OPTIONAL).outcome = outcome);
        assert_eq!(standings.features["share_groups"], expected, "{outcome}");
        assert_eq!(standings.clauses["SUB-1"], expected, "{outcome}");
        assert_eq!(standings.features["transactions"], Standing::Passed);
    }
}

#[test]
fn a_feature_of_a_newer_broker_is_absent() {
    let overrides = vec!["kafka=4.3.1".to_owned()];
    let plan = plan(&Request { overrides, ..request("kafka.broker", &["java", "rust"]) });
    let standings = standings_after(&plan, |_| {});
    assert_eq!(standings.features["share_group_dlq"], Standing::Absent);
}

#[test]
fn a_filtered_run_names_what_it_has_left_out() {
    let plan = plan(&request("kafka.broker", &["java", "rust"]));
    let without_one =
        |report: &mut RunReport| report.cells.retain(|cell| cell.scenario != OPTIONAL);
    assert!(result_after(&plan, without_one).summary().ends_with(" passed, 1 scenario missing"));
    let standings = standings_after(&plan, without_one);
    assert_eq!(standings.features["share_groups"], Standing::Untested);
    assert_eq!(standings.features["transactions"], Standing::Passed);
    let only_one = |report: &mut RunReport| report.cells.retain(|cell| cell.scenario == MANDATORY);
    assert_eq!(standings_after(&plan, only_one).features["transactions"], Standing::Untested);
}

#[test]
fn a_feature_with_a_changed_scenario_has_not_passed() {
    let report = passing_report(&plan(&request("kafka.broker", &["java", "rust"])));
    let changed_cells = report.cells.iter().filter(|cell| cell.scenario == OPTIONAL);
    let unofficial = BTreeSet::from_iter(changed_cells.map(|cell| cell.id.clone()));
    let standings = Assessment::of(&report, &unofficial, REVISION).standings();
    assert_eq!(standings.features["share_groups"], Standing::Untested);
    assert_eq!(standings.features["transactions"], Standing::Passed);
}
