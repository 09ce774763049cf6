//! The JSON Schema of a YAML scalar that is read as a string, such as the value of an option.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

/// A marker type for `#[schemars(with = …)]`.
#[derive(Debug)]
pub(crate) enum Scalar {}

impl JsonSchema for Scalar {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Scalar".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": "string, number or boolean",
            "type": ["string", "number", "boolean"],
        })
    }
}
