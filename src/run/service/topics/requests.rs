//! Learns names from a service's requests to the broker, and creates what those requests need.

use std::sync::Weak;

use async_trait::async_trait;

use super::spelling::{is_declared, plain};
use super::usage::MAX_TOPICS;
use super::{
    Lookup, creation, has_looked_up_source, is_discovery, is_existing_cluster, seeks_input,
    state_of,
};
use crate::evidence::event::Process;
use crate::host::env::EnvError;
use crate::names::interaction::Operation;
use crate::names::{BrokerKind, Role};
use crate::run::service::pipeline::{has_work_begun, is_fed_by_services};
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::context::UnitContext;
use crate::servers::brokers::kafka::creation::TopicCreation;
use crate::servers::proxy::adapter::RequestAdapter;
use crate::wire::Frame;
use crate::wire::name_use::{self, NameUse};
use crate::wire::operation::Meaning;

/// The proxy outlives the unit, and must not keep it alive.
pub(super) struct UnitAdapter(pub Weak<UnitContext>);

#[async_trait]
impl RequestAdapter for UnitAdapter {
    fn kinds(&self) -> &'static [&'static str] {
        &name_use::REQUEST_KINDS
    }

    async fn on_request(
        &self,
        process: Option<&Process>,
        frame: &Frame,
        meaning: &Meaning,
    ) -> Option<Vec<u8>> {
        let context = self.0.upgrade()?;
        if let Some(process) = process {
            // A reference worker uses only the topics of the scenario.
            context.worker_spec(process)?.program.as_ref()?;
            observe(&context, process, meaning);
            note_creations(&context, process, frame);
        }
        let is_consumer = process.and_then(|process| context.role(process)) == Some(Role::Consumer);
        let is_fed = process
            .is_some_and(|process| is_fed_by_services(&context.unit, context.worker_name(process)));
        let may_be_input = if is_fed {
            is_discovery(&context.unit)
        } else {
            is_consumer
                && seeks_input(&context)
                && !has_looked_up_source(&context.names, context.supervisor())
        };
        for name in &meaning.names {
            // The client gets the broker's own error, and asks again.
            if let Err(error) = provide(&context, name, may_be_input).await {
                tracing::debug!(%error, "cannot prepare the broker for a request");
            }
        }
        match frame.kind.as_str() {
            // The request already fits the user's own cluster.
            name_use::CREATE_TOPICS if is_existing_cluster(&context) => None,
            name_use::CREATE_TOPICS => creation::create_requested(&context, frame).await,
            name_use::CREATE_PARTITIONS => creation::extend_requested(&context, frame).await,
            _ => None,
        }
    }
}

fn observe(context: &UnitContext, process: &Process, meaning: &Meaning) {
    // The runner reads the topics that are noted here.
    let plain_name =
        |topic: &str| plain(context.unit.broker, topic).filter(|name| context.may_use(name));
    let now = Stopwatch::start(context);
    let has_begun = has_work_begun(context);
    let is_fed = is_fed_by_services(&context.unit, context.worker_name(process));
    let state = &mut *state_of(context.supervisor());
    let is_at_work = match context.role(process) {
        Some(Role::Consumer) if !is_fed => state.receivers.contains(process),
        _ => has_begun,
    };
    let usage = state.by_worker.entry(context.worker_name(process).to_owned()).or_default();
    for publish in meaning.operations.iter().filter(|one| one.operation == Operation::Publish) {
        if let Some(topic) = plain_name(&publish.object) {
            usage.note_write(&topic, &publish.events, is_at_work);
        }
    }
    let subscribed = meaning.names.iter().filter_map(|name| match name {
        NameUse::Read { topic, group: Some(_) } => plain_name(topic),
        _ => None,
    });
    usage.note_subscription(subscribed.collect());
    for name in &meaning.names {
        let is_new = match name {
            NameUse::Read { topic, group } => {
                plain_name(topic).is_some_and(|topic| usage.note_read(topic, group.clone()))
            }
            NameUse::Position { topic, group } => {
                plain_name(topic).is_some_and(|topic| usage.note_position(topic, group.clone()))
            }
            NameUse::Offsets { topic } => {
                usage.note_offsets(topic.clone());
                false
            }
            NameUse::ShareGroup(group) => usage.share_groups.insert(group.clone()),
            NameUse::GroupLookup => !std::mem::replace(&mut usage.has_looked_up_group, true),
            NameUse::Listing { .. } | NameUse::Pattern { .. } => {
                !std::mem::replace(&mut usage.has_listed_topics, true)
            }
            NameUse::Lookup { topic, .. } | NameUse::Producer { topic } => {
                let has_room = state.lookups.len() < MAX_TOPICS;
                let is_new = |topic: &String| has_room && !state.lookups.contains_key(topic);
                let Some(topic) = plain_name(topic).filter(is_new) else { continue };
                let is_for_publish = is_at_work && !is_declared(context, &topic);
                state.lookups.insert(topic, Lookup { since: now, is_for_publish, exists: false });
                true
            }
        };
        if is_new {
            state.since_change = Some(now);
        }
    }
}

fn note_creations(context: &UnitContext, process: &Process, frame: &Frame) {
    if frame.kind != name_use::CREATE_TOPICS {
        return;
    }
    let Some(request) = TopicCreation::decode(&frame.bytes, context.unit.server.nodes) else {
        return;
    };
    let mut state = state_of(context.supervisor());
    let usage = state.by_worker.entry(context.worker_name(process).to_owned()).or_default();
    for topic in request.topics() {
        let is_compacted = request.is_compacted(&topic);
        usage.note_creation(topic, is_compacted);
    }
}

/// In the user's project, a producer has created the input topic. Most consumers cannot create it,
/// and do not subscribe until it exists.
async fn provide(
    context: &UnitContext,
    name: &NameUse,
    may_be_input: bool,
) -> Result<(), EnvError> {
    let broker = context.unit.broker;
    let is_automatic = creation::is_automatic(context);
    let creates_topics = is_automatic || may_be_input;
    match name {
        NameUse::Lookup { topic, allows_creation } => {
            let Some(topic) = plain(broker, topic) else { return Ok(()) };
            // Likewise, the consumers of an output may have created it.
            let is_wanted = *allows_creation || is_for_publish(context, &topic);
            match broker {
                BrokerKind::Kafka if may_be_input || is_automatic && is_wanted => {
                    creation::ensure_topic(context, &topic).await?;
                }
                BrokerKind::Kafka => {}
                BrokerKind::Pulsar => {
                    let namespace = creation::resource_of(broker, &topic);
                    creation::ensure_namespace(context, namespace, creates_topics).await?;
                }
            }
        }
        NameUse::Producer { topic } => {
            if let Some(topic) = plain(broker, topic).filter(|_| is_automatic) {
                creation::ensure_topic(context, &topic).await?;
            }
        }
        NameUse::Listing { namespace } | NameUse::Pattern { namespace, .. } => {
            if let Some(namespace) = namespace {
                creation::ensure_namespace(context, namespace, creates_topics).await?;
            }
            if may_be_input && let NameUse::Pattern { regex, .. } = name {
                creation::ensure_match(context, regex).await?;
            }
        }
        // With the newer group protocols, a consumer need not look its topics up.
        NameUse::Read { topic, group: Some(_) } if may_be_input => {
            if let Some(topic) = plain(broker, topic) {
                creation::ensure_topic(context, &topic).await?;
            }
        }
        NameUse::Read { .. }
        | NameUse::Position { .. }
        | NameUse::Offsets { .. }
        | NameUse::GroupLookup
        | NameUse::ShareGroup(_) => {}
    }
    Ok(())
}

fn is_for_publish(context: &UnitContext, topic: &str) -> bool {
    state_of(context.supervisor()).lookups.get(topic).is_some_and(|lookup| lookup.is_for_publish)
}
