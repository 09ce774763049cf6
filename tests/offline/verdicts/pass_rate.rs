//! Tests the verdict and the pass rate of a scenario that runs three times.

use ackproof::internals::{Event, ProbeTiming, RepeatedRuns};
use ackproof::{Cause, CellReport, Outcome};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

const RUN_2: &str = "subject+run-2";
const RUN_3: &str = "subject+run-3";

fn copy_subject(fixture: &mut RunFixture, unit_id: &str) {
    let mut unit = fixture.unit_mut(SUBJECT).clone();
    unit.id = unit_id.to_owned();
    fixture.plan.units.push(unit);
    let mut unit_run = fixture.run.units[SUBJECT].clone();
    unit_run.history = format!("histories/{unit_id}.ndjson");
    fixture.run.units.insert(unit_id.to_owned(), unit_run);
    let history = fixture.unit_histories[SUBJECT].clone().edit(|event| {
        if let Event::Unit { unit, .. } = event {
            *unit = unit_id.to_owned();
        }
    });
    fixture.unit_histories.insert(unit_id.to_owned(), history);
}

fn judge_three_runs(required_passes: u32, modify: impl FnOnce(&mut RunFixture)) -> CellReport {
    judge_cell(|fixture| {
        copy_subject(fixture, RUN_2);
        copy_subject(fixture, RUN_3);
        let others = vec![RUN_2.to_owned(), RUN_3.to_owned()];
        fixture.cell_mut().rate = Some(RepeatedRuns { others, at_least: required_passes });
        modify(fixture);
    })
}

#[test]
fn passing_runs_report_the_pass_rate_that_they_establish() {
    let report = judge_three_runs(3, |_| {});
    // The cube root of 0.05 is 0.368.
    let reason = "passed 3 of 3 runs (3 required), a pass rate of at least 36.8% with 95% \
                  confidence; 6 checks passed";
    assert_outcome(&report, Outcome::Pass, None, reason);
    let rate = report.rate.unwrap();
    assert_eq!((rate.runs, rate.held, rate.broken, rate.at_least), (3, 3, 0, 3));
    assert_eq!((rate.proven_per_mille, rate.shown.as_str()), (368, SUBJECT));
    assert_eq!(report.duration_ms, 21);
    let units: Vec<&str> = report.histories.iter().map(|history| history.unit.as_str()).collect();
    assert_eq!(units, [SUBJECT, RUN_2, RUN_3, CONTROL, BASELINE]);
}

#[test]
fn scenario_that_runs_once_has_no_pass_rate() {
    let report = judge_cell(|_| {});
    assert_eq!(report.rate, None);
    assert!(!report.reason.contains("runs"), "{}", report.reason);
}

#[test]
fn cell_fails_if_fewer_runs_pass_than_required() {
    for (failing, required, outcome) in [
        (vec![SUBJECT], 2, Outcome::Pass),
        (vec![RUN_2], 2, Outcome::Pass),
        (vec![RUN_3], 3, Outcome::Fail),
        (vec![SUBJECT, RUN_3], 2, Outcome::Fail),
        (vec![SUBJECT, RUN_3], 1, Outcome::Pass),
        (vec![SUBJECT, RUN_2, RUN_3], 1, Outcome::Fail),
    ] {
        let report = judge_three_runs(required, |fixture| {
            for unit in &failing {
                fixture.edit_history(unit, add_duplicate_effect);
            }
        });
        assert_eq!(report.outcome, outcome, "{failing:?} of {required}: {}", report.reason);
        let rate = report.rate.unwrap();
        let failures = failing.len() as u32;
        let passes = 3 - failures;
        assert_eq!((rate.broken, rate.held), (failures, passes));
        if outcome == Outcome::Fail {
            let reason = format!(
                "passed {passes} of 3 runs ({required} required); first failure: {}: effects: \
                 expected exactly 1",
                failing[0]
            );
            assert!(report.reason.starts_with(&reason), "{}", report.reason);
            assert_eq!(rate.shown, failing[0]);
            assert!(report.anomalies.duplicated.contains(&event_id(1)));
        } else {
            assert!(!failing.contains(&rate.shown.as_str()), "{}", rate.shown);
            assert!(report.anomalies.duplicated.is_empty());
        }
    }
}

#[test]
fn run_with_invalid_evidence_prevents_a_pass_but_not_a_failure() {
    let corrupt_run_3 = |fixture: &mut RunFixture| {
        fixture.unreadable.insert(RUN_3.to_owned());
    };
    let report = judge_three_runs(1, corrupt_run_3);
    let reason = "subject+run-3: the history cannot be used: subject+run-3.ndjson is missing";
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::DamagedEvidence), reason);
    let report = judge_three_runs(3, |fixture| {
        corrupt_run_3(fixture);
        fixture.edit_history(RUN_2, add_duplicate_effect);
    });
    assert_outcome(&report, Outcome::Fail, None, "passed 1 of 3 runs (3 required)");
}

#[test]
fn unconfirmed_fault_in_one_run_is_inconclusive() {
    let is_second_probe =
        |event: &Event| matches!(event, Event::Probe(probe) if probe.when == ProbeTiming::After);
    let report = judge_three_runs(1, |fixture| {
        fixture.edit_history(RUN_2, |history| history.without(is_second_probe));
    });
    assert_unconfirmed(&report, "subject+run-2: fault kill was not confirmed");
}

#[test]
fn run_missing_from_the_plan_is_inconclusive() {
    let report = judge_three_runs(1, |fixture| {
        let repetitions = fixture.cell_mut().rate.as_mut().unwrap();
        repetitions.others.push(String::from("subject+run-4"));
    });
    let reason = "the plan has no unit subject+run-4";
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::RunnerError), reason);
}

#[test]
fn every_missing_run_could_still_pass() {
    let report = judge_three_runs(4, |fixture| {
        let repetitions = fixture.cell_mut().rate.as_mut().unwrap();
        repetitions.others.extend(["subject+run-4", "subject+run-5"].map(String::from));
        fixture.edit_history(RUN_2, add_duplicate_effect);
    });
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::RunnerError), "has no unit");
}

#[test]
fn uncaught_control_makes_repeated_runs_inconclusive() {
    let report = judge_three_runs(3, |fixture| {
        fixture.cell_mut().controls[0].caught_by = String::from("drained");
    });
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::ControlNotCaught), "");
}
