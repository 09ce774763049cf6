//! Tests planning for an existing cluster with `--cluster`, which opens no connection.

use ackproof::Plan;
use ackproof::internals::{BrokerKind, LeaseKind};

use crate::binary::run;

const KAFKA_CLUSTER: &str = "fixtures/clusters/kafka.yaml";

fn plan_for_cluster(file: &str) -> Plan {
    let output =
        run(&["plan", "--workers", "rust", "--profile", "all", "--json", "--cluster", file]);
    output.expect_exit_code(0);
    serde_json::from_str(&output.stdout).unwrap()
}

fn unsupported_reason<'a>(plan: &'a Plan, scenario: &str) -> Option<&'a str> {
    let cell = plan.cells.iter().find(|cell| cell.scenario == scenario).unwrap();
    cell.unsupported.as_ref().map(|unsupported| unsupported.reason.as_str())
}

#[test]
fn no_unit_stops_or_reconfigures_an_existing_cluster() {
    for broker in [BrokerKind::Kafka, BrokerKind::Pulsar] {
        let plan = plan_for_cluster(&format!("fixtures/clusters/{broker}.yaml"));
        assert_eq!(unsupported_reason(&plan, "at-least-once/ack-lost"), None);
        for unit in &plan.units {
            assert_eq!((unit.broker, unit.lease), (broker, LeaseKind::Shared), "{}", unit.id);
            let saved = serde_json::json!(unit.server);
            let settings = saved["settings"].as_object().unwrap();
            assert!(settings.keys().eq(["ackproof:cluster"]), "{}", unit.id);
        }
    }
}

#[test]
fn timers_are_lengthened_only_up_to_the_declared_minimum() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cluster.yaml");
    let original = std::fs::read_to_string(KAFKA_CLUSTER).unwrap();
    let declared = "settings: {group.min.session.timeout.ms: 1500}\n";
    for (settings, expected_ms) in [("", 6000), (declared, 1500)] {
        std::fs::write(&path, format!("{original}{settings}")).unwrap();
        let plan = plan_for_cluster(path.to_str().unwrap());
        assert_eq!(unsupported_reason(&plan, "dead-letter/missing-topic"), None);
        let frozen = "at-least-once/frozen-consumer";
        let cell = plan.cells.iter().find(|cell| cell.scenario == frozen).unwrap();
        let unit = plan.units.iter().find(|unit| unit.id == cell.subject).unwrap();
        assert_eq!(unit.scope.ack_timeout_ms, Some(expected_ms));
    }
}

#[test]
fn a_selection_that_contradicts_the_cluster_is_rejected() {
    for (option, value, message) in [
        ("--pin", "kafka=4.1.2", "declares the version"),
        ("--filter", "broker(pulsar)", "no selected cell uses kafka"),
    ] {
        let output = run(&["plan", "--cluster", KAFKA_CLUSTER, option, value]);
        output.expect_exit_code(2);
        assert!(output.stderr.contains(message), "{}", output.stderr);
    }
}

#[test]
fn try_refuses_a_fixed_name_before_it_runs_anything() {
    let directory = tempfile::tempdir().unwrap();
    let dir = directory.path().to_str().unwrap();
    for (option, name) in [("--topic", "topic orders"), ("--group", "group orders")] {
        let output =
            run(&["try", "--dir", dir, "--cluster", KAFKA_CLUSTER, option, "orders", "--", "true"]);
        output.expect_exit_code(2);
        assert!(output.stderr.contains(&format!("the fixed {name} ")), "{}", output.stderr);
        assert!(!directory.path().join("out/plan.json").exists());
    }
}
