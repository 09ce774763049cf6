//! Commits initial offsets for a new consumer group, so that it starts like an established one.

use std::time::Instant;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, TopicName};

use super::POLL_INTERVAL;
use super::client::{ADMIN_TIMEOUT, REQUEST_TIMEOUT};
use super::members::find_coordinator;
use super::request::{RequestError, send_request};
use crate::host::wait::{self, PollOutcome};

/// The generation of a commit from outside the group.
const NO_GENERATION: i32 = -1;

/// Commits offset 0 for every partition of a topic. The group must have no members.
pub(crate) async fn commit_initial(
    bootstrap: &str,
    group: &str,
    topic: &str,
    partitions: u32,
) -> Result<(), RequestError> {
    let partition = |index| OffsetCommitRequestPartition::default().with_partition_index(index);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(topic.to_owned().into()))
        .with_partitions((0..partitions.cast_signed()).map(partition).collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(group.to_owned().into()))
        .with_generation_id_or_member_epoch(NO_GENERATION)
        .with_topics(vec![topic]);
    let deadline = Instant::now() + ADMIN_TIMEOUT;
    let committed = wait::until("the group coordinator", deadline, POLL_INTERVAL, || async {
        match commit(bootstrap, request.clone()).await {
            Ok(None) => PollOutcome::Done(Ok(())),
            Ok(Some(error)) if error.is_retriable() => PollOutcome::NotYet(error.to_string()),
            Ok(Some(error)) => PollOutcome::Done(Err(RequestError::Refused(error))),
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    });
    committed.await?
}

/// Returns the first error in the response.
async fn commit(
    bootstrap: &str,
    request: OffsetCommitRequest,
) -> Result<Option<ResponseError>, RequestError> {
    let address = find_coordinator(bootstrap, &request.group_id).await?;
    let response = send_request(&address, request, 8, REQUEST_TIMEOUT).await?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions.find_map(|partition| ResponseError::try_from_code(partition.error_code)))
}
