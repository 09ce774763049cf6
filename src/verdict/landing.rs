//! Receipts: did each fault land where the scenario wanted it, by what the runner itself saw?
//! A fault's spec and its steps in the history come in; a report with one sentence comes out.
//! It must never take a worker's claim as the proof: ledger, broker and kernel have to agree.

use super::FaultReport;
use super::barrier::barrier;
use super::bracket::kill;
use super::outage::{restart, swap};
use super::terminate::at_point;
use super::wire::{cut, frame, wanted};
use crate::checks::Scope;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::{Point, wire_name};
use crate::spec::admin::AdminSpec;
use crate::spec::descriptor::Trigger;
use crate::spec::frame::AfterFrame;
use crate::spec::freeze::FreezeSpec;
use crate::spec::kill::AfterKill;
use crate::spec::stall::{StallEnd, StallSpec};
use crate::spec::withhold::WithholdSpec;
use crate::spec::{EventRef, FaultSpec, PointTrigger, unbuilt};

/// Landed with its proof, or not with the reason.
pub(super) type Landing = Result<String, String>;

/// Where and when a point trigger fired.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fired<'a> {
    pub seq: u64,
    pub process: &'a Process,
    pub event: &'a str,
}

/// Receipts of all faults of a unit, in the order of its scenario.
pub(super) fn receipts(history: &History, scope: &Scope) -> Vec<FaultReport> {
    scope.faults.iter().flat_map(|fault| receipt(fault, history, scope)).collect()
}

fn receipt(fault: &FaultSpec, history: &History, scope: &Scope) -> Vec<FaultReport> {
    let (kind, target, landing, healed) = match fault {
        FaultSpec::Kill(spec) => {
            let healed = match spec.then {
                AfterKill::Restart => restarted(history, fault.id()),
                AfterKill::StayDead => None,
            };
            ("kill", spec.when.worker.clone(), kill(spec, history), healed)
        }
        FaultSpec::Terminate(spec) => {
            let healed = fault.starts_again().and_then(|_| restarted(history, fault.id()));
            ("terminate", spec.when.worker.clone(), at_point(spec, history), healed)
        }
        FaultSpec::Stall(spec) => {
            ("stall", spec.when.worker.clone(), stall(spec, history, scope), None)
        }
        FaultSpec::Freeze(spec) => {
            let healed = Some(healed(history, fault.id()));
            ("freeze", spec.when.worker.clone(), freeze(spec, history, scope), healed)
        }
        FaultSpec::Barrier(spec) => {
            let names: Vec<&str> = spec.workers().into_iter().collect();
            ("barrier", names.join(", "), barrier(spec, history), None)
        }
        FaultSpec::Withhold(spec) => {
            let healed = spec.heal_in.as_ref().map(|_| healed(history, fault.id()));
            ("withhold", wire_name(&spec.piece), withheld(spec, history), healed)
        }
        FaultSpec::Admin(spec) => {
            ("admin", spec.topic.to_string(), administered(spec, history), None)
        }
        FaultSpec::Cut(spec) => {
            let target = format!("proxy to the {}", wire_name(&spec.link));
            ("cut", target, cut(spec, history), Some(healed(history, fault.id())))
        }
        FaultSpec::Frame(spec) => {
            let again = spec.then.filter(|then| *then == AfterFrame::Restart);
            let healed = again.and_then(|_| restarted(history, fault.id()));
            ("frame", spec.worker.clone(), frame(spec, history), healed)
        }
        FaultSpec::Restart(spec) => {
            let healed = Some(healed(history, fault.id()));
            ("restart", wire_name(&spec.target), restart(spec, history, scope), healed)
        }
        FaultSpec::Swap(spec) => {
            let healed = Some(healed(history, fault.id()));
            ("swap", wire_name(&spec.target), swap(spec, history, scope), healed)
        }
        FaultSpec::Chaos(spec) => return super::chaos::receipts(spec, history),
        FaultSpec::Skew(_) => {
            let why = unbuilt::reason(fault).unwrap_or("this fault was never injected");
            ("unbuilt", String::from("nothing"), Err(why.to_owned()), None)
        }
    };
    vec![FaultReport {
        id: fault.id().to_owned(),
        kind: kind.to_owned(),
        trigger: trigger(fault),
        target,
        landed: landing.is_ok(),
        receipt: landing.unwrap_or_else(|why| why),
        healed,
    }]
}

fn trigger(fault: &FaultSpec) -> String {
    match fault.describe().trigger {
        Trigger::Failpoint(failpoint) => point(failpoint),
        Trigger::Frame(spec) => wanted(spec),
        Trigger::InPhase { frame: Some(frame), .. } => wanted(&frame.severed(fault.id())),
        Trigger::InPhase { phase, frame: None } => format!("in phase {phase}"),
        Trigger::AfterPhase(phase) => format!("after phase {phase}"),
        Trigger::Start | Trigger::Schedule => String::from("start"),
    }
}

fn point(when: &PointTrigger) -> String {
    match when.event {
        EventRef::Ordinal(n) => format!("{} of event {n}", when.point),
        EventRef::Arrival(n) => format!("{}, arrival {n}", when.point),
    }
}

/// Steps of one fault with the numbers of their records.
pub(super) fn steps<'a>(
    history: &'a History,
    fault: &'a str,
) -> impl Iterator<Item = (u64, &'a FaultStage)> {
    history.global().filter_map(move |record| match &record.event {
        Event::Fault(step) if step.fault == fault => Some((record.seq, &step.stage)),
        _ => None,
    })
}

/// That the fault began in the middle of its phase.
pub(super) fn begun(history: &History, fault: &str, phase: &str) -> Landing {
    match steps(history, fault).any(|(_, stage)| matches!(stage, FaultStage::Triggered { .. })) {
        true => Ok(format!("phase {phase} was in progress")),
        false => Err(format!("never triggered: phase {phase} did not reach its midpoint")),
    }
}

/// That the trigger fired, on the worker, point and event that the scenario names.
pub(super) fn fired<'a>(
    history: &'a History,
    fault: &'a str,
    when: &PointTrigger,
) -> Result<Fired<'a>, String> {
    fired_by(history, fault, when, &[&when.worker])
}

/// The same, where any of several workers may have been the first.
pub(super) fn fired_by<'a>(
    history: &'a History,
    fault: &'a str,
    when: &PointTrigger,
    workers: &[&str],
) -> Result<Fired<'a>, String> {
    let triggered = steps(history, fault).find_map(|(seq, stage)| match stage {
        FaultStage::Triggered { process, point, event } => Some((seq, process, point, event)),
        _ => None,
    });
    let Some((seq, process, point, event)) = triggered else {
        return Err(format!("never triggered: {} did not reach {}", when.worker, when.point));
    };
    let (Some(process), Some(point), Some(event)) = (process, point, event) else {
        return Err(String::from("the trigger record lacks a worker, failpoint or event"));
    };
    if !workers.iter().any(|worker| process.is_of(worker)) {
        return Err(format!("triggered by {process}, not by {}", workers.join(" or ")));
    }
    // The gate of the runner is armed at the point that the worker knows.
    if *point != when.point && *point != when.point.armed_as() {
        return Err(format!("triggered at {point}, not at {}", when.point));
    }
    if let EventRef::Ordinal(ordinal) = when.event {
        let wanted = history.id_at(ordinal);
        if wanted != Some(event) {
            return Err(format!("triggered by {event}, not by event {ordinal}"));
        }
    }
    Ok(Fired { seq, process, event })
}

/// Numbers of the records in which another process received this event.
pub(super) fn received_by_others<'a>(
    history: &'a History,
    fired: Fired<'a>,
) -> impl Iterator<Item = (u64, &'a Process)> {
    history.records().iter().filter_map(move |record| match &record.event {
        Event::ClaimAt(at)
            if at.point == Point::Received
                && at.event == fired.event
                && at.process != *fired.process =>
        {
            Some((record.seq, &at.process))
        }
        _ => None,
    })
}

/// Numbers of the records in which the database shows another process waiting for this one.
fn waiting_for<'a>(
    history: &'a History,
    fired: Fired<'a>,
) -> impl Iterator<Item = (u64, &'a Process)> {
    history.records().iter().filter_map(move |record| match &record.event {
        Event::Blocked { event, waiter, blocker }
            if event == fired.event && blocker == fired.process && waiter != blocker =>
        {
            Some((record.seq, waiter))
        }
        _ => None,
    })
}

/// Stopped by the kernel's word while it had the event, for as long as the scenario wants.
fn freeze(spec: &FreezeSpec, history: &History, scope: &Scope) -> Landing {
    let fired = fired(history, &spec.id, &spec.when)?;
    let process = fired.process;
    let mut frozen = steps(history, &spec.id).filter_map(|(seq, stage)| match stage {
        FaultStage::Frozen { process: of, proof, stopped } if of == process => {
            Some((seq, proof, *stopped))
        }
        _ => None,
    });
    match frozen.next() {
        None => Err(format!("{process} was not frozen")),
        Some((_, proof, false)) => Err(format!("{process} did not stop: {proof}")),
        Some((seq, _, true)) if seq < fired.seq => {
            Err(format!("{process} was frozen before it received the event"))
        }
        Some((_, proof, true)) => {
            let held = held_until(&spec.id, &spec.until, fired, history, scope)?;
            Ok(format!("{held}; {proof}"))
        }
    }
}

fn stall(spec: &StallSpec, history: &History, scope: &Scope) -> Landing {
    let fired = fired(history, &spec.id, &spec.when)?;
    let landed = held_until(&spec.id, &spec.until, fired, history, scope)?;
    // That it is held is the worker's own word: a handler that passes other points is not.
    let since = history.records().iter().filter(|record| record.seq > fired.seq);
    let mut until_released = since.map(|record| &record.event).take_while(|event| {
        !matches!(event, Event::Fault(step)
            if step.fault == spec.id && matches!(step.stage, FaultStage::Held { .. }))
    });
    // Concurrent handlers of the process continue with other events.
    let is_concurrent = history.events().any(|event| {
        matches!(event, Event::ClaimOptions { process, effective }
            if process == fired.process && effective.contains_key("handler_threads"))
    });
    let held = history.records().iter().rev().find_map(|record| match &record.event {
        Event::ClaimAt(at) if record.seq < fired.seq && at.held && at.event == fired.event => {
            (at.process == *fired.process).then_some(at.delivery)
        }
        _ => None,
    });
    let went_on = until_released.find_map(|event| match event {
        Event::ClaimAt(at)
            if is_concurrent && (at.event != fired.event || Some(at.delivery) != held) =>
        {
            None
        }
        Event::ClaimAt(at) if at.process == *fired.process => Some((at.point, &at.event)),
        _ => None,
    });
    let Fired { process, event, .. } = fired;
    match went_on {
        Some((point, next)) => Err(format!(
            "{process} reported being held with {event}, but continued to {point} of {next}"
        )),
        None => Ok(landed),
    }
}

/// Held with its event until the end that the scenario wants.
fn held_until(
    fault: &str,
    end: &StallEnd,
    fired: Fired<'_>,
    history: &History,
    scope: &Scope,
) -> Landing {
    let held = steps(history, fault).find_map(|(seq, stage)| match stage {
        FaultStage::Held { process, held_us, until, reached } if process == fired.process => {
            Some((seq, *held_us, until, *reached))
        }
        _ => None,
    });
    let Fired { process, event, .. } = fired;
    let Some((released, held_us, seen, reached)) = held else {
        return Err(format!("{process} was not held with {event}"));
    };
    let held_ms = held_us / 1000;
    if !reached {
        return Err(format!("{process} held {event} for {held_ms} ms, but `until` was never met"));
    }
    match end {
        StallEnd::ReceivedElsewhere => {
            let inside = |(seq, _): &(u64, &Process)| fired.seq < *seq && *seq < released;
            if let Some((_, other)) = received_by_others(history, fired).find(inside) {
                let until = format!("until {other} received it");
                return Ok(format!("{process} held {event} for {held_ms} ms, {until}"));
            }
            // It may have had the event before; the database's word is better than its own anyway.
            let Some((_, other)) = waiting_for(history, fired).find(inside) else {
                return Err(format!("no other process received {event} while {process} held it"));
            };
            let until = format!("while {other} waited for it in the database");
            Ok(format!("{process} held {event} for {held_ms} ms, {until}"))
        }
        StallEnd::AnotherAtWork => {
            Ok(format!("{process} held {event} for {held_ms} ms; then: {seen}"))
        }
        StallEnd::PercentOfAckTimeout(percent) => {
            let Some(limit_ms) = scope.ack_timeout_ms else {
                return Err(String::from("no ack timeout is configured"));
            };
            if held_us.saturating_mul(100) < limit_ms.saturating_mul(1000 * u64::from(*percent)) {
                let short = format!("less than {percent}% of {limit_ms} ms");
                return Err(format!("{process} held {event} for {held_ms} ms, {short}"));
            }
            Ok(format!("{process} held {event} for {held_ms} ms, {percent}% of {limit_ms} ms"))
        }
        StallEnd::AfterMs(ms) => {
            if held_us < u64::from(*ms).saturating_mul(1000) {
                return Err(format!("{process} held {event} for {held_ms} ms, less than {ms} ms"));
            }
            Ok(format!("{process} held {event} for {held_ms} ms (minimum {ms} ms)"))
        }
        StallEnd::Phase(name) => {
            let begins = |event: &Event| matches!(event, Event::Phase { name: n } if n == name);
            let mut meanwhile = history.records().iter();
            let begun = meanwhile.find(|record| record.seq > fired.seq && begins(&record.event));
            match begun.is_some_and(|record| record.seq < released) {
                true => Ok(format!("{process} held {event} for {held_ms} ms, into phase {name}")),
                false => Err(format!("phase {name} did not begin while {process} held {event}")),
            }
        }
    }
}

fn withheld(spec: &WithholdSpec, history: &History) -> Landing {
    let piece = wire_name(&spec.piece);
    let mut proofs = steps(history, &spec.id).filter_map(|(_, stage)| match stage {
        FaultStage::Withheld { proof, absent, .. } => Some((proof, *absent)),
        _ => None,
    });
    // A service that is judged by its final state may create the missing piece itself.
    let may_appear = crate::checks::state::tables(history).next().is_some();
    match (proofs.next(), proofs.find(|(_, absent)| !absent && !may_appear)) {
        (None, _) => Err(format!("the absence of the {piece} was not checked")),
        (Some((proof, false)), _) | (Some(_), Some((proof, _))) => {
            Err(format!("the {piece} exists: {proof}"))
        }
        (Some((proof, true)), None) => Ok(format!("the {piece} is absent: {proof}")),
    }
}

fn administered(spec: &AdminSpec, history: &History) -> Landing {
    let action = wire_name(&spec.action);
    let answer = steps(history, &spec.id).find_map(|(_, stage)| match stage {
        FaultStage::Administered { answer, took_effect, .. } => Some((answer, *took_effect)),
        _ => None,
    });
    match answer {
        None => Err(format!("{action} was never run")),
        Some((answer, false)) => Err(format!("{action} had no effect: {answer}")),
        Some((answer, true)) => Ok(format!("{action} took effect: {answer}")),
    }
}

fn healed(history: &History, fault: &str) -> bool {
    let last = steps(history, fault).filter_map(|(_, stage)| match stage {
        FaultStage::Healed { verified, .. } => Some(*verified),
        _ => None,
    });
    last.last().unwrap_or(false)
}

/// Whether a later incarnation of the killed worker became ready, or has subscribed where it is a
/// program; absent if nothing was killed.
fn restarted(history: &History, fault: &str) -> Option<bool> {
    let (seq, dead) = steps(history, fault).find_map(|(seq, stage)| match stage {
        FaultStage::Killed { process, .. } => Some((seq, process)),
        _ => None,
    })?;
    let mut later = history.records().iter().filter(|record| record.seq > seq);
    let back = later.any(|record| match &record.event {
        Event::ClaimReady { process } | Event::Subscribed { process } => {
            process.worker == dead.worker && process.incarnation > dead.incarnation
        }
        _ => false,
    });
    let denied = steps(history, fault)
        .any(|(_, stage)| matches!(stage, FaultStage::Healed { verified: false, .. }));
    Some(back && !denied)
}
