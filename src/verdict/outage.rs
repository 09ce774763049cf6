//! Receipts of outages: was the server down as the scenario wants, and did the same one come back?
//! A fault's spec and its steps in the history come in; landed with one sentence, or why not.
//! It must never take a server for down that answered, nor one that ended by itself for killed.

use std::collections::BTreeSet;

use super::landing::{Landing, begun, steps};
use super::wire::struck;
use crate::checks::{Scope, counted};
use crate::evidence::History;
use crate::evidence::event::{At, CallResult, ContainerState, Event, FaultStage};
use crate::names::{Operation, ServerKind, wire_name};
use crate::spec::restart::{HowDown, RestartSpec};
use crate::spec::swap::{Ending, PathSpec, SwapSpec};
use crate::suite::server_pin;

/// What the engine gives as the exit code of a process that SIGKILL has ended.
const KILLED: i64 = 137;

/// The engine showed the container as down in the way that was wanted, with its frame still held
/// if it has one; nobody answered the observer meanwhile, and the container was started again (or,
/// after a pause, was not).
pub(super) fn restart(spec: &RestartSpec, history: &History, scope: &Scope) -> Landing {
    let trigger = match (&spec.at, spec.alone_for) {
        (Some(at), _) => struck(&at.severed(&spec.id), history)?.1,
        (None, None) => begun(history, &spec.id, &spec.in_phase)?,
        (None, Some(_)) => alone(history, spec)?,
    };
    let server = wire_name(&spec.target);
    let down = steps(history, &spec.id).find_map(|(seq, stage)| match stage {
        FaultStage::ServerDown { before, then } => Some((seq, before, then)),
        _ => None,
    });
    let Some((down_at, before, then)) = down else {
        return Err(format!("the {server} was not taken down"));
    };
    held_until(down_at, &spec.id, history)?;
    let how = went(spec.how, then).map_err(|why| format!("the {server} {why}"))?;
    let back = steps(history, &spec.id).find_map(|(seq, stage)| match stage {
        FaultStage::ServerBack { now, down_ms, told, answered } => {
            Some((seq, now, *down_ms, told, *answered))
        }
        _ => None,
    });
    let Some((back_at, now, down_ms, told, answered)) = back else {
        return Err(format!("the {server} was not brought back up"));
    };
    if answered {
        return Err(format!("the {server} responded during the planned outage: {told}"));
    }
    if spec.down_for.ms(scope.ack_timeout_ms).is_none_or(|wanted| down_ms < wanted) {
        return Err(format!("the {server} was down for {down_ms} ms, less than {}", spec.down_for));
    }
    // Nobody has to wait for a broker where others take over. A wrong worker waits for no database
    // either, but it has to be at work when that is gone.
    let since = if now.server == ServerKind::Postgres { down_at } else { back_at };
    if spec.alone_for.is_none() && !is_met(history, &spec.id, since) {
        return Err(format!("the running workers had finished before the {server} outage"));
    }
    match (now.started_at == before.started_at, spec.how) {
        (true, HowDown::Stopped | HowDown::Killed) => {
            Err(format!("the {server} did not restart: its start time is unchanged"))
        }
        (false, HowDown::Paused) => Err(format!("the {server} was restarted instead of frozen")),
        _ => Ok(format!(
            "the {server} {how} and was down for {down_ms} ms, while {trigger}; probe result: \
             {told}"
        )),
    }
}

/// Each container went down with one version and is ready again with another one, by what both said
/// of themselves; or with the one before, where the other refused the data as its path says.
pub(super) fn swap(spec: &SwapSpec, history: &History, scope: &Scope) -> Landing {
    let trigger = match &spec.at {
        Some(at) => struck(&at.severed(&spec.id), history)?.1,
        None => begun(history, &spec.id, &spec.in_phase)?,
    };
    let path = scope.path.as_ref().ok_or("the plan has no upgrade path")?;
    let stages: Vec<_> = steps(history, &spec.id).collect();
    let is_down = |(_, stage): &&(u64, &FaultStage)| matches!(stage, FaultStage::ServerDown { .. });
    if let Some((down_at, _)) = stages.iter().find(is_down) {
        held_until(*down_at, &spec.id, history)?;
    }
    let mut told = Vec::new();
    let is_end = |(_, stage): &(u64, &FaultStage)| matches!(stage, FaultStage::Healed { .. });
    for one in stages.split_inclusive(is_end) {
        let exchanged = Exchanged::of(one).map_err(|why| format!("the server {why}"))?;
        if spec.down_for.ms(scope.ack_timeout_ms).is_none_or(|wanted| exchanged.down_ms < wanted) {
            let down_ms = exchanged.down_ms;
            return Err(format!(
                "the server was down for {down_ms} ms, less than {}",
                spec.down_for
            ));
        }
        let is_needed = !spec.target.is(ServerKind::Postgres);
        if is_needed && !is_met(history, &spec.id, exchanged.back_at) {
            return Err(format!(
                "the running workers had finished before broker {} was stopped",
                exchanged.before
            ));
        }
        told.push(exchanged.told(spec, path)?);
    }
    Ok(format!("{}, while {trigger}", told.join("; then ")))
}

/// A frame over which a server goes down may not go on before it is down.
fn held_until(down_at: u64, fault: &str, history: &History) -> Result<(), String> {
    let is_frame = |stage: &FaultStage| matches!(stage, FaultStage::FrameStruck { .. });
    match steps(history, fault).any(|(seq, stage)| is_frame(stage) && seq < down_at) {
        true => Err(String::from("the frame was not held until the server was down")),
        false => Ok(()),
    }
}

/// One container that made way for another one on its data.
struct Exchanged<'a> {
    then: &'a ContainerState,
    back_at: u64,
    down_ms: u64,
    refused: Option<&'a str>,
    is_restored: bool,
    before: &'a str,
    after: &'a str,
}

impl<'a> Exchanged<'a> {
    fn of(stages: &[(u64, &'a FaultStage)]) -> Result<Self, String> {
        let (mut then, mut back, mut refused, mut versions) = (None, None, None, Vec::new());
        let is_restored = stages.iter().any(|(_, s)| matches!(s, FaultStage::Restored { .. }));
        for (seq, stage) in stages {
            match stage {
                FaultStage::ServerDown { then: state, .. } => then = Some(state),
                FaultStage::ServerBack { told, answered: true, .. } => {
                    return Err(format!("responded during the planned outage: {told}"));
                }
                FaultStage::ServerBack { down_ms, .. } => {
                    back.get_or_insert((*seq, *down_ms));
                }
                FaultStage::Refused { said, .. } => refused = Some(said.as_str()),
                FaultStage::Attested { version, .. } => versions.push(version.as_str()),
                _ => {}
            }
        }
        let then = then.ok_or("was not taken down")?;
        let (back_at, down_ms) = back.ok_or("was not brought back up")?;
        let [before, after] = versions[..] else {
            return Err(format!(
                "reported its version {}, expected twice",
                counted(versions.len() as u64, "time")
            ));
        };
        Ok(Self { then, back_at, down_ms, refused, is_restored, before, after })
    }

    fn told(&self, spec: &SwapSpec, path: &PathSpec) -> Landing {
        let Self { then, down_ms, refused, is_restored, before, after, .. } = self;
        let how = went(spec.how, then).map_err(|why| format!("{before} {why}"))?;
        let wanted = path.version(spec.to);
        match (refused, path.ending(spec)) {
            (Some(said), Ending::TakesOver) => {
                Err(format!("{wanted} rejected the data from {before}: {said}"))
            }
            (Some(said), Ending::Refuses) if before == after => Ok(format!(
                "{before} {how}, {wanted} rejected its data as expected, and {before} resumed on \
                 that data: {said}"
            )),
            (None, Ending::Refuses) => {
                Err(format!("{wanted} accepted the data from {before} but should have rejected it"))
            }
            (None, Ending::TakesOver) if before == after => {
                Err(format!("the version did not change: the server restarted as {before}"))
            }
            (None, Ending::TakesOver) if server_pin::matches(after, wanted) => {
                let data = if *is_restored { "with its data restored" } else { "on the same data" };
                Ok(format!("{before} {how} and restarted as {after} after {down_ms} ms, {data}"))
            }
            _ => Err(format!("{before} restarted as {after}, expected {wanted}")),
        }
    }
}

/// Whether a worker that lived when the fault began had something left to do at a record, as when
/// the server was back: to publish, or to handle what had been there before. Nobody has to live
/// then. A program that is handed messages tells nothing of its work.
pub(super) fn is_met(history: &History, fault: &str, since: u64) -> bool {
    let began = steps(history, fault).next().map_or(since, |(seq, _)| seq);
    let (mut alive, mut there) = (BTreeSet::new(), BTreeSet::new());
    for record in history.records() {
        match &record.event {
            Event::ClaimAt(At { event, .. }) | Event::ClaimResult(CallResult { event, .. })
                if record.seq < since =>
            {
                there.insert(event);
            }
            Event::WorkerStarted { process, .. } if record.seq < began => {
                alive.insert(process);
            }
            Event::WorkerExited { process, .. } if record.seq < began => {
                alive.remove(process);
            }
            Event::ClaimResult(CallResult { process, operation: Operation::Publish, .. })
            | Event::Delivered { process, .. }
                if alive.contains(process) =>
            {
                return true;
            }
            Event::ClaimAt(At { process, event, .. })
            | Event::ClaimResult(CallResult { process, event, .. })
                if alive.contains(process) && there.contains(event) =>
            {
                return true;
            }
            _ => {}
        }
    }
    alive.is_empty()
}

/// The other brokers were frozen when the phase began, and when this one was down.
fn alone(history: &History, spec: &RestartSpec) -> Landing {
    let looks: Vec<_> = steps(history, &spec.id)
        .filter_map(|(_, stage)| match stage {
            FaultStage::FollowersFrozen { followers } => Some(followers),
            _ => None,
        })
        .collect();
    let [first, last] = looks.as_slice() else {
        return Err(format!("expected 2 inspections of the other brokers, found {}", looks.len()));
    };
    if first.is_empty() || first.iter().chain(last.iter()).any(|follower| !follower.paused) {
        return Err(String::from("the other brokers did not stay frozen"));
    }
    Ok(format!(
        "{} had been frozen since phase {} began",
        counted(first.len() as u64, "other broker"),
        spec.in_phase
    ))
}

/// How it went down, by the engine's word, if that is how it was to go.
pub(super) fn went(how: HowDown, then: &ContainerState) -> Result<String, String> {
    match (how, then.running, then.exit_code) {
        (HowDown::Paused, true, _) if then.paused => Ok(String::from("was frozen")),
        (HowDown::Killed, false, Some(KILLED)) => Ok(String::from("was killed")),
        (HowDown::Stopped, false, Some(code)) if code != KILLED => {
            Ok(format!("exited with code {code}"))
        }
        (HowDown::Stopped, false, Some(_)) => Err(String::from("had to be killed to stop")),
        (_, true, _) => Err(format!("kept running instead of being {}", wire_name(&how))),
        (_, false, code) => {
            Err(format!("exited with code {code:?} instead of being {}", wire_name(&how)))
        }
    }
}
