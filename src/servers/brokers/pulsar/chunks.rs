//! Reassembles a message that was too large for one entry. Its producer compressed it as a whole,
//! and then split it into chunks, which are numbered from 0.

use std::collections::BTreeMap;

use super::entry::EntryError;
use crate::wire::pulsar::PayloadCompression;

/// An entry's place in a chunked message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Chunk {
    pub(super) message_id: String,
    pub(super) index: u64,
    pub(super) count: u64,
    pub(super) compression: PayloadCompression,
}

#[derive(Debug, Default)]
struct PartialMessage {
    payload: Vec<u8>,
    next_index: u64,
}

#[derive(Debug, Default)]
pub(super) struct ChunkAssembler {
    partial_messages: BTreeMap<String, PartialMessage>,
}

impl ChunkAssembler {
    /// Returns the payload that this chunk completes, or `None` while one is missing. Consumers
    /// also receive a chunked message at the position of its last chunk.
    pub(super) fn add(
        &mut self,
        chunk: &Chunk,
        body: &[u8],
    ) -> Result<Option<Vec<u8>>, EntryError> {
        let Some(compressed) = self.append(chunk, body) else { return Ok(None) };
        let payload = chunk.compression.decompress(&compressed);
        let problem = || EntryError::Chunks(chunk.message_id.clone());
        Ok(Some(payload.ok_or_else(problem)?.into_owned()))
    }

    fn append(&mut self, chunk: &Chunk, body: &[u8]) -> Option<Vec<u8>> {
        let id = &chunk.message_id;
        if chunk.index == 0 {
            self.partial_messages.insert(id.clone(), PartialMessage::default());
        }
        let message = self.partial_messages.get_mut(id)?;
        // The producer has resent this chunk, or an earlier one is missing.
        if chunk.index != message.next_index {
            return None;
        }
        message.payload.extend(body);
        message.next_index += 1;
        if message.next_index < chunk.count {
            return None;
        }
        self.partial_messages.remove(id).map(|message| message.payload)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::protobuf::Value::Number;

    /// The payloads that these chunks complete. Each has a message id, an index and a body.
    fn assemble(
        count: u64,
        compression: PayloadCompression,
        chunks: &[(&str, u64, &[u8])],
    ) -> Result<Vec<Vec<u8>>, EntryError> {
        let mut assembler = ChunkAssembler::default();
        let mut payloads = Vec::new();
        for &(id, index, body) in chunks {
            let chunk = Chunk { message_id: id.to_owned(), index, count, compression };
            payloads.extend(assembler.add(&chunk, body)?);
        }
        Ok(payloads)
    }

    fn assemble_three(chunks: &[(&str, u64, &[u8])]) -> Vec<Vec<u8>> {
        assemble(3, PayloadCompression::default(), chunks).expect("nothing is compressed")
    }

    #[test]
    fn a_message_is_complete_at_its_last_chunk() {
        let payloads = assemble_three(&[
            ("a", 0, b"1"),
            ("b", 0, b"x"),
            ("a", 1, b"2"),
            ("b", 1, b"y"),
            ("a", 2, b"3"),
        ]);
        assert_eq!(payloads, [b"123"]);
    }

    #[test]
    fn a_resent_chunk_counts_once() {
        let indexes = [0, 0, 1, 1, 2, 2];
        let chunks = indexes.map(|index| ("a", index as u64, &b"123"[index..=index]));
        assert_eq!(assemble_three(&chunks), [b"123"]);
    }

    #[test]
    fn a_message_that_lacks_a_chunk_is_left_out() {
        assert!(assemble_three(&[("a", 1, b"2"), ("a", 2, b"3")]).is_empty());
        assert!(assemble_three(&[("a", 0, b"1"), ("a", 2, b"3")]).is_empty());
    }

    #[test]
    fn the_whole_message_is_decompressed() {
        let lz4 = PayloadCompression::of(&[(8, Number(1)), (9, Number(7))]);
        let compressed = lz4_flex::block::compress(b"one two");
        let (first, second) = compressed.split_at(3);
        let payloads = assemble(2, lz4, &[("a", 0, first), ("a", 1, second)]);
        assert_eq!(payloads.expect("valid chunks"), [b"one two"]);
        assert!(assemble(2, lz4, &[("a", 0, first), ("a", 1, b"")]).is_err());
    }
}
