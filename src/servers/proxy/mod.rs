//! The TCP proxy between workers and a server, where network and frame faults are injected.
//!
//! Workers get only proxy addresses. Units share a proxy, which forwards all bytes unchanged unless
//! a unit injects a fault into its own connections.

mod action;
pub(crate) mod adapter;
mod capture;
pub(crate) mod client_tags;
mod forwarding;
pub(crate) mod incoming;
mod late_delivery;
pub(crate) mod login;
#[cfg(feature = "servers")]
mod postgres_tls;
#[cfg(feature = "servers")]
pub(crate) mod store;
#[cfg(feature = "servers")]
pub(crate) mod tls;
#[cfg(feature = "servers")]
mod tls_choice;
pub(crate) mod transport;
mod unit_connections;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub(crate) use self::action::{FrameInjection, ProxyAction};
use self::capture::TrafficCapture;
use self::client_tags::ClientTags;
use self::forwarding::BUFFER_BYTES;
use self::incoming::{Client, Incoming};
use self::login::{LoginFilter, PendingLogin};
use self::unit_connections::ConnectionControl;
pub use self::unit_connections::ProxyHooks;
pub(crate) use self::unit_connections::{
    ConnectionScope, NetworkCondition, RateLimit, UnitConnections,
};
use crate::host::env::EnvError;
use crate::host::process::sockets::SocketOwner;
use crate::host::wait;
use crate::names::ServerKind;

const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A proxy's port. It is bound before the server starts, because the server advertises it.
#[derive(Debug)]
pub struct ProxyListener {
    listener: TcpListener,
    port: u16,
}

/// A running proxy in front of one server. Dropping it stops it.
#[derive(Debug)]
pub struct TcpProxy {
    port: u16,
    shared: Arc<ProxyState>,
    task: tokio::task::JoinHandle<()>,
}

#[derive(Debug)]
struct ProxyState {
    port: u16,
    server: ServerKind,
    server_port: Arc<AtomicU16>,
    connection_count: AtomicU64,
    units: Mutex<Vec<Weak<UnitConnections>>>,
    /// Set if the server is a gateway.
    client_tags: OnceLock<Arc<ClientTags>>,
}

impl ProxyListener {
    /// Binds this port on 127.0.0.1. With 0, the kernel chooses a free one.
    pub async fn bind(port: u16) -> Result<Self, EnvError> {
        let message = format!("cannot bind the proxy to 127.0.0.1:{port}");
        let error = |e: std::io::Error| EnvError::new(&message, e);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(error)?;
        Self::from_listener(listener).map_err(error)
    }

    pub(crate) fn from_listener(listener: TcpListener) -> std::io::Result<Self> {
        Ok(Self { port: listener.local_addr()?.port(), listener })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Starts forwarding connections to `server_port` on 127.0.0.1.
    pub fn start(self, server: ServerKind, server_port: u16) -> TcpProxy {
        self.start_following(server, Arc::new(AtomicU16::new(server_port)))
    }

    /// Like [`Self::start`], and forwards each connection to the port that is set when it arrives.
    pub(crate) fn start_following(
        self,
        server: ServerKind,
        server_port: Arc<AtomicU16>,
    ) -> TcpProxy {
        let shared = Arc::new(ProxyState {
            port: self.port,
            server,
            server_port,
            connection_count: AtomicU64::new(0),
            units: Mutex::default(),
            client_tags: OnceLock::new(),
        });
        let incoming = Incoming::from(self.listener);
        let task = tokio::spawn(accept_connections(incoming, Arc::clone(&shared), |_| {
            Some(Client::Local)
        }));
        TcpProxy { port: self.port, shared, task }
    }
}

impl TcpProxy {
    /// The port that workers connect to.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Opens a second port for the same server and units.
    pub(crate) async fn listen_also_on(&self, port: u16) -> Result<Self, EnvError> {
        // `localhost` can resolve to ::1 first, where another server would get the connections.
        let ipv6 = TcpListener::bind((std::net::Ipv6Addr::LOCALHOST, port)).await.map(drop);
        let bound = match ipv6 {
            Err(e) if e.kind() == std::io::ErrorKind::AddrInUse => Err(e),
            _ => TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await,
        };
        let listener = bound.map_err(|e| {
            let fix = format!("{e}; stop the server that uses this port");
            EnvError::new(format!("cannot listen on the fixed port {port}"), fix)
        })?;
        let mut proxy = self.serve_also(listener.into(), |_| Some(Client::Local));
        proxy.port = port;
        Ok(proxy)
    }

    /// Accepts connections for the same server and units from another source. `identify` gets the
    /// address of each client, which is disconnected if it returns `None`.
    pub(crate) fn serve_also(
        &self,
        incoming: Incoming,
        identify: impl Fn(SocketAddr) -> Option<Client> + Send + 'static,
    ) -> Self {
        let task = tokio::spawn(accept_connections(incoming, Arc::clone(&self.shared), identify));
        Self { port: self.port, shared: Arc::clone(&self.shared), task }
    }

    /// Returns once the port is free.
    pub(crate) async fn close(mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
    }

    /// Lets the server find out which process each connection comes from.
    pub(crate) fn record_tags_in(&self, client_tags: Arc<ClientTags>) {
        let _ = self.shared.client_tags.set(client_tags);
    }

    /// Lets a unit control the connections that its workers open from now on, for as long as it
    /// keeps the result.
    pub fn register_unit(&self, hooks: Box<dyn ProxyHooks>) -> Arc<UnitConnections> {
        let unit = Arc::new(UnitConnections::new(Some(self.shared.server), hooks));
        self.attach_unit(&unit);
        unit
    }

    /// Adds a unit that is registered with the proxy of another broker in the same cluster.
    pub(crate) fn attach_unit(&self, unit: &Arc<UnitConnections>) {
        let mut units = self.shared.units.lock();
        units.retain(|registered| registered.strong_count() > 0);
        units.push(Arc::downgrade(unit));
    }
}

impl Drop for TcpProxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl ProxyState {
    /// For a client that is not a worker, such as a migration.
    fn pending_login(&self, stream: &TcpStream, client: &Client) -> Option<PendingLogin> {
        let units = self.units.lock().clone();
        // The newest comes first, because the previous user of a private server may still exist.
        let mut units = Vec::from_iter(units.iter().rev().filter_map(Weak::upgrade));
        units.retain(|unit| unit.login_hook.get().is_some());
        if units.is_empty() {
            return None;
        }
        let tag = client.socket_owner(stream).and_then(|owner| owner.tag);
        let address = stream.peer_addr().ok().map(|peer| peer.ip());
        units.iter().find_map(|unit| unit.login_hook.get()?(None, tag.as_deref(), address))
    }

    /// Returns `None` unless the connection comes from a worker or a dependency of a unit.
    fn control_for(&self, worker: &TcpStream, client: &Client) -> Option<ConnectionControl> {
        let units = self.units.lock().clone();
        let units: Vec<Arc<UnitConnections>> = units.iter().filter_map(Weak::upgrade).collect();
        if units.is_empty() {
            return None;
        }
        if let Client::Dependency(unit) = client {
            return unit.control_for_dependency();
        }
        let socket_owner = client.socket_owner(worker)?;
        units.iter().find_map(|unit| unit.control_for(&socket_owner))
    }
}

async fn accept_connections(
    incoming: Incoming,
    shared: Arc<ProxyState>,
    identify: impl Fn(SocketAddr) -> Option<Client>,
) {
    let serve = move |worker, address| {
        let client = identify(address)?;
        let number = shared.connection_count.fetch_add(1, Ordering::Relaxed);
        Some(serve_connection(worker, client, Arc::clone(&shared), number))
    };
    serve_each(incoming, serve).await;
}

/// Runs a task for each connection, until this is cancelled. One without a task is closed.
pub(crate) async fn serve_each<F: Future<Output = ()> + Send + 'static>(
    mut incoming: Incoming,
    serve: impl Fn(TcpStream, SocketAddr) -> Option<F>,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = incoming.accept() => match accepted {
                Ok((worker, address)) => {
                    let Some(task) = serve(worker, address) else { continue };
                    connections.spawn(task);
                }
                Err(error) => {
                    tracing::warn!(%error, "the proxy could not accept a connection");
                    // A shortage, such as of file descriptors, would fail an immediate retry too.
                    wait::sleep_until(Instant::now() + ACCEPT_RETRY_DELAY).await;
                }
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn serve_connection(
    mut worker: TcpStream,
    client: Client,
    shared: Arc<ProxyState>,
    number: u64,
) {
    let control = shared.control_for(&worker, &client);
    if let Some(control) = &control
        && control.is_refused()
    {
        control.refuse(worker);
        return;
    }
    // A gateway logs in for its clients, so it serves only the processes of this run.
    let mut gateway_client = None;
    if let Some(client_tags) = shared.client_tags.get() {
        let Some(owner) = client.socket_owner(&worker).filter(SocketOwner::is_of_run) else {
            return;
        };
        gateway_client = Some((client_tags, owner.tag));
    }
    let server_address = (Ipv4Addr::LOCALHOST, shared.server_port.load(Ordering::Relaxed));
    // If the server is down, the worker must see a closed connection, as it would without a proxy.
    let Ok(mut server) = TcpStream::connect(server_address).await else { return };
    if let Some((client_tags, tag)) = gateway_client {
        client_tags.record(&server, tag);
    }
    let _ = worker.set_nodelay(true);
    let _ = server.set_nodelay(true);
    let capture = TrafficCapture::create_if_enabled(shared.server, shared.port, number);
    let login = match &control {
        Some(control) => control.pending_login(),
        None => shared.pending_login(&worker, &client),
    };
    let outcome = if control.is_none() && capture.is_none() && login.is_none() {
        copy_bidirectional_with_sizes(&mut worker, &mut server, BUFFER_BYTES, BUFFER_BYTES)
            .await
            .map(drop)
    } else {
        let parser = control.as_ref().and_then(ConnectionControl::server_parser);
        // Only a service's connection to PostgreSQL has a login to admit.
        #[cfg(feature = "servers")]
        let launch = login.as_ref().map(|login| Arc::clone(&login.launch));
        #[cfg(feature = "servers")]
        let worker: Box<dyn transport::Transport> = if let Some(launch) = &launch {
            let offered = Box::pin(postgres_tls::offer(worker, launch, control.as_ref())).await;
            let Ok(worker) = offered else { return };
            worker
        } else {
            Box::new(worker)
        };
        #[cfg(not(feature = "servers"))]
        let worker = Box::new(worker);
        let server = Box::new(server);
        let login = LoginFilter(login.map(|login| login.admit));
        forwarding::forward_connection(worker, server, control, parser, capture, login).await
    };
    if let Err(error) = outcome {
        tracing::debug!(%error, "a proxied connection closed");
    }
}

#[cfg(all(test, feature = "servers"))]
mod tests;
