//! Reads the formats that messages and HTTP bodies have in common. Content that is not split into
//! fields is one value, so a single generated id in it would hide all the rest from the comparison.

mod size;
#[cfg(test)]
mod tests;
mod xml;

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::Value;

pub(super) use self::size::{MAX_VALUES, has_too_many_values};
pub(super) use self::xml::parse_xml;
use crate::servers::brokers::schemas::quote_long_numbers;
use crate::wire::compression::{Codec, decompress};

/// Removes one layer of compression. These codecs are recognised by their own headers.
pub(super) fn decompressed(bytes: &[u8]) -> Cow<'_, [u8]> {
    if str::from_utf8(bytes).is_ok() {
        return Cow::Borrowed(bytes);
    }
    let codecs = [Codec::Zstd, Codec::Gzip, Codec::Zlib];
    let plain = codecs.into_iter().find_map(|codec| decompress(codec, bytes));
    // A decoder can take a few bytes of other data for an empty stream.
    plain.filter(|plain| !plain.is_empty()).map_or(Cow::Borrowed(bytes), Cow::Owned)
}

/// Binary data is escaped, so that its event ids can be found and no byte is lost.
pub(crate) fn to_text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned)
}

/// The fields of JSON, NDJSON or XML, or else the content as a string.
pub(super) fn to_document(bytes: &[u8]) -> Value {
    let text = to_text(&decompressed(bytes));
    let document = parse_json(&text).or_else(|| parse_xml(&text));
    document.unwrap_or(Value::String(text))
}

/// A JSON object or array. Several of them in a row, as in NDJSON, become an array.
pub(super) fn parse_json(text: &str) -> Option<Value> {
    if has_too_many_values(text) {
        return None;
    }
    let text = quote_long_numbers(without_bom(text));
    let mut documents = Vec::new();
    for parsed in serde_json::Deserializer::from_str(&text).into_iter::<Value>() {
        documents.push(parsed.ok().filter(|document| document.is_object() || document.is_array())?);
    }
    one_or_array(documents)
}

/// One JSON value. A number that a double would round becomes a string with all of its digits.
pub(super) fn parse_exactly(json: &[u8]) -> Option<Value> {
    serde_json::from_str(&quote_long_numbers(str::from_utf8(json).ok()?)).ok()
}

/// An object in which the values of a repeated name are an array.
pub(super) fn group_by_name(fields: Vec<(String, Value)>) -> Value {
    let mut groups: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (name, value) in fields {
        groups.entry(name).or_default().push(value);
    }
    let grouped = groups.into_iter().filter_map(|(name, group)| Some((name, one_or_array(group)?)));
    Value::Object(grouped.collect())
}

fn one_or_array(mut values: Vec<Value>) -> Option<Value> {
    if values.len() > 1 { Some(Value::Array(values)) } else { values.pop() }
}

fn without_bom(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}
