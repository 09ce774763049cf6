//! Reads and records the final state of a service.

use std::collections::BTreeSet;

use super::context::UnitContext;
use super::{admission, provision};
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::event::{Event, LogEntry};
use crate::names::id_scope::IdScope;
use crate::names::{Role, TopicRole};
use crate::plan::Unit;

/// Gives a unit event ids of its own.
pub(super) fn scope_ids(unit: &mut Unit, run: &str, index: usize) {
    let hash = crate::evidence::seal::sha256_of(run.as_bytes());
    let first = u32::from_str_radix(&hash[..7], 16).unwrap_or(0);
    unit.change_state(|spec| spec.ids = Some(IdScope(first.wrapping_add(index as u32))));
}

/// The global records of the unit's fault-free runs.
pub(super) fn references(stage: &UnitContext) -> Vec<History> {
    let out = stage.logs.ancestors().nth(2).unwrap_or(&stage.logs);
    admission::references(&stage.unit, out)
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
pub(super) async fn topics(stage: &UnitContext) -> Result<Vec<Table>, EnvError> {
    let (UnitContext { unit, broker, names, .. }, error) = (stage, |e| EnvError::new("read", e));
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

pub(super) async fn record(stage: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = stage.unit.state() else { return Ok(()) };
    for table in stage.ledger.state(spec).await?.into_iter().chain(topics(stage).await?) {
        stage.recorder.record(Event::Table(table));
    }
    Ok(())
}
