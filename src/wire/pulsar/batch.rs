//! The inside of a Pulsar batch: a size, a SingleMessageMetadata, a payload, and so on.
//! The uncompressed payload of an entry comes in; its messages come out, or nothing.
//! It must never read past a length, nor accept a batch that its messages do not fill.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::super::fields::{size, take, text};
use super::protobuf::{fields, key_value, number, pieces};
use crate::names::Properties;

/// One message of a batch, or of an entry of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InBatch<'a> {
    pub properties: Properties,
    pub key: Option<String>,
    pub event_time_ms: Option<i64>,
    pub payload: &'a [u8],
}

/// Fields of `SingleMessageMetadata` in PulsarApi.proto.
const PROPERTY: u64 = 1;
const PARTITION_KEY: u64 = 2;
const PAYLOAD_SIZE: u64 = 3;
const EVENT_TIME: u64 = 5;
const KEY_IS_BASE64: u64 = 6;

/// Takes `count` messages out of a batch; `None` if it is anything else than exactly these.
pub fn batch(bytes: &[u8], count: usize) -> Option<Vec<InBatch<'_>>> {
    let mut rest = bytes;
    let mut messages = Vec::new();
    for _ in 0..count {
        let size = size(&mut rest)?;
        let metadata = take(&mut rest, size)?;
        let (mut message, payload_size) = single(metadata)?;
        message.payload = take(&mut rest, payload_size)?;
        messages.push(message);
    }
    rest.is_empty().then_some(messages)
}

fn single(bytes: &[u8]) -> Option<(InBatch<'static>, usize)> {
    let fields = fields(bytes)?;
    let properties = pieces(&fields, PROPERTY).map(key_value).collect::<Option<_>>()?;
    let is_base64 = number(&fields, KEY_IS_BASE64) == Some(1);
    let key = pieces(&fields, PARTITION_KEY).last().map(|key| plain_key(text(key), is_base64));
    let payload_size = usize::try_from(number(&fields, PAYLOAD_SIZE)?).ok()?;
    // Its default, 0, stands for none.
    let event_time = number(&fields, EVENT_TIME).filter(|time| *time > 0);
    let event_time_ms = event_time.and_then(|time| i64::try_from(time).ok());
    Some((InBatch { properties, key, event_time_ms, payload: &[] }, payload_size))
}

/// Clients send a key of bytes as base64. It stays encoded unless the bytes are text, so that
/// different binary keys remain different.
pub(crate) fn plain_key(key: String, is_base64: bool) -> String {
    if !is_base64 {
        return key;
    }
    let decoded = STANDARD.decode(&key).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    decoded.unwrap_or(key)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use proptest::prelude::*;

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
        let messages = batch(&bytes, 2).unwrap();
        assert_eq!(messages[0], messages[1]);
        assert_eq!(messages[0].properties["ce_id"], "e-0010");
        assert_eq!(messages[0].properties["CaSe"], "v");
        assert_eq!(messages[0].key.as_deref(), Some("k10"));
        assert_eq!(messages[0].payload, b"{\"n\":10}");
    }

    #[test]
    fn another_count_or_length_is_refused() {
        let bytes = recorded();
        assert!(batch(&bytes, 0).is_none());
        assert!(batch(&bytes, 2).is_none());
        assert!(batch(&bytes[..bytes.len() - 1], 1).is_none());
        assert!(batch(&[&bytes[..], b"x"].concat(), 1).is_none());
        assert!(batch(&[0, 0, 0, 0], 1).is_none(), "without a payload size");
        assert!(batch(&[0xff; 64], 1).is_none());
        assert!(batch(&[0, 0, 0, 2, 0x18, 0xff], 1).is_none(), "an endless number");
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_fall(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = batch(&bytes, 3);
            let mut framed = u32::try_from(bytes.len()).unwrap().to_be_bytes().to_vec();
            framed.extend(bytes);
            let _ = batch(&framed, 1);
        }
    }
}
