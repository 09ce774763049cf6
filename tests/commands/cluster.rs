//! Planning with `--cluster`, which opens no connection.

use ackproof::names::BrokerKind;
use ackproof::plan::{LeaseKind, Plan};

use crate::program::run;

const KAFKA: &str = "fixtures/clusters/kafka.yaml";

fn plan(file: &str) -> Plan {
    let ended =
        run(&["plan", "--workers", "rust", "--profile", "all", "--json", "--cluster", file]);
    ended.expect_code(0);
    serde_json::from_str(&ended.stdout).unwrap()
}

fn unsupported<'a>(plan: &'a Plan, scenario: &str) -> Option<&'a str> {
    let cell = plan.cells.iter().find(|cell| cell.scenario == scenario).unwrap();
    cell.unsupported.as_ref().map(|lack| lack.reason.as_str())
}

#[test]
fn no_unit_stops_or_reconfigures_an_existing_cluster() {
    for broker in [BrokerKind::Kafka, BrokerKind::Pulsar] {
        let plan = plan(&format!("fixtures/clusters/{broker}.yaml"));
        assert_eq!(unsupported(&plan, "at-least-once/ack-lost"), None);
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
    let (text, default) = (std::fs::read_to_string(KAFKA).unwrap(), plan(KAFKA));
    for (scenario, setting) in [
        ("at-least-once/frozen-consumer", "group.min.session.timeout.ms: 1500"),
        ("dead-letter/missing-topic", "auto.create.topics.enable: false"),
    ] {
        assert!(unsupported(&default, scenario).unwrap().contains(setting));
        std::fs::write(&path, format!("{text}settings:\n  {setting}\n")).unwrap();
        assert_eq!(unsupported(&plan(path.to_str().unwrap()), scenario), None);
    }
}

#[test]
fn a_selection_that_contradicts_the_cluster_is_rejected() {
    for (option, value, message) in [
        ("--pin", "kafka=4.1.2", "declares the version"),
        ("--filter", "broker(pulsar)", "no selected cell uses kafka"),
    ] {
        let ended = run(&["plan", "--cluster", KAFKA, option, value]);
        ended.expect_code(2);
        assert!(ended.stderr.contains(message), "{}", ended.stderr);
    }
}
