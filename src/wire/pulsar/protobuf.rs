//! A minimal Protocol Buffers reader and writer, which needs no schema.

use crate::wire::primitives::{lossy_string, take, take_varint};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    /// A fixed-width number. Its value is dropped, because no field of interest has this type.
    Fixed,
}

/// A message's field numbers and values, in wire order. Returns `None` if any field is malformed.
pub(crate) fn decode_fields(mut bytes: &[u8]) -> Option<Vec<(u64, Value<'_>)>> {
    let mut decoded = Vec::new();
    while !bytes.is_empty() {
        decoded.push(take_field(&mut bytes)?);
    }
    Some(decoded)
}

/// Pulsar does not use groups (wire types 3 and 4).
fn take_field<'a>(bytes: &mut &'a [u8]) -> Option<(u64, Value<'a>)> {
    let tag = take_varint(bytes)?;
    let value = match tag & 7 {
        0 => Value::Number(take_varint(bytes)?),
        1 => take(bytes, 8).map(|_| Value::Fixed)?,
        2 => {
            let length = usize::try_from(take_varint(bytes)?).ok()?;
            Value::Bytes(take(bytes, length)?)
        }
        5 => take(bytes, 4).map(|_| Value::Fixed)?,
        _ => return None,
    };
    Some((tag >> 3, value))
}

/// The value of a varint field. If the field is repeated, the last value wins.
pub(crate) fn varint_field(fields: &[(u64, Value<'_>)], wanted: u64) -> Option<u64> {
    fields.iter().rev().find_map(|(field, value)| match value {
        Value::Number(value) if *field == wanted => Some(*value),
        _ => None,
    })
}

/// Every value of a length-delimited field: strings, bytes or nested messages.
pub(crate) fn bytes_fields<'a>(
    fields: &[(u64, Value<'a>)],
    wanted: u64,
) -> impl Iterator<Item = &'a [u8]> {
    fields.iter().filter_map(move |(field, value)| match value {
        Value::Bytes(bytes) if *field == wanted => Some(*bytes),
        _ => None,
    })
}

/// Decodes Pulsar's `KeyValue` message.
pub(crate) fn key_value(bytes: &[u8]) -> Option<(String, String)> {
    let pair = decode_fields(bytes)?;
    let string = |field| bytes_fields(&pair, field).last().map(lossy_string);
    Some((string(1)?, string(2)?))
}

/// Encodes a message. Fixed-width fields are left out.
pub(crate) fn encode_fields(fields: &[(u64, Value<'_>)]) -> Vec<u8> {
    let mut encoded = Vec::new();
    for (field, value) in fields {
        match value {
            Value::Number(number) => {
                write_varint(&mut encoded, field << 3);
                write_varint(&mut encoded, *number);
            }
            Value::Bytes(bytes) => {
                write_varint(&mut encoded, field << 3 | 2);
                write_varint(&mut encoded, bytes.len() as u64);
                encoded.extend_from_slice(bytes);
            }
            Value::Fixed => {}
        }
    }
    encoded
}

fn write_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}
