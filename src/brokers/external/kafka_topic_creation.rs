//! Keeps Kafka clients from creating topics, as `auto.create.topics.enable=false` does on the
//! runner's own brokers. A broker creates a topic only for a Metadata request that allows it.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{ApiKey, MetadataRequest, RequestHeader};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};

/// Older Metadata requests always allow the creation.
pub(super) const FIRST_VERSION_WITH_FLAG: i16 = 4;

/// Clears `allow_auto_topic_creation`. Any other request is returned unchanged: if the broker then
/// creates a withheld topic, the fault is not confirmed.
pub(super) fn forbid_topic_creation(frame: Bytes) -> Bytes {
    with_flag_cleared(frame.clone()).unwrap_or(frame)
}

fn with_flag_cleared(mut frame: Bytes) -> Option<Bytes> {
    let key = i16::from_be_bytes(frame.get(0..2)?.try_into().ok()?);
    let version = i16::from_be_bytes(frame.get(2..4)?.try_into().ok()?);
    if key != ApiKey::Metadata as i16 || version < FIRST_VERSION_WITH_FLAG {
        return None;
    }
    let header_version = MetadataRequest::header_version(version);
    let header = RequestHeader::decode(&mut frame, header_version).ok()?;
    let request = MetadataRequest::decode(&mut frame, version).ok()?;
    if !request.allow_auto_topic_creation {
        return None;
    }
    let mut edited = BytesMut::new();
    header.encode(&mut edited, header_version).ok()?;
    request.with_allow_auto_topic_creation(false).encode(&mut edited, version).ok()?;
    Some(edited.freeze())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    use kafka_protocol::messages::{HeartbeatRequest, TopicName};

    use super::*;
    use crate::brokers::external::kafka::encode_request;

    fn metadata_request(allows_creation: bool, version: i16) -> Bytes {
        let name = TopicName(String::from("orders.DLT").into());
        let request = MetadataRequest::default()
            .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]))
            .with_allow_auto_topic_creation(allows_creation);
        encode_request(&request, version).expect("a valid request").freeze()
    }

    #[test]
    fn only_the_flag_changes() {
        for version in 4..=13 {
            let forwarded = forbid_topic_creation(metadata_request(true, version));
            assert_eq!(forwarded, metadata_request(false, version), "version {version}");
        }
    }

    #[test]
    fn other_frames_are_forwarded_unchanged() {
        let heartbeat = encode_request(&HeartbeatRequest::default(), 4).expect("a valid request");
        let truncated = metadata_request(true, 9).slice(..12);
        for frame in [heartbeat.freeze(), metadata_request(true, 3), truncated, Bytes::new()] {
            assert_eq!(forbid_topic_creation(frame.clone()), frame);
        }
    }
}
