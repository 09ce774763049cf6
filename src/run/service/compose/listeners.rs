//! Serves the unit's proxies and HTTP endpoints on ports inside its Compose network, and on the
//! project's published ports.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;

use super::clients::{self, container_address};
use crate::checks::spec::cut::ServerRole;
use crate::host::containers::compose::network::Anchor;
use crate::host::containers::compose::stack::{Gateway, Replacement};
use crate::host::env::EnvError;
use crate::host::process::sockets::SocketOwner;
use crate::run::faults::triggers::http;
use crate::run::unit::context::UnitContext;
use crate::servers::proxy::TcpProxy;
use crate::servers::proxy::incoming::{Client, Incoming};

#[derive(Default)]
pub(super) struct Listeners {
    /// For background tasks, which end with the unit.
    context: OnceLock<Weak<UnitContext>>,
    proxies: Mutex<Vec<TcpProxy>>,
}

impl Listeners {
    pub(super) fn set_context(&self, context: &Arc<UnitContext>) {
        let _ = self.context.set(Arc::downgrade(context));
    }

    /// Serves the ports of the services that the gateway replaces.
    pub(super) async fn open_gateway(
        &self,
        context: &UnitContext,
        anchor: &Anchor,
        gateway: &Gateway,
    ) -> Result<(), EnvError> {
        for (port, replacement) in &gateway.ports {
            let incoming = listen(anchor, Ipv4Addr::UNSPECIFIED, *port).await?;
            self.serve(context, replacement, incoming, Some(anchor.address));
        }
        Ok(())
    }

    /// Serves the same ports on the anchor's loopback as on the host's.
    pub(super) async fn open_loopback(
        &self,
        context: &UnitContext,
        anchor: &Anchor,
    ) -> Result<(), EnvError> {
        for (role, server) in
            [(ServerRole::Broker, &context.server), (ServerRole::Database, &context.database)]
        {
            for node in &server.nodes {
                let incoming = listen(anchor, Ipv4Addr::LOCALHOST, node.link.port()).await?;
                self.serve_proxy(role, &node.link, incoming, Some(anchor.address));
            }
        }
        for endpoint in context.progress().http.endpoints() {
            let incoming = listen(anchor, Ipv4Addr::LOCALHOST, endpoint.address.port()).await?;
            self.serve_endpoint(endpoint.name(), incoming, Some(anchor.address));
        }
        Ok(())
    }

    /// `anchor` is the address of the anchor where the connections arrive, or `None` for the host.
    pub(super) fn serve(
        &self,
        context: &UnitContext,
        replacement: &Replacement,
        incoming: Incoming,
        anchor: Option<IpAddr>,
    ) {
        let (role, server) = match replacement {
            Replacement::Broker(_) => (ServerRole::Broker, &context.server),
            Replacement::Database => (ServerRole::Database, &context.database),
            Replacement::Endpoint(name) => return self.serve_endpoint(name, incoming, anchor),
        };
        self.serve_proxy(role, server.entry_proxy(), incoming, anchor);
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(context) = self.context() {
            context.spawn(|_| task);
        }
    }

    /// Stops the proxies, and closes the connections through them.
    pub(super) fn close(&self) {
        self.proxies.lock().clear();
    }

    fn serve_proxy(
        &self,
        server: ServerRole,
        proxy: &TcpProxy,
        incoming: Incoming,
        anchor: Option<IpAddr>,
    ) {
        let context = self.weak_context();
        let identify = move |peer: SocketAddr| {
            let Some(anchor) = anchor else { return Some(Client::Local) };
            let context = context.upgrade()?;
            Some(match clients::identify(&context, container_address(peer, anchor)) {
                Some(process) => {
                    Client::Container(SocketOwner::tagged(format!("{}/{process}", context.tag)))
                }
                None => Client::Dependency(Arc::clone(context.proxies()?.connections_to(server))),
            })
        };
        self.proxies.lock().push(proxy.serve_also(incoming, identify));
    }

    fn serve_endpoint(&self, name: &str, incoming: Incoming, anchor: Option<IpAddr>) {
        let Some(context) = self.context() else { return };
        let endpoints = context.progress().http.endpoints();
        if let Some(endpoint) = endpoints.iter().find(|endpoint| endpoint.name() == name) {
            context.spawn(|context| http::serve(context, Arc::clone(endpoint), incoming, anchor));
        }
    }

    pub(super) fn weak_context(&self) -> Weak<UnitContext> {
        self.context.get().cloned().unwrap_or_default()
    }

    fn context(&self) -> Option<Arc<UnitContext>> {
        self.context.get()?.upgrade()
    }
}

async fn listen(anchor: &Anchor, host: Ipv4Addr, port: u16) -> Result<Incoming, EnvError> {
    let listener = anchor.listen(SocketAddr::from((host, port))).await.map(Incoming::from);
    listener.map_err(|e| EnvError::new(format!("cannot listen on port {port} in a container"), e))
}
