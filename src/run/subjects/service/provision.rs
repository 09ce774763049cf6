//! Provides what a service expects: its names, ports, initial offsets and migrations.

use std::time::Instant;

use async_trait::async_trait;
use tokio::sync::mpsc::unbounded_channel;

use super::{command, consumers_of};
use crate::brokers::UnitNames;
use crate::brokers::kafka::offsets;
use crate::effects::{Migrator, topics};
use crate::env::EnvError;
use crate::evidence::event::{Exit, Process};
use crate::names::id_scope::IdScope;
use crate::names::{BrokerKind, Role};
use crate::plan::Unit;
use crate::proxy::TcpProxy;
use crate::run::context::UnitContext;
use crate::spec::FaultSpec;
use crate::spec::withhold::WithheldResource;
use crate::suite::model::WorkerSpec;
use crate::suite::program::ProgramSpec;
use crate::workers::live::{LiveWorker, OutputConfig, WorkerMessage};

/// Gives a unit event ids of its own.
pub(in crate::run) fn scope_ids(unit: &mut Unit, run: &str, index: usize) {
    let hash = crate::evidence::hashing::sha256_of(run.as_bytes());
    let first = u32::from_str_radix(&hash[..7], 16).unwrap_or(0);
    unit.update_state_check(|spec| spec.ids = Some(IdScope(first.wrapping_add(index as u32))));
}

/// Replaces generated names by those that the unit's programs use.
pub(in crate::run) fn names(unit: &Unit, mut names: UnitNames) -> UnitNames {
    let is_pulsar = unit.broker == BrokerKind::Pulsar;
    if is_pulsar && unit.state_check().is_some() {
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
        names.source = topics::resolve(unit, &names, source);
    }
    let usual = if is_pulsar { "{topic}-{group}-DLQ" } else { "{topic}.DLT" };
    if let Some(dlq) = own(|own| own.dlq.as_ref()).or(unit.has_fixed_names().then_some(usual)) {
        names.dead_letter = topics::resolve(unit, &names, dlq);
    }
    if let Some(retry) = own(|own| own.retry_topic.as_ref()) {
        names.retry = topics::resolve(unit, &names, retry);
    }
    names
}

/// Listens on the programs' fixed ports. A port in use ends the unit before a program can connect
/// to whatever is there.
pub(super) async fn open_ports(
    context: &UnitContext,
    open: &mut Vec<TcpProxy>,
) -> Result<(), EnvError> {
    for own in context.unit.programs() {
        for (port, server) in
            [(own.broker_port, &context.server), (own.database_port, &context.database)]
        {
            if let Some(port) = port.filter(|port| open.iter().all(|link| link.port() != *port)) {
                open.push(server.first().link.listen_also_on(port).await?);
            }
        }
    }
    Ok(())
}

/// Starts a service's Kafka group in steady state, so that `auto.offset.reset` does not apply.
pub(super) async fn commit_initial_offsets(context: &UnitContext) -> Result<(), EnvError> {
    if context.unit.broker != BrokerKind::Kafka || is_new_group(&context.unit) {
        return Ok(());
    }
    let bootstrap = context.broker_url();
    for (destination, group) in &context.names.destinations {
        let is_service = consumers_of(context, destination).next().is_some();
        // In production, the group of a service that never commits has no offsets either.
        let never_commits = context.progress().programs.consumption.is_self_managed(destination);
        if !is_service || never_commits || context.names.share_groups.contains(group) {
            continue;
        }
        let partitions = context.unit.topology.partitions;
        let committed =
            offsets::commit_initial(&bootstrap, group, &context.names.source, partitions);
        let what = format!("cannot commit the initial offsets of group {group}");
        committed.await.map_err(|error| EnvError::new(what, error))?;
    }
    Ok(())
}

#[async_trait]
impl Migrator for UnitContext {
    async fn migrate(
        &self,
        name: &str,
        spec: &WorkerSpec,
        own: &ProgramSpec,
    ) -> Result<(), EnvError> {
        let process = Process { worker: format!("{name}-migrate"), incarnation: 1 };
        let migration = ProgramSpec { command: own.migrate.clone(), ..own.clone() };
        let command = command::build(self, spec, &migration, &process).await?;
        let ((said, mut heard), log) = (unbounded_channel(), self.log_of(&process));
        let hearing = OutputConfig { said, claims_max: None, log: &log };
        let _guard = crate::process::tree::KillTreeOnDrop(format!("{}/{process}", self.mark));
        let mut worker =
            LiveWorker::start(&self.spawner, command, process, &self.mark, hearing, drop).await?;
        worker.close_input();
        let limit = self.deadline.at().saturating_duration_since(Instant::now());
        let ending = match tokio::time::timeout(limit, heard.recv()).await {
            Ok(Some(WorkerMessage::Ended(_, Exit::Code(0)))) => {
                self.deadline.note_progress();
                return Ok(());
            }
            Ok(Some(WorkerMessage::Ended(_, exit))) => format!("exited with {exit}"),
            _ => String::from("did not exit before the deadline"),
        };
        let detail = format!("{ending}; its output ends with: {}", worker.log_tail());
        Err(EnvError::new("migration command", detail))
    }
}

/// Whether the scenario tests a group or subscription that the broker has not seen before.
pub(in crate::run) fn is_new_group(unit: &Unit) -> bool {
    unit.faults.iter().any(
        |fault| matches!(fault, FaultSpec::Withhold(spec) if spec.piece == WithheldResource::Subscription),
    )
}
