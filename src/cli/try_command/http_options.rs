//! The options of `try` and `chaos` that replace the HTTP APIs of a service with recording
//! endpoints.

use clap::Args;

use crate::suite::endpoint::{EndpointSpec, RouteResponse};
use crate::suite::program::ProgramSpec;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct HttpOptions {
    /// Start a recording HTTP endpoint at `{http:NAME}`, and compare its effects (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    http: Vec<String>,
    /// Respond to a route, as in `pay=POST /charges 201 {"id":"{id}"}` (repeatable).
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
    /// `ProgramSpec::validation_error` checks the values.
    pub(super) fn endpoints(&self) -> Result<Vec<EndpointSpec>, String> {
        let named = |name: &String| EndpointSpec { name: name.clone(), ..EndpointSpec::default() };
        let mut endpoints: Vec<EndpointSpec> = self.http.iter().map(named).collect();
        for setting in &self.http_response {
            let (endpoint, response) = find_endpoint(&mut endpoints, "--http-response", setting)?;
            endpoint.responses.push(parse_response(&response)?);
        }
        for setting in &self.http_forward {
            let (endpoint, url) = find_endpoint(&mut endpoints, "--http-forward", setting)?;
            if endpoint.forward.replace(url).is_some() {
                return Err(format!("--http-forward names `{}` twice: keep one", endpoint.name));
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
    program: &ProgramSpec,
    endpoints: &[EndpointSpec],
) -> Result<(), String> {
    match program.first_unknown_endpoint(endpoints) {
        Some(name) => Err(format!("unknown endpoint in `{{http:{name}}}`: add `--http {name}`")),
        None => Ok(()),
    }
}

/// Splits `NAME=VALUE`. An error does not repeat the value, which can hold a credential.
fn find_endpoint<'a>(
    endpoints: &'a mut [EndpointSpec],
    option: &str,
    setting: &str,
) -> Result<(&'a mut EndpointSpec, String), String> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let parts = setting.split_once('=').filter(|(name, _)| name.chars().all(is_name_char));
    let (name, value) = parts
        .ok_or_else(|| format!("invalid {option}: start it with the endpoint's name and `=`"))?;
    match endpoints.iter_mut().find(|endpoint| endpoint.name == name) {
        Some(endpoint) => Ok((endpoint, value.trim().to_owned())),
        None => Err(format!("unknown endpoint `{name}` in {option}: add `--http {name}`")),
    }
}

fn parse_response(text: &str) -> Result<RouteResponse, String> {
    let mut words = text.splitn(4, ' ');
    let method = words.next().unwrap_or_default();
    let path = words.next().unwrap_or_default();
    let status = words.next().and_then(|word| word.parse().ok()).ok_or(
        "invalid --http-response: expected NAME=METHOD PATH STATUS [BODY], as in \
         `pay=POST /charges 201 {}`",
    )?;
    let body = words.next().map(str::to_owned);
    Ok(RouteResponse { route: format!("{method} {path}"), status, body })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_responses(responses: &[&str]) -> Result<Vec<EndpointSpec>, String> {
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
    fn a_mistake_names_its_option() {
        for (response, expected) in [
            ("POST /charges 200 a=b", "invalid --http-response: start it with"),
            ("sms=POST /send 200", "add `--http sms`"),
            ("pay=POST /charges {}", "expected NAME=METHOD PATH STATUS"),
        ] {
            let error = with_responses(&[response]).expect_err("a mistake");
            assert!(error.contains(expected), "{error}");
        }
    }
}
