//! A link: the runner's own TCP proxy, the only address of a server that workers ever learn.
//! Connections of workers come in; they go on, byte for byte, to the server behind it.
//! It must never change, drop or reorder a byte unless a unit wants it, and then only its own.

mod action;
mod carry;
mod lane;
mod tape;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub use self::action::{Does, Strike};
use self::carry::CHUNK;
use self::lane::Line;
pub use self::lane::{Condition, Lane, Owner, Pace, Whose};
pub use self::tape::WIRE;
use super::EnvError;
use super::sockets::Holder;
use crate::names::ServerKind;
use crate::wait;

/// Until the next try after a connection that could not be accepted.
const AFTER_REFUSAL: Duration = Duration::from_millis(100);

/// A listener bound before its server starts, because the server advertises its address.
#[derive(Debug)]
pub struct BoundLink {
    listener: TcpListener,
    port: u16,
}

/// A link that passes connections on, until it is dropped.
#[derive(Debug)]
pub struct Link {
    port: u16,
    shared: Arc<Shared>,
    task: tokio::task::JoinHandle<()>,
}

#[derive(Debug)]
struct Shared {
    port: u16,
    server: ServerKind,
    /// Where the server itself listens.
    behind: SocketAddr,
    connections: AtomicU64,
    /// Units that want a say in their own connections.
    lanes: Mutex<Vec<Weak<Lane>>>,
}

impl BoundLink {
    /// Binds a listener on 127.0.0.1 at this port; 0 lets the kernel choose a free one.
    ///
    /// # Errors
    /// When it cannot be bound.
    pub async fn bind(port: u16) -> Result<Self, EnvError> {
        let what = format!("cannot bind the proxy to 127.0.0.1:{port}");
        let error = |e: std::io::Error| EnvError::new(&what, e);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(error)?;
        let port = listener.local_addr().map_err(error)?.port();
        Ok(Self { listener, port })
    }

    #[cfg(feature = "servers")]
    pub(crate) fn from_listener(listener: TcpListener) -> std::io::Result<Self> {
        Ok(Self { port: listener.local_addr()?.port(), listener })
    }

    /// The port that the server has to advertise.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Starts to pass connections on to the server on 127.0.0.1 at `behind`.
    pub fn open(self, server: ServerKind, behind: u16) -> Link {
        let shared = Arc::new(Shared {
            port: self.port,
            server,
            behind: SocketAddr::from((Ipv4Addr::LOCALHOST, behind)),
            connections: AtomicU64::new(0),
            lanes: Mutex::default(),
        });
        let task = tokio::spawn(accept(self.listener, Arc::clone(&shared)));
        Link { port: self.port, shared, task }
    }
}

impl Link {
    /// Where workers connect.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Accepts the same connections on another port too.
    #[cfg(feature = "servers")]
    pub(crate) async fn alias(&self, port: u16) -> Result<Self, EnvError> {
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
        let task = tokio::spawn(accept(listener, Arc::clone(&self.shared)));
        Ok(Self { port, shared: Arc::clone(&self.shared), task })
    }

    /// Returns once the port is free.
    #[cfg(feature = "servers")]
    pub(crate) async fn close(mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
    }

    /// Connections accepted so far.
    pub fn connections(&self) -> u64 {
        self.shared.connections.load(Ordering::Relaxed)
    }

    /// Gives a unit a say in the connections that its workers open from now on, as long as it
    /// keeps the lane. All others stay untouched.
    pub fn lane(&self, owner: Box<dyn Owner>) -> Arc<Lane> {
        let lane = Arc::new(Lane::new(self.shared.server, owner));
        self.admit(&lane);
        lane
    }

    /// The same for a lane that a link to another broker of the cluster has given.
    pub fn admit(&self, lane: &Arc<Lane>) {
        let mut lanes = self.shared.lanes.lock().unwrap_or_else(PoisonError::into_inner);
        lanes.retain(|lane| lane.strong_count() > 0);
        lanes.push(Arc::downgrade(lane));
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    /// The unit's side of a new connection, if one of its workers has opened it.
    fn line_of(&self, worker: &TcpStream) -> Option<Line> {
        let lanes = self.lanes.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let lanes: Vec<Arc<Lane>> = lanes.iter().filter_map(Weak::upgrade).collect();
        let peer = worker.peer_addr().ok().filter(|_| !lanes.is_empty())?;
        let holder = Holder::at(peer, worker.local_addr().ok()?)?;
        lanes.iter().find_map(|lane| lane.line(&holder))
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((worker, _)) => {
                    let number = shared.connections.fetch_add(1, Ordering::Relaxed);
                    connections.spawn(pass(worker, Arc::clone(&shared), number));
                }
                Err(error) => {
                    tracing::warn!(%error, "the proxy could not accept a connection");
                    // What is lacking now will be lacking in a moment, too.
                    wait::late(Instant::now() + AFTER_REFUSAL).await;
                }
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn pass(mut worker: TcpStream, shared: Arc<Shared>, number: u64) {
    let line = shared.line_of(&worker);
    if let Some(line) = &line
        && line.is_refused()
    {
        line.refuse(worker);
        return;
    }
    // A server that is not there must look to the worker as it does without a link: closed.
    let Ok(mut server) = TcpStream::connect(shared.behind).await else { return };
    let _ = (worker.set_nodelay(true), server.set_nodelay(true));
    let tape = tape::Tape::of(shared.server, shared.port, number);
    let outcome = match (line, tape) {
        (None, None) => {
            let copied = copy_bidirectional_with_sizes(&mut worker, &mut server, CHUNK, CHUNK);
            copied.await.map(|_| ())
        }
        (line, tape) => carry::both(worker, server, line, tape).await,
    };
    if let Err(error) = outcome {
        tracing::debug!(%error, "a proxied connection closed");
    }
}

#[cfg(all(test, feature = "servers"))]
mod tests;
