//! Serves the unit's proxies and HTTP endpoints on ports inside its Compose network.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use tokio::net::TcpListener;

use crate::containers::compose::network::Anchor;
use crate::containers::compose::stack::{Gateway, Replacement};
use crate::env::EnvError;
use crate::proxy::TcpProxy;
use crate::run::context::UnitContext;
use crate::run::triggers::http;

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
            let listener = listen(anchor, Ipv4Addr::UNSPECIFIED, *port).await?;
            match replacement {
                Replacement::Broker(_) => self.serve(&context.server.first_node().link, listener),
                Replacement::Database => self.serve(&context.database.first_node().link, listener),
                Replacement::Endpoint(name) => self.serve_endpoint(name, anchor, listener),
            }
        }
        Ok(())
    }

    /// Serves the same ports on the anchor's loopback as on the host's.
    pub(super) async fn open_loopback(
        &self,
        context: &UnitContext,
        anchor: &Anchor,
    ) -> Result<(), EnvError> {
        for server in [&context.server, &context.database] {
            for node in &server.nodes {
                let listener = listen(anchor, Ipv4Addr::LOCALHOST, node.link.port()).await?;
                self.serve(&node.link, listener);
            }
        }
        for endpoint in context.progress().http.endpoints() {
            let listener = listen(anchor, Ipv4Addr::LOCALHOST, endpoint.address.port()).await?;
            self.serve_endpoint(endpoint.name(), anchor, listener);
        }
        Ok(())
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(context) = self.context() {
            context.spawn(|_| task);
        }
    }

    /// Also closes the connections through the proxies.
    pub(super) fn close(&self) {
        self.proxies().clear();
    }

    fn serve(&self, proxy: &TcpProxy, listener: TcpListener) {
        self.proxies().push(proxy.serve_also(listener));
    }

    fn serve_endpoint(&self, name: &str, anchor: &Anchor, listener: TcpListener) {
        let Some(context) = self.context() else { return };
        let endpoints = context.progress().http.endpoints();
        if let Some(endpoint) = endpoints.iter().find(|endpoint| endpoint.name() == name) {
            let address = Some(anchor.namespace.address);
            context.spawn(|context| http::serve(context, Arc::clone(endpoint), listener, address));
        }
    }

    fn context(&self) -> Option<Arc<UnitContext>> {
        self.context.get()?.upgrade()
    }

    fn proxies(&self) -> MutexGuard<'_, Vec<TcpProxy>> {
        self.proxies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn listen(anchor: &Anchor, host: Ipv4Addr, port: u16) -> Result<TcpListener, EnvError> {
    let listener = anchor.namespace.listen(SocketAddr::from((host, port))).await;
    listener.map_err(|e| EnvError::new(format!("cannot listen on port {port} in a container"), e))
}
