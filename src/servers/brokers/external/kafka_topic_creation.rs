//! Keeps Kafka clients from creating topics, as `auto.create.topics.enable=false` does on the
//! runner's own brokers. A broker creates a topic only for a Metadata request that allows it.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::MetadataRequest;

use super::kafka::{decode_request, encode_frame};

/// Older Metadata requests always allow the creation.
pub(super) const FIRST_VERSION_WITH_FLAG: i16 = 4;

/// Clears `allow_auto_topic_creation`. Any other request is returned unchanged: if the broker then
/// creates a withheld topic, the fault is not confirmed.
pub(super) fn forbid_topic_creation(frame: Bytes) -> Bytes {
    let Some((header, request)) = decode_request::<MetadataRequest>(&frame) else { return frame };
    let version = header.request_api_version;
    if version < FIRST_VERSION_WITH_FLAG || !request.allow_auto_topic_creation {
        return frame;
    }
    let request = request.with_allow_auto_topic_creation(false);
    encode_frame(&header, &request, version).map_or(frame, BytesMut::freeze)
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    use kafka_protocol::messages::{HeartbeatRequest, TopicName};

    use super::*;
    use crate::servers::brokers::external::kafka::encode_request;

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
