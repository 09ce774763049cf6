//! Judges comparisons in which one recorded scenario stands for the old version of another.

use std::path::Path;

use super::{RECORDINGS, Recording};
use crate::checks::FindingResult;
use crate::evidence::History;
use crate::evidence::event::setting::UsedSetting;
use crate::evidence::event::{Event, Record};
use crate::evidence::source::HistorySource;
use crate::names::client_setting::ClientSetting;
use crate::names::client_software::Software;
use crate::names::identity::UnitId;
use crate::names::release::Release;
use crate::names::{Cause, Outcome};
use crate::plan::declared_clients::{DeclaredClient, DeclaredClients};
use crate::plan::trial::Trial;
use crate::plan::{Cell, Unit};
use crate::saved::Evidence;
use crate::verdict::{CellReport, RunEvidence, RunReport, judge};

/// The report of the scenario `new`, if the old version has fared as in the scenario `old`.
fn compare(recording: &str, [old, new]: [&str; 2], compares_findings: bool) -> CellReport {
    let recording = Recording::load(&Path::new(RECORDINGS).join(recording));
    let Evidence { mut plan, run, histories, root_hash } = recording.evidence;
    let trials =
        [(Trial::New, new), (Trial::NewAgain, new), (Trial::Old, old), (Trial::OldAgain, old)];
    let cells = trials.map(|(trial, name)| {
        let recorded = plan.cell_of_trial(Trial::New, name).expect("a recorded scenario");
        let mut cell = Cell { compares_findings, ..recorded.clone() };
        cell.move_to_trial(trial, new);
        cell
    });
    plan.cells = Vec::from(cells);
    let source = HistorySource::Memory(&histories);
    judge(RunEvidence { plan: &plan, run: &run, source }, &root_hash).cells.remove(0)
}

#[test]
fn a_failure_of_another_kind_or_table_is_a_regression() {
    for (scenarios, defect) in [
        (["http-pay-timeout", "missing-dlq"], "lost effects in the DLQ backlog"),
        (["http-pay-timeout", "redrive-killed-after-publish"], "extra effects in payments"),
    ] {
        let report = compare("pulsar-fresh-id", scenarios, true);
        assert_eq!(report.outcome, Outcome::Fail, "{}", report.reason);
        assert!(report.reason.contains(defect), "{}", report.reason);
    }
}

#[test]
fn the_same_failure_is_already_there() {
    let report = compare("kafka-swallow", ["commit-fails", "statement-fails-2"], true);
    assert_eq!(report.outcome, Outcome::Known, "{}", report.reason);
}

#[test]
fn a_risk_is_a_regression_unless_the_old_version_has_it() {
    let report = compare("kafka-stored-offsets", ["killed-after-commit", "malformed"], true);
    let expected = "only the new version has the risk `malformed`";
    assert_eq!((report.outcome, report.reason.as_str()), (Outcome::Fail, expected));
    let risk = report.findings.iter().find(|finding| finding.check == "risk.malformed");
    assert_eq!(risk.map(|finding| finding.result), Some(FindingResult::Violated));

    let report = compare("kafka-stored-offsets", ["malformed"; 2], true);
    assert_eq!(report.outcome, Outcome::Pass, "{}", report.reason);
}

#[test]
fn a_run_that_was_planned_to_compare_outcomes_keeps_its_results() {
    let report = compare("pulsar-fresh-id", ["http-pay-timeout", "missing-dlq"], false);
    assert_eq!(report.outcome, Outcome::Known, "{}", report.reason);
    let report = compare("kafka-stored-offsets", ["killed-after-commit", "malformed"], false);
    assert_eq!(report.outcome, Outcome::Pass, "{}", report.reason);
}

/// The history with a connection of this version of aiokafka.
fn with_aiokafka(history: &History, version: &str) -> History {
    let setting = ClientSetting::Software(Software::ClientId(format!("aiokafka-{version}")));
    let event = Event::UsedSetting(UsedSetting { worker: String::from("consumer"), setting });
    let mut records = history.records().to_vec();
    records.insert(1, Record { event, ..records[0].clone() });
    for (seq, record) in (0..).zip(&mut records) {
        record.seq = seq;
    }
    History::from_records(records)
}

/// Judges a recorded scenario as a bump from aiokafka 0.14.0 to 0.15.0, in which these have run.
fn judge_bump(recording: &str, scenario: &str, [old, new]: [&str; 2]) -> RunReport {
    let Evidence { mut plan, run, mut histories, root_hash } = Recording::named(recording).evidence;
    plan.cells.retain(|cell| cell.name() == scenario);
    let serial = plan.unit(&plan.cells[0].baseline).expect("a serial run").clone();
    let recorded = histories[&serial.id].clone().expect("a history");
    let old_id = UnitId::parse(&serial.id).in_trial(Trial::Old);
    histories.insert(serial.id.clone(), Ok(with_aiokafka(&recorded, new)));
    histories.insert(old_id.clone(), Ok(with_aiokafka(&recorded, old)));
    plan.units.push(Unit { id: old_id, ..serial });
    let [old_file, new_file] = ["0.14.0", "0.15.0"].map(|version| DeclaredClient {
        file: String::from("uv.lock"),
        release: Release::new("aiokafka", version),
        bundled: None,
    });
    plan.declared_clients = DeclaredClients { old: vec![old_file], new: vec![new_file] };
    let source = HistorySource::Memory(&histories);
    judge(RunEvidence { plan: &plan, run: &run, source }, &root_hash)
}

#[test]
fn a_bump_that_did_not_run_prevents_a_pass_but_not_a_failure() {
    let passing = |ran| judge_bump("kafka-stored-offsets", "killed-after-commit", ran);
    assert_eq!(passing(["0.14.0", "0.15.0"]).exit_code(), 0);

    let report = passing(["0.15.0"; 2]);
    let cell = &report.cells[0];
    assert_eq!((report.exit_code(), cell.cause), (3, Some(Cause::WrongVersion)));
    let reason = "uv.lock changes aiokafka 0.14.0 → 0.15.0, but both sides ran aiokafka 0.15.0";
    assert_eq!(cell.reason, reason);

    assert_eq!(judge_bump("kafka-swallow", "commit-fails", ["0.15.0"; 2]).exit_code(), 1);
}
