//! What a unit tells its workers and its history about a server.

use super::Server;
use super::seeds::FROM_COMPOSE;
use crate::evidence::event::{AttestedComponent, AttestedVersion, Event};
use crate::names::BrokerKind;
use crate::names::pulsar_node::PulsarNode;
use crate::servers::proxy::TcpProxy;

impl Server {
    /// The proxy that clients connect to first. That of a Pulsar cluster is a load balancer, so a
    /// client can look up the topic's new owner whichever broker is down.
    pub(crate) fn entry_proxy(&self) -> &TcpProxy {
        let is_zookeeper = |(_, node)| node == PulsarNode::ZOOKEEPER;
        let balancer =
            self.nodes.iter().find(|node| node.pulsar_cluster().is_some_and(is_zookeeper));
        &balancer.unwrap_or(self.first_node()).link
    }

    /// The address of the broker's proxy.
    pub(crate) fn broker_url(&self, broker: BrokerKind) -> String {
        let port = self.entry_proxy().port();
        match broker {
            BrokerKind::Kafka => format!("127.0.0.1:{port}"),
            BrokerKind::Pulsar => format!("pulsar://127.0.0.1:{port}"),
        }
    }

    /// Set if it runs the image of a Compose project instead of the pinned one.
    pub(crate) fn project_image_record(&self) -> Option<Event> {
        let image = self.image.name.clone();
        (self.image.source == FROM_COMPOSE).then_some(Event::ProjectPostgres { image })
    }

    pub(crate) fn attestation_record(&self) -> Event {
        Event::Attested(AttestedVersion {
            subject: AttestedComponent::Server(self.key.kind),
            pin: self.key.pin.clone(),
            version: self.attested.version.clone(),
            grade: self.attested.grade,
            artifact: self.first_node().append_image_digest(self.attested.artifact.clone()),
            plausibility: self.attested.plausibility.clone(),
        })
    }
}
