//! Reads the entry of a `Send` command.

use super::protobuf::varint_field;
use super::{PayloadCompression, message_events, parse_command, split_metadata};
use crate::wire::publish::Batch;

/// A field of `MessageMetadata` in PulsarApi.proto.
const CHUNK_COUNT: u64 = 27;

pub(in crate::wire) fn batch(request: &[u8]) -> Option<Batch> {
    let (_, _, entry) = parse_command(request)?;
    let (metadata, _) = split_metadata(entry)?;
    Some(Batch {
        events: message_events(entry, None)?,
        is_compressed: PayloadCompression::of(&metadata).is_compressed(),
        is_chunk: varint_field(&metadata, CHUNK_COUNT).is_some_and(|count| count > 1),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::pulsar::command::SEND;
    use crate::wire::pulsar::encode_command;
    use crate::wire::pulsar::protobuf::Value::{Bytes, Number};
    use crate::wire::pulsar::protobuf::{Value, encode_fields};

    const COMPRESSION: u64 = 8;

    fn with_length(fields: &[(u64, Value<'_>)]) -> Vec<u8> {
        let encoded = encode_fields(fields);
        let length = u32::try_from(encoded.len()).expect("short metadata");
        [&length.to_be_bytes()[..], &encoded[..]].concat()
    }

    fn id_property(event: &str) -> Vec<u8> {
        encode_fields(&[(1, Bytes(b"ce_id")), (2, Bytes(event.as_bytes()))])
    }

    fn sent(metadata: &[(u64, Value<'_>)], payload: Vec<u8>) -> Batch {
        let command = encode_command(SEND, &[(1, Number(1)), (2, Number(0))]);
        batch(&[command, with_length(metadata), payload].concat()).expect("a valid request")
    }

    #[test]
    fn a_batch_lists_its_events_and_shows_compression() {
        let message = |event: &str| with_length(&[(1, Bytes(&id_property(event))), (3, Number(0))]);
        let payload = [message("e-0001"), message("e-0002")].concat();
        let compressed = zstd::encode_all(&payload[..], 0).expect("a compressed payload");
        for (codec, payload, is_compressed) in [(0, payload, false), (3, compressed, true)] {
            let found = sent(&[(11, Number(2)), (COMPRESSION, Number(codec))], payload);
            let events = vec!["e-0001".to_owned(), "e-0002".to_owned()];
            assert_eq!(found, Batch { events, is_compressed, is_chunk: false });
        }
    }

    #[test]
    fn a_message_in_one_piece_is_not_a_chunk() {
        let id = id_property("e-0001");
        for (count, is_chunk) in [(1, false), (3, true)] {
            let found = sent(&[(4, Bytes(&id)), (CHUNK_COUNT, Number(count))], Vec::new());
            let events = vec!["e-0001".to_owned()];
            assert_eq!(found, Batch { events, is_compressed: false, is_chunk });
        }
    }
}
