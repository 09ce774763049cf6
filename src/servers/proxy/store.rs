//! The proxy in front of one server of a Compose project. Such a server belongs to one unit, and
//! only a connection itself shows which protocol it has.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::TcpStream;

use super::capture::TrafficCapture;
use super::forwarding::forward_connection;
use super::login::LoginFilter;
use super::transport::OpenConnection;
use super::unit_connections::{ConnectionControl, ProxyHooks, StoreHook, UnitConnections};
use crate::host::process::sockets::SocketOwner;
use crate::wire::ConnectionParser;

/// The servers of all units have the same ports, so their captures are numbered together.
static CONNECTION_COUNT: AtomicU64 = AtomicU64::new(0);

#[async_trait]
pub(crate) trait Upstream: Sync {
    /// Connects a client to a port of the server. Also returns the name of their protocol.
    async fn open(
        &self,
        client: TcpStream,
        port: u16,
    ) -> io::Result<(&'static str, OpenConnection)>;
}

pub(crate) struct StoreProxy {
    pub connections: Arc<UnitConnections>,
    /// The parsers of the workers' connections.
    parsers: Mutex<Vec<Weak<Mutex<ConnectionParser>>>>,
}

impl StoreProxy {
    /// `on_frame` takes the place of the `hooks` that name a kind of server.
    pub(crate) fn new(hooks: Box<dyn ProxyHooks>, on_frame: StoreHook) -> Self {
        let mut connections = UnitConnections::new(None, hooks);
        connections.store_hook = Some(on_frame);
        Self { connections: Arc::new(connections), parsers: Mutex::default() }
    }

    /// The number of connections with an open transaction or an unanswered write.
    pub(crate) fn count_open_work(&self) -> u64 {
        let parsers = Vec::from_iter(self.parsers.lock().iter().filter_map(Weak::upgrade));
        parsers.into_iter().map(|parser| u64::from(parser.lock().has_open_work())).sum()
    }

    /// Forwards one connection. It gets faults only if its `owner` is a worker of the unit.
    pub(crate) async fn serve(
        &self,
        client: TcpStream,
        owner: Option<SocketOwner>,
        upstream: &impl Upstream,
        port: u16,
    ) -> io::Result<()> {
        let of_worker = owner.and_then(|owner| self.connections.control_for(&owner));
        let is_worker = of_worker.is_some();
        let control = of_worker.unwrap_or_else(ConnectionControl::without_faults);
        if control.is_refused() {
            control.refuse(client);
            return Ok(());
        }
        let (protocol, opened) = upstream.open(client, port).await?;
        let OpenConnection { client, server, dissector } = opened;
        let parser = Arc::new(Mutex::new(ConnectionParser::for_store(dissector)));
        if is_worker {
            let mut parsers = self.parsers.lock();
            parsers.retain(|other| other.strong_count() > 0);
            parsers.push(Arc::downgrade(&parser));
        }
        let number = CONNECTION_COUNT.fetch_add(1, Ordering::Relaxed);
        let capture = TrafficCapture::create_if_enabled(protocol, port, number);
        let login = LoginFilter::default();
        forward_connection(client, server, Some(control), Some(parser), capture, login).await
    }
}

#[cfg(test)]
mod tests;
