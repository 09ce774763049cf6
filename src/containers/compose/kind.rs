//! Recognises the brokers and PostgreSQL servers of a Compose project, which ackproof replaces.

use super::project::{Project, Service};
use crate::names::BrokerKind;

/// The last segment of an image's name.
const KAFKA_IMAGES: [&str; 8] = [
    "kafka",
    "kafka-native",
    "cp-kafka",
    "cp-server",
    "cp-enterprise-kafka",
    "confluent-local",
    "redpanda",
    "kafka-kraft",
];
const PULSAR_IMAGES: [&str; 4] = ["pulsar", "pulsar-all", "pulsar-standalone", "sn-pulsar"];
const POSTGRES_IMAGES: [&str; 6] =
    ["postgres", "postgresql", "postgis", "pgvector", "timescaledb", "timescaledb-ha"];
const ZOOKEEPER_IMAGES: [&str; 2] = ["zookeeper", "cp-zookeeper"];
/// A server's image runs a client if its command has one of these.
const BROKER_CLIENTS: [&str; 6] = [
    "kafka-topics",
    "kafka-configs",
    "kafka-console",
    "rpk topic",
    "pulsar-admin",
    "pulsar-client",
];
const POSTGRES_CLIENTS: [&str; 4] = ["psql", "pg_restore", "pg_dump", "createdb"];
/// A server's image runs a server if its command has one of these, even beside a client.
const SERVER_COMMANDS: [&str; 6] = [
    "kafka-server-start",
    "/docker/run",
    "/kafka/run.sh",
    "redpanda start",
    "pulsar standalone",
    "pulsar broker",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServiceKind {
    Broker(BrokerKind),
    /// ZooKeeper, or a job that creates topics. It is not needed with ackproof's broker.
    BrokerSupport,
    Postgres,
    Other,
}

impl Project {
    /// The distinct kinds of its brokers.
    pub(crate) fn brokers(&self) -> Vec<BrokerKind> {
        let mut kinds = vec![BrokerKind::Kafka, BrokerKind::Pulsar];
        kinds.retain(|kind| {
            self.services.values().any(|service| service.kind() == ServiceKind::Broker(*kind))
        });
        kinds
    }
}

impl Service {
    /// The last segment of its image's name, without the tag: `cp-kafka` or `valkey`.
    pub(crate) fn image_name(&self) -> &str {
        let last_segment = self.image.as_deref().unwrap_or_default().rsplit('/').next();
        last_segment.and_then(|name| name.split([':', '@']).next()).unwrap_or_default()
    }

    pub(crate) fn kind(&self) -> ServiceKind {
        let image = self.image_name();
        let command = self.arguments().collect::<Vec<_>>().join(" ");
        let runs = |programs: &[&str]| programs.iter().any(|program| command.contains(program));
        let has_listeners = self.has_kafka_listeners();
        let broker = if KAFKA_IMAGES.contains(&image) || has_listeners {
            Some(BrokerKind::Kafka)
        } else {
            PULSAR_IMAGES.contains(&image).then_some(BrokerKind::Pulsar)
        };
        if let Some(broker) = broker {
            let is_server = has_listeners || runs(&SERVER_COMMANDS);
            // A command that waits for another service, and has no port, is a job.
            let is_script = !command.is_empty() && !self.depends_on.is_empty() && !self.has_ports();
            let is_job = !is_server && (runs(&BROKER_CLIENTS) || is_script);
            return if is_job { ServiceKind::BrokerSupport } else { ServiceKind::Broker(broker) };
        }
        if ZOOKEEPER_IMAGES.contains(&image) {
            return ServiceKind::BrokerSupport;
        }
        let has_data_folder =
            self.volumes.iter().any(|volume| volume.target.starts_with("/var/lib/postgresql"));
        let is_script = !command.is_empty() && self.variable("PGHOST").is_some();
        let is_client = runs(&POSTGRES_CLIENTS) || is_script;
        if has_data_folder || POSTGRES_IMAGES.contains(&image) && !is_client {
            return ServiceKind::Postgres;
        }
        ServiceKind::Other
    }

    /// Recognises other Kafka images. The setting alone is not enough, because all services of a
    /// project can share one `env_file`.
    fn has_kafka_listeners(&self) -> bool {
        let is_named_kafka = ["kafka", "broker"].contains(&self.name.as_str())
            || self.build.is_none() && self.image_name().contains("kafka");
        let settings = ["KAFKA_ADVERTISED_LISTENERS", "KAFKA_CFG_ADVERTISED_LISTENERS"];
        is_named_kafka && settings.iter().any(|name| self.variable(name).is_some())
    }

    fn has_ports(&self) -> bool {
        !self.ports.is_empty() || !self.expose.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn servers_are_told_from_their_clients_and_tools() {
        let kafka = ServiceKind::Broker(BrokerKind::Kafka);
        let pulsar = ServiceKind::Broker(BrokerKind::Pulsar);
        for (image, command, expected) in [
            ("confluentinc/cp-kafka:7.6.0", "", kafka),
            ("localhost:5000/apache/kafka@sha256:0a", "", kafka),
            ("apache/kafka", "kafka-topics.sh --create", ServiceKind::BrokerSupport),
            ("apachepulsar/pulsar", "bin/pulsar standalone & bin/pulsar-admin", pulsar),
            ("bitnami/zookeeper", "", ServiceKind::BrokerSupport),
            ("provectuslabs/kafka-ui", "", ServiceKind::Other),
            ("postgres:17-alpine", "postgres -c fsync=off", ServiceKind::Postgres),
            ("postgres:17", "psql -f seed.sql", ServiceKind::Other),
            ("valkey/valkey", "", ServiceKind::Other),
        ] {
            let definition = json!({"image": image, "command": [command]});
            let service: Service = serde_json::from_value(definition).expect("a service");
            assert_eq!(service.kind(), expected, "{image} {command}");
        }
    }
}
