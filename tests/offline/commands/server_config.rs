//! Tests the errors for a server configuration that is invalid or unused, and for the versions of
//! `--upgrade` in the wrong order.

use std::fs;

use ackproof::Plan;

use crate::binary::{CliOutput, ackproof_command, collect_output};

const SERVICE: &str = "kind: service\nbroker: kafka\ncommand: ['true']\n";
const FILES: [(&str, &str); 6] = [
    ("old.properties", "log.retention.hours=24\n"),
    ("new.properties", "log.retention.hours=48\n"),
    ("bad.properties", "num.partitions=3\nlog.retention.hours=7d\n"),
    ("small.properties", "log.segment.bytes=1000\n"),
    ("broker.conf", "brokerDeduplicationEnabled=true\nmaxUnackedMessagesPerConsumer=500\n"),
    ("bookkeeper.conf", "gcWaitTime=900000\nbookiePort=3181\n"),
];
const UNUSED: &str = "no selected cell uses this file";

/// Runs a command in a directory with `FILES`, and with `yaml` as a pins file or service file.
fn run_with(yaml: &str, line: &str) -> CliOutput {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in FILES {
        fs::write(dir.path().join(name), text).unwrap();
    }
    if !yaml.is_empty() {
        let name = if yaml.starts_with("kind: pins") { "pins.yaml" } else { "ackproof.yaml" };
        fs::write(dir.path().join(name), yaml).unwrap();
    }
    let (mut command, out_dir) = ackproof_command(&Vec::from_iter(line.split_whitespace()));
    collect_output(command.current_dir(dir.path()).output().unwrap(), out_dir)
}

#[track_caller]
fn assert_output(yaml: &str, line: &str, code: i32, parts: &[&str]) {
    let output = run_with(yaml, line);
    output.expect_exit_code(code);
    let text = format!("{}{}", output.stdout, output.stderr);
    assert!(parts.iter().all(|part| text.contains(part)), "{line}: {text}");
    assert!(!text.contains("\\n"), "{line}: {text}");
}

#[test]
fn validate_reports_an_invalid_value_at_the_key_that_names_its_file() {
    let message = "bad.properties: line 2: invalid value for `log.retention.hours`";
    for (yaml, location) in [
        (format!("{SERVICE}server-config: bad.properties\n"), "ackproof.yaml:4:"),
        (format!("{SERVICE}chaos:\n  server-config: bad.properties\n"), "ackproof.yaml:5:"),
        ("kind: pins\nserver_config:\n- broker.conf\n- bad.properties\n".into(), "pins.yaml:4:"),
    ] {
        assert_output(&yaml, "validate", 2, &[message, location]);
    }
}

#[test]
fn a_value_is_checked_against_the_pinned_version() {
    let yaml = format!("{SERVICE}server-config: small.properties\n");
    let message = "line 1: invalid value for `log.segment.bytes` in version 4.";
    assert_output(&yaml, "validate", 2, &[message, "ackproof.yaml:4:"]);
    assert_output(&yaml, "try --list", 2, &[message]);
    assert_output(&yaml, "try --list --pin kafka=3.9.1", 0, &[]);
}

#[test]
fn the_files_of_a_broker_and_its_bookies_are_both_applied() {
    let line = "plan --without kafka --server-config bookkeeper.conf --server-config broker.conf";
    assert_output("", line, 0, &["broker.conf and bookkeeper.conf: 3 settings applied"]);
}

#[test]
fn a_file_that_no_cell_uses_is_an_error() {
    let line = "plan --without pulsar --server-config broker.conf";
    assert_output("", line, 2, &[&format!("broker.conf: {UNUSED}")]);
    let yaml = format!("{SERVICE}server-config: [old.properties, new.properties]\n");
    assert_output(&yaml, "validate", 2, &[UNUSED, "old.properties", "ackproof.yaml:4:"]);
    for line in ["try", "try --list", "chaos"] {
        assert_output(&yaml, line, 2, &[&format!("old.properties: {UNUSED}")]);
    }
    for line in ["try --list --upgrade kafka=4.1.2", "try --list --against kafka=4.1.2"] {
        assert_output(&yaml, line, 0, &[]);
    }
}

#[test]
fn a_shard_or_a_pins_file_may_have_a_file_that_it_does_not_use() {
    let warning = "broker.conf has no effect";
    let line = "plan --without pulsar --shard 1/2 --server-config broker.conf";
    assert_output("", line, 0, &[warning]);
    let pins = "kind: pins\nserver_config: [broker.conf]\n\
                sets:\n  current: {kafka: 4.3.1, pulsar: 4.2.4, postgres: 17}\n";
    assert_output(pins, "plan --without pulsar", 0, &[warning]);
}

#[test]
fn an_upgrade_from_a_newer_version_says_how_to_write_it() {
    let yaml = format!("{SERVICE}pin: [kafka=4.1.2]\nupgrade: kafka=4.3.1\n");
    for line in ["validate", "try --list", "try"] {
        assert_output(&yaml, line, 2, &["write --pin kafka=4.3.1 --upgrade kafka=4.1.2"]);
    }
}

#[test]
fn only_a_hazard_that_the_brokers_settings_decide_must_not_lose_messages() {
    let preventable = |options: &str| {
        let line = format!("plan --json --profile all --workers java --pin kafka=4.4.0 {options}");
        let output = run_with("", &line);
        let plan: Plan = serde_json::from_str(&output.expect_exit_code(0).stdout).unwrap();
        let cells = plan.cells.into_iter().filter(|cell| !cell.prevented_by.is_empty());
        let explained = cells
            .inspect(|cell| assert_eq!(cell.known.len(), usize::from(cell.hazard), "{}", cell.id));
        Vec::from_iter(explained.map(|cell| cell.scenario))
    };
    assert_eq!(preventable(""), [""; 0]);
    let on_pulsar = [
        "cluster/missing-dlq-subscription",
        "dead-letter/missing-subscription",
        "power/all-of-a-cluster",
        "power/one-bookie",
    ];
    assert_eq!(preventable("--server-config broker.conf"), on_pulsar);
    let on_kafka = ["power/one-broker", "share-groups/dlq-missing"];
    assert_eq!(preventable("--server-config new.properties"), on_kafka);
    let selected = preventable("--server-config new.properties --filter property(power)");
    assert_eq!(selected, ["power/default-settings", "power/default-cluster", "power/one-broker"]);
}
