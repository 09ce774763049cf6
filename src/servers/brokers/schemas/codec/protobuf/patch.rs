//! Encodes the changed fields of a binary Protobuf sample, and copies the bytes of all others. JSON
//! does not hold the order of fields, the bits of a NaN, or whether a default was written.

use prost_reflect::MessageDescriptor;
use prost_reflect::prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use serde_json::Value;

use super::super::mismatch::Mismatch;
use super::field::{Field, Form, write_delimited};
use super::read::{Purpose, decode};
use super::write::{encode, encode_field};

/// One occurrence of a field.
struct Record {
    number: u32,
    /// With the key.
    bytes: Vec<u8>,
}

/// Encodes a value that was decoded from `original` and then edited.
pub(crate) fn patch(
    message: &MessageDescriptor,
    original: &[u8],
    value: &Value,
) -> Result<Vec<u8>, Mismatch> {
    let decoded = decode(message, original, Purpose::Sample)?;
    if decoded == *value {
        return Ok(original.to_vec());
    }
    let (Some(before), Some(after)) = (decoded.as_object(), value.as_object()) else {
        return encode(message, value);
    };
    if Form::of(message) != Form::Fields || !before.keys().eq(after.keys()) {
        return encode(message, value);
    }
    let mut records = split_records(original).ok_or_else(Mismatch::damaged)?;
    for (name, content) in after.iter().filter(|(name, content)| before[*name] != **content) {
        let Some(field) = Field::named(message, name) else { return encode(message, value) };
        patch_field(&field, &mut records, content).map_err(|mismatch| mismatch.inside(name))?;
    }
    Ok(records.into_iter().flat_map(|record| record.bytes).collect())
}

fn patch_field(field: &Field, records: &mut Vec<Record>, value: &Value) -> Result<(), Mismatch> {
    let number = field.number;
    let own: Vec<&mut Record> = records.iter_mut().filter(|other| other.number == number).collect();
    if let Some(message) = field.kind.as_message().filter(|_| !field.is_group)
        && let Some(items) = items_of(field, &own, value).filter(|items| items.len() == own.len())
    {
        for (record, item) in own.into_iter().zip(items) {
            let content = patch(message, record.content().ok_or_else(Mismatch::damaged)?, &item)?;
            record.bytes.clear();
            write_delimited(number, &content, &mut record.bytes);
        }
        return Ok(());
    }
    // Of the fields of a oneof, the last one counts.
    let after_last = records.iter().rposition(|record| record.number == number).map(|at| at + 1);
    let later = records.split_off(after_last.unwrap_or(records.len()));
    records.retain(|record| record.number != number);
    records.push(Record { number, bytes: encode_field(field, value)? });
    records.extend(later);
    Ok(())
}

/// The new messages for the records of a field, in their order.
fn items_of(field: &Field, records: &[&mut Record], value: &Value) -> Option<Vec<Value>> {
    if field.is_list {
        return value.as_array().cloned();
    }
    if !field.is_map {
        return Some(vec![value.clone()]);
    }
    let mut unplaced = value.as_object()?.clone();
    let mut entries = Vec::new();
    for record in records {
        let mut entry =
            decode(field.kind.as_message()?, record.content()?, Purpose::Sample).ok()?;
        let key = entry["key"].as_str().map_or_else(|| entry["key"].to_string(), str::to_owned);
        entry["value"] = unplaced.remove(&key)?;
        entries.push(entry);
    }
    unplaced.is_empty().then_some(entries)
}

impl Record {
    /// The bytes after the key and the length.
    fn content(&self) -> Option<&[u8]> {
        let mut rest = self.bytes.as_slice();
        decode_key(&mut rest).ok()?;
        decode_varint(&mut rest).ok()?;
        Some(rest)
    }
}

fn split_records(mut rest: &[u8]) -> Option<Vec<Record>> {
    let mut records = Vec::new();
    while !rest.is_empty() {
        let start = rest;
        let (number, wire_type) = decode_key(&mut rest).ok()?;
        skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        records.push(Record { number, bytes: start[..start.len() - rest.len()].to_vec() });
    }
    Some(records)
}
