//! The bracket of a kill: trigger, two looks, signal and death, each where it belongs.
//! A `World` whose consumer was killed comes in; parts of its bracket are taken away or changed.
//! It must never accept what the worker only announced.

use ackproof::evidence::event::{Event, Exit, FaultStage, ProbeTiming};
use ackproof::names::{Cause, Failpoint, Outcome, Role};
use ackproof::spec::FaultSpec;
use ackproof::verdict::CellReport;

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

#[test]
fn a_kill_lands_only_with_its_whole_bracket() {
    let not = Cause::FaultNotLanded;
    let stage = |pick: fn(&FaultStage) -> bool| {
        move |event: &Event| match event {
            Event::Fault(step) => pick(&step.stage),
            _ => false,
        }
    };
    let probes = |when| move |event: &Event| matches!(event, Event::Probe(p) if p.when == when);
    without(not, "never triggered", stage(|s| matches!(s, FaultStage::Triggered { .. })));
    without(not, "but not killed", stage(|s| matches!(s, FaultStage::Killed { .. })));
    without(not, "while consumer/1 was held", probes(ProbeTiming::Before));
    without(not, "after consumer/1 was killed", probes(ProbeTiming::After));
    lying("the database has no effect", ProbeTiming::Before, |probe| probe.effects = 0);
    lying("effect count changed from 1 to 0", ProbeTiming::After, |p| p.effects = 0);
    lying("was already acknowledged", ProbeTiming::Before, |p| p.acked = Some(true));
    lying("by the time the worker was killed", ProbeTiming::After, |p| p.acked = Some(true));
    lying("did not report the message's ACK state", ProbeTiming::Before, |p| p.acked = None);
    lying("did not report the message's ACK state", ProbeTiming::After, |p| p.acked = None);
    lying("different groups or subscriptions", ProbeTiming::After, |p| p.destination.push('2'));
    lying("while consumer/1 was held", ProbeTiming::Before, |p| p.event = id(1));
    lying("while consumer/1 was held", ProbeTiming::Before, |p| p.fault.push('2'));
    // Both looks without an effect agree with each other, and not with what the worker says.
    inconclusive(not, "the worker reported before_ack, but the database has no effect", |world| {
        world.tell(SUBJECT, |story| {
            story.with(|event| {
                if let Event::Probe(probe) = event {
                    probe.effects = 0;
                }
            })
        });
    });
}

#[test]
fn a_kill_has_to_be_the_one_that_was_asked_for() {
    let change = |reason: &str, change: fn(&mut FaultStage)| {
        inconclusive(Cause::FaultNotLanded, reason, |world| {
            world.tell(SUBJECT, |story| {
                story.with(|event| {
                    if let Event::Fault(step) = event {
                        change(&mut step.stage);
                    }
                })
            });
        });
    };
    change("triggered at received", |stage| {
        if let FaultStage::Triggered { point, .. } = stage {
            *point = Some(Failpoint::Received);
        }
    });
    change("triggered by e-0001, not by event 2", |stage| {
        if let FaultStage::Triggered { event, .. } = stage {
            *event = Some(id(1));
        }
    });
    change("triggered by other/1, not by consumer", |stage| {
        if let FaultStage::Triggered { process: who, .. } = stage {
            *who = Some(process("other/1"));
        }
    });
    change("lacks a worker", |stage| {
        if let FaultStage::Triggered { process, .. } = stage {
            *process = None;
        }
    });
    change("consumer/1 was held, but consumer/0 was killed", |stage| {
        if let FaultStage::Killed { process: who, .. } = stage {
            *who = process("consumer/0");
        }
    });
    change("signal 15 and exited with code 0", |stage| {
        if let FaultStage::Killed { signal, exit, .. } = stage {
            (*signal, *exit) = (15, Exit::Code(0));
        }
    });
    change("signal 9 and exited with code 0", |stage| {
        if let FaultStage::Killed { exit, .. } = stage {
            *exit = Exit::Code(0);
        }
    });
}

/// Kill at another point, with these two looks (effects, acknowledged).
fn kill_at(point: Failpoint, before: (u64, bool), after: (u64, bool)) -> CellReport {
    cell(|world| {
        let FaultSpec::Kill(mut spec) = kill() else { unreachable!() };
        spec.when.point = point;
        set_fault(world.unit(SUBJECT), FaultSpec::Kill(spec));
        world.tell(SUBJECT, |story| {
            story.with(|event| match event {
                Event::Fault(step) => {
                    if let FaultStage::Triggered { point: at, .. } = &mut step.stage {
                        *at = Some(point.worker_failpoint());
                    }
                }
                Event::Probe(probe) => {
                    let seen = if probe.when == ProbeTiming::Before { before } else { after };
                    (probe.effects, probe.acked) = (seen.0, Some(seen.1));
                }
                _ => {}
            })
        });
    })
}

#[test]
fn the_looks_have_to_agree_with_the_point() {
    let (no, yes) = (false, true);
    for (point, before, after) in [
        (Failpoint::Received, (0, no), (0, no)),
        (Failpoint::BeforeEffect, (0, no), (0, no)),
        (Failpoint::BeforeEffect, (0, yes), (0, yes)),
        (Failpoint::InTransaction, (0, no), (0, no)),
        (Failpoint::EffectCommitted, (1, no), (1, no)),
        (Failpoint::BeforeAck, (1, no), (1, no)),
        (Failpoint::AckReturned, (1, no), (1, yes)),
        (Failpoint::AckVisible, (0, yes), (0, yes)),
        (Failpoint::BeforeNack, (0, no), (0, no)),
        (Failpoint::DlqPublished, (0, no), (0, no)),
    ] {
        let cell = kill_at(point, before, after);
        assert_outcome(&cell, Outcome::Pass, None, "");
    }
    for (point, before, after, reason) in [
        (Failpoint::Received, (1, no), (1, no), "received, but its effect was already committed"),
        (
            Failpoint::BeforeEffect,
            (1, no),
            (1, no),
            "before_effect, but its effect was already committed",
        ),
        (Failpoint::InTransaction, (0, no), (1, no), "effect count changed from 0 to 1"),
        (
            Failpoint::InTransaction,
            (1, no),
            (1, no),
            "in_transaction, but its effect was already committed",
        ),
        (Failpoint::EffectCommitted, (0, no), (0, no), "the database has no effect"),
        (Failpoint::EffectCommitted, (1, yes), (1, yes), "already acknowledged"),
        (Failpoint::BeforeAck, (1, no), (1, yes), "by the time the worker was killed"),
        (Failpoint::AckVisible, (0, no), (0, yes), "before the ACK was visible"),
        (Failpoint::AckVisible, (0, yes), (0, no), "the ACK was lost after the crash"),
        (
            Failpoint::BeforeNack,
            (0, yes),
            (0, yes),
            "before_nack, but the message was already acknowledged",
        ),
        (Failpoint::DlqPublished, (0, no), (0, yes), "by the time"),
    ] {
        let cell = kill_at(point, before, after);
        let cause = Some(Cause::FaultNotLanded);
        assert_outcome(&cell, Outcome::Inconclusive, cause, reason);
    }
}

#[test]
fn what_another_worker_did_meanwhile_is_not_the_dead_ones() {
    let cell = cell(|world| {
        world.tell(SUBJECT, |story| {
            let before = |event: &Event| {
                !matches!(event, Event::Probe(probe) if probe.when == ProbeTiming::After)
            };
            let acked = probe("kill", ProbeTiming::After, 2, 1, true);
            // Its successor had it, and acknowledged it, before the runner could look again.
            story.without(|event| !before(event)).and(acked)
        });
    });
    assert_outcome(&cell, Outcome::Pass, None, "");
}

#[test]
fn an_effect_of_an_earlier_handing_over_is_no_lie() {
    let earlier = |world: &mut World| {
        let FaultSpec::Kill(mut spec) = kill() else { unreachable!() };
        spec.when.point = Failpoint::Received;
        set_fault(world.unit(SUBJECT), FaultSpec::Kill(spec));
        world.tell(SUBJECT, |story| {
            let events: Vec<_> = story.history().events().cloned().collect();
            let events = events.into_iter().flat_map(|event| match event {
                Event::Fault(mut step) => {
                    if let FaultStage::Triggered { point, .. } = &mut step.stage {
                        *point = Some(Failpoint::Received);
                        return vec![received("consumer/1", 2), Event::Fault(step)];
                    }
                    vec![Event::Fault(step)]
                }
                other => vec![other],
            });
            Story::new().all(events.collect::<Vec<_>>())
        });
    };
    assert_outcome(&cell(earlier), Outcome::Pass, None, "");
}

#[test]
fn a_redriver_is_held_with_letters_recorded() {
    let redriver = |held_at: Failpoint, before: Option<u64>, after: Option<u64>| {
        cell(|world| {
            let FaultSpec::Kill(mut spec) = kill() else { unreachable!() };
            spec.when.point = held_at;
            set_fault(world.unit(SUBJECT), FaultSpec::Kill(spec));
            world.unit(SUBJECT).checks.clear();
            world.tell(SUBJECT, |story| {
                story.with(|event| match event {
                    Event::WorkerStarted { process: who, role, .. }
                        if *who == process("consumer/1") =>
                    {
                        *role = Role::Redriver;
                    }
                    Event::Fault(step) => {
                        if let FaultStage::Triggered { point, .. } = &mut step.stage {
                            *point = Some(held_at);
                        }
                    }
                    Event::Probe(probe) => {
                        let first = probe.when == ProbeTiming::Before;
                        probe.redriven = if first { before } else { after };
                        probe.effects = 0;
                    }
                    _ => {}
                })
            });
        })
    };
    let landed = redriver(Failpoint::Redriven, Some(1), Some(1));
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert!(landed.faults[0].receipt.contains("1 redriven"), "{}", landed.faults[0].receipt);
    // Before its ACK of a letter it may have recorded none.
    let landed = redriver(Failpoint::BeforeAck, Some(0), Some(0));
    assert_outcome(&landed, Outcome::Pass, None, "");
    let cause = Some(Cause::FaultNotLanded);
    for (before, after, reason) in [
        (Some(0), Some(0), "a redrive but recorded none"),
        (None, Some(1), "redriven dead letters was not read"),
        (Some(1), None, "redriven dead letters was not read"),
    ] {
        let cell = redriver(Failpoint::Redriven, before, after);
        assert_outcome(&cell, Outcome::Inconclusive, cause, reason);
    }
}

/// The subject's story with its looks of one kind moved before or behind a step of the fault.
fn looked(when: ProbeTiming, place: Place, step: fn(&FaultStage) -> bool) -> CellReport {
    cell(|world| {
        world.tell(SUBJECT, |story| {
            let (mut looks, mut events) = (Vec::new(), Vec::new());
            for event in story.history().events().cloned() {
                match &event {
                    Event::Probe(probe) if probe.when == when => looks.push(event),
                    _ => events.push(event),
                }
            }
            let is_step = |event: &Event| matches!(event, Event::Fault(own) if step(&own.stage));
            let at = events.iter().position(is_step).expect("the step");
            let at = if place == Place::Behind { at + 1 } else { at };
            events.splice(at..at, looks);
            Story::new().all(events)
        });
    })
}

#[derive(PartialEq)]
enum Place {
    Before,
    Behind,
}

#[test]
fn a_look_counts_on_its_own_side_of_the_death() {
    let triggered = |stage: &FaultStage| matches!(stage, FaultStage::Triggered { .. });
    let killed = |stage: &FaultStage| matches!(stage, FaultStage::Killed { .. });
    for (cell, reason) in [
        (looked(ProbeTiming::Before, Place::Before, triggered), "while consumer/1 was held"),
        (looked(ProbeTiming::Before, Place::Behind, killed), "while consumer/1 was held"),
        (looked(ProbeTiming::After, Place::Before, killed), "after consumer/1 was killed"),
    ] {
        assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::FaultNotLanded), reason);
    }
    for (when, place, step) in [
        (ProbeTiming::Before, Place::Behind, triggered as fn(&FaultStage) -> bool),
        (ProbeTiming::After, Place::Behind, killed),
    ] {
        assert_outcome(&looked(when, place, step), Outcome::Pass, None, "");
    }
}
