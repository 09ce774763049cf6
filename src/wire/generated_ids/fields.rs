//! Finds the values that can be generated ids, in bytes and in JSON documents.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::bytes::Regex;
use serde_json::Value;

/// Scalar values by their path, such as `items.1.sku`.
pub(crate) type Fields = BTreeMap<String, String>;

/// UUIDs as text and in PostgreSQL's binary format, MongoDB's object ids, and ULIDs.
static UNIQUE_ID: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?sx-u)
          [[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}
        | \b(?:[0-9a-f]{32}|[0-9a-f]{24}|0[0-9A-Z]{25})\b
        | \x00\x00\x00\x10(?<binary>.{6}[\x10-\x7f].[\x80-\xbf].{7})";
    Regex::new(pattern).expect("a constant pattern")
});

/// Each in a form that does not depend on its encoding.
pub(super) fn unique_ids(bytes: &[u8]) -> Vec<String> {
    let ids = UNIQUE_ID.captures_iter(bytes).map(|captures| match captures.name("binary") {
        Some(uuid) => hex::encode(uuid.as_bytes()),
        None => simplify(&String::from_utf8_lossy(&captures[0])),
    });
    ids.collect()
}

fn simplify(name: &str) -> String {
    name.to_lowercase().replace(['-', '_'], "")
}

/// Empty unless the bytes are JSON. A document that is one scalar has the field `id`.
pub(crate) fn json_fields(bytes: &[u8]) -> Fields {
    let mut fields = Fields::new();
    add_fields("", serde_json::from_slice(bytes).unwrap_or_default(), &mut fields);
    fields
}

fn add_fields(path: &str, document: Value, fields: &mut Fields) {
    let text = match document {
        Value::Null => return,
        Value::Object(members) => {
            for (name, member) in members {
                add_fields(&format!("{path}.{name}"), member, fields);
            }
            return;
        }
        Value::Array(items) => {
            for (index, item) in items.into_iter().enumerate() {
                add_fields(&format!("{path}.{}", index + 1), item, fields);
            }
            return;
        }
        Value::String(text) => text,
        scalar => scalar.to_string(),
    };
    fields.insert(path.strip_prefix('.').unwrap_or("id").to_owned(), text);
}

/// The singular of a table's name, or of the last fixed segment of a path.
pub(super) fn resource_of(path: &str) -> String {
    let is_noun =
        |segment: &&str| !matches!(*segment, "" | "create" | "new") && !segment.contains('{');
    let plural = simplify(path.rsplit('/').find(is_noun).unwrap_or_default());
    match plural.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => plural.strip_suffix('s').unwrap_or(&plural).to_owned(),
    }
}

/// The resource's id. A bare `id` is that only in a document about the resource itself.
pub(super) fn id_field<'a>(
    fields: &'a Fields,
    resource: &str,
    is_resource: bool,
) -> Option<&'a str> {
    let qualified = format!("{resource}id");
    let mut names =
        [qualified.as_str(), "aggregateid"].into_iter().chain(is_resource.then_some("id"));
    names.find_map(|name| {
        let has_name = |path: &str| simplify(path).rsplit('.').next() == Some(name);
        let found = fields.iter().filter(|(path, _)| has_name(path));
        found.min_by_key(|(path, _)| path.len()).map(|(_, value)| value.as_str())
    })
}
