//! An internal network and its anchors. It has no route to the host or to any other network, and
//! publishes no port.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use bollard::models::{
    ContainerCreateBody, EndpointSettings, HostConfig, NetworkCreateRequest, NetworkingConfig,
};
use tokio::net::{TcpListener, TcpStream, UdpSocket};

use super::owner::Owner;
use super::relays::Relays;
use crate::host::env::docker::queries::inspect;
use crate::host::process::relay::{Procfs, Relay};
use crate::host::process::sockets::{Transport, count_sockets_beside, listeners_beside};

/// Without this, the host has an address on an internal network, where its servers are reachable.
const NO_HOST_ADDRESS: &str = "com.docker.network.bridge.inhibit_ipv4";
/// With 0, the closed connections of one unit cannot block a port in the next.
const MAX_TIME_WAIT_SOCKETS: &str = "net.ipv4.tcp_max_tw_buckets";
const LISTEN_BACKLOG: u32 = 1024;

#[derive(Debug, Clone)]
pub(super) struct InternalNetwork {
    /// The network has this owner's name.
    pub anchors: Owner,
    /// The containers and volumes of the unit that uses it.
    pub unit: Owner,
}

/// A relay container that holds an address on the network. The runner listens and connects in its
/// network namespace, and one container at a time can share it.
#[derive(Debug)]
pub(crate) struct Anchor {
    pub address: IpAddr,
    pub(super) container: String,
    pub(super) relay: Relay,
    procfs: Procfs,
}

impl InternalNetwork {
    pub(crate) async fn create(&self) -> io::Result<()> {
        let request = NetworkCreateRequest {
            name: self.anchors.name.clone(),
            internal: Some(true),
            options: Some(HashMap::from([(NO_HOST_ADDRESS.to_owned(), String::from("true"))])),
            labels: Some(self.anchors.labels.clone()),
            ..NetworkCreateRequest::default()
        };
        self.anchors.docker().create_network(request).await.map(drop).map_err(io::Error::other)
    }

    /// `extra_hosts` has entries `NAME:ADDRESS` for the `/etc/hosts` of its containers.
    pub(crate) async fn start_anchor(
        &self,
        relays: &Relays,
        host_names: &BTreeSet<String>,
        extra_hosts: Vec<String>,
        hostname: Option<String>,
    ) -> io::Result<Arc<Anchor>> {
        // A container that joins the anchor's network namespace also gets its host name.
        let config =
            ContainerCreateBody { hostname, ..self.anchor_config(host_names, extra_hosts) };
        let (container, relay) = relays.start_isolated(config).await?;
        let inspected = inspect(self.anchors.docker(), &container).await;
        let address = inspected.map_err(io::Error::other)?.network_settings.and_then(|settings| {
            settings.networks?.remove(&self.anchors.name)?.ip_address?.parse::<IpAddr>().ok()
        });
        let address = address.ok_or_else(|| io::Error::other("a container got no address"))?;
        let procfs = relay.procfs().await?;
        Ok(Arc::new(Anchor { address, container, relay, procfs }))
    }

    fn anchor_config(
        &self,
        host_names: &BTreeSet<String>,
        extra_hosts: Vec<String>,
    ) -> ContainerCreateBody {
        let host_config = HostConfig {
            network_mode: Some(self.anchors.name.clone()),
            // Some engines would forward other names to the host's resolver. No server is at this
            // address, and the options shorten the wait for it.
            dns: Some(vec![String::from("127.0.0.1")]),
            dns_options: Some(["timeout:1", "attempts:1"].map(String::from).into()),
            extra_hosts: Some(extra_hosts),
            sysctls: Some(HashMap::from([(MAX_TIME_WAIT_SOCKETS.to_owned(), String::from("0"))])),
            ..HostConfig::default()
        };
        let aliases = Some(host_names.iter().cloned().collect());
        let endpoint = EndpointSettings { aliases, ..EndpointSettings::default() };
        let endpoints_config = Some(HashMap::from([(self.anchors.name.clone(), endpoint)]));
        ContainerCreateBody {
            labels: Some(self.anchors.labels.clone()),
            host_config: Some(host_config),
            networking_config: Some(NetworkingConfig { endpoints_config }),
            ..ContainerCreateBody::default()
        }
    }

    /// Removes whatever exists of it, with its containers and volumes.
    pub(crate) async fn remove(self) {
        self.unit.remove_objects().await;
        self.anchors.remove_objects().await;
        self.anchors.engine.remove_unused_network(&self.anchors.name).await;
    }
}

impl Anchor {
    pub(crate) async fn listen(&self, address: SocketAddr) -> io::Result<TcpListener> {
        let socket = self.relay.socket().await?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(LISTEN_BACKLOG)
    }

    pub(crate) async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        self.relay.socket().await?.connect(address).await
    }

    pub(crate) async fn bind_udp(&self, address: SocketAddr) -> io::Result<UdpSocket> {
        let socket = self.relay.udp_socket().await?;
        // The tasks of the previous unit may not have dropped their socket yet.
        rustix::net::sockopt::set_socket_reuseaddr(&socket, true)?;
        rustix::net::bind(&socket, &address)?;
        Ok(socket)
    }

    /// Connects to a port of the container that shares this anchor.
    pub(crate) async fn connect_udp(self: Arc<Self>, port: u16) -> io::Result<UdpSocket> {
        let socket = self.relay.udp_socket().await?;
        socket.connect((self.address, port)).await?;
        Ok(socket)
    }

    pub(super) fn is_port_open(&self, port: u16) -> bool {
        self.listeners(Transport::Tcp).iter().any(|address| address.port() == port)
    }

    /// The ports that other containers can reach.
    pub(crate) fn reachable_ports(&self, transport: Transport) -> BTreeSet<u16> {
        let listeners = self.listeners(transport).into_iter();
        let reachable = listeners.filter(|address| !address.ip().to_canonical().is_loopback());
        reachable.map(|address| address.port()).collect()
    }

    pub(crate) fn count_sockets(&self) -> u64 {
        count_sockets_beside(&self.procfs.path().join("1"))
    }

    fn listeners(&self, transport: Transport) -> Vec<SocketAddr> {
        listeners_beside(&self.procfs.path().join("1"), transport)
    }
}
