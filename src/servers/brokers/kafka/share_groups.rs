//! Reads which records a share group has completed. A record is completed once it is acknowledged
//! or archived.

use std::ops::Range;
use std::time::Instant;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::read_share_group_state_request::{PartitionData, ReadStateData};
use kafka_protocol::messages::{
    DescribeShareGroupOffsetsRequest, FindCoordinatorRequest, GroupId, ReadShareGroupStateRequest,
    ReadShareGroupStateResponse, ReadShareGroupStateSummaryRequest,
    read_share_group_state_summary_request as summary,
};

use super::client::{OffsetRanges, REQUEST_TIMEOUT};
use super::members::find_coordinator;
use super::request::{RequestError, send_request};
use super::{KafkaObserver, POLL_INTERVAL, broker_error};
use crate::evidence::cursor::SharePartitionState;
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::BrokerError;
use crate::servers::brokers::external::kafka::metadata_request;

/// The `key_type` of a share coordinator in FindCoordinator.
const SHARE_KEY_TYPE: i8 = 2;
/// The coordinator's error for a partition that has not been assigned to a member yet.
const INVALID_REQUEST: i16 = 42;
// Delivery states of records that are not redelivered.
const ACKNOWLEDGED: i8 = 2;
const ARCHIVED: i8 = 4;

impl KafkaObserver {
    /// The records of each partition that a share group has completed.
    pub(super) async fn share_group_state(
        &self,
        topic: &str,
        group: &str,
        partitions: i32,
    ) -> Result<Vec<SharePartitionState>, BrokerError> {
        let metadata = self.topic_metadata(topic).await.map_err(describe_error)?;
        self.read_completed(group, &metadata, partitions).await.map_err(describe_error)
    }

    /// The first FindCoordinator request creates the topic that stores share group state. Members
    /// receive no records until it exists.
    pub(super) async fn wait_for_share_coordinator(
        &self,
        topic: &str,
        group: &str,
    ) -> Result<(), BrokerError> {
        let metadata = self.topic_metadata(topic).await.map_err(describe_error)?;
        let condition = format!("{group} to have a coordinator");
        wait::until(&condition, Instant::now() + REQUEST_TIMEOUT, POLL_INTERVAL, || async {
            match self.read_completed(group, &metadata, 1).await {
                Ok(_) => PollOutcome::Done(()),
                Err(detail) => PollOutcome::NotYet(describe_error(detail).to_string()),
            }
        })
        .await
        .map_err(|error| broker_error("set up a share group", &error))
    }

    /// Share group requests identify a topic by the id in its metadata.
    async fn topic_metadata(&self, topic: &str) -> Result<MetadataResponseTopic, RequestError> {
        let request = metadata_request(Some(&[topic.to_owned()]));
        let response = send_request(&self.bootstrap, request, 12, REQUEST_TIMEOUT).await?;
        let [metadata] = response.topics.as_slice() else {
            return Err(RequestError::Malformed);
        };
        match metadata.error_code {
            0 => Ok(metadata.clone()),
            code => Err(RequestError::Topic { topic: topic.to_owned(), code }),
        }
    }

    async fn read_completed(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
        partitions: i32,
    ) -> Result<Vec<SharePartitionState>, RequestError> {
        let Some(cluster) = &self.external_cluster else {
            // The state topic of our own brokers has one partition, and so one coordinator.
            return self.read_share_state(group, topic, 0..partitions).await;
        };
        if !cluster.offers_share_state {
            return self.read_start_offsets(group, topic, partitions).await;
        }
        let mut completed = Vec::new();
        for partition in 0..partitions {
            completed.extend(self.read_share_state(group, topic, partition..partition + 1).await?);
        }
        Ok(completed)
    }

    /// For a server without Kafka's internal requests. A record that is completed out of order
    /// counts only once the start offset has passed it.
    async fn read_start_offsets(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
        partitions: i32,
    ) -> Result<Vec<SharePartitionState>, RequestError> {
        let id = GroupId(group.to_owned().into());
        let coordinator = find_coordinator(&self.bootstrap, &id).await?;
        let topic = DescribeShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic.name.clone().ok_or(RequestError::Malformed)?)
            .with_partitions((0..partitions).collect());
        let group = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(id)
            .with_topics(Some(vec![topic]));
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
        let response = send_request(&coordinator, request, 0, REQUEST_TIMEOUT).await?;
        let group = response.groups.first().ok_or(RequestError::Malformed)?;
        let states = group.topics.iter().flat_map(|topic| &topic.partitions);
        let mut codes = states.clone().map(|state| state.error_code).chain([group.error_code]);
        match codes.find_map(ResponseError::try_from_code) {
            None | Some(ResponseError::GroupIdNotFound) => {}
            Some(error) => return Err(RequestError::Refused(error)),
        }
        let started = states.filter(|state| state.error_code == 0 && state.start_offset >= 0);
        let completed = started.map(|state| SharePartitionState {
            partition: state.partition_index,
            below: state.start_offset,
            ranges: Vec::new(),
        });
        Ok(completed.collect())
    }

    /// The `host:port` of a partition's coordinator.
    async fn find_share_coordinator(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
        partition: i32,
    ) -> Result<String, RequestError> {
        let topic_id = URL_SAFE_NO_PAD.encode(topic.topic_id.as_bytes());
        let key = format!("{group}:{topic_id}:{partition}");
        let request = FindCoordinatorRequest::default()
            .with_key_type(SHARE_KEY_TYPE)
            .with_coordinator_keys(vec![key.into()]);
        let response = send_request(&self.bootstrap, request, 6, REQUEST_TIMEOUT).await?;
        let coordinator = response.coordinators.first().ok_or(RequestError::Malformed)?;
        match coordinator.error_code {
            0 => Ok(format!("{}:{}", coordinator.host, coordinator.port)),
            code => Err(RequestError::NoShareCoordinator(code)),
        }
    }

    /// Sends ReadShareGroupState, as a partition leader does. The admin request,
    /// DescribeShareGroupOffsets, returns the start offset but not the state of later records.
    async fn read_share_state(
        &self,
        group: &str,
        topic: &MetadataResponseTopic,
        partitions: Range<i32>,
    ) -> Result<Vec<SharePartitionState>, RequestError> {
        let coordinator = self.find_share_coordinator(group, topic, partitions.start).await?;
        let partition_data = known_leaders(&coordinator, group, topic, partitions).await?;
        let topic_data =
            ReadStateData::default().with_topic_id(topic.topic_id).with_partitions(partition_data);
        let request = ReadShareGroupStateRequest::default()
            .with_group_id(group.to_owned().into())
            .with_topics(vec![topic_data]);
        let response = send_request(&coordinator, request, 0, REQUEST_TIMEOUT).await?;
        completed_records(&response)
    }
}

/// Each partition with the leader epoch that the coordinator has stored. It would take a read with
/// a higher epoch for a new leader, and Kafka 4.4 refuses a read without one.
async fn known_leaders(
    coordinator: &str,
    group: &str,
    topic: &MetadataResponseTopic,
    partitions: Range<i32>,
) -> Result<Vec<PartitionData>, RequestError> {
    let wanted = partitions.map(|index| summary::PartitionData::default().with_partition(index));
    let topic_data = summary::ReadStateSummaryData::default()
        .with_topic_id(topic.topic_id)
        .with_partitions(wanted.collect());
    let request = ReadShareGroupStateSummaryRequest::default()
        .with_group_id(group.to_owned().into())
        .with_topics(vec![topic_data]);
    let response = send_request(coordinator, request, 0, REQUEST_TIMEOUT).await?;
    let states = response.results.into_iter().flat_map(|topic| topic.partitions);
    let leaders = states.map(|state| match state.error_code {
        0 => Ok(PartitionData::default()
            .with_partition(state.partition)
            .with_leader_epoch(state.leader_epoch.max(0))),
        code => {
            let message = state.error_message.as_deref().unwrap_or_default().to_owned();
            Err(RequestError::Partition { partition: state.partition, code, message })
        }
    });
    leaders.collect()
}

fn describe_error(detail: RequestError) -> BrokerError {
    broker_error("describe a share group", &detail)
}

/// Counts the records between the watermarks that a share group has not completed.
pub(super) fn backlog(watermarks: &OffsetRanges, completed: &[SharePartitionState]) -> u64 {
    let mut total = 0;
    for (&partition, &(low, high)) in watermarks {
        let mut pending = high - low;
        if let Some(state) = completed.iter().find(|state| state.partition == partition) {
            let start = state.below.max(low);
            pending = high - start;
            for &(first, last) in &state.ranges {
                let overlap = (last + 1).min(high) - first.max(start);
                pending -= overlap.max(0);
            }
        }
        total += u64::try_from(pending).unwrap_or(0);
    }
    total
}

/// The acknowledged and archived records of each partition that has been assigned to a member.
fn completed_records(
    response: &ReadShareGroupStateResponse,
) -> Result<Vec<SharePartitionState>, RequestError> {
    let mut completed = Vec::new();
    for state in response.results.iter().flat_map(|topic| &topic.partitions) {
        let partition = state.partition;
        match state.error_code {
            0 => {}
            INVALID_REQUEST => continue,
            code => {
                let message = state.error_message.as_deref().unwrap_or_default().to_owned();
                return Err(RequestError::Partition { partition, code, message });
            }
        }
        let ranges = state
            .state_batches
            .iter()
            .filter(|batch| matches!(batch.delivery_state, ACKNOWLEDGED | ARCHIVED))
            .map(|batch| (batch.first_offset, batch.last_offset))
            .collect();
        completed.push(SharePartitionState { partition, below: state.start_offset, ranges });
    }
    Ok(completed)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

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
        let completed = |ranges| vec![SharePartitionState { partition: 1, below: 3, ranges }];
        for state in [ACKNOWLEDGED, ARCHIVED] {
            assert_eq!(completed_records(&response(0, state)).unwrap(), completed(vec![(5, 6)]));
        }
        assert_eq!(completed_records(&response(0, AVAILABLE)).unwrap(), completed(vec![]));
    }

    #[test]
    fn an_unassigned_partition_is_skipped_and_other_errors_are_reported() {
        assert!(completed_records(&response(INVALID_REQUEST, AVAILABLE)).unwrap().is_empty());
        assert!(
            completed_records(&response(16, AVAILABLE))
                .unwrap_err()
                .to_string()
                .contains("error 16")
        );
    }

    #[test]
    fn the_backlog_excludes_completed_ranges() {
        let watermarks = BTreeMap::from([(0, (2, 10)), (1, (0, 5))]);
        let completed = |below, ranges| vec![SharePartitionState { partition: 0, below, ranges }];
        assert_eq!(backlog(&watermarks, &[]), 8 + 5);
        assert_eq!(backlog(&watermarks, &completed(4, vec![(5, 6), (9, 9)])), 3 + 5);
        assert_eq!(backlog(&watermarks, &completed(-1, vec![(0, 3)])), 6 + 5, "after retention");
        assert_eq!(backlog(&watermarks, &completed(10, vec![])), 5);
    }
}
