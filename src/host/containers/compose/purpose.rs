//! Tells a project's own applications from its servers, consoles, telemetry and jobs.

use super::kind::ServiceKind;
use super::project::{Condition, Project, Service};
use super::words::{has_word, is_listed, words_of};

const CONSOLES: &str = "kafdrop akhq kafkahq kowl kouncil kpow kafbat cmak conduktor lenses dekaf \
    kcat kafkacat pgadmin pgweb pghero adminer phpmyadmin cloudbeaver dbgate redisinsight kibana \
    grafana metabase superset portainer dozzle swagger jupyter notebook watchtower";
/// An image is a console if its name has one of these beside the name of a server.
const CONSOLE_WORDS: &str = "ui webui gui console manager express commander dashboard dashboards \
    magic center viewer cli";
const TELEMETRY: &str = "otel opentelemetry jaeger jaegertracing zipkin prometheus alertmanager \
    pushgateway loki promtail tempo alloy cadvisor datadog fluent fluentd filebeat metricbeat \
    telegraf statsd seq kminion burrow pyroscope";
const SERVERS: &str = "redis valkey keydb dragonfly memcached mysql mariadb percona mssql mongo \
    mongodb cassandra scylla clickhouse cockroach couchdb couchbase dynamodb elasticsearch \
    opensearch logstash meilisearch solr qdrant neo4j influxdb questdb etcd consul vault minio \
    localstack azurite rabbitmq nats activemq mosquitto keycloak nginx traefik haproxy envoy caddy \
    kong pgbouncer pgpool pgcat postgrest mailhog mailpit maildev wiremock mockserver toxiproxy \
    registry karapace apicurio debezium ksqldb ksql";
const REPLACED_SERVERS: &str = "kafka redpanda redpandadata pulsar postgres confluentinc";
/// An image such as `redis-consumer` or `kafka-to-mongo` is named after what it uses.
const CLIENT_WORDS: &str = "consumer producer worker listener processor subscriber writer sink \
    indexer service app api to";
/// A project's own service or folder with one of these in its name shows data to people.
const DASHBOARD_WORDS: &str = "dashboard dashboards console ui webui gui frontend viewer streamlit";
/// Redis, MySQL, SQL Server, MongoDB, Cassandra, Memcached and AMQP.
const SERVER_PORTS: [u16; 7] = [6379, 3306, 1433, 27017, 9042, 11211, 5672];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Third-party software that applications connect to.
    Server,
    /// A tool for people, which no application needs.
    Console,
    Telemetry,
    /// A task that exits when its work is done.
    Job,
    Application,
}

impl Project {
    pub(crate) fn purpose(&self, service: &Service) -> Purpose {
        if service.kind() != ServiceKind::Other {
            return Purpose::Server;
        }
        let mut declared =
            self.services.values().filter_map(|client| client.depends_on.get(&service.name));
        if declared.any(|dependency| dependency.condition == Condition::Completed) {
            return Purpose::Job;
        }
        let third_party = service.third_party_purpose();
        // A server's image runs a job only if it gets another command, and a server to work on.
        let is_client = service.arguments().next().is_some()
            && self
                .services
                .values()
                .any(|other| other.name != service.name && self.uses(service, other));
        if service.job_kind().is_some() && (third_party.is_none() || is_client) {
            return Purpose::Job;
        }
        third_party.unwrap_or(Purpose::Application)
    }
}

impl Service {
    /// What its image is known for, unless it is a broker or PostgreSQL.
    pub(super) fn third_party_purpose(&self) -> Option<Purpose> {
        // The owner tells what `redpandadata/console` is. A registry's host tells nothing.
        let reference = self.software_image().split('@').next().unwrap_or_default();
        let owner = reference.rsplit('/').nth(1).filter(|owner| !owner.contains(['.', ':']));
        let name = format!("{} {}", owner.unwrap_or_default(), self.software());
        let has = |list: &str| has_word(&name, list);
        let names_server = has(SERVERS) || has(REPLACED_SERVERS);
        if has_word(self.software(), CLIENT_WORDS) {
            None
        } else if has(TELEMETRY) || has("exporter") && (names_server || has("node jmx")) {
            Some(Purpose::Telemetry)
        } else if has(CONSOLES) || names_server && has(CONSOLE_WORDS) {
            Some(Purpose::Console)
        } else {
            let has_server_port = SERVER_PORTS.iter().any(|port| self.declares_port(*port));
            let is_server = has(SERVERS) || names_server && has("connect rest") || has_server_port;
            is_server.then_some(Purpose::Server)
        }
    }

    pub(super) fn is_schema_registry(&self) -> bool {
        has_word(self.software(), "registry karapace")
    }

    pub(super) fn is_named_as_producer(&self) -> bool {
        let producers = "producer publisher generator simulator loadgen datagen";
        let mut words = words_of(&self.name).into_iter();
        let role = words.rfind(|word| !is_listed(word, "service app"));
        role.is_some_and(|word| is_listed(&word, producers))
    }
}

/// Whether the name of a service or a path is that of a dashboard, a console or a monitoring tool.
/// It is too weak a sign to decide what starts, so [`Purpose`] does not depend on it.
pub(crate) fn names_dashboard(name: &str) -> bool {
    is_listed(name, CONSOLES) || is_listed(name, TELEMETRY) || has_word(name, DASHBOARD_WORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_tells_the_purpose() {
        for (image, expected) in [
            ("provectuslabs/kafka-ui", Purpose::Console),
            ("mirror.example/redpandadata/console:v3", Purpose::Console),
            ("dpage/pgadmin4", Purpose::Console),
            ("jaegertracing/all-in-one", Purpose::Telemetry),
            ("danielqsj/kafka-exporter", Purpose::Telemetry),
            ("confluentinc/cp-schema-registry", Purpose::Server),
            ("confluentinc/cp-kafka-connect", Purpose::Server),
            ("acme/hardened-valkey", Purpose::Server),
            ("flyway/flyway", Purpose::Job),
            ("acme/kafka-to-mongo", Purpose::Application),
            ("registry.example/order-manager", Purpose::Application),
            ("python:3", Purpose::Application),
        ] {
            let service = Service { image: Some(image.to_owned()), ..Service::default() };
            assert_eq!(Project::default().purpose(&service), expected, "{image}");
        }
    }
}
