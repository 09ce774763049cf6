//! Reads the keys and values of client options in nested YAML.

use serde_json::Value;

use super::ConfigError;
use crate::evidence::secrets::is_secret_name;
use crate::names::properties::{BLANKS, Entry};
use crate::suite::definition::vary::parse_settings;

/// Nested keys are joined with dots, and the items of a list with commas.
pub(super) fn yaml(text: &str) -> Result<Vec<Entry>, ConfigError> {
    let document = parse_settings(text).map_err(|line| {
        if has_several_documents(text) {
            ConfigError::SeveralDocuments
        } else {
            ConfigError::Syntax { line }
        }
    })?;
    let mut entries = Vec::new();
    match document {
        Value::Null => {}
        Value::Object(_) => flatten(&[], &document, &mut entries),
        _ => return Err(ConfigError::Syntax { line: None }),
    }
    Ok(entries)
}

fn has_several_documents(text: &str) -> bool {
    let mut content = text.lines().filter(|line| {
        let line = line.trim_start();
        !line.is_empty() && !line.starts_with(['#', '%'])
    });
    // The first document can start with the marker too.
    content.next();
    content.any(|line| line.split(BLANKS).next() == Some("---"))
}

fn flatten(path: &[&str], value: &Value, entries: &mut Vec<Entry>) {
    match value {
        Value::Null => {}
        // A credential that contains `: ` parses as a mapping.
        Value::Object(fields) if !is_secret_name(&path.join(".")) => {
            for (key, field) in fields {
                flatten(&[path, &[key.as_str()]].concat(), field, entries);
            }
        }
        _ => entries.push(Entry {
            key: path.join("."),
            value: to_text(value),
            line: None,
            has_clear_separator: true,
            lines_above: Vec::new(),
        }),
    }
}

fn to_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Array(items) => items.iter().map(to_text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
