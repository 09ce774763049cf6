//! Tests of `ackproof::verdict`. Most modify a passing run in one way and check the cell's verdict.
//! This file tests how the subject, baseline and negative controls combine into an outcome.

mod cell;
mod chaos;
mod client_behaviour;
mod crash_map;
mod known_issues;
mod liveness;
mod metrics;
mod pass_rate;
mod receipts;
mod receipts_barrier;
mod receipts_cluster;
mod receipts_cut;
mod receipts_frame;
mod receipts_kill;
mod receipts_restart;
mod receipts_swap;
mod self_reports;
mod service_timeline;
mod timeline;
mod validity;

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;
use ackproof::internals::{
    Bound, Event, EventSet, Exit, Failpoint, FaultSpec, FaultStage, FindingResult,
    MissingCapability, ReadKind, UnitRole,
};
use ackproof::{Cause, Outcome};

#[test]
fn unmodified_fixture_passes() {
    let report = RunFixture::new().report();
    let cell = &report.cells[0];
    assert_outcome(cell, Outcome::Pass, None, "6 checks passed");
    assert!(cell.faults[0].landed && cell.faults[0].healed == Some(true));
    assert!(cell.faults[0].receipt.contains("1 effect, not acknowledged; killed by signal 9"));
    assert!(cell.controls[0].caught, "{}", cell.controls[0].reason);
    assert_eq!(cell.controls[0].finding.as_ref().unwrap().result, FindingResult::Violated);
    assert_eq!(cell.controls[0].history, "histories/control.ndjson");
    assert_eq!(cell.server_attested.as_deref(), Some("4.3.1"));
    assert_eq!(cell.database_attested.as_deref(), Some("17.5"));
    assert_eq!(cell.client_attested.as_deref(), Some("2.1.0"));
    assert_eq!(cell.histories.len(), 3);
    assert_eq!(cell.values["partitions"], "1");
    assert_eq!(
        cell.reproduce,
        format!("ackproof run 'my suites' --set previous --seed=7 --filter 'id({})'", cell.id)
    );
    assert_eq!((report.summary.pass, report.summary.cells), (1, 1));
    assert_eq!((report.summary.controls, report.summary.controls_caught), (1, 1));
    assert_eq!((report.exit_code(), report.run.root_hash.as_str()), (0, "root"));
}

#[test]
fn violated_check_fails_the_cell() {
    let mut fixture = RunFixture::new();
    fixture.edit_history(SUBJECT, add_duplicate_effect);
    let report = fixture.report();
    assert_outcome(&report.cells[0], Outcome::Fail, None, "effects: expected exactly 1");
    assert!(report.cells[0].anomalies.duplicated.contains(&event_id(1)));
    assert_eq!((report.exit_code(), report.summary.fail), (1, 1));
}

#[test]
fn invalid_evidence_overrides_a_violation_but_keeps_its_finding() {
    let failed_heal = FaultStage::Healed { proof: String::new(), verified: false };
    for (cause, event) in [
        (Cause::Oom, worker_exit("consumer/2", Exit::Signal(9), None)),
        (Cause::Environment, trouble(Cause::Environment)),
        (Cause::RunnerError, trouble(Cause::RunnerError)),
        (Cause::Toolchain, trouble(Cause::Toolchain)),
        (Cause::Cancelled, trouble(Cause::Cancelled)),
        (Cause::HealNotVerified, fault_step("f", failed_heal)),
    ] {
        let report = judge_cell(|fixture| {
            fixture.edit_history(SUBJECT, |history| add_duplicate_effect(history).and(event))
        });
        assert_outcome(&report, Outcome::Inconclusive, Some(cause), "");
        let violation =
            report.findings.iter().find(|finding| finding.result == FindingResult::Violated);
        assert_eq!(violation.map(|finding| finding.check.as_str()), Some("effects"));
    }
}

fn remove_probes(history: HistoryBuilder) -> HistoryBuilder {
    history.without(|event| matches!(event, Event::Probe(_)))
}

fn remove_socket_records(history: HistoryBuilder) -> HistoryBuilder {
    history.without(|event| matches!(event, Event::Sockets { .. }))
}

#[test]
fn violation_overrides_missing_evidence() {
    let modifications: [fn(&mut RunFixture); 4] = [
        |fixture| fixture.edit_history(SUBJECT, remove_probes),
        |fixture| {
            fixture.edit_history(SUBJECT, |history| history.and(trouble(Cause::FaultNotLanded)))
        },
        |fixture| fixture.edit_history(SUBJECT, remove_socket_records),
        |fixture| fixture.cell_mut().controls.clear(),
    ];
    for modify in modifications {
        let report = judge_cell(|fixture| {
            modify(fixture);
            fixture.edit_history(SUBJECT, add_duplicate_effect);
        });
        assert_outcome(&report, Outcome::Fail, None, "effects");
    }
}

#[test]
fn reaching_the_delivery_cap_fails_as_a_hot_loop() {
    let is_from_settling = |event: &Event| {
        matches!(event, Event::Settle { .. } | Event::AuditRow(_) | Event::Stands { .. })
    };
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| {
            history.without(is_from_settling).and(Event::CapReached { deliveries: 20, cap: 20 })
        });
    });
    assert_outcome(&report, Outcome::Fail, None, "hot_loop: expected at most 20 deliveries");
}

#[test]
fn effect_after_the_final_reads_fails_the_cell() {
    let Event::AuditRow(mut row) = effect(9, "consumer/1", 1) else { unreachable!() };
    row.why = ReadKind::Teardown;
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| history.and(Event::AuditRow(row)))
    });
    assert_outcome(&report, Outcome::Fail, None, "settled");
}

#[test]
fn baseline_that_does_not_pass_makes_the_cell_inconclusive() {
    let cause = Cause::BaselineFailed;
    assert_inconclusive(cause, "baseline: effects", |fixture| {
        fixture.edit_history(BASELINE, add_duplicate_effect)
    });
    assert_inconclusive(cause, "baseline: somewhere: broke", |fixture| {
        fixture.edit_history(BASELINE, |history| history.and(trouble(Cause::Oom)));
    });
    assert_inconclusive(cause, "baseline: ", |fixture| {
        fixture.edit_history(BASELINE, remove_socket_records)
    });
    assert_inconclusive(cause, "the plan has no unit", |fixture| {
        fixture.cell_mut().baseline.push('2')
    });
    assert_inconclusive(Cause::Cancelled, "before all units finished", |fixture| {
        fixture.unit_histories.remove(BASELINE);
        fixture.run.cancelled = true;
    });
    // The subject's failure proves nothing if the same machine also fails without a fault.
    assert_inconclusive(cause, "baseline", |fixture| {
        fixture.edit_history(SUBJECT, add_duplicate_effect);
        fixture.edit_history(BASELINE, add_duplicate_effect);
    });
}

/// Gives the control the subject's history, in which no check fails.
fn make_control_pass(fixture: &mut RunFixture) {
    let history = fixture.unit_histories[SUBJECT].clone().edit(|event| {
        if let Event::Unit { unit, .. } = event {
            *unit = CONTROL.to_owned();
        }
    });
    fixture.unit_histories.insert(CONTROL.to_owned(), history);
}

#[test]
fn uncaught_control_makes_the_cell_inconclusive() {
    let cause = Cause::ControlNotCaught;
    assert_inconclusive(cause, "no negative control", |fixture| {
        fixture.cell_mut().controls.clear()
    });
    assert_inconclusive(cause, "control no-inbox: effects did not fail", make_control_pass);
    let finding = judge_cell(make_control_pass).controls.remove(0).finding.unwrap();
    assert_eq!((finding.check.as_str(), finding.result), ("effects", FindingResult::Holds));
    assert_inconclusive(cause, "drained did not fail: drained: expected", |fixture| {
        fixture.cell_mut().controls[0].caught_by = String::from("drained");
    });
    assert_inconclusive(cause, "conserved did not fail: the check did not run", |fixture| {
        fixture.cell_mut().controls[0].caught_by = String::from("conserved");
    });
    assert_inconclusive(cause, "effects did not fail on e-0001", |fixture| {
        fixture.cell_mut().controls[0].fails_on = EventSet::All;
    });
    assert_inconclusive(cause, "affects no events (set `poison`)", |fixture| {
        fixture.cell_mut().controls[0].fails_on = EventSet::Poison;
    });
    assert_inconclusive(cause, "effects also failed on e-0001,", |fixture| {
        fixture.edit_history(CONTROL, add_duplicate_effect)
    });

    let reset_offset = |event: &mut Event| {
        if let Event::Stands { cursor, .. } = event {
            *cursor = committed(0);
        }
    };
    assert_inconclusive(cause, "drained also failed on e-0001,", |fixture| {
        fixture.edit_history(CONTROL, |history| history.edit(reset_offset));
    });

    let is_delivery =
        |event: &Event| matches!(event, Event::ClaimAt(hit) if hit.point == Failpoint::Received);
    let clear_writer = |event: &mut Event| {
        if let Event::AuditRow(row) = event {
            row.application.clear();
        }
    };
    assert_inconclusive(cause, "failed without naming an event: hot_loop", |fixture| {
        fixture.edit_history(CONTROL, |history| {
            let history = history.without(is_delivery).edit(clear_writer);
            history.and(Event::CapReached { deliveries: 20, cap: 20 })
        });
    });
}

#[test]
fn control_without_deduplication_may_also_repeat_another_redelivered_event() {
    let redeliver = |history| add_duplicate_effect(history).and(received("consumer/2", 1));
    assert_passes(&judge_cell(|fixture| fixture.edit_history(CONTROL, redeliver)));
}

#[test]
fn control_with_invalid_evidence_gives_its_cause_to_the_cell() {
    assert_inconclusive(
        Cause::Oom,
        "control no-inbox: consumer/2 was killed by signal 9",
        |fixture| {
            let oom_kill = worker_exit("consumer/2", Exit::Signal(9), None);
            fixture.edit_history(CONTROL, |history| history.and(oom_kill));
        },
    );
    let report = judge_cell(|fixture| fixture.edit_history(CONTROL, remove_probes));
    assert_unconfirmed(&report, "control no-inbox: fault kill was not confirmed");
    assert_inconclusive(Cause::RunnerError, "the plan has no unit", |fixture| {
        fixture.cell_mut().controls[0].unit.push('2');
    });
    // A failure of the subject needs no control.
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, add_duplicate_effect);
        fixture.edit_history(CONTROL, |history| history.and(trouble(Cause::Oom)));
    });
    assert_outcome(&report, Outcome::Fail, None, "effects");
}

#[test]
fn other_checks_may_fail_on_the_events_that_a_control_affects() {
    let report = judge_cell(|fixture| {
        for unit in [SUBJECT, CONTROL] {
            let conserved = serde_json::from_str(r#"{"conserved": {}}"#).unwrap();
            fixture.unit_mut(unit).checks.push(conserved);
        }
    });
    assert_outcome(&report, Outcome::Pass, None, "1/1 negative controls caught");
}

#[test]
fn check_that_examined_nothing_is_inconclusive() {
    assert_inconclusive(Cause::NothingExamined, "effects: expected", |fixture| {
        fixture.unit_mut(SUBJECT).checks.push(effects_check(EventSet::Poison, Bound::Exactly(1)));
    });
}

#[test]
fn control_run_as_a_cell_fails_if_caught_and_is_otherwise_inconclusive() {
    let judge_as_control = |unit: &str| {
        judge_cell(|fixture| {
            fixture.cell_mut().only_control = true;
            fixture.cell_mut().controls.clear();
            fixture.cell_mut().subject = unit.to_owned();
            fixture.unit_mut(CONTROL).role = UnitRole::Control(String::from("no-inbox"));
        })
    };
    assert_outcome(&judge_as_control(CONTROL), Outcome::Fail, None, "effects: expected exactly 1");
    let uncaught = judge_as_control(SUBJECT);
    assert_outcome(&uncaught, Outcome::Inconclusive, Some(Cause::ControlNotCaught), "not caught");
}

#[test]
fn hazard_passes_only_if_the_expected_loss_is_observed() {
    let report = judge_cell(|fixture| {
        fixture.cell_mut().hazard = true;
        fixture.unit_mut(SUBJECT).checks =
            vec![effects_check(EventSet::Affected, Bound::AtMost(0))];
        let mut spec = kill_spec();
        spec.when.point = Failpoint::AckVisible;
        set_fault(fixture.unit_mut(SUBJECT), FaultSpec::Kill(spec));
        fixture.edit_history(SUBJECT, |history| {
            let is_effect_of_event_2 =
                |event: &Event| matches!(event, Event::AuditRow(row) if row.event == event_id(2));
            history.without(is_effect_of_event_2).edit(|event| match event {
                Event::Probe(probe) => {
                    probe.effects = 0;
                    probe.acked = Some(true);
                }
                Event::Fault(step) => {
                    if let FaultStage::Triggered { point, .. } = &mut step.stage {
                        *point = Some(Failpoint::AckReturned);
                    }
                }
                _ => {}
            })
        });
    });
    assert_outcome(&report, Outcome::Pass, None, "checks passed");
    assert_eq!(report.hazard_shown.as_deref(), Some("expected loss observed: 1 event"));
    assert_eq!(report.anomalies.lost.iter().collect::<Vec<_>>(), [&event_id(2)]);
    assert_eq!(report.counts.lost.unwrap().value, 1);
    assert_inconclusive(Cause::NothingExamined, "the expected loss was not observed", |fixture| {
        fixture.cell_mut().hazard = true;
    });
}

#[test]
fn exit_code_distinguishes_passed_failed_and_undecided_runs() {
    let mut fixture = RunFixture::new();
    fixture.cell_mut().unsupported = Some(MissingCapability {
        capability: String::from("ack_timeout"),
        reason: String::from("has no such timer"),
        url: String::from("https://example.org"),
    });
    fixture.unit_histories.clear();
    let report = fixture.report();
    let reason = "requires ack_timeout: has no such";
    assert_outcome(&report.cells[0], Outcome::Unsupported, None, reason);
    assert!(report.cells[0].histories.is_empty());
    assert_eq!(report.exit_code(), 3);
    // One passing cell beside the unsupported one is enough.
    let passing = RunFixture::new().plan.cells.remove(0);
    fixture.plan.cells.push(passing);
    fixture.unit_histories = RunFixture::new().unit_histories;
    assert_eq!(fixture.report().exit_code(), 0);
    fixture.edit_history(SUBJECT, remove_probes);
    assert_eq!(fixture.report().exit_code(), 3);
    fixture.edit_history(SUBJECT, add_duplicate_effect);
    assert_eq!(fixture.report().exit_code(), 1);
    fixture.plan.cells.clear();
    assert_eq!(fixture.report().exit_code(), 3);
    assert_inconclusive(Cause::RunnerError, "the plan has no unit", |fixture| {
        fixture.cell_mut().subject.push('2');
    });
}

#[test]
fn shared_controls_are_counted_once() {
    let mut fixture = RunFixture::new();
    let second_cell = fixture.plan.cells[0].clone();
    fixture.plan.cells.push(second_cell);
    let summary = fixture.report().summary;
    assert_eq!((summary.cells, summary.controls, summary.controls_caught), (2, 1, 1));
    fixture.unit_histories.insert(CONTROL.to_owned(), fixture.unit_histories[BASELINE].clone());
    let summary = fixture.report().summary;
    assert_eq!((summary.cells, summary.controls, summary.controls_caught), (2, 1, 0));
}

#[test]
fn same_evidence_gives_the_same_report() {
    let report_json = || serde_json::to_string(&RunFixture::new().report()).unwrap();
    assert_eq!(report_json(), report_json());
    assert!(report_json().contains(r#""check":"effects""#));
}
