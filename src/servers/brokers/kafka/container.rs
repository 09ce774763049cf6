//! Describes the container of a Kafka broker: its image, ports, data volume and the environment
//! variables that configure it. The same description serves the local and the upstream image.

use std::collections::BTreeMap;

use crate::host::containers::spec::{ServerAddresses, ServerSpec};
use crate::names::ServerKind;
use crate::servers::brokers::InvalidSetting;

/// Where the image declares its volume; the named data volume is mounted there.
const DATA_PATH: &str = "/var/lib/kafka/data";

/// Log text that indicates a full disk.
const FULL_DISK: &[&str] = &["No space left on device"];

/// Base64url of sixteen bytes: a restart on the same volume must find the same cluster id.
const CLUSTER_ID: &str = "YWNrcHJvb2YtY2x1c3Rlcg";

/// The container's port for workers, which reach it through the proxy.
const CLIENT_PORT: u16 = 9092;
/// The container's port for the runner, which bypasses the proxy.
const OBSERVER_PORT: u16 = 9095;

/// Scenarios cannot set these, because the runner's addresses, data volume and quorum rely on them.
const RESERVED: [&str; 9] = [
    "advertised.listeners",
    "controller.listener.names",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dirs",
    "node.id",
    "process.roles",
];

/// Variables that the image's `KafkaDockerWrapper` does not turn into broker properties.
const ENTRYPOINT_VARIABLES: [&str; 11] = [
    "KAFKA_VERSION",
    "KAFKA_HEAP_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_JMX_HOSTNAME",
];

/// These default to the number of brokers.
const REPLICATION_FACTORS: [&str; 4] = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "share.coordinator.state.topic.replication.factor",
    "transaction.state.log.replication.factor",
];

/// Small resource use and low minimums for timeouts. A scenario's settings override these.
const DEFAULTS: [(&str, &str); 22] = [
    // One partition for each internal topic.
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.min.isr", "1"),
    ("min.insync.replicas", "1"),
    // A withheld topic must stay absent even if a client requests it.
    ("auto.create.topics.enable", "false"),
    // After SIGKILL, a restarted broker waits for its previous session to expire. The runner
    // lengthens it for a broker that is never killed.
    ("broker.session.timeout.ms", "3000"),
    ("broker.heartbeat.interval.ms", "500"),
    // An abandoned transaction blocks `read_committed` readers until the broker notices it.
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
    // Lower bounds only: the worker or the scenario chooses a group's timeouts.
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "100"),
    ("group.consumer.min.session.timeout.ms", "100"),
    ("group.consumer.min.heartbeat.interval.ms", "50"),
    ("group.share.min.session.timeout.ms", "100"),
    ("group.share.min.heartbeat.interval.ms", "50"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    // From Kafka 4.3, a new share group would wait a second for its first partitions.
    ("group.share.assignment.interval.ms", "0"),
    ("group.share.max.delivery.count.limit", crate::plan::share_groups::HIGHEST_DELIVERY_LIMIT),
    // A heap of 96 MB does not hold the cleaner's default buffer of 128 MB.
    ("log.cleaner.dedupe.buffer.size", "4194304"),
    ("num.network.threads", "2"),
    ("num.io.threads", "2"),
];

/// Describes the container of a Kafka broker, which is also a controller.
///
/// `settings` are broker properties such as `log.retention.ms`.
pub(crate) fn server_spec(
    pin: &str,
    settings: &BTreeMap<String, String>,
    addresses: ServerAddresses,
) -> Result<ServerSpec, InvalidSetting> {
    Ok(ServerSpec {
        kind: ServerKind::Kafka,
        pin: pin.to_owned(),
        local_image: format!("ackproof/kafka:{pin}"),
        upstream_image: format!("apache/kafka:{pin}"),
        command: Vec::new(),
        env: environment(settings, &addresses)?,
        ports: vec![(addresses.behind_link, CLIENT_PORT), (addresses.observer, OBSERVER_PORT)],
        member: addresses.member,
        data_path: DATA_PATH.to_owned(),
        loses_power: false,
        full_disk: FULL_DISK,
        contents: "/opt/kafka/libs/*.jar",
        attest_command: Some(super::version::jar_hash_command()),
    })
}

/// The container's environment. No other variable in it may start with `KAFKA_`.
fn environment(
    settings: &BTreeMap<String, String>,
    addresses: &ServerAddresses,
) -> Result<Vec<(String, String)>, InvalidSetting> {
    let mut properties: BTreeMap<String, String> =
        DEFAULTS.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let broker_count = addresses.cluster_size().to_string();
    properties.extend(REPLICATION_FACTORS.map(|name| (name.to_owned(), broker_count.clone())));
    for (name, value) in settings {
        if RESERVED.contains(&name.as_str()) {
            let reason = "the runner manages this setting; remove it";
            return Err(InvalidSetting::new(ServerKind::Kafka, name, reason));
        }
        properties.insert(name.clone(), value.clone());
    }
    properties.extend(reserved_properties(addresses).map(|(name, value)| (name.to_owned(), value)));

    let mut env = vec![
        ("CLUSTER_ID".to_owned(), CLUSTER_ID.to_owned()),
        // No `-Xss`: the smallest stack that a JVM accepts depends on the kernel's page size.
        // The heap grows only for a search, which has hundreds of partitions and clients at once.
        ("KAFKA_HEAP_OPTS".to_owned(), "-Xms96m -Xmx384m".to_owned()),
        (
            "KAFKA_JVM_PERFORMANCE_OPTS".to_owned(),
            "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData".to_owned(),
        ),
        ("KAFKA_GC_LOG_OPTS".to_owned(), "-Xlog:disable".to_owned()),
    ];
    for (name, value) in properties {
        env.push((variable_name(&name)?, value));
    }
    Ok(env)
}

/// Workers use the listener `LINK`, the runner uses `OBSERVER`, and brokers use `BROKER`. With only
/// a mapped port, a broker could not reach itself and transactions would never commit.
fn reserved_properties(addresses: &ServerAddresses) -> [(&'static str, String); RESERVED.len()] {
    let ServerAddresses { link, observer, member, .. } = addresses;
    let (node_id, host, hosts) = match member {
        Some(member) => (member.number, member.host_name(), member.hosts.clone()),
        None => (1, "localhost".to_owned(), vec!["localhost".to_owned()]),
    };
    let voters: Vec<String> =
        (1_u32..).zip(hosts).map(|(id, host)| format!("{id}@{host}:9093")).collect();
    [
        ("node.id", node_id.to_string()),
        ("process.roles", "broker,controller".to_owned()),
        ("controller.quorum.voters", voters.join(",")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("inter.broker.listener.name", "BROKER".to_owned()),
        ("log.dirs", DATA_PATH.to_owned()),
        (
            "listeners",
            format!(
                "LINK://:{CLIENT_PORT},OBSERVER://:{OBSERVER_PORT},\
                 CONTROLLER://:9093,BROKER://:9094"
            ),
        ),
        (
            "advertised.listeners",
            format!("LINK://127.0.0.1:{link},OBSERVER://127.0.0.1:{observer},BROKER://{host}:9094"),
        ),
        (
            "listener.security.protocol.map",
            "LINK:PLAINTEXT,OBSERVER:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT".to_owned(),
        ),
    ]
}

/// The variable that `kafka.docker.KafkaDockerWrapper` turns into this property: it drops
/// `KAFKA_`, lowers the case and reads `_` as `.`, `__` as `_` and `___` as `-`.
fn variable_name(property: &str) -> Result<String, InvalidSetting> {
    let reject = |reason: &str| Err(InvalidSetting::new(ServerKind::Kafka, property, reason));
    let mut name = String::from("KAFKA_");
    let mut last_was_separator = true;
    for character in property.chars() {
        let separator = match character {
            '.' => Some("_"),
            '_' => Some("__"),
            '-' => Some("___"),
            'a'..='z' | '0'..='9' => None,
            _ => return reject("the name may contain only a-z, 0-9, '.', '_' and '-'"),
        };
        // Adjacent, leading or trailing separators would be decoded as a different property.
        if separator.is_some() && last_was_separator {
            return reject("each separator must be between letters or digits");
        }
        last_was_separator = separator.is_some();
        match separator {
            Some(text) => name.push_str(text),
            None => name.push(character.to_ascii_uppercase()),
        }
    }
    if last_was_separator {
        return reject("each separator must be between letters or digits");
    }
    if ENTRYPOINT_VARIABLES.contains(&name.as_str()) || name["KAFKA_".len()..].contains("KAFKA_") {
        return reject("the image's entrypoint script reserves this variable; remove the setting");
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::containers::spec::ClusterMember;

    const PORTS: ServerAddresses =
        ServerAddresses { link: 20001, behind_link: 20002, observer: 20003, member: None };

    fn value<'a>(spec: &'a ServerSpec, name: &str) -> Vec<&'a str> {
        spec.env.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str()).collect()
    }

    /// Decodes a variable as `KafkaDockerWrapper` does.
    fn property_name(variable: &str) -> String {
        variable["KAFKA_".len()..]
            .to_lowercase()
            .replace('_', ".")
            .replace("...", "-")
            .replace("..", "_")
    }

    #[test]
    fn a_property_name_round_trips_through_its_variable() {
        for property in ["log.retention.ms", "node.id", "a.b-c_d", "sasl.oauthbearer.x-y.z_1"] {
            assert_eq!(property_name(&variable_name(property).unwrap()), property);
        }
        assert_eq!(variable_name("log.retention.ms").unwrap(), "KAFKA_LOG_RETENTION_MS");
    }

    #[test]
    fn a_name_that_would_not_round_trip_is_rejected() {
        for property in
            ["", ".", "a.", "_a", "a..b", "a._b", "A.b", "a b", "a=b", "a\nb", "heap.opts", "ü"]
        {
            assert!(variable_name(property).is_err(), "{property:?}");
        }
        assert!(variable_name("my.kafka.port").is_err(), "3.9 drops every KAFKA_ in a name");
    }

    #[test]
    fn the_proxy_port_is_advertised_and_the_observer_port_is_mapped() {
        let spec = server_spec("4.3.1", &BTreeMap::new(), PORTS).unwrap();
        assert_eq!(
            value(&spec, "KAFKA_ADVERTISED_LISTENERS"),
            ["LINK://127.0.0.1:20001,OBSERVER://127.0.0.1:20003,BROKER://localhost:9094"]
        );
        assert_eq!(
            value(&spec, "KAFKA_LISTENERS"),
            ["LINK://:9092,OBSERVER://:9095,CONTROLLER://:9093,BROKER://:9094"]
        );
        assert_eq!(spec.ports, [(20002, 9092), (20003, 9095)]);
        assert_eq!(spec.local_image, "ackproof/kafka:4.3.1");
        assert_eq!(spec.upstream_image, "apache/kafka:4.3.1");
        assert_eq!(value(&spec, "KAFKA_LOG_DIRS"), [spec.data_path.as_str()]);
    }

    #[test]
    fn brokers_of_a_cluster_form_a_quorum_and_each_has_a_replica() {
        let addresses = ServerAddresses { member: ClusterMember::all("k", 3).nth(1), ..PORTS };
        let spec = server_spec("4.3.1", &BTreeMap::new(), addresses).unwrap();
        assert_eq!(value(&spec, "KAFKA_NODE_ID"), ["2"]);
        assert_eq!(
            value(&spec, "KAFKA_CONTROLLER_QUORUM_VOTERS"),
            ["1@k-1:9093,2@k-2:9093,3@k-3:9093"]
        );
        assert_eq!(
            value(&spec, "KAFKA_ADVERTISED_LISTENERS"),
            ["LINK://127.0.0.1:20001,OBSERVER://127.0.0.1:20003,BROKER://k-2:9094"]
        );
        assert_eq!(value(&spec, "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"), ["3"]);
    }

    #[test]
    fn a_scenario_setting_overrides_the_default() {
        let settings = BTreeMap::from([
            ("broker.session.timeout.ms".to_owned(), "9000".to_owned()),
            ("log.retention.ms".to_owned(), "1000".to_owned()),
        ]);
        let spec = server_spec("4.3.1", &settings, PORTS).unwrap();
        assert_eq!(value(&spec, "KAFKA_BROKER_SESSION_TIMEOUT_MS"), ["9000"]);
        assert_eq!(value(&spec, "KAFKA_LOG_RETENTION_MS"), ["1000"]);
    }

    #[test]
    fn the_jvm_chooses_its_stack_size() {
        let spec = server_spec("4.3.1", &BTreeMap::new(), PORTS).unwrap();
        assert!(spec.env.iter().all(|(_, value)| !value.contains("-Xss")), "{:?}", spec.env);
        assert!(!include_str!("../../../../ci/images/kafka/warm-up").contains("-Xss"));
    }

    #[test]
    fn reserved_properties_cannot_be_overridden() {
        for name in RESERVED {
            let settings = BTreeMap::from([(name.to_owned(), "x".to_owned())]);
            assert!(server_spec("4.3.1", &settings, PORTS).is_err(), "{name}");
        }
    }
}
