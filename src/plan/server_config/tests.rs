//! Tests which settings of a configuration file are applied, left out or refused.

use super::types::{Definition, TABLES};
use super::*;
use crate::names::ServerKind;

fn parse(text: &str) -> ServerConfig {
    files::ConfigFile::parse("file", text).unwrap().config
}

fn error(text: &str) -> String {
    files::ConfigFile::parse("file", text).err().expect(text).to_string()
}

/// The files are named by their index.
fn add_all(texts: &[&str]) -> Result<ConfigFiles, ConfigError> {
    let mut files = ConfigFiles::default();
    for (index, text) in texts.iter().enumerate() {
        files.add(&index.to_string(), text)?;
    }
    Ok(files)
}

fn applied(text: &str) -> String {
    let pairs = parse(text).applied.into_iter().map(|(key, value)| format!("{key}={value}"));
    Vec::from_iter(pairs).join(" ")
}

#[test]
fn every_spelling_of_a_properties_file_gives_the_same_settings() {
    for text in [
        "log.cleanup.policy=compact,delete\nunclean.leader.election.enable=true",
        "# A comment\r\n  log.cleanup.policy : compact, \\\r\n  delete \r\n\
         unclean.leader.election.enable TRUE\r\nlog.dir=\r\n",
        "unclean.leader.election.enable=false\nunclean.leader.election.enable=true\n\
         log.cleanup.policy=compact,delete",
    ] {
        let expected = "log.cleanup.policy=compact,delete unclean.leader.election.enable=true";
        assert_eq!(applied(text), expected, "{text:?}");
    }
}

#[test]
fn no_address_or_secret_is_kept_under_any_key() {
    let kafka = "log.retention.hours=24\nzookeeper.connect=zk1:2181\nssl.key.password=731942\n\
        vendor.telemetry.target=zk1\nvendor.note=731942abc\nvendor.api.key=731942\n\
        node.id=731942\nhunter2 731942\n";
    let pulsar = "maxMessageSize=9\nmetadataStoreUrl=zk:zk1:2181\nvendorTarget=zk1\n\
        brokerServicePortTls=731942\nMIIhunter2/731942==\nenableRunBookieTogether=true\n";
    for (text, expected) in [(kafka, "log.retention.hours=24"), (pulsar, "maxMessageSize=9")] {
        assert_eq!(applied(text), expected);
        let saved = serde_json::json!(parse(text)).to_string();
        assert!(["zk1", "731942", "hunter2"].iter().all(|word| !saved.contains(word)), "{saved}");
    }
}

#[test]
fn every_row_of_the_tables_has_a_type() {
    for (component, table) in TABLES {
        for row in table.lines().filter(|row| !row.starts_with('#')) {
            assert!(Definition::parse(component, row).is_some(), "{row}");
        }
    }
}

#[test]
fn a_value_that_the_server_would_refuse_is_an_error_with_its_line() {
    for (line, expected) in [
        ("log.retention.hours=24 # a day", "a whole number"),
        ("log.retention.hours=2147483648", "a whole number from -2147483648 to 2147483647"),
        ("log.retention.ms=1e6", "a whole number"),
        ("log.retention.ms=", "a whole number"),
        ("log.retention.ms=${RETENTION}", "a whole number"),
        ("num.io.threads=0", "a whole number from 1 to"),
        ("offsets.topic.replication.factor=32768", "a whole number from 1 to 32767"),
        ("group.share.delivery.count.limit=5.0", "a whole number from 2 to 10"),
        ("log.cleaner.min.cleanable.ratio=1.5", "a number from 0 to 1"),
        ("unclean.leader.election.enable=1", "true or false"),
        ("compression.type=zst", "one of gzip, lz4"),
        ("log.message.timestamp.type=createtime", "one of CreateTime, LogAppendTime"),
        ("log.cleanup.policy=compact,", "a list of compact, delete"),
        ("maxMessageSize=\"9\"", "a whole number"),
        ("defaultRetentionSizeInMB=10G", "a whole number"),
        ("maxUnackedMessagesPerConsumer=50,000", "a whole number"),
        ("brokerDeduplicationEnabled=yes", "true or false"),
        ("backlogQuotaDefaultLimitGB=inf", "a number"),
        ("managedLedgerDefaultAckQuorum=0", "a whole number from 1 to"),
        ("allowAutoTopicCreationType=non_partitioned", "one of non-partitioned, partitioned"),
        ("gcWaitTime=15m", "a whole number"),
    ] {
        let message = error(&format!("# A comment\n{line}"));
        let (key, _) = line.split_once('=').unwrap();
        let start = format!("line 2: invalid value for `{key}`; expected {expected}");
        assert!(message.starts_with(&start), "{message}");
    }
    assert!(error("KAFKA_LOG_RETENTION_HOURS=24\nshared_buffers=1GB").contains("no setting"));
}

#[test]
fn a_value_that_the_server_accepts_is_no_error() {
    for (text, expected) in [
        ("isThrottleByBytes=false\nreadOnlyModeEnabled=yes", "isThrottleByBytes=false"),
        ("dbStorage_rocksDB_maxSizeInLevel1MB=256#", ""),
        ("log.retention.ms=${env:RETENTION}\nlog.roll.ms=-1", "log.roll.ms=-1"),
        ("node.id={{ id }}\nlog.roll.ms=soon\nlog.roll.ms=+5", "log.roll.ms=+5"),
        ("log.cleaner.min.cleanable.ratio=0.5d", ""),
        ("group.consumer.migration.policy=Upgrade", "group.consumer.migration.policy=Upgrade"),
        ("vendor.limit.bytes=7\nvendor.delay.ms=\"5s\"", "vendor.limit.bytes=7"),
    ] {
        assert_eq!(applied(text), expected);
    }
}

#[test]
fn a_value_must_suit_the_version_that_gets_it() {
    let files = add_all(&["log.segment.bytes=1000"]).unwrap();
    let accepts =
        |version: &str| files.for_server(BrokerKind::Kafka, version, Stage::Current).is_ok();
    assert_eq!(["3.9.1", "4.0", "4.4.0-rc1", "7.9.0"].map(accepts), [true, false, false, true]);
}

#[test]
fn an_empty_value_is_applied_or_listed() {
    assert_eq!(applied("log.cleanup.policy=delete\nlog.cleanup.policy="), "log.cleanup.policy=");
    let config = parse("maxMessageSize=9\nmaxMessageSize=\ntokenSecretKey=");
    let listed = |reason: Reason| Vec::from_iter(config.left_out[&reason].iter().cloned());
    assert!(config.applied.is_empty());
    assert_eq!(listed(Reason::Empty), ["maxMessageSize"]);
    assert_eq!(listed(Reason::Security), ["tokenSecretKey"]);
}

#[test]
fn no_part_of_a_wrapped_secret_is_kept() {
    let secrets = ["data:;base64,abZq7xcdZq7xefZq7x==", "ab.zq7x.c#zq7x=5", "abZq7x cdZq7x=true"];
    for (first_line, key) in [
        ("maxMessageSize=9", "tokenSecretKey"),
        ("maxMessageSize=9", "#tokenSecretKey"),
        ("maxMessageSize=9", "vendorBlob"),
        ("log.roll.ms=9", "ssl.key.password"),
        ("log.roll.ms=9", "listener.name.a.plain.sasl.jaas.config"),
    ] {
        for (secret, width) in secrets.iter().flat_map(|one| (1..20).map(move |n| (one, n))) {
            let parts = secret.as_bytes().chunks(width).map(|part| str::from_utf8(part).unwrap());
            let text = format!("{first_line}\n{key}={}", Vec::from_iter(parts).join("\n"));
            let config = parse(&text);
            let is_expected = |name: &String| {
                name == key || name.starts_with("line ") || first_line.starts_with(name.as_str())
            };
            assert!(config.keys().all(is_expected), "{text}");
            assert_eq!(config.applied.len(), 1, "{text}");
        }
    }
}

#[test]
fn each_version_gets_one_file_for_its_brokers_and_one_for_its_bookies() {
    let texts = ["gcWaitTime=1", "maxMessageSize=1", "maxMessageSize=2", "log.roll.ms=3"];
    let files = add_all(&texts).unwrap();
    for (stage, expected) in [(Stage::Old, ["1", "0"]), (Stage::Current, ["2", "0"])] {
        let config = files.for_server(BrokerKind::Pulsar, "4.2.4", stage).unwrap().unwrap();
        assert_eq!(Vec::from_iter(config.files()), expected);
        assert!(config.applied.keys().eq(["gcWaitTime", "maxMessageSize"]));
    }
    assert!(matches!(add_all(&["gcWaitTime=1"; 3]), Err(ConfigError::ThirdFile)));
    let files = add_all(&["maxMessageSize=1\ngcWaitTime=2", "gcWaitTime=1"]).unwrap();
    let conflict = files.for_server(BrokerKind::Pulsar, "4.2.4", Stage::Current).unwrap_err();
    assert_eq!(conflict.error.to_string(), "`gcWaitTime` has another value in 0");
}

#[test]
fn a_scenario_and_the_number_of_nodes_take_precedence() {
    let config = parse("min.insync.replicas=3\nlog.retention.ms=5\nmessage.max.bytes=7");
    let settings = |nodes| {
        let mut key = ServerKey { nodes, ..ServerKey::new(ServerKind::Kafka, "4.3.1") };
        key.configs.insert(key.pin.clone(), config.clone());
        key.settings.insert(String::from("log.retention.ms"), String::from("6"));
        Vec::from_iter(key.configured_settings().into_values()).join(" ")
    };
    assert_eq!([settings(1), settings(3), settings(5)], ["6 7 1", "6 7 2", "6 7 3"]);
}

fn on_pulsar(text: &str, version: &str) -> ServerConfig {
    let files = add_all(&[text]).unwrap();
    files.for_server(BrokerKind::Pulsar, version, Stage::Current).unwrap().unwrap()
}

#[test]
fn a_left_out_key_with_the_default_of_its_version_is_kept_apart() {
    let text = "defaultNumberOfNamespaceBundles=4\nbrokerServicePort=7000\ntokenSecretKey=";
    let config = on_pulsar(text, "4.2.4");
    let expected = serde_json::json!({
        "address": ["brokerServicePort"],
        "default": ["defaultNumberOfNamespaceBundles"],
        "unset": ["tokenSecretKey"],
    });
    assert_eq!(serde_json::json!(config.left_out), expected);
    assert!(config.sets("defaultNumberOfNamespaceBundles") && !config.sets("tokenSecretKey"));
    let left_out = on_pulsar(text, "5.0.2").left_out;
    assert!(left_out[&Reason::Precondition].contains("defaultNumberOfNamespaceBundles"));
}

#[test]
fn a_built_in_choice_is_applied_but_a_load_manager_only_to_a_cluster() {
    let text = "loadManagerClassName=\
        org.apache.pulsar.broker.loadbalance.extensions.ExtensibleLoadManagerImpl\n\
        delayedDeliveryTrackerFactoryClassName=\
        org.apache.pulsar.broker.delayed.BucketDelayedDeliveryTrackerFactory\n\
        dispatchRateLimiterFactoryClassName=com.example.Limiter";
    let config = on_pulsar(text, "4.2.4");
    let tracker = "delayedDeliveryTrackerFactoryClassName";
    assert!(config.applied.keys().eq([tracker, "loadManagerClassName"]));
    let standalone = config.for_standalone();
    assert!(standalone.applied.keys().eq([tracker]));
    assert!(standalone.left_out[&Reason::Standalone].contains("loadManagerClassName"));
}

#[test]
fn the_new_version_gets_a_value_that_stops_it_from_starting() {
    let text = "statsProviderClass=\
        org.apache.pulsar.metrics.prometheus.bookkeeper.PrometheusMetricsProvider";
    assert!(on_pulsar(text, "4.2.4").applied.is_empty());
    assert!(on_pulsar(text, "5.0.2").applied.keys().eq(["statsProviderClass"]));
    let files = add_all(&["log.segment.bytes=1000"]).unwrap();
    let upgraded = files.for_server(BrokerKind::Kafka, "4.4.0", Stage::Upgraded).unwrap().unwrap();
    assert_eq!(upgraded.applied["log.segment.bytes"], "1000");
}
