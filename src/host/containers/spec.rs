//! Describes a server's container as plain data: image, command, environment, ports and volume.

use crate::names::ServerKind;
use crate::names::pulsar_node::PulsarNode;

/// A server's ports on 127.0.0.1 and its position in a cluster, all chosen before it starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerAddresses {
    /// The proxy's port, which the server advertises. Workers get only this port, because faults
    /// are injected at the proxy.
    pub link: u16,
    /// The port to which the proxy forwards. It is mapped to the server's client port.
    pub behind_link: u16,
    /// The port on which the runner reads the server directly.
    pub observer: u16,
    /// Its position in a cluster, or `None` for a single server.
    pub member: Option<ClusterMember>,
}

impl ServerAddresses {
    /// The number of servers in the cluster, or 1 for a single server.
    pub(crate) fn cluster_size(&self) -> usize {
        self.member.as_ref().map_or(1, |member| member.hosts.len())
    }
}

/// One node of a cluster of containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterMember {
    /// The node's position in `hosts`, from 1.
    pub number: u32,
    /// The container names of all nodes, which are also their host names.
    pub(crate) hosts: Vec<String>,
    /// The Docker network of the cluster.
    pub(crate) network: String,
}

impl ClusterMember {
    /// All members of a cluster. Their containers are named after the network.
    pub fn all(network: &str, nodes: u32) -> impl Iterator<Item = Self> {
        let hosts = (1..=nodes).map(|number| format!("{network}-{number}")).collect();
        Self::with_hosts(network.to_owned(), hosts)
    }

    /// All members of a Pulsar cluster with this many brokers, in the order in which they start.
    pub(crate) fn of_pulsar(network: &str, brokers: u32) -> impl Iterator<Item = Self> {
        let hosts = PulsarNode::all(brokers).map(|node| format!("{network}-{}", node.slug()));
        Self::with_hosts(network.to_owned(), hosts.collect())
    }

    fn with_hosts(network: String, hosts: Vec<String>) -> impl Iterator<Item = Self> {
        let numbers = (1..).take(hosts.len());
        numbers.map(move |number| Self { number, hosts: hosts.clone(), network: network.clone() })
    }

    /// The node's host name, which is also the name of its container.
    pub(crate) fn host_name(&self) -> String {
        let listed = self.hosts.get((self.number as usize).wrapping_sub(1));
        listed.cloned().unwrap_or_else(|| format!("{}-{}", self.network, self.number))
    }
}

/// The configuration of a server's container. It is the same for local and upstream images.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerSpec {
    pub kind: ServerKind,
    pub pin: String,
    /// For example `ackproof/kafka:4.3.1`.
    pub local_image: String,
    /// For example `apache/kafka:4.3.1`, without the registry prefix.
    pub upstream_image: String,
    pub command: Vec<String>,
    pub env: Vec<(String, String)>,
    /// (host port, container port), bound to 127.0.0.1.
    pub ports: Vec<(u16, u16)>,
    /// Its position in a cluster, or `None` for a single server.
    pub(crate) member: Option<ClusterMember>,
    /// Where the data volume is mounted inside the container.
    pub data_path: String,
    /// Whether that volume is on a disk that can lose power.
    pub(crate) loses_power: bool,
    /// Phrases that the server logs when the data volume is full.
    pub(crate) full_disk: &'static [&'static str],
    /// A shell expression for the files of the server's software, which the content hash covers.
    pub(crate) contents: &'static str,
    /// A command that prints the version inside the running container, for a server whose protocol
    /// does not report it.
    pub attest_command: Option<Vec<String>>,
}

impl ServerSpec {
    /// Set for a node of a Pulsar cluster.
    pub(crate) fn pulsar_node(&self) -> Option<PulsarNode> {
        let member = self.member.as_ref().filter(|_| self.kind == ServerKind::Pulsar)?;
        Some(PulsarNode::numbered(member.number))
    }
}
