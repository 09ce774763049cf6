//! Settle: heal and expect, stop the workers, wait for their backends, then the final reads.
//! A stage whose story has ended comes in; five recorded steps and a teardown read come out.
//! It must never skip a later step because an earlier one failed: what is missing is recorded.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::nemesis;
use super::node::Node;
use super::scenario;
use super::{feed, workload};
use crate::checks::Need;
use crate::env::EnvError;
use crate::env::ledger::tables::Inbox;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, LogEntry, ReadWhy, SettleStep};
use crate::faults::ground::Ground;
use crate::names::{Cause, TopicRole};
use crate::wait::{self, Seen};
use crate::workers::live::LiveWorker;

/// Time after SIGTERM in which a worker has to end in good order.
const GRACE: Duration = Duration::from_secs(5);
/// A protocol worker that is still running this long after SIGTERM hangs, and is not just slow.
const HANG: Duration = Duration::from_secs(30);
/// Time in which everything that a worker has said before its end is heard.
const HEARD: Duration = Duration::from_secs(30);
/// Time in which the database has to notice that a worker is gone: its connection check runs every
/// 500 ms.
const BACKENDS_GONE: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Settles a unit; a step that could not be done is recorded with its reason.
pub async fn settle(stage: &Arc<UnitContext>) {
    step(stage, SettleStep::Heal, Ok(String::from("each fault records its own recovery")));
    step(stage, SettleStep::Expected, quiet(stage).await);
    step(stage, SettleStep::StopWorkers, stop_workers(stage, None).await);
    feed::close(stage);
    if let Some(lanes) = stage.lanes.get() {
        lanes.record_frames(&stage.recorder);
    }
    step(stage, SettleStep::NoBackend, no_backend(stage).await);
    let mut audited = Vec::new();
    step(stage, SettleStep::FinalReads, final_reads(stage, &mut audited).await);
    if let Err(error) = teardown_reads(stage, &audited).await {
        nemesis::trouble(stage, Cause::Environment, "teardown read", error.to_string());
    }
    containers(stage).await;
}

fn step(stage: &UnitContext, step: SettleStep, outcome: Result<String, EnvError>) {
    let (done, detail) = match outcome {
        Ok(detail) => (true, detail),
        Err(error) => (false, error.to_string()),
    };
    stage.recorder.record(Event::Settle { step, done, detail });
}

async fn quiet(stage: &Arc<UnitContext>) -> Result<String, EnvError> {
    let detail = expected(stage).await?;
    super::quiescence::until_finished(stage).await.map(|()| detail)
}

/// Waits for the end that the scenario promises, unless its story was stopped early.
async fn expected(stage: &Arc<UnitContext>) -> Result<String, EnvError> {
    if let Some(why) = stage.board.halt_reason() {
        return Err(EnvError::new("the scenario was stopped early", why));
    }
    if !stage.unit.scope.drained {
        return Ok(String::from("the scenario does not require an empty backlog"));
    }
    let what = "the backlog to drain";
    wait::until(what, stage.deadline.clone(), stage.poll_interval(), || async {
        match stage.board.halt_reason() {
            Some(why) => Seen::Done(Err(EnvError::new("stopped early", why))),
            None => match scenario::drained(stage).await {
                Seen::Done(()) => Seen::Done(Ok(String::from("drained"))),
                Seen::NotYet(seen) => Seen::NotYet(seen),
            },
        }
    })
    .await
    .map_err(|e| EnvError::new("settle", e))?
}

/// Ends the processes of one worker, or all: TERM, a grace, then KILL; each is reaped.
///
/// # Errors
/// When one had to be killed or could not be reaped.
pub async fn stop_workers(stage: &UnitContext, only: Option<&str>) -> Result<String, EnvError> {
    stage.board.programs.supervised.lock().await.retain(|name| only.is_some_and(|own| own != name));
    let workers: Vec<_> = stage
        .running_processes()
        .into_iter()
        .filter(|live| only.is_none_or(|name| stage.worker_name(&live.process) == name))
        .collect();
    stage.sample_sockets("stop");
    for worker in &workers {
        stage.board.note_signalled(worker.process.clone(), 15);
        // A worker that has just been reaped needs no signal.
        let _ = worker.terminate();
    }
    let grace = Instant::now() + GRACE;
    let hang = Instant::now() + HANG;
    let mut stubborn = Vec::new();
    for worker in &workers {
        let mut ended = stage.wait_for_exit(&worker.process, grace).await.is_ok();
        if !ended && worker.states().is_empty() {
            ended = stage.wait_for_exit(&worker.process, Instant::now() + HEARD).await.is_ok();
        }
        // The grace period is part of the worker protocol. A program is just killed after it.
        let has_promised = stage.speaks(&worker.process);
        if !ended && has_promised && stage.wait_for_exit(&worker.process, hang).await.is_ok() {
            stubborn.push(worker.process.to_string());
            worker.end_family();
        } else if !ended {
            if has_promised {
                let process = worker.process.clone();
                stage.recorder.record(Event::StopIgnored { process, waited_s: HANG.as_secs() });
            }
            stage.kill(&worker.process).await?;
        } else if family_gone(worker, grace).await.is_err() {
            stubborn.extend(has_promised.then(|| format!("a child process of {}", worker.process)));
            worker.end_family();
        }
    }
    if stubborn.is_empty() {
        return Ok(format!("{} processes ended", workers.len()));
    }
    let detail =
        format!("{} did not exit within {} s of SIGTERM", stubborn.join(", "), GRACE.as_secs());
    Err(EnvError::new("stop workers", detail))
}

/// A worker behind a launcher ends after the launcher has.
async fn family_gone(worker: &LiveWorker, grace: Instant) -> Result<(), wait::WaitError> {
    wait::until("the worker's child processes to exit", grace, LOOK_EVERY, || async {
        match worker.family().len() {
            0 => Seen::Done(()),
            left => Seen::NotYet(format!("{left} still running")),
        }
    })
    .await
}

async fn no_backend(stage: &UnitContext) -> Result<String, EnvError> {
    let deadline = Instant::now() + BACKENDS_GONE;
    let outcome =
        wait::until("the workers' database connections to close", deadline, LOOK_EVERY, || async {
            match stage.ledger.backends().await {
                Ok(0) => Seen::Done(()),
                Ok(left) => Seen::NotYet(format!("{left} database connections are still open")),
                Err(error) => Seen::NotYet(error.to_string()),
            }
        })
        .await;
    let left = stage.ledger.backends().await?;
    stage.recorder.record(Event::Backends { left });
    outcome.map_err(|e| EnvError::new("settle", e))?;
    Ok(String::from("all database connections of the unit are closed"))
}

async fn final_reads(stage: &UnitContext, audited: &mut Vec<i64>) -> Result<String, EnvError> {
    for (process, sent) in stage.board.statements() {
        stage.recorder.record(Event::Statements { process, sent });
    }
    let inbox = if stage.unit.needs(Need::Inbox) || !workload::is_large(&stage.unit) {
        Inbox::All
    } else {
        Inbox::Superseded
    };
    stage.ledger.stream_tables(inbox, |row| stage.recorder.record(row)).await?;
    stage.ledger.outbox_trail().await?.into_iter().for_each(|row| stage.recorder.record(row));
    super::state::record(stage).await?;
    *audited = read_audit(stage, ReadWhy::Final).await?;
    for topic in stage.topics() {
        read_topic(stage, topic, ReadWhy::Final).await?;
    }
    Ok(String::from("read the audit table, data tables, positions, counts and logs"))
}

/// The audit trail and where everybody stands: what must not move any more after the final read.
async fn teardown_reads(stage: &UnitContext, audited: &[i64]) -> Result<(), EnvError> {
    if workload::is_large(&stage.unit) && stage.ledger.audit_numbers().await? == audited {
        stage.recorder.record(Event::AuditUnchanged { rows: audited.len() as u64 });
    } else {
        read_audit(stage, ReadWhy::Teardown).await?;
    }
    for topic in stage.topics() {
        stands(stage, topic, ReadWhy::Teardown).await?;
    }
    Ok(())
}

/// Records the audit table, and returns the sequence numbers of its rows.
pub(super) async fn read_audit(stage: &UnitContext, why: ReadWhy) -> Result<Vec<i64>, EnvError> {
    let mut numbers = Vec::new();
    let read = stage.ledger.stream_audit(why, |row| {
        numbers.push(row.audit_seq);
        stage.recorder.record(Event::AuditRow(row));
    });
    read.await?;
    Ok(numbers)
}

/// Everything that the broker shows of a topic: positions, counts, then the log itself.
///
/// # Errors
/// When the broker does not answer; what was read until then is recorded.
pub async fn read_topic(
    stage: &UnitContext,
    topic: TopicRole,
    why: ReadWhy,
) -> Result<(), EnvError> {
    read_summary(stage, topic, why).await?;
    let mut entries = 0;
    let mut sink = |chunk: Vec<LogEntry>| {
        entries += chunk.len() as u64;
        for entry in chunk {
            stage.recorder.record(Event::LogEntry(LogEntry { why, ..entry }));
        }
    };
    let read = stage.broker.stream_log(&stage.names, topic, &mut sink).await;
    read.map_err(|e| EnvError::new("read", e))?;
    stage.recorder.record(Event::LogRead { topic, why, entries });
    Ok(())
}

/// Records the positions and counts of a topic.
pub(super) async fn read_summary(
    stage: &UnitContext,
    topic: TopicRole,
    why: ReadWhy,
) -> Result<(), EnvError> {
    stands(stage, topic, why).await?;
    let counts = stage.broker.counts(&stage.names, topic).await;
    let mut counts = counts.map_err(|e| EnvError::new("read", e))?;
    counts.why = why;
    stage.recorder.record(Event::TopicCounts(counts));
    Ok(())
}

async fn stands(stage: &UnitContext, topic: TopicRole, why: ReadWhy) -> Result<(), EnvError> {
    // Checks know destinations by the plan's names, the broker by its own.
    let redriver = stage.unit.scope.redriver.clone().unwrap_or_else(|| String::from("redriver"));
    let groups: Vec<(String, String)> = match topic {
        TopicRole::Source => stage.names.destinations.clone().into_iter().collect(),
        TopicRole::DeadLetter => vec![(redriver, stage.names.redriver.clone())],
        TopicRole::Retry => stage.retry_destination().into_iter().collect(),
    };
    for (destination, group) in groups {
        let cursor = stage
            .broker
            .cursor(&stage.names, topic, &group)
            .await
            .map_err(|e| EnvError::new("read", e))?;
        stage.recorder.record(Event::Stands { topic, destination, why, cursor });
    }
    Ok(())
}

/// Records it if a server has ever said that its disk is full.
///
/// # Errors
/// When its log cannot be read.
pub async fn full_disk(recorder: &Recorder, node: &Node) -> Result<(), EnvError> {
    let container = node.container();
    if let Some(line) = container.full_disk().await? {
        recorder.record(Event::DiskFull { server: container.spec().kind, line });
    }
    Ok(())
}

/// Whether the servers still run, and whether one of them has ever said that its disk is full.
async fn containers(stage: &UnitContext) {
    let nodes = stage.server.nodes.iter().chain(&stage.database.nodes);
    for node in nodes.filter(|node| node.session().is_none()) {
        if let Err(error) = full_disk(&stage.recorder, node).await {
            nemesis::trouble(stage, Cause::Environment, "server log", error.to_string());
        }
        match node.container().state().await {
            Ok(state) => stage.recorder.record(Event::Container(state)),
            Err(error) => {
                nemesis::trouble(stage, Cause::Environment, "container state", error.to_string());
            }
        }
    }
}
