//! Tests the details in a cell's report, and whether a cell has failed while units still run.

use ackproof::internals::{
    AttestedComponent, Bound, ComputedWait, Event, EventSet, HistorySource, KnownIssue, PinSubject,
    RunEvidence, ServerKind, cell_has_failed,
};
use ackproof::{Cause, Outcome};

use super::known_issues::known_issue;
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

fn has_failed(fixture: &RunFixture, finished_units: &[&str]) -> bool {
    let mut histories = fixture.sealed_histories();
    histories.retain(|unit, _| finished_units.contains(&unit.as_str()));
    let source = HistorySource::Memory(&histories);
    let evidence = RunEvidence { plan: &fixture.plan, run: &fixture.run, source };
    cell_has_failed(evidence, &fixture.plan.cells[0])
}

#[test]
fn failure_is_known_once_the_subject_and_baseline_have_finished() {
    let all_units = [SUBJECT, BASELINE, CONTROL];
    assert!(!has_failed(&RunFixture::new(), &all_units));
    let mut failing = RunFixture::new();
    failing.edit_history(SUBJECT, add_duplicate_effect);
    assert!(has_failed(&failing, &all_units));
    assert!(has_failed(&failing, &[SUBJECT, BASELINE]), "a failure needs no control");
    assert!(!has_failed(&failing, &[BASELINE, CONTROL]), "the subject has not run");
    assert!(!has_failed(&failing, &[SUBJECT, CONTROL]), "the machine may be what fails");
    // An inconclusive cell is not a failure.
    let mut out_of_memory = RunFixture::new();
    out_of_memory
        .edit_history(SUBJECT, |history| add_duplicate_effect(history).and(trouble(Cause::Oom)));
    assert!(!has_failed(&out_of_memory, &all_units));
    let mut uncaught_control = RunFixture::new();
    uncaught_control.edit_history(CONTROL, add_duplicate_effect);
    assert!(!has_failed(&uncaught_control, &all_units));
}

#[test]
fn client_version_ignores_a_producer_with_another_library() {
    let change_producer_client = |event: &mut Event| {
        if let Event::Attested(attested) = event
            && let AttestedComponent::Client { process: worker, library } = &mut attested.subject
            && *worker == process("producer/1")
        {
            *library = String::from("kafka-clients");
            attested.version = String::from("4.1.0");
        }
    };
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| history.edit(change_producer_client))
    });
    assert_eq!(report.client_attested.as_deref(), Some("2.1.0"));
}

#[test]
fn report_lists_only_the_waits_of_the_subject() {
    let report = judge_cell(|fixture| {
        let wait = |name: &str, ms| ComputedWait { what: name.to_owned(), ms };
        fixture.unit_mut(SUBJECT).waits = vec![wait("ack timeout", 1500), wait("rebalance", 300)];
        fixture.unit_mut(CONTROL).waits = vec![wait("another", 1)];
    });
    let waits = [(String::from("ack timeout"), 1500), (String::from("rebalance"), 300)];
    assert_eq!(report.waits, waits);
}

#[test]
fn hazard_reports_the_number_of_lost_events() {
    let report = judge_cell(|fixture| {
        fixture.cell_mut().hazard = true;
        fixture.unit_mut(SUBJECT).checks = vec![effects_check(EventSet::All, Bound::AtMost(0))];
        fixture.unit_mut(SUBJECT).scope.faults.clear();
        let is_effect = |event: &Event| matches!(event, Event::AuditRow(_));
        fixture.edit_history(SUBJECT, |history| history.without(is_effect));
    });
    assert_outcome(&report, Outcome::Pass, None, "checks passed");
    assert_eq!(report.hazard_shown.as_deref(), Some("expected loss observed: 2 events"));
}

#[test]
fn hazard_fails_if_the_users_settings_lose_events_unless_that_is_accepted() {
    let accepted = known_issue("lost", PinSubject::Server(ServerKind::Kafka), ">=0");
    let explained = KnownIssue { expires: None, ..accepted.clone() };
    let failure = "your server configuration loses messages; set keep=true to prevent it";
    for (prevented_by, known, is_lost, outcome, reason) in [
        (Some("keep=true"), vec![explained.clone()], true, Outcome::Fail, failure),
        (Some("keep=true"), vec![explained.clone(), accepted], true, Outcome::Known, "accepted"),
        (Some("keep=true"), vec![explained], false, Outcome::Pass, "prevents this loss"),
        (None, Vec::new(), true, Outcome::Pass, "checks passed"),
    ] {
        let report = judge_cell(|fixture| {
            let cell = fixture.cell_mut();
            cell.hazard = true;
            cell.prevented_by = Vec::from_iter(prevented_by.map(str::to_owned));
            cell.known = known;
            let subject = fixture.unit_mut(SUBJECT);
            subject.checks = vec![serde_json::from_str(r#"{"lost": {"of": "all"}}"#).unwrap()];
            subject.scope.faults.clear();
            let config = r#"{"file": "f", "broker": "kafka", "applied": {}, "left_out": {}}"#;
            let key = format!("ackproof:config:{}", subject.server.pin);
            let mut saved = serde_json::json!(subject.server);
            saved["settings"][key] = config.into();
            subject.server = serde_json::from_value(saved).unwrap();
            if is_lost {
                let is_effect = |event: &Event| matches!(event, Event::AuditRow(_));
                fixture.edit_history(SUBJECT, |history| history.without(is_effect));
            }
        });
        assert_outcome(&report, outcome, None, reason);
    }
}
