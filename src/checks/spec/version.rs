//! The JSON Schema of a version string.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

/// A version; YAML reads `17` and `4.2` as numbers.
#[derive(Debug)]
pub(crate) enum Version {}

impl JsonSchema for Version {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Version".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "title": "version, such as `4.3.1`, or major version, such as `17`",
            "type": ["string", "number"],
            "pattern": "^[0-9]+(\\.[0-9]+){0,3}(-[A-Za-z0-9.]+)?$",
        })
    }
}
