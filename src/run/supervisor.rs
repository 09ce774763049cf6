//! Supervises black-box programs: restarts one that exits, records its progress, and stops the
//! unit when it consumes from the wrong topic or group.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::{nemesis, program, staff};
use crate::env::ledger::audit::EffectCount;
use crate::evidence::History;
use crate::evidence::event::{Event, Exit, Process};
use crate::faults::FaultSpec;
use crate::names::{Cause, Role, TopicRole};
use crate::suite::model::{Until, WorkerSpec};
use crate::wait;
use crate::wire::Resource;

/// Exits in a row without progress after which a program is not restarted.
const EXITS_MAX: u32 = 10;
/// The same for a program that exits before it has subscribed.
const FAILED_STARTS_MAX: u32 = 5;
/// The delay before a restart grows by this much with each exit.
const BACKOFF: Duration = Duration::from_millis(300);
/// How long a program with unacknowledged messages may pause before the deadline stops moving.
/// Its timers are unknown, and waiting tells a long one from a stall.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(80);
const SAMPLE_EVERY: Duration = Duration::from_millis(250);

/// Records that a program has exited by itself, and restarts it within the bounds.
pub(super) fn exited(stage: &Arc<UnitContext>, process: Process, exit: Exit) {
    let name = stage.worker_name(&process).to_owned();
    let is_awaited = stage.unit.phases.iter().any(|own| own.until == Until::Exited(name.clone()));
    let is_job = matches!(stage.role(&process), Some(Role::Producer | Role::Redriver));
    if (is_awaited || is_job) && exit == Exit::Code(0) {
        return;
    }
    let Some(worker) = stage.started_process(&process) else { return };
    worker.end_family();
    let output = last_errors(stage, &process).unwrap_or_else(|| worker.log_tail());
    let exited = Event::ProgramExited { process: process.clone(), exit, output: output.clone() };
    stage.recorder.record(exited);
    if stage.board.programs.is_retired(&process) {
        return;
    }
    // Exiting is a valid reaction to an outage, or to having nothing to do.
    let has_started = stage.board.is_ready(&process);
    let was_idle = has_started && !stage.board.has_deliveries(&process);
    if is_outage(stage) || was_idle && exit == Exit::Code(0) {
        stage.board.programs.forgive_exits();
    }
    let exits = stage.board.programs.note_exit(&process);
    if !has_started && exits >= FAILED_STARTS_MAX {
        let detail = format!(
            "`{name}` exited {exits} times in a row, last with {exit} before it had subscribed; \
             its output ends with: {output}"
        );
        return nemesis::trouble(stage, Cause::NothingExamined, "program", detail);
    }
    if exits >= EXITS_MAX {
        return stage.board.halt(format!("`{name}` exited {exits} times without progress"));
    }
    stage.spawn(|stage| async move {
        wait::late(Instant::now() + BACKOFF * exits).await;
        let supervised = stage.board.programs.supervised.lock().await;
        let next = Process { incarnation: process.incarnation + 1, ..process.clone() };
        if supervised.contains(&name) && stage.started_process(&next).is_none() {
            stage.deadline.went_forward();
            if let Err(error) = staff::start_process(&stage, &name, next).await {
                nemesis::trouble(&stage, Cause::Environment, &error.what, error.detail);
            }
        }
        stage.board.programs.note_restarted(&process);
    });
}

/// After a timeout, ends the unit if a running consumer program has never asked for messages.
pub(super) fn report_unsubscribed(stage: &UnitContext, waited: Duration) {
    let all = stage.started_processes();
    let has_subscribed = |name: &str| {
        all.iter().any(|live| live.process.is_of(name) && stage.board.is_ready(&live.process))
    };
    for live in stage.running_processes() {
        let name = stage.worker_name(&live.process);
        let is_consumer = program::in_role(stage, Role::Consumer).any(|worker| worker == name);
        if !is_consumer || has_subscribed(name) || stage.board.halt_reason().is_some() {
            continue;
        }
        let seen = match stage.board.programs.asked(name, Duration::ZERO).is_empty() {
            true => "it sent no request for a topic or group; check that it connects to $BROKER",
            false => "it reached the broker but fetched nothing, so it may hang or lack a topic",
        };
        let mut detail = format!("`{name}` never subscribed in {} s: {seen}", waited.as_secs());
        let output = last_errors(stage, &live.process).unwrap_or_else(|| live.log_tail());
        if !output.is_empty() {
            detail.push_str(&format!("; its output ends with: {output}"));
        }
        nemesis::trouble(stage, Cause::NothingExamined, "program", detail);
    }
}

/// Ends a unit at once if its service could not be used in a fault-free run.
pub(super) fn repeat_trouble(stage: &UnitContext, references: &[History]) {
    let trouble = references.iter().flat_map(History::events).find_map(|event| match event {
        Event::Trouble { cause, place, detail } if place == "program" => Some((*cause, detail)),
        _ => None,
    });
    if let Some((cause, detail)) = trouble {
        nemesis::trouble(stage, cause, "program", detail.clone());
    }
}

/// The last lines of a program's stderr, without the indented lines of a stack trace.
fn last_errors(stage: &UnitContext, process: &Process) -> Option<String> {
    let log = std::fs::read(staff::log_of(stage, process)).ok()?;
    let log = String::from_utf8_lossy(&log);
    let lines = log.lines().rev().filter(|line| line.starts_with(|c: char| !c.is_whitespace()));
    let lines = lines.take(4).map(|line| line.chars().take(300).collect::<String>());
    lines.reduce(|later, earlier| format!("{earlier}\n{later}"))
}

/// Whether a fault is keeping a server or topic from the program.
fn is_outage(stage: &UnitContext) -> bool {
    let is_active = |fault: &FaultSpec| match fault {
        FaultSpec::Withhold(spec) => {
            spec.heal_in.as_ref().is_some_and(|phase| !stage.board.has_phase_begun(phase))
        }
        FaultSpec::Cut(spec) => {
            stage.board.is_triggered(&spec.id) && !stage.board.is_fault_finished(&spec.id)
        }
        FaultSpec::Chaos(_) => stage.board.chaos.is_active(),
        _ => false,
    };
    stage.board.programs.outage.try_lock().is_err() || stage.unit.faults.iter().any(is_active)
}

/// Samples the database and the broker until the unit ends, for programs and streamed workloads.
pub(super) async fn watch(stage: Arc<UnitContext>) {
    let programs = || stage.unit.workers.iter().filter(|(_, spec)| spec.program.is_some());
    let has_programs = programs().next().is_some();
    if !has_programs && !super::feed::is_streamed(&stage.unit) {
        return;
    }
    let (mut best, mut last) = ((0, 0), Instant::now());
    let (started, mut count) = (Instant::now(), EffectCount::default());
    // Recovery times and a program's quiet period are measured with these samples.
    let is_timed = has_programs || !stage.unit.faults.is_empty();
    let every = if is_timed { SAMPLE_EVERY } else { stage.poll_interval() };
    while stage.board.halt_reason().is_none() {
        // The interval grows, so that even a day has fewer than 10,000 samples.
        wait::late(Instant::now() + every.max(started.elapsed() / 1000)).await;
        if has_programs && stage.unit.workers.values().any(|spec| spec.redrive.is_some()) {
            // The next sample catches up if the database is down.
            let _ = stage.ledger.mirror_effects().await;
        }
        // A server that a fault has taken down shows no progress.
        let effects = stage.ledger.count_effects(&mut count).await.unwrap_or(0).max(best.0);
        let now = acknowledged(&stage).await;
        let acknowledged = now.max(best.1);
        stage.board.note_sampled(effects, acknowledged);
        let supervised = stage.board.programs.supervised.lock().await;
        if supervised.is_empty() {
            continue;
        }
        if (effects, acknowledged) != best {
            (best, last) = ((effects, acknowledged), Instant::now());
            stage.recorder.record(Event::Progressed { effects, acknowledged });
            stage.deadline.went_forward();
            stage.board.programs.forgive_exits();
            stage.board.programs.note_progress();
        }
        let owed = u64::from(stage.board.events_received()) * stage.names.destinations.len() as u64;
        if now >= owed {
            last = Instant::now();
        } else if has_programs && stage.deadline.at() < last + PAUSE_MAX {
            stage.deadline.went_forward();
        }
        if let Some(detail) = programs().find_map(|(name, spec)| misdirected(&stage, name, spec)) {
            nemesis::trouble(&stage, Cause::NothingExamined, "program", detail);
        }
    }
}

/// How many of the confirmed events are acknowledged, summed over the destinations.
async fn acknowledged(stage: &UnitContext) -> u64 {
    let mut sum = 0;
    for group in stage.names.destinations.values() {
        if let Ok(cursor) = stage.broker.cursor(&stage.names, TopicRole::Source, group).await {
            sum += stage.board.count_acknowledged(&cursor);
        }
    }
    sum
}

/// Says which topic or group a program uses in place of the unit's.
fn misdirected(stage: &UnitContext, name: &str, spec: &WorkerSpec) -> Option<String> {
    (spec.role == Role::Consumer).then_some(())?;
    // A service may set up other consumers first.
    let patience = Duration::from_secs(stage.unit.limits.deadline_s.into()) / 4;
    let (mut topics, mut groups) = (Vec::new(), Vec::new());
    for resource in stage.board.programs.asked(name, patience) {
        match resource {
            Resource::Topic(topic) => topics.push(topic),
            Resource::Group(group) => groups.push(group),
        }
    }
    topics.retain(|topic| !topic.is_empty());
    let destination = spec.destination.as_deref()?;
    let group = stage.names.destinations.get(destination)?;
    // The group of a service that commits nothing is not read, so its name does not matter.
    let has_group =
        groups.contains(group) || stage.board.programs.consumption.is_self_managed(destination);
    // Pulsar clients add a scheme and a partition suffix; a pattern subscription names no topic.
    let source = stage.names.source.rsplit("://").next()?;
    let is_source = |topic: &String| {
        let topic = topic.rsplit("://").next().unwrap_or(topic);
        topic.split("-partition-").next() == Some(source)
    };
    let has_topic = topics.iter().any(is_source) || stage.board.events_received() > 0;
    let wrong =
        [("topic", &topics, has_topic, &stage.names.source), ("group", &groups, has_group, group)];
    let wrong = wrong.iter().filter(|(_, used, is_right, _)| !used.is_empty() && !is_right);
    let wrong = wrong.map(|(what, used, _, expected)| {
        format!(
            "`{name}` uses {what} {} instead of {expected}: declare a fixed name with \
             `try --{what}`, read it from ${}, or pass `{{{what}}}` in an argument or variable",
            used.join(", "),
            what.to_uppercase()
        )
    });
    wrong.reduce(|first, second| format!("{first}; {second}"))
}
