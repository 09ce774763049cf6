//! Takes nodes of a Pulsar cluster down and brings them back, for `restart` and for schedules.
//!
//! The cluster's own state is recorded twice: before the fault, to show that the nodes serve the
//! unit's topic, and while they are down, to show that the other nodes have noticed.

use std::time::Instant;

use super::downtime::take_down_together;
use super::injection::Injection;
use super::target::{Cluster, ServerControl};
use crate::checks::spec::restart::Takedown;
use crate::evidence::event::FaultStage;
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::pulsar_node::{NodeRole, PulsarNode};

/// The loss of the nodes that serve the source topic.
#[derive(Clone, Copy)]
pub(crate) struct NodeLoss<'a> {
    pub injection: Injection<'a>,
    pub cluster: &'a dyn Cluster,
    pub role: NodeRole,
    pub count: u32,
    pub how: Takedown,
}

impl NodeLoss<'_> {
    /// `downtime` starts when all nodes are down. They stay down until it has ended and the cluster
    /// has dropped them. The caller then has to wait for the cluster's recovery.
    pub(crate) async fn inject(self, downtime: impl Future<Output = ()>) -> Result<(), EnvError> {
        let (mut nodes, evidence) = self.cluster.rank(self.role, self.topic()).await?;
        self.injection.record_action("selection", Ok(evidence));
        nodes.truncate(self.count as usize);
        // Docker gives a container the lowest free address. In this order each gets its own again,
        // so a cached address never leads to another node.
        nodes.sort();
        let active = async {
            let ((), loss) = tokio::join!(downtime, self.cluster.await_loss(&nodes, self.topic()));
            self.injection.record_action("reaction", loss);
        };
        match self.how {
            Takedown::Isolated => self.isolate(&nodes, active).await,
            how => take_down_together(self.injection, &self.servers(&nodes), how, active).await,
        }
    }

    fn topic(&self) -> &str {
        &self.injection.unit.names().source
    }

    fn servers(&self, nodes: &[PulsarNode]) -> Vec<&dyn ServerControl> {
        let all = self.cluster.nodes();
        nodes.iter().filter_map(|node| all.get(node).copied()).collect()
    }

    /// The containers keep running, so the probes between the nodes take the place of a request.
    async fn isolate(
        self,
        nodes: &[PulsarNode],
        active: impl Future<Output = ()>,
    ) -> Result<(), EnvError> {
        let proof = self.cluster.isolate(nodes).await?;
        let since = Instant::now();
        for server in self.servers(nodes) {
            let state = server.state().await?;
            self.injection.record(FaultStage::ServerDown { before: state.clone(), then: state });
        }
        active.await;
        let down_ms = wait::millis(since.elapsed());
        self.cluster.rejoin(nodes).await?;
        for server in self.servers(nodes) {
            let now = server.state().await?;
            let probe_result = proof.clone();
            self.injection.record(FaultStage::ServerBack {
                now,
                down_ms,
                probe_result,
                answered: false,
            });
        }
        Ok(())
    }
}
