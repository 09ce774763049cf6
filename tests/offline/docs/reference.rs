//! Renders the JSON Schemas and validation rules as Markdown tables.

use std::collections::VecDeque;

use ackproof::internals::{FileKind, Rule, expanded_schema};
use serde_json::{Value, json};

/// Keys that still parse but have no implementation.
const UNDOCUMENTED: [&str; 1] = ["skew"];

pub(crate) fn table<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> String {
    let mut lines = vec![format!("| {} |\n|{}", header.join(" | "), "---|".repeat(N))];
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|"));
        lines.push(format!("| {} |", cells.join(" | ")));
    }
    lines.join("\n")
}

pub(crate) fn suite_reference() -> String {
    let mut reference = Reference::default();
    for kind in FileKind::ALL {
        reference.add_file(kind.name(), &expanded_schema(kind));
    }
    let rules = Rule::ALL.iter().filter(|rule| !rule.is_command_line_rule()).map(|rule| {
        let name = format!("`{}` ({})", rule.name(), rule.severity());
        [name, rule.about().to_owned(), rule.help().to_owned()]
    });
    let rules = table(["Rule", "Problem", "Fix"], rules);
    format!("{}\n\n## Validation rules\n\n{rules}", reference.paragraphs.join("\n\n"))
}

#[derive(Default)]
struct Reference {
    paragraphs: Vec<String>,
    /// Types that a table links to and that may still need a section.
    pending: VecDeque<String>,
    written: Vec<String>,
}

impl Reference {
    /// Adds the file's keys and every type reachable from them that has no section yet.
    fn add_file(&mut self, kind: &str, schema: &Value) {
        self.add_section(format!("## `kind: {kind}`"), schema);
        while let Some(name) = self.pending.pop_front() {
            if !self.written.contains(&name) {
                self.add_section(format!("### {name}"), &schema["$defs"][name.as_str()]);
                self.written.push(name);
            }
        }
    }

    fn add_section(&mut self, heading: String, node: &Value) {
        let body = if let Some(variants) = node["oneOf"].as_array() {
            let rows = variants.iter().flat_map(|variant| self.variant_rows(variant));
            table(["One of", "Value", "Description"], rows)
        } else if node["properties"].is_object() {
            let rows = self.key_rows(node, items(&node["required"]));
            table(["Key", "Value", "Description"], rows.into_iter())
        } else {
            format!("Value: {}.", self.value(node))
        };
        let paragraphs = [heading, description(node), body];
        self.paragraphs.extend(paragraphs.into_iter().filter(|text| !text.is_empty()));
    }

    fn variant_rows(&mut self, variant: &Value) -> Vec<[String; 3]> {
        if variant["properties"].is_object() {
            self.key_rows(variant, &[])
        } else {
            vec![[self.value(variant), String::new(), description(variant)]]
        }
    }

    fn key_rows(&mut self, node: &Value, required: &[Value]) -> Vec<[String; 3]> {
        let keys = node["properties"].as_object().unwrap().iter();
        keys.filter(|(key, _)| !UNDOCUMENTED.contains(&key.as_str()))
            .map(|(key, value)| {
                let note = match &value["default"] {
                    _ if required.contains(&json!(key)) => " (required)".to_owned(),
                    Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
                    default => format!(" (default {})", literal(default)),
                };
                [format!("`{key}`{note}"), self.value(value), description(value)]
            })
            .collect()
    }

    /// Describes the values that a schema node accepts.
    fn value(&mut self, node: &Value) -> String {
        if let Some(target) = node["$ref"].as_str() {
            let name = target.strip_prefix("#/$defs/").unwrap();
            self.pending.push_back(name.to_owned());
            return format!("[{name}](#{})", name.to_lowercase());
        }
        if let Some(item) = node.get("items") {
            return format!("list of {}", self.value(item));
        }
        if let Some(keys) = node["properties"].as_object() {
            let keys = keys.iter().map(|(key, value)| format!("`{key}`: {}", self.value(value)));
            return keys.collect::<Vec<_>>().join("; ");
        }
        let by_pattern = node["patternProperties"].as_object().and_then(|map| map.values().next());
        let entry = by_pattern.unwrap_or(&node["additionalProperties"]);
        if entry.is_object() { format!("map of {}", self.value(entry)) } else { scalar(node) }
    }
}

fn scalar(node: &Value) -> String {
    let choices = node.get("const").into_iter().chain(items(&node["enum"]));
    let choices: Vec<String> = choices.map(literal).collect();
    if !choices.is_empty() {
        return choices.join(", ");
    }
    let name = match node.get("title").unwrap_or(&node["type"]) {
        Value::String(name) if name == "object" => "`{}`".to_owned(),
        Value::String(name) => name.clone(),
        Value::Array(names) => {
            names.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" or ")
        }
        _ => panic!("cannot describe the schema {node}: extend `scalar`"),
    };
    match (node.get("minimum"), node.get("maximum")) {
        (Some(minimum), Some(maximum)) => format!("{name}, {minimum} to {maximum}"),
        (Some(minimum), None) => format!("{name}, at least {minimum}"),
        (None, Some(maximum)) => format!("{name}, at most {maximum}"),
        (None, None) => name,
    }
}

fn items(node: &Value) -> &[Value] {
    node.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn literal(value: &Value) -> String {
    format!("`{}`", value.to_string().trim_matches('"'))
}

fn description(node: &Value) -> String {
    node["description"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn a_schema_becomes_linked_tables() {
    let schema = json!({
        "properties": {
            "count": {"type": "integer", "minimum": 1, "maximum": 5, "default": 1},
            "faults": {"items": {"$ref": "#/$defs/Fault"}, "description": "a|b"},
        },
        "required": ["faults"],
        "$defs": {"Fault": {"oneOf": [
            {"const": "none"},
            {"properties": {"skew": {"$ref": "#/$defs/Skew"}}},
        ]}},
    });
    let mut reference = Reference::default();
    reference.add_file("suite", &schema);
    let keys = "| Key | Value | Description |\n|---|---|---|\n\
                | `count` (default `1`) | integer, 1 to 5 |  |\n\
                | `faults` (required) | list of [Fault](#fault) | a\\|b |";
    let variants = "| One of | Value | Description |\n|---|---|---|\n| `none` |  |  |";
    assert_eq!(reference.paragraphs, ["## `kind: suite`", keys, "### Fault", variants]);
}
