//! Tests of `ackproof::verdict`. Most modify a passing run in one way and check the cell's verdict.
//! This file tests how the subject, baseline and negative controls combine into an outcome.

#![allow(clippy::unwrap_used)]

mod story;
mod world;

#[path = "verdicts/barrier.rs"]
mod barrier;
#[path = "verdicts/bracket.rs"]
mod bracket;
#[path = "verdicts/cell.rs"]
mod cell;
#[path = "verdicts/chaos.rs"]
mod chaos;
#[path = "verdicts/claims.rs"]
mod claims;
#[path = "verdicts/course.rs"]
mod course;
#[path = "verdicts/crashes.rs"]
mod crashes;
#[path = "verdicts/exchange.rs"]
mod exchange;
#[path = "verdicts/known.rs"]
mod known;
#[path = "verdicts/links.rs"]
mod links;
#[path = "verdicts/liveness.rs"]
mod liveness;
#[path = "verdicts/numbers.rs"]
mod numbers;
#[path = "verdicts/outage.rs"]
mod outage;
#[path = "verdicts/rate.rs"]
mod rate;
#[path = "verdicts/receipts.rs"]
mod receipts;
#[path = "verdicts/receipts_cut.rs"]
mod receipts_cut;
#[path = "verdicts/shown.rs"]
mod shown;
#[path = "verdicts/validity.rs"]
mod validity;

use ackproof::checks::{Bound, FindingResult};
use ackproof::evidence::event::{Event, Exit, FaultStage, ReadKind};
use ackproof::names::{Cause, EventSet, Failpoint, Outcome};
use ackproof::plan::UnitKind;
use ackproof::spec::FaultSpec;
use ackproof::suite::manifest::MissingCapability;
use story::*;
use world::outcome::*;
use world::*;

#[test]
fn unmodified_fixture_passes() {
    let report = World::new().report();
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
    let mut fixture = World::new();
    fixture.tell(SUBJECT, doubled);
    let report = fixture.report();
    assert_outcome(&report.cells[0], Outcome::Fail, None, "effects: expected exactly 1");
    assert!(report.cells[0].marks.doubled.contains(&id(1)));
    assert_eq!((report.exit_code(), report.summary.fail), (1, 1));
}

#[test]
fn invalid_evidence_overrides_a_violation_but_keeps_its_finding() {
    let failed_heal = FaultStage::Healed { proof: String::new(), verified: false };
    for (cause, event) in [
        (Cause::Oom, ends("consumer/2", Exit::Signal(9), None)),
        (Cause::Environment, trouble(Cause::Environment)),
        (Cause::RunnerError, trouble(Cause::RunnerError)),
        (Cause::Toolchain, trouble(Cause::Toolchain)),
        (Cause::Cancelled, trouble(Cause::Cancelled)),
        (Cause::HealNotVerified, fault("f", failed_heal)),
    ] {
        let report = cell(|fixture| fixture.tell(SUBJECT, |history| doubled(history).and(event)));
        assert_outcome(&report, Outcome::Inconclusive, Some(cause), "");
        let violation =
            report.findings.iter().find(|finding| finding.result == FindingResult::Violated);
        assert_eq!(violation.map(|finding| finding.check.as_str()), Some("effects"));
    }
}

fn remove_probes(history: Story) -> Story {
    history.without(|event| matches!(event, Event::Probe(_)))
}

fn remove_socket_records(history: Story) -> Story {
    history.without(|event| matches!(event, Event::Sockets { .. }))
}

#[test]
fn violation_overrides_missing_evidence() {
    let modifications: [fn(&mut World); 4] = [
        |fixture| fixture.tell(SUBJECT, remove_probes),
        |fixture| fixture.tell(SUBJECT, |history| history.and(trouble(Cause::FaultNotLanded))),
        |fixture| fixture.tell(SUBJECT, remove_socket_records),
        |fixture| fixture.cell().controls.clear(),
    ];
    for modify in modifications {
        let report = cell(|fixture| {
            modify(fixture);
            fixture.tell(SUBJECT, doubled);
        });
        assert_outcome(&report, Outcome::Fail, None, "effects");
    }
}

#[test]
fn reaching_the_delivery_cap_fails_as_a_hot_loop() {
    let is_from_settling = |event: &Event| {
        matches!(event, Event::Settle { .. } | Event::AuditRow(_) | Event::Stands { .. })
    };
    let report = cell(|fixture| {
        fixture.tell(SUBJECT, |history| {
            history.without(is_from_settling).and(Event::CapReached { deliveries: 20, cap: 20 })
        });
    });
    assert_outcome(&report, Outcome::Fail, None, "hot_loop: expected at most 20 deliveries");
}

#[test]
fn effect_after_the_final_reads_fails_the_cell() {
    let Event::AuditRow(mut row) = effect(9, "consumer/1", 1) else { unreachable!() };
    row.why = ReadKind::Teardown;
    let report = cell(|fixture| fixture.tell(SUBJECT, |history| history.and(Event::AuditRow(row))));
    assert_outcome(&report, Outcome::Fail, None, "settled");
}

#[test]
fn baseline_that_does_not_pass_makes_the_cell_inconclusive() {
    let cause = Cause::BaselineFailed;
    inconclusive(cause, "baseline: effects", |fixture| fixture.tell(BASELINE, doubled));
    inconclusive(cause, "baseline: somewhere: broke", |fixture| {
        fixture.tell(BASELINE, |history| history.and(trouble(Cause::Oom)));
    });
    inconclusive(cause, "baseline: ", |fixture| fixture.tell(BASELINE, remove_socket_records));
    inconclusive(cause, "the plan has no unit", |fixture| fixture.cell().baseline.push('2'));
    inconclusive(Cause::Cancelled, "before all units finished", |fixture| {
        fixture.stories.remove(BASELINE);
        fixture.run.cancelled = true;
    });
    // The subject's failure proves nothing if the same machine also fails without a fault.
    inconclusive(cause, "baseline", |fixture| {
        fixture.tell(SUBJECT, doubled);
        fixture.tell(BASELINE, doubled);
    });
}

/// Gives the control the subject's history, in which no check fails.
fn make_control_pass(fixture: &mut World) {
    let history = fixture.stories[SUBJECT].clone().with(|event| {
        if let Event::Unit { unit, .. } = event {
            *unit = CONTROL.to_owned();
        }
    });
    fixture.stories.insert(CONTROL.to_owned(), history);
}

#[test]
fn uncaught_control_makes_the_cell_inconclusive() {
    let cause = Cause::ControlNotCaught;
    inconclusive(cause, "no negative control", |fixture| fixture.cell().controls.clear());
    inconclusive(cause, "control no-inbox: effects did not fail", make_control_pass);
    let finding = cell(make_control_pass).controls.remove(0).finding.unwrap();
    assert_eq!((finding.check.as_str(), finding.result), ("effects", FindingResult::Holds));
    inconclusive(cause, "drained did not fail: drained: expected", |fixture| {
        fixture.cell().controls[0].caught_by = String::from("drained");
    });
    inconclusive(cause, "conserved did not fail: the check did not run", |fixture| {
        fixture.cell().controls[0].caught_by = String::from("conserved");
    });
    inconclusive(cause, "effects did not fail on e-0001", |fixture| {
        fixture.cell().controls[0].strikes = EventSet::All;
    });
    inconclusive(cause, "affects no events (set `poison`)", |fixture| {
        fixture.cell().controls[0].strikes = EventSet::Poison;
    });
    inconclusive(cause, "effects also failed on e-0001,", |fixture| fixture.tell(CONTROL, doubled));

    let reset_offset = |event: &mut Event| {
        if let Event::Stands { cursor, .. } = event {
            *cursor = committed(0);
        }
    };
    inconclusive(cause, "drained also failed on e-0001,", |fixture| {
        fixture.tell(CONTROL, |history| history.with(reset_offset));
    });

    let is_delivery =
        |event: &Event| matches!(event, Event::ClaimAt(hit) if hit.point == Failpoint::Received);
    let clear_writer = |event: &mut Event| {
        if let Event::AuditRow(row) = event {
            row.application.clear();
        }
    };
    inconclusive(cause, "failed without naming an event: hot_loop", |fixture| {
        fixture.tell(CONTROL, |history| {
            let history = history.without(is_delivery).with(clear_writer);
            history.and(Event::CapReached { deliveries: 20, cap: 20 })
        });
    });
}

#[test]
fn control_with_invalid_evidence_gives_its_cause_to_the_cell() {
    inconclusive(Cause::Oom, "control no-inbox: consumer/2 was killed by signal 9", |fixture| {
        let oom_kill = ends("consumer/2", Exit::Signal(9), None);
        fixture.tell(CONTROL, |history| history.and(oom_kill));
    });
    let report = cell(|fixture| fixture.tell(CONTROL, remove_probes));
    assert_unconfirmed(&report, "control no-inbox: fault kill was not confirmed");
    inconclusive(Cause::RunnerError, "the plan has no unit", |fixture| {
        fixture.cell().controls[0].unit.push('2');
    });
    // A failure of the subject needs no control.
    let report = cell(|fixture| {
        fixture.tell(SUBJECT, doubled);
        fixture.tell(CONTROL, |history| history.and(trouble(Cause::Oom)));
    });
    assert_outcome(&report, Outcome::Fail, None, "effects");
}

#[test]
fn other_checks_may_fail_on_the_events_that_a_control_affects() {
    let report = cell(|fixture| {
        for unit in [SUBJECT, CONTROL] {
            let conserved = serde_json::from_str(r#"{"conserved": {}}"#).unwrap();
            fixture.unit(unit).checks.push(conserved);
        }
    });
    assert_outcome(&report, Outcome::Pass, None, "1/1 negative controls caught");
}

#[test]
fn check_that_examined_nothing_is_inconclusive() {
    inconclusive(Cause::NothingExamined, "effects: expected", |fixture| {
        fixture.unit(SUBJECT).checks.push(effects(EventSet::Poison, Bound::Exactly(1)));
    });
}

#[test]
fn control_run_as_a_cell_fails_if_caught_and_is_otherwise_inconclusive() {
    let judge_as_control = |unit: &str| {
        cell(|fixture| {
            fixture.cell().only_control = true;
            fixture.cell().controls.clear();
            fixture.cell().subject = unit.to_owned();
            fixture.unit(CONTROL).kind = UnitKind::Control(String::from("no-inbox"));
        })
    };
    assert_outcome(&judge_as_control(CONTROL), Outcome::Fail, None, "effects: expected exactly 1");
    let uncaught = judge_as_control(SUBJECT);
    assert_outcome(&uncaught, Outcome::Inconclusive, Some(Cause::ControlNotCaught), "not caught");
}

#[test]
fn hazard_passes_only_if_the_expected_loss_is_observed() {
    let report = cell(|fixture| {
        fixture.cell().hazard = true;
        fixture.unit(SUBJECT).checks = vec![effects(EventSet::Struck, Bound::AtMost(0))];
        let mut spec = kill_spec();
        spec.when.point = Failpoint::AckVisible;
        set_fault(fixture.unit(SUBJECT), FaultSpec::Kill(spec));
        fixture.tell(SUBJECT, |history| {
            let is_effect_of_event_2 =
                |event: &Event| matches!(event, Event::AuditRow(row) if row.event == id(2));
            history.without(is_effect_of_event_2).with(|event| match event {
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
    assert_eq!(report.marks.lost.iter().collect::<Vec<_>>(), [&id(2)]);
    assert_eq!(report.counts.lost.unwrap().value, 1);
    inconclusive(Cause::NothingExamined, "the expected loss was not observed", |fixture| {
        fixture.cell().hazard = true;
    });
}

#[test]
fn exit_code_distinguishes_passed_failed_and_undecided_runs() {
    let mut fixture = World::new();
    fixture.cell().unsupported = Some(MissingCapability {
        capability: String::from("ack_timeout"),
        reason: String::from("has no such timer"),
        url: String::from("https://example.org"),
    });
    fixture.stories.clear();
    let report = fixture.report();
    let reason = "requires ack_timeout: has no such";
    assert_outcome(&report.cells[0], Outcome::Unsupported, None, reason);
    assert!(report.cells[0].histories.is_empty());
    assert_eq!(report.exit_code(), 3);
    // One passing cell beside the unsupported one is enough.
    let passing = World::new().plan.cells.remove(0);
    fixture.plan.cells.push(passing);
    fixture.stories = World::new().stories;
    assert_eq!(fixture.report().exit_code(), 0);
    fixture.tell(SUBJECT, remove_probes);
    assert_eq!(fixture.report().exit_code(), 3);
    fixture.tell(SUBJECT, doubled);
    assert_eq!(fixture.report().exit_code(), 1);
    fixture.plan.cells.clear();
    assert_eq!(fixture.report().exit_code(), 3);
    inconclusive(Cause::RunnerError, "the plan has no unit", |fixture| {
        fixture.cell().subject.push('2');
    });
}

#[test]
fn shared_controls_are_counted_once() {
    let mut fixture = World::new();
    let second_cell = fixture.plan.cells[0].clone();
    fixture.plan.cells.push(second_cell);
    let summary = fixture.report().summary;
    assert_eq!((summary.cells, summary.controls, summary.controls_caught), (2, 1, 1));
    fixture.stories.insert(CONTROL.to_owned(), fixture.stories[BASELINE].clone());
    let summary = fixture.report().summary;
    assert_eq!((summary.cells, summary.controls, summary.controls_caught), (2, 1, 0));
}

#[test]
fn same_evidence_gives_the_same_report() {
    let report_json = || serde_json::to_string(&World::new().report()).unwrap();
    assert_eq!(report_json(), report_json());
    assert!(report_json().contains(r#""check":"effects""#));
}
