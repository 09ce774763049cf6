//! Creates and reads a DLQ that the broker writes for a share group. Such a dead letter has none
//! of its record's headers, and by default no key or value, so its origin identifies its event.

use std::collections::HashMap;

use super::KafkaObserver;
use crate::evidence::event::LogEntry;
use crate::names::{BrokerKind, Position, TopicRole};
use crate::servers::brokers::{Broker, BrokerError, LogSink, UnitNames};
use crate::suite::definition::model::Topology;

/// The broker writes no dead letter to a topic without this config.
const ACCEPTS_DEAD_LETTERS: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");

/// By source topic: the event of each record that was read, even if retention has deleted it since.
pub(super) type Origins = HashMap<String, Vec<(Position, Option<String>)>>;

impl KafkaObserver {
    pub(super) async fn create_dlq(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<String, BrokerError> {
        let for_broker = topology.has_broker_dlq().then_some(ACCEPTS_DEAD_LETTERS);
        let settings = topology.settings_of(BrokerKind::Kafka).chain(for_broker);
        self.create_topic(&names.dead_letter, topology.dead_letter_partitions(), settings).await
    }

    /// Passes on the dead letters, each with the event at its origin.
    pub(super) async fn match_dead_letters(
        &self,
        names: &UnitNames,
        mut dead_letters: Vec<LogEntry>,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        if dead_letters.iter().any(|entry| entry.origin_of_dead_letter().is_some()) {
            let source = self.read_log(names, TopicRole::Source).await?;
            let mut origins = self.origins.lock();
            let known = origins.entry(names.source.clone()).or_default();
            known.extend(source.into_iter().map(|entry| (entry.position, entry.event)));
            known.sort_unstable();
            known.dedup();
            for entry in &mut dead_letters {
                let Some(origin) = entry.origin_of_dead_letter() else { continue };
                if let Ok(index) = known.binary_search_by(|(position, _)| position.cmp(&origin)) {
                    entry.event.clone_from(&known[index].1);
                }
            }
        }
        sink(dead_letters);
        Ok(())
    }
}
