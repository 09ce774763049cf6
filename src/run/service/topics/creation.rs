//! Makes topics exist as they would in the user's project, and removes them with the unit.
//!
//! The runner creates them instead of the broker, whose setting would apply to all units, and to a
//! topic that a fault withholds. On an existing cluster, it creates only the unit's own topics.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::{Mutex, MutexGuard, OwnedMutexGuard};

use super::leases::{self, Leases};
use super::spelling::{is_declared, plain};
use super::usage::MAX_TOPICS;
use super::{address_of, is_existing_cluster, pattern};
use crate::host::containers::compose::broker::BrokerSettings;
use crate::host::env::EnvError;
use crate::names::BrokerKind;
use crate::run::service::compose;
use crate::run::unit::context::UnitContext;
use crate::run::unit::feed::inputs::Inputs;
use crate::servers::brokers::kafka::creation::{TopicCreation, add_partitions, enables_compaction};
use crate::servers::brokers::pulsar::PulsarObserver;
use crate::servers::effects::topics::resolve;
use crate::suite::definition::model::Topology;
use crate::suite::definition::program::ServiceSpec;
use crate::wire::Frame;

/// Pulsar may delete messages that no subscription retains.
const RETAINING_SUBSCRIPTION: &str = "ackproof-retention";

/// Locked during a creation, so that a request on another connection waits for it too.
#[derive(Debug, Default)]
pub(super) struct Created(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    topics: BTreeSet<String>,
    namespaces: BTreeSet<String>,
    /// The topics that a client has asked the broker to create.
    requested: BTreeSet<String>,
    /// A Compose dependency outlives the clean-up.
    is_released: bool,
}

async fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.supervisor().topics.created.0.lock().await
}

async fn leases_of(context: &UnitContext) -> OwnedMutexGuard<Leases> {
    leases::lock(context.server.first_node().link.port()).await
}

fn project_broker(context: &UnitContext) -> Option<&BrokerSettings> {
    compose::of(context).map(|compose| &compose.stack.broker)
}

/// Both brokers create topics on first use, unless the project or the scenario turns that off.
pub(super) fn is_automatic(context: &UnitContext) -> bool {
    let setting = match context.unit.broker {
        BrokerKind::Kafka => "auto.create.topics.enable",
        BrokerKind::Pulsar => "allowAutoTopicCreation",
    };
    match context.unit.server.settings.get(setting) {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => project_broker(context).is_none_or(|broker| broker.auto_creates_topics),
    }
}

pub(super) fn is_compacted_in_project(context: &UnitContext, topic: &str) -> bool {
    let declared = project_broker(context).into_iter().flat_map(|broker| &broker.topics);
    let mut settings = declared.filter(|one| one.name == topic).flat_map(|one| &one.configs);
    settings.any(|(name, value)| enables_compaction(name, value))
}

/// What must be removed to remove this topic.
pub(super) fn resource_of(broker: BrokerKind, topic: &str) -> &str {
    match broker {
        BrokerKind::Kafka => topic,
        BrokerKind::Pulsar => topic.rsplit_once('/').map_or(topic, |(namespace, _)| namespace),
    }
}

/// The topics and namespaces that the scenario removes itself.
fn declared_resources(context: &UnitContext) -> BTreeSet<String> {
    let UnitContext { unit, names, .. } = context;
    let settings = unit.services().flat_map(ServiceSpec::topic_names);
    let topics = settings.map(|setting| resolve(unit, names, setting));
    let topics = topics.chain([names.source.clone(), names.dead_letter.clone()]);
    topics.map(|topic| resource_of(unit.broker, &topic).to_owned()).collect()
}

/// A client that lists all topics may go on to name those of other units, or of a cluster's users.
fn is_foreign(context: &UnitContext, name: &str) -> bool {
    if is_existing_cluster(context) {
        return !context.may_use(name);
    }
    let run = context.tag.strip_suffix(context.short.as_str()).unwrap_or(&context.tag);
    name.contains(run) && !name.contains(&context.tag)
}

fn failure(name: &str, error: impl std::fmt::Display) -> EnvError {
    EnvError::new(format!("cannot create {name}"), error)
}

/// Creates the topics of the project's broker settings and topic jobs. The scenario chooses the
/// partitions of those that it declares.
pub(super) async fn create_project_topics(context: &UnitContext) -> Result<(), EnvError> {
    let mut leases = leases_of(context).await;
    for resource in declared_resources(context) {
        leases.take(&resource, &context.tag);
    }
    drop(leases);
    let Some(broker) = project_broker(context) else { return Ok(()) };
    for topic in &broker.topics {
        if let Some(name) = plain(context.unit.broker, &topic.name) {
            create(context, &name, topic.partitions, &topic.configs).await?;
        }
    }
    Ok(())
}

/// Creates a topic with default settings, unless the scenario declares it.
pub(super) async fn ensure_topic(context: &UnitContext, topic: &str) -> Result<(), EnvError> {
    let partitions = match context.unit.broker {
        BrokerKind::Kafka => None,
        // The client has been told that the topic has no partitions, unless it exists.
        BrokerKind::Pulsar => Some(1),
    };
    create(context, topic, partitions, &BTreeMap::new()).await
}

async fn create(
    context: &UnitContext,
    topic: &str,
    partitions: Option<u32>,
    settings: &BTreeMap<String, String>,
) -> Result<(), EnvError> {
    if is_declared(context, topic) || is_foreign(context, topic) {
        return Ok(());
    }
    let mut state = state_of(context).await;
    if state.is_released || state.topics.contains(topic) || state.topics.len() >= MAX_TOPICS {
        return Ok(());
    }
    leases_of(context).await.take(resource_of(context.unit.broker, topic), &context.tag);
    let default_partitions = project_broker(context).and_then(|broker| broker.default_partitions);
    let partitions = partitions.or(default_partitions).unwrap_or(1).max(1);
    let mut names = address_of(context, topic);
    let mut topology = Topology { partitions, dead_letter: None, ..context.unit.topology.clone() };
    match context.unit.broker {
        // `provision` creates it, with the replication factor of the cluster file.
        BrokerKind::Kafka if is_existing_cluster(context) => topology.settings.clear(),
        BrokerKind::Kafka => {
            let creation = TopicCreation::new(topic, partitions, settings);
            let created = creation.apply(&context.broker_url()).await;
            // The broker may not know a setting, so the topic is then created without them.
            if let Some(refusal) = created.map_err(|error| failure(topic, error))? {
                tracing::debug!(topic, refusal, "the broker refused a topic of the project");
            }
        }
        BrokerKind::Pulsar => {
            names.destinations.insert(String::new(), RETAINING_SUBSCRIPTION.to_owned());
        }
    }
    // This also waits until the topic accepts messages.
    context.broker.provision(&names, &topology).await.map_err(|error| failure(topic, error))?;
    state.topics.insert(topic.to_owned());
    Ok(())
}

/// Creates a topic for a pattern that matches none of the unit's.
pub(super) async fn ensure_match(context: &UnitContext, regex: &str) -> Result<(), EnvError> {
    let regex = regex.trim_start_matches("persistent://");
    let has_match = {
        let state = state_of(context).await;
        let mut topics = state.topics.iter().chain(&state.requested).chain([&context.names.source]);
        topics.any(|topic| pattern::is_match(regex, topic))
    };
    match pattern::example(regex).and_then(|name| plain(context.unit.broker, &name)) {
        Some(topic) if !has_match => ensure_topic(context, &topic).await,
        _ => Ok(()),
    }
}

fn pulsar_admin(context: &UnitContext) -> Result<PulsarObserver, EnvError> {
    context.server.first_node().pulsar_admin()
}

/// Creates a Pulsar namespace and its tenant. `creates_topics` is whether it does so on first use.
pub(super) async fn ensure_namespace(
    context: &UnitContext,
    namespace: &str,
    creates_topics: bool,
) -> Result<(), EnvError> {
    // On an existing cluster, a unit may use only the namespace of its source topic.
    if is_existing_cluster(context) {
        return Ok(());
    }
    let is_ready = creates_topics && declared_resources(context).contains(namespace);
    let mut state = state_of(context).await;
    let is_known = state.namespaces.contains(namespace) || is_foreign(context, namespace);
    if is_ready || is_known || state.is_released {
        return Ok(());
    }
    leases_of(context).await.take(namespace, &context.tag);
    let admin = pulsar_admin(context)?;
    admin.create_namespace(namespace).await.map_err(|error| failure(namespace, error))?;
    if !creates_topics {
        let policy = r#"{"allowAutoTopicCreation":false}"#;
        let applied = admin.set_policy(namespace, "autoTopicCreation", policy).await;
        applied.map_err(|error| failure(namespace, error))?;
    }
    state.namespaces.insert(namespace.to_owned());
    Ok(())
}

/// Carries out a Kafka client's `CreateTopics`, and returns the response.
pub(super) async fn create_requested(context: &UnitContext, frame: &Frame) -> Option<Vec<u8>> {
    let creation = TopicCreation::decode(&frame.bytes, context.unit.server.nodes)?;
    let mut state = state_of(context).await;
    let mut new_topics = creation.topics();
    new_topics.retain(|topic| !state.is_released && state.requested.insert(topic.clone()));
    for topic in &new_topics {
        leases_of(context).await.take(topic, &context.tag);
    }
    creation.answer(&context.broker_url(), &new_topics).await
}

/// Spring adds partitions at start-up to a topic that has fewer than it declares. Those of the
/// inputs stay, because the initial offsets and the promised order depend on them.
pub(super) async fn extend_requested(context: &UnitContext, frame: &Frame) -> Option<Vec<u8>> {
    let UnitContext { unit, names, .. } = context;
    let mut inputs = Inputs::of(unit, names).topics;
    for (_, subscription) in unit.subscriptions() {
        inputs.push(resolve(unit, names, &subscription.topic));
    }
    add_partitions(&context.broker_url(), &frame.bytes, &inputs).await
}

/// Removes the undeclared topics and namespaces. Offsets and subscriptions go with them.
pub(super) async fn remove_all(context: &UnitContext) {
    state_of(context).await.is_released = true;
    let declared = declared_resources(context);
    let mut leases = leases_of(context).await;
    let unused = leases.release(&context.tag);
    for resource in unused.iter().filter(|resource| !declared.contains(*resource)) {
        let topic = match context.unit.broker {
            BrokerKind::Kafka => resource.clone(),
            // The namespace of any topic is removed as a whole.
            BrokerKind::Pulsar => format!("{resource}/any"),
        };
        if let Err(error) = context.broker.remove(&address_of(context, &topic)).await {
            tracing::warn!(%error, "cannot remove a topic of the service");
        }
    }
}
