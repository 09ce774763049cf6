//! Adds a partition to a Kafka topic, moves its leaders, deletes all its records or rewinds its
//! groups, and reads the change back.

use rdkafka::admin::NewPartitions;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

use super::client::TopicState;
use super::leadership::Leadership;
use super::request::RequestError;
use super::{KafkaObserver, admin_options, broker_error, members, offsets};
use crate::names::TopicRole;
use crate::servers::brokers::{AdminOutcome, BrokerError, UnitNames, confirm_rewind};

impl KafkaObserver {
    pub(super) async fn move_topic(&self, topic: &str) -> Result<AdminOutcome, BrokerError> {
        let leadership = Leadership { bootstrap: self.bootstrap.clone() };
        let (old, new) = leadership.move_topic(topic, &self.broker_ids).await?;
        let text = format!("{topic} moved from broker {old} to broker {new}");
        Ok(AdminOutcome { text, holds: old != new })
    }

    pub(super) async fn add_partition(&self, topic: &str) -> Result<AdminOutcome, BrokerError> {
        let Some(before) = self.partition_count(topic).await? else {
            return Ok(AdminOutcome { text: format!("{topic} does not exist"), holds: false });
        };
        let after = before + 1;
        let operation = "add a partition";
        let request = NewPartitions::new(topic, after.unsigned_abs() as usize);
        let results = self.clients.admin()?.create_partitions([&request], &admin_options()).await;
        if let Some(Err((_, code))) =
            results.map_err(|error| broker_error(operation, &error))?.pop()
        {
            let advice = match code {
                RDKafkaErrorCode::TopicAuthorizationFailed => {
                    "; the user needs Alter on this topic"
                }
                _ => "",
            };
            // This ends the unit. Publishes to the missing partition would count as lost events.
            return Err(broker_error(operation, &format!("{topic}: {code}{advice}")));
        }
        self.wait_for_topic(topic, "leaders", |state| *state == TopicState::Partitions(after))
            .await?;
        self.wait_until_served(topic, after).await?;
        let text = format!("{topic} grew from {before} to {after} partitions");
        Ok(AdminOutcome { text, holds: true })
    }

    pub(super) async fn rewind(
        &self,
        names: &UnitNames,
        role: TopicRole,
    ) -> Result<AdminOutcome, BrokerError> {
        let topic = names.topic(role);
        let partitions = self.partition_count(topic).await?.unwrap_or(0).unsigned_abs();
        let failed = |error: RequestError| broker_error("rewind a group", &error);
        for group in names.destinations.values() {
            // A consumer that was stopped may not have left its group.
            members::evict(&self.bootstrap, group, &[]).await.map_err(failed)?;
            offsets::commit_initial(&self.bootstrap, group, topic, partitions)
                .await
                .map_err(failed)?;
        }
        confirm_rewind(self, names, role).await
    }

    pub(super) async fn delete_records(&self, topic: &str) -> Result<AdminOutcome, BrokerError> {
        let operation = "delete records";
        let before = self.watermarks(topic).await?.unwrap_or_default();
        let retained: i64 = before.values().map(|(low, high)| high - low).sum();
        if retained == 0 {
            return Ok(AdminOutcome { text: format!("{topic} has no records"), holds: false });
        }
        let mut end_offsets = TopicPartitionList::new();
        for (partition, (_, high)) in &before {
            end_offsets
                .add_partition_offset(topic, *partition, Offset::Offset(*high))
                .map_err(|error| broker_error(operation, &error))?;
        }
        let result = self.clients.admin()?.delete_records(&end_offsets, &admin_options()).await;
        result.map_err(|error| broker_error(operation, &error))?;
        let after = self.watermarks(topic).await?.unwrap_or_default();
        let pairs = before.values().zip(after.values());
        let deleted: i64 = pairs.map(|((old_low, _), (new_low, _))| new_low - old_low).sum();
        let text = format!("{deleted} of {retained} offsets of {topic} were deleted");
        Ok(AdminOutcome { text, holds: deleted >= retained })
    }
}
