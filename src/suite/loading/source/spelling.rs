//! Gives keys and values their canonical spelling. The JSON Schema says where a keyword, boolean,
//! number or version is expected, so names and free text are never changed.

use std::sync::OnceLock;

use serde_json::Value;

use super::{Node, Shape};
use crate::suite::loading::notation::{self, is_same_keyword};
use crate::suite::reference::schema::{FileKind, expanded_schema, free_key_schemas, resolve_ref};

/// These are read before this pass. Respelling one would make it valid but ignored.
const EXACT_KEYS: [&str; 6] = ["kind", "include", "vars", "matrix", "scenarios", "fragments"];

/// Returns whether anything changed.
pub(super) fn respell(tree: &mut Node, text: &str, kind: FileKind) -> bool {
    static SCHEMAS: [OnceLock<Value>; FileKind::ALL.len()] =
        [const { OnceLock::new() }; FileKind::ALL.len()];
    let root = SCHEMAS[kind as usize].get_or_init(|| expanded_schema(kind));
    let mut changed = Speller { root, text }.respell_node(tree, root, None);
    // At this point `include` holds the included files instead of their names.
    for file in tree.items_mut("include") {
        changed |= respell(file, text, FileKind::Fragments);
    }
    changed
}

struct Speller<'a> {
    root: &'a Value,
    text: &'a str,
}

impl Speller<'_> {
    /// `unit_ms` is the time unit of the nearest key that has one.
    fn respell_node(&self, node: &mut Node, schema: &Value, unit_ms: Option<u64>) -> bool {
        let (_, schema) = resolve_ref(self.root, schema);
        let mut changed = false;
        match &mut node.shape {
            Shape::Map(entries) => {
                for (key, value) in entries {
                    let Some((name, value_schema)) = find_property(schema, &key.value) else {
                        let value_schema = free_key_schemas(schema).next().unwrap_or(&Value::Null);
                        changed |= self.respell_node(value, value_schema, unit_ms);
                        continue;
                    };
                    if *name != key.value && !EXACT_KEYS.contains(&name.as_str()) {
                        key.value.clone_from(name);
                        changed = true;
                    }
                    let unit_ms = notation::unit_ms(name).or(unit_ms);
                    changed |= self.respell_node(value, value_schema, unit_ms);
                }
            }
            Shape::List(items) => {
                for item in items {
                    changed |= self.respell_node(item, &schema["items"], unit_ms);
                }
            }
            Shape::Scalar(value) => {
                let written = self.text.get(node.span.clone()).unwrap_or_default().trim_end();
                let respelled = canonical(value, schema, unit_ms).filter(|text| *text != *value);
                if let Some(respelled) = notation::without_digit_groups(written).or(respelled) {
                    *value = respelled;
                    node.is_respelled = true;
                    changed = true;
                }
            }
        }
        changed
    }
}

fn canonical(value: &str, schema: &Value, unit_ms: Option<u64>) -> Option<String> {
    match schema["type"].as_str() {
        Some("boolean") => notation::boolean(value),
        Some("integer") => notation::duration(value, unit_ms),
        _ if schema["title"].as_str().is_some_and(|title| title.starts_with("version,")) => {
            notation::strip_version_prefix(value).map(str::to_owned)
        }
        _ => {
            let mut keywords = variants(schema).filter_map(|variant| variant["const"].as_str());
            keywords.find(|keyword| is_same_keyword(keyword, value)).map(str::to_owned)
        }
    }
}

fn variants(schema: &Value) -> impl Iterator<Item = &Value> {
    std::iter::once(schema).chain(schema["oneOf"].as_array().into_iter().flatten())
}

fn find_property<'a>(schema: &'a Value, key: &str) -> Option<(&'a String, &'a Value)> {
    let maps = || variants(schema).filter_map(|variant| variant["properties"].as_object());
    // Nearly every key has its canonical spelling, which needs no search.
    let exact = maps().find_map(|properties| properties.get_key_value(key));
    exact.or_else(|| maps().flatten().find(|(name, _)| is_same_keyword(name, key)))
}
