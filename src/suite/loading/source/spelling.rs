//! Gives keys and values their canonical spelling. The JSON Schema says where a keyword, boolean,
//! number or version is expected, so names and free text are never changed.

use std::sync::OnceLock;

use serde_json::{Map, Value};

use super::{Node, Shape};
use crate::suite::loading::notation;
use crate::suite::schema::{FileKind, filled};

/// These are read before this pass. Respelling one would make it valid but ignored.
const EXACT_KEYS: [&str; 6] = ["kind", "include", "vars", "matrix", "scenarios", "fragments"];

/// Returns whether anything changed.
pub(super) fn respell(tree: &mut Node, text: &str, kind: FileKind) -> bool {
    static SCHEMAS: [OnceLock<Value>; FileKind::ALL.len()] =
        [const { OnceLock::new() }; FileKind::ALL.len()];
    let root = SCHEMAS[kind as usize].get_or_init(|| filled(kind));
    let mut changed = Speller { root, text }.node(tree, root, None);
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
    fn node(&self, node: &mut Node, schema: &Value, unit: Option<u64>) -> bool {
        let name = schema["$ref"].as_str().and_then(|path| path.strip_prefix("#/$defs/"));
        let schema = name.map_or(schema, |name| &self.root["$defs"][name]);
        let mut changed = false;
        match &mut node.shape {
            Shape::Map(entries) => {
                for (key, value) in entries {
                    let known = property(schema, &key.value);
                    if let Some((name, _)) = known
                        && *name != key.value
                        && !EXACT_KEYS.contains(&name.as_str())
                    {
                        key.value.clone_from(name);
                        changed = true;
                    }
                    let below = known.map_or_else(|| any_property(schema), |(_, below)| below);
                    let own_unit = known.and_then(|(name, _)| notation::unit_of(name));
                    changed |= self.node(value, below, own_unit.or(unit));
                }
            }
            Shape::List(items) => {
                for item in items {
                    changed |= self.node(item, &schema["items"], unit);
                }
            }
            Shape::Scalar(value) => {
                let written = self.text.get(node.span.clone()).unwrap_or_default().trim_end();
                let other = canonical(value, schema, unit).filter(|other| *other != *value);
                if let Some(other) = notation::ungrouped(written).or(other) {
                    *value = other;
                    node.is_respelled = true;
                    changed = true;
                }
            }
        }
        changed
    }
}

fn canonical(value: &str, schema: &Value, unit: Option<u64>) -> Option<String> {
    match schema["type"].as_str() {
        Some("boolean") => notation::boolean(value),
        Some("integer") => notation::duration(value, unit),
        _ if schema["title"].as_str().is_some_and(|title| title.starts_with("version,")) => {
            notation::version(value).map(str::to_owned)
        }
        _ => {
            let mut keywords = variants(schema).filter_map(|variant| variant["const"].as_str());
            keywords.find(|keyword| is_same(keyword, value)).map(str::to_owned)
        }
    }
}

fn variants(schema: &Value) -> impl Iterator<Item = &Value> {
    std::iter::once(schema).chain(schema["oneOf"].as_array().into_iter().flatten())
}

fn property<'a>(schema: &'a Value, key: &str) -> Option<(&'a String, &'a Value)> {
    let maps = variants(schema).filter_map(|variant| variant["properties"].as_object());
    maps.flatten().find(|(name, _)| is_same(name, key))
}

/// The schema of the values in a mapping whose keys the author chooses.
fn any_property(schema: &Value) -> &Value {
    let mut patterns = schema["patternProperties"].as_object().into_iter().flat_map(Map::values);
    patterns.next().unwrap_or(&schema["additionalProperties"])
}

/// Ignores letter case and word separators: `Key_Shared`, `key-shared` and `KeyShared` are equal.
fn is_same(keyword: &str, written: &str) -> bool {
    let letter = |byte: u8| (byte != b'-' && byte != b'_').then_some(byte.to_ascii_lowercase());
    // `-id` is a list item that lacks its space.
    !written.starts_with(['-', '_'])
        && keyword.bytes().filter_map(letter).eq(written.bytes().filter_map(letter))
}
