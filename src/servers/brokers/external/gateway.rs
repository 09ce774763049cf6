//! Gives each broker of a cluster a plaintext loopback port, and adds TLS and authentication.
//! Workers reach these ports through the proxy, so faults and traffic captures see no credentials.

use std::collections::HashMap;
use std::io::{Error, Result};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::io::{AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::cluster_file::Cluster;
use super::fence::{Fence, Refusal, Scope};
use super::kafka_addresses::{AnsweredRequest, PendingRequests};
use super::kafka_topic_creation::forbid_topic_creation;
use super::transport::{self, Address, Stream, read_frame, write_frame};
use super::{kafka, kafka_addresses, kafka_error_codes, kafka_fetches, pulsar};
use crate::host::env::ports::PortAllocator;
use crate::host::process::sockets::is_from_runner;
use crate::host::wait;
use crate::names::BrokerKind;
use crate::servers::proxy::{ProxyListener, TcpProxy, UnitConnections};

/// How long a broker may keep a connection open after the client has closed it.
const LINGER: Duration = Duration::from_secs(30);
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Traffic {
    /// Passes through the proxy, where faults are injected.
    Workers,
    Runner,
    /// Gets only TLS: the runner's requests carry their own token.
    Http,
}

/// Where a local port leads.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Route {
    pub(super) traffic: Traffic,
    pub(super) address: Address,
    /// The broker to ask for, if `address` is a Pulsar proxy.
    pub(super) proxy_to: Option<String>,
}

impl Route {
    pub(crate) fn new(traffic: Traffic, address: Address) -> Self {
        Self { traffic, address, proxy_to: None }
    }
}

pub(crate) struct Gateway {
    pub(crate) cluster: Cluster,
    ports: PortAllocator,
    routes: Mutex<Routes>,
    /// `None` once the gateway is closed.
    listeners: Mutex<Option<JoinSet<()>>>,
    failures: watch::Sender<String>,
    fence: Fence,
    /// Set while a fault has taken the cluster down.
    pub(super) expects_outage: AtomicBool,
}

#[derive(Default)]
struct Routes {
    ports: HashMap<Route, u16>,
    proxies: Vec<TcpProxy>,
    /// The connections of each unit, kept for the proxies of brokers that are discovered later.
    units: Vec<Weak<UnitConnections>>,
}

impl Gateway {
    pub(super) fn new(cluster: Cluster, ports: PortAllocator) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            ports,
            routes: Mutex::default(),
            listeners: Mutex::new(Some(JoinSet::new())),
            failures: watch::Sender::new(String::new()),
            fence: Fence::default(),
            expects_outage: false.into(),
        })
    }

    /// The local port of a route, which is opened on first use.
    pub(crate) fn port(self: &Arc<Self>, route: Route) -> Result<u16> {
        let mut routes = self.routes.lock();
        if let Some(port) = routes.ports.get(&route) {
            return Ok(*port);
        }
        let port = match route.traffic {
            Traffic::Runner | Traffic::Http => self.listen(route.clone())?,
            Traffic::Workers => {
                let proxy = self.open_proxy(route.clone())?;
                for connections in routes.units.iter().filter_map(Weak::upgrade) {
                    proxy.attach_unit(&connections);
                }
                let port = proxy.port();
                routes.proxies.push(proxy);
                port
            }
        };
        routes.ports.insert(route, port);
        Ok(port)
    }

    pub(super) fn open_proxy(self: &Arc<Self>, route: Route) -> Result<TcpProxy> {
        let listener = ProxyListener::from_listener(self.bind()?)?;
        let proxy = listener.start(self.cluster.file.broker.into(), self.listen(route)?);
        proxy.record_tags_in(Arc::clone(&self.fence.client_tags));
        Ok(proxy)
    }

    /// Keeps the processes of the unit with this tag within their scope, and clients without a tag
    /// within the run's. The refusal of such a client is a failure of the gateway.
    pub(super) fn confine(&self, tag: &str, unit_scope: Scope, run_prefix: String) {
        let failures = self.failures.clone();
        let on_refusal = Box::new(move |refusal: Refusal| {
            failures.send_replace(refusal.to_string());
        });
        self.fence.add_unit(tag, unit_scope, Scope { prefix: run_prefix, on_refusal });
    }

    /// Applies a unit's faults to its connections to every broker.
    pub(crate) fn register_unit(&self, connections: &Arc<UnitConnections>) {
        let mut routes = self.routes.lock();
        routes.units.retain(|unit| unit.strong_count() > 0);
        routes.units.push(Arc::downgrade(connections));
        for proxy in &routes.proxies {
            proxy.attach_unit(connections);
        }
    }

    pub(crate) fn proxy_ports(&self) -> Vec<u16> {
        self.routes.lock().proxies.iter().map(TcpProxy::port).collect()
    }

    /// Waits for the next connection that the gateway cannot establish, translate or allow.
    pub(crate) async fn next_failure(&self) -> String {
        let mut failures = self.failures.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = failures.changed().await;
        String::clone(&failures.borrow())
    }

    pub(super) fn close(&self) {
        *self.listeners.lock() = None;
        *self.routes.lock() = Routes::default();
    }

    fn bind(&self) -> Result<TcpListener> {
        let port = self.ports.allocate_for_listener().map_err(Error::other)?;
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    }

    fn listen(self: &Arc<Self>, route: Route) -> Result<u16> {
        let listener = self.bind()?;
        let port = listener.local_addr()?.port();
        let mut listeners = self.listeners.lock();
        let listeners = listeners.as_mut().ok_or_else(|| Error::other("the gateway is closed"))?;
        listeners.spawn(Arc::clone(self).accept(listener, route));
        Ok(port)
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, route: Route) {
        let mut connections: JoinSet<Result<()>> = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((client, _)) => {
                        connections.spawn(Arc::clone(&self).serve(client, route.clone()));
                    }
                    Err(error) => {
                        self.failures.send_replace(error.to_string());
                        wait::sleep_until(Instant::now() + ACCEPT_BACKOFF).await;
                    }
                },
                Some(ended) = connections.join_next() => {
                    if let Err(error) = ended.unwrap_or_else(|panic| Err(panic.into()))
                        && !self.expects_outage.load(Ordering::SeqCst)
                    {
                        self.failures.send_replace(error.to_string());
                    }
                }
            }
        }
    }

    /// Forwards one connection. It is not an error if either side closes an established connection.
    async fn serve(self: Arc<Self>, mut client: TcpStream, route: Route) -> Result<()> {
        // Workers come through the proxy, which checks their process.
        if !is_from_runner(&client) {
            return Ok(());
        }
        let _ = client.set_nodelay(true);
        let cluster = &self.cluster;
        if route.traffic == Traffic::Http {
            let mut server = transport::connect(cluster.tls.as_ref(), &route.address).await?;
            let _ = copy_bidirectional(&mut client, &mut server).await;
            return Ok(());
        }
        let guard = self.fence.guard(&client, route.traffic);
        match cluster.file.broker {
            BrokerKind::Kafka => {
                let server = kafka::connect(cluster, &route.address).await?;
                let requests = PendingRequests::default();
                let local_port = |address: Address| self.port(Route::new(route.traffic, address));
                let rewrite = |frame: Bytes| {
                    guard.note_kafka_response(&frame);
                    let Some(request) = requests.take(&frame)? else { return Ok(frame) };
                    let AnsweredRequest { key, version, .. } = request;
                    let frame = kafka_addresses::rewrite(frame, key, version, &local_port)?;
                    if route.traffic == Traffic::Workers {
                        return Ok(frame);
                    }
                    let frame = kafka_fetches::remove_unrequested(&request.frame, frame);
                    Ok(kafka_error_codes::replace_unknown(frame, key, version))
                };
                let rewrite_request = |frame: Bytes| {
                    requests.record(frame.clone());
                    guard.admits_kafka_request(&frame).then(|| forbid_topic_creation(frame))
                };
                relay(client, server, rewrite_request, rewrite).await
            }
            BrokerKind::Pulsar => {
                let Ok(connect) = read_frame(&mut client).await else { return Ok(()) };
                let (server, connected) = pulsar::connect(cluster, &route, &connect).await?;
                let _ = write_frame(&mut client, &connected).await;
                let tls = cluster.tls.is_some();
                let local_port = |route: Route| self.port(route);
                let rewrite = |frame: Bytes| pulsar::rewrite(frame, &route, tls, &local_port);
                let admit = |frame: Bytes| guard.admits_pulsar_command(&frame).then_some(frame);
                relay(client, server, admit, rewrite).await
            }
        }
    }
}

/// Ends the connection at once if `rewrite_request` returns `None`.
async fn relay(
    client: TcpStream,
    server: Stream,
    rewrite_request: impl Fn(Bytes) -> Option<Bytes>,
    rewrite_response: impl Fn(Bytes) -> Result<Bytes>,
) -> Result<()> {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    let requests = async {
        while let Ok(frame) = read_frame(&mut from_client).await {
            let Some(frame) = rewrite_request(frame) else { return };
            if write_frame(&mut to_server, &frame).await.is_err() {
                break;
            }
        }
        let _ = to_server.shutdown().await;
        wait::sleep_until(Instant::now() + LINGER).await;
    };
    let responses = async {
        while let Ok(frame) = read_frame(&mut from_server).await {
            let frame = rewrite_response(frame)?;
            // The last requests of a killed client must still reach the broker.
            let _ = write_frame(&mut to_client, &frame).await;
        }
        Ok::<(), Error>(())
    };
    tokio::select! {
        () = requests => Ok(()),
        result = responses => result,
    }
}
