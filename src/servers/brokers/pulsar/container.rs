//! Describes a Pulsar container: its image, ports, data volume and environment. The same
//! description serves the local and the upstream image. `cluster::roles` adds what a node needs.

use std::collections::BTreeMap;

use super::cluster::roles;
use crate::host::containers::spec::{ServerAddresses, ServerSpec};
use crate::names::ServerKind;
use crate::servers::brokers::InvalidSetting;
use crate::suite::definition::model::enables_transaction_coordinator;
use crate::suite::definition::vocabulary::STANDALONE_ZOOKEEPER;

/// The container's port for the binary protocol, which workers reach through the proxy.
const SERVICE_PORT: u16 = 6650;
/// The container's port for the admin REST API.
pub(super) const ADMIN_PORT: u16 = 8080;

/// Log text that indicates a full disk. The bookie stops writing before the system reports an
/// error. Its warning about an almost full disk is similar, and must not match.
const FULL_DISK: &[&str] = &["No space left on device", "is out-of-space"];

pub(super) const BROKER_MEMORY: &str = "-Xmx192m -XX:MaxDirectMemorySize=128m";

/// Scenarios cannot set these, because the runner's addresses and clean-up rely on them.
const RESERVED: [&str; 6] = [
    // A restart can change the container's address, and only loopback keeps the bookie's identity.
    "advertisedAddress",
    "brokerServicePort",
    "webServicePort",
    "bindAddress",
    "clusterName",
    // Units are removed with their namespace.
    "forceDeleteNamespaceAllowed",
];

/// A fast start, small resource use and short timers. A scenario's settings override these.
const DEFAULTS: [(&str, &str); 10] = [
    ("webSocketServiceEnabled", "false"),
    ("numIOThreads", "2"),
    ("numHttpServerThreads", "8"),
    ("managedLedgerCacheSizeMB", "8"),
    ("dbStorage_writeCacheMaxSizeMb", "8"),
    ("dbStorage_readAheadCacheMaxSizeMb", "8"),
    ("dbStorage_rocksDB_blockCacheSize", "8388608"),
    // The default of 1000 makes short delays inaccurate.
    ("delayedDeliveryTickTimeMillis", "100"),
    // A frozen consumer is noticed in 5 to 9 s instead of a minute.
    ("keepAliveIntervalSeconds", "5"),
    // Only a scenario's action may delete an inactive topic, not a timer of the server.
    ("brokerDeleteInactiveTopicsEnabled", "false"),
];

/// A standalone server starts faster without these.
const STANDALONE_DEFAULTS: [(&str, &str); 3] = [
    ("systemTopicEnabled", "false"),
    ("topicLevelPoliciesEnabled", "false"),
    ("loadBalancerEnabled", "false"),
];

/// The keys and values of a configuration file.
pub(super) type Config = BTreeMap<String, String>;

/// The parts of a container that depend on the server's role.
pub(super) struct Process {
    /// The arguments of `bin/pulsar`.
    pub(super) arguments: &'static str,
    /// Its file in `conf`.
    pub(super) config_file: &'static str,
    pub(super) config: Config,
    /// Further variables, such as the size of the heap.
    pub(super) variables: Vec<(&'static str, &'static str)>,
    /// (host port, container port)
    pub(super) ports: Vec<(u16, u16)>,
}

/// Describes the container of a standalone Pulsar, or of the cluster's node in `addresses`.
///
/// `settings` are keys of `standalone.conf`, for example `subscriptionExpirationTimeMinutes`. As
/// there, both the brokers and the bookies of a cluster get them.
pub(crate) fn server_spec(
    pin: &str,
    settings: &BTreeMap<String, String>,
    addresses: ServerAddresses,
) -> Result<ServerSpec, InvalidSetting> {
    let process = match &addresses.member {
        Some(member) => roles::process(member, settings, &addresses)?,
        None => standalone(settings.clone(), &addresses)?,
    };
    let Process { arguments, config_file, config, variables, ports } = process;
    // Applying the environment is idempotent, so a restart works.
    let script =
        format!("bin/apply-config-from-env.py conf/{config_file} && exec bin/pulsar {arguments}");
    let jvm_variables = [
        ("PULSAR_GC", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData"),
        // A single space turns the GC log off; empty would mean the default.
        ("PULSAR_GC_LOG", " "),
    ];
    let mut env = Vec::from_iter(owned(&variables).chain(owned(&jvm_variables)));
    env.extend(config.into_iter().map(|(key, value)| (format!("PULSAR_PREFIX_{key}"), value)));
    Ok(ServerSpec {
        kind: ServerKind::Pulsar,
        pin: pin.to_owned(),
        local_image: format!("ackproof/pulsar:{pin}"),
        upstream_image: format!("apachepulsar/pulsar:{pin}"),
        command: vec![String::from("bash"), String::from("-c"), script],
        env,
        ports,
        member: addresses.member,
        data_path: "/pulsar/data".to_owned(),
        loses_power: false,
        full_disk: FULL_DISK,
        contents: "/pulsar/lib/*.jar",
        // The admin API reports the version.
        attest_command: None,
    })
}

fn standalone(
    mut settings: Config,
    addresses: &ServerAddresses,
) -> Result<Process, InvalidSetting> {
    let mut variables = vec![("PULSAR_MEM", BROKER_MEMORY)];
    let (store_setting, zookeeper) = STANDALONE_ZOOKEEPER;
    match settings.remove(store_setting).as_deref() {
        None | Some("rocksdb") => {}
        Some(store) if store == zookeeper => {
            variables.push(("PULSAR_STANDALONE_USE_ZOOKEEPER", "1"));
        }
        Some(_) => {
            let reason = "the value must be `rocksdb` or `zookeeper`";
            return Err(InvalidSetting::new(ServerKind::Pulsar, store_setting, reason));
        }
    }
    if enables_transaction_coordinator(&settings) {
        // Transaction state is stored in a system topic.
        settings.entry("systemTopicEnabled".to_owned()).or_insert_with(|| "true".to_owned());
    }
    let mut config = config_with(&STANDALONE_DEFAULTS, &settings)?;
    config.insert("advertisedAddress".to_owned(), "127.0.0.1".to_owned());
    Ok(Process {
        // Without the functions worker and stream storage.
        arguments: "standalone -nfw -nss",
        config_file: "standalone.conf",
        config,
        variables,
        ports: vec![(addresses.behind_link, SERVICE_PORT), (addresses.observer, ADMIN_PORT)],
    })
}

/// The common defaults, overridden by `defaults` and then by a scenario's `settings`.
pub(super) fn config_with(
    defaults: &[(&str, &str)],
    settings: &Config,
) -> Result<Config, InvalidSetting> {
    let mut config: Config = owned(&DEFAULTS).chain(owned(defaults)).collect();
    for (key, value) in settings {
        validate(key, value)
            .map_err(|reason| InvalidSetting::new(ServerKind::Pulsar, key, reason))?;
        config.insert(key.clone(), value.clone());
    }
    config.insert("forceDeleteNamespaceAllowed".to_owned(), "true".to_owned());
    Ok(config)
}

pub(super) fn owned(pairs: &[(&str, &str)]) -> impl Iterator<Item = (String, String)> {
    pairs.iter().map(|&(key, value)| (key.to_owned(), value.to_owned()))
}

/// The script writes `key=value` lines, and the key is part of a variable's name.
fn validate(key: &str, value: &str) -> Result<(), &'static str> {
    if RESERVED.contains(&key) {
        return Err("the runner manages this setting; remove it");
    }
    let is_identifier = key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_identifier {
        return Err("the name must start with a letter and contain only letters, digits and '_'");
    }
    if value.contains(['\n', '\r', '\0']) {
        return Err("the value must be one line");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORTS: ServerAddresses =
        ServerAddresses { link: 20001, behind_link: 20002, observer: 20003, member: None };

    fn spec(settings: &[(&str, &str)]) -> Result<ServerSpec, InvalidSetting> {
        let settings =
            settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        server_spec("4.2.4", &settings, PORTS)
    }

    fn value<'a>(spec: &'a ServerSpec, name: &str) -> Vec<&'a str> {
        spec.env.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str()).collect()
    }

    #[test]
    fn one_spec_serves_both_images() {
        let spec = spec(&[]).unwrap();
        assert_eq!(spec.local_image, "ackproof/pulsar:4.2.4");
        assert_eq!(spec.upstream_image, "apachepulsar/pulsar:4.2.4");
        assert_eq!(spec.ports, [(20002, 6650), (20003, 8080)]);
        assert_eq!(value(&spec, "PULSAR_PREFIX_advertisedAddress"), ["127.0.0.1"]);
        assert_eq!(value(&spec, "PULSAR_GC_LOG"), [" "]);
        assert_eq!(spec.command[2].matches("exec ").count(), 1, "the server must be process 1");
        assert!(!spec.command[2].contains("  "), "{}", spec.command[2]);
    }

    #[test]
    fn a_scenario_setting_overrides_the_default() {
        let spec = spec(&[("keepAliveIntervalSeconds", "30"), ("maxMessageSize", "9")]).unwrap();
        assert_eq!(value(&spec, "PULSAR_PREFIX_keepAliveIntervalSeconds"), ["30"]);
        assert_eq!(value(&spec, "PULSAR_PREFIX_maxMessageSize"), ["9"]);
    }

    #[test]
    fn the_transaction_coordinator_enables_system_topics_by_default() {
        let system_topics = |settings: &[(&str, &str)]| {
            value(&spec(settings).unwrap(), "PULSAR_PREFIX_systemTopicEnabled").join(",")
        };
        let coordinator = "transactionCoordinatorEnabled";
        assert_eq!(system_topics(&[]), "false");
        assert_eq!(system_topics(&[(coordinator, "false")]), "false");
        assert_eq!(system_topics(&[(coordinator, "true")]), "true");
        assert_eq!(
            system_topics(&[(coordinator, "true"), ("systemTopicEnabled", "false")]),
            "false"
        );
    }

    #[test]
    fn a_standalone_server_can_keep_its_metadata_in_zookeeper() {
        let with_store = |store| spec(&[("standalone.metadataStore", store)]);
        let variable = "PULSAR_STANDALONE_USE_ZOOKEEPER";
        assert_eq!(value(&with_store("zookeeper").unwrap(), variable), ["1"]);
        assert_eq!(with_store("rocksdb"), spec(&[]));
        assert!(with_store("etcd").is_err());
    }

    #[test]
    fn invalid_and_reserved_settings_are_rejected() {
        for key in ["", "a b", "a=b", "a.b", "1a", "_a", "a\nb", "ü", "advertisedAddress"] {
            assert!(spec(&[(key, "x")]).is_err(), "{key:?}");
        }
        assert!(spec(&[("maxMessageSize", "1\nadvertisedAddress=evil")]).is_err());
    }
}
