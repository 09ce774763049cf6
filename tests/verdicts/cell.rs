//! Tests the details in a cell's report, and whether a cell has failed while units still run.

use ackproof::checks::Bound;
use ackproof::evidence::event::{AttestedComponent, Event};
use ackproof::names::{Cause, EventSet, Outcome};
use ackproof::plan::ComputedWait;
use ackproof::verdict::cell_has_failed;

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

fn has_failed(fixture: &World, finished_units: &[&str]) -> bool {
    let mut histories = fixture.histories();
    histories.retain(|unit, _| finished_units.contains(&unit.as_str()));
    cell_has_failed(&fixture.plan, &fixture.plan.cells[0], &fixture.run, &histories)
}

#[test]
fn failure_is_known_once_the_subject_and_baseline_have_finished() {
    let all_units = [SUBJECT, BASELINE, CONTROL];
    assert!(!has_failed(&World::new(), &all_units));
    let mut failing = World::new();
    failing.tell(SUBJECT, doubled);
    assert!(has_failed(&failing, &all_units));
    assert!(has_failed(&failing, &[SUBJECT, BASELINE]), "a failure needs no control");
    assert!(!has_failed(&failing, &[BASELINE, CONTROL]), "the subject has not run");
    assert!(!has_failed(&failing, &[SUBJECT, CONTROL]), "the machine may be what fails");
    // An inconclusive cell is not a failure.
    let mut out_of_memory = World::new();
    out_of_memory.tell(SUBJECT, |history| doubled(history).and(trouble(Cause::Oom)));
    assert!(!has_failed(&out_of_memory, &all_units));
    let mut uncaught_control = World::new();
    uncaught_control.tell(CONTROL, doubled);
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
    let report =
        cell(|fixture| fixture.tell(SUBJECT, |history| history.with(change_producer_client)));
    assert_eq!(report.client_attested.as_deref(), Some("2.1.0"));
}

#[test]
fn report_lists_only_the_waits_of_the_subject() {
    let report = cell(|fixture| {
        let wait = |name: &str, ms| ComputedWait { what: name.to_owned(), ms };
        fixture.unit(SUBJECT).waits = vec![wait("ack timeout", 1500), wait("rebalance", 300)];
        fixture.unit(CONTROL).waits = vec![wait("another", 1)];
    });
    let waits = [(String::from("ack timeout"), 1500), (String::from("rebalance"), 300)];
    assert_eq!(report.waits, waits);
}

#[test]
fn hazard_reports_the_number_of_lost_events() {
    let report = cell(|fixture| {
        fixture.cell().hazard = true;
        fixture.unit(SUBJECT).checks = vec![effects(EventSet::All, Bound::AtMost(0))];
        fixture.unit(SUBJECT).scope.faults.clear();
        let is_effect = |event: &Event| matches!(event, Event::AuditRow(_));
        fixture.tell(SUBJECT, |history| history.without(is_effect));
    });
    assert_outcome(&report, Outcome::Pass, None, "checks passed");
    assert_eq!(report.hazard_shown.as_deref(), Some("expected loss observed: 2 events"));
}
