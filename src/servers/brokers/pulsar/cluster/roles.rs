//! Configures each role of a cluster: ZooKeeper, the bookies and the brokers. Nodes reach each
//! other by container name. Clients get only the proxy's addresses, from a second listener of each
//! broker.

use crate::host::containers::spec::{ClusterMember, ServerAddresses};
use crate::names::ServerKind;
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::servers::brokers::InvalidSetting;
use crate::servers::brokers::pulsar::container::{
    ADMIN_PORT, BROKER_MEMORY, Config, Process, config_with, owned,
};

const CLUSTER_NAME: &str = "ackproof";
/// A look-up that arrives on this port of a broker is answered with the address of a proxy.
const CLIENT_PORT: u16 = 6651;
/// How long ZooKeeper takes to drop a killed node. With the default of 30 s, a failover takes about
/// a minute. A much shorter session expires on a busy machine.
const SESSION_TIMEOUT_MS: &str = "6000";

/// Scenarios cannot set these, because they would lead a node or a client out of the cluster.
const RESERVED: [&str; 16] = [
    "advertisedListeners",
    "bindAddresses",
    "bookieId",
    "bookiePort",
    "bookkeeperMetadataServiceUri",
    "configurationMetadataStoreUrl",
    "configurationStoreServers",
    "globalZookeeperServers",
    "internalListenerName",
    "journalDirectories",
    "journalDirectory",
    "ledgerDirectories",
    "metadataServiceUri",
    "metadataStoreUrl",
    "zkServers",
    "zookeeperServers",
];

const ZOOKEEPER_CONFIG: [(&str, &str); 3] = [
    // Sessions expire at a tick.
    ("tickTime", "500"),
    // The default is 20 ticks, which would shorten a scenario's longer session.
    ("maxSessionTimeout", "600000"),
    // A killed process loses nothing that it has written to the page cache.
    ("forceSync", "no"),
];

const BOOKIE_DEFAULTS: [(&str, &str); 6] = [
    ("zkTimeout", SESSION_TIMEOUT_MS),
    ("journalSyncData", "false"),
    // It would copy ledgers off each bookie that restarts. Pulsar's upgrade guide pauses it too.
    ("autoRecoveryDaemonEnabled", "false"),
    // The disk is the user's, and a bookie stops writing when 95% of it is used.
    ("diskUsageThreshold", "0.99"),
    ("diskUsageWarnThreshold", "0.99"),
    ("diskUsageLwmThreshold", "0.99"),
];

const BROKER_DEFAULTS: [(&str, &str); 6] = [
    ("metadataStoreSessionTimeoutMillis", SESSION_TIMEOUT_MS),
    // All topics of a unit then have one owner, which a fault can take down.
    ("defaultNumberOfNamespaceBundles", "1"),
    // Only a fault may move a topic, not the load on the machine.
    ("loadBalancerSheddingEnabled", "false"),
    ("loadBalancerAutoBundleSplitEnabled", "false"),
    // A virtual network interface may have no speed, without which a broker refuses to start.
    ("loadBalancerOverrideBrokerNicSpeedGbps", "1"),
    // Brokers also call each other.
    ("numHttpServerThreads", "16"),
];

pub(in crate::servers::brokers::pulsar) fn process(
    member: &ClusterMember,
    settings: &Config,
    addresses: &ServerAddresses,
) -> Result<Process, InvalidSetting> {
    if let Some(key) = RESERVED.iter().find(|key| settings.contains_key(**key)) {
        let reason = "the runner manages this setting in a cluster; remove it";
        return Err(InvalidSetting::new(ServerKind::Pulsar, key, reason));
    }
    let role = PulsarNode::numbered(member.number).role;
    let (config_file, config, memory) = match role {
        // The command that initialises the metadata runs in this container too.
        NodeRole::ZooKeeper => ("zookeeper.conf", zookeeper_config(settings), "-Xmx96m"),
        NodeRole::Bookie => {
            let memory = "-Xmx96m -XX:MaxDirectMemorySize=96m";
            ("bookkeeper.conf", bookie_config(member, settings)?, memory)
        }
        NodeRole::Broker => {
            ("broker.conf", broker_config(member, settings, addresses.link)?, BROKER_MEMORY)
        }
    };
    let ports = match role {
        NodeRole::Broker => {
            vec![(addresses.behind_link, CLIENT_PORT), (addresses.observer, ADMIN_PORT)]
        }
        _ => vec![(addresses.observer, role.port())],
    };
    let variables = vec![("PULSAR_MEM", memory)];
    Ok(Process { arguments: role.command(), config_file, config, variables, ports })
}

fn zookeeper_config(settings: &Config) -> Config {
    let value = |key: &str, default: &str| settings.get(key).map_or(default, |set| set).to_owned();
    ZOOKEEPER_CONFIG.iter().map(|(key, default)| ((*key).to_owned(), value(key, default))).collect()
}

fn bookie_config(member: &ClusterMember, settings: &Config) -> Result<Config, InvalidSetting> {
    let mut config = config_with(&BOOKIE_DEFAULTS, settings)?;
    config.extend(owned(&[
        // It is the bookie's identity, so it must be a name: a restart can change the IP address.
        ("advertisedAddress", &member.host_name()),
        ("metadataServiceUri", &format!("metadata-store:{}", metadata_store(member))),
    ]));
    Ok(config)
}

fn broker_config(
    member: &ClusterMember,
    settings: &Config,
    proxy_port: u16,
) -> Result<Config, InvalidSetting> {
    let host = member.host_name();
    let listeners = [
        format!("internal:pulsar://{host}:{}", NodeRole::Broker.port()),
        format!("internal:http://{host}:{ADMIN_PORT}"),
        format!("link:pulsar://127.0.0.1:{proxy_port}"),
    ];
    let mut config = config_with(&BROKER_DEFAULTS, settings)?;
    config.extend(owned(&[
        ("clusterName", CLUSTER_NAME),
        ("metadataStoreUrl", &metadata_store(member)),
        ("advertisedAddress", &host),
        ("advertisedListeners", &listeners.join(",")),
        ("internalListenerName", "internal"),
        ("bindAddresses", &format!("link:pulsar://0.0.0.0:{CLIENT_PORT}")),
    ]));
    Ok(config)
}

fn metadata_store(member: &ClusterMember) -> String {
    let zookeeper = member.hosts.first().map_or("", String::as_str);
    format!("zk:{zookeeper}:{}", NodeRole::ZooKeeper.port())
}

/// The command that prepares ZooKeeper for the other nodes. It runs once, in any of the containers.
pub(crate) fn initialize_command(member: &ClusterMember) -> Vec<String> {
    let store = metadata_store(member);
    let broker = member.hosts.last().map_or("", String::as_str);
    let arguments = [
        ("--cluster", CLUSTER_NAME),
        ("--metadata-store", &store),
        ("--configuration-metadata-store", &store),
        ("--web-service-url", &format!("http://{broker}:{ADMIN_PORT}")),
        ("--broker-service-url", &format!("pulsar://{broker}:{}", NodeRole::Broker.port())),
    ];
    let command = ["bin/pulsar", "initialize-cluster-metadata"].map(String::from);
    command.into_iter().chain(owned(&arguments).flat_map(<[String; 2]>::from)).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use regex::Regex;

    use super::*;
    use crate::host::containers::spec::ServerSpec;
    use crate::servers::brokers::pulsar::server_spec;

    fn specs(settings: &[(&str, &str)]) -> Result<Vec<ServerSpec>, InvalidSetting> {
        let spec = |member: ClusterMember| {
            let link = 20000 + u16::try_from(member.number).unwrap();
            let addresses =
                ServerAddresses { link, behind_link: 1, observer: 2, member: Some(member) };
            server_spec("4.2.4", &owned(settings).collect(), addresses)
        };
        ClusterMember::of_pulsar("run", 2).map(spec).collect()
    }

    fn setting<'a>(spec: &'a ServerSpec, key: &str) -> Option<&'a str> {
        let variable = format!("PULSAR_PREFIX_{key}");
        spec.env.iter().find(|(name, _)| *name == variable).map(|(_, value)| value.as_str())
    }

    #[test]
    fn every_address_that_a_node_dials_is_a_container_of_the_cluster() {
        let specs = specs(&[]).unwrap();
        let member = specs[0].member.as_ref().unwrap();
        let mut texts = initialize_command(member);
        for spec in &specs {
            texts.extend(spec.command.iter().cloned());
            texts.extend(spec.env.iter().map(|(_, value)| value.clone()));
        }
        // A broker binds or advertises the listener `link`, and never dials it.
        let address = Regex::new(r"(link:pulsar://)?([\w.-]+):(\d+)").unwrap();
        let addresses = texts.iter().flat_map(|text| address.captures_iter(text));
        let dialled: BTreeSet<String> = addresses
            .filter(|address| address.get(1).is_none())
            .map(|address| address[0].to_owned())
            .collect();
        let expected = [
            "run-broker-1:6650",
            "run-broker-1:8080",
            "run-broker-2:6650",
            "run-broker-2:8080",
            "run-zookeeper-1:2181",
        ];
        assert_eq!(Vec::from_iter(dialled), expected);
        // Nodes dial a bookie or a broker at the address that it advertises.
        for (spec, host) in specs.iter().zip(&member.hosts).skip(1) {
            assert_eq!(setting(spec, "advertisedAddress"), Some(host.as_str()));
        }
    }

    #[test]
    fn clients_arrive_on_the_listener_that_advertises_the_proxy() {
        let broker = specs(&[]).unwrap().pop().unwrap();
        assert_eq!(broker.ports, [(1, 6651), (2, 8080)]);
        assert_eq!(setting(&broker, "bindAddresses"), Some("link:pulsar://0.0.0.0:6651"));
        let listeners = setting(&broker, "advertisedListeners").unwrap();
        assert!(listeners.ends_with(",link:pulsar://127.0.0.1:20006"), "{listeners}");
    }

    #[test]
    fn system_topics_and_topic_policies_keep_their_upstream_defaults() {
        let broker = specs(&[]).unwrap().pop().unwrap();
        assert_eq!(setting(&broker, "systemTopicEnabled"), None);
        assert_eq!(setting(&broker, "topicLevelPoliciesEnabled"), None);
    }

    #[test]
    fn a_scenario_configures_bookies_and_brokers_but_not_their_addresses() {
        let configured = specs(&[("journalSyncData", "true")]).unwrap();
        let values = Vec::from_iter(configured.iter().map(|spec| setting(spec, "journalSyncData")));
        assert_eq!(values, [&[None][..], &[Some("true"); 5]].concat());
        for key in RESERVED.into_iter().chain(["advertisedAddress", "clusterName"]) {
            assert!(specs(&[(key, "elsewhere:1")]).is_err(), "{key}");
        }
    }
}
