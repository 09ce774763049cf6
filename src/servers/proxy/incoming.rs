//! Where connections arrive, and what is known about their clients.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::UnboundedReceiver;

use super::UnitConnections;
use crate::host::process::sockets::SocketOwner;

pub(crate) enum Incoming {
    Listener(TcpListener),
    /// A unit's share of the connections to a port that several units use.
    Queue(UnboundedReceiver<TcpStream>),
}

pub(crate) enum Client {
    /// A process on the runner's network, which is found by its socket.
    Local,
    /// A process that is known by the address of its container.
    Container(SocketOwner),
    /// A container that the service of this unit depends on. It gets no faults.
    Dependency(Arc<UnitConnections>),
}

impl Client {
    pub(super) fn socket_owner(&self, accepted: &TcpStream) -> Option<SocketOwner> {
        match self {
            Self::Local => SocketOwner::of_peer(accepted),
            Self::Container(owner) => Some(owner.clone()),
            Self::Dependency(_) => None,
        }
    }
}

impl From<TcpListener> for Incoming {
    fn from(listener: TcpListener) -> Self {
        Self::Listener(listener)
    }
}

impl Incoming {
    /// Like [`TcpListener::accept`], this is safe to cancel.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let queue = match self {
            Self::Listener(listener) => return listener.accept().await,
            Self::Queue(queue) => queue,
        };
        while let Some(stream) = queue.recv().await {
            // A connection that was reset in the queue has no peer.
            if let Ok(address) = stream.peer_addr() {
                return Ok((stream, address));
            }
        }
        std::future::pending().await
    }
}
