//! Splits the uncompressed payload of a Pulsar batch into messages. Each message is a length, a
//! `SingleMessageMetadata` and a payload.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::protobuf::{bytes_fields, decode_fields, key_value, varint_field};
use crate::names::Properties;
use crate::wire::primitives::{lossy_string, take, take_length};

/// One message of a batch, or the only message of an unbatched entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BatchMessage<'a> {
    pub properties: Properties,
    pub key: Option<String>,
    pub event_time_ms: Option<i64>,
    pub payload: &'a [u8],
}

// Fields of `SingleMessageMetadata` in PulsarApi.proto.
const PROPERTY: u64 = 1;
const PARTITION_KEY: u64 = 2;
const PAYLOAD_SIZE: u64 = 3;
const EVENT_TIME: u64 = 5;
const KEY_IS_BASE64: u64 = 6;

/// Returns `None` unless `bytes` holds exactly `count` messages.
pub(crate) fn split_batch(bytes: &[u8], count: usize) -> Option<Vec<BatchMessage<'_>>> {
    let mut rest = bytes;
    let mut messages = Vec::new();
    for _ in 0..count {
        messages.push(take_message(&mut rest)?);
    }
    rest.is_empty().then_some(messages)
}

fn take_message<'a>(bytes: &mut &'a [u8]) -> Option<BatchMessage<'a>> {
    let metadata_length = take_length(bytes)?;
    let metadata = decode_fields(take(bytes, metadata_length)?)?;
    let properties = bytes_fields(&metadata, PROPERTY).map(key_value).collect::<Option<_>>()?;
    let is_base64 = varint_field(&metadata, KEY_IS_BASE64) == Some(1);
    let key = bytes_fields(&metadata, PARTITION_KEY)
        .last()
        .map(|key| decode_key(lossy_string(key), is_base64));
    // The default, 0, means that there is no event time.
    let event_time = varint_field(&metadata, EVENT_TIME).filter(|time| *time > 0);
    let event_time_ms = event_time.and_then(|time| i64::try_from(time).ok());
    let payload_length = usize::try_from(varint_field(&metadata, PAYLOAD_SIZE)?).ok()?;
    Some(BatchMessage { properties, key, event_time_ms, payload: take(bytes, payload_length)? })
}

/// Clients send a key of bytes as base64. It stays encoded unless the bytes are text, so that
/// different binary keys remain different.
pub(crate) fn decode_key(key: String, is_base64: bool) -> String {
    if !is_base64 {
        return key;
    }
    let decoded = STANDARD.decode(&key).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    decoded.unwrap_or(key)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// `{"n":10}` with properties ce_id and CaSe and key k10, as a Python client sent it.
    fn recorded() -> Vec<u8> {
        let mut bytes = vec![0, 0, 0, 0x25, 10, 15, 10, 5];
        bytes
            .extend(b"ce_id\x12\x06e-0010\x0a\x09\x0a\x04CaSe\x12\x01v\x12\x03k10\x18\x08\x40\x00");
        bytes.extend(b"{\"n\":10}");
        bytes
    }

    #[test]
    fn a_recorded_message_is_read() {
        let bytes = [recorded(), recorded()].concat();
        let messages = split_batch(&bytes, 2).unwrap();
        assert_eq!(messages[0], messages[1]);
        assert_eq!(messages[0].properties["ce_id"], "e-0010");
        assert_eq!(messages[0].properties["CaSe"], "v");
        assert_eq!(messages[0].key.as_deref(), Some("k10"));
        assert_eq!(messages[0].payload, b"{\"n\":10}");
    }

    #[test]
    fn a_wrong_count_or_length_is_rejected() {
        let bytes = recorded();
        assert!(split_batch(&bytes, 0).is_none());
        assert!(split_batch(&bytes, 2).is_none());
        assert!(split_batch(&bytes[..bytes.len() - 1], 1).is_none());
        assert!(split_batch(&[&bytes[..], b"x"].concat(), 1).is_none());
        assert!(split_batch(&[0, 0, 0, 0], 1).is_none(), "without a payload size");
        assert!(split_batch(&[0xff; 64], 1).is_none());
        assert!(split_batch(&[0, 0, 0, 2, 0x18, 0xff], 1).is_none(), "an unterminated varint");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_cause_no_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = split_batch(&bytes, 3);
            let mut framed = u32::try_from(bytes.len()).unwrap().to_be_bytes().to_vec();
            framed.extend(bytes);
            let _ = split_batch(&framed, 1);
        }
    }
}
