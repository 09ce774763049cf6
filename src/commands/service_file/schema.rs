//! The JSON Schema of a service file, for editors.

use std::any::TypeId;
use std::num::{NonZeroU16, NonZeroU32, NonZeroUsize};

use clap::Command;
use serde_json::{Map, Value, json};

use super::keys::{Form, Key, SUBCOMMANDS, keys_of};
use crate::suite::loading::service_file::KIND;

pub(super) fn schema(parser: &Command) -> Value {
    let mut schema = section(parser, "try");
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!(format!("ackproof {KIND}"));
    schema["description"] = json!("The options of `ackproof try` and `ackproof chaos`.");
    schema["required"] = json!(["kind"]);
    schema["properties"]["kind"] = json!({"const": KIND});
    for subcommand in SUBCOMMANDS {
        let mut options = section(parser, subcommand);
        options["description"] = json!(format!("Options that only `ackproof {subcommand}` uses."));
        schema["properties"][subcommand] = options;
    }
    schema
}

fn section(parser: &Command, subcommand: &str) -> Value {
    let mut properties = Map::new();
    for key in keys_of(parser, subcommand) {
        let mut property = property(key);
        if let Some(help) = key.argument.get_help() {
            property["description"] = json!(help.to_string());
        }
        properties.insert(key.name.to_owned(), property);
    }
    json!({"type": "object", "properties": properties, "additionalProperties": false})
}

fn property(key: Key) -> Value {
    let value = single_value(key);
    let list = json!({"type": "array", "items": value});
    match key.form() {
        Form::Switch => json!({"type": "boolean"}),
        Form::Single | Form::Trailing => value,
        Form::CommaSeparated | Form::List => json!({"anyOf": [value, list]}),
        Form::Pairs => {
            let mut values = list.clone();
            if key.has_one_value_per_name() {
                values["maxItems"] = json!(1);
            }
            let mut entry_forms = vec![value.clone(), values];
            if key.allows_name_alone() {
                entry_forms.push(json!({"type": "null"}));
            }
            let mapping = json!({"type": "object", "additionalProperties": {"anyOf": entry_forms}});
            json!({"anyOf": [mapping, value, list]})
        }
    }
}

fn single_value(key: Key) -> Value {
    let scalar = json!({"type": ["string", "number", "boolean"]});
    let keywords = key.keywords();
    if !keywords.is_empty() {
        json!({"enum": keywords})
    } else if is_integer(key) {
        json!({"type": "integer", "minimum": 0})
    } else if key.takes_command() {
        json!({"anyOf": [scalar, {"type": "array", "items": scalar}]})
    } else {
        scalar
    }
}

/// `u64` is left out, because options of that type are written as times, such as `90s`.
fn is_integer(key: Key) -> bool {
    let integers = [
        TypeId::of::<u16>(),
        TypeId::of::<u32>(),
        TypeId::of::<NonZeroU16>(),
        TypeId::of::<NonZeroU32>(),
        TypeId::of::<NonZeroUsize>(),
    ];
    let parsed_type = key.argument.get_value_parser().type_id();
    integers.into_iter().any(|integer| parsed_type == integer)
}
