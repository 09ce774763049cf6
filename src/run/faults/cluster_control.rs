//! Lets faults choose, isolate and watch the nodes of a cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use futures_util::future::try_join_all;

use crate::host::containers::engine::ServerContainer;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::pulsar_node::{NodeRole, PulsarNode, list};
use crate::run::faults::downtime::READY_TIMEOUT;
use crate::run::faults::target::{Cluster, Outcome, ServerControl};
use crate::servers::brokers::BrokerError;
use crate::servers::brokers::pulsar::cluster::PulsarCluster;
use crate::servers::pool::Server;
use crate::servers::pool::node::Node;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A broker whose ZooKeeper is gone keeps a read waiting, where it would need milliseconds.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

type Containers = Vec<Arc<ServerContainer>>;

impl Server {
    /// Set for a Pulsar cluster.
    pub(crate) fn cluster(&self) -> Option<&dyn Cluster> {
        self.first_node().pulsar_cluster().map(|_| self as &dyn Cluster)
    }

    /// The Kafka broker that coordinates a group, and its number.
    pub(crate) async fn coordinator_of(&self, group: &str) -> Result<(&Node, usize), EnvError> {
        let error = |detail: String| EnvError::new("cannot find the coordinator", detail);
        let leadership = self.first_node().leadership();
        let leadership = leadership.ok_or_else(|| error(String::from("this is not Kafka")))?;
        let id = leadership.group_coordinator(group).await.map_err(|e| error(e.to_string()))?;
        let mut numbered = self.nodes.iter().zip(1..);
        let found = numbered.find(|(_, number)| usize::try_from(id) == Ok(*number));
        found.ok_or_else(|| error(format!("there is no broker {id}")))
    }

    fn cluster_state(&self) -> Result<&PulsarCluster, EnvError> {
        let cluster = self.first_node().pulsar_cluster().map(|(cluster, _)| cluster);
        cluster.ok_or_else(|| EnvError::new(self.name(), "this server is not a Pulsar cluster"))
    }

    fn cluster_nodes(&self) -> BTreeMap<PulsarNode, &Node> {
        self.nodes.iter().filter_map(|node| Some((node.pulsar_cluster()?.1, node))).collect()
    }

    /// The containers of these nodes, and those of all others.
    fn split_containers(&self, nodes: &[PulsarNode]) -> (Containers, Containers) {
        let (mut named, mut others) = (Vec::new(), Vec::new());
        for (id, node) in self.cluster_nodes() {
            let group = if nodes.contains(&id) { &mut named } else { &mut others };
            group.push(node.container());
        }
        (named, others)
    }

    async fn observe_loss(&self, lost: &[PulsarNode], topic: &str) -> Result<String, EnvError> {
        let cluster = self.cluster_state()?;
        if lost == [PulsarNode::ZOOKEEPER] {
            return await_metadata_loss(cluster).await;
        }
        await_unregistered(cluster, lost).await?;
        let dropped = format!("ZooKeeper dropped {}", list(lost));
        let is_broker = |node: &PulsarNode| node.role == NodeRole::Broker;
        let has_successor =
            self.cluster_nodes().keys().any(|node| is_broker(node) && !lost.contains(node));
        if !lost.iter().any(is_broker) || !has_successor {
            return Ok(dropped);
        }
        let successor = poll("another broker to own the topic", || async {
            Ok(Some(cluster.owner(topic).await?).filter(|owner| !lost.contains(owner)))
        });
        Ok(format!("{dropped}, and {} took the topic over", successor.await?))
    }
}

#[async_trait]
impl Cluster for Server {
    fn nodes(&self) -> BTreeMap<PulsarNode, &dyn ServerControl> {
        let nodes = self.cluster_nodes().into_iter();
        nodes.map(|(id, node)| (id, node as &dyn ServerControl)).collect()
    }

    async fn rank(
        &self,
        role: NodeRole,
        topic: &str,
    ) -> Result<(Vec<PulsarNode>, String), EnvError> {
        let cluster = self.cluster_state()?;
        let read = poll("the nodes that serve the topic", || async {
            serving_nodes(cluster, role, topic).await.map(Some)
        });
        let (serving, evidence) = read.await?;
        let mut nodes: Vec<PulsarNode> = self.cluster_nodes().into_keys().collect();
        nodes.retain(|node| node.role == role);
        nodes.sort_by_key(|node| !serving.contains(node));
        Ok((nodes, evidence))
    }

    async fn isolate(&self, nodes: &[PulsarNode]) -> Result<String, EnvError> {
        let cluster = self.cluster_state()?;
        nodes.iter().for_each(|node| cluster.avoid(*node));
        let (isolated, peers) = self.split_containers(nodes);
        let mut proof = String::new();
        for container in isolated {
            proof = container.isolate(&peers).await?;
        }
        Ok(proof)
    }

    async fn rejoin(&self, nodes: &[PulsarNode]) -> Result<(), EnvError> {
        let (isolated, peers) = self.split_containers(nodes);
        for container in isolated {
            container.rejoin(&peers).await?;
        }
        Ok(())
    }

    async fn await_loss(&self, nodes: &[PulsarNode], topic: &str) -> Outcome {
        self.observe_loss(nodes, topic).await.map_err(|error| error.to_string())
    }

    async fn await_recovery(&self, topic: &str) -> Result<String, EnvError> {
        let cluster = self.cluster_state()?;
        try_join_all(self.nodes.iter().map(|node| node.ready(READY_TIMEOUT))).await?;
        poll("a broker to load the topic", || async { cluster.load(topic).await.map(Some) })
            .await?;
        Ok(String::from("ZooKeeper lists every bookie and broker, and the topic is loaded"))
    }
}

/// The nodes of a role that serve a topic, and the evidence for that.
async fn serving_nodes(
    cluster: &PulsarCluster,
    role: NodeRole,
    topic: &str,
) -> Result<(Vec<PulsarNode>, String), BrokerError> {
    Ok(match role {
        NodeRole::Broker => {
            let owner = cluster.owner(topic).await?;
            (vec![owner], format!("{owner} owned the topic"))
        }
        NodeRole::Bookie => {
            let (ledger, bookies) = cluster.ensemble(topic).await?;
            let evidence = format!("the topic's ledger {ledger} was on {}", list(&bookies));
            (bookies, evidence)
        }
        NodeRole::ZooKeeper => {
            // A read that never works would confirm any outage.
            cluster.read_metadata().await?;
            let sessions = cluster.registered().await?.len();
            (vec![PulsarNode::ZOOKEEPER], format!("ZooKeeper listed {sessions} nodes"))
        }
    })
}

async fn await_metadata_loss(cluster: &PulsarCluster) -> Result<String, EnvError> {
    let failed_read = poll("the brokers to lose ZooKeeper", || async {
        let read = tokio::time::timeout(METADATA_TIMEOUT, cluster.read_metadata()).await;
        Ok((!matches!(read, Ok(Ok(())))).then_some(()))
    });
    failed_read.await.map(|()| String::from("a broker could no longer read its metadata"))
}

async fn await_unregistered(cluster: &PulsarCluster, nodes: &[PulsarNode]) -> Result<(), EnvError> {
    let condition = format!("ZooKeeper to drop {}", list(nodes));
    let dropped = poll(&condition, || async {
        let registered = cluster.registered().await?;
        Ok(nodes.iter().all(|node| !registered.contains(node)).then_some(()))
    });
    dropped.await
}

/// Waits until ZooKeeper has dropped a node that has exited. A broker that finds the registration
/// of its killed predecessor exits, and no supervisor would start it again.
pub(crate) async fn await_session_end(node: &Node) -> Result<(), EnvError> {
    match node.pulsar_cluster() {
        Some((cluster, id)) if id != PulsarNode::ZOOKEEPER => {
            await_unregistered(cluster, &[id]).await
        }
        _ => Ok(()),
    }
}

/// Repeats a read until it has a value. Reads fail while the cluster changes.
async fn poll<T, Read: Future<Output = Result<Option<T>, BrokerError>>>(
    condition: &str,
    read: impl Fn() -> Read,
) -> Result<T, EnvError> {
    let outcome = wait::until(condition, Instant::now() + READY_TIMEOUT, POLL_INTERVAL, || async {
        match read().await {
            Ok(Some(value)) => PollOutcome::Done(value),
            Ok(None) => PollOutcome::NotYet(String::from("no change")),
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    });
    outcome.await.map_err(|timeout| EnvError::new("cluster", timeout))
}
