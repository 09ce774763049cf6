//! The steps of a schedule that act on a server.

use std::time::{Duration, Instant};

use futures_util::FutureExt;

use super::step::{ActiveStep, Healing};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::chaos::StepKind;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome, WaitError};
use crate::names::pulsar_node::NodeRole;
use crate::names::{BrokerKind, TopicRole};
use crate::run::faults::admin;
use crate::run::faults::cluster::NodeLoss;
use crate::run::faults::downtime::{Outage, READY_TIMEOUT};
use crate::run::faults::target::{Cluster, ServerControl};
use crate::run::unit::context::UnitContext;
use crate::servers::brokers::kafka::leader::{self, Leader};
use crate::servers::pool::node::Node;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const CLIENT_ACCESS_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, thiserror::Error)]
#[error(
    "clients cannot reach the isolated broker, so the container engine may not move published \
     ports between networks: {0}"
)]
struct UnreachableBroker(WaitError);

impl ActiveStep {
    pub(crate) async fn restart_database(&self) -> Healing {
        // Starting a service creates its database login, so starts wait for the outage.
        let _supervised = self.context.progress().supervisor.supervised.lock().await;
        self.restart(self.context.database.first_node(), None).await
    }

    pub(crate) async fn restart_broker(&self) -> Healing {
        let nodes = &self.context.server.nodes;
        let leader = match self.step.fault {
            StepKind::LeaderLoss => Some(self.wait_for_replication(0).await?),
            _ => None,
        };
        let brokers = self.context.unit.server.nodes as usize;
        let index = leader.unwrap_or(self.step.event as usize % brokers);
        let proof = self.restart(&nodes[index], leader).await?;
        if brokers > 1 && self.context.unit.broker == BrokerKind::Kafka {
            // The next fault must not take the last copy of a message.
            self.wait_for_replication(index + 1).await?;
        }
        self.reconnect().await?;
        Ok(proof)
    }

    pub(crate) async fn lose_node(&self, cluster: &dyn Cluster, role: NodeRole) -> Healing {
        let injection = self.injection();
        let loss = NodeLoss { injection, cluster, role, count: 1, how: self.step.down() };
        let active = async {
            self.release_frame();
            self.stay_active().await;
        };
        loss.inject(active).await?;
        cluster.await_recovery(&self.context.names.source).await
    }

    /// Waits until the runner's own clients have reconnected. If the workload drained during the
    /// fault, their next call is a read that must succeed.
    async fn reconnect(&self) -> Result<(), EnvError> {
        let UnitContext { broker, names, .. } = self.context.as_ref();
        let deadline = Instant::now() + READY_TIMEOUT;
        let read = wait::until("the backlog", deadline, POLL_INTERVAL, || async {
            for group in names.destinations.values() {
                if let Err(error) = broker.backlog(names, TopicRole::Source, group).await {
                    return PollOutcome::NotYet(error.to_string());
                }
            }
            PollOutcome::Done(())
        });
        read.await.map_err(|timeout| EnvError::new("reconnect", timeout))
    }

    /// `old_leader` is the node's index, if it stays down until another one leads.
    async fn restart(&self, node: &Node, old_leader: Option<usize>) -> Healing {
        let Some(how) = self.step.down().shutdown() else {
            return self.record_not_injected("only a node of a Pulsar cluster can be isolated");
        };
        let outage = Outage::begin(self.injection(), node, how).await?;
        self.release_frame();
        let response = outage.probe_during(self.stay_active().map(drop)).await;
        if let Some(old) = old_leader {
            let elected = self.wait_for_leader(old + 1, |leader| index_of(leader) != Some(old));
            let outcome = match elected.await {
                Ok(index) => Ok(format!("node {} became the leader", index + 1)),
                Err(error) => Err(error.to_string()),
            };
            self.injection().record_action("leader election", outcome);
        }
        outage.end(response).await?;
        node.ready(READY_TIMEOUT).await.map(|()| String::from("the readiness probe succeeded"))
    }

    /// Waits until every replica of the source topic is in sync, and returns the leader's index.
    async fn wait_for_replication(&self, polled_node: usize) -> Result<usize, EnvError> {
        self.wait_for_leader(polled_node, |leader| leader.is_replicated).await
    }

    /// Polls one broker until the source topic has an accepted leader, and returns its index.
    async fn wait_for_leader(
        &self,
        polled_node: usize,
        accepts: impl Fn(Leader) -> bool,
    ) -> Result<usize, EnvError> {
        let nodes = &self.context.server.nodes;
        let address = format!("127.0.0.1:{}", nodes[polled_node % nodes.len()].link.port());
        let deadline = Instant::now() + READY_TIMEOUT;
        let elected = wait::until("a partition leader", deadline, POLL_INTERVAL, || async {
            match leader::fetch(&address, &self.context.names.source).await {
                Ok(leader) => match index_of(leader) {
                    Some(index) if index < nodes.len() && accepts(leader) => {
                        PollOutcome::Done(index)
                    }
                    _ => PollOutcome::NotYet(format!("{leader:?}")),
                },
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        });
        elected.await.map_err(|timeout| EnvError::new("cluster", timeout))
    }

    pub(crate) async fn partition(&self) -> Healing {
        let nodes = &self.context.server.nodes;
        let index = self.wait_for_replication(0).await?;
        let mut peers: Vec<_> = nodes.iter().map(Node::container).collect();
        let isolated = peers.remove(index);
        let isolation = match isolated.isolate(&peers).await {
            Ok(proof) => self.check_client_access(&nodes[index]).await.map(|()| proof),
            Err(error) => return self.record_not_injected(&error.to_string()),
        };
        let isolation = isolation.map_err(|error| error.to_string());
        self.injection().record_action(&format!("isolate node {}", index + 1), isolation);
        self.release_frame();
        self.stay_active().await;
        let proof = isolated.rejoin(&peers).await?;
        self.wait_for_replication(index + 1).await?;
        nodes[index].ready(READY_TIMEOUT).await?;
        self.reconnect().await.map(|()| proof)
    }

    /// Docker only logs a failure to move published ports to another network. A broker that clients
    /// cannot reach is down for them, which is a different fault.
    async fn check_client_access(&self, node: &Node) -> Result<(), UnreachableBroker> {
        let address = format!("127.0.0.1:{}", node.link.port());
        let topic = &self.context.names.source;
        leader::wait_for_response(&address, topic, CLIENT_ACCESS_TIMEOUT)
            .await
            .map_err(UnreachableBroker)
    }

    pub(crate) async fn unload(&self) -> Healing {
        self.administer(AdminAction::UnloadAndTrim).await;
        Ok(String::from("the broker reloads the topic on demand"))
    }

    pub(crate) async fn move_topic(&self) -> Healing {
        self.administer(AdminAction::MoveTopic).await;
        self.release_frame();
        self.stay_active().await;
        self.administer(AdminAction::MoveTopicBack).await;
        self.reconnect().await.map(|()| String::from("a broker serves the topic"))
    }

    /// An action that fails leaves its step unconfirmed, and the schedule goes on.
    async fn administer(&self, action: AdminAction) {
        if let Err(error) = admin::inject(self.injection(), action, TopicRole::Source).await {
            let label = admin::label(action, TopicRole::Source);
            self.injection().record_action(&label, Err(error.to_string()));
        }
    }
}

/// Node ids count from 1.
fn index_of(leader: Leader) -> Option<usize> {
    usize::try_from(leader.node).ok()?.checked_sub(1)
}
