//! Adds a partition or deletes records, and confirms the change by reading it back.

use rdkafka::admin::NewPartitions;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

use super::client::Shape;
use super::{KafkaObserver, options, trouble};
use crate::brokers::{Answer, BrokerError};

impl KafkaObserver {
    pub(super) async fn add_partition(&self, topic: &str) -> Result<Answer, BrokerError> {
        let Some(before) = self.partitions(topic).await? else {
            return Ok(Answer { text: format!("{topic} does not exist"), holds: false });
        };
        let after = before + 1;
        let wanted = NewPartitions::new(topic, after.unsigned_abs() as usize);
        let results = self.clients.admin()?.create_partitions([&wanted], &options()).await;
        if let Some(Err((_, code))) = results.map_err(|e| trouble("add a partition", &e))?.pop() {
            let advice = match code {
                RDKafkaErrorCode::TopicAuthorizationFailed => {
                    "; the user needs Alter on this topic"
                }
                _ => "",
            };
            // This ends the unit. Publishes to the missing partition would count as lost events.
            return Err(trouble("add a partition", &format!("{topic}: {code}{advice}")));
        }
        self.until(topic, "leaders", |shape| *shape == Shape::Partitions(after)).await?;
        Ok(Answer {
            text: format!("{topic} grew from {before} to {after} partitions"),
            holds: true,
        })
    }

    pub(super) async fn delete_records(&self, topic: &str) -> Result<Answer, BrokerError> {
        let what = "delete records";
        let before = self.watermarks(topic).await?.unwrap_or_default();
        let count: i64 = before.values().map(|(low, high)| high - low).sum();
        if count == 0 {
            return Ok(Answer { text: format!("{topic} has no records"), holds: false });
        }
        let mut ends = TopicPartitionList::new();
        for (partition, (_, high)) in &before {
            let added = ends.add_partition_offset(topic, *partition, Offset::Offset(*high));
            added.map_err(|e| trouble(what, &e))?;
        }
        self.clients
            .admin()?
            .delete_records(&ends, &options())
            .await
            .map_err(|e| trouble(what, &e))?;
        let after = self.watermarks(topic).await?.unwrap_or_default();
        let starts = before.values().zip(after.values());
        let deleted: i64 = starts.map(|((old, _), (new, _))| new - old).sum();
        let text = format!("{deleted} of {count} offsets of {topic} were deleted");
        Ok(Answer { text, holds: deleted >= count })
    }
}
