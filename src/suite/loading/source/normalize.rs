//! Applies canonical spellings and scenario defaults to the YAML tree of a file. Every node keeps a
//! position in the author's file, so that a problem can point at it.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_saphyr::Spanned;

use super::{Node, Shape, SourceFile, YamlPath, alias_offset, span, spelling};
use crate::suite::loading::defaults;
use crate::suite::loading::parse::MAX_NODES;
use crate::suite::reference::schema::FileKind;

impl SourceFile {
    pub(in crate::suite) fn normalized(mut self) -> Self {
        let name = self.scalar(&YamlPath::default().key("kind")).unwrap_or_default();
        let kind = FileKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name));
        let Some(kind) = kind else { return self };
        self.is_rewritten = spelling::respell(&mut self.tree, self.mapped.text(), kind);
        if kind != FileKind::Suite {
            return self;
        }
        let mut added_nodes = 0;
        for scenario in self.tree.items_mut("scenarios") {
            let Shape::Map(entries) = &scenario.shape else { continue };
            // A default has no position of its own, so it borrows that of a key in the file.
            let id_entry = entries.iter().find(|(key, _)| key.value == "id").or(entries.first());
            let Some(id_key) = id_entry.map(|(key, _)| key.clone()) else { continue };
            let with_defaults = defaults::apply(scenario.to_json());
            added_nodes += scenario.add_missing(&with_defaults, &id_key);
            // The parser rejects the document from this size on.
            if added_nodes > MAX_NODES {
                break;
            }
        }
        self.is_rewritten |= added_nodes > 0;
        self
    }

    /// The keys that a scenario omits, as paths, with their default values in flow style.
    pub(crate) fn applied_defaults(&self, scenario_index: usize) -> Vec<(String, String)> {
        use super::Step;

        let mut defaults = Vec::new();
        if let Some((_, scenarios)) = self.tree.child(&Step::Key("scenarios".to_owned()))
            && let Some((_, scenario)) = scenarios.child(&Step::Item(scenario_index))
        {
            scenario.collect_defaults("", &mut defaults);
        }
        defaults.sort();
        defaults
    }

    /// Whether the author omitted the value at this path, so that it is a default.
    pub(in crate::suite) fn is_default(&self, path: &YamlPath) -> bool {
        self.default_note(path).is_some()
    }

    /// Explains a problem in a value that the author did not write.
    pub(super) fn default_note(&self, path: &YamlPath) -> Option<String> {
        let mut node = &self.tree;
        for step in &path.0 {
            let (key, child) = node.child(step)?;
            if child.is_default {
                let key = &key?.value;
                return Some(match child.to_flow_style().as_str() {
                    "[]" => format!("there are no standard `{key}` for this scenario: write them"),
                    value => format!("`{key}` is omitted and defaults to `{value}`"),
                });
            }
            node = child;
        }
        None
    }
}

impl Node {
    /// The items of the list under a key.
    pub(super) fn items_mut(&mut self, name: &str) -> &mut [Self] {
        let Shape::Map(entries) = &mut self.shape else { return &mut [] };
        match entries.iter_mut().find(|(key, _)| key.value == name) {
            Some((_, Self { shape: Shape::List(items), .. })) => items.as_mut_slice(),
            _ => &mut [],
        }
    }

    /// Every scalar becomes a string.
    fn to_json(&self) -> Value {
        match &self.shape {
            Shape::Map(entries) => Value::Object(
                entries.iter().map(|(key, node)| (key.value.clone(), node.to_json())).collect(),
            ),
            Shape::List(items) => Value::Array(items.iter().map(Self::to_json).collect()),
            Shape::Scalar(text) => Value::String(text.clone()),
        }
    }

    /// Adds the keys and items that only `with_defaults` has, at the position of `nearest_key`.
    /// Returns the number of new nodes.
    fn add_missing(&mut self, with_defaults: &Value, nearest_key: &Spanned<String>) -> usize {
        let mut added = 0;
        match (&mut self.shape, with_defaults) {
            (Shape::Map(entries), Value::Object(fields)) => {
                let written: BTreeSet<_> = entries.iter().map(|(key, _)| &key.value).collect();
                let missing: Vec<_> =
                    fields.iter().filter(|(name, _)| !written.contains(*name)).collect();
                for (name, value) in missing {
                    let mut key = nearest_key.clone();
                    key.value.clone_from(name);
                    entries.push((key, Self::default_for(value, nearest_key)));
                    added += 2;
                }
                for (key, node) in entries {
                    added += node.add_missing(&with_defaults[key.value.as_str()], key);
                }
            }
            (Shape::List(items), Value::Array(values)) => {
                for value in values.iter().skip(items.len()) {
                    items.push(Self::default_for(value, nearest_key));
                    added += 1;
                }
                for (item, value) in items.iter_mut().zip(values) {
                    added += item.add_missing(value, nearest_key);
                }
            }
            _ => {}
        }
        added
    }

    /// A scalar, or an empty collection for `add_missing` to fill.
    fn default_for(value: &Value, nearest_key: &Spanned<String>) -> Self {
        let shape = match value {
            Value::Object(_) => Shape::Map(Vec::new()),
            Value::Array(_) => Shape::List(Vec::new()),
            Value::String(text) => Shape::Scalar(text.clone()),
            _ => Shape::Scalar(value.to_string()),
        };
        let span = span(nearest_key.defined);
        let alias_offset = alias_offset(nearest_key);
        Self { span, alias_offset, shape, is_respelled: false, is_default: true }
    }

    /// For display only: scalars are not quoted.
    fn to_flow_style(&self) -> String {
        match &self.shape {
            Shape::Map(entries) => {
                let mut parts = Vec::new();
                for (key, node) in entries {
                    parts.push(format!("{}: {}", key.value, node.to_flow_style()));
                }
                format!("{{{}}}", parts.join(", "))
            }
            Shape::List(items) => {
                let parts: Vec<String> = items.iter().map(Self::to_flow_style).collect();
                format!("[{}]", parts.join(", "))
            }
            Shape::Scalar(text) => text.clone(),
        }
    }

    fn collect_defaults(&self, path: &str, defaults: &mut Vec<(String, String)>) {
        match &self.shape {
            Shape::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    item.collect_defaults(&format!("{path}[{index}]"), defaults);
                }
            }
            _ if self.is_default => {
                defaults.push((path.trim_start_matches('.').to_owned(), self.to_flow_style()));
            }
            Shape::Map(entries) => {
                for (key, node) in entries {
                    node.collect_defaults(&format!("{path}.{}", key.value), defaults);
                }
            }
            Shape::Scalar(_) => {}
        }
    }
}
