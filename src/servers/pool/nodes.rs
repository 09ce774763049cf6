//! Starts the containers of a server: one, the brokers of a Kafka cluster, or the roles of a Pulsar
//! cluster.

use std::sync::Arc;

use futures_util::future::join_all;

use super::Launcher;
use crate::host::containers::spec::ClusterMember;
use crate::host::env::EnvError;
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::plan::ServerKey;
use crate::servers::brokers::pulsar::cluster::{PulsarCluster, roles};
use crate::servers::pool::node::{ImagesByPin, Node};

impl Launcher {
    /// Adds each container to `nodes`, also if another fails, so that the caller can remove it.
    /// `name` is that of the container, or of the cluster's network.
    pub(super) async fn start_nodes(
        &self,
        key: &ServerKey,
        name: &str,
        images: &ImagesByPin,
        nodes: &mut Vec<Node>,
    ) -> Result<(), EnvError> {
        if key.is_pulsar_cluster() {
            return self.start_pulsar_cluster(key, name, images, nodes).await;
        }
        let members = match key.nodes {
            0 | 1 => vec![None],
            count => ClusterMember::all(name, count).map(Some).collect(),
        };
        let start = |member| Node::start(None, key, name, member, images, &self.setup);
        let mut outcome = Ok(());
        for result in join_all(members.into_iter().map(start)).await {
            match result {
                Ok(node) => nodes.push(node),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// The containers start one after another, so that their IP addresses rise with their numbers.
    /// `run::faults::cluster` relies on that.
    async fn start_pulsar_cluster(
        &self,
        key: &ServerKey,
        name: &str,
        images: &ImagesByPin,
        nodes: &mut Vec<Node>,
    ) -> Result<(), EnvError> {
        let cluster = PulsarCluster::new().map_err(|error| EnvError::new("observer", error))?;
        let cluster = Arc::new(cluster);
        for member in ClusterMember::of_pulsar(name, key.nodes) {
            let position = Some(member.clone());
            nodes
                .push(Node::start(Some(&cluster), key, name, position, images, &self.setup).await?);
            if PulsarNode::numbered(member.number) == PulsarNode::ZOOKEEPER {
                self.unless_cancelled(self.initialize_metadata(&nodes[0], &member)).await?;
            }
        }
        let is_broker = |node: &Node| {
            node.pulsar_cluster().is_some_and(|(_, node)| node.role == NodeRole::Broker)
        };
        nodes.sort_by_key(|node| !is_broker(node));
        Ok(())
    }

    /// The command starts beside ZooKeeper, because its client waits for the server.
    async fn initialize_metadata(
        &self,
        zookeeper: &Node,
        member: &ClusterMember,
    ) -> Result<(), EnvError> {
        let timeout = self.setup.settings.boot_deadline;
        let container = zookeeper.container();
        let command = roles::initialize_command(member);
        let initialize = tokio::time::timeout(timeout, container.exec(&command));
        let (ready, initialized) = tokio::join!(zookeeper.wait_until_ready(timeout), initialize);
        // If ZooKeeper has not started, its log has the reason for both errors.
        ready?;
        let context = format!("cannot initialise the metadata of pulsar {}", container.spec().pin);
        let output = initialized.map_err(|timeout| EnvError::new(&context, timeout))?;
        output.map(drop).map_err(|error| EnvError::new(&context, error.detail))
    }
}
