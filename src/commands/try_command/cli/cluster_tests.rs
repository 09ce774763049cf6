//! Plans of `try --cluster`, and the services that it refuses. No test opens a connection.

use std::path::Path;

use super::tests::{parse, plan_against, subject_and_reference};
use crate::commands::option_error::OptionError;
use crate::commands::try_command::ServiceTest;
use crate::names::BrokerKind;

fn on_cluster(dir: &Path, broker: BrokerKind, options: &str) -> Result<ServiceTest, OptionError> {
    let file = format!("fixtures/clusters/{broker}.yaml");
    parse(dir, &format!("--cluster {file} --message {{event}} {options} -- true"))
}

#[test]
fn every_scenario_but_the_broker_restart_runs_on_the_cluster() {
    let dir = tempfile::tempdir().expect("a directory");
    for (broker, version) in [(BrokerKind::Kafka, "4.3.1"), (BrokerKind::Pulsar, "4.2.4")] {
        let options = "--output {topic}.out --dlq {topic}.dead --poison bad --redrive true";
        let test = on_cluster(dir.path(), broker, options).expect("a test");
        let plan = test.plan_draft().expect("a plan").plan;
        let file = format!("fixtures/clusters/{broker}.yaml");
        assert!(!plan.units.is_empty());
        for unit in &plan.units {
            assert_eq!(unit.server.cluster_file.as_deref(), Some(file.as_str()), "{}", unit.id);
            assert_eq!((unit.broker, unit.server.pin.as_str()), (broker, version));
        }
        let skipped = plan.cells.iter().filter(|cell| cell.unsupported.is_some());
        let skipped: Vec<&str> = skipped.map(|cell| cell.scenario.as_str()).collect();
        assert_eq!(skipped, ["try/broker-restart"]);
        let rerun = test.run_command().join(" ");
        assert!(rerun.ends_with(&format!("--workers rust --cluster {file}")), "{rerun}");
    }
}

#[test]
fn fixed_names_and_contradictions_are_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    for (broker, options, expected) in [
        (BrokerKind::Kafka, "--topic orders", "the fixed topic orders could be a real one"),
        (BrokerKind::Kafka, "--topic {topic},labels", "the fixed topic labels "),
        (BrokerKind::Kafka, "--output out-{topic}", "the fixed topic out-{topic} "),
        (BrokerKind::Kafka, "--dlq dead", "the fixed topic dead "),
        (BrokerKind::Kafka, "--retry-topic later", "the fixed topic later "),
        (BrokerKind::Kafka, "--group billing", "the fixed group billing "),
        (BrokerKind::Pulsar, "--group billing", "the fixed group billing "),
        (BrokerKind::Kafka, "--broker pulsar", "its broker is kafka"),
        (BrokerKind::Kafka, "--pin kafka=4.1.2", "remove --pin kafka=4.1.2"),
        (BrokerKind::Pulsar, "--retry-topic {topic}-later", "delayedDeliveryTickTimeMillis"),
    ] {
        let error = match on_cluster(dir.path(), broker, options) {
            Ok(test) => test.check().expect_err(options).to_string(),
            Err(error) => error.to_string(),
        };
        assert!(error.starts_with("--cluster ") && error.contains(expected), "{error}");
    }
}

#[test]
fn the_old_version_runs_on_its_own_cluster() {
    let dir = tempfile::tempdir().expect("a directory");
    let new_file = "fixtures/clusters/kafka.yaml";
    // Two clusters can have the same version, and differ in their vendor or settings.
    let old_file = dir.path().join("old.yaml").display().to_string();
    std::fs::copy(new_file, &old_file).expect("a copy");
    for (options, new_cluster) in [
        (format!("--cluster {new_file}"), Some(new_file)),
        (String::from("--broker kafka --pin kafka=4.1.2"), None),
    ] {
        let line = format!("{options} --message {{event}} -- true");
        let test = parse(dir.path(), &line).expect("a test");
        let plan = plan_against(test, &format!("cluster={old_file}")).expect("a plan");
        let units = subject_and_reference(&plan, "try/upgrade-same-results");
        let clusters = units.map(|unit| unit.server.cluster_file.as_deref());
        assert_eq!(clusters, [new_cluster, Some(old_file.as_str())], "{options}");
    }
}
