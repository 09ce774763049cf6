//! Makes one Avro schema of several files: each named type is defined where it is first used.
//! Pulsar takes no other form, and a registry then needs no references.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::super::error::LoadError;
use super::super::mismatch::MAX_DEPTH;
use super::catalog::{Catalog, defined_name, outline, qualify, read_schema, split_name};

const PRIMITIVES: [&str; 8] =
    ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
const COMPLEX_TYPES: [&str; 6] = ["record", "error", "enum", "fixed", "array", "map"];

struct Linker {
    catalog: Catalog,
    /// The outline of each type that is defined so far, by full name.
    defined: BTreeMap<String, Value>,
}

/// Returns the text and its JSON. The text is the file's own, if the schema needs no other file.
/// `type_name` selects one of the file's types, and may lack its namespace.
pub(super) fn link(
    file: &Path,
    type_name: Option<&str>,
    folders: &[PathBuf],
) -> Result<(String, Value), LoadError> {
    let (text, written) = read_schema(file)?;
    if written["schema"].is_string() && written["type"].is_null() {
        return Err(LoadError::RegistryResponse);
    }
    let catalog = Catalog::new(file, &written, folders);
    let mut schema = match type_name {
        Some(name) => select(&catalog.own_names(), name)?,
        None => written.clone(),
    };
    Linker { catalog, defined: BTreeMap::new() }.link(&mut schema, "", 0)?;
    let text = if schema == written { text } else { schema.to_string() };
    Ok((text, schema))
}

fn select(full_names: &[&str], name: &str) -> Result<Value, LoadError> {
    let mut matching =
        full_names.iter().filter(|full| **full == name || split_name(full).1 == name);
    match (matching.next(), matching.next()) {
        (Some(only), None) => Ok(Value::from(*only)),
        _ => Err(LoadError::TypeNotChosen { names: full_names.join(", ") }),
    }
}

impl Linker {
    fn link(&mut self, schema: &mut Value, namespace: &str, depth: usize) -> Result<(), LoadError> {
        if depth > MAX_DEPTH {
            return Err(LoadError::TooDeep);
        }
        match schema {
            Value::String(name) => {
                let Some(definition) = self.missing_definition(name, namespace)? else {
                    return Ok(());
                };
                *schema = definition;
                self.link_object(schema, namespace, depth)
            }
            Value::Array(branches) => {
                branches.iter_mut().try_for_each(|branch| self.link(branch, namespace, depth + 1))
            }
            _ => self.link_object(schema, namespace, depth),
        }
    }

    fn missing_definition(
        &mut self,
        name: &str,
        namespace: &str,
    ) -> Result<Option<Value>, LoadError> {
        let full_name = qualify(name, namespace);
        if PRIMITIVES.contains(&name) || self.defined.contains_key(&full_name) {
            return Ok(None);
        }
        if COMPLEX_TYPES.contains(&name) {
            return Err(LoadError::BareComplexType(name.to_owned()));
        }
        // Java also finds a type that has no namespace.
        let found = self.catalog.find(&full_name);
        found.or_else(|problem| self.catalog.find(name).map_err(|_| problem)).map(Some)
    }

    fn link_object(
        &mut self,
        schema: &mut Value,
        outer: &str,
        depth: usize,
    ) -> Result<(), LoadError> {
        let full_name = defined_name(schema, outer);
        if let Some(name) = &full_name
            && let Some(earlier) = self.defined.insert(name.clone(), outline(schema))
        {
            if earlier != outline(schema) {
                return Err(LoadError::Redefined(name.clone()));
            }
            // A leading dot stands for no namespace.
            let dot = if name.contains('.') || outer.is_empty() { "" } else { "." };
            *schema = Value::from(format!("{dot}{name}"));
            return Ok(());
        }
        let namespace = full_name.as_deref().map_or(outer, |name| split_name(name).0);
        let key = match schema["type"].as_str() {
            Some("record" | "error") => return self.link_fields(schema, namespace, depth),
            Some("array") => "items",
            Some("map") => "values",
            Some(name) if PRIMITIVES.contains(&name) || COMPLEX_TYPES.contains(&name) => {
                return Ok(());
            }
            Some(name) => {
                *schema = Value::from(name);
                return self.link(schema, namespace, depth);
            }
            None => "type",
        };
        // The parser reports a missing attribute.
        schema.get_mut(key).map_or(Ok(()), |part| self.link(part, namespace, depth + 1))
    }

    fn link_fields(
        &mut self,
        record: &mut Value,
        namespace: &str,
        depth: usize,
    ) -> Result<(), LoadError> {
        let fields = record.get_mut("fields").and_then(Value::as_array_mut).into_iter().flatten();
        for schema in fields.filter_map(|field| field.get_mut("type")) {
            // The record, its list and the field each add a level of JSON.
            self.link(schema, namespace, depth + 3)?;
        }
        Ok(())
    }
}
