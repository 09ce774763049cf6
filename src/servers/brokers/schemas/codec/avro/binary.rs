//! The primitives of Avro's binary encoding, and the strings that stand for bytes in JSON.

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

pub(super) const UUID_BYTES: usize = 16;

pub(crate) fn write_long(number: i64, bytes: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), bytes);
}

pub(super) fn read_long(rest: &mut &[u8]) -> Option<i64> {
    let zigzag = decode_varint(rest).ok()?;
    Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
}

pub(super) fn read_index(rest: &mut &[u8]) -> Option<usize> {
    usize::try_from(read_long(rest)?).ok()
}

pub(super) fn write_bytes(content: &[u8], bytes: &mut Vec<u8>) {
    write_long(content.len() as i64, bytes);
    bytes.extend_from_slice(content);
}

pub(super) fn read_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = read_index(rest)?;
    rest.split_off(..length)
}

pub(super) fn read_string<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    str::from_utf8(read_bytes(rest)?).ok()
}

/// Avro's JSON encoding has one character for each byte.
pub(super) fn parse_latin1(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|character| u8::try_from(character).ok()).collect()
}

pub(super) fn format_latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

pub(super) fn parse_uuid(text: &str) -> Option<Vec<u8>> {
    hex::decode(text.replace('-', "")).ok().filter(|bytes| bytes.len() == UUID_BYTES)
}

pub(super) fn format_uuid(bytes: &[u8]) -> String {
    let mut text = hex::encode(bytes);
    for offset in [20, 16, 12, 8] {
        text.insert(offset, '-');
    }
    text
}
