//! Encodes JSON as a Protobuf message, with its fields and map entries in a fixed order.

use std::collections::BTreeMap;

use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::{WireType, encode_key};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value};

use super::super::json::as_object;
use super::super::mismatch::{ANY_KEY, Mismatch};
use super::field::{Field, Form, TYPE_URL, UNKNOWN_FIELDS, packed_type, write_delimited};
use super::scalar;

const NANOSECOND_DIGITS: usize = 9;

pub(crate) fn encode(message: &MessageDescriptor, value: &Value) -> Result<Vec<u8>, Mismatch> {
    let name = message.full_name();
    let encode_as = |field_name: &str| {
        let field = Field::named(message, field_name).ok_or_else(|| Mismatch::wrong_type(name))?;
        encode_field(&field, value)
    };
    match (Form::of(message), as_object(value)) {
        (Form::Wrapper(field_name), _) => encode_as(field_name),
        (Form::Value, object) => encode_as(match value {
            Value::Null => "null_value",
            Value::Bool(_) => "bool_value",
            Value::String(_) => "string_value",
            Value::Array(_) => "list_value",
            _ if object.is_some() => "struct_value",
            _ => "number_value",
        }),
        (Form::Any, Some(object)) if object.contains_key(TYPE_URL) => encode_any(message, object),
        // A time that is out of range, or an `Any` of an unknown type, is written as its fields.
        (_, Some(object)) => encode_fields(message, object),
        (Form::Text(example), None) => encode_text(message, value)
            .ok_or_else(|| Mismatch::wrong_type(&format!("{name}, such as \"{example}\""))),
        (_, None) => Err(Mismatch::wrong_type(name)),
    }
}

fn encode_text(message: &MessageDescriptor, value: &Value) -> Option<Vec<u8>> {
    let text = value.as_str()?;
    // The library would cut off further digits, and move a leap second.
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
    let mut further = fraction.chars().take_while(char::is_ascii_digit).skip(NANOSECOND_DIGITS);
    if further.any(|digit| digit != '0') || text.contains(":60") {
        return None;
    }
    Some(DynamicMessage::deserialize(message.clone(), value).ok()?.encode_to_vec())
}

fn encode_any(any: &MessageDescriptor, object: &Map<String, Value>) -> Result<Vec<u8>, Mismatch> {
    let mut fields = object.clone();
    let url = fields.remove(TYPE_URL).unwrap_or_default();
    let url = url.as_str().unwrap_or_default();
    let message = packed_type(any, url).ok_or_else(|| {
        let problem = "must be the URL of a message of the schema: import the file of that \
            message, or use a descriptor set that has it";
        Mismatch::new(problem).inside(TYPE_URL)
    })?;
    let content = if Form::of(&message) == Form::Fields {
        encode_fields(&message, &fields)?
    } else {
        let value = fields.get("value").filter(|_| fields.len() == 1);
        let value = value.ok_or_else(|| Mismatch::new("must have just `@type` and `value`"))?;
        encode(&message, value).map_err(|mismatch| mismatch.inside("value"))?
    };
    let mut bytes = Vec::new();
    write_delimited(1, url.as_bytes(), &mut bytes);
    if !content.is_empty() {
        write_delimited(2, &content, &mut bytes);
    }
    Ok(bytes)
}

fn encode_fields(
    message: &MessageDescriptor,
    object: &Map<String, Value>,
) -> Result<Vec<u8>, Mismatch> {
    let mut by_number: BTreeMap<u32, Vec<u8>> = BTreeMap::new();
    let mut unknown = Vec::new();
    for (name, value) in object {
        let inside = |mismatch: Mismatch| mismatch.inside(name);
        if name == UNKNOWN_FIELDS {
            unknown = scalar::encode(&Kind::Bytes, value).map_err(inside)?;
            continue;
        }
        let Some(field) = Field::named(message, name) else {
            let known = message.descriptor_proto().field.iter().map(|field| field.name());
            return Err(Mismatch::unknown_field(name, known));
        };
        if value.is_null() && !field.takes_null() {
            continue;
        }
        if by_number.insert(field.number, encode_field(&field, value).map_err(inside)?).is_some() {
            return Err(inside(Mismatch::new("is also set under its other spelling")));
        }
    }
    let is_set = |field: &FieldDescriptor| by_number.contains_key(&field.number());
    if let Some(field) = message.fields().find(|field| field.is_required() && !is_set(field)) {
        return Err(Mismatch::new("is required, but missing").inside(field.name()));
    }
    for oneof in message.oneofs() {
        if let Some(second) = oneof.fields().filter(is_set).nth(1) {
            let problem = format!("is a second field of the oneof `{}`", oneof.name());
            return Err(Mismatch::new(problem).inside(second.name()));
        }
    }
    Ok(by_number.into_values().flatten().chain(unknown).collect())
}

/// All records of a field, with their keys.
pub(super) fn encode_field(field: &Field, value: &Value) -> Result<Vec<u8>, Mismatch> {
    if let Some(entry) = field.kind.as_message().filter(|_| field.is_map) {
        return encode_map(field, entry, value);
    }
    if field.is_list {
        return encode_list(field, value);
    }
    let content = encode_content(field, value)?;
    let is_default = match field.kind.wire_type() {
        WireType::LengthDelimited => content.is_empty(),
        _ => content.iter().all(|byte| *byte == 0),
    };
    Ok(if is_default && !field.has_presence { Vec::new() } else { to_record(field, &content) })
}

fn encode_list(field: &Field, value: &Value) -> Result<Vec<u8>, Mismatch> {
    let not_a_list = || Mismatch::new(format!("must be a list of {:?}", field.kind));
    let mut items = Vec::new();
    for (index, item) in value.as_array().ok_or_else(not_a_list)?.iter().enumerate() {
        let content = encode_content(field, item).map_err(|mismatch| mismatch.inside(index + 1))?;
        items.extend(if field.is_packed { content } else { to_record(field, &content) });
    }
    if !field.is_packed || items.is_empty() {
        return Ok(items);
    }
    let mut packed = Vec::new();
    write_delimited(field.number, &items, &mut packed);
    Ok(packed)
}

fn encode_map(
    field: &Field,
    entry: &MessageDescriptor,
    value: &Value,
) -> Result<Vec<u8>, Mismatch> {
    let key_field = Field::from(entry.map_entry_key_field());
    let value_field = Field::from(entry.map_entry_value_field());
    let mut by_key = BTreeMap::new();
    for (name, item) in as_object(value).ok_or_else(|| Mismatch::wrong_type("map"))? {
        let key = match (&key_field.kind, name.parse()) {
            (Kind::Bool, Ok(flag)) => Value::Bool(flag),
            _ => Value::from(name.as_str()),
        };
        let key = scalar::encode(&key_field.kind, &key)
            .map_err(|_| Mismatch::new(format!("must have keys of type {:?}", key_field.kind)))?;
        let content = encode_content(&value_field, item).map_err(|error| error.inside(ANY_KEY))?;
        let pair = [to_record(&key_field, &key), to_record(&value_field, &content)].concat();
        if by_key.insert(key, to_record(field, &pair)).is_some() {
            return Err(Mismatch::new("has one key in two spellings"));
        }
    }
    Ok(by_key.into_values().flatten().collect())
}

fn encode_content(field: &Field, value: &Value) -> Result<Vec<u8>, Mismatch> {
    match &field.kind {
        Kind::Message(message) => encode(message, value),
        kind => scalar::encode(kind, value),
    }
}

fn to_record(field: &Field, content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    match field.kind.wire_type() {
        _ if field.is_group => {
            encode_key(field.number, WireType::StartGroup, &mut bytes);
            bytes.extend_from_slice(content);
            encode_key(field.number, WireType::EndGroup, &mut bytes);
        }
        WireType::LengthDelimited => write_delimited(field.number, content, &mut bytes),
        wire_type => {
            encode_key(field.number, wire_type, &mut bytes);
            bytes.extend_from_slice(content);
        }
    }
    bytes
}
