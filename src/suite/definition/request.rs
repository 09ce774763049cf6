//! The HTTP requests that the runner sends to a service: its events, and those that prepare it.

use std::fmt;

use super::program::ServiceSpec;

const METHODS: [&str; 5] = ["POST", "PUT", "PATCH", "DELETE", "GET"];
const LOOPBACK_HOSTS: [&str; 2] = ["localhost", "127.0.0.1"];
/// The client sets these to delimit the body.
const FRAMING_HEADERS: [&str; 3] = ["content-length", "transfer-encoding", "connection"];

/// `METHOD URL [BODY]`. A URL parser would escape its placeholders.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RequestLine<'a> {
    pub method: &'static str,
    pub host: &'a str,
    /// `None` for `{port}`, which differs between processes.
    pub port: Option<u16>,
    /// The path and the query.
    pub target: &'a str,
    pub body: &'a str,
}

/// None of these quotes a query, a header value or a body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("expected `METHOD URL` with one of {}", METHODS.join(", "))]
    Method,
    #[error("the URL must start with `http://`")]
    Scheme,
    #[error("the URL has a login: send it in an `Authorization` header")]
    Login,
    #[error("the URL's port must be a number from 1 to 65535, or `{{port}}`")]
    Port,
    #[error("`{host}` is not a service under test: expected {}", expected.join(" or "))]
    OtherHost { host: String, expected: Vec<String> },
    #[error("text follows the URL: the body of each request is its message")]
    Body,
    #[error("the URL has `{{port}}`, but the service does not: pass it in an argument or variable")]
    UnusedPort,
    #[error("a header's name is invalid, or its value has a control character")]
    Header,
    #[error("ackproof sets the header `{0}` itself: remove it")]
    FramingHeader(String),
}

fn split_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

impl<'a> RequestLine<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, RequestError> {
        let (written_method, rest) = split_word(text.trim());
        let method = METHODS.into_iter().find(|method| method.eq_ignore_ascii_case(written_method));
        let method = method.ok_or(RequestError::Method)?;
        let (url, body) = split_word(rest);
        let address = url.strip_prefix("http://").ok_or(RequestError::Scheme)?;
        let authority_end = address.find(['/', '?']).unwrap_or(address.len());
        let (authority, target) = address.split_at(authority_end);
        if authority.contains('@') {
            return Err(RequestError::Login);
        }
        let (host, port) = authority.rsplit_once(':').unwrap_or((authority, "80"));
        let port = match port.parse::<u16>() {
            Ok(number @ 1..) => Some(number),
            _ if port == "{port}" => None,
            _ => return Err(RequestError::Port),
        };
        Ok(Self { method, host, port, target, body })
    }

    pub(crate) fn path(&self) -> &'a str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Parses a request that may go only to one of these programs.
    pub(crate) fn to_one_of(
        text: &'a str,
        services: &[&ServiceSpec],
    ) -> Result<Self, RequestError> {
        let line = Self::parse(text)?;
        let Some(service) = services.iter().find(|service| service.has_host(line.host)) else {
            let mut expected =
                Vec::from_iter(services.iter().map(|one| format!("`{}`", one.host())));
            expected.dedup();
            return Err(RequestError::OtherHost { host: line.host.to_owned(), expected });
        };
        let mut settings = service.command.iter().chain(service.env.values());
        if line.port.is_none() && !settings.any(|text| text.contains("{port}")) {
            return Err(RequestError::UnusedPort);
        }
        Ok(line)
    }

    /// Parses the request that takes the events to this program.
    pub(crate) fn for_events(text: &'a str, api: &ServiceSpec) -> Result<Self, RequestError> {
        let line = Self::to_one_of(text, &[api])?;
        if line.body.is_empty() { Ok(line) } else { Err(RequestError::Body) }
    }
}

impl fmt::Display for RequestLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} /{}", self.method, self.path().trim_start_matches('/'))
    }
}

pub(crate) fn is_framing_header(name: &str) -> bool {
    FRAMING_HEADERS.iter().any(|framing| framing.eq_ignore_ascii_case(name))
}

pub(crate) fn check_header(name: &str, value: &str) -> Result<(), RequestError> {
    let is_token_char = |c: char| c.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(c);
    if name.is_empty() || !name.chars().all(is_token_char) || value.contains(char::is_control) {
        return Err(RequestError::Header);
    }
    if is_framing_header(name) { Err(RequestError::FramingHeader(name.to_owned())) } else { Ok(()) }
}

impl ServiceSpec {
    fn host(&self) -> &str {
        let compose = self.compose.as_ref().filter(|_| self.is_compose_service());
        compose.map_or(LOOPBACK_HOSTS[0], |compose| &compose.service)
    }

    /// Whether a URL with this host means this program. The name is never resolved.
    pub(crate) fn has_host(&self, host: &str) -> bool {
        self.host() == host || !self.is_compose_service() && LOOPBACK_HOSTS.contains(&host)
    }

    pub(crate) fn request_lines(&self) -> impl Iterator<Item = &String> {
        self.request.iter().chain(&self.start_requests).chain(&self.setup_requests)
    }

    pub(crate) fn request_lines_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.request.iter_mut().chain(&mut self.start_requests).chain(&mut self.setup_requests)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::suite::definition::program::tests::program;

    #[test]
    fn a_line_keeps_its_placeholders_and_is_shown_without_its_query_and_body() {
        let line = RequestLine::parse("put  http://api/carts/{key}?code=7 {\"a\": 1}\n");
        let line = line.expect("a request");
        assert_eq!((line.host, line.port), ("api", Some(80)));
        assert_eq!((line.target, line.body), ("/carts/{key}?code=7", "{\"a\": 1}"));
        assert_eq!(line.to_string(), "PUT /carts/{key}");
    }

    #[test]
    fn only_a_service_under_test_gets_requests() {
        let api = program(json!({"compose": {"files": ["compose.yaml"], "service": "api"}}));
        let command = program(json!({"command": ["serve", "{port}"]}));
        assert!(RequestLine::for_events("POST http://api:8000/orders", &api).is_ok());
        assert!(RequestLine::for_events("POST http://127.0.0.1:{port}", &command).is_ok());
        for (host, program) in
            [("localhost", &api), ("db", &api), ("{key}", &api), ("api", &command)]
        {
            let error = RequestLine::for_events(&format!("POST http://{host}/"), program).err();
            assert!(matches!(error, Some(RequestError::OtherHost { .. })), "{host}");
        }
        for (text, error) in [
            ("http://api/", RequestError::Method),
            ("POST https://api/", RequestError::Scheme),
            ("POST http://me:secret@api/", RequestError::Login),
            ("POST http://api:0/", RequestError::Port),
            ("POST http://api:{port}/", RequestError::UnusedPort),
            ("POST http://api/ {}", RequestError::Body),
        ] {
            assert_eq!(RequestLine::for_events(text, &api), Err(error));
        }
    }

    #[test]
    fn a_header_is_one_line_and_leaves_the_framing_alone() {
        assert_eq!(check_header("Idempotency-Key", "{event}"), Ok(()));
        for (name, value) in [("A B", "1"), ("", "1"), ("A", "1\n2"), ("Content-Length", "1")] {
            assert!(check_header(name, value).is_err(), "{name}");
        }
    }
}
