//! Finds the definition of a named Avro type in the `.avsc` files around a schema. Avro has no
//! imports, so the nearest folder that defines the name counts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs, vec};

use serde_json::Value;

use super::super::error::LoadError;
use super::super::files::{extension_of, read_text};
use super::super::json::without_comments;
use crate::names::user_file::real_path;

/// The attributes that hold further schemas.
pub(super) const PARTS: [&str; 4] = ["type", "fields", "items", "values"];
const MAX_ENTRIES: usize = 50_000;
const SCHEMA_FOLDERS: [&str; 4] = ["avro", "avsc", "schema", "schemas"];
/// These can hold stale copies.
const GENERATED_FOLDERS: [&str; 4] = ["build", "dist", "node_modules", "target"];

struct Definition {
    full_name: String,
    file: PathBuf,
    schema: Value,
    /// The step of the search that found it.
    distance: usize,
}

struct Place {
    folder: PathBuf,
    includes_subfolders: bool,
}

pub(super) struct Catalog {
    /// The nearest come first.
    definitions: Vec<Definition>,
    unsearched: vec::IntoIter<Place>,
    distance: usize,
    seen_files: BTreeSet<PathBuf>,
    /// The first file that could not be read, and why.
    unreadable: Option<String>,
}

/// The text without comments, and its JSON.
pub(super) fn read_schema(file: &Path) -> Result<(String, Value), LoadError> {
    let text = without_comments(&read_text(file)?);
    let schema = serde_json::from_str(&text)?;
    Ok((text, schema))
}

impl Catalog {
    pub(super) fn new(file: &Path, schema: &Value, folders: &[PathBuf]) -> Self {
        let file = real_path(file);
        let mut catalog = Self {
            definitions: Vec::new(),
            unsearched: places(&file, folders).into_iter(),
            distance: 0,
            seen_files: BTreeSet::from([file.clone()]),
            unreadable: None,
        };
        catalog.add(&file, schema, "");
        catalog
    }

    /// The full names of the types in the schema's own file.
    pub(super) fn own_names(&self) -> Vec<&str> {
        let own = self.definitions.iter().filter(|definition| definition.distance == 0);
        own.map(|definition| definition.full_name.as_str()).collect()
    }

    /// The definition states its namespace, so it can be placed inside any other.
    pub(super) fn find(&mut self, full_name: &str) -> Result<Value, LoadError> {
        loop {
            let mut found = self.definitions.iter().filter(|other| other.full_name == full_name);
            if let Some(nearest) = found.next() {
                let rival = found.find(|other| {
                    other.distance == nearest.distance
                        && outline(&other.schema) != outline(&nearest.schema)
                });
                let Some(rival) = rival else { return Ok(nearest.schema.clone()) };
                let name = full_name.to_owned();
                return Err(LoadError::Ambiguous(name, nearest.file.clone(), rival.file.clone()));
            }
            let files = self.unsearched.next().as_ref().and_then(schema_files);
            self.add_files(files.ok_or_else(|| self.not_found(full_name))?);
        }
    }

    fn not_found(&self, full_name: &str) -> LoadError {
        let name = full_name.to_owned();
        let mut names = self.definitions.iter().map(|definition| &definition.full_name);
        let similar = names.find(|name| split_name(name).1 == split_name(full_name).1);
        match (similar.cloned(), self.unreadable.clone()) {
            (Some(similar), _) => LoadError::OtherNamespace { name, similar },
            (None, Some(cause)) => LoadError::IncompleteSearch { name, cause },
            (None, None) => LoadError::Undefined { name },
        }
    }

    fn add_files(&mut self, files: BTreeSet<PathBuf>) {
        self.distance += 1;
        for file in files {
            if !self.seen_files.insert(file.clone()) {
                continue;
            }
            match read_schema(&file) {
                Ok((_, schema)) => self.add(&file, &schema, ""),
                Err(problem) => {
                    self.unreadable.get_or_insert(format!("{}: {problem}", file.display()));
                }
            }
        }
    }

    fn add(&mut self, file: &Path, schema: &Value, namespace: &str) {
        let full_name = defined_name(schema, namespace);
        let namespace = full_name.as_deref().map_or(namespace, |name| split_name(name).0);
        if let Some(full_name) = full_name.clone() {
            let mut schema = schema.clone();
            schema["namespace"] = Value::from(namespace);
            let distance = self.distance;
            self.definitions.push(Definition {
                full_name,
                file: file.to_owned(),
                schema,
                distance,
            });
        }
        let items = schema.as_array().into_iter().flatten();
        for part in items.chain(PARTS.iter().filter_map(|key| schema.get(key))) {
            self.add(file, part, namespace);
        }
    }
}

/// The search goes up only as far as a folder that is known to belong to the project.
fn places(file: &Path, folders: &[PathBuf]) -> Vec<Place> {
    let ancestors: Vec<&Path> = file.ancestors().skip(1).collect();
    let current = env::current_dir().unwrap_or_default();
    let is_known = |folder: &&Path| {
        let is_current = *folder == current && folder.parent().is_some();
        is_current || SCHEMA_FOLDERS.iter().any(|name| folder.ends_with(name))
    };
    let repository = ancestors.iter().position(|folder| folder.join(".git").exists());
    let outermost = repository.or_else(|| ancestors.iter().rposition(is_known)).unwrap_or(0);
    let around = ancestors.into_iter().take(outermost + 1);
    let mut places = Vec::new();
    for folder in folders.iter().map(PathBuf::as_path).chain(around) {
        for includes_subfolders in [false, true] {
            places.push(Place { folder: folder.to_owned(), includes_subfolders });
        }
    }
    places
}

/// `None` if the place is too large to search. Links to folders are not followed.
fn schema_files(place: &Place) -> Option<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    let mut folders = vec![place.folder.clone()];
    let mut entries_left = MAX_ENTRIES;
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            entries_left = entries_left.checked_sub(1)?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || GENERATED_FOLDERS.contains(&name.as_str()) {
                continue;
            }
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                folders.extend(place.includes_subfolders.then(|| entry.path()));
            } else if extension_of(&entry.path()) == "avsc" {
                files.insert(entry.path());
            }
        }
    }
    Some(files)
}

/// The full name of a record, enum or fixed that is defined inside `namespace`.
pub(super) fn defined_name(schema: &Value, namespace: &str) -> Option<String> {
    let is_named = matches!(schema["type"].as_str()?, "record" | "error" | "enum" | "fixed");
    let name = schema["name"].as_str().filter(|_| is_named)?;
    Some(qualify(name, schema["namespace"].as_str().unwrap_or(namespace)))
}

pub(super) fn qualify(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() {
        return name.trim_start_matches('.').to_owned();
    }
    format!("{namespace}.{name}")
}

/// The namespace and the simple name.
pub(super) fn split_name(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

/// Equal for copies of a definition, even if only one has documentation or embeds its parts.
pub(super) fn outline(schema: &Value) -> Value {
    let literal = ["symbols", "size", "logicalType", "precision", "scale", "default"];
    let parts = PARTS.into_iter().chain(["name"]).map(|key| outline_part(&schema[key]));
    parts.chain(literal.map(|key| schema[key].clone())).collect()
}

fn outline_part(part: &Value) -> Value {
    match part {
        Value::String(name) => Value::from(split_name(name).1),
        Value::Array(items) => items.iter().map(outline_part).collect(),
        Value::Object(_) if defined_name(part, "").is_some() => outline_part(&part["name"]),
        Value::Object(_) => outline(part),
        _ => part.clone(),
    }
}
