//! Waits until a service has finished its background work.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::program;
use super::state::{references, topics};
use super::supervisor::PAUSE_MAX;
use crate::checks::state::{StateSpec, tables};
use crate::env::{EnvError, sockets};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::Table;
use crate::wait::{self, Seen};

const SETTLE_S: u16 = 6;
/// Enough once the service has written as much as it does without faults.
const BRIEF_PAUSE: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Row changes by table.
type Writes = BTreeMap<String, u64>;

pub(super) fn pause(spec: &StateSpec) -> Duration {
    Duration::from_secs(spec.settle_s.unwrap_or(SETTLE_S).into())
}

fn writes<'a>(spec: &StateSpec, all: impl Iterator<Item = &'a Table>) -> Writes {
    let judged = all.filter(|table| table.writes > 0 && spec.decides(table));
    judged.map(|table| (table.label(), table.writes)).collect()
}

/// The service's tables and topics, with their write counts.
async fn counted_tables(stage: &UnitContext) -> Result<Vec<Table>, EnvError> {
    let (mut tables, topics) = tokio::try_join!(stage.ledger.service_tables(), topics(stage))?;
    tables.extend(topics);
    Ok(tables)
}

async fn current_writes(stage: &UnitContext, spec: &StateSpec) -> Result<Writes, EnvError> {
    Ok(writes(spec, counted_tables(stage).await?.iter()))
}

/// Whether the service has written as much as in its fault-free runs.
pub(super) async fn has_written_all(stage: &UnitContext, references: &[History]) -> bool {
    let Some(spec) = stage.unit.state() else { return false };
    let Ok(tables) = counted_tables(stage).await else { return false };
    !spec.lacks_writes(&tables, &Vec::from_iter(references))
}

/// A period in which the service wrote nothing.
struct Quiet {
    writes: Writes,
    since: Instant,
    /// The number of SQL statements that had been sent at its start.
    statements: u64,
}

impl Quiet {
    fn from_now(stage: &UnitContext, writes: Writes) -> Self {
        Self { writes, since: Instant::now(), statements: statements(stage) }
    }

    fn has_polled(&self, stage: &UnitContext) -> bool {
        statements(stage) > self.statements
    }
}

fn statements(stage: &UnitContext) -> u64 {
    stage.board.statements().values().sum()
}

/// Waits until the service has finished. It may acknowledge a message long before that.
pub(super) async fn until_finished(stage: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = stage.unit.state() else { return Ok(()) };
    let references = references(stage);
    loop {
        let quiet = until_quiet(stage, spec, &references).await?;
        if !may_resume(stage, spec, &references, &quiet).await? {
            break;
        }
        if !resumes(stage, spec, &quiet).await {
            if quiet.has_polled(stage) {
                let quiet_s = quiet.since.elapsed().as_secs();
                stage.recorder.record(Event::StillPolling { quiet_s });
            }
            break;
        }
        if Instant::now() > stage.deadline.at() {
            return Err(EnvError::new("settle", "the service was still writing at the deadline"));
        }
    }
    let pids = stage.running_processes().into_iter().flat_map(|worker| worker.pids());
    stage.recorder.record(Event::Listening { ports: pids.flat_map(sockets::listening).collect() });
    Ok(())
}

async fn until_quiet(
    stage: &UnitContext,
    spec: &StateSpec,
    references: &[History],
) -> Result<Quiet, EnvError> {
    let usual = references.first().map(|reference| writes(spec, tables(reference)));
    // A duplicate that is processed in the background comes after all the usual writes.
    let usual = usual.filter(|_| spec.settle_s.is_none() && stage.unit.workload.again.is_empty());
    let quiet = Mutex::new(Quiet::from_now(stage, Writes::new()));
    let deadline = stage.deadline.at().max(Instant::now() + pause(spec) * 3);
    let waited = wait::until("the service to stop writing", deadline, LOOK_EVERY, || async {
        let now = match current_writes(stage, spec).await {
            Ok(writes) => writes,
            Err(error) => return Seen::NotYet(error.to_string()),
        };
        let needed = if usual.as_ref() == Some(&now) { BRIEF_PAUSE } else { pause(spec) };
        let mut quiet = quiet.lock().unwrap_or_else(PoisonError::into_inner);
        if now != quiet.writes || program::starting(stage).is_some() {
            *quiet = Quiet::from_now(stage, now);
        }
        match quiet.since.elapsed() >= needed || stage.board.halt_reason().is_some() {
            true => Seen::Done(()),
            false => Seen::NotYet(format!("writes by table: {:?}", quiet.writes)),
        }
    });
    waited.await.map_err(|error| EnvError::new("settle", error))?;
    Ok(quiet.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Whether work is missing that the service may still do.
async fn may_resume(
    stage: &UnitContext,
    spec: &StateSpec,
    references: &[History],
    quiet: &Quiet,
) -> Result<bool, EnvError> {
    let [first, second] = references else { return Ok(false) };
    if spec.withheld.is_some() || has_written_all(stage, references).await {
        return Ok(false);
    }
    // A job table is often ignored, because its attempt counters vary.
    let every_table = StateSpec { ignore: Vec::new(), ..spec.clone() };
    let found = [stage.ledger.state(&every_table).await?, topics(stage).await?].concat();
    let Some(shortfall) = spec.shortfall(&found, [first, second]) else { return Ok(false) };
    // Without ACKs, nothing shows that the service has finished with a message.
    let consumption = &stage.board.programs.consumption;
    let mut destinations = stage.names.destinations.keys();
    Ok(destinations.any(|destination| consumption.is_self_managed(destination))
        || shortfall.leasing_table.is_some()
        || shortfall.holds_events && quiet.has_polled(stage))
}

/// Whether the service writes again within the longest pause that it is allowed.
async fn resumes(stage: &UnitContext, spec: &StateSpec, quiet: &Quiet) -> bool {
    let deadline = quiet.since + PAUSE_MAX;
    let resumed = wait::until("pending work", deadline, LOOK_EVERY, || async {
        match current_writes(stage, spec).await {
            Ok(writes) if writes != quiet.writes => Seen::Done(true),
            _ if stage.board.halt_reason().is_some() => Seen::Done(false),
            _ => Seen::NotYet(String::from("no write")),
        }
    });
    let has_resumed = resumed.await.unwrap_or(false);
    if has_resumed {
        stage.deadline.went_forward();
    }
    has_resumed
}
