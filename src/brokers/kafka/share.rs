//! Share groups: their settings, and which records each is done with, as the coordinator keeps it.
//! A group and a topic come in; the state of every partition comes out, record by record.
//! It must never name a leader epoch when it asks: the coordinator would take it for a new leader.

use std::collections::BTreeMap;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::read_share_group_state_request::{PartitionData, ReadStateData};
use kafka_protocol::messages::{
    FindCoordinatorRequest, MetadataRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateResponse, TopicName,
};
use rdkafka::admin::{AlterConfig, ResourceSpecifier};

use super::client::REQUEST_LIMIT;
use super::wire::call;
use super::{KafkaObserver, LOOK_EVERY, options, trouble};
use crate::brokers::BrokerError;
use crate::evidence::cursor::Done;
use crate::suite::model::{Destination, SubscriptionType};
use crate::wait::{self, Seen};

/// Where nothing else is said: nobody may miss what was published before the first member came, and
/// a member hears of its partitions with a heartbeat.
const DEFAULTS: [(&str, &str); 2] =
    [("share.auto.offset.reset", "earliest"), ("share.heartbeat.interval.ms", "200")];

/// The `key_type` of a share coordinator in FindCoordinator.
const SHARE_KEY_TYPE: i8 = 2;
/// The coordinator would take any other leader epoch for a new leader. With this one it returns
/// the same state and writes nothing.
const NO_EPOCH: i32 = -1;
/// The coordinator's error for a partition that has not been assigned to a member yet.
const INVALID_REQUEST: i16 = 42;
// Delivery states of records that are not redelivered.
const ACKNOWLEDGED: i8 = 2;
const ARCHIVED: i8 = 4;

impl KafkaObserver {
    /// Makes the settings of a destination's group, which count from its first member on.
    pub(super) async fn set_up_group(
        &self,
        group: &str,
        destination: &Destination,
    ) -> Result<(), BrokerError> {
        let shared = destination.subscription == SubscriptionType::ShareGroup;
        let mut settings: BTreeMap<&str, &str> = DEFAULTS.into_iter().filter(|_| shared).collect();
        settings.extend(destination.group.iter().map(|(name, value)| (&**name, &**value)));
        if settings.is_empty() {
            return Ok(());
        }
        let mut wanted = AlterConfig::new(ResourceSpecifier::Group(group));
        for (name, value) in &settings {
            wanted = wanted.set(name, value);
        }
        let what = "set up a group";
        let results = self.clients.admin()?.alter_configs([&wanted], &options()).await;
        for result in results.map_err(|e| trouble(what, &e))? {
            result.map_err(|(_, code)| trouble(what, &format!("{settings:?}: {code}")))?;
        }
        Ok(())
    }

    /// Which records of a topic a share group is done with.
    pub(super) async fn done(
        &self,
        topic: &str,
        group: &str,
        partitions: i32,
    ) -> Result<Vec<Done>, BrokerError> {
        let metadata = self.topic_metadata(topic).await.map_err(describe_error)?;
        self.read_share_state(group, &metadata, partitions).await.map_err(describe_error)
    }

    /// Waits until the states of a share group can be kept. The first question for a coordinator
    /// makes the topic that they are in, and until it is there no member is given a record.
    pub(super) async fn coordinated(&self, topic: &str, group: &str) -> Result<(), BrokerError> {
        let metadata = self.topic_metadata(topic).await.map_err(describe_error)?;
        let what = format!("{group} to have a coordinator");
        wait::until(&what, Instant::now() + REQUEST_LIMIT, LOOK_EVERY, || async {
            let coordinator = self.find_share_coordinator(group, &metadata).await;
            let state = self.read_share_state(group, &metadata, 1).await;
            match coordinator.and(state) {
                Ok(_) => Seen::Done(()),
                Err(detail) => Seen::NotYet(describe_error(detail).to_string()),
            }
        })
        .await
        .map_err(|error| trouble("set up a share group", &error))
    }

    /// Share group requests identify a topic by the id in its metadata.
    async fn topic_metadata(&self, topic: &str) -> Result<MetadataResponseTopic, String> {
        let name = TopicName(topic.to_owned().into());
        let request = MetadataRequest::default()
            .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]))
            .with_allow_auto_topic_creation(false);
        let response = call(&self.bootstrap, request, 12, REQUEST_LIMIT).await?;
        let [metadata] = response.topics.as_slice() else {
            return Err(String::from("malformed response"));
        };
        match metadata.error_code {
            0 => Ok(metadata.clone()),
            code => Err(format!("{topic}: error {code}")),
        }
    }

    /// Fails unless the group has a coordinator for partition 0.
    async fn find_share_coordinator(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
    ) -> Result<(), String> {
        let key = format!("{group}:{}:0", URL_SAFE_NO_PAD.encode(topic.topic_id.as_bytes()));
        let request = FindCoordinatorRequest::default()
            .with_key_type(SHARE_KEY_TYPE)
            .with_coordinator_keys(vec![key.into()]);
        let response = call(&self.bootstrap, request, 6, REQUEST_LIMIT).await?;
        let coordinator = response.coordinators.first().ok_or("malformed response")?;
        match coordinator.error_code {
            0 => Ok(()),
            code => Err(format!("no coordinator: error {code}")),
        }
    }

    /// Sends ReadShareGroupState, as a partition leader does. The admin request,
    /// DescribeShareGroupOffsets, returns the start offset but not the state of later records.
    async fn read_share_state(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
        partitions: i32,
    ) -> Result<Vec<Done>, String> {
        let partition_data = (0..partitions)
            .map(|index| PartitionData::default().with_partition(index).with_leader_epoch(NO_EPOCH))
            .collect();
        let topic_data =
            ReadStateData::default().with_topic_id(topic.topic_id).with_partitions(partition_data);
        let request = ReadShareGroupStateRequest::default()
            .with_group_id(group.to_owned().into())
            .with_topics(vec![topic_data]);
        let response = call(&self.bootstrap, request, 0, REQUEST_LIMIT).await?;
        completed_records(&response)
    }
}

fn describe_error(detail: String) -> BrokerError {
    trouble("describe a share group", &detail)
}

/// Records between the watermarks that a share group is not done with.
pub(super) fn backlog(marks: &BTreeMap<i32, (i64, i64)>, done: &[Done]) -> u64 {
    let left = marks.iter().map(|(partition, (low, high))| {
        let Some(done) = done.iter().find(|done| done.partition == *partition) else {
            return high - low;
        };
        let from = done.below.max(*low);
        let later =
            done.ranges.iter().map(|(first, last)| (last + 1).min(*high) - first.max(&from));
        high - from - later.map(|records| records.max(0)).sum::<i64>()
    });
    left.map(|records| u64::try_from(records).unwrap_or(0)).sum()
}

/// The acknowledged and archived records of each partition that has been assigned to a member.
fn completed_records(response: &ReadShareGroupStateResponse) -> Result<Vec<Done>, String> {
    let mut completed = Vec::new();
    for state in response.results.iter().flat_map(|topic| &topic.partitions) {
        let partition = state.partition;
        match state.error_code {
            0 => {}
            INVALID_REQUEST => continue,
            code => {
                let message = state.error_message.as_deref().unwrap_or_default();
                return Err(format!("partition {partition}: error {code}, {message}"));
            }
        }
        let ranges = state
            .state_batches
            .iter()
            .filter(|batch| matches!(batch.delivery_state, ACKNOWLEDGED | ARCHIVED))
            .map(|batch| (batch.first_offset, batch.last_offset))
            .collect();
        completed.push(Done { partition, below: state.start_offset, ranges });
    }
    Ok(completed)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use kafka_protocol::messages::read_share_group_state_response::{
        PartitionResult, ReadStateResult, StateBatch,
    };

    use super::*;

    const AVAILABLE: i8 = 0;

    /// Partition 1 starts at offset 3, and its offsets 5 and 6 have the given delivery state.
    fn response(error_code: i16, delivery_state: i8) -> ReadShareGroupStateResponse {
        let batch = StateBatch::default()
            .with_first_offset(5)
            .with_last_offset(6)
            .with_delivery_state(delivery_state);
        let partition = PartitionResult::default()
            .with_partition(1)
            .with_error_code(error_code)
            .with_start_offset(3)
            .with_state_batches(vec![batch]);
        let topic = ReadStateResult::default().with_partitions(vec![partition]);
        ReadShareGroupStateResponse::default().with_results(vec![topic])
    }

    #[test]
    fn only_acknowledged_and_archived_records_are_completed() {
        let completed = |ranges| vec![Done { partition: 1, below: 3, ranges }];
        for state in [ACKNOWLEDGED, ARCHIVED] {
            assert_eq!(completed_records(&response(0, state)).unwrap(), completed(vec![(5, 6)]));
        }
        assert_eq!(completed_records(&response(0, AVAILABLE)).unwrap(), completed(vec![]));
    }

    #[test]
    fn an_unassigned_partition_is_skipped_and_other_errors_are_reported() {
        assert!(completed_records(&response(INVALID_REQUEST, AVAILABLE)).unwrap().is_empty());
        assert!(completed_records(&response(16, AVAILABLE)).unwrap_err().contains("error 16"));
    }

    #[test]
    fn the_backlog_has_holes() {
        let marks = BTreeMap::from([(0, (2, 10)), (1, (0, 5))]);
        let done = |below, ranges| vec![Done { partition: 0, below, ranges }];
        assert_eq!(backlog(&marks, &[]), 8 + 5);
        assert_eq!(backlog(&marks, &done(4, vec![(5, 6), (9, 9)])), 3 + 5);
        assert_eq!(backlog(&marks, &done(-1, vec![(0, 3)])), 6 + 5, "what is gone is not left");
        assert_eq!(backlog(&marks, &done(10, vec![])), 5);
    }
}
