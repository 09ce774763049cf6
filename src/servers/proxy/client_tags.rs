//! Tells a gateway behind the proxy which process each of its connections comes from.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::net::TcpStream;

/// The proxy's and the gateway's address of a connection between them.
pub(crate) type Endpoints = (SocketAddr, SocketAddr);

#[derive(Debug, Default)]
pub(crate) struct ClientTags {
    /// Only a gateway that confines its clients takes their tags.
    is_enabled: AtomicBool,
    tags: Mutex<HashMap<Endpoints, Option<String>>>,
}

impl ClientTags {
    pub(crate) fn enable(&self) {
        self.is_enabled.store(true, Ordering::SeqCst);
    }

    /// The proxy calls it before it forwards the first byte.
    pub(crate) fn record(&self, upstream: &TcpStream, tag: Option<String>) {
        if self.is_enabled.load(Ordering::SeqCst)
            && let Ok(proxy) = upstream.local_addr()
            && let Ok(gateway) = upstream.peer_addr()
        {
            self.tags.lock().insert((proxy, gateway), tag);
        }
    }

    /// The gateway calls it once it has read a byte. `None` if the client has no tag.
    pub(crate) fn take(&self, endpoints: Endpoints) -> Option<String> {
        self.tags.lock().remove(&endpoints).flatten()
    }
}
