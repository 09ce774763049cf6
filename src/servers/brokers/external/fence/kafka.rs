//! Reads which topics, groups and transactional ids a Kafka request would use.

use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    AddPartitionsToTxnRequest, ApiKey, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteRecordsRequest, FetchRequest, MetadataRequest, MetadataResponse, ProduceRequest,
    RequestHeader, TopicName,
};
use kafka_protocol::protocol::Decodable;

use super::Access;
use crate::servers::brokers::external::kafka::decode_response;
use crate::servers::brokers::external::kafka_topic_creation::FIRST_VERSION_WITH_FLAG;
use crate::wire::primitives::{lossy_string, take, take_array, take_varint};

/// These change no topic or group, and return no message.
const HARMLESS: [ApiKey; 14] = [
    ApiKey::ApiVersions,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::DescribeCluster,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeGroups,
    ApiKey::DescribeTopicPartitions,
    ApiKey::FindCoordinator,
    ApiKey::GetTelemetrySubscriptions,
    ApiKey::ListGroups,
    ApiKey::ListOffsets,
    ApiKey::OffsetFetch,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::PushTelemetry,
    ApiKey::ShareGroupDescribe,
];
/// The length of a producer id and its epoch.
const PRODUCER_BYTES: usize = 8 + 2;

pub(super) fn accesses(frame: &Bytes) -> Vec<Access> {
    let unknown = |request: String| vec![Access::Unknown(request)];
    let Some((key, version, _)) = header_of(frame) else {
        return unknown(String::from("without a header"));
    };
    let Ok(api) = ApiKey::try_from(key) else { return unknown(format!("API key {key}")) };
    read(api, version, frame.clone()).unwrap_or_else(|| unknown(format!("{api:?} v{version}")))
}

/// The correlation id and the version, if it is a Metadata request.
pub(super) fn metadata_request(frame: &[u8]) -> Option<([u8; 4], i16)> {
    let (key, version, id) = header_of(frame)?;
    (key == ApiKey::Metadata as i16).then_some((id, version))
}

/// A topic in a Metadata response.
pub(super) struct ListedTopic {
    /// Zero in old versions.
    pub(super) id: u128,
    pub(super) name: String,
    /// Whether it is missing, or hidden from this user.
    pub(super) is_absent: bool,
}

pub(super) fn listed_topics(response: Bytes, version: i16) -> Vec<ListedTopic> {
    let Ok((_, body)) = decode_response::<MetadataResponse>(response, version) else {
        return Vec::new();
    };
    let mut topics = Vec::new();
    for topic in body.topics {
        if let Some(name) = topic.name.filter(|name| !name.as_str().is_empty()) {
            let is_absent = matches!(
                ResponseError::try_from_code(topic.error_code),
                Some(
                    ResponseError::UnknownTopicOrPartition
                        | ResponseError::TopicAuthorizationFailed
                )
            );
            let id = topic.topic_id.as_u128();
            topics.push(ListedTopic { id, name: name.as_str().to_owned(), is_absent });
        }
    }
    topics
}

/// The API key, the version and the correlation id.
fn header_of(mut frame: &[u8]) -> Option<(i16, i16, [u8; 4])> {
    let key = i16::from_be_bytes(take_array(&mut frame)?);
    let version = i16::from_be_bytes(take_array(&mut frame)?);
    Some((key, version, take_array(&mut frame)?))
}

fn read(api: ApiKey, version: i16, mut frame: Bytes) -> Option<Vec<Access>> {
    if HARMLESS.contains(&api) {
        return Some(Vec::new());
    }
    let header_version = api.request_header_version(version);
    RequestHeader::decode(&mut frame, header_version).ok()?;
    let is_flexible = header_version >= 2;
    leading_ids(api, &frame, is_flexible).or_else(|| {
        let (version, mut body) = in_decodable_version(api, version, frame)?;
        decoded_names(api, version, &mut body)
    })
}

/// The codec lacks the versions that Kafka 4 has removed. Each differs from the oldest remaining
/// one only by missing fields, which are filled with zeros. The broker gets the original.
fn in_decodable_version(api: ApiKey, version: i16, body: Bytes) -> Option<(i16, Bytes)> {
    let (decodable_version, offset, missing_bytes) = match (api, version) {
        // `validate_only`
        (ApiKey::CreateTopics, 0) => (2, body.len(), 1),
        (ApiKey::CreateTopics, 1) => return Some((2, body)),
        // `transactional_id`
        (ApiKey::Produce, 0..=2) => (3, 0, 2),
        // `max_bytes` and `isolation_level`
        (ApiKey::Fetch, 0..=2) => (4, 12, 4 + 1),
        (ApiKey::Fetch, 3) => (4, 16, 1),
        _ => return Some((version, body)),
    };
    let (before, after) = body.split_at_checked(offset)?;
    let zeros = vec![0_u8; missing_bytes];
    Some((decodable_version, Bytes::from([before, zeros.as_slice(), after].concat())))
}

/// For the requests that start with the ids that they act on. This also covers versions that are
/// too old or too new to decode. A commit may name any topic, because it changes only its group.
fn leading_ids(api: ApiKey, mut body: &[u8], is_flexible: bool) -> Option<Vec<Access>> {
    let first = take_string(&mut body, is_flexible)?;
    Some(match api {
        ApiKey::ConsumerGroupHeartbeat
        | ApiKey::Heartbeat
        | ApiKey::JoinGroup
        | ApiKey::LeaveGroup
        | ApiKey::OffsetCommit
        | ApiKey::SyncGroup => vec![Access::Group(first)],
        // The producer is only idempotent.
        ApiKey::InitProducerId if first.is_empty() => Vec::new(),
        ApiKey::InitProducerId | ApiKey::EndTxn => vec![Access::TransactionalId(first)],
        ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit => {
            if api == ApiKey::AddOffsetsToTxn {
                take(&mut body, PRODUCER_BYTES)?;
            }
            let group = take_string(&mut body, is_flexible)?;
            vec![Access::TransactionalId(first), Access::Group(group)]
        }
        _ => return None,
    })
}

/// A null string is returned as an empty one.
fn take_string(bytes: &mut &[u8], is_flexible: bool) -> Option<String> {
    let length = if is_flexible {
        usize::try_from(take_varint(bytes)?.saturating_sub(1)).ok()?
    } else {
        usize::try_from(i16::from_be_bytes(take_array(bytes)?)).unwrap_or(0)
    };
    take(bytes, length).map(lossy_string)
}

fn decoded_names(api: ApiKey, version: i16, body: &mut Bytes) -> Option<Vec<Access>> {
    Some(match api {
        // The gateway keeps it from creating a topic, provided that it can be decoded.
        ApiKey::Metadata if version >= FIRST_VERSION_WITH_FLAG => {
            MetadataRequest::decode(body, version).ok()?;
            Vec::new()
        }
        ApiKey::Metadata => {
            let topics = MetadataRequest::decode(body, version).ok()?.topics.unwrap_or_default();
            let names = topics.iter().filter_map(|topic| topic.name.as_ref());
            names.filter(|name| !name.as_str().is_empty()).map(named).collect()
        }
        ApiKey::Produce => {
            let topics = ProduceRequest::decode(body, version).ok()?.topic_data;
            topics.iter().map(|topic| name_or_id(&topic.name, topic.topic_id.as_u128())).collect()
        }
        ApiKey::Fetch => {
            let topics = FetchRequest::decode(body, version).ok()?.topics;
            topics.iter().map(|topic| name_or_id(&topic.topic, topic.topic_id.as_u128())).collect()
        }
        ApiKey::CreateTopics => {
            let topics = CreateTopicsRequest::decode(body, version).ok()?.topics;
            topics.iter().map(|topic| named(&topic.name)).collect()
        }
        ApiKey::CreatePartitions => {
            let topics = CreatePartitionsRequest::decode(body, version).ok()?.topics;
            topics.iter().map(|topic| named(&topic.name)).collect()
        }
        ApiKey::DeleteRecords => {
            let topics = DeleteRecordsRequest::decode(body, version).ok()?.topics;
            topics.iter().map(|topic| named(&topic.name)).collect()
        }
        // Only brokers send the later versions.
        ApiKey::AddPartitionsToTxn if version <= 3 => {
            let request = AddPartitionsToTxnRequest::decode(body, version).ok()?;
            let id = request.v3_and_below_transactional_id.as_str().to_owned();
            let topics = request.v3_and_below_topics.iter().map(|topic| named(&topic.name));
            topics.chain([Access::TransactionalId(id)]).collect()
        }
        _ => return None,
    })
}

fn named(name: &TopicName) -> Access {
    Access::Topic(name.as_str().to_owned())
}

/// Each version of a request has only one of the two.
fn name_or_id(name: &TopicName, id: u128) -> Access {
    if name.as_str().is_empty() { Access::TopicId(id) } else { named(name) }
}
