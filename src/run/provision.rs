//! Provisions what black-box programs expect: their names, topics, ports and database.

use std::collections::BTreeSet;
use std::time::Instant;

use tokio::sync::mpsc::unbounded_channel;

use super::context::UnitContext;
use super::{program, staff};
use crate::brokers::UnitNames;
use crate::brokers::kafka::offsets;
use crate::env::EnvError;
use crate::env::ledger::programs::ProgramTables;
use crate::env::ledger::{Ledger, UnitLedger, script};
use crate::env::link::Link;
use crate::evidence::event::{Exit, Process};
use crate::faults::FaultSpec;
use crate::faults::withhold::Piece;
use crate::names::{BrokerKind, Role};
use crate::plan::Unit;
use crate::suite::model::{Topology, WorkerSpec};
use crate::suite::outbox::applications;
use crate::suite::program::{ProgramSpec, filled};
use crate::workers::live::{Hearing, LiveWorker, Said};

/// Replaces generated names by those that the unit's programs use.
pub(super) fn names(unit: &Unit, mut names: UnitNames) -> UnitNames {
    let is_pulsar = unit.broker == BrokerKind::Pulsar;
    if is_pulsar && unit.state().is_some() {
        // The service may create a subscription of its own on the DLQ.
        names.redriver.insert_str(0, "ackproof-");
    }
    for spec in unit.workers.values() {
        let Some(group) = spec.program.as_ref().and_then(|own| own.group.clone()) else { continue };
        match spec.role {
            Role::Redriver => names.redriver = group,
            _ => {
                let destination = spec.destination.clone().unwrap_or_default();
                let Some(old) = names.destinations.get_mut(&destination) else { continue };
                if names.share_groups.remove(old) {
                    names.share_groups.insert(group.clone());
                }
                *old = group;
            }
        }
    }
    let own = |pick: fn(&ProgramSpec) -> Option<&String>| {
        unit.programs().find_map(pick).map(String::as_str)
    };
    if let Some(source) = own(|own| own.topics.first()) {
        names.source = topic(unit, &names, source);
    }
    let usual = if is_pulsar { "{topic}-{group}-DLQ" } else { "{topic}.DLT" };
    if let Some(dlq) = own(|own| own.dlq.as_ref()).or(unit.has_fixed_names().then_some(usual)) {
        names.dead_letter = topic(unit, &names, dlq);
    }
    if let Some(retry) = own(|own| own.retry_topic.as_ref()) {
        names.retry = topic(unit, &names, retry);
    }
    names
}

/// The broker's name of a topic. Pulsar clients resolve short names in `public/default`.
pub(super) fn topic(unit: &Unit, names: &UnitNames, written: &str) -> String {
    let group = names.destinations.values().next().map_or("", String::as_str);
    let values = [("topic", names.source.as_str()), ("group", group)];
    let name = filled(written.trim_start_matches("persistent://"), &values);
    match unit.broker == BrokerKind::Pulsar && !name.contains('/') {
        true => format!("public/default/{name}"),
        false => name,
    }
}

/// Addresses another topic as the source. The unit's subscriptions make Pulsar retain its messages.
pub(super) fn other_topic(stage: &UnitContext, written: &str) -> UnitNames {
    UnitNames { source: topic(&stage.unit, &stage.names, written), ..stage.names.clone() }
}

fn other_topics(stage: &UnitContext) -> Vec<UnitNames> {
    let programs = stage.unit.programs();
    let all =
        programs.flat_map(|p| p.topics.iter().skip(1).chain(&p.outputs).chain(&p.retry_topic));
    all.collect::<BTreeSet<_>>().into_iter().map(|written| other_topic(stage, written)).collect()
}

/// Programs get a database of their own, except across an upgrade, which dumps the shared one.
pub(super) async fn ledger(
    server: &Ledger,
    unit: &Unit,
    schema: &str,
    prefix: &str,
) -> Result<UnitLedger, EnvError> {
    let outboxes: Vec<_> = applications(&unit.workers).collect();
    if unit.programs().next().is_none() || unit.database.then.is_some() {
        return server.unit(schema, prefix, &outboxes).await;
    }
    let name = unit.programs().find_map(|own| own.database_name.as_deref());
    server.unit_in(name.unwrap_or(schema), schema, prefix, &outboxes).await
}

/// Listens on the programs' fixed ports. A port in use ends the unit before a program can connect
/// to whatever is there.
pub(super) async fn open_ports(stage: &UnitContext, open: &mut Vec<Link>) -> Result<(), EnvError> {
    for own in stage.unit.programs() {
        for (port, server) in
            [(own.broker_port, &stage.server), (own.database_port, &stage.database)]
        {
            if let Some(port) = port.filter(|port| open.iter().all(|link| link.port() != *port)) {
                open.push(server.first().link.alias(port).await?);
            }
        }
    }
    Ok(())
}

/// Creates further topics and the schema. What several programs share is created once.
pub(super) async fn create(stage: &UnitContext) -> Result<(), EnvError> {
    if stage.unit.programs().next().is_none() {
        return Ok(());
    }
    let topology = Topology { dead_letter: None, ..stage.unit.topology.clone() };
    for names in other_topics(stage) {
        stage
            .broker
            .provision(&names, &topology)
            .await
            .map_err(|e| EnvError::new("provision", e))?;
    }
    commit_initial_offsets(stage).await?;
    stage.ledger.begin_setup().await?;
    let (mut applied, mut migrated) = (Vec::new(), BTreeSet::new());
    for (name, spec) in &stage.unit.workers {
        let Some(own) = &spec.program else { continue };
        let scripts =
            if own.schema.is_empty() { Ok(Vec::new()) } else { script::read(&own.schema) };
        let scripts = scripts.map_err(|e| EnvError::new("schema", e))?;
        let statements: Vec<_> = scripts.iter().map(|own| own.statements.clone()).collect();
        for script in scripts.iter().filter(|_| !applied.contains(&statements)) {
            stage.ledger.apply(script).await?;
        }
        applied.push(statements);
        if !own.migrate.is_empty() && migrated.insert(&own.migrate) {
            migrate(stage, name, spec, own).await?;
        }
    }
    stage.ledger.end_setup().await?;
    if audits_late(&stage.unit) { Ok(()) } else { audit(stage).await }
}

/// Whether the scenario tests a group or subscription that the broker has not seen before.
pub(super) fn is_new_group(unit: &Unit) -> bool {
    unit.faults.iter().any(
        |fault| matches!(fault, FaultSpec::Withhold(spec) if spec.piece == Piece::Subscription),
    )
}

/// Starts a service's Kafka group in steady state, so that `auto.offset.reset` does not apply.
async fn commit_initial_offsets(stage: &UnitContext) -> Result<(), EnvError> {
    if stage.unit.broker != BrokerKind::Kafka || is_new_group(&stage.unit) {
        return Ok(());
    }
    let bootstrap = staff::broker_url(stage);
    for (destination, group) in &stage.names.destinations {
        let is_service = program::consumers_of(stage, destination).next().is_some();
        // In production, the group of a service that never commits has no offsets either.
        let never_commits = stage.board.programs.consumption.is_self_managed(destination);
        if !is_service || never_commits || stage.names.share_groups.contains(group) {
            continue;
        }
        let partitions = stage.unit.topology.partitions;
        let committed = offsets::commit_start(&bootstrap, group, &stage.names.source, partitions);
        let what = format!("cannot commit the initial offsets of group {group}");
        committed.await.map_err(|error| EnvError::new(what, error))?;
    }
    Ok(())
}

/// Whether the tables are known only once the service has started.
pub(super) fn audits_late(unit: &Unit) -> bool {
    let creates_them = |own: &ProgramSpec| {
        own.schema.is_empty() && own.migrate.is_empty() && !own.effects.is_empty()
    };
    unit.state().is_some() || unit.programs().any(creates_them)
}

async fn migrate(
    stage: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    own: &ProgramSpec,
) -> Result<(), EnvError> {
    let process = Process { worker: format!("{name}-migrate"), incarnation: 1 };
    let migration = ProgramSpec { command: own.migrate.clone(), ..own.clone() };
    let command = program::command(stage, spec, &migration, &process).await?;
    let ((said, mut heard), log) = (unbounded_channel(), staff::log_of(stage, &process));
    let hearing = Hearing { said, claims_max: None, log: &log };
    let _guard = crate::env::family::EndOnDrop(format!("{}/{process}", stage.mark));
    let mut worker =
        LiveWorker::start(&stage.spawner, command, process, &stage.mark, hearing, drop).await?;
    worker.close_input();
    let limit = stage.deadline.at().saturating_duration_since(Instant::now());
    let ending = match tokio::time::timeout(limit, heard.recv()).await {
        Ok(Some(Said::Ended(_, Exit::Code(0)))) => {
            stage.deadline.went_forward();
            return Ok(());
        }
        Ok(Some(Said::Ended(_, exit))) => format!("exited with {exit}"),
        _ => String::from("did not exit before the deadline"),
    };
    let detail = format!("{ending}; its output ends with: {}", worker.log_tail());
    Err(EnvError::new("migration command", detail))
}

/// Attaches the audit triggers.
pub(super) async fn audit(stage: &UnitContext) -> Result<(), EnvError> {
    let mut programs = Vec::new();
    for (worker, spec) in &stage.unit.workers {
        let (Some(own), Some(destination)) = (&spec.program, &spec.destination) else { continue };
        programs.push(ProgramTables { worker, effects: &own.effects, destination });
    }
    // Where `effects` lists tables, writes to others are audited but are not effects.
    let is_listed = programs.iter().any(|own| !own.effects.is_empty());
    let others = programs.first().filter(|_| !is_listed).map_or("", |own| own.destination);
    let state = stage.unit.state();
    stage.ledger.watch_all(&programs, state.map(|_| others)).await?;
    // In the second fault-free run, so that values from sequences differ from the first.
    if state.is_some_and(|state| state.references.len() == 1) {
        stage.ledger.advance_sequences().await?;
    }
    Ok(())
}

/// Frees fixed names for the next unit.
pub(super) async fn release(stage: &UnitContext) {
    for name in stage.unit.workers.keys().filter(|_| stage.unit.has_fixed_names()) {
        super::handover::evict(stage, name).await;
    }
    // A Pulsar DLQ can be in another namespace than the source.
    let dlq = stage.unit.programs().find_map(|own| own.dlq.as_ref());
    let dlq =
        dlq.filter(|_| stage.unit.broker == BrokerKind::Pulsar).map(|own| other_topic(stage, own));
    for names in other_topics(stage).into_iter().chain(dlq) {
        if let Err(error) = stage.broker.remove(&names).await {
            tracing::warn!(%error, "cannot remove a topic of the service");
        }
    }
}
