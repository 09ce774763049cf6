//! Publishes a service's messages again. Their format is unknown, so they are copied as they are.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use crate::checks::format_count;
use crate::checks::spec::FaultSpec;
use crate::host::env::EnvError;
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::{BrokerKind, TopicRole};
use crate::run::faults::injection::Injection;
use crate::run::service::api::attribution::event_of_message;
use crate::run::unit::context::UnitContext;
use crate::servers::brokers::{BrokerError, StoredMessage, UnitNames, kafka, pulsar};
use crate::servers::effects::topics::resolve;

/// The copies in each topic, by its name in the settings.
#[derive(Debug, Default)]
pub(crate) struct Copies(Mutex<BTreeMap<String, Vec<StoredMessage>>>);

impl Copies {
    pub(crate) fn in_topic(&self, topic: &str) -> Vec<StoredMessage> {
        self.0.lock().get(topic).cloned().unwrap_or_default()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }
}

/// Injects the unit's `republish` faults. Returns whether it has any.
pub(crate) async fn inject_faults(context: &UnitContext) -> Result<bool, EnvError> {
    let mut has_any = false;
    for fault in &context.unit.faults {
        let FaultSpec::Republish(spec) = fault else { continue };
        has_any = true;
        let topic = &spec.topic;
        let injection = Injection::new(&spec.id, context);
        injection.record_trigger(spec.event.map(event_id));
        let select = |log: Vec<StoredMessage>| match spec.event {
            Some(event) => of_event(log, event, context.unit.workload.events),
            None => log,
        };
        let copied = copy(context, topic, select).await;
        let outcome = match copied.map_err(|error| injection.error(error))? {
            0 => Err(format!("{topic} has no message to publish again")),
            count => Ok(format!(
                "the broker stored a copy of {} in {topic}",
                format_count(count, "message")
            )),
        };
        injection.record_action("republish", outcome);
        context.progress().note_fault_finished(&spec.id);
    }
    Ok(has_any)
}

/// Gives these events again to the services that read another one's topic. Their first service
/// would recognise them as duplicates, and pass nothing on. Returns the events that it found.
pub(crate) async fn redrive(
    context: &UnitContext,
    events: &[String],
) -> Result<BTreeSet<String>, EnvError> {
    let unit = &context.unit;
    let mut topics =
        BTreeSet::from_iter(unit.subscriptions().into_iter().map(|(_, one)| &one.topic));
    topics.retain(|topic| unit.services().any(|service| service.outputs.contains(topic)));
    let mut found = BTreeSet::new();
    for topic in topics {
        let select = |mut log: Vec<StoredMessage>| {
            log.retain(|message| {
                event_of_message(context.supervisor(), message)
                    .is_some_and(|id| events.contains(&id))
            });
            found.extend(
                log.iter().filter_map(|message| event_of_message(context.supervisor(), message)),
            );
            log
        };
        copy(context, topic, select).await.map_err(|error| EnvError::new("redrive", error))?;
    }
    Ok(found)
}

/// Returns the number of copies.
async fn copy(
    context: &UnitContext,
    topic: &str,
    select: impl FnOnce(Vec<StoredMessage>) -> Vec<StoredMessage>,
) -> Result<u64, BrokerError> {
    let source = resolve(&context.unit, &context.names, topic);
    let names = UnitNames { source, ..context.names.clone() };
    let messages = select(context.broker.read_messages(&names, TopicRole::Source).await?);
    match context.unit.broker {
        BrokerKind::Kafka => {
            kafka::copies::publish(&context.kafka_observer_url(), &names.source, &messages).await?;
        }
        BrokerKind::Pulsar => {
            let node = context.server.first_node();
            let port = match node.pulsar_cluster() {
                Some((cluster, _)) => cluster.owner_port(&names.source).await?,
                None => node.link.port(),
            };
            pulsar::copies::publish(port, &names.source, &messages).await?;
        }
    }
    let count = messages.len() as u64;
    let supervisor = context.supervisor();
    supervisor.copies.0.lock().entry(topic.to_owned()).or_default().extend(messages);
    supervisor.note_progress();
    context.deadline.note_progress();
    Ok(count)
}

/// The messages of this event or, as not every event need reach a topic, of the nearest one. Those
/// without an id are divided evenly among the events, in their order.
fn of_event(mut log: Vec<StoredMessage>, event: u32, events: u32) -> Vec<StoredMessage> {
    let ordinal = |message: &StoredMessage| message.event.as_deref().and_then(ordinal_of);
    let nearest = log.iter().filter_map(ordinal).min_by_key(|other| other.abs_diff(event));
    let without_id = log.iter().filter(|message| ordinal(message).is_none()).count() as u64;
    let first = u64::from(event - 1) * without_id / u64::from(events);
    let end = (u64::from(event) * without_id).div_ceil(events.into());
    let mut indexes = 0..without_id;
    log.retain(|message| match ordinal(message) {
        None => indexes.next().is_some_and(|index| (first..end).contains(&index)),
        known => known == nearest,
    });
    log
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The places of the chosen messages, in a topic with these events. 0 stands for no id.
    fn chosen(ordinals: &[u32], event: u32) -> Vec<u8> {
        let log = (0_u8..).zip(ordinals).map(|(place, ordinal)| StoredMessage {
            event: (*ordinal > 0).then(|| event_id(*ordinal)),
            key: None,
            headers: BTreeMap::new(),
            value: Some(vec![place]),
            partition: None,
        });
        of_event(log.collect(), event, 3)
            .into_iter()
            .filter_map(|one| one.value)
            .flatten()
            .collect()
    }

    #[test]
    fn messages_are_chosen_by_their_id_or_else_by_their_place() {
        assert_eq!(chosen(&[1, 2, 2, 3], 2), [1, 2]);
        assert_eq!(chosen(&[1, 2], 3), [1]);
        assert_eq!(chosen(&[0; 6], 2), [2, 3]);
        assert_eq!(chosen(&[0], 3), [0]);
        assert_eq!(chosen(&[1, 0, 2, 0, 3, 0], 1), [0, 1]);
        assert!(chosen(&[], 1).is_empty());
    }
}
