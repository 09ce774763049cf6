//! Reads JSON and YAML schema files, and follows the `$ref`s between them. A reference never leads
//! out of the repository or to the network.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::commands::init::draft::repository::{Repository, read};
use crate::names::user_file::real_path;
use crate::suite::loading::parse::parse_document;

/// Ends a cycle of references.
const MAX_HOPS: usize = 8;

pub(super) struct Documents<'a> {
    repository: &'a Repository,
    parsed: BTreeMap<PathBuf, Option<Value>>,
}

/// A value, and the file to which its references are relative.
pub(super) struct Node {
    pub(super) file: PathBuf,
    pub(super) value: Value,
}

impl<'a> Documents<'a> {
    pub(super) fn new(repository: &'a Repository) -> Self {
        Self { repository, parsed: BTreeMap::new() }
    }

    pub(super) fn open(&mut self, file: &Path) -> Option<Node> {
        self.node_at(file.to_owned(), "")
    }

    /// The value itself, unless it is a reference.
    pub(super) fn resolve(&mut self, file: &Path, value: &Value) -> Option<Node> {
        let mut node = Node { file: file.to_owned(), value: value.clone() };
        for _ in 0..MAX_HOPS {
            let Some(reference) = node.value["$ref"].as_str() else { return Some(node) };
            let (path, fragment) = reference.split_once('#').unwrap_or((reference, ""));
            let target = match path {
                "" => node.file.clone(),
                _ => real_path(&node.file.parent()?.join(path)),
            };
            let pointer = percent_decode_str(fragment).decode_utf8_lossy().into_owned();
            node = self.node_at(target, &pointer)?;
        }
        None
    }

    fn node_at(&mut self, file: PathBuf, pointer: &str) -> Option<Node> {
        let document = self.parsed.entry(file.clone()).or_insert_with(|| {
            let text = self.repository.files.contains(&file).then(|| read(&file))?;
            serde_json::from_str(&text).ok().or_else(|| parse_document(&text).ok())
        });
        let value = document.as_ref()?.pointer(pointer)?.clone();
        Some(Node { file, value })
    }
}

/// The items of an array, or the values of an object.
pub(super) fn members(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().collect(),
        Value::Object(entries) => entries.values().collect(),
        _ => Vec::new(),
    }
}
