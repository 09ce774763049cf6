//! The options of `try` and `chaos` that replace the HTTP APIs of a service with recording
//! endpoints.

use std::path::Path;

use clap::Args;

use crate::names::user_file::{self, FileKind, ReadProblem};
use crate::suite::definition::endpoint::{EndpointSpec, RouteResponse};
use crate::suite::definition::program::ServiceSpec;

#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpOptionError {
    #[error("invalid {option}: start it with the endpoint's name and `=`")]
    MissingName { option: &'static str },
    #[error("unknown endpoint `{name}` in {option}: add `--http {name}`")]
    UnknownEndpoint { option: &'static str, name: String },
    #[error("unknown endpoint in `{{http:{name}}}`: add `--http {name}`")]
    UnknownPlaceholder { name: String },
    #[error("--http-forward names `{0}` twice: keep one")]
    DuplicateForward(String),
    #[error(
        "invalid --http-response: expected NAME=METHOD PATH STATUS [BODY], as in \
         `pay=POST /charges 201 {{}}`"
    )]
    InvalidResponse,
    #[error("cannot read the body `{}` of --http-response: {problem}", .path.escape_debug())]
    UnreadableBody { path: String, problem: ReadProblem },
    #[error(
        "cannot read the body `{}` of --http-response: no such file; write `@@` if the body \
         itself starts with `@`",
        .path.escape_debug()
    )]
    MissingBody { path: String },
}

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct HttpOptions {
    /// Start a recording HTTP endpoint at `{http:NAME}`, and compare its effects (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    http: Vec<String>,
    /// Respond to a route, as in `pay=POST /charges 201 {"id":"{id}"}` (repeatable). A body
    /// `@FILE` is read from that text file. Write `@@` for a leading `@`.
    #[arg(long, value_name = "NAME=ROUTE STATUS [BODY]")]
    http_response: Vec<String>,
    /// Forward an endpoint's other requests to your own mock server (repeatable).
    #[arg(long, value_name = "NAME=URL")]
    http_forward: Vec<String>,
    /// Take an endpoint's idempotency key from `header:NAME` or from a field such as `order.id`,
    /// instead of `Idempotency-Key` (repeatable).
    #[arg(long, value_name = "NAME=KEY")]
    http_key: Vec<String>,
    /// Treat a route as having no effect, as in `pay=POST /oauth/token` (repeatable).
    #[arg(long, value_name = "NAME=ROUTE")]
    http_read: Vec<String>,
    /// Count each request on a route as an effect, as in `sms=GET /send` (repeatable).
    #[arg(long, value_name = "NAME=ROUTE")]
    http_write: Vec<String>,
}

impl HttpOptions {
    /// `ServiceSpec::validation_error` checks the values.
    pub(super) fn endpoints(&self) -> Result<Vec<EndpointSpec>, HttpOptionError> {
        let named = |name: &String| EndpointSpec { name: name.clone(), ..EndpointSpec::default() };
        let mut endpoints: Vec<EndpointSpec> = self.http.iter().map(named).collect();
        for setting in &self.http_response {
            let (endpoint, response) = find_endpoint(&mut endpoints, "--http-response", setting)?;
            endpoint.responses.push(parse_response(&response)?);
        }
        for setting in &self.http_forward {
            let (endpoint, url) = find_endpoint(&mut endpoints, "--http-forward", setting)?;
            if endpoint.forward.replace(url).is_some() {
                return Err(HttpOptionError::DuplicateForward(endpoint.name.clone()));
            }
        }
        for setting in &self.http_key {
            let (endpoint, key) = find_endpoint(&mut endpoints, "--http-key", setting)?;
            endpoint.keys.push(key);
        }
        for setting in &self.http_read {
            let (endpoint, route) = find_endpoint(&mut endpoints, "--http-read", setting)?;
            endpoint.reads.push(route);
        }
        for setting in &self.http_write {
            let (endpoint, route) = find_endpoint(&mut endpoints, "--http-write", setting)?;
            endpoint.writes.push(route);
        }
        Ok(endpoints)
    }
}

/// Fails if a program has the placeholder of an endpoint that is not started.
pub(super) fn check_placeholders(
    service: &ServiceSpec,
    endpoints: &[EndpointSpec],
) -> Result<(), HttpOptionError> {
    match service.first_unknown_endpoint(endpoints) {
        Some(name) => Err(HttpOptionError::UnknownPlaceholder { name: name.to_owned() }),
        None => Ok(()),
    }
}

/// Splits `NAME=VALUE`. An error does not repeat the value, which can hold a credential.
fn find_endpoint<'a>(
    endpoints: &'a mut [EndpointSpec],
    option: &'static str,
    setting: &str,
) -> Result<(&'a mut EndpointSpec, String), HttpOptionError> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let parts = setting.split_once('=').filter(|(name, _)| name.chars().all(is_name_char));
    let (name, value) = parts.ok_or(HttpOptionError::MissingName { option })?;
    match endpoints.iter_mut().find(|endpoint| endpoint.name == name) {
        Some(endpoint) => Ok((endpoint, value.trim().to_owned())),
        None => Err(HttpOptionError::UnknownEndpoint { option, name: name.to_owned() }),
    }
}

fn parse_response(text: &str) -> Result<RouteResponse, HttpOptionError> {
    let mut words = text.splitn(4, ' ');
    let method = words.next().unwrap_or_default();
    let path = words.next().unwrap_or_default();
    let status = words.next().and_then(|word| word.parse().ok());
    let status = status.ok_or(HttpOptionError::InvalidResponse)?;
    let body = words.next().map(resolve_body).transpose()?;
    Ok(RouteResponse { route: format!("{method} {path}"), status, body })
}

fn resolve_body(text: &str) -> Result<String, HttpOptionError> {
    match text.trim_start().strip_prefix('@') {
        None => Ok(text.to_owned()),
        Some(literal) if literal.starts_with('@') => Ok(literal.to_owned()),
        Some(path) => read_body(path),
    }
}

fn read_body(path: &str) -> Result<String, HttpOptionError> {
    user_file::read_text(Path::new(path), FileKind::RESPONSE_BODY).map_err(|error| {
        let path = path.to_owned();
        if error.problem.is_not_found() {
            HttpOptionError::MissingBody { path }
        } else {
            HttpOptionError::UnreadableBody { path, problem: error.problem }
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_responses(responses: &[&str]) -> Result<Vec<EndpointSpec>, HttpOptionError> {
        let options = HttpOptions {
            http: vec![String::from("mail"), String::from("pay")],
            http_response: responses.iter().copied().map(String::from).collect(),
            http_key: vec![String::from("pay=order.id")],
            ..HttpOptions::default()
        };
        options.endpoints()
    }

    #[test]
    fn each_setting_goes_to_its_endpoint() {
        let endpoints = with_responses(&[r#"pay=POST /charges 201 {"a": "b=c"}"#]);
        let response = json!({"route": "POST /charges", "status": 201, "body": r#"{"a": "b=c"}"#});
        let pay = json!({"name": "pay", "responses": [response], "keys": ["order.id"]});
        assert_eq!(json!(endpoints.expect("endpoints")), json!([{"name": "mail"}, pay]));
    }

    #[test]
    fn a_body_is_read_from_a_file_of_limited_size() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let body = format!("@{}", file.path().display());
        std::fs::write(&file, "{}\n").expect("written");
        assert_eq!(resolve_body(&body).expect("a body"), "{}\n");
        std::fs::write(&file, "a".repeat(17 << 10)).expect("written");
        assert!(resolve_body(&body).expect_err("too large").to_string().contains("16 KiB"));
        assert_eq!(resolve_body("@@a").expect("a body"), "@a");
    }

    #[test]
    fn a_mistake_names_its_option() {
        for (response, expected) in [
            ("POST /charges 200 a=b", "invalid --http-response: start it with"),
            ("pay=POST /charges 200 @gone.json", "`gone.json` of --http-response: no such file"),
            ("sms=POST /send 200", "add `--http sms`"),
            ("pay=POST /charges {}", "expected NAME=METHOD PATH STATUS"),
        ] {
            let error = with_responses(&[response]).expect_err("a mistake").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
