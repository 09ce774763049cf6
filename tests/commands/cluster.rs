//! Tests planning for an existing cluster with `--cluster`, which opens no connection.

use ackproof::names::BrokerKind;
use ackproof::plan::{LeaseKind, Plan};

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
            assert!(unit.server.settings.keys().eq(["ackproof:cluster"]), "{}", unit.id);
        }
    }
}

#[test]
fn declared_settings_enable_the_scenarios_that_need_them() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cluster.yaml");
    let original = std::fs::read_to_string(KAFKA_CLUSTER).unwrap();
    let without_settings = plan_for_cluster(KAFKA_CLUSTER);
    for (scenario, setting) in [
        ("at-least-once/frozen-consumer", "group.min.session.timeout.ms: 1500"),
        ("dead-letter/missing-topic", "auto.create.topics.enable: false"),
    ] {
        assert!(unsupported_reason(&without_settings, scenario).unwrap().contains(setting));
        std::fs::write(&path, format!("{original}settings:\n  {setting}\n")).unwrap();
        let with_setting = plan_for_cluster(path.to_str().unwrap());
        assert_eq!(unsupported_reason(&with_setting, scenario), None);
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
