//! Maps the nodes of a cluster to their ports on this machine, and routes admin requests. A broker
//! redirects to a container's name, which only the other containers can resolve.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use parking_lot::Mutex;
use reqwest::header::LOCATION;
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};

use crate::host::containers::spec::ServerAddresses;
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::servers::brokers::pulsar::admin::with_causes;

/// A request can pass the leader and then the owner. More redirects mean a change of owner.
const MAX_REDIRECTS: usize = 5;
/// Pulsar has no other code for a read of a topic that is moving to another broker.
const TOPIC_IS_MOVING: &str = "Can't find owner for topic";

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) host: String,
    /// The port of a broker's binary protocol, behind its proxy.
    pub(super) service_port: u16,
    /// The port of a broker's admin API, or the only port of another node.
    pub(super) observer_port: u16,
}

#[derive(Default)]
pub(in crate::servers::brokers::pulsar) struct Directory {
    entries: Mutex<BTreeMap<PulsarNode, Entry>>,
    /// The nodes that are ready. A request to a frozen broker would wait for its whole timeout.
    available: Mutex<BTreeSet<PulsarNode>>,
    /// The service port of an available broker, or else of the last one that was available.
    pub(super) balanced_port: Arc<AtomicU16>,
}

#[derive(Debug, thiserror::Error)]
pub(in crate::servers::brokers::pulsar) enum RouteError {
    #[error("no broker is available")]
    NoBroker,
    #[error("redirected to {0}, which is down")]
    OwnerIsDown(PulsarNode),
    #[error("no broker owns the topic yet")]
    NoOwner,
    #[error("412 {0}")]
    PreconditionFailed(String),
    #[error("`{0}` names no broker of the cluster")]
    UnknownBroker(String),
    #[error("{}", with_causes(.0))]
    Request(#[from] reqwest::Error),
}

impl RouteError {
    /// Whether a failover or a restart ends it.
    pub(in crate::servers::brokers::pulsar) fn is_transient(&self) -> bool {
        matches!(self, Self::NoBroker | Self::OwnerIsDown(_) | Self::NoOwner)
    }
}

impl Directory {
    pub(super) fn insert(&self, node: PulsarNode, host: String, addresses: &ServerAddresses) {
        let entry =
            Entry { host, service_port: addresses.behind_link, observer_port: addresses.observer };
        self.entries.lock().insert(node, entry);
    }

    pub(super) fn entries(&self) -> BTreeMap<PulsarNode, Entry> {
        self.entries.lock().clone()
    }

    pub(super) fn entry(&self, node: PulsarNode) -> Option<Entry> {
        self.entries.lock().get(&node).cloned()
    }

    pub(super) fn set_available(&self, node: PulsarNode, is_available: bool) {
        let mut available = self.available.lock();
        match is_available {
            true => available.insert(node),
            false => available.remove(&node),
        };
        if let Some(entry) = first_broker(&available).and_then(|broker| self.entry(broker)) {
            self.balanced_port.store(entry.service_port, Ordering::Relaxed);
        }
    }

    /// The broker whose host a URL names.
    pub(super) fn broker_at(&self, url: &str) -> Result<(PulsarNode, Url), RouteError> {
        let unknown = || RouteError::UnknownBroker(url.to_owned());
        let parsed = Url::parse(url).map_err(|_| unknown())?;
        let is_named = |node: &PulsarNode, entry: &Entry| {
            node.role == NodeRole::Broker && parsed.host_str() == Some(&entry.host)
        };
        let named = self.entries().into_iter().find(|(node, entry)| is_named(node, entry));
        let (broker, _) = named.ok_or_else(unknown)?;
        Ok((broker, parsed))
    }

    /// Sends a request to an available broker, and follows its redirects within the cluster.
    pub(in crate::servers::brokers::pulsar) async fn send(
        &self,
        builder: RequestBuilder,
    ) -> Result<Response, RouteError> {
        let (http, request) = builder.build_split();
        let mut request = request?;
        let available = self.available.lock().clone();
        let mut broker = first_broker(&available).ok_or(RouteError::NoBroker)?;
        for _ in 0..MAX_REDIRECTS {
            let entry = self.entry(broker).filter(|_| available.contains(&broker));
            let port = entry.ok_or(RouteError::OwnerIsDown(broker))?.observer_port;
            // Neither can fail: the URL has a host, and the body is a string.
            let _ = request.url_mut().set_port(Some(port));
            let Some(attempt) = request.try_clone() else { break };
            let response = http.execute(attempt).await?;
            let is_read = request.method() == Method::GET;
            if is_read && response.status() == StatusCode::PRECONDITION_FAILED {
                let reason = response.text().await?;
                if reason.contains(TOPIC_IS_MOVING) {
                    return Err(RouteError::NoOwner);
                }
                return Err(RouteError::PreconditionFailed(reason));
            }
            if response.status() != StatusCode::TEMPORARY_REDIRECT {
                return Ok(response);
            }
            let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
            let (next, url) = self.broker_at(location.unwrap_or_default())?;
            broker = next;
            request.url_mut().set_path(url.path());
            request.url_mut().set_query(url.query());
        }
        Err(RouteError::NoOwner)
    }
}

fn first_broker(nodes: &BTreeSet<PulsarNode>) -> Option<PulsarNode> {
    nodes.iter().copied().find(|node| node.role == NodeRole::Broker)
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    /// Adds a broker that redirects every request, or else returns the request's first line.
    fn add_broker(directory: &Directory, index: u32, redirect: Option<&'static str>) -> PulsarNode {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let observer = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let mut request = [0; 4096];
                let length = stream.read(&mut request).unwrap();
                let request = String::from_utf8_lossy(&request[..length]);
                let status = redirect.map_or_else(
                    || String::from("200 OK"),
                    |location| format!("307 Temporary Redirect\r\nLocation: {location}"),
                );
                let body = request.lines().next().unwrap();
                write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}").unwrap();
            }
        });
        let node = PulsarNode { role: NodeRole::Broker, index };
        let behind_link = 6650 + index as u16;
        let addresses = ServerAddresses { link: 0, behind_link, observer, member: None };
        directory.insert(node, node.slug(), &addresses);
        directory.set_available(node, true);
        node
    }

    async fn get(directory: &Directory) -> Result<String, RouteError> {
        let client = reqwest::Client::builder().no_proxy();
        let client = client.redirect(reqwest::redirect::Policy::none()).build().unwrap();
        Ok(directory.send(client.get("http://127.0.0.1:0/stats")).await?.text().await?)
    }

    #[tokio::test]
    async fn a_redirect_is_followed_to_the_port_of_an_available_broker() {
        let directory = Directory::default();
        let first =
            add_broker(&directory, 1, Some("http://broker-2:8080/stats?authoritative=true"));
        let owner = add_broker(&directory, 2, None);
        assert_eq!(get(&directory).await.unwrap(), "GET /stats?authoritative=true HTTP/1.1");
        directory.set_available(owner, false);
        assert!(matches!(get(&directory).await, Err(RouteError::OwnerIsDown(_))));
        directory.set_available(first, false);
        directory.set_available(owner, true);
        assert_eq!(get(&directory).await.unwrap(), "GET /stats HTTP/1.1");
    }

    #[test]
    fn new_clients_get_a_broker_that_is_available() {
        let directory = Directory::default();
        let balanced_port = || directory.balanced_port.load(Ordering::Relaxed);
        let first = add_broker(&directory, 1, None);
        add_broker(&directory, 2, None);
        assert_eq!(balanced_port(), 6651);
        directory.set_available(first, false);
        assert_eq!(balanced_port(), 6652);
    }

    #[tokio::test]
    async fn a_redirect_out_of_the_cluster_is_an_error() {
        let directory = Directory::default();
        add_broker(&directory, 1, Some("http://elsewhere.invalid/stats"));
        assert!(matches!(get(&directory).await, Err(RouteError::UnknownBroker(_))));
    }
}
