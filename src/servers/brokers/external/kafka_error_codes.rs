//! Keeps error codes that `rdkafka` does not know from the runner's own clients.
//!
//! That crate reads a code as a Rust enum without checking it, so the code 135 ends the process
//! with SIGILL or SIGSEGV. Like Kafka's Java client, the gateway reads such a code as
//! UNKNOWN_SERVER_ERROR. Workers get the server's own codes, because they are under test.

use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{self as api, ApiKey};

use super::kafka_addresses::edit;
use crate::servers::brokers::kafka::is_known_code;

/// Covers the requests that the runner sends with librdkafka. A response that cannot be decoded is
/// left for librdkafka to refuse.
pub(super) fn replace_unknown(frame: Bytes, key: ApiKey, version: i16) -> Bytes {
    // `check!(body)` checks the code of `body`, and `check!(body, topics, partitions)` that of each
    // partition of each topic.
    macro_rules! check {
        ($item:expr) => { replace_if_unknown(&mut $item.error_code) };
        ($item:expr, $list:ident $(, $inner:ident)*) => {
            for item in &mut $item.$list {
                check!(item $(, $inner)*);
            }
        };
    }
    macro_rules! check_in {
        ($response:ty: $([$($path:ident).*]),+) => {
            edit(frame.clone(), version, |body: &mut $response| {
                $(check!(body $(, $path)*);)+
                Ok(())
            })
        };
    }
    let edited = match key {
        ApiKey::Metadata => check_in!(api::MetadataResponse: [], [topics], [topics.partitions]),
        ApiKey::FindCoordinator => check_in!(api::FindCoordinatorResponse: [], [coordinators]),
        ApiKey::Produce => check_in!(api::ProduceResponse: [responses.partition_responses]),
        ApiKey::Fetch => check_in!(api::FetchResponse: [], [responses.partitions]),
        ApiKey::ListOffsets => check_in!(api::ListOffsetsResponse: [topics.partitions]),
        ApiKey::OffsetForLeaderEpoch => {
            check_in!(api::OffsetForLeaderEpochResponse: [topics.partitions])
        }
        ApiKey::OffsetFetch => check_in!(
            api::OffsetFetchResponse: [], [topics.partitions], [groups], [groups.topics.partitions]
        ),
        ApiKey::InitProducerId => check_in!(api::InitProducerIdResponse: []),
        ApiKey::AddPartitionsToTxn => {
            edit(frame.clone(), version, |body: &mut api::AddPartitionsToTxnResponse| {
                let topics = body.results_by_topic_v3_and_below.iter_mut();
                for partition in topics.flat_map(|topic| &mut topic.results_by_partition) {
                    replace_if_unknown(&mut partition.partition_error_code);
                }
                Ok(())
            })
        }
        ApiKey::EndTxn => check_in!(api::EndTxnResponse: []),
        ApiKey::CreateTopics => check_in!(api::CreateTopicsResponse: [topics]),
        ApiKey::CreatePartitions => check_in!(api::CreatePartitionsResponse: [results]),
        ApiKey::DescribeConfigs => check_in!(api::DescribeConfigsResponse: [results]),
        ApiKey::DeleteRecords => check_in!(api::DeleteRecordsResponse: [topics.partitions]),
        ApiKey::DeleteTopics => check_in!(api::DeleteTopicsResponse: [responses]),
        ApiKey::DeleteGroups => check_in!(api::DeleteGroupsResponse: [results]),
        _ => return frame,
    };
    edited.unwrap_or(frame)
}

/// Lower codes are librdkafka's own, such as -191 for the end of a partition.
fn replace_if_unknown(code: &mut i16) {
    let unknown = ResponseError::UnknownServerError.code();
    if *code < unknown || !is_known_code(*code) {
        *code = unknown;
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

    use super::super::kafka::{decode_response, encode_frame};
    use super::*;

    #[test]
    fn only_unknown_codes_are_replaced() {
        let codes = [0, 3, 129, 1000, 135, i16::MAX, -191];
        let partitions = codes.map(|code| PartitionData::default().with_error_code(code));
        let topic = FetchableTopicResponse::default().with_partitions(partitions.to_vec());
        let response = api::FetchResponse::default().with_responses(vec![topic]);
        let frame = encode_frame(&api::ResponseHeader::default(), &response, 16).unwrap();
        let checked = replace_unknown(frame.freeze(), ApiKey::Fetch, 16);
        let (_, response) = decode_response::<api::FetchResponse>(checked, 16).unwrap();
        let codes = Vec::from_iter(response.responses[0].partitions.iter().map(|p| p.error_code));
        assert_eq!(codes, [0, 3, 129, -1, -1, -1, -1]);
    }
}
