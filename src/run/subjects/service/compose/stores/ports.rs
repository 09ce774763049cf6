//! Listens on the same ports as a dependency. A Compose file need not declare them, and a client
//! may wait for a port, so each is opened only when the dependency has opened it.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::server::ProxiedServer;
use crate::containers::compose::network::Anchor;
use crate::env::EnvError;
use crate::names::Cause;
use crate::process::sockets::SocketOwner;
use crate::proxy::incoming::Incoming;
use crate::proxy::serve_each;
use crate::run::context::abort;
use crate::run::subjects::service::compose::clients;
use crate::wait::{self, PollOutcome};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// One socket can open as another closes, so an unchanged count is trusted only for this long.
const MAX_LISTING_AGE: Duration = Duration::from_secs(3);
const START_POLL_INTERVAL: Duration = Duration::from_millis(200);
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// MySQL first creates its data directory.
const KNOWN_STORE_START_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
pub(super) enum Origin {
    Host,
    Network,
}

/// Many images first run their server on the loopback only, which can pass for being ready.
pub(super) async fn wait_for_first(server: &ProxiedServer) {
    if !server.project.is_standalone_server(server.service()) {
        return;
    }
    let is_known = server.protocol_of_image().is_some();
    let deadline =
        Instant::now() + if is_known { KNOWN_STORE_START_TIMEOUT } else { START_TIMEOUT };
    let dependency = &server.dependency;
    // As under Compose, the service starts anyway. A crash of the server is reported later.
    let _ = wait::until("a server to listen", deadline, START_POLL_INTERVAL, || async {
        let is_listening = !dependency.anchor.reachable_ports().is_empty();
        PollOutcome::when(is_listening || !dependency.is_running().await, String::new)
    })
    .await;
}

pub(super) struct PortMirror {
    server: Arc<ProxiedServer>,
    anchor: Arc<Anchor>,
    ports: BTreeSet<u16>,
    listeners: JoinSet<()>,
}

impl PortMirror {
    pub(super) fn new(server: Arc<ProxiedServer>, anchor: Arc<Anchor>) -> Self {
        Self { server, anchor, ports: BTreeSet::new(), listeners: JoinSet::new() }
    }

    pub(super) async fn open_new_ports(&mut self) -> Result<(), EnvError> {
        let new_ports = &self.server.dependency.anchor.reachable_ports() - &self.ports;
        for port in new_ports {
            let bound = self.anchor.listen(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))).await;
            let listener = bound.map_err(|error| {
                EnvError::new(format!("cannot proxy {}:{port}", self.server.name()), error)
            })?;
            let server = Arc::clone(&self.server);
            self.listeners.spawn(serve(server, listener.into(), port, Origin::Network));
            self.ports.insert(port);
        }
        Ok(())
    }

    /// Runs until it is cancelled. Most ports open early, so it polls less and less often.
    pub(super) async fn follow(mut self) {
        let started = Instant::now();
        let mut listed_at = started;
        let mut listed_count = None;
        loop {
            let interval = (started.elapsed() / 10).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
            wait::sleep_until(Instant::now() + interval).await;
            let count = Some(self.server.dependency.anchor.count_sockets());
            if count == listed_count && listed_at.elapsed() < MAX_LISTING_AGE {
                continue;
            }
            listed_at = Instant::now();
            listed_count = count;
            if let Err(error) = self.open_new_ports().await {
                if let Some(context) = self.server.context.upgrade() {
                    abort(&context, Cause::Environment, &error.what, error.detail);
                }
                return;
            }
        }
    }
}

pub(super) async fn serve(
    server: Arc<ProxiedServer>,
    incoming: Incoming,
    port: u16,
    origin: Origin,
) {
    let forward = move |client: TcpStream, address: SocketAddr| {
        let context = server.context.upgrade()?;
        let owner = match origin {
            Origin::Host => SocketOwner::of_peer(&client),
            Origin::Network => clients::identify(&context, address.ip())
                .map(|process| SocketOwner::tagged(format!("{}/{process}", context.mark))),
        };
        let server = Arc::clone(&server);
        Some(async move {
            if let Err(error) = server.proxy.serve(client, owner, server.as_ref(), port).await {
                tracing::debug!(%error, "a connection to a Compose service closed");
            }
        })
    };
    serve_each(incoming, forward).await;
}
