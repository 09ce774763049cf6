//! Tests the receipt of a `kill` fault. It needs the trigger, the SIGKILL, and probes of the
//! database and the broker before and after it that agree with the self-reported failpoint.

use ackproof::internals::{Event, Exit, Failpoint, FaultSpec, FaultStage, ProbeTiming, Role};
use ackproof::{Cause, CellReport};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

fn is_trigger(event: &Event) -> bool {
    matches!(event, Event::Fault(step) if matches!(step.stage, FaultStage::Triggered { .. }))
}

fn is_kill(event: &Event) -> bool {
    matches!(event, Event::Fault(step) if matches!(step.stage, FaultStage::Killed { .. }))
}

fn is_probe(event: &Event, timing: ProbeTiming) -> bool {
    matches!(event, Event::Probe(probe) if probe.when == timing)
}

/// Judges the run after `edit` has been applied to each of the subject's records.
fn judge_edited(edit: impl Fn(&mut Event)) -> CellReport {
    judge_cell(|fixture| fixture.edit_history(SUBJECT, |history| history.edit(edit)))
}

#[test]
fn kill_needs_its_trigger_its_signal_and_both_probes() {
    use ProbeTiming::{After, Before};
    let cause = Cause::FaultNotLanded;
    assert_inconclusive_without(cause, "never triggered", is_trigger);
    assert_inconclusive_without(cause, "but not killed", is_kill);
    assert_inconclusive_without(cause, "while consumer/1 was held", |event| {
        is_probe(event, Before)
    });
    assert_inconclusive_without(cause, "after consumer/1 was killed", |event| {
        is_probe(event, After)
    });
    assert_probe_refutes_kill("the database has no effect", Before, |probe| probe.effects = 0);
    assert_probe_refutes_kill("effect count changed from 1 to 0", After, |probe| probe.effects = 0);
    assert_probe_refutes_kill("was already acknowledged", Before, |probe| probe.acked = Some(true));
    assert_probe_refutes_kill("by the time the worker was killed", After, |probe| {
        probe.acked = Some(true)
    });
    assert_probe_refutes_kill("did not report the message's ACK state", Before, |probe| {
        probe.acked = None
    });
    assert_probe_refutes_kill("did not report the message's ACK state", After, |probe| {
        probe.acked = None
    });
    assert_probe_refutes_kill("different groups or subscriptions", After, |probe| {
        probe.destination.push('2')
    });
    assert_probe_refutes_kill("while consumer/1 was held", Before, |probe| {
        probe.event = event_id(1)
    });
    assert_probe_refutes_kill("while consumer/1 was held", Before, |probe| probe.fault.push('2'));
    // These probes agree with each other, but not with the worker's report.
    let report = judge_edited(|event| {
        if let Event::Probe(probe) = event {
            probe.effects = 0;
        }
    });
    assert_unconfirmed(&report, "the worker reported before_ack, but the database has no effect");
}

#[track_caller]
fn assert_stage_refutes_kill(reason: &str, edit_stage: fn(&mut FaultStage)) {
    let report = judge_edited(|event| {
        if let Event::Fault(step) = event {
            edit_stage(&mut step.stage);
        }
    });
    assert_unconfirmed(&report, reason);
}

#[test]
fn kill_must_match_the_scenario() {
    assert_stage_refutes_kill("triggered at received", |stage| {
        if let FaultStage::Triggered { point, .. } = stage {
            *point = Some(Failpoint::Received);
        }
    });
    assert_stage_refutes_kill("triggered by e-0001, not by event 2", |stage| {
        if let FaultStage::Triggered { event, .. } = stage {
            *event = Some(event_id(1));
        }
    });
    assert_stage_refutes_kill("triggered by other/1, not by consumer", |stage| {
        if let FaultStage::Triggered { process: target, .. } = stage {
            *target = Some(process("other/1"));
        }
    });
    assert_stage_refutes_kill("lacks a worker", |stage| {
        if let FaultStage::Triggered { process, .. } = stage {
            *process = None;
        }
    });
    assert_stage_refutes_kill("consumer/1 was held, but consumer/0 was killed", |stage| {
        if let FaultStage::Killed { process: target, .. } = stage {
            *target = process("consumer/0");
        }
    });
    assert_stage_refutes_kill("signal 15 and exited with code 0", |stage| {
        if let FaultStage::Killed { signal, exit, .. } = stage {
            *signal = 15;
            *exit = Exit::Code(0);
        }
    });
    assert_stage_refutes_kill("signal 9 and exited with code 0", |stage| {
        if let FaultStage::Killed { exit, .. } = stage {
            *exit = Exit::Code(0);
        }
    });
}

fn plan_kill_at(fixture: &mut RunFixture, point: Failpoint) {
    let mut spec = kill_spec();
    spec.when.point = point;
    set_fault(fixture.unit_mut(SUBJECT), FaultSpec::Kill(spec));
}

/// Changes the failpoint of a trigger's record, and leaves other records alone.
fn set_trigger_point(event: &mut Event, failpoint: Failpoint) {
    if let Event::Fault(step) = event
        && let FaultStage::Triggered { point, .. } = &mut step.stage
    {
        *point = Some(failpoint);
    }
}

/// Each probe is given as its effect count and whether the message is acknowledged.
fn judge_kill_at(point: Failpoint, before: (u64, bool), after: (u64, bool)) -> CellReport {
    let edit = |event: &mut Event| {
        set_trigger_point(event, point.worker_failpoint());
        if let Event::Probe(probe) = event {
            let (effect_count, is_acked) =
                if probe.when == ProbeTiming::Before { before } else { after };
            probe.effects = effect_count;
            probe.acked = Some(is_acked);
        }
    };
    judge_cell(|fixture| {
        plan_kill_at(fixture, point);
        fixture.edit_history(SUBJECT, |history| history.edit(edit));
    })
}

#[test]
fn probes_must_agree_with_the_failpoint() {
    for (point, before, after) in [
        (Failpoint::Received, (0, false), (0, false)),
        (Failpoint::BeforeEffect, (0, false), (0, false)),
        (Failpoint::BeforeEffect, (0, true), (0, true)),
        (Failpoint::InTransaction, (0, false), (0, false)),
        (Failpoint::EffectCommitted, (1, false), (1, false)),
        (Failpoint::BeforeAck, (1, false), (1, false)),
        (Failpoint::AckReturned, (1, false), (1, true)),
        (Failpoint::AckVisible, (0, true), (0, true)),
        (Failpoint::BeforeNack, (0, false), (0, false)),
        (Failpoint::DlqPublished, (0, false), (0, false)),
    ] {
        assert_passes(&judge_kill_at(point, before, after));
    }
    for (point, before, after, reason) in [
        (
            Failpoint::Received,
            (1, false),
            (1, false),
            "received, but its effect was already committed",
        ),
        (
            Failpoint::BeforeEffect,
            (1, false),
            (1, false),
            "before_effect, but its effect was already committed",
        ),
        (Failpoint::InTransaction, (0, false), (1, false), "effect count changed from 0 to 1"),
        (
            Failpoint::InTransaction,
            (1, false),
            (1, false),
            "in_transaction, but its effect was already committed",
        ),
        (Failpoint::EffectCommitted, (0, false), (0, false), "the database has no effect"),
        (Failpoint::EffectCommitted, (1, true), (1, true), "already acknowledged"),
        (Failpoint::BeforeAck, (1, false), (1, true), "by the time the worker was killed"),
        (Failpoint::AckVisible, (0, false), (0, true), "before the ACK was visible"),
        (Failpoint::AckVisible, (0, true), (0, false), "the ACK was lost after the crash"),
        (
            Failpoint::BeforeNack,
            (0, true),
            (0, true),
            "before_nack, but the message was already acknowledged",
        ),
        (Failpoint::DlqPublished, (0, false), (0, true), "by the time"),
    ] {
        assert_unconfirmed(&judge_kill_at(point, before, after), reason);
    }
}

#[test]
fn successor_may_acknowledge_before_the_second_probe() {
    let late_probe = probe("kill", ProbeTiming::After, 2, 1, true);
    let report = judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| {
            history.without(|event| is_probe(event, ProbeTiming::After)).and(late_probe)
        });
    });
    assert_passes(&report);
}

#[test]
fn effect_of_an_earlier_delivery_does_not_contradict_the_failpoint() {
    let report = judge_cell(|fixture| {
        plan_kill_at(fixture, Failpoint::Received);
        fixture.edit_history(SUBJECT, |history| {
            let mut events = Vec::new();
            for mut event in history.build().events().cloned() {
                if is_trigger(&event) {
                    events.push(received("consumer/1", 2));
                    set_trigger_point(&mut event, Failpoint::Received);
                }
                events.push(event);
            }
            HistoryBuilder::new().extend(events)
        });
    });
    assert_passes(&report);
}

/// The killed process is a redriver, and the probes count this many redriven dead letters.
fn judge_redriver_kill(point: Failpoint, before: Option<u64>, after: Option<u64>) -> CellReport {
    let edit = |event: &mut Event| {
        set_trigger_point(event, point);
        match event {
            Event::WorkerStarted { process: worker, role, .. }
                if *worker == process("consumer/1") =>
            {
                *role = Role::Redriver;
            }
            Event::Probe(probe) => {
                probe.redriven = if probe.when == ProbeTiming::Before { before } else { after };
                probe.effects = 0;
            }
            _ => {}
        }
    };
    judge_cell(|fixture| {
        plan_kill_at(fixture, point);
        fixture.unit_mut(SUBJECT).checks.clear();
        fixture.edit_history(SUBJECT, |history| history.edit(edit));
    })
}

#[test]
fn kill_after_a_redrive_needs_a_recorded_redrive() {
    let report = judge_redriver_kill(Failpoint::Redriven, Some(1), Some(1));
    assert_passes(&report);
    assert!(report.faults[0].receipt.contains("1 redriven"), "{}", report.faults[0].receipt);
    // Before it acknowledges a dead letter, the redriver may have recorded none.
    assert_passes(&judge_redriver_kill(Failpoint::BeforeAck, Some(0), Some(0)));
    for (before, after, reason) in [
        (Some(0), Some(0), "a redrive but recorded none"),
        (None, Some(1), "redriven dead letters was not read"),
        (Some(1), None, "redriven dead letters was not read"),
    ] {
        assert_unconfirmed(&judge_redriver_kill(Failpoint::Redriven, before, after), reason);
    }
}

#[derive(PartialEq)]
enum Side {
    Before,
    After,
}

/// Moves the subject's probes with this timing to one side of the record that `is_anchor` matches.
fn judge_moved_probe(timing: ProbeTiming, side: Side, is_anchor: fn(&Event) -> bool) -> CellReport {
    judge_cell(|fixture| {
        fixture.edit_history(SUBJECT, |history| {
            let (probes, mut events): (Vec<Event>, Vec<Event>) =
                history.build().events().cloned().partition(|event| is_probe(event, timing));
            let anchor = events.iter().position(is_anchor).expect("the step");
            let index = if side == Side::After { anchor + 1 } else { anchor };
            events.splice(index..index, probes);
            HistoryBuilder::new().extend(events)
        });
    })
}

#[test]
fn probe_counts_only_on_its_side_of_the_kill() {
    let report = judge_moved_probe(ProbeTiming::Before, Side::Before, is_trigger);
    assert_unconfirmed(&report, "while consumer/1 was held");
    let report = judge_moved_probe(ProbeTiming::Before, Side::After, is_kill);
    assert_unconfirmed(&report, "while consumer/1 was held");
    let report = judge_moved_probe(ProbeTiming::After, Side::Before, is_kill);
    assert_unconfirmed(&report, "after consumer/1 was killed");
    assert_passes(&judge_moved_probe(ProbeTiming::Before, Side::After, is_trigger));
    assert_passes(&judge_moved_probe(ProbeTiming::After, Side::After, is_kill));
}
