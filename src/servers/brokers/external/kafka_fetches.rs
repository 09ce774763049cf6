//! Keeps partitions that the runner's own consumers did not request out of their fetch responses.
//!
//! librdkafka aborts the process on such a partition, and can crash on a topic without an id.

use bytes::Bytes;
use kafka_protocol::messages::{FetchRequest, FetchResponse};

use super::kafka::decode_request;
use super::kafka_addresses::edit;

/// Any other response is unchanged. The consumers use no fetch session, so each request lists all
/// of its partitions, and they repeat it for one that is missing from the response.
pub(super) fn remove_unrequested(request: &[u8], response: Bytes) -> Bytes {
    let Some((header, request)) = decode_request::<FetchRequest>(request) else { return response };
    let edited = edit(response.clone(), header.request_api_version, |body: &mut FetchResponse| {
        body.responses.retain_mut(|topic| {
            // Each version has either the name or the id, and the other is empty on both sides.
            let mut topics = request.topics.iter();
            let requested =
                topics.find(|one| one.topic == topic.topic && one.topic_id == topic.topic_id);
            let Some(requested) = requested else { return false };
            topic.partitions.retain(|answered| {
                requested.partitions.iter().any(|one| one.partition == answered.partition_index)
            });
            true
        });
        Ok(())
    });
    edited.unwrap_or(response)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::ResponseHeader;
    use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
    use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    use super::super::kafka::{decode_response, encode_frame, encode_request};
    use super::*;

    #[test]
    fn another_partition_and_a_topic_without_an_id_are_removed() {
        let id = "00000000-0000-0000-0000-000000000007".parse().unwrap();
        let requested = FetchTopic::default()
            .with_topic_id(id)
            .with_partitions(vec![FetchPartition::default()]);
        let request = encode_request(&FetchRequest::default().with_topics(vec![requested]), 16);
        let partitions = [0, 1].map(|index| PartitionData::default().with_partition_index(index));
        let without_id = FetchableTopicResponse::default().with_partitions(partitions.to_vec());
        let topics = vec![without_id.clone().with_topic_id(id), without_id.clone()];
        let response = FetchResponse::default().with_responses(topics);
        let frame = encode_frame(&ResponseHeader::default(), &response, 16).unwrap();

        let checked = remove_unrequested(&request.unwrap(), frame.freeze());
        let (_, response) = decode_response::<FetchResponse>(checked, 16).unwrap();
        let expected = without_id.with_topic_id(id).with_partitions(partitions[..1].to_vec());
        assert_eq!(response.responses, [expected]);
    }
}
