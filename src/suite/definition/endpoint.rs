//! The `http` key of a program: the recording endpoints that replace the APIs that it calls.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::program::ServiceSpec;
use super::vocabulary::is_id;

/// The ids of generated scenarios contain the name.
const MAX_NAME_LENGTH: usize = 30;
const PLACEHOLDER_START: &str = "{http:";
/// Marks an idempotency key that is in a header, and not in a field.
pub(crate) const HEADER_PREFIX: &str = "header:";

/// A recording HTTP endpoint, whose URL is the placeholder `{http:NAME}`. The `state` check
/// compares its effects as the table `http.NAME`.
///
/// A route is a method and a path, such as `POST /orders/*/refunds`. `*` matches one segment of the
/// path, and a final `**` matches the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HttpEndpoint")]
pub(crate) struct EndpointSpec {
    /// The name of the endpoint, unique within the scenario.
    pub(crate) name: String,
    /// The first entry whose route matches a request supplies its response.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) responses: Vec<RouteResponse>,
    /// The `http://` URL of a mock server that gets all other requests. Without it, they get status
    /// 200 and a small JSON body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) forward: Option<String>,
    /// Where the API expects an idempotency key: `header:NAME`, or a field of the body or query
    /// such as `order.id`. Defaults to `header:Idempotency-Key`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) keys: Vec<String>,
    /// Routes that have no effect, whatever their method.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) reads: Vec<String>,
    /// Routes on which every request is a new effect, as for a POST, whatever their method.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) writes: Vec<String>,
}

/// The response to the requests on one route.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HttpResponse")]
pub(crate) struct RouteResponse {
    /// A method and a path, such as `POST /charges`.
    pub(crate) route: String,
    /// The status code. A request has an effect only if it gets 2xx or 303.
    #[schemars(range(min = 200, max = 599))]
    pub(crate) status: u16,
    /// The body, in which `{id}` is a generated UUID, and `{http:NAME}` the URL of this endpoint.
    /// Defaults to no body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) body: Option<String>,
}

/// Whether a request is on a route. `path` has no query.
pub(crate) fn route_matches(route: &str, method: &str, path: &str) -> bool {
    let Some((route_method, pattern)) = route.split_once(' ') else { return false };
    if route_method != method {
        return false;
    }
    let mut segments = path.split('/').filter(|segment| !segment.is_empty());
    for expected in pattern.split('/').filter(|segment| !segment.is_empty()) {
        if expected == "**" {
            return true;
        }
        if !segments.next().is_some_and(|segment| expected == "*" || expected == segment) {
            return false;
        }
    }
    segments.next().is_none()
}

fn is_valid_route(route: &str) -> bool {
    let Some((method, pattern)) = route.split_once(' ') else { return false };
    let is_method = !method.is_empty() && method.chars().all(|c| c.is_ascii_uppercase());
    let is_segment = |segment: &str| segment == "*" || !segment.contains(['*', '?', '{', ' ']);
    let fixed_part = pattern.strip_suffix("/**").unwrap_or(pattern);
    is_method && pattern.starts_with('/') && fixed_part.split('/').all(is_segment)
}

fn is_valid_key(key: &str) -> bool {
    let is_header_char = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    match key.strip_prefix(HEADER_PREFIX) {
        Some(header) => !header.is_empty() && header.chars().all(is_header_char),
        None => !key.is_empty() && !key.contains([' ', ':']),
    }
}

/// A login or a query could hold a credential, which would be saved with the suite.
fn is_valid_mock_url(url: &str) -> bool {
    let Some(rest) = url.strip_prefix("http://") else { return false };
    let authority = rest.split('/').next().unwrap_or_default();
    let (host, port) = match authority.rsplit_once(':') {
        Some(parts) if !authority.ends_with(']') => parts,
        _ => (authority, "80"),
    };
    let is_url_char = |c: char| c.is_ascii_alphanumeric() || "-._~/:[]%".contains(c);
    !host.is_empty() && port.parse::<u16>().is_ok() && rest.chars().all(is_url_char)
}

impl EndpointSpec {
    fn validation_error(&self) -> Option<String> {
        let routes = self.responses.iter().map(|response| &response.route);
        let mut routes = routes.chain(&self.reads).chain(&self.writes);
        let mut statuses = self.responses.iter().map(|response| response.status);
        if !is_id(&self.name) || self.name.len() > MAX_NAME_LENGTH {
            return Some(format!(
                "invalid name: use up to {MAX_NAME_LENGTH} lower-case letters, digits, `-` and \
                 `_`, starting with a letter"
            ));
        }
        if let Some(route) = routes.find(|route| !is_valid_route(route)) {
            return Some(format!(
                "invalid route `{route}`: expected a method and a path without a query, such as \
                 `POST /orders/*/refunds` or `GET /**`"
            ));
        }
        if let Some(route) = self.reads.iter().find(|route| self.writes.contains(route)) {
            return Some(format!("the route `{route}` cannot be both a read and a write"));
        }
        if let Some(status) = statuses.find(|status| !(200..600).contains(status)) {
            return Some(format!("invalid status {status}: expected 200 to 599"));
        }
        if let Some(key) = self.keys.iter().find(|key| !is_valid_key(key)) {
            return Some(format!(
                "invalid idempotency key `{key}`: expected `header:NAME`, or a field such as \
                 `order.id`"
            ));
        }
        let own_url = url_placeholder(&self.name);
        let mut bodies = self.responses.iter().filter_map(|response| response.body.as_ref());
        if bodies.any(|body| body.replace(&own_url, "").contains(PLACEHOLDER_START)) {
            return Some(format!("a response can have only the URL of its endpoint, `{own_url}`"));
        }
        let has_invalid_url = self.forward.as_deref().is_some_and(|url| !is_valid_mock_url(url));
        has_invalid_url.then(|| {
            String::from(
                "invalid URL of the mock server: expected `http://HOST[:PORT][/PATH]`, without a \
                 login or a query",
            )
        })
    }
}

impl ServiceSpec {
    /// Describes the first invalid value of its endpoints.
    pub(super) fn endpoints_error(&self) -> Option<String> {
        self.http.iter().enumerate().find_map(|(index, endpoint)| {
            let name = &endpoint.name;
            if self.http[..index].iter().any(|earlier| earlier.name == *name) {
                return Some(format!("duplicate HTTP endpoint `{name}`"));
            }
            let problem = endpoint.validation_error()?;
            Some(format!("HTTP endpoint `{name}`: {problem}"))
        })
    }

    /// The name in the first `{http:NAME}` that is none of these endpoints.
    pub(crate) fn first_unknown_endpoint(&self, endpoints: &[EndpointSpec]) -> Option<&str> {
        let texts = self.process_texts().chain(self.store_commands().flatten());
        let request_body = self.message.iter().filter(|_| self.request.is_some());
        let texts = texts.chain(self.request_texts()).chain(request_body);
        let after_starts = texts.flat_map(|text| text.split(PLACEHOLDER_START).skip(1));
        let mut names = after_starts.filter_map(|rest| Some(rest.split_once('}')?.0));
        names.find(|name| endpoints.iter().all(|endpoint| endpoint.name != *name))
    }
}

/// The placeholder that stands for an endpoint's URL.
pub(crate) fn url_placeholder(name: &str) -> String {
    format!("{PLACEHOLDER_START}{name}}}")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_route_matches_by_method_and_segments() {
        for (route, path, expected) in [
            ("POST /charges", "/charges/", true),
            ("POST /charges", "/charges/7", false),
            ("PUT /charges", "/charges", false),
            ("POST /orders/*/refunds", "/orders/7/refunds", true),
            ("POST /orders/*", "/orders", false),
            ("POST /v1/**", "/v1/orders/7", true),
            ("POST /**", "/", true),
            ("POST /", "/charges", false),
        ] {
            assert!(is_valid_route(route), "{route}");
            assert_eq!(route_matches(route, "POST", path), expected, "{route}: {path}");
        }
    }

    fn error_of(endpoints: Value) -> Option<String> {
        let service: ServiceSpec =
            serde_json::from_value(json!({"http": endpoints})).expect("a program");
        service.endpoints_error()
    }

    #[test]
    fn each_invalid_value_is_named() {
        let valid = json!({"name": "a", "forward": "http://[::1]/v1", "keys": ["header:X-Id"]});
        assert_eq!(error_of(json!([valid])), None);
        let response = json!({"route": "GET /", "status": 99});
        let link = json!({"route": "GET /", "status": 200, "body": "{http:a} {http:b}"});
        for (endpoints, expected) in [
            (json!([{"name": "a", "responses": [link]}]), "only the URL of its endpoint"),
            (json!([{"name": "Mail"}]), "invalid name"),
            (json!([{"name": "a"}, {"name": "a"}]), "duplicate HTTP endpoint `a`"),
            (json!([{"name": "a", "reads": ["/token"]}]), "invalid route `/token`"),
            (json!([{"name": "a", "writes": ["GET /a/{id}"]}]), "invalid route"),
            (json!([{"name": "a", "responses": [response]}]), "invalid status 99"),
            (json!([{"name": "a", "keys": ["header:"]}]), "invalid idempotency key"),
            (json!([{"name": "a", "forward": "https://mock"}]), "invalid URL"),
            (json!([{"name": "a", "forward": "http://zoe:1@mock:80"}]), "invalid URL"),
        ] {
            let error = error_of(endpoints).expect(expected);
            assert!(error.contains(expected) && !error.contains("zoe"), "{error}");
        }
    }

    #[test]
    fn a_placeholder_needs_its_endpoint() {
        let service =
            json!({"command": ["{http:mail}/send,{http:pay}"], "http": [{"name": "mail"}]});
        let service: ServiceSpec = serde_json::from_value(service).expect("a program");
        assert_eq!(service.first_unknown_endpoint(&service.http), Some("pay"));
    }
}
