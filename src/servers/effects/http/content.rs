//! Turns a request into rows, and finds its events and its idempotency key.
//!
//! Headers are never stored. A query, a file, XML or a body without fields can hold a credential
//! that no name gives away, so their values are compared by digest and never shown.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hyper::Request;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::Endpoint;
use super::body::Body;
use super::query::{Query, SIGNED_FIELD};
use crate::evidence::event::table::{EVENT_COLUMN, Row};
use crate::evidence::secrets::{is_generated, keep_distinct};
use crate::servers::effects::formats::{MAX_VALUES, parse_json};
use crate::servers::effects::rows::{from_fields, is_near_time, spend_leaves};
use crate::suite::definition::endpoint::HEADER_PREFIX;
use crate::wire::primitives::lossy_string;

/// Parameters and JSON fields are paths inside these.
pub(super) const COLUMNS: [&str; 5] = ["method", "path", "query", "body", EVENT_COLUMN];
const DEFAULT_KEY: &str = "header:idempotency-key";

#[derive(Debug)]
pub(super) struct Content {
    /// One row, or one for each item of a JSON array or NDJSON, because batch sizes can vary.
    pub rows: Vec<Row>,
    pub events: BTreeSet<String>,
    pub idempotency_key: Option<String>,
    /// The URL without its signature and its ignored parameters.
    pub resource: String,
    /// A hash of the resource and the decoded body. The API sees ignored fields, so they count.
    pub fingerprint: u64,
}

impl Content {
    /// `None` if its rows would have more than [`MAX_VALUES`] values.
    pub(crate) fn of(request: &Request<Bytes>, endpoint: &Endpoint) -> Option<Self> {
        let url = request.uri().to_string();
        let (base_url, query_text) = url.split_once('?').unwrap_or((url.as_str(), ""));
        let query = Query::parse(query_text);
        let identifying =
            query.text_of(|name| !endpoint.ignores_parameter(&format!("query.{name}")));
        let resource = format!("{base_url}?{identifying}");
        let body = Body::of(request)?;
        let mut rows = to_rows(request, &query, &body, endpoint)?;
        if rows.iter().all(|row| row.events.is_empty()) {
            add_header_events(request, endpoint, &mut rows);
        }
        let events = rows.iter().flat_map(|row| row.events.iter().cloned()).collect();
        let sent_body = body.document(&mut |_| {});
        let key_at = |location: &str| find_key(request, &query, &sent_body, location);
        let idempotency_key = match endpoint.spec.keys.as_slice() {
            [] => key_at(DEFAULT_KEY),
            locations => locations.iter().map(String::as_str).find_map(key_at),
        };
        let mut hasher = DefaultHasher::new();
        resource.hash(&mut hasher);
        sent_body.hash(&mut hasher);
        Some(Self { rows, events, idempotency_key, resource, fingerprint: hasher.finish() })
    }
}

fn to_rows(
    request: &Request<Bytes>,
    query: &Query<'_>,
    body: &Body,
    endpoint: &Endpoint,
) -> Option<Vec<Row>> {
    // Those that `from_fields` cannot find, because their ids are replaced or redacted first.
    let mut events = BTreeSet::new();
    let path = percent_decode_str(request.uri().path()).decode_utf8_lossy();
    let mut fields = vec![
        (String::from("method"), Value::from(request.method().as_str())),
        (String::from("path"), Value::from(endpoint.replace_generated_ids(&path, &mut events))),
    ];
    for (name, value) in query.fields() {
        let value = redacted(value.as_str().unwrap_or_default(), endpoint, &mut events);
        fields.push((format!("query.{name}"), value));
    }
    let unnamed = query.text_of(str::is_empty);
    fields.push((String::from("query"), redacted(&unnamed, endpoint, &mut events)));
    if query.is_signed {
        fields.push((format!("query.{SIGNED_FIELD}"), Value::Bool(true)));
    }
    let shown_body = body.document(&mut |document| conceal(document, endpoint, &mut events));
    let documents = match shown_body {
        Value::Array(items) if !items.is_empty() => items,
        document => vec![document],
    };
    let shared_values = fields.iter().filter(|(_, value)| !value.is_null()).count();
    let mut budget = MAX_VALUES.checked_sub(documents.len() * shared_values)?;
    let mut rows = Vec::new();
    for mut document in documents {
        let mut row_events = events.clone();
        for_each_leaf(&mut document, &mut |leaf| make_comparable(leaf, endpoint, &mut row_events));
        if !spend_leaves(&document, 0, &mut budget) {
            return None;
        }
        let body_field = (String::from("body"), document);
        let mut row = from_fields(&endpoint.check, fields.iter().cloned().chain([body_field]));
        row.events.extend(row_events);
        rows.push(row);
    }
    Some(rows)
}

fn for_each_leaf(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Null => {}
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_leaf(item, visit)),
        Value::Object(fields) => fields.values_mut().for_each(|field| for_each_leaf(field, visit)),
        leaf => visit(leaf),
    }
}

/// Replaces generated ids, and decodes JSON in Base64, as APIs for queues and streams take it.
fn make_comparable(leaf: &mut Value, endpoint: &Endpoint, events: &mut BTreeSet<String>) {
    let Some(text) = leaf.as_str() else { return };
    *leaf = match parse_base64_json(text) {
        Some(mut document) => {
            conceal(&mut document, endpoint, events);
            json!({"$base64": document})
        }
        None => Value::from(endpoint.replace_generated_ids(text, events)),
    };
}

fn parse_base64_json(text: &str) -> Option<Value> {
    let bytes = STANDARD.decode(text).ok()?;
    parse_json(str::from_utf8(&bytes).ok()?)
}

/// Times stay readable, because the comparison allows for the time between the runs.
fn conceal(document: &mut Value, endpoint: &Endpoint, events: &mut BTreeSet<String>) {
    for_each_leaf(document, &mut |leaf| {
        let text = leaf.as_str().map_or_else(|| leaf.to_string(), str::to_owned);
        if !is_near_time(&text) {
            *leaf = redacted(&text, endpoint, events);
        }
    });
}

/// A value that is equal for equal texts, but that shows only an event id or a generated key.
fn redacted(text: &str, endpoint: &Endpoint, events: &mut BTreeSet<String>) -> Value {
    match normalize(text, endpoint, events) {
        normalized if normalized.is_empty() => Value::Null,
        normalized if is_generated(&normalized) => Value::from(normalized),
        normalized => Value::from(keep_distinct(&normalized, "***")),
    }
}

/// Rewrites all ids so that they are the same in every unit, and collects their events.
fn normalize(text: &str, endpoint: &Endpoint, events: &mut BTreeSet<String>) -> String {
    let text = endpoint.replace_generated_ids(text, events);
    let Some(id_scope) = endpoint.check.generated.ids else { return text };
    let (normalized, mentioned_events) = id_scope.normalize(&text);
    events.extend(mentioned_events);
    normalized
}

/// The event id may be only in a header, such as the idempotency key.
fn add_header_events(request: &Request<Bytes>, endpoint: &Endpoint, rows: &mut [Row]) {
    let mut events = BTreeSet::new();
    for value in request.headers().values() {
        normalize(&lossy_string(value.as_bytes()), endpoint, &mut events);
    }
    let Some(event) = events.first() else { return };
    for row in rows {
        row.values.insert(EVENT_COLUMN.to_owned(), event.clone());
        row.events.clone_from(&events);
    }
}

/// An empty key is no key.
fn find_key(
    request: &Request<Bytes>,
    query: &Query<'_>,
    body: &Value,
    location: &str,
) -> Option<String> {
    let key = match location.strip_prefix(HEADER_PREFIX) {
        Some(name) => request.headers().get(name).map(|value| lossy_string(value.as_bytes())),
        None => find_field(body, location)
            .or_else(|| find_field(&Value::Object(query.fields()), location)),
    };
    key.filter(|key| !key.is_empty())
}

fn find_field(document: &Value, path: &str) -> Option<String> {
    let nested = path.split('.').try_fold(document, |parent, name| parent.get(name));
    match document.get(path).or(nested)? {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}
