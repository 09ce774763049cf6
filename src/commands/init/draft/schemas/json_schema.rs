//! Reads the shape of a message from a JSON Schema. A `pattern` is met only through an example.

use std::path::Path;

use serde_json::Value;

use super::documents::{Documents, members};
use super::shape::{Expansion, Shape, TIMESTAMP, is_id};
use super::{Encoding, MessageType};
use crate::commands::init::draft::names::has_word;
use crate::commands::init::draft::repository::stem;

/// Schemas in such files describe the settings of a program, of Helm or of ackproof.
const SETTINGS_WORDS: [&str; 6] =
    ["config", "configuration", "setting", "appsetting", "chart", "helm"];
/// The length of `{event}` as the service sees it.
const EVENT_ID_LENGTH: u64 = 15;
const MAX_TEXT_LENGTH: u64 = 1024;

pub(super) fn may_describe_message(path: &str, text: &str) -> bool {
    let is_schema = text.contains("json-schema.org") || has_word(path, &["schema"]);
    is_schema && !has_word(path, &SETTINGS_WORDS) && !text.contains("ackproof")
}

pub(super) fn message_type(documents: &mut Documents, file: &Path) -> Option<MessageType> {
    let schema = documents.open(file)?.value;
    let shape = shape(documents, file, &schema)?;
    MessageType::new(schema["title"].as_str().unwrap_or(stem(file)), file, Encoding::Json, &shape)
}

pub(super) fn shape(documents: &mut Documents, file: &Path, schema: &Value) -> Option<Shape> {
    Reader { documents, file, expansion: &mut Expansion::default() }.shape("", schema)
}

struct Reader<'a, 'r> {
    documents: &'a mut Documents<'r>,
    file: &'a Path,
    expansion: &'a mut Expansion,
}

impl Reader<'_, '_> {
    fn shape(&mut self, field: &str, schema: &Value) -> Option<Shape> {
        if let Some(value) = schema.get("const").or_else(|| schema["enum"].get(0)) {
            return Some(Shape::Constant(value.clone()));
        }
        let mut parts = Vec::from_iter(self.referenced_shape(field, schema));
        for part in members(&schema["allOf"]) {
            parts.extend(self.shape(field, part));
        }
        parts.extend(self.own_shape(field, schema));
        for keyword in ["oneOf", "anyOf"] {
            let mut branches = members(&schema[keyword]).into_iter();
            parts.extend(branches.find_map(|branch| self.shape(field, branch)));
        }
        parts.into_iter().reduce(merge)
    }

    fn referenced_shape(&mut self, field: &str, schema: &Value) -> Option<Shape> {
        let name = format!("{} {}", self.file.display(), schema["$ref"].as_str()?);
        let documents = &mut *self.documents;
        self.expansion.of(&name, |expansion| {
            let target = documents.resolve(self.file, schema)?;
            Reader { documents, file: &target.file, expansion }.shape(field, &target.value)
        })
    }

    fn own_shape(&mut self, field: &str, schema: &Value) -> Option<Shape> {
        let mut listed_types = members(&schema["type"]).into_iter().filter_map(Value::as_str);
        let declared =
            schema["type"].as_str().or_else(|| listed_types.find(|name| *name != "null"));
        Some(match declared.or_else(|| schema.get("properties").map(|_| "object"))? {
            "object" => {
                let mut fields = Vec::new();
                for (name, property) in schema["properties"].as_object().into_iter().flatten() {
                    fields.extend(self.shape(name, property).map(|shape| (name.clone(), shape)));
                }
                Shape::Record(fields)
            }
            "array" => Shape::List(self.shape(field, &schema["items"]).map(Box::new)),
            "string" => string_shape(field, schema),
            "integer" => bounded_number(schema).unwrap_or(Shape::Integer),
            "number" => bounded_number(schema).unwrap_or(Shape::Number),
            "boolean" => example(schema).unwrap_or_else(|| Shape::constant(false)),
            _ => return None,
        })
    }
}

/// Combines two schemas that both apply. The later one usually refines the earlier.
fn merge(earlier: Shape, later: Shape) -> Shape {
    match (earlier, later) {
        (Shape::Record(mut fields), Shape::Record(added)) => {
            for (name, mut shape) in added {
                if let Some(index) = fields.iter().position(|(known, _)| *known == name) {
                    shape = merge(fields.remove(index).1, shape);
                }
                fields.push((name, shape));
            }
            Shape::Record(fields)
        }
        (earlier, Shape::Text | Shape::Integer | Shape::Number) => earlier,
        (_, later) => later,
    }
}

fn example(schema: &Value) -> Option<Shape> {
    let values = [&schema["examples"][0], &schema["example"], &schema["default"]];
    values.into_iter().find(|value| !value.is_null()).cloned().map(Shape::Constant)
}

fn string_shape(field: &str, schema: &Value) -> Shape {
    let min_length = schema["minLength"].as_u64().unwrap_or(0);
    let max_length = schema["maxLength"].as_u64().unwrap_or(u64::MAX);
    let fits_id = (min_length..=max_length).contains(&EVENT_ID_LENGTH);
    let shape = match schema["format"].as_str().unwrap_or_default() {
        "uuid" => return Shape::Uuid,
        _ if is_id(field) && fits_id => return Shape::Text,
        "date-time" => Shape::constant(TIMESTAMP),
        "date" => Shape::constant("2025-01-01"),
        "time" => Shape::constant("00:00:00Z"),
        "email" => Shape::constant("name@example.com"),
        "uri" | "url" => Shape::constant("https://example.com/"),
        "ipv4" => Shape::constant("192.0.2.1"),
        _ if fits_id && min_length <= 1 => Shape::Text,
        _ => Shape::constant("A".repeat(min_length.clamp(1, MAX_TEXT_LENGTH) as usize)),
    };
    example(schema).unwrap_or(shape)
}

/// A value within the limits, unless every positive 32-bit integer is.
fn bounded_number(schema: &Value) -> Option<Shape> {
    let limit = |keyword: &str| schema[keyword].as_f64();
    let above = limit("exclusiveMinimum").map(|limit| limit.floor() + 1.0);
    let below = limit("exclusiveMaximum").map(|limit| limit.ceil() - 1.0);
    let lowest = above.or(limit("minimum")).unwrap_or(f64::MIN);
    let highest = below.or(limit("maximum")).unwrap_or(f64::MAX);
    if lowest <= 1.0 && highest >= f64::from(i32::MAX) {
        return None;
    }
    let number = lowest.max(1.0).min(highest);
    let value = if number.fract() == 0.0 { Value::from(number as i64) } else { number.into() };
    example(schema).or(Some(Shape::Constant(value)))
}
