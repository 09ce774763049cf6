//! Guesses the HTTP APIs and the schema registry of a service from the URLs in its variables.

use reqwest::Url;

use super::names::has_word;
use super::probes::is_store;
use super::{Draft, Subject};
use crate::host::containers::compose::kind::ServiceKind;
use crate::host::containers::compose::project::Service;
use crate::host::containers::compose::purpose::Purpose;

/// A URL in a variable with one of these in its name receives no business effect.
const OTHER_URL_WORDS: [&str; 20] = [
    "registry",
    "otel",
    "otlp",
    "sentry",
    "jaeger",
    "zipkin",
    "loki",
    "metric",
    "proxy",
    "pulsar",
    "eureka",
    "discovery",
    "config",
    "issuer",
    "jwk",
    "cor",
    "origin",
    "frontend",
    "redirect",
    "listen",
];
/// In a container, these hosts are the service's own address.
const OWN_HOSTS: [&str; 7] = ["*", "+", "0.0.0.0", "[::]", "localhost", "127.0.0.1", "[::1]"];
const URL_WORDS: [&str; 6] = ["url", "uri", "base", "endpoint", "host", "api"];
const MOCK_IMAGES: [&str; 4] = ["wiremock", "mockserver", "prism", "stripe-mock"];
/// A longer segment of a path may be a token, which must not be written to the repository.
const MAX_SEGMENT_BYTES: usize = 16;

fn http_variables<'a>(subject: &Subject<'a>) -> Vec<(&'a str, Url)> {
    let mut urls = Vec::new();
    for (name, value) in subject.variables() {
        let url = Url::parse(value).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        urls.extend(url.map(|url| (name, url)));
    }
    urls
}

/// Only a registry of the project, because ackproof writes to it.
pub(super) fn registry_url(subject: &Subject) -> Option<String> {
    let is_started = |service: &Service| service.kind() == ServiceKind::Other;
    for (name, url) in http_variables(subject) {
        let server = url.host_str().and_then(|host| subject.service_at(host));
        if has_word(name, &["registry"]) && server.is_some_and(is_started) {
            let origin = url.origin().ascii_serialization();
            return Some(format!("{origin}{}", url.path().trim_end_matches('/')));
        }
    }
    let registry = subject.dependencies().find(|service| is_registry(service))?;
    Some(format!("http://{}:8081", registry.name))
}

fn is_registry(service: &Service) -> bool {
    service.image_name().contains("schema-registry") || service.image_name() == "karapace"
}

pub(super) fn add_endpoints(draft: &mut Draft, subject: &Subject) {
    let mut names: Vec<String> = Vec::new();
    let mut overrides = Vec::new();
    let mut forwarded = Vec::new();
    for (variable, url) in http_variables(subject) {
        let server = url.host_str().and_then(|host| subject.service_at(host));
        let is_own_address = url.host_str().is_some_and(|host| OWN_HOSTS.contains(&host));
        let is_other_server = server.is_some_and(|server| !is_api(subject, server));
        if is_own_address || is_other_server || has_word(variable, &OTHER_URL_WORDS) {
            continue;
        }
        let name = endpoint_name(variable, server);
        let address = format!("{{http:{name}}}{}", harmless_path(&url));
        overrides.push((variable.to_owned(), vec![address]));
        if names.contains(&name) {
            continue;
        }
        if server.is_some_and(|server| is_mock(server) || server.build.is_some()) {
            forwarded.push((name.clone(), vec![url.origin().ascii_serialization()]));
        }
        names.push(name);
    }
    if names.is_empty() {
        return;
    }
    draft.guess("the service calls these APIs, so recording endpoints replace them");
    draft.comment("Each responds with 200 and a small JSON body, unless you set `http-response`.");
    draft.set("http", &names);
    draft.set_mapping("env", &overrides);
    if !forwarded.is_empty() {
        draft.guess("these services have the responses that it expects");
        draft.set_mapping("http-forward", &forwarded);
    }
}

fn is_api(subject: &Subject, server: &Service) -> bool {
    let is_itself = subject.service.is_some_and(|service| service.name == server.name);
    let is_application = subject.project.purpose(server) == Purpose::Application;
    is_mock(server) || is_application && !is_itself && !is_store(server)
}

fn is_mock(server: &Service) -> bool {
    MOCK_IMAGES.contains(&server.image_name())
}

/// An endpoint with the name of a Compose service replaces that service.
fn endpoint_name(variable: &str, server: Option<&Service>) -> String {
    if let Some(server) = server.filter(|server| !server.name.contains('.')) {
        return server.name.clone();
    }
    let lower_case = variable.to_ascii_lowercase();
    let mut name_words: Vec<&str> =
        lower_case.split(|c: char| !c.is_ascii_alphanumeric()).collect();
    name_words.retain(|word| !word.is_empty() && !URL_WORDS.contains(word));
    if name_words.is_empty() { String::from("api") } else { name_words.join("-") }
}

/// The path of a URL up to its first segment that may be a secret.
fn harmless_path(url: &Url) -> String {
    if url.path() == "/" {
        return String::new();
    }
    let is_word_char = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_.".contains(c);
    let is_word =
        |segment: &&str| segment.len() <= MAX_SEGMENT_BYTES && segment.chars().all(is_word_char);
    url.path().split('/').take_while(is_word).collect::<Vec<_>>().join("/")
}
