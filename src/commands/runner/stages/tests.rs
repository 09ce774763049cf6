//! Plans further stages for saved runs of `try`, with and without the records of their faults.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::commands::runner::fail_fast::FirstFailure;
use crate::commands::runner::serial_runs::SerialRunPlanner;
use crate::run::execute::NextAction;
use crate::run::testdata;
use crate::saved;

const FAULT_RECORDS: [&str; 3] = ["fault", "intercepted", "probe"];

fn saved_run(archive: &str, name: &str) -> (TempDir, PathBuf, FinishedStages) {
    unpack(&format!("saved-runs/{archive}"), name)
}

/// A recording, reduced to one scenario.
fn recorded(name: &str, scenario: &str) -> (TempDir, PathBuf, FinishedStages) {
    let (runs, out, finished) = unpack(&format!("recordings/{name}"), "");
    (runs, out, finished.with_cells(|cell| cell.name() == scenario))
}

fn unpack(archive: &str, name: &str) -> (TempDir, PathBuf, FinishedStages) {
    let runs = testdata::unpack(format!("fixtures/testdata/{archive}.tar.gz"));
    let out = runs.path().join(name).join("out");
    let plan = saved::read_plan(&out).unwrap();
    let finished = FinishedStages::new(plan, 2, &out, &saved::read_run_record(&out).unwrap());
    (runs, out, finished)
}

/// A saved run, reduced to its cell that kills the service.
fn saved_try(name: &str) -> (TempDir, PathBuf, FinishedStages) {
    let (runs, out, finished) = saved_run("513970e8", name);
    (runs, out, finished.with_cells(|cell| cell.scenario.starts_with("try/killed")))
}

fn subject_file(finished: &FinishedStages) -> PathBuf {
    finished.histories[&finished.plan.cells[0].subject].clone().unwrap()
}

/// Overwrites the subject's records of these types, which keeps the sequence numbers valid.
fn erase(finished: &FinishedStages, types: &[&str]) {
    erase_in(finished, &finished.plan.cells[0].subject, types);
}

fn erase_in(finished: &FinishedStages, unit: &str, types: &[&str]) {
    overwrite(finished, unit, types, &json!({"listening": {"ports": []}}));
}

fn add_trouble(finished: &FinishedStages, unit: &str, cause: &str, place: &str) {
    let trouble = json!({"trouble": {"cause": cause, "place": place, "detail": "timed out"}});
    overwrite(finished, unit, &["health"], &trouble);
}

fn overwrite(finished: &FinishedStages, unit: &str, types: &[&str], filler: &Value) {
    let path = finished.histories[unit].clone().unwrap();
    let mut edited = String::new();
    for line in fs::read_to_string(&path).unwrap().lines() {
        let mut record: Value = serde_json::from_str(line).unwrap();
        if types.iter().any(|name| record["event"].get(*name).is_some()) {
            record["event"] = filler.clone();
        }
        edited.push_str(&record.to_string());
        edited.push('\n');
    }
    fs::write(path, edited).unwrap();
}

#[test]
fn a_failed_burst_ends_the_run_only_while_a_cell_uses_it() {
    let (_runs, _, finished) = saved_run("revision-5", "burst-fails");
    assert!(finished.fails_without_faults(&finished.plan));
    let mut replanned = finished.plan.clone();
    replanned.cells[0].rename_units(&|id: &mut String| *id = id.replace("d5b30cd8", "00000000"));
    assert!(!finished.fails_without_faults(&replanned));
}

#[test]
fn a_cell_that_lacks_only_its_fault_is_repeated_once() {
    let (_runs, out, finished) = saved_try("try-pass");
    assert_eq!(finished.repeat_spoiled(&[]), None);
    erase(&finished, &FAULT_RECORDS);
    let plan = finished.repeat_spoiled(&[]).unwrap();
    assert_eq!(plan.units.len(), finished.plan.units.len() + 1);

    let repeated = FinishedStages::new(plan, 3, &out, &finished.run);
    let first_id = &finished.plan.cells[0].subject;
    let second_id = &repeated.plan.cells[0].subject;
    assert_ne!(first_id, second_id);
    let history = fs::read_to_string(subject_file(&finished)).unwrap();
    fs::write(subject_file(&repeated), history.replace(first_id, second_id)).unwrap();
    assert_eq!(repeated.repeat_spoiled(&[]), None);
}

#[test]
fn a_difference_without_a_fault_is_never_repeated_and_fails_only_with_evidence() {
    let (_runs, _, mut finished) = saved_try("try-fail");
    let cell = finished.plan.cells[0].clone();
    assert!(finished.failed_cells().contains(&cell.id));

    erase(&finished, &FAULT_RECORDS);
    let subject = finished.plan.units.iter_mut().find(|unit| unit.id == cell.subject).unwrap();
    subject.workers.get_mut("consumer").unwrap().count = 2;
    assert!(finished.failed_cells().contains(&cell.id), "two instances got every event");
    assert_eq!(finished.repeat_spoiled(&[]), None);

    erase(&finished, &["delivered"]);
    assert!(!finished.failed_cells().contains(&cell.id));
    assert_eq!(finished.repeat_spoiled(&[]), None);
}

#[test]
fn a_control_is_repeated_alone_and_only_after_an_error_of_the_runner() {
    for (cause, place, is_repeated) in [
        ("environment", "teardown read", true),
        ("environment", "outside store", false),
        ("nothing_examined", "program", false),
    ] {
        let (_runs, _, finished) = saved_try("try-pass");
        let mut cell = finished.plan.cells[0].clone();
        add_trouble(&finished, &cell.controls[0].unit, cause, place);
        cell.controls[0].unit = UnitId::parse(&cell.controls[0].unit).second_attempt();
        let cells = finished.repeat_spoiled(&[]).map(|plan| plan.cells);
        assert_eq!(cells, is_repeated.then_some(vec![cell]), "{place}");
    }
}

#[test]
fn later_stages_use_the_second_attempts_of_the_fault_free_runs() {
    let (_runs, out, finished) = saved_try("try-pass");
    let first_id = &finished.plan.cells[0].baseline;
    let second_id = UnitId::parse(first_id).second_attempt();
    erase_in(&finished, first_id, &["sockets"]);
    let plan = finished.repeat_spoiled(&[]).unwrap();
    let added = &plan.units[finished.plan.units.len()..];
    assert_eq!(added.len(), 4, "two fault-free runs, the control and the subject");
    assert!(added.iter().flat_map(Unit::predecessor_ids).all(|id| id.starts_with(&second_id)));
    assert_eq!(plan.cells[0].baseline, second_id);

    let mut next = saved::read_plan(&out).unwrap();
    let subject = finished.unit(&next.cells[0].subject).unwrap();
    let id = String::from("later@pulsar");
    next.units.push(Unit { id: id.clone(), ..subject.clone() });
    next.cells[1].subject = id;
    let next = FinishedStages::new(plan, 3, &out, &finished.run).extended_by(next);
    assert_eq!(next.cells[0].baseline, *first_id, "its subject was not repeated");
    assert_eq!(next.cells[1].baseline, second_id);
    assert_eq!(next.units.last().unwrap().predecessor_ids()[0], second_id);
}

#[test]
fn an_error_of_the_runner_does_not_repeat_a_failure_away() {
    for (name, is_repeated) in [("try-pass", true), ("try-fail", false)] {
        for is_in_subject in [true, false] {
            let (_runs, _, finished) = saved_try(name);
            let cell = &finished.plan.cells[0];
            let unit = if is_in_subject { &cell.subject } else { &cell.baseline };
            add_trouble(&finished, unit, "environment", "teardown read");
            assert_eq!(finished.repeat_spoiled(&[]).is_some(), is_repeated, "{unit}");
        }
    }
}

#[test]
fn finished_units_stay_in_the_plan() {
    let (_runs, _, finished) = saved_try("try-pass");
    let next = Plan { units: Vec::new(), ..finished.plan.clone() };
    assert_eq!(finished.extended_by(next), finished.plan);
}

#[test]
fn fail_fast_judges_a_cell_that_is_planned_after_its_units() {
    for (name, has_failure) in [("try-fail", true), ("try-pass", false)] {
        let (_runs, out, finished) = saved_try(name);
        let first_stage = Plan { cells: Vec::new(), ..finished.plan.clone() };
        let first_failure = FirstFailure::new(&first_stage, &out, finished.run);
        for unit in &first_stage.units {
            assert_eq!(first_failure.unit_ended(&unit.id), NextAction::Continue);
        }
        first_failure.follow(finished.plan, &out);
        assert_eq!(first_failure.failed_cell().is_some(), has_failure, "{name}");
    }
}

#[test]
fn other_units_can_wait_for_the_fault_free_ones() {
    let (_runs, _, finished) = saved_try("try-pass");
    let units = finished.plan.units;
    assert_eq!(Staging::AllUnits.next_units(&units), units);
    let (references, others): (Vec<Unit>, Vec<Unit>) =
        units.iter().cloned().partition(Unit::is_reference);
    assert_eq!(Staging::ReferencesFirst.next_units(&units), references);
    assert_eq!(Staging::ReferencesFirst.next_units(&others), others);
}

#[test]
fn a_running_stage_judges_a_cell_without_waiting_for_its_control() {
    let (_runs, _, mut finished) = saved_try("try-pass");
    let cell = finished.plan.cells[0].clone();
    assert!(!finished.is_running());
    for (id, expected) in
        [(&cell.subject, false), (&cell.baseline, false), (&cell.controls[0].unit, true)]
    {
        finished.progress.unfinished = BTreeSet::from([id.clone()]);
        assert_eq!(finished.can_judge(&cell), expected, "{id}");
        assert!(finished.with_cells(|_| false).is_running());
    }
}

#[test]
fn a_history_that_is_still_being_written_is_no_evidence() {
    let (_runs, _, finished) = saved_try("try-pass");
    let cell = &finished.plan.cells[0];
    assert!(finished.has_passed(cell));
    let history = fs::read_to_string(subject_file(&finished)).unwrap();
    let (without_seal, _) = history.trim_end().rsplit_once('\n').unwrap();
    fs::write(subject_file(&finished), without_seal).unwrap();
    assert!(!finished.has_passed(cell) && !finished.has_failed(cell));
}

#[test]
fn only_a_failure_by_changed_values_gets_further_serial_runs() {
    for (name, scenario, added) in [
        ("pulsar-last-write", "old-event", 3),
        ("kafka-swallow", "commit-fails", 0),
        ("kafka-swallow", "commit-unknown", 0),
        ("kafka-seeded", "killed-before-ack", 0),
    ] {
        let (_runs, _, finished) = recorded(name, scenario);
        assert_eq!(finished.plan.cells.len(), 1, "{scenario}");
        let mut plan = finished.plan.clone();
        SerialRunPlanner::default().extend(&mut plan, &finished);
        assert_eq!(plan.units.len() - finished.plan.units.len(), added, "{scenario}");
        assert!(!SerialRunPlanner::default().extend(&mut plan, &finished), "{scenario}");
    }
}

#[test]
fn fail_fast_waits_until_the_further_serial_runs_agree() {
    let (_runs, out, finished) = recorded("pulsar-last-write", "old-event");
    let mut plan = finished.plan.clone();
    assert!(SerialRunPlanner::default().extend(&mut plan, &finished));
    let first_failure = FirstFailure::new(&plan, &out, finished.run.clone());
    let second_id = Suffix::SecondRun.after(&plan.cells[0].baseline);
    let second_run = fs::read_to_string(finished.histories[&second_id].clone().unwrap()).unwrap();
    for unit in &plan.units {
        assert_eq!(first_failure.failed_cell(), None, "before {}", unit.id);
        if !finished.has_unit(&unit.id) {
            let history = second_run.replace(&second_id, &unit.id);
            fs::write(out.join(unit.history_path()), history).unwrap();
        }
        first_failure.unit_ended(&unit.id);
    }
    assert_eq!(first_failure.failed_cell().as_ref(), Some(&plan.cells[0].id));
}
