//! Damages captured traffic, and replays it through a parser.

use super::chance::Rng;
use super::wire::{BrokerError, ConnectionParser, Direction, EventIndex};

/// The direction and bytes of one read from a connection.
pub(crate) type Chunk = (Direction, Vec<u8>);

pub(crate) fn parse_chunk(line: &str) -> Chunk {
    let direction = if line.starts_with('>') { Direction::ToServer } else { Direction::ToWorker };
    (direction, hex::decode(&line[1..]).expect("a capture is hexadecimal"))
}

/// Swaps, duplicates, deletes or splits chunks, or changes single bytes.
pub(crate) fn mutate(capture: &[Chunk], rng: &mut Rng) -> Vec<Chunk> {
    let mut chunks = capture.to_vec();
    for _ in 0..rng.below(6) {
        let source = rng.below(chunks.len());
        let target = rng.below(chunks.len());
        match rng.below(8) {
            0 => chunks.swap(source, target),
            1 => chunks.insert(target, chunks[source].clone()),
            2 if chunks.len() > 1 => drop(chunks.remove(source)),
            3 => {
                let (direction, bytes) = &mut chunks[source];
                let tail = (*direction, bytes.split_off(rng.below(bytes.len())));
                chunks.insert(source + 1, tail);
            }
            _ => {
                let (_, bytes) = &mut chunks[source];
                let index = rng.below(bytes.len());
                if let Some(byte) = bytes.get_mut(index) {
                    // RESP has its types and lengths as text.
                    let symbol = *rng.choose(b"*$%|>-9\n");
                    *byte = *rng.choose(&[0, 1, 0x7f, 0x80, 0xff, *byte ^ 1, *byte ^ 0x40, symbol]);
                }
            }
        }
    }
    chunks
}

/// Returns the number of frames, or `None` if the forwarded bytes differ from the input.
pub(crate) fn replay(mut parser: ConnectionParser, chunks: &[Chunk]) -> Option<u64> {
    let mut known_events = EventIndex::default();
    let mut forwarded = [Vec::new(), Vec::new()];
    let mut frames = 0;
    for (direction, bytes) in chunks {
        forwarded[*direction as usize].extend(parser.feed(*direction, bytes));
        for frame in parser.parse_frames(*direction, &mut known_events) {
            // Building an error response parses the request again.
            std::hint::black_box(BrokerError::ALL.map(|error| error.is_possible_for(&frame)));
            forwarded[*direction as usize].extend(frame.bytes);
            frames += 1;
        }
    }
    for direction in [Direction::ToServer, Direction::ToWorker] {
        forwarded[direction as usize].extend(parser.take_unforwarded(direction));
        let sent = chunks.iter().filter(|chunk| chunk.0 == direction).flat_map(|(_, bytes)| bytes);
        if !sent.eq(&forwarded[direction as usize]) {
            return None;
        }
    }
    Some(frames)
}
