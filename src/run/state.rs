//! Waits for a service's background work, and records its final state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::stage::Stage;
use super::supervisor::PAUSE_MAX;
use super::{admission, program, provision};
use crate::checks::state::{StateSpec, tables};
use crate::env::{EnvError, sockets};
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::event::{Event, LogEntry};
use crate::names::id_scope::IdScope;
use crate::names::{Role, TopicRole};
use crate::plan::Unit;
use crate::wait::{self, Seen};

const SETTLE_S: u16 = 6;
/// Enough once the service has written as much as it does without faults.
const BRIEF_PAUSE: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Row changes by table.
type Writes = BTreeMap<String, u64>;

/// Gives a unit event ids of its own.
pub(super) fn scope_ids(unit: &mut Unit, run: &str, index: usize) {
    let hash = crate::evidence::seal::sha256_of(run.as_bytes());
    let first = u32::from_str_radix(&hash[..7], 16).unwrap_or(0);
    unit.change_state(|spec| spec.ids = Some(IdScope(first.wrapping_add(index as u32))));
}

/// The global records of the unit's fault-free runs.
pub(super) fn references(stage: &Stage) -> Vec<History> {
    let out = stage.logs.ancestors().nth(2).unwrap_or(&stage.logs);
    admission::references(&stage.unit, out)
}

pub(super) fn pause(spec: &StateSpec) -> Duration {
    Duration::from_secs(spec.settle_s.unwrap_or(SETTLE_S).into())
}

fn writes<'a>(spec: &StateSpec, all: impl Iterator<Item = &'a Table>) -> Writes {
    let judged = all.filter(|table| table.writes > 0 && spec.decides(table));
    judged.map(|table| (table.label(), table.writes)).collect()
}

/// The judged tables and topics with their write counts.
async fn current_writes(stage: &Stage, spec: &StateSpec) -> Result<Writes, EnvError> {
    let (tables, topics) = tokio::try_join!(stage.ledger.service_tables(), topics(stage))?;
    Ok(writes(spec, tables.iter().chain(&topics)))
}

/// Whether the service has written as much as it does without faults.
pub(super) async fn has_written_all(stage: &Stage) -> bool {
    let Some(spec) = stage.unit.state() else { return false };
    let Ok((tables, topics)) = tokio::try_join!(stage.ledger.service_tables(), topics(stage))
    else {
        return false;
    };
    !spec.lacks_writes(&[tables, topics].concat(), &Vec::from_iter(&references(stage)))
}

/// A period in which the service wrote nothing.
struct Quiet {
    writes: Writes,
    since: Instant,
    /// The number of SQL statements that had been sent at its start.
    statements: u64,
}

impl Quiet {
    fn from_now(stage: &Stage, writes: Writes) -> Self {
        Self { writes, since: Instant::now(), statements: statements(stage) }
    }

    fn has_polled(&self, stage: &Stage) -> bool {
        statements(stage) > self.statements
    }
}

fn statements(stage: &Stage) -> u64 {
    stage.board.statements().values().sum()
}

/// Waits until the service has finished. It may acknowledge a message long before that.
pub(super) async fn until_finished(stage: &Stage) -> Result<(), EnvError> {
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
    let pids = stage.alive().into_iter().flat_map(|worker| worker.pids());
    stage.recorder.record(Event::Listening { ports: pids.flat_map(sockets::listening).collect() });
    Ok(())
}

async fn until_quiet(
    stage: &Stage,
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
        match quiet.since.elapsed() >= needed || stage.board.halted().is_some() {
            true => Seen::Done(()),
            false => Seen::NotYet(format!("writes by table: {:?}", quiet.writes)),
        }
    });
    waited.await.map_err(|error| EnvError::new("settle", error))?;
    Ok(quiet.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Whether work is missing that the service may still do.
async fn may_resume(
    stage: &Stage,
    spec: &StateSpec,
    references: &[History],
    quiet: &Quiet,
) -> Result<bool, EnvError> {
    let [first, second] = references else { return Ok(false) };
    if spec.withheld.is_some() || has_written_all(stage).await {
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
async fn resumes(stage: &Stage, spec: &StateSpec, quiet: &Quiet) -> bool {
    let deadline = quiet.since + PAUSE_MAX;
    let resumed = wait::until("pending work", deadline, LOOK_EVERY, || async {
        match current_writes(stage, spec).await {
            Ok(writes) if writes != quiet.writes => Seen::Done(true),
            _ if stage.board.halted().is_some() => Seen::Done(false),
            _ => Seen::NotYet(String::from("no write")),
        }
    });
    let has_resumed = resumed.await.unwrap_or(false);
    if has_resumed {
        stage.deadline.went_forward();
    }
    has_resumed
}

fn as_table(kind: TableKind, name: String, log: Vec<LogEntry>) -> Table {
    let row = |entry: LogEntry| Row {
        values: entry.event.iter().map(|id| (String::from("event"), id.clone())).collect(),
        events: entry.event.into_iter().collect(),
        writer: None,
    };
    let rows: Vec<Row> = log.into_iter().filter(|entry| !entry.aborted).map(row).collect();
    Table { kind, name, writes: rows.len() as u64, rows: Some(rows), ..Table::default() }
}

/// The service's output topics, and what its DLQ retains unless that is being redriven.
async fn topics(stage: &Stage) -> Result<Vec<Table>, EnvError> {
    let (Stage { unit, broker, names, .. }, error) = (stage, |e| EnvError::new("read", e));
    let mut all = Vec::new();
    let outputs: BTreeSet<_> = unit.programs().flat_map(|own| &own.outputs).collect();
    for written in outputs {
        let names = provision::other_topic(stage, written);
        let log = broker.read_log(&names, TopicRole::Source).await.map_err(error)?;
        all.push(as_table(TableKind::Output, format!("topic {written}"), log));
    }
    let is_redriven = unit.workers.values().any(|spec| spec.role == Role::Redriver);
    if unit.topology.dead_letter.is_some() && !is_redriven {
        let mut log = broker.read_log(names, TopicRole::DeadLetter).await.map_err(error)?;
        let counts = broker.counts(names, TopicRole::DeadLetter).await.map_err(error)?;
        if unit.broker.semantics().needs_subscription && counts.subscriptions.is_empty() {
            log.clear();
        }
        all.push(as_table(TableKind::Dlq, String::from("the DLQ backlog"), log));
    }
    Ok(all)
}

pub(super) async fn record(stage: &Stage) -> Result<(), EnvError> {
    let Some(spec) = stage.unit.state() else { return Ok(()) };
    for table in stage.ledger.state(spec).await?.into_iter().chain(topics(stage).await?) {
        stage.recorder.record(Event::Table(table));
    }
    Ok(())
}
