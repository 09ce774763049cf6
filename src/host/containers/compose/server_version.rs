//! Derives the version of a server from the image of its Compose service. Only images whose
//! numbering is known have one: `debezium/kafka:3.0`, for example, is not Kafka 3.0.

use std::collections::BTreeSet;

use super::error::ComposeError;
use super::kind::ServiceKind;
use super::project::{Project, Service};
use crate::names::{BrokerKind, ServerKind};
use crate::suite::definition::pins::is_pin;

/// Confluent Platform 7.0 has Kafka 3.0, and 8.0 has 4.0. Their minor versions are the same.
const CONFLUENT_MAJOR_OFFSET: u32 = 4;
const OLDEST_CONFLUENT_MAJOR: u32 = 7;

#[derive(Debug, thiserror::Error)]
pub(crate) enum VersionError {
    #[error(transparent)]
    Project(#[from] ComposeError),
    #[error("no service runs {0}")]
    NoServer(ServerKind),
    #[error("its services have the versions {}; choose one with `service`", .0.join(" and "))]
    SeveralVersions(Vec<String>),
    #[error("the service `{0}` builds its own image, which has no version")]
    NoImage(String),
    #[error("`{image}` is not a known image of {server}, so its tag may not be {server}'s version")]
    UnknownImage { image: String, server: ServerKind },
    #[error("the tag of `{image}` names no release of {server}; give the image a version")]
    NoVersion { image: String, server: ServerKind },
}

impl Project {
    /// The services that run this server.
    pub(crate) fn services_running(&self, server: ServerKind) -> Vec<&Service> {
        let kind = match server {
            ServerKind::Kafka => ServiceKind::Broker(BrokerKind::Kafka),
            ServerKind::Pulsar => ServiceKind::Broker(BrokerKind::Pulsar),
            ServerKind::Postgres => ServiceKind::Postgres,
        };
        self.services.values().filter(|service| service.kind() == kind).collect()
    }

    /// The version of the named service, or else the one of all services that run the server.
    pub(crate) fn server_version(
        &self,
        server: ServerKind,
        name: Option<&str>,
    ) -> Result<String, VersionError> {
        let services = match name {
            Some(name) => vec![self.service(name)?],
            None => self.services_running(server),
        };
        let mut versions = BTreeSet::new();
        for service in services {
            match service.software_image() {
                "" => return Err(VersionError::NoImage(service.name.clone())),
                image => versions.insert(version_of_image(server, image)?),
            };
        }
        if versions.len() > 1 {
            return Err(VersionError::SeveralVersions(versions.into_iter().collect()));
        }
        versions.pop_first().ok_or(VersionError::NoServer(server))
    }
}

fn version_of_image(server: ServerKind, image: &str) -> Result<String, VersionError> {
    // A registry or a mirror adds segments at the start.
    let mut segments = image.split('@').next().unwrap_or(image).rsplit('/');
    let last = segments.next().unwrap_or_default();
    let owner = segments.next().unwrap_or_default();
    let (name, tag) = last.split_once(':').unwrap_or((last, ""));
    let version = match (server, owner, name) {
        (ServerKind::Kafka, "apache" | "ackproof", "kafka" | "kafka-native")
        | (ServerKind::Pulsar, "ackproof", "pulsar")
        | (ServerKind::Pulsar, "apachepulsar", "pulsar" | "pulsar-all" | "pulsar-standalone") => {
            is_pin(tag).then(|| tag.to_owned())
        }
        (ServerKind::Kafka, "bitnami" | "bitnamilegacy" | "ubuntu", "kafka")
        | (ServerKind::Pulsar, "streamnative", "sn-pulsar" | "pulsar" | "pulsar-all") => {
            leading_numbers(tag, 3)
        }
        (ServerKind::Kafka, "confluentinc", "cp-kafka" | "cp-server" | "confluent-local") => {
            kafka_of_confluent(tag)
        }
        (ServerKind::Kafka, "strimzi", "kafka") => {
            tag.split_once("-kafka-").and_then(|(_, kafka)| leading_numbers(kafka, 3))
        }
        (ServerKind::Postgres, _, "postgres" | "postgresql" | "postgis") => leading_numbers(tag, 2),
        (ServerKind::Postgres, _, "pgvector" | "timescaledb" | "timescaledb-ha") => {
            tag.split('-').find_map(|part| leading_numbers(part.strip_prefix("pg")?, 2))
        }
        _ => return Err(VersionError::UnknownImage { image: image.to_owned(), server }),
    };
    // A broker's major version alone moves from one release line to the next.
    let version = version.filter(|version| server == ServerKind::Postgres || version.contains('.'));
    version.ok_or_else(|| VersionError::NoVersion { image: image.to_owned(), server })
}

/// At most `count` of the dotted numbers before the tag's label.
fn leading_numbers(tag: &str, count: usize) -> Option<String> {
    let numbers = tag.split('-').next()?;
    let kept: Vec<&str> = numbers.split('.').take(count).collect();
    is_pin(numbers).then(|| kept.join("."))
}

/// Only the release line, because Confluent numbers its patches itself.
fn kafka_of_confluent(tag: &str) -> Option<String> {
    let mut numbers = tag.split(['.', '-']).map(|number| number.parse::<u32>().ok());
    let major = numbers.next()?.filter(|major| *major >= OLDEST_CONFLUENT_MAJOR)?;
    let minor = numbers.next()??;
    Some(format!("{}.{minor}", major - CONFLUENT_MAJOR_OFFSET))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::ServerKind::{Kafka, Postgres, Pulsar};

    #[test]
    fn a_known_image_has_the_version_of_its_server() {
        for (server, image, expected) in [
            (Kafka, "apache/kafka:4.1.2@sha256:00", "4.1.2"),
            (Kafka, "localhost:5000/apache/kafka-native:4.4.0-rc1", "4.4.0-rc1"),
            (Kafka, "bitnami/kafka:3.7.1-debian-12-r4", "3.7.1"),
            (Kafka, "confluentinc/cp-kafka:7.9.2", "3.9"),
            (Kafka, "confluentinc/cp-server:8.1.0.arm64", "4.1"),
            (Kafka, "strimzi/kafka:0.45.0-kafka-3.9.0", "3.9.0"),
            (Pulsar, "apachepulsar/pulsar-all:4.0.7", "4.0.7"),
            (Pulsar, "streamnative/sn-pulsar:4.0.1.2", "4.0.1"),
            (Postgres, "postgres:16.10-alpine3.22", "16.10"),
            (Postgres, "postgis/postgis:17-3.5", "17"),
            (Postgres, "pgvector/pgvector:0.8.0-pg16", "16"),
        ] {
            assert_eq!(version_of_image(server, image).unwrap(), expected, "{image}");
        }
    }

    #[test]
    fn a_moving_tag_or_another_numbering_is_no_version() {
        for image in ["apache/kafka", "apache/kafka:latest", "bitnami/kafka:3", "apache/kafka:"] {
            let error = version_of_image(Kafka, image).unwrap_err();
            assert!(matches!(error, VersionError::NoVersion { .. }), "{image}");
        }
        for image in ["debezium/kafka:3.0", "redpandadata/redpanda:v24.1.1", "postgres:17"] {
            let error = version_of_image(Kafka, image).unwrap_err();
            assert!(matches!(error, VersionError::UnknownImage { .. }), "{image}");
        }
    }

    #[test]
    fn services_with_different_versions_need_a_name() {
        let config = r#"{"services": {
            "old": {"image": "apache/kafka:4.1.2"}, "new": {"image": "apache/kafka:4.3.1"},
            "db": {"image": "postgres:17"}}}"#;
        let project = Project::parse(config).unwrap();
        assert_eq!(project.server_version(Postgres, None).unwrap(), "17");
        assert_eq!(project.server_version(Kafka, Some("old")).unwrap(), "4.1.2");
        let error = project.server_version(Kafka, None).unwrap_err();
        assert!(matches!(error, VersionError::SeveralVersions(_)), "{error}");
        assert!(project.server_version(Pulsar, None).is_err());
    }
}
