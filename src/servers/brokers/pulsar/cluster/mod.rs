//! Reads the state of a Pulsar cluster that the runner has started: which nodes ZooKeeper lists,
//! which broker owns a topic, and which bookies have its messages.

pub(super) mod directory;
pub(crate) mod jar;
mod requests;
pub(crate) mod roles;
mod topics;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU16;

use reqwest::Method;

use self::directory::{Directory, Entry};
use super::admin::broker_error;
use super::{PulsarObserver, probe_namespace};
use crate::host::containers::spec::ServerAddresses;
use crate::names::BrokerKind;
use crate::names::pulsar_node::{BOOKIES, NodeRole, PulsarNode};
use crate::servers::brokers::adapters::with_timeouts;
use crate::servers::brokers::{Attestation, Broker, BrokerError};

/// The runner's access to the nodes of one cluster.
pub(crate) struct PulsarCluster {
    directory: Arc<Directory>,
    /// Reaches whichever broker is available.
    observer: PulsarObserver,
}

impl PulsarCluster {
    /// A cluster without nodes.
    pub(crate) fn new() -> Result<Self, BrokerError> {
        let directory = Arc::default();
        Ok(Self { observer: observer_for(&directory)?, directory })
    }

    /// Adds the node that `addresses` has a seat for, and returns a client of the whole cluster.
    pub(crate) fn join(&self, addresses: &ServerAddresses) -> Result<Arc<dyn Broker>, BrokerError> {
        if let Some(member) = &addresses.member {
            let node = PulsarNode::numbered(member.number);
            self.directory.insert(node, member.host_name(), addresses);
        }
        Ok(with_timeouts(BrokerKind::Pulsar, self.new_observer()?))
    }

    pub(crate) fn new_observer(&self) -> Result<PulsarObserver, BrokerError> {
        observer_for(&self.directory)
    }

    /// Follows the port of a broker that is available, as a load balancer does.
    pub(crate) fn balanced_port(&self) -> Arc<AtomicU16> {
        Arc::clone(&self.directory.balanced_port)
    }

    /// Keeps requests and new clients away from a node until [`Self::probe_ready`] succeeds.
    pub(crate) fn avoid(&self, node: PulsarNode) {
        self.directory.set_available(node, false);
    }

    fn entry(&self, node: PulsarNode) -> Result<Entry, BrokerError> {
        let entry = self.directory.entry(node);
        entry.ok_or_else(|| broker_error(&format!("find {node}"), "it has not started"))
    }

    /// A client of this broker alone.
    fn broker(&self, node: PulsarNode) -> Result<PulsarObserver, BrokerError> {
        PulsarObserver::new(&format!("http://127.0.0.1:{}", self.entry(node)?.observer_port))
    }

    pub(crate) async fn attest_broker(&self, node: PulsarNode) -> Result<Attestation, BrokerError> {
        self.broker(node)?.attest(None).await
    }

    /// Sends one small request to a node, and returns a summary of the response.
    pub(crate) async fn ask(&self, node: PulsarNode) -> Result<String, BrokerError> {
        match node.role {
            NodeRole::Broker => self.broker(node)?.ask().await,
            NodeRole::ZooKeeper => Ok(format!("it lists {} nodes", self.registered().await?.len())),
            NodeRole::Bookie => {
                match requests::bookie_info(self.entry(node)?.observer_port).await {
                    Ok(length) => Ok(format!("a response of {length} bytes")),
                    Err(error) => Err(broker_error(&format!("reach {node}"), &error)),
                }
            }
        }
    }

    /// Runs a node's readiness probe once.
    pub(crate) async fn probe_ready(&self, node: PulsarNode) -> Result<(), BrokerError> {
        let registered = self.registered().await?;
        if node.role != NodeRole::ZooKeeper && !registered.contains(&node) {
            return Err(broker_error("probe", &format!("ZooKeeper does not list {node}")));
        }
        if node.role == NodeRole::Broker {
            // The health check writes a message, and hangs for a long time without bookies.
            let bookies = registered.iter().filter(|node| node.role == NodeRole::Bookie).count();
            if bookies < BOOKIES as usize {
                return Err(broker_error("probe", &format!("ZooKeeper lists {bookies} bookies")));
            }
            let broker = self.broker(node)?;
            // After a restart of ZooKeeper, a broker is listed and healthy before it reconnects.
            read_metadata(&broker).await?;
            broker.check_health().await?;
        } else {
            self.ask(node).await?;
        }
        self.directory.set_available(node, true);
        Ok(())
    }

    /// The bookies and brokers that have a session in ZooKeeper.
    pub(crate) async fn registered(&self) -> Result<BTreeSet<PulsarNode>, BrokerError> {
        let port = self.entry(PulsarNode::ZOOKEEPER)?.observer_port;
        let paths = requests::ephemeral_paths(port).await;
        let paths = paths.map_err(|error| broker_error("reach ZooKeeper", &error))?;
        let is_listed = |entry: &Entry| {
            // A bookie that cannot write moves to /ledgers/available/readonly.
            let prefixes = ["/ledgers/available", "/loadbalance/brokers"]
                .map(|parent| format!("{parent}/{}:", entry.host));
            paths.iter().any(|path| prefixes.iter().any(|prefix| path.starts_with(prefix)))
        };
        let listed = self.directory.entries().into_iter().filter(|(_, entry)| is_listed(entry));
        Ok(listed.map(|(node, _)| node).collect())
    }

    /// Has an available broker read from ZooKeeper.
    pub(crate) async fn read_metadata(&self) -> Result<(), BrokerError> {
        read_metadata(&self.observer).await
    }

    /// The broker that owns a topic's first partition. A topic without an owner gets one.
    pub(crate) async fn owner(&self, topic: &str) -> Result<PulsarNode, BrokerError> {
        self.observer.topic(topic).owner(&self.directory).await
    }

    /// The port on which the owner of a topic takes messages, without the proxy.
    pub(crate) async fn owner_port(&self, topic: &str) -> Result<u16, BrokerError> {
        Ok(self.entry(self.owner(topic).await?)?.service_port)
    }

    /// The newest ledger with messages of a topic, or else its first, and that ledger's bookies.
    pub(crate) async fn ensemble(
        &self,
        topic: &str,
    ) -> Result<(u64, Vec<PulsarNode>), BrokerError> {
        self.observer.topic(topic).ensemble(&self.directory).await
    }

    /// Succeeds once a broker serves every partition of a topic.
    pub(crate) async fn load(&self, topic: &str) -> Result<(), BrokerError> {
        self.observer.topic(topic).internal_stats().await.map(drop)
    }
}

/// Asks for the policies of a new namespace, which cannot be in the broker's cache.
async fn read_metadata(broker: &PulsarObserver) -> Result<(), BrokerError> {
    let namespace = probe_namespace();
    let path = super::namespace_path(&namespace);
    let response = broker.admin.request(Method::GET, &path, None).await?;
    if response.status == 404 { Ok(()) } else { response.require_success("read metadata") }
}

fn observer_for(directory: &Arc<Directory>) -> Result<PulsarObserver, BrokerError> {
    // The directory sets the port of each request.
    let mut observer = PulsarObserver::new("http://127.0.0.1:0")?;
    observer.admin.directory = Some(Arc::clone(directory));
    Ok(observer)
}
