//! Builds a request from its templates, the environment and the responses to set-up requests.

use std::collections::BTreeMap;

use super::error::ApiError;
use super::{Route, state_of, values_of};
use crate::evidence::event::Process;
use crate::evidence::secrets::{register_sample, resolve_references};
use crate::run::unit::context::UnitContext;
use crate::run::unit::workload;
use crate::servers::effects::http::client::Request;
use crate::suite::definition::request::is_framing_header;
use crate::suite::definition::template::COMMAND_PLACEHOLDERS;
use crate::wire::generated_ids::json_fields;

const SETUP_START: &str = "{setup:";

/// The JSON responses to set-up requests, in order. One for a single key has that key.
#[derive(Debug, Default)]
pub(super) struct SetupValues(Vec<(Option<String>, BTreeMap<String, String>)>);

impl SetupValues {
    pub(super) fn add(&mut self, key: Option<String>, response: &[u8]) {
        self.0.push((key, json_fields(response)));
    }

    /// Replaces each `{setup:FIELD}` from the latest response that has the field.
    fn fill(&self, template: &str, key: &str) -> Result<String, ApiError> {
        let mut text = String::new();
        let mut rest = template;
        while let Some((before, reference)) = rest.split_once(SETUP_START)
            && let Some((field, after)) = reference.split_once('}')
        {
            let for_key =
                self.0.iter().filter(|(own, _)| own.as_ref().is_none_or(|own| own == key));
            let value = for_key.rev().find_map(|(_, fields)| fields.get(field));
            let value = value.ok_or_else(|| ApiError::UnknownField(field.to_owned()))?;
            // It can be an access token.
            register_sample(field, value);
            text.extend([before, value.as_str()]);
            rest = after;
        }
        Ok(text + rest)
    }
}

/// The request that carries the n-th event.
pub(super) fn for_event(
    context: &UnitContext,
    route: Route<'_>,
    ordinal: u32,
    payload: Vec<u8>,
) -> Result<Request, ApiError> {
    let unit = &context.unit;
    let key = workload::key_of(unit, ordinal);
    let fill = |text: &str| {
        fill_references(context, &workload::fill_for_event(unit, &resolve(text)?, ordinal), &key)
    };
    let has_own_body = route.program.message.is_some() || !route.program.samples.is_empty();
    let body = match String::from_utf8(payload) {
        _ if !has_own_body && matches!(route.line.method, "GET" | "DELETE") => Vec::new(),
        Ok(text) => fill_references(context, &text, &key)?.into_bytes(),
        Err(binary) => binary.into_bytes(),
    };
    let mut request = with_default_headers(route, fill(route.line.target)?, body);
    let of_sample = workload::sample(unit, ordinal).into_iter().flat_map(|sample| &sample.headers);
    let of_sample = of_sample.filter(|(name, _)| !is_framing_header(name));
    for (name, value) in of_sample.chain(&route.program.request_headers) {
        request.headers.insert(name.to_lowercase(), fill(value)?);
    }
    Ok(request)
}

/// A set-up or start request to `process`. `number` gives it ids that no event and no other request
/// has.
pub(super) fn for_preparation(
    context: &UnitContext,
    route: Route<'_>,
    process: &Process,
    key: &str,
    number: usize,
) -> Result<Request, ApiError> {
    let id = format!("setup-{number}");
    let integer = number.to_string();
    let uuid = format!("00000000-0000-4000-8000-{number:012}");
    let command_values = values_of(context, process);
    let mut values = vec![("key", key), ("event", id.as_str()), ("uuid", uuid.as_str())];
    values.extend([("integer", integer.as_str()), ("amount", integer.as_str())]);
    for (name, value) in COMMAND_PLACEHOLDERS.into_iter().zip(&command_values) {
        values.push((name, value.as_str()));
    }
    let fill = |text: &str| {
        let text = workload::fill_with_time(&context.unit, &resolve(text)?, 0, &values);
        fill_references(context, &text, key)
    };
    let body = fill(route.line.body)?.into_bytes();
    let mut request = with_default_headers(route, fill(route.line.target)?, body);
    for (name, value) in &route.program.request_headers {
        let value = fill(value);
        // A login cannot have the header with the token that it returns.
        if !matches!(value, Err(ApiError::UnknownField(_))) {
            request.headers.insert(name.to_lowercase(), value?);
        }
    }
    Ok(request)
}

/// Replaces each `{http:NAME}` and `{setup:FIELD}`.
fn fill_references(context: &UnitContext, text: &str, key: &str) -> Result<String, ApiError> {
    let with_urls = context.progress().http.fill_urls(text);
    state_of(context).setup_values.fill(&with_urls, key)
}

fn resolve(text: &str) -> Result<String, ApiError> {
    resolve_references(text).map_err(ApiError::UnsetVariable)
}

fn with_default_headers(route: Route<'_>, target: String, body: Vec<u8>) -> Request {
    let line = route.line;
    let port = line.port.map(|port| format!(":{port}")).unwrap_or_default();
    // Tomcat and Django refuse a host name with an underscore.
    let host = if line.host.contains('_') { "localhost" } else { line.host };
    let mut headers = BTreeMap::from([
        (String::from("host"), format!("{host}{port}")),
        (String::from("accept"), String::from("*/*")),
    ]);
    if let Some(first) = body.trim_ascii_start().first() {
        let format = if b"{[\"".contains(first) { "json" } else { "x-www-form-urlencoded" };
        headers.insert(String::from("content-type"), format!("application/{format}"));
    }
    Request { method: line.method, target, headers, body }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_comes_from_the_latest_response_for_the_key() {
        let mut values = SetupValues::default();
        values.add(None, br#"{"id": 1, "shop": {"id": 2}}"#);
        values.add(Some(String::from("k-1")), br#"{"id": 3}"#);
        values.add(Some(String::from("k-2")), br#"{"id": 4}"#);
        let filled = values.fill(r#"{"a":{setup:id},"b":{setup:shop.id}}"#, "k-1");
        assert_eq!(filled.expect("known fields"), r#"{"a":3,"b":2}"#);
        assert!(matches!(values.fill("{setup:sku}", "k-1"), Err(ApiError::UnknownField(_))));
    }
}
