//! Record batches, as they stand in requests, answers and logs since Kafka 0.11.
//! The bytes of one or more batches come in; offset and event id of each record come out.
//! It must never fail on the last batch, which a broker may cut off anywhere.

use std::borrow::Cow;

use super::super::EVENT_ID;
use super::super::fields::{array, size, take, text, zigzag};
use super::super::packed::{Method, unpack};
use crate::names::id_scope::event_of;

/// Records with an event id, by offset; markers of transactions have none.
pub fn records(mut bytes: &[u8]) -> Vec<(i64, String)> {
    let mut found = Vec::new();
    while let Some((base, batch)) = next(&mut bytes) {
        // What was malformed in the middle keeps what stands before it.
        let _ = read(base, batch, &mut found);
    }
    found
}

/// Base offset and rest of the next batch.
fn next<'a>(bytes: &mut &'a [u8]) -> Option<(i64, &'a [u8])> {
    let base = i64::from_be_bytes(array(bytes)?);
    let size = size(bytes)?;
    Some((base, take(bytes, size)?))
}

fn read(base: i64, mut batch: &[u8], found: &mut Vec<(i64, String)>) -> Option<()> {
    const COMPRESSION: u16 = 0x07;
    const CONTROL: u16 = 0x20;
    // Leader epoch.
    take(&mut batch, 4)?;
    let [magic] = array(&mut batch)?;
    // Checksum.
    take(&mut batch, 4)?;
    let attributes = u16::from_be_bytes(array(&mut batch)?);
    if magic != 2 || attributes & CONTROL != 0 {
        return None;
    }
    // Last offset, two timestamps, producer id, epoch and sequence.
    take(&mut batch, 4 + 8 + 8 + 8 + 2 + 4)?;
    let count = size(&mut batch)?;
    let method = match attributes & COMPRESSION {
        0 => None,
        1 => Some(Method::Gzip),
        2 => Some(Method::Snappy),
        3 => Some(Method::Lz4Frame),
        4 => Some(Method::Zstd),
        _ => return None,
    };
    let plain = match method {
        Some(method) => Cow::from(unpack(method, batch)?),
        None => Cow::from(batch),
    };
    let mut batch = &plain[..];
    for _ in 0..count {
        let length = usize::try_from(zigzag(&mut batch)?).ok()?;
        let (offset, event) = record(take(&mut batch, length)?)?;
        if let Some(event) = event {
            found.push((base.checked_add(offset)?, event));
        }
    }
    Some(())
}

/// Offset within the batch, and the event id if a header has it.
fn record(mut record: &[u8]) -> Option<(i64, Option<String>)> {
    // Attributes and the time since the first record.
    take(&mut record, 1)?;
    zigzag(&mut record)?;
    let offset = zigzag(&mut record)?;
    let (key, payload) = (piece(&mut record)?, piece(&mut record)?);
    let mut event = None;
    for _ in 0..zigzag(&mut record)? {
        let name = piece(&mut record)?;
        let value = piece(&mut record)?;
        if name == EVENT_ID.as_bytes() {
            event = Some(text(value));
        }
    }
    Some((offset, event_of(event.as_ref(), key, payload)))
}

/// Bytes behind their length; null is empty.
fn piece<'a>(record: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(zigzag(record)?).unwrap_or(0);
    take(record, length)
}
