//! Waits for a service's background work, and records its final state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::stage::Stage;
use super::{admission, provision};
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

fn writes<'a>(spec: &StateSpec, all: impl Iterator<Item = &'a Table>) -> BTreeMap<String, u64> {
    let judged = all.filter(|table| table.writes > 0 && spec.decides(table));
    judged.map(|table| (table.label(), table.writes)).collect()
}

/// Waits until the service has stopped writing. It may acknowledge a message long before that.
pub(super) async fn until_quiet(stage: &Stage) -> Result<(), EnvError> {
    let Some(spec) = stage.unit.state() else { return Ok(()) };
    let references = references(stage);
    let usual = references.first().map(|reference| writes(spec, tables(reference)));
    // A duplicate that is processed in the background comes after all the usual writes.
    let usual = usual.filter(|_| spec.settle_s.is_none() && stage.unit.workload.again.is_empty());
    let last = Mutex::new((BTreeMap::new(), Instant::now()));
    let deadline = stage.deadline.at().max(Instant::now() + pause(spec) * 3);
    let quiet = wait::until("the service to stop writing", deadline, LOOK_EVERY, || async {
        let now = match tokio::try_join!(stage.ledger.service_tables(), topics(stage)) {
            Ok((tables, topics)) => writes(spec, tables.iter().chain(&topics)),
            Err(error) => return Seen::NotYet(error.to_string()),
        };
        let needed = if usual.as_ref() == Some(&now) { BRIEF_PAUSE } else { pause(spec) };
        let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
        if now != last.0 || super::program::starting(stage).is_some() {
            *last = (now, Instant::now());
        }
        match last.1.elapsed() >= needed || stage.board.halted().is_some() {
            true => Seen::Done(()),
            false => Seen::NotYet(format!("writes {:?}; ignore tables that keep changing", last.0)),
        }
    });
    quiet.await.map_err(|e| EnvError::new("settle", e))?;
    let pids = stage.alive().into_iter().flat_map(|worker| worker.pids());
    stage.recorder.record(Event::Listening { ports: pids.flat_map(sockets::listening).collect() });
    Ok(())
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
