//! Turns a request into rows, and finds its events and its idempotency key.
//!
//! Headers are never stored. A query or a body without fields can hold a credential that no name
//! gives away, so those are compared by digest and never shown.

use std::collections::BTreeSet;
use std::io::Read;

use bytes::Bytes;
use flate2::read::GzDecoder;
use hyper::Request;
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use super::{Endpoint, MAX_BODY_BYTES};
use crate::effects::rows::from_fields;
use crate::evidence::event::table::{EVENT_COLUMN, Row};
use crate::evidence::secrets::{is_generated, keep_distinct};
use crate::suite::endpoint::HEADER_PREFIX;

/// Parameters and JSON fields are paths inside these.
pub(super) const COLUMNS: [&str; 5] = ["method", "path", "query", "body", EVENT_COLUMN];
const DEFAULT_KEY: &str = "header:idempotency-key";
const MAX_FIELD_NAME_BYTES: usize = 100;

#[derive(Debug)]
pub(super) struct Content {
    /// One row, or one for each item of a JSON array, because the size of a batch can vary.
    pub rows: Vec<Row>,
    pub events: BTreeSet<String>,
    pub idempotency_key: Option<String>,
}

impl Content {
    pub fn of(request: &Request<Bytes>, endpoint: &Endpoint) -> Self {
        let body = body_text(request);
        let mut rows = to_rows(request, &body, endpoint);
        if rows.iter().all(|row| row.events.is_empty()) {
            add_header_events(request, endpoint, &mut rows);
        }
        let events = rows.iter().flat_map(|row| row.events.iter().cloned()).collect();
        let idempotency_key = match endpoint.spec.keys.as_slice() {
            [] => find_key(request, &body, DEFAULT_KEY),
            locations => locations.iter().find_map(|location| find_key(request, &body, location)),
        };
        Self { rows, events, idempotency_key }
    }
}

fn to_rows(request: &Request<Bytes>, body: &str, endpoint: &Endpoint) -> Vec<Row> {
    // Those that `from_fields` cannot find, because their ids are replaced or redacted first.
    let mut events = BTreeSet::new();
    let path = percent_decode_str(request.uri().path()).decode_utf8_lossy();
    let mut fields = vec![
        (String::from("method"), Value::from(request.method().as_str())),
        (String::from("path"), Value::from(endpoint.replace_generated_ids(&path, &mut events))),
    ];
    let query = request.uri().query().unwrap_or_default();
    match parse_form(query) {
        Some(parameters) => {
            for (name, value) in parameters {
                let value = redacted(value.as_str().unwrap_or_default(), endpoint, &mut events);
                fields.push((format!("query.{name}"), value));
            }
        }
        None => fields.push((String::from("query"), redacted(query, endpoint, &mut events))),
    }
    let documents = match parse_body(request, body) {
        Some(Value::Array(items)) if !items.is_empty() => items,
        Some(document) => vec![document],
        None => vec![redacted(body, endpoint, &mut events)],
    };
    let mut rows = Vec::new();
    for mut document in documents {
        let mut row_events = events.clone();
        replace_generated_ids(&mut document, endpoint, &mut row_events);
        let body_field = (String::from("body"), document);
        let mut row = from_fields(&endpoint.check, fields.iter().cloned().chain([body_field]));
        row.events.extend(row_events);
        rows.push(row);
    }
    rows
}

fn replace_generated_ids(value: &mut Value, endpoint: &Endpoint, events: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => *text = endpoint.replace_generated_ids(text, events),
        Value::Array(items) => {
            items.iter_mut().for_each(|item| replace_generated_ids(item, endpoint, events));
        }
        Value::Object(fields) => {
            fields.values_mut().for_each(|field| replace_generated_ids(field, endpoint, events));
        }
        _ => {}
    }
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
    let Some(id_scope) = endpoint.check.ids else { return text };
    let (normalized, mentioned_events) = id_scope.normalize(&text);
    events.extend(mentioned_events);
    normalized
}

/// The event id may be only in a header, such as the idempotency key.
fn add_header_events(request: &Request<Bytes>, endpoint: &Endpoint, rows: &mut [Row]) {
    let mut events = BTreeSet::new();
    for value in request.headers().values() {
        normalize(&header_text(value), endpoint, &mut events);
    }
    let Some(event) = events.first() else { return };
    for row in rows {
        row.values.insert(EVENT_COLUMN.to_owned(), event.clone());
        row.events.clone_from(&events);
    }
}

fn header_text(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).into_owned()
}

/// An empty key is no key.
fn find_key(request: &Request<Bytes>, body: &str, location: &str) -> Option<String> {
    let key = match location.strip_prefix(HEADER_PREFIX) {
        Some(name) => request.headers().get(name).map(header_text),
        None => {
            // A parameter without a value, as in `?async&id=7`, must not hide the others.
            let mut pairs: Vec<&str> =
                request.uri().query().unwrap_or_default().split('&').collect();
            pairs.retain(|pair| parse_form(pair).is_some());
            let query = parse_form(&pairs.join("&")).map(Value::Object);
            let mut documents = parse_body(request, body).into_iter().chain(query);
            documents.find_map(|document| find_field(&document, location))
        }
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

/// Binary data is escaped, so that its event ids can be found and no byte is lost.
fn body_text(request: &Request<Bytes>) -> String {
    let mut bytes = request.body().to_vec();
    if request.headers().get(CONTENT_ENCODING).is_some_and(|encoding| encoding == "gzip") {
        let mut decompressed = Vec::new();
        let mut decoder = GzDecoder::new(&request.body()[..]).take(MAX_BODY_BYTES as u64);
        if decoder.read_to_end(&mut decompressed).is_ok() {
            bytes = decompressed;
        }
    }
    String::from_utf8(bytes).unwrap_or_else(|error| error.as_bytes().escape_ascii().to_string())
}

/// The fields of a JSON or form body. Some clients label every body as a form, so JSON comes first.
fn parse_body(request: &Request<Bytes>, body: &str) -> Option<Value> {
    let json = serde_json::from_str::<Value>(body).ok();
    if let Some(document @ (Value::Object(_) | Value::Array(_))) = json {
        return Some(document);
    }
    let content_type = request.headers().get(CONTENT_TYPE).map(header_text)?;
    if !content_type.starts_with("application/x-www-form-urlencoded") {
        return None;
    }
    parse_form(body).map(Value::Object)
}

/// `None` unless the text has only `name=value` pairs. Names are shown, so they must be plain.
fn parse_form(text: &str) -> Option<Map<String, Value>> {
    let decode = |part: &str| {
        let with_spaces = part.replace('+', " ");
        percent_decode_str(&with_spaces).decode_utf8_lossy().into_owned()
    };
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "_-.[]$".contains(c);
    let mut fields = Map::new();
    for pair in text.split('&') {
        let (name, value) = pair.split_once('=').filter(|(_, value)| !value.starts_with('='))?;
        let name = decode(name);
        if name.len() > MAX_FIELD_NAME_BYTES || !name.chars().all(is_name_char) {
            return None;
        }
        let value = match fields.get(&name).and_then(Value::as_str) {
            Some(earlier) => format!("{earlier},{}", decode(value)),
            None => decode(value),
        };
        fields.insert(name, Value::from(value));
    }
    Some(fields)
}
