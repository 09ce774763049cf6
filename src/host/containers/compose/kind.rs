//! Recognises the brokers and PostgreSQL servers of a Compose project, which ackproof replaces.

use super::project::{Project, Service};
use super::shell::file_name;
use super::topic_jobs::PULSAR_ADMIN_PATH;
use super::words::{has_word, is_listed, words_of};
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
/// In the name of another image. It can also be that of a client, such as a backup tool.
const POSTGRES_WORDS: &str = "postgres postgresql pg postgis pgvector pgvecto timescaledb citus \
    paradedb";
const ZOOKEEPER_IMAGES: [&str; 2] = ["zookeeper", "cp-zookeeper"];
/// A server's image runs a client if its command has one of these.
const BROKER_CLIENTS: [&str; 7] = [
    PULSAR_ADMIN_PATH,
    "kafka-topics",
    "kafka-configs",
    "kafka-console",
    "rpk topic",
    "pulsar-admin",
    "pulsar-client",
];
const POSTGRES_CLIENTS: [&str; 4] = ["psql", "pg_restore", "pg_dump", "createdb"];
/// A server's image runs a server if its command has one of these, even beside a client.
const SERVER_COMMANDS: [&str; 7] = [
    "kafka-server-start",
    "/docker/run",
    "/kafka/run.sh",
    "redpanda start",
    "pulsar standalone",
    "pulsar broker",
    "pulsar proxy",
];
const SUPPORT_COMMANDS: [&str; 4] =
    ["zookeeper-server-start", "pulsar zookeeper", "pulsar bookie", "initialize-cluster-metadata"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServiceKind {
    Broker(BrokerKind),
    /// ZooKeeper, a bookie, or a job that runs a broker's own tools. It is never started.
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
        short_name(self.image.as_deref().unwrap_or_default())
    }

    /// The image whose program it runs. It is empty if the project builds that program.
    pub(super) fn software_image(&self) -> &str {
        let image = self.build.as_ref().map_or(&self.image, |build| &build.wrapped_image);
        image.as_deref().unwrap_or_default()
    }

    pub(super) fn software(&self) -> &str {
        short_name(self.software_image())
    }

    pub(crate) fn kind(&self) -> ServiceKind {
        if let Some(broker) = self.broker_software() {
            let is_server = self.runs_broker();
            return if is_server {
                ServiceKind::Broker(broker)
            } else {
                ServiceKind::BrokerSupport
            };
        }
        if self.has_image_in(&ZOOKEEPER_IMAGES) || self.ends_with_broker_tool() {
            return ServiceKind::BrokerSupport;
        }
        if self.is_postgres() { ServiceKind::Postgres } else { ServiceKind::Other }
    }

    pub(super) fn is_broker(&self) -> bool {
        matches!(self.kind(), ServiceKind::Broker(_))
    }

    /// A build with a command of its own can use a server's image merely as its runtime.
    fn has_image_in(&self, images: &[&str]) -> bool {
        let keeps_program = self.arguments().next().is_none();
        images.contains(&self.image_name()) || keeps_program && images.contains(&self.software())
    }

    fn runs(&self, programs: &[&str]) -> bool {
        let command = self.command_line();
        programs.iter().any(|program| command.contains(program))
    }

    /// `kafka-2` is named as Kafka, but `kafka-consumer` is not.
    fn is_named_as(&self, names: &str) -> bool {
        words_of(&self.name).last().is_some_and(|word| is_listed(word, names))
    }

    fn broker_software(&self) -> Option<BrokerKind> {
        let is_kafka = self.has_image_in(&KAFKA_IMAGES)
            || self.has_kafka_listeners()
            || self.runs(&["kafka-server-start", "redpanda start"])
            || self.is_named_as("kafka broker redpanda") && self.declares_port(9092);
        if is_kafka {
            return Some(BrokerKind::Kafka);
        }
        let is_pulsar = self.has_image_in(&PULSAR_IMAGES)
            || self.runs(&["pulsar standalone", "bin/pulsar "])
            || self.is_named_as("pulsar broker") && self.declares_port(6650);
        is_pulsar.then_some(BrokerKind::Pulsar)
    }

    /// Whether a broker's image runs the broker, as opposed to a tool or another component.
    fn runs_broker(&self) -> bool {
        if self.has_kafka_listeners() || self.runs(&SERVER_COMMANDS) {
            return true;
        }
        // A command that waits for another service, and has no port, is a job.
        let has_command = self.arguments().next().is_some();
        let is_script = has_command && !self.depends_on.is_empty() && !self.has_ports();
        let is_job = is_script || self.runs(&BROKER_CLIENTS) || has_word(&self.name, "init setup");
        !is_job && !self.runs(&SUPPORT_COMMANDS)
    }

    /// An application can run such a tool too, but only before its own program.
    fn ends_with_broker_tool(&self) -> bool {
        if !self.runs(&BROKER_CLIENTS) || self.runs(&POSTGRES_CLIENTS) {
            return false;
        }
        let words = self.last_command();
        let program = words.first().map_or("", |path| file_name(path)).trim_end_matches(".sh");
        is_listed(program, "kafka-topics kafka-configs rpk pulsar-admin")
            || program == "curl" && words.iter().any(|word| word.contains(PULSAR_ADMIN_PATH))
    }

    /// Recognises other Kafka images. The setting alone is not enough, because all services of a
    /// project can share one `env_file`.
    fn has_kafka_listeners(&self) -> bool {
        let settings = ["KAFKA_ADVERTISED_LISTENERS", "KAFKA_CFG_ADVERTISED_LISTENERS"];
        settings.iter().filter_map(|name| self.variable(name)).any(|listeners| {
            listeners.contains(&format!("//{}:", self.name))
                || ["kafka", "broker"].contains(&self.name.as_str())
                || self.software().contains("kafka") && self.third_party_purpose().is_none()
        })
    }

    fn is_postgres(&self) -> bool {
        // A console or a pooler can have the server's variables, its port and even its folder.
        let has_known_image = self.has_image_in(&POSTGRES_IMAGES);
        let is_variant = self.software().ends_with("postgres");
        if self.third_party_purpose().is_some() && !has_known_image && !is_variant {
            return false;
        }
        let program = self.arguments().next().map(file_name);
        if self.mounts("/var/lib/postgresql")
            || program == Some("postgres") && self.has_server_settings()
        {
            return true;
        }
        let has_server = self.variable("PGHOST").is_some()
            || !self.depends_on.is_empty() && self.job_kind().is_some();
        if self.runs(&POSTGRES_CLIENTS) || program.is_some() && has_server {
            return false;
        }
        has_known_image || self.has_server_settings() && self.resembles_postgres()
    }

    fn resembles_postgres(&self) -> bool {
        let mut health_test = self.healthcheck.iter().flat_map(|check| &check.test);
        // A client can have any one of these.
        let hints = [
            self.is_named_as("db database postgres postgresql pg"),
            has_word(self.software(), POSTGRES_WORDS),
            self.variable("PGDATA").is_some(),
            health_test.any(|word| word.contains("pg_isready")),
        ];
        self.mounts("/docker-entrypoint-initdb.d")
            || self.declares_port(5432)
            || hints.into_iter().filter(|applies| *applies).count() > 1
    }

    fn mounts(&self, folder: &str) -> bool {
        self.volumes.iter().any(|volume| volume.target.starts_with(folder))
    }

    /// Clients often share these variables, but then they depend on the server or name it.
    fn has_server_settings(&self) -> bool {
        let is_own = |host: &str| {
            [self.name.as_str(), "localhost"].contains(&host)
                || self.hostname.iter().chain(&self.container_name).any(|name| name == host)
        };
        self.variables().any(|(name, _)| name.starts_with("POSTGRES"))
            && self.depends_on.is_empty()
            && self.variable("POSTGRES_HOST").is_none_or(is_own)
    }
}

fn short_name(image: &str) -> &str {
    file_name(image).split([':', '@']).next().unwrap_or_default()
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

    #[test]
    fn a_server_is_recognised_under_another_image_name() {
        let shared = json!({"POSTGRES_PASSWORD": "a", "KAFKA_ADVERTISED_LISTENERS": "A://bus:1"});
        let port = json!([{"target": 5432}]);
        let config = json!({"services": {
            "bus": {"image": "acme/events", "environment": shared},
            "db": {"image": "acme/postgres-with-cron", "environment": shared},
            "store": {"image": "acme/sql", "environment": shared, "ports": port},
            "built": {"build": {"dockerfile_inline": "FROM postgis/postgis\nCOPY a /"}},
            "topics": {"image": "acme/tools", "command": ["kafka-topics.sh", "--create"]},
            "pooler": {"image": "bitnami/pgbouncer", "environment": shared, "ports": port},
            "sink": {"image": "acme/postgres-sink", "environment": shared},
            "loader": {"build": {"dockerfile_inline": "FROM postgres\nCMD load"}},
        }});
        let project = Project::parse(&config.to_string()).expect("a project");
        for (name, service) in &project.services {
            let expected = match name.as_str() {
                "bus" => ServiceKind::Broker(BrokerKind::Kafka),
                "db" | "store" | "built" => ServiceKind::Postgres,
                "topics" => ServiceKind::BrokerSupport,
                _ => ServiceKind::Other,
            };
            assert_eq!(service.kind(), expected, "{name}");
        }
    }
}
