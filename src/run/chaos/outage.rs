//! The steps of a schedule that act on a server.

use std::time::{Duration, Instant};

use super::inject::{Healing, Injection};
use crate::brokers::kafka::leader::{self, Leader};
use crate::env::EnvError;
use crate::evidence::event::FaultStage;
use crate::faults::ground::ServerControl;
use crate::faults::restart::READY;
use crate::names::TopicRole;
use crate::run::node::Node;
use crate::spec::admin::AdminAction;
use crate::spec::chaos::Kind;
use crate::wait::{self, Seen};

const LOOK_EVERY: Duration = Duration::from_millis(250);
const CLIENT_ACCESS_LIMIT: Duration = Duration::from_secs(15);

impl Injection {
    pub async fn restart_database(&self) -> Healing {
        // Starting a service creates its database login, so starts wait for the outage.
        let _supervised = self.stage.board.programs.supervised.lock().await;
        self.restart(self.stage.database.first(), None).await
    }

    pub async fn restart_broker(&self) -> Healing {
        let nodes = &self.stage.server.nodes;
        let leader = match self.step.fault {
            Kind::LeaderLoss => Some(self.leader(0, |own| own.is_replicated).await?),
            _ => None,
        };
        let index = leader.unwrap_or(self.step.event as usize % nodes.len());
        let proof = self.restart(&nodes[index], leader).await?;
        if nodes.len() > 1 {
            // The next fault must not take the last copy of a message.
            self.leader(index + 1, |own| own.is_replicated).await?;
        }
        self.reconnect().await?;
        Ok(proof)
    }

    /// Waits until the runner's own clients have reconnected. If the workload drained during the
    /// fault, their next call is a read that must succeed.
    async fn reconnect(&self) -> Result<(), EnvError> {
        let (broker, names) = (&self.stage.broker, &self.stage.names);
        let read = wait::until("the backlog", Instant::now() + READY, LOOK_EVERY, || async {
            for group in names.destinations.values() {
                if let Err(error) = broker.backlog(names, TopicRole::Source, group).await {
                    return Seen::NotYet(error.to_string());
                }
            }
            Seen::Done(())
        });
        read.await.map_err(|e| EnvError::new("reconnect", e))
    }

    /// `leader` is the node's index, if it stays down until another one leads.
    async fn restart(&self, node: &Node, leader: Option<usize>) -> Healing {
        let before = node.state().await?;
        let then = node.take_down(self.step.down()).await?;
        let down = Instant::now();
        self.record(FaultStage::ServerDown { before, then });
        self.release();
        let mut answer = Err(String::from("no response"));
        let probe = async {
            answer = node.ask().await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = probe => {}
            _ = self.last() => {}
        }
        if let Some(old) = leader {
            let new = self.leader(old + 1, |own| index_of(own) != Some(old)).await;
            let moved = new.map(|new| format!("node {} became the leader", new + 1));
            self.record_action("leader election", moved.map_err(|e| e.to_string()));
        }
        let now = node.bring_back(self.step.down()).await?;
        let (answered, told) = (answer.is_ok(), answer.unwrap_or_else(|why| why));
        let down_ms = wait::millis(down.elapsed());
        self.record(FaultStage::ServerBack { now, down_ms, told, answered });
        node.ready(READY).await.map(|()| String::from("the readiness probe succeeded"))
    }

    /// Polls one broker until the source topic has an accepted leader, and returns its index.
    async fn leader(
        &self,
        asked: usize,
        accepts: impl Fn(Leader) -> bool,
    ) -> Result<usize, EnvError> {
        let nodes = &self.stage.server.nodes;
        let address = format!("127.0.0.1:{}", nodes[asked % nodes.len()].link.port());
        let found =
            wait::until("a partition leader", Instant::now() + READY, LOOK_EVERY, || async {
                match leader::of(&address, &self.stage.names.source).await {
                    Ok(own) => match index_of(own) {
                        Some(index) if index < nodes.len() && accepts(own) => Seen::Done(index),
                        _ => Seen::NotYet(format!("{own:?}")),
                    },
                    Err(why) => Seen::NotYet(why),
                }
            });
        found.await.map_err(|e| EnvError::new("cluster", e))
    }

    pub async fn partition(&self) -> Healing {
        let nodes = &self.stage.server.nodes;
        let index = self.leader(0, |own| own.is_replicated).await?;
        let mut peers: Vec<_> = nodes.iter().map(Node::container).collect();
        let isolated = peers.remove(index);
        let isolation = match isolated.isolate(&peers).await {
            Ok(proof) => self.check_client_access(&nodes[index]).await.map(|()| proof),
            Err(error) => return self.missed(&error.to_string()),
        };
        self.record_action(&format!("isolate node {}", index + 1), isolation);
        self.release();
        self.last().await;
        let proof = isolated.rejoin(&peers).await?;
        self.leader(index + 1, |own| own.is_replicated).await?;
        nodes[index].ready(READY).await?;
        self.reconnect().await.map(|()| proof)
    }

    /// Docker only logs a failure to move published ports to another network. A broker that clients
    /// cannot reach is down for them, which is a different fault.
    async fn check_client_access(&self, node: &Node) -> Result<(), String> {
        let address = format!("127.0.0.1:{}", node.link.port());
        let topic = &self.stage.names.source;
        leader::await_response(&address, topic, CLIENT_ACCESS_LIMIT).await.map_err(|why| {
            format!(
                "clients cannot reach the isolated broker, so the container engine may not move \
                 published ports between networks: {why}"
            )
        })
    }

    pub async fn unload(&self) -> Healing {
        let (broker, names) = (&self.stage.broker, &self.stage.names);
        let outcome =
            match broker.administer(names, TopicRole::Source, AdminAction::UnloadAndTrim).await {
                Ok(answer) if answer.holds => Ok(answer.text),
                Ok(answer) => Err(answer.text),
                Err(error) => Err(error.to_string()),
            };
        self.record_action("unload_and_trim of source", outcome);
        Ok(String::from("the broker reloads the topic on demand"))
    }
}

/// Node ids count from 1.
fn index_of(leader: Leader) -> Option<usize> {
    usize::try_from(leader.node).ok()?.checked_sub(1)
}
