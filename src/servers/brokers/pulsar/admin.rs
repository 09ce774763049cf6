//! An HTTP client for Pulsar's admin REST API. Some endpoints create a cursor, which would retain
//! messages; callers use those only to create a unit's subscriptions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use reqwest::{Client, Method, Response, StatusCode, Url, redirect};
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;

use super::cluster::directory::Directory;
use super::external::ExternalCluster;
use super::message_cache::MessageCache;
use super::{POLL_INTERVAL, SETTLE_TIMEOUT};
use crate::host::wait::{self, PollOutcome};
use crate::names::BrokerKind;
use crate::servers::brokers::{AdminOutcome, BrokerError};

/// Shorter than the server's admin timeouts.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(9);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a topic may have no owning broker. Meanwhile the server may redirect (307) to itself.
const OWNER_TIMEOUT: Duration = Duration::from_secs(8);
const ADMIN_API: &str = "/admin/v2";
const MAX_SUMMARY_CHARS: usize = 200;

/// A client of `http://host:port/admin/v2`.
pub(super) struct AdminClient {
    base: Url,
    http: Client,
    /// Set for an existing cluster.
    pub(super) external_cluster: Option<ExternalCluster>,
    /// Set for a cluster that the runner has started.
    pub(super) directory: Option<Arc<Directory>>,
    /// The host port of a standalone broker's binary protocol.
    pub(super) service_port: Option<u16>,
    /// The topics that existed without partitions when they were last read.
    pub(super) unpartitioned_topics: Mutex<BTreeSet<String>>,
    pub(super) messages: MessageCache,
}

/// The status and body of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct AdminResponse {
    pub status: u16,
    pub text: String,
}

impl AdminResponse {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether the resource was created, or already existed (409).
    pub(crate) fn is_created_or_exists(&self) -> bool {
        self.is_success() || self.status == 409
    }

    /// One line for messages, such as `204` or `404 Topic … not found`.
    pub(crate) fn summary(&self) -> String {
        let reason = match serde_json::from_str::<ErrorBody>(&self.text) {
            Ok(body) => body.reason,
            Err(_) => self.text.clone(),
        };
        // The reason can be a stack trace, of which the beginning is enough.
        let line = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        let excerpt: String = line.chars().take(MAX_SUMMARY_CHARS).collect();
        format!("{} {excerpt}", self.status).trim_end().to_owned()
    }

    pub(crate) fn require_success(&self, operation: &str) -> Result<(), BrokerError> {
        if self.is_success() { Ok(()) } else { Err(broker_error(operation, &self.summary())) }
    }

    pub(crate) fn outcome(&self, operation: &str) -> AdminOutcome {
        AdminOutcome { text: format!("{operation}: {}", self.summary()), holds: self.is_success() }
    }
}

#[derive(serde::Deserialize)]
struct ErrorBody {
    reason: String,
}

impl AdminClient {
    /// `base` is `http://127.0.0.1:PORT`, without a path.
    pub(crate) fn new(base: &str) -> Result<Self, BrokerError> {
        let operation = "create an admin client";
        let url = Url::parse(base).map_err(|error| broker_error(operation, &error))?;
        if url.cannot_be_a_base() {
            let detail = format!("invalid base URL {base}: expected http://HOST:PORT");
            return Err(broker_error(operation, &detail));
        }
        let http = Client::builder()
            // The user's HTTP proxy cannot reach a server on this machine.
            .no_proxy()
            // A redirect names the container's port (8080), where the host may run anything.
            .redirect(redirect::Policy::none())
            // Drop idle connections long before the server does, or its close could race with a
            // request. Without a pool, thousands of closed connections would fill kernel tables.
            .pool_idle_timeout(IDLE_TIMEOUT)
            // Pulsar 3.0 puts property keys in header names, even keys that HTTP does not allow.
            .http1_ignore_invalid_headers_in_responses(true)
            .timeout(REQUEST_TIMEOUT)
            .connect_timeout(CONNECT_TIMEOUT)
            .build()
            .map_err(|error| broker_error(operation, &error))?;
        Ok(Self {
            base: url,
            http,
            external_cluster: None,
            directory: None,
            service_port: None,
            unpartitioned_topics: Mutex::default(),
            messages: MessageCache::default(),
        })
    }

    /// Each segment is escaped, so that no name can reach another path.
    fn url(&self, api: &str, path: &[&str], query: &[(&str, &str)]) -> Url {
        let mut url = self.base.clone();
        url.set_path(api);
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.extend(path);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    /// Sends a request, and repeats it while no available broker owns its topic.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &[&str],
        query: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<Response, BrokerError> {
        self.send_below(ADMIN_API, method, path, query, body).await
    }

    /// Like [`Self::send`], for the API at another path.
    pub(crate) async fn send_below(
        &self,
        api: &str,
        method: Method,
        path: &[&str],
        query: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<Response, BrokerError> {
        let operation = format!("{method} {}", path.join("/"));
        let url = self.url(api, path, query);
        let condition = format!("an owning broker for {operation}");
        wait::until(&condition, Instant::now() + OWNER_TIMEOUT, POLL_INTERVAL, || async {
            let mut request = self.http.request(method.clone(), url.clone());
            if let Some(body) = body {
                request = request.header("content-type", "application/json").body(body.to_owned());
            }
            if let Some(cluster) = &self.external_cluster {
                let result = cluster.send(request).await;
                return PollOutcome::Done(result.map_err(|error| broker_error(&operation, &error)));
            }
            if let Some(directory) = &self.directory {
                return match directory.send(request).await {
                    Err(error) if error.is_transient() => PollOutcome::NotYet(error.to_string()),
                    result => PollOutcome::Done(result.map_err(|e| broker_error(&operation, &e))),
                };
            }
            match request.send().await {
                Ok(response) if response.status() == StatusCode::TEMPORARY_REDIRECT => {
                    PollOutcome::NotYet(String::from("redirected: no broker owns the topic yet"))
                }
                Ok(response) => PollOutcome::Done(Ok(response)),
                Err(error) => {
                    PollOutcome::Done(Err(broker_error(&operation, &with_causes(&error))))
                }
            }
        })
        .await
        .map_err(|error| broker_error(&operation, &error))?
    }

    pub(crate) async fn request(
        &self,
        method: Method,
        path: &[&str],
        body: Option<&str>,
    ) -> Result<AdminResponse, BrokerError> {
        read_response(self.send(method, path, &[], body).await?).await
    }

    /// Creates a resource, unless it exists. A 5xx status is retried: deleting another namespace
    /// can close the connection over which the broker reads topic policies.
    pub(crate) async fn create(
        &self,
        operation: &str,
        path: &[&str],
        body: Option<&str>,
    ) -> Result<AdminResponse, BrokerError> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        // `host::wait::until` would cancel a slow request before its own timeout.
        let response = loop {
            let response = self.request(Method::PUT, path, body).await?;
            if response.status < 500 || Instant::now() >= deadline {
                break response;
            }
            wait::sleep_until(Instant::now() + POLL_INTERVAL).await;
        };
        if response.is_created_or_exists() {
            Ok(response)
        } else {
            Err(broker_error(operation, &response.summary()))
        }
    }

    /// Fetches and parses JSON. 404 gives `None`, and any other unsuccessful status is an error.
    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<Option<T>, BrokerError> {
        let operation = format!("GET {}", path.join("/"));
        let response = read_response(self.send(Method::GET, path, query, None).await?).await?;
        if response.status == 404 {
            return Ok(None);
        }
        response.require_success(&operation)?;
        serde_json::from_str(&response.text)
            .map(Some)
            .map_err(|error| broker_error(&operation, &error))
    }
}

pub(super) async fn read_response(response: Response) -> Result<AdminResponse, BrokerError> {
    let status = response.status().as_u16();
    let text = response
        .text()
        .await
        .map_err(|error| broker_error("read a response", &with_causes(&error)))?;
    Ok(AdminResponse { status, text })
}

/// reqwest's message omits the cause (refused, reset, timed out).
pub(super) fn with_causes(error: &reqwest::Error) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    text
}

pub(super) fn broker_error(
    operation: &str,
    detail: &(impl std::fmt::Display + ?Sized),
) -> BrokerError {
    let what = operation.to_owned();
    BrokerError { broker: BrokerKind::Pulsar, what, detail: detail.to_string() }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::super::admin_tests::Mock;
    use super::*;

    #[test]
    fn path_segments_and_queries_are_escaped() {
        let admin = AdminClient::new("http://127.0.0.1:1").unwrap();
        let url =
            admin.url(ADMIN_API, &["persistent", "a/../b", "c?d#e", "ü %"], &[("x", "1&y=2")]);
        assert_eq!(
            url.as_str(),
            "http://127.0.0.1:1/admin/v2/persistent/a%2F..%2Fb/c%3Fd%23e/%C3%BC%20%25?x=1%26y%3D2"
        );
    }

    #[test]
    fn an_invalid_base_url_is_rejected() {
        for base in ["", "127.0.0.1:8080", "mailto:x"] {
            assert!(AdminClient::new(base).is_err(), "{base:?}");
        }
    }

    #[tokio::test]
    async fn a_redirect_is_retried_instead_of_followed() {
        let elsewhere = TcpListener::bind("127.0.0.1:0").unwrap();
        elsewhere.set_nonblocking(true).unwrap();
        let location = format!("http://{}/", elsewhere.local_addr().unwrap());
        let moved = format!("307 Temporary Redirect\r\nLocation: {location}");
        let mock = Mock::with_responses(&[(&moved, ""), ("200 OK", "4.2.4")]);
        let admin = AdminClient::new(&mock.url()).unwrap();
        let reply = admin.request(Method::GET, &["brokers", "version"], None).await.unwrap();
        assert_eq!(reply, AdminResponse { status: 200, text: "4.2.4".to_owned() });
        assert!(elsewhere.accept().is_err(), "the redirect was followed");
    }

    #[tokio::test]
    async fn a_creation_is_retried_only_after_a_server_error() {
        let statuses = ["500 Server Error", "204 No Content", "403 Forbidden"];
        let mock = Mock::with_responses(&statuses.map(|status| (status, "")));
        let admin = AdminClient::new(&mock.url()).unwrap();
        let create = || admin.create("create a topic", &["orders"], None);
        assert_eq!(create().await.unwrap().status, 204);
        let error = create().await.map(drop).unwrap_err().to_string();
        assert!(error.contains("create a topic: 403"), "{error}");
    }

    #[test]
    fn a_summary_has_the_status_and_the_reason() {
        let reply = |status, text: &str| AdminResponse { status, text: text.to_owned() };
        assert_eq!(reply(204, "").summary(), "204");
        assert_eq!(
            reply(404, r#"{"reason":"Topic x not found"}"#).summary(),
            "404 Topic x not found"
        );
        assert_eq!(reply(500, "<html>\n\n oh").summary(), "500 <html> oh");
        assert!(reply(500, &"x".repeat(5000)).summary().len() < 210);
        assert!(reply(409, "").is_created_or_exists() && !reply(409, "").is_success());
        assert!(!reply(412, "").is_created_or_exists());
    }
}
