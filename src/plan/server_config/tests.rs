//! Tests which settings of a configuration file are applied, left out or refused.

#![allow(clippy::unwrap_used)]

use super::*;
use crate::names::ServerKind;

fn parse(text: &str) -> ServerConfig {
    ServerConfig::parse("file", text).unwrap()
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
         unclean.leader.election.enable TRUE\r\nlog.retention.ms=\r\n",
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
fn a_file_that_the_server_would_refuse_is_an_error_with_its_line() {
    let error = |text| ServerConfig::parse("file", text).unwrap_err().to_string();
    assert!(error("a.b=1\nlog.retention.hours=24 # a day").starts_with("line 2"));
    assert!(error("maxMessageSize=\"9\"").starts_with("line 1"));
    for line in ["log.retention.hours=7d", "log.retention.ms=1e6", "log.cleaner.enable=yes"] {
        assert!(error(line).starts_with("line 1"), "{line}");
    }
    assert_eq!(applied("log.retention.ms=${env:RETENTION}\nlog.roll.ms=-1"), "log.roll.ms=-1");
    assert!(error("KAFKA_LOG_RETENTION_HOURS=24\nshared_buffers=1GB").contains("no setting"));
}

#[test]
fn a_scenario_and_the_number_of_nodes_take_precedence() {
    let config = parse("min.insync.replicas=3\nlog.retention.ms=5\nmessage.max.bytes=7");
    let settings = |nodes| {
        let settings = [
            (format!("{KEY_PREFIX}4.3.1"), serde_json::json!(config).to_string()),
            (String::from("log.retention.ms"), String::from("6")),
        ];
        let pin = String::from("4.3.1");
        let key = ServerKey {
            kind: ServerKind::Kafka,
            pin,
            settings: settings.into(),
            nodes,
            then: None,
        };
        Vec::from_iter(key.configured_settings().into_values()).join(" ")
    };
    assert_eq!([settings(1), settings(3), settings(5)], ["6 7 1", "6 7 2", "6 7 3"]);
}
