//! Finds the offsets and event ids in Kafka record batches (format v2, since Kafka 0.11).

use std::borrow::Cow;

use crate::wire::EVENT_ID_HEADER;
use crate::wire::compression::{Codec, decompress};
use crate::wire::generated_ids::{GeneratedIds, identify_message};
use crate::wire::primitives::{lossy_string, take, take_array, take_length, take_zigzag};

/// The offset and id of each record that has an event id. Transaction markers have none.
pub(super) fn record_events(mut batches: &[u8], ids: Option<&GeneratedIds>) -> Vec<(i64, String)> {
    let mut events = Vec::new();
    // A broker may truncate the last batch anywhere.
    while let Some((base_offset, batch)) = take_batch(&mut batches) {
        // If a batch is malformed, the records before the damage are kept.
        let _ = read_batch(base_offset, batch, ids, &mut events);
    }
    events
}

fn take_batch<'a>(bytes: &mut &'a [u8]) -> Option<(i64, &'a [u8])> {
    let base_offset = i64::from_be_bytes(take_array(bytes)?);
    let length = take_length(bytes)?;
    Some((base_offset, take(bytes, length)?))
}

fn read_batch(
    base_offset: i64,
    mut batch: &[u8],
    ids: Option<&GeneratedIds>,
    events: &mut Vec<(i64, String)>,
) -> Option<()> {
    const COMPRESSION_MASK: u16 = 0x07;
    const CONTROL_FLAG: u16 = 0x20;
    take(&mut batch, 4)?; // leader epoch
    let [magic] = take_array(&mut batch)?;
    take(&mut batch, 4)?; // checksum
    let attributes = u16::from_be_bytes(take_array(&mut batch)?);
    if magic != 2 || attributes & CONTROL_FLAG != 0 {
        return None;
    }
    // Last offset delta, two timestamps, producer id, epoch and sequence.
    take(&mut batch, 4 + 8 + 8 + 8 + 2 + 4)?;
    let count = take_length(&mut batch)?;
    let uncompressed: Cow<'_, [u8]> = match attributes & COMPRESSION_MASK {
        0 => batch.into(),
        1 => decompress(Codec::Gzip, batch)?.into(),
        2 => decompress(Codec::Snappy, batch)?.into(),
        3 => decompress(Codec::Lz4Frame, batch)?.into(),
        4 => decompress(Codec::Zstd, batch)?.into(),
        _ => return None,
    };
    let mut rest = &uncompressed[..];
    for _ in 0..count {
        let length = usize::try_from(take_zigzag(&mut rest)?).ok()?;
        let (offset_delta, event) = read_record(take(&mut rest, length)?, ids)?;
        if let Some(event) = event {
            events.push((base_offset.checked_add(offset_delta)?, event));
        }
    }
    Some(())
}

/// A record's offset within its batch, and its event id.
fn read_record(mut record: &[u8], ids: Option<&GeneratedIds>) -> Option<(i64, Option<String>)> {
    take(&mut record, 1)?; // attributes
    take_zigzag(&mut record)?; // timestamp delta
    let offset_delta = take_zigzag(&mut record)?;
    let key = take_bytes(&mut record)?;
    let payload = take_bytes(&mut record)?;
    let mut id_header = None;
    for _ in 0..take_zigzag(&mut record)? {
        let name = take_bytes(&mut record)?;
        let value = take_bytes(&mut record)?;
        if name == EVENT_ID_HEADER.as_bytes() {
            id_header = Some(lossy_string(value));
        }
    }
    Some((offset_delta, identify_message(ids, id_header.as_ref(), key, payload)))
}

/// Length-prefixed bytes. Null reads as empty.
fn take_bytes<'a>(record: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take_zigzag(record)?).unwrap_or(0);
    take(record, length)
}
