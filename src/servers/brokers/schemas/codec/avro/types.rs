//! A parsed Avro schema and its named types.

use std::collections::BTreeMap;

use apache_avro::Schema;
use apache_avro::schema::{DecimalSchema, InnerDecimalSchema, RecordField};
use serde_json::Value;

use super::super::error::LoadError;
use super::names;

/// Bounds the work for one message. Null takes no bytes, so a few bytes can claim any number.
pub(super) const MAX_VALUES: usize = 2_000_000;
/// Hides a default from the parser, so that an invalid one matters only where it is needed.
const UNCHECKED_DEFAULT: &str = "ackproof.default";

#[derive(Debug)]
pub(super) struct Types {
    /// Has no logical types but decimals, so a time is its number and a UUID its text.
    pub root: Schema,
    /// By full name.
    definitions: BTreeMap<String, Schema>,
}

impl Types {
    pub(super) fn parse(mut json: Value) -> Result<Self, LoadError> {
        names::accept_all();
        simplify(&mut json);
        let root = Schema::parse_str(&json.to_string())?;
        let mut definitions = BTreeMap::new();
        collect_definitions(&root, &mut definitions);
        Ok(Self { root, definitions })
    }

    pub(super) fn resolve<'a>(&'a self, schema: &'a Schema) -> &'a Schema {
        match schema {
            Schema::Ref { name } => self.definitions.get(&name.fullname(None)).unwrap_or(schema),
            _ => schema,
        }
    }
}

pub(super) fn default_of(field: &RecordField) -> Option<&Value> {
    field.custom_attributes.get(UNCHECKED_DEFAULT)
}

/// Removes the attributes that do not affect the encoding, and that the parser could refuse.
fn simplify(json: &mut Value) {
    match json {
        Value::Array(items) => items.iter_mut().for_each(simplify),
        Value::Object(object) => {
            object.retain(|key, value| match key.as_str() {
                "logicalType" => *value == "decimal" || *value == "big-decimal",
                "aliases" | "doc" | "order" => false,
                _ => true,
            });
            if object.contains_key("fields") && object.get("type") == Some(&Value::from("error")) {
                object.insert(String::from("type"), Value::from("record"));
            }
            let default = object.remove("default");
            object.values_mut().for_each(simplify);
            object.extend(default.map(|value| (UNCHECKED_DEFAULT.to_owned(), value)));
        }
        _ => {}
    }
}

fn collect_definitions(schema: &Schema, definitions: &mut BTreeMap<String, Schema>) {
    let parts: Vec<&Schema> = match schema {
        Schema::Ref { .. } => return,
        Schema::Record(record) => record.fields.iter().map(|field| &field.schema).collect(),
        Schema::Union(union) => union.variants().iter().collect(),
        Schema::Array(array) => vec![&*array.items],
        Schema::Map(map) => vec![&*map.types],
        _ => Vec::new(),
    };
    if let Some(name) = full_name(schema) {
        definitions.insert(name, schema.clone());
    }
    parts.into_iter().for_each(|part| collect_definitions(part, definitions));
}

fn full_name(schema: &Schema) -> Option<String> {
    let name = match schema {
        Schema::Ref { name } => name,
        Schema::Record(record) => &record.name,
        Schema::Enum(symbols) => &symbols.name,
        Schema::Fixed(fixed)
        | Schema::Decimal(DecimalSchema { inner: InnerDecimalSchema::Fixed(fixed), .. }) => {
            &fixed.name
        }
        _ => return None,
    };
    Some(name.fullname(None))
}

/// The name that Avro's JSON encoding has for a branch of a union.
pub(super) fn branch_name(schema: &Schema) -> String {
    let type_name = match schema {
        Schema::Null => "null",
        Schema::Boolean => "boolean",
        Schema::Int => "int",
        Schema::Long => "long",
        Schema::Float => "float",
        Schema::Double => "double",
        Schema::String => "string",
        Schema::Array(_) => "array",
        Schema::Map(_) => "map",
        _ => "bytes",
    };
    full_name(schema).unwrap_or_else(|| type_name.to_owned())
}

pub(super) fn is_ambiguous(branches: &[Schema]) -> bool {
    branches.iter().filter(|branch| !matches!(branch, Schema::Null)).count() > 1
}

/// The index of the branch that a value such as `{"string": "a"}` names, and its content.
pub(super) fn named_branch<'a>(
    branches: &[Schema],
    value: &'a Value,
) -> Option<(usize, &'a Value)> {
    let (name, content) = value.as_object().filter(|object| object.len() == 1)?.iter().next()?;
    let index = branches.iter().position(|branch| branch_name(branch) == *name)?;
    Some((index, content))
}
