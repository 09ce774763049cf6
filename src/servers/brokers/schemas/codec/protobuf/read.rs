//! Decodes a Protobuf message as JSON, with the schema's field names and its integers as numbers.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{
    DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage as _, Value as FieldValue,
};
use serde_json::{Map, Value, json};

use super::super::json::from_float;
use super::super::mismatch::{ANY_KEY, MAX_DEPTH, Mismatch};
use super::field::{Form, NULL_VALUE, TYPE_URL, UNKNOWN_FIELDS, packed_type};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Refuses unknown fields: one generated id among them would hide the others.
    Comparison,
    /// Keeps unknown fields, and refuses a message that lacks a required one.
    Sample,
}

#[derive(Clone, Copy)]
struct Reader {
    purpose: Purpose,
    depth: usize,
}

pub(crate) fn decode(
    message: &MessageDescriptor,
    bytes: &[u8],
    purpose: Purpose,
) -> Result<Value, Mismatch> {
    Reader { purpose, depth: 0 }.decode(message, bytes)
}

impl Reader {
    fn nested(self) -> Result<Self, Mismatch> {
        let depth = self.depth + 1;
        if depth > MAX_DEPTH { Err(Mismatch::too_deep()) } else { Ok(Self { depth, ..self }) }
    }

    fn decode(self, descriptor: &MessageDescriptor, bytes: &[u8]) -> Result<Value, Mismatch> {
        let message = DynamicMessage::decode(descriptor.clone(), bytes);
        self.message(&message.map_err(|_| Mismatch::damaged())?)
    }

    /// A well-known type that its own form cannot express is written as its fields.
    fn message(self, message: &DynamicMessage) -> Result<Value, Mismatch> {
        let mut fields = self.fields(message)?;
        let own_form = match Form::of(&message.descriptor()) {
            _ if fields.contains_key(UNKNOWN_FIELDS) => None,
            Form::Fields => None,
            Form::Wrapper(name) => fields.remove(name),
            Form::Value => Some(fields.values_mut().next().map_or(Value::Null, Value::take)),
            Form::Text(_) if has_invalid_nanos(message, &fields) => None,
            Form::Text(_) => serde_json::to_value(message).ok(),
            Form::Any => self.nested()?.unpack(message).transpose()?,
        };
        Ok(own_form.unwrap_or(Value::Object(fields)))
    }

    /// `None` if the schema lacks the type of the message inside.
    fn unpack(self, any: &DynamicMessage) -> Option<Result<Value, Mismatch>> {
        let url = any.get_field_by_name("type_url")?;
        let url = url.as_str()?;
        let content = any.get_field_by_name("value")?;
        let content = content.as_bytes()?;
        let Some(descriptor) = packed_type(&any.descriptor(), url) else {
            let hides_fields = self.purpose == Purpose::Comparison && !content.is_empty();
            return hides_fields
                .then(|| Err(Mismatch::new("has a type that is not in the schema")));
        };
        Some(self.decode(&descriptor, content).map(|value| {
            let has_fields = Form::of(&descriptor) == Form::Fields;
            let mut object = if has_fields { value } else { json!({"value": value}) };
            object[TYPE_URL] = Value::from(url);
            object
        }))
    }

    fn fields(self, message: &DynamicMessage) -> Result<Map<String, Value>, Mismatch> {
        let mut object = Map::new();
        let mut add = |name: &str, kind: Kind, value: &FieldValue| -> Result<(), Mismatch> {
            let value = self.value(&kind, value).map_err(|mismatch| mismatch.inside(name))?;
            object.insert(name.to_owned(), value);
            Ok(())
        };
        for field in message.descriptor().fields() {
            if !field.supports_presence() || message.has_field(&field) {
                add(field.name(), field.kind(), &message.get_field(&field))?;
            } else if field.is_required() && self.purpose == Purpose::Sample {
                return Err(Mismatch::new("is required, but missing").inside(field.name()));
            }
        }
        for (extension, value) in message.extensions() {
            add(extension.json_name(), extension.kind(), value)?;
        }
        let mut unknown: Vec<u8> = Vec::new();
        for field in message.unknown_fields() {
            if self.purpose == Purpose::Comparison {
                let number = field.number();
                return Err(Mismatch::new(format!(
                    "has a field {number} that is not in the schema"
                )));
            }
            field.encode(&mut unknown);
        }
        if !unknown.is_empty() {
            object.insert(UNKNOWN_FIELDS.to_owned(), Value::from(STANDARD.encode(unknown)));
        }
        Ok(object)
    }

    fn value(self, kind: &Kind, value: &FieldValue) -> Result<Value, Mismatch> {
        let inner = self.nested()?;
        Ok(match value {
            FieldValue::Bool(flag) => Value::from(*flag),
            FieldValue::I32(number) => Value::from(*number),
            FieldValue::I64(number) => Value::from(*number),
            FieldValue::U32(number) => Value::from(*number),
            FieldValue::U64(number) => Value::from(*number),
            FieldValue::F32(float) => from_float(f64::from(*float)),
            FieldValue::F64(float) => from_float(*float),
            FieldValue::String(text) => Value::from(text.as_str()),
            FieldValue::Bytes(bytes) => Value::from(STANDARD.encode(bytes)),
            FieldValue::EnumNumber(number) => symbol(kind, *number).unwrap_or(Value::from(*number)),
            FieldValue::Message(message) => inner.message(message)?,
            FieldValue::List(items) => {
                let mut list = Vec::new();
                for (index, item) in items.iter().enumerate() {
                    list.push(inner.value(kind, item).map_err(|error| error.inside(index + 1))?);
                }
                Value::Array(list)
            }
            FieldValue::Map(entries) => {
                let entry = kind.as_message().ok_or_else(Mismatch::damaged)?;
                let kind = entry.map_entry_value_field().kind();
                let mut object = Map::new();
                for (key, item) in entries {
                    let item = inner.value(&kind, item).map_err(|error| error.inside(ANY_KEY))?;
                    object.insert(key_text(key), item);
                }
                Value::Object(object)
            }
        })
    }
}

/// The library would normalize such a time, so that it looks like a valid one.
fn has_invalid_nanos(time: &DynamicMessage, fields: &Map<String, Value>) -> bool {
    let [seconds, nanos] =
        ["seconds", "nanos"].map(|name| fields.get(name).and_then(Value::as_i64).unwrap_or(0));
    let sign = if time.descriptor().name() == "Duration" { seconds.signum() } else { 1 };
    nanos.abs() > 999_999_999 || nanos * sign < 0
}

fn symbol(kind: &Kind, number: i32) -> Option<Value> {
    let symbols = kind.as_enum()?;
    let symbol = symbols.get_value(number)?;
    Some(if symbols.full_name() == NULL_VALUE { Value::Null } else { Value::from(symbol.name()) })
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(flag) => flag.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
        MapKey::String(text) => text.clone(),
    }
}
