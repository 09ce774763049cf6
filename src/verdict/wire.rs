//! Receipts of faults on links: was the frame that the scenario names struck, were connections cut?
//! A fault's spec and its steps in the history come in; landed with one sentence, or why not.
//! It must never take a frame for struck that went on as if nothing had been.

use super::landing::{Landing, begun, fired, steps};
use super::outage::is_met;
use crate::checks::counted;
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::{goes_by, wire_name};
use crate::spec::cut::{Begin, CutSpec, HowCut, Pace};
use crate::spec::frame::{FrameAction, FrameSpec, Since, Which};

/// Which frame a fault waits for, in words.
pub(super) fn wanted(spec: &FrameSpec) -> String {
    let names: Vec<&str> = spec.frame.values().map(String::as_str).collect();
    let names = names.join(" or ");
    match spec.which {
        Which::Event(n) => format!("{names} of event {n}"),
        Which::Nth(n) => format!("{names}, number {n}"),
        Which::Since(Since { event, nth }) => {
            format!("{names}, number {nth} after event {event} was delivered")
        }
        Which::During(Since { event, nth }) => format!("{names}, number {nth} of event {event}"),
        Which::Every => format!("every {names}"),
    }
}

/// A frame was struck as its action says, and the worker died with it if it was to.
pub(super) fn frame(spec: &FrameSpec, history: &History) -> Landing {
    let (struck, sentence) = struck(spec, history)?;
    match (struck, spec.then) {
        _ if spec.action == FrameAction::Terminate => {
            match super::terminate::at_frame(&spec.id, history) {
                Ok(ending) => Ok(format!("{sentence} (terminate); {ending}")),
                Err(why) => Err(format!("{sentence}, but {why}")),
            }
        }
        _ if spec.action == FrameAction::HandOver => {
            let held = steps(history, &spec.id).find_map(|(_, stage)| match stage {
                FaultStage::Held { until, reached, .. } => Some((until.as_str(), *reached)),
                _ => None,
            });
            match held.unwrap_or(("no second instance was started", false)) {
                (until, true) => Ok(format!("{sentence} after a forced handover: {until}")),
                (why, false) => Err(format!("{sentence}, but {why}")),
            }
        }
        (1, Some(_)) if !was_killed(history, &spec.id, u64::MAX) => {
            Err(format!("{sentence}, but the worker was not killed"))
        }
        (1, _) => match super::black_box::confirmed(spec, history) {
            None => Ok(format!("{sentence} ({})", spec.action.label())),
            Some(Ok(state)) => Ok(format!("{sentence} ({}); {state}", spec.action.label())),
            Some(Err(why)) => Err(format!("{sentence}, but {why}")),
        },
        (more, _) => Ok(format!("{more} frames ({}); the first: {sentence}", spec.action.label())),
    }
}

/// How many frames with the right name, of the right worker, about the right event, went on as
/// often as the action lets them, and the first of them in words.
pub(super) fn struck(spec: &FrameSpec, history: &History) -> Result<(u32, String), String> {
    let wanted_event = match spec.which {
        Which::Event(n) => history.id_at(n),
        Which::Nth(_) | Which::Since(_) | Which::During(_) | Which::Every => None,
    };
    let copies = spec.action.forwarded_copies();
    let mut struck = 0;
    let mut sentence = String::new();
    for (seq, stage) in steps(history, &spec.id) {
        let FaultStage::FrameStruck { process, frame, id, bytes, events, passed } = stage else {
            continue;
        };
        if !process.is_of(&spec.worker) {
            return Err(format!(
                "the fault affected a frame of {process}, expected {}",
                spec.worker
            ));
        }
        if !spec.frame.values().any(|name| goes_by(frame, name)) {
            return Err(format!("the fault affected {frame}, expected {}", wanted(spec)));
        }
        if wanted_event.is_some_and(|wanted| !events.iter().any(|event| event == wanted)) {
            return Err(format!("the affected {frame} is not for {}", wanted_event.unwrap_or("?")));
        }
        if !copies.contains(passed) {
            let copies = copies.end();
            return Err(format!(
                "{frame} of {process} was forwarded {}, expected {copies}",
                counted(u64::from(*passed), "time")
            ));
        }
        if spec.action.holds() && !was_killed(history, &spec.id, seq) {
            return Err(format!("{frame} of {process} was not held until the worker was killed"));
        }
        struck += 1;
        if struck == 1 {
            let id = id.map(|id| format!(" {id}")).unwrap_or_default();
            let about = match events.is_empty() {
                true => String::new(),
                false => format!(" for {}", crate::checks::named(events)),
            };
            let fate = ["not forwarded", "forwarded once", "forwarded twice"][*passed as usize];
            sentence = format!("{frame}{id} of {process}{about}, {bytes} bytes, {fate}");
        }
    }
    match struck {
        0 => Err(format!("never triggered: no frame matched {}", wanted(spec))),
        _ => Ok((struck, sentence)),
    }
}

/// Whether the fault has ended its worker before this record.
fn was_killed(history: &History, fault: &str, before: u64) -> bool {
    let mut steps = steps(history, fault).take_while(|(seq, _)| *seq < before);
    steps.any(|(_, stage)| matches!(stage, FaultStage::Killed { .. }))
}

/// At least one connection was met, after the trigger.
pub(super) fn cut(spec: &CutSpec, history: &History) -> Landing {
    let trigger = match &spec.begins {
        Begin::At(when) => {
            let fired = fired(history, &spec.id, when)?;
            format!("{} was handling {}", fired.process, fired.event)
        }
        Begin::InPhase(phase) => {
            let trigger = begun(history, &spec.id, phase)?;
            let since = steps(history, &spec.id).next().map_or(0, |(seq, _)| seq);
            if !is_met(history, &spec.id, since) {
                return Err(String::from("the running workers had finished before the fault"));
            }
            trigger
        }
    };
    let link = wire_name(&spec.link);
    let cut = steps(history, &spec.id).find_map(|(_, stage)| match (stage, &spec.how) {
        (FaultStage::Slowed { connections, bytes, lasted_ms }, HowCut::Slow(pace)) => {
            let Pace { bytes_per_s, piece_bytes } = pace;
            let slow = format!(
                "throttled ({bytes} bytes forwarded, at most {piece_bytes} per write and \
                 {bytes_per_s} per second)"
            );
            Some((*connections, *lasted_ms, slow))
        }
        (_, HowCut::Slow(_)) => None,
        (FaultStage::Cut { connections, lasted_ms }, how) => {
            Some((*connections, *lasted_ms, wire_name(how)))
        }
        _ => None,
    });
    match cut {
        None => Err(format!("no network fault was injected on the proxy to the {link}")),
        Some((0, ..)) => Err(format!("no connection to the {link} was affected while {trigger}")),
        Some((met, ms, how)) => {
            let connections = if met == 1 { "connection" } else { "connections" };
            Ok(format!("{met} {connections} to the {link} {how} for {ms} ms, while {trigger}"))
        }
    }
}
