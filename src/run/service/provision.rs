//! Provides what a service expects: its names, ports and initial offsets.

pub(crate) mod setup;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::checks::spec::FaultSpec;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::hashing::sha256_of;
use crate::host::env::EnvError;
use crate::names::id_scope::{IdScope, ScopeRole};
use crate::names::{BrokerKind, Role};
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::feed::inputs::{self, Inputs};
use crate::run::unit::feed::record_encoded_workload;
use crate::run::unit::workload;
use crate::run::worker::protocol::TOPICS_AND_SCHEMAS;
use crate::servers::brokers::derived_names::declared_group;
use crate::servers::brokers::input_topics::InputTopics;
use crate::servers::brokers::kafka::offsets;
use crate::servers::brokers::{Broker, UnitNames};
use crate::servers::effects::topics;
use crate::servers::proxy::TcpProxy;
use crate::suite::definition::model::{Topology, WorkerSpec};
use crate::suite::definition::program::fill_placeholders;

/// Gives a unit event ids of its own.
pub(crate) fn assign_id_scope(unit: &mut Unit, run: &str, index: usize) {
    let hash = sha256_of(run.as_bytes());
    let run_seed = u32::from_str_radix(&hash[..7], 16).unwrap_or(0);
    let role = if !unit.is_reference() {
        ScopeRole::Other
    } else if unit.role.is_repetition() {
        ScopeRole::Repetition
    } else {
        ScopeRole::FaultFree
    };
    let scope = IdScope::of_unit(run_seed, index as u32, role);
    unit.update_state_check(|spec| spec.generated.ids = Some(scope));
}

/// Replaces generated topic and group names by those that the unit's services use.
pub(crate) fn apply_service_names(unit: &Unit, mut names: UnitNames) -> UnitNames {
    let is_pulsar = unit.broker == BrokerKind::Pulsar;
    if is_pulsar && unit.state_check().is_some() {
        // The service may create a subscription of its own on the DLQ.
        names.redriver.insert_str(0, "ackproof-");
    }
    apply_groups(unit, &mut names);
    if let Some(source) = unit.services().find_map(|service| service.topics.first()) {
        names.source = topics::resolve(unit, &names, source);
    } else if is_pulsar && unit.takes_requests() && unit.has_fixed_names() {
        // Interactions name a topic without its namespace, and `orders` may be the service's own.
        names.source.push_str(".generated");
    }
    let declared_dlq = unit.source_dlq().map(String::as_str);
    let default_dlq = if is_pulsar { "{topic}-{group}-DLQ" } else { "{topic}.DLT" };
    if let Some(dlq) = declared_dlq.or(unit.has_fixed_names().then_some(default_dlq)) {
        names.dead_letter = topics::resolve(unit, &names, dlq);
    }
    if let Some(retry) = unit.services().find_map(|service| service.retry_topic.as_ref()) {
        names.retry = topics::resolve(unit, &names, retry);
    }
    names
}

/// In a program's `group`, `{group}` stands for the generated name that it replaces.
fn apply_groups(unit: &Unit, names: &mut UnitNames) {
    let source_setting = unit.services().find_map(|service| service.topics.first());
    let source = topics::resolve(unit, names, source_setting.map_or("{topic}", String::as_str));
    let derive = |setting: &str, generated: &str| {
        fill_placeholders(setting, &[("topic", source.as_str()), ("group", generated)])
    };
    for (destination, generated) in &mut names.destinations {
        let Some(setting) = declared_group(unit, destination) else { continue };
        let group = derive(setting, generated.as_str());
        if names.share_groups.remove(generated.as_str()) {
            names.share_groups.insert(group.clone());
        }
        *generated = group;
    }
    let mut redrivers = unit.workers.values().filter(|spec| spec.role == Role::Redriver);
    if let Some(setting) = redrivers.find_map(|spec| spec.program.as_ref()?.group.as_deref()) {
        names.redriver = derive(setting, names.redriver.as_str());
    }
}

/// Lets the unit's source topic stand for all topics that get its messages.
pub(crate) fn with_input_topics(
    unit: &Unit,
    names: &UnitNames,
    broker: Arc<dyn Broker>,
) -> Arc<dyn Broker> {
    let topics = Inputs::of(unit, names).topics;
    let setup_items = inputs::setup_items(unit);
    if topics.len() == 1 && setup_items.is_empty() {
        return broker;
    }
    let setup_ids = setup_items.iter().map(inputs::header_id).collect();
    Arc::new(InputTopics { broker, topics, setup_ids })
}

/// Prepares the workload for the unit's topics and schemas. It must precede the first publish, and
/// follow the start of a schema registry.
pub(super) async fn prepare_inputs(context: &UnitContext) -> Result<(), EnvError> {
    if let Some(problem) = unsupported_inputs(context) {
        return Err(EnvError::new("workload", problem));
    }
    let mut inputs = Inputs::of(&context.unit, &context.names);
    if inputs::has_schemas(&context.unit) {
        let loaded = inputs.load_schemas(&context.unit, &context.names).await;
        loaded.map_err(|problem| EnvError::new("cannot register the message schemas", problem))?;
        context.deadline.note_progress();
    }
    let feed = &context.progress().feed;
    let has_setup = !workload::samples_and_setup(&context.unit).1.is_empty();
    feed.is_setting_up.store(has_setup, Ordering::SeqCst);
    let _ = feed.inputs.set(inputs);
    record_encoded_workload(context);
    Ok(())
}

/// Why the unit's workers cannot publish or consume its messages. The planner cannot tell, because
/// it does not read a `samples_file`.
fn unsupported_inputs(context: &UnitContext) -> Option<String> {
    let unit = &context.unit;
    let has_other_topics = workload::event_topics(unit).iter().any(Option::is_some);
    let has_setup = !workload::samples_and_setup(unit).1.is_empty();
    if (has_other_topics || has_setup) && unit.state_check().is_none() {
        return Some(String::from("samples with `topic` or `setup` need the `state` check"));
    }
    let has_schemas = inputs::has_schemas(unit);
    let needs_capability = has_other_topics || has_schemas && unit.broker == BrokerKind::Pulsar;
    let is_unable = |spec: &WorkerSpec| match (spec.role, &spec.program) {
        (Role::Producer, None) => {
            needs_capability
                && !context.worker_build(spec).capabilities.contains(TOPICS_AND_SCHEMAS)
        }
        (Role::Producer, Some(_)) | (Role::Application, _) => has_other_topics || has_schemas,
        (Role::Consumer, None) => has_other_topics,
        _ => false,
    };
    let (name, _) = unit.workers.iter().find(|(_, spec)| is_unable(spec))?;
    Some(format!(
        "`{name}` does not support these topics or schemas: publish with `--workers rust`, and \
         give each consumer a `program`"
    ))
}

/// Listens on the services' fixed ports. A port in use aborts the unit before a service can connect
/// to whatever is there.
pub(super) async fn open_ports(
    context: &UnitContext,
    listeners: &mut Vec<TcpProxy>,
) -> Result<(), EnvError> {
    for service in context.unit.services() {
        for (port, server) in
            [(service.broker_port, &context.server), (service.database_port, &context.database)]
        {
            let Some(port) = port else { continue };
            if listeners.iter().all(|listener| listener.port() != port) {
                listeners.push(server.entry_proxy().listen_also_on(port).await?);
            }
        }
    }
    Ok(())
}

/// Starts a service's Kafka group in steady state, so that `auto.offset.reset` does not apply.
/// Kafka accepts offsets only for a topic that exists, so the other input topics are created here.
pub(super) async fn commit_initial_offsets(context: &UnitContext) -> Result<(), EnvError> {
    if context.unit.broker != BrokerKind::Kafka || is_new_group(&context.unit) {
        return Ok(());
    }
    let topics = Inputs::of(&context.unit, &context.names).topics;
    for topic in topics.iter().skip(1) {
        let names = UnitNames { source: topic.clone(), ..context.names.clone() };
        create_topic(context, &names).await?;
    }
    for (destination, group) in &context.names.destinations {
        let is_service = context.services().consumers_of(destination).next().is_some();
        // In production, the group of a service that never commits has no offsets either.
        let never_commits = context.supervisor().consumption.is_self_managed(destination);
        if !is_service || never_commits || context.names.share_groups.contains(group) {
            continue;
        }
        for topic in &topics {
            commit_initial(context, group, topic).await?;
        }
    }
    Ok(())
}

pub(super) async fn create_topic(context: &UnitContext, names: &UnitNames) -> Result<(), EnvError> {
    let topology = Topology { dead_letter: None, ..context.unit.topology.clone() };
    let created = context.broker.provision(names, &topology).await;
    created.map_err(|error| EnvError::new("provision", error))
}

pub(super) async fn commit_initial(
    context: &UnitContext,
    group: &str,
    topic: &str,
) -> Result<(), EnvError> {
    let bootstrap = context.kafka_observer_url();
    let partitions = context.unit.topology.partitions;
    let committed = offsets::commit_initial(&bootstrap, group, topic, partitions);
    let problem = format!("cannot commit the initial offsets of group {group}");
    committed.await.map_err(|error| EnvError::new(problem, error))
}

/// Whether the scenario tests a group or subscription that the broker has not seen before.
pub(crate) fn is_new_group(unit: &Unit) -> bool {
    unit.faults.iter().any(|fault| {
        matches!(fault, FaultSpec::Withhold(spec) if spec.piece == WithheldResource::Subscription)
    })
}
