//! Tests how the shipped scenarios are adapted to a Kafka cluster with default settings.

use std::collections::BTreeMap;
use std::path::Path;

use super::groups::{GroupLack, GroupNeeds, mark_lacks};
use super::{BrokerSettings, option_values, restrict, timers, unmet_need};
use crate::checks::CheckSpec;
use crate::checks::events::recovery::RecoverySpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::names::BrokerKind;
use crate::plan::fingerprint::{Fingerprints, ScenarioKey};
use crate::plan::tests::build_or_panic;
use crate::plan::{Plan, Request, Unit};
use crate::suite::load;

fn core_plan() -> Plan {
    let path = Path::new("fixtures/workers/rust/worker.yaml");
    let request = Request {
        profile: Some("core".to_owned()),
        sets: vec!["current".to_owned()],
        manifests: vec![crate::suite::definition::manifest::load(path).unwrap()],
        ..Request::default()
    };
    build_or_panic(&load(&["suites"]), &request)
}

fn on_default_kafka(plan: Plan) -> Plan {
    restrict(plan, "cluster.yaml", BrokerKind::Kafka, &BrokerSettings::default())
}

fn subject<'a>(plan: &'a Plan, scenario: &str) -> &'a Unit {
    let mut cells = plan.cells.iter().filter(|cell| cell.broker == BrokerKind::Kafka);
    let cell = cells.find(|cell| cell.scenario == scenario).unwrap();
    plan.unit(&cell.subject).unwrap()
}

fn option<'a>(unit: &'a Unit, name: &'a str) -> &'a str {
    option_values(unit, name).next().unwrap()
}

#[test]
fn timers_keep_their_ratios() {
    let plan = on_default_kafka(core_plan());
    let stalled = subject(&plan, "ack-timeout/past-limit");
    assert_eq!(option(stalled, "session.timeout.ms"), "6000");
    assert_eq!(option(stalled, "max.poll.interval.ms"), "6000");
    assert_eq!(option(stalled, "heartbeat.interval.ms"), "1200");
    assert_eq!(stalled.scope.ack_timeout_ms, Some(6000));
    assert_eq!(stalled.waits[0].ms, 6000);

    let disconnected = subject(&plan, "at-least-once/cut-in-transaction");
    let FaultSpec::Cut(cut) = &disconnected.faults[0] else { panic!("not a network fault") };
    assert_eq!(option(disconnected, "session.timeout.ms"), "6000");
    assert_eq!(cut.lasts, DurationSpec::Ms(16_000));
    assert_eq!(disconnected.scope.faults, disconnected.faults);

    let unchanged = subject(&plan, "dead-letter/missing-topic");
    assert_eq!(option(unchanged, "producer.message.timeout.ms"), "3000");
}

#[test]
fn every_core_cell_keeps_its_support_and_its_fingerprint() {
    let original = core_plan();
    let adapted = on_default_kafka(original.clone());
    let before = Fingerprints::from_plans([&original]);
    let after = Fingerprints::from_plans([&adapted]);
    for cell in &adapted.cells {
        let planned = original.cells.iter().find(|planned| planned.id == cell.id).unwrap();
        assert_eq!(cell.unsupported, planned.unsupported, "{}", cell.id);
        let key = ScenarioKey::from_cell_id(&cell.id, "kafka", &cell.client.library);
        assert_eq!(after.get(&key), before.get(&key), "{}", cell.id);
        for control in &cell.controls {
            let key = key.for_control(&control.id);
            assert!(after.agree(&before, &key), "{key:?}");
        }
    }
}

#[test]
fn the_factor_is_saved_as_a_server_setting() {
    let mut plan = on_default_kafka(core_plan());
    plan.units = vec![subject(&plan, "ack-timeout/past-limit").clone()];
    let saved = serde_json::to_value(&plan).unwrap();
    assert_eq!(saved["units"][0]["topology"]["server"]["kafka"]["ackproof:timer-factor"], "4");
    let read: Plan = crate::names::erased::from_value(saved.clone()).unwrap();
    assert_eq!(read.units[0].timer_factor.map(u64::from), Some(4));
    assert_eq!(read.units[0].topology, plan.units[0].topology);
    assert_eq!(serde_json::to_value(&read).unwrap(), saved);
}

#[test]
fn a_bound_on_a_duration_is_not_relaxed() {
    let mut unit = subject(&core_plan(), "ack-timeout/past-limit").clone();
    let recovery: RecoverySpec = serde_json::from_str(r#"{"within": "3 s"}"#).unwrap();
    unit.checks.push(CheckSpec::Recovery(recovery));
    let original = unit.clone();
    assert!(!timers::scale(&mut unit, 4));
    assert_eq!(unit, original);
    let need = unmet_need(&unit, &BrokerSettings::default()).unwrap();
    assert!(need.contains("group.min.session.timeout.ms: 1500"), "{need}");
}

/// The Java worker's share group cells, on a server that declares Kafka 3.9.
fn share_plan(prepare: impl FnOnce(&mut Request)) -> Plan {
    let path = Path::new("fixtures/workers/java/worker.yaml");
    let mut request = Request {
        filters: vec!["property(share-groups)".to_owned()],
        sets: vec!["current".to_owned()],
        overrides: vec!["kafka=3.9.0".to_owned()],
        manifests: vec![crate::suite::definition::manifest::load(path).unwrap()],
        ..Request::default()
    };
    prepare(&mut request);
    build_or_panic(&load(&["suites/share-groups", "suites/pins.yaml"]), &request)
}

fn missing_capability<'a>(plan: &'a Plan, scenario: &str) -> Option<&'a str> {
    let cell = plan.cells.iter().find(|cell| cell.scenario == scenario).unwrap();
    cell.unsupported.as_ref().map(|lack| lack.capability.as_str())
}

#[test]
fn the_cluster_decides_its_features_instead_of_its_version() {
    let (plain, limited) =
        ("share-groups/release-and-reject", "share-groups/limit-without-dead-letters");
    assert_eq!(missing_capability(&share_plan(|_| ()), plain), Some("share_groups"));

    let plan = share_plan(|request| request.asks_cluster_for_features = true);
    let needs = GroupNeeds::of(subject(&plan, limited)).unwrap();
    let lack = GroupLack::UnknownConfig("share.delivery.count.limit".to_owned());
    let plan = on_default_kafka(mark_lacks(plan, &BTreeMap::from([(needs, lack)])));
    assert_eq!(missing_capability(&plan, plain), None);
    assert_eq!(missing_capability(&plan, limited), Some("share_group_limits"));
    assert_eq!(missing_capability(&plan, "share-groups/dlq-missing"), Some("broker control"));
}
