//! Reads the shape of a message from an Avro schema.

use std::collections::BTreeMap;

use serde_json::Value;

use super::documents::{Node, members};
use super::shape::{Expansion, Shape};
use super::{Encoding, MessageType};

/// The start of 2025.
const EPOCH_SECONDS: i64 = 1_735_689_600;
const MAX_FIXED_BYTES: u64 = 1024;

/// The named types, by their names without a namespace.
type Definitions<'a> = BTreeMap<&'a str, &'a Value>;

pub(super) fn message_type(schema: &Node) -> Option<MessageType> {
    let mut definitions = Definitions::new();
    collect_definitions(&schema.value, &mut definitions);
    // A file with a list of types defines the parts of a message before the message.
    let record = schema.value.as_array().and_then(|types| types.last()).unwrap_or(&schema.value);
    let shape = shape_of(record, &definitions, &mut Expansion::default())?;
    MessageType::new(short_name(record["name"].as_str()?), &schema.file, Encoding::Avro, &shape)
}

fn short_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn collect_definitions<'a>(schema: &'a Value, definitions: &mut Definitions<'a>) {
    if let Some(name) = schema["name"].as_str()
        && matches!(schema["type"].as_str(), Some("record" | "enum" | "fixed"))
    {
        definitions.insert(short_name(name), schema);
    }
    for part in members(schema) {
        collect_definitions(part, definitions);
    }
}

fn shape_of(schema: &Value, definitions: &Definitions, expansion: &mut Expansion) -> Option<Shape> {
    if let Some(branches) = schema.as_array() {
        return branches.iter().find_map(|branch| shape_of(branch, definitions, expansion));
    }
    if let Some(shape) = logical_shape(schema) {
        return Some(shape);
    }
    Some(match schema.as_str().or_else(|| schema["type"].as_str())? {
        "record" => expansion.of(schema["name"].as_str()?, |expansion| {
            let mut fields = Vec::new();
            for field in members(&schema["fields"]) {
                let shape = shape_of(&field["type"], definitions, expansion);
                let name = field["name"].as_str()?.to_owned();
                fields.push((name, shape.unwrap_or(Shape::Constant(Value::Null))));
            }
            Some(Shape::Record(fields))
        })?,
        "array" => Shape::List(shape_of(&schema["items"], definitions, expansion).map(Box::new)),
        "map" => Shape::Record(Vec::new()),
        "enum" => Shape::Constant(schema["symbols"][0].clone()),
        "fixed" => {
            Shape::constant("0".repeat(schema["size"].as_u64()?.min(MAX_FIXED_BYTES) as usize))
        }
        "string" | "bytes" => Shape::Text,
        "int" | "long" => Shape::Integer,
        "float" | "double" => Shape::Number,
        "boolean" => Shape::constant(false),
        name => shape_of(definitions.get(short_name(name))?, definitions, expansion)?,
    })
}

fn logical_shape(schema: &Value) -> Option<Shape> {
    Some(match schema["logicalType"].as_str()?.trim_start_matches("local-") {
        "uuid" => Shape::Uuid,
        // `{amount}` may have more digits than the type.
        "decimal" => Shape::constant(i32::from(schema["precision"] != schema["scale"])),
        "date" => Shape::constant(EPOCH_SECONDS / 86_400),
        "timestamp-millis" => Shape::constant(EPOCH_SECONDS * 1_000),
        "timestamp-micros" => Shape::constant(EPOCH_SECONDS * 1_000_000),
        "timestamp-nanos" => Shape::constant(EPOCH_SECONDS * 1_000_000_000),
        "time-millis" | "time-micros" => Shape::constant(0),
        _ => return None,
    })
}
