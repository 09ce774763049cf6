//! Applies canonical spellings and scenario defaults to the tree of a source. Every node keeps a
//! position in the author's file.

use std::collections::BTreeSet;

use serde_json::Value;
use serde_saphyr::Spanned;

use super::{Node, Route, Shape, Source, span, spelling, used};
use crate::suite::loading::defaults;
use crate::suite::parse::MAX_NODES;
use crate::suite::schema::FileKind;

impl Source {
    pub(in crate::suite) fn normalized(mut self) -> Self {
        let name = self.scalar(&Route::default().key("kind")).unwrap_or_default();
        let kind = FileKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name));
        let Some(kind) = kind else { return self };
        self.is_rewritten = spelling::respell(&mut self.tree, self.composed.text(), kind);
        if kind != FileKind::Suite {
            return self;
        }
        let mut added = 0;
        for scenario in self.tree.items_mut("scenarios") {
            let Shape::Map(entries) = &scenario.shape else { continue };
            let id = entries.iter().find(|(key, _)| key.value == "id").or(entries.first());
            let Some(place) = id.map(|(key, _)| key.clone()) else { continue };
            let complete = defaults::complete(scenario.json());
            added += scenario.fill(&complete, &place);
            // The parser rejects the document from this size on.
            if added > MAX_NODES {
                break;
            }
        }
        self.is_rewritten |= added > 0;
        self
    }

    /// The keys that a scenario omits, as paths, with their default values in flow style.
    #[cfg(feature = "servers")]
    pub(crate) fn defaults(&self, scenario: usize) -> Vec<(String, String)> {
        use super::Step;

        let mut found = Vec::new();
        let scenarios = self.tree.step(&Step::Key("scenarios".to_owned()));
        if let Some((_, node)) = scenarios.and_then(|(_, all)| all.step(&Step::Item(scenario))) {
            node.list_defaults("", &mut found);
        }
        found.sort();
        found
    }

    /// Explains a problem in a value that the author did not write.
    pub(super) fn default_note(&self, route: &Route) -> Option<String> {
        let mut node = &self.tree;
        for step in &route.0 {
            let (key, next) = node.step(step)?;
            if next.is_default {
                let key = &key?.value;
                return Some(match next.flow().as_str() {
                    "[]" => format!("there are no standard `{key}` for this scenario: write them"),
                    value => format!("`{key}` is omitted and defaults to `{value}`"),
                });
            }
            node = next;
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
    fn json(&self) -> Value {
        match &self.shape {
            Shape::Map(entries) => Value::Object(
                entries.iter().map(|(key, node)| (key.value.clone(), node.json())).collect(),
            ),
            Shape::List(items) => Value::Array(items.iter().map(Self::json).collect()),
            Shape::Scalar(text) => Value::String(text.clone()),
        }
    }

    /// Adds the keys and items that only `complete` has, at the position of the key `place`.
    /// Returns the number of new nodes.
    fn fill(&mut self, complete: &Value, place: &Spanned<String>) -> usize {
        let mut added = 0;
        match (&mut self.shape, complete) {
            (Shape::Map(entries), Value::Object(all)) => {
                let own: BTreeSet<&String> = entries.iter().map(|(key, _)| &key.value).collect();
                let new: Vec<_> = all.iter().filter(|(name, _)| !own.contains(*name)).collect();
                for (name, value) in new {
                    let mut key = place.clone();
                    key.value.clone_from(name);
                    entries.push((key, Self::default_for(value, place)));
                    added += 2;
                }
                for (key, node) in entries {
                    added += node.fill(&complete[key.value.as_str()], key);
                }
            }
            (Shape::List(items), Value::Array(all)) => {
                for value in all.iter().skip(items.len()) {
                    items.push(Self::default_for(value, place));
                    added += 1;
                }
                for (item, value) in items.iter_mut().zip(all) {
                    added += item.fill(value, place);
                }
            }
            _ => {}
        }
        added
    }

    /// A scalar, or an empty collection for `fill` to complete.
    fn default_for(value: &Value, place: &Spanned<String>) -> Self {
        let shape = match value {
            Value::Object(_) => Shape::Map(Vec::new()),
            Value::Array(_) => Shape::List(Vec::new()),
            Value::String(text) => Shape::Scalar(text.clone()),
            other => Shape::Scalar(other.to_string()),
        };
        let (span, used) = (span(place.defined), used(place));
        Self { span, used, shape, is_respelled: false, is_default: true }
    }

    /// For display only: scalars are not quoted.
    fn flow(&self) -> String {
        match &self.shape {
            Shape::Map(entries) => {
                let all =
                    entries.iter().map(|(key, node)| format!("{}: {}", key.value, node.flow()));
                format!("{{{}}}", all.collect::<Vec<_>>().join(", "))
            }
            Shape::List(items) => {
                format!("[{}]", items.iter().map(Self::flow).collect::<Vec<_>>().join(", "))
            }
            Shape::Scalar(text) => text.clone(),
        }
    }

    #[cfg(feature = "servers")]
    fn list_defaults(&self, path: &str, found: &mut Vec<(String, String)>) {
        match &self.shape {
            Shape::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    item.list_defaults(&format!("{path}[{index}]"), found);
                }
            }
            _ if self.is_default => {
                found.push((path.trim_start_matches('.').to_owned(), self.flow()));
            }
            Shape::Map(entries) => {
                for (key, node) in entries {
                    node.list_defaults(&format!("{path}.{}", key.value), found);
                }
            }
            Shape::Scalar(_) => {}
        }
    }
}
