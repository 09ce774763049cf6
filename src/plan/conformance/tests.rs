//! Tests the cells of the conformance profiles, and of a worker with a client for only one broker.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::{CLIENT_CLAUSES, ConformanceProfile, DELIVERY_CLAUSES, MANDATORY_CAPABILITIES};
use crate::names::{BrokerKind, ServerKind};
use crate::plan::{Cell, Plan, Request, build, build_with_warnings, profile_scenario_ids};
use crate::suite::definition::manifest;
use crate::suite::definition::vocabulary::{CAPABILITIES, CLAUSES};
use crate::suite::{LoadedFiles, load};

const ALL_WORKERS: [&str; 5] = ["go", "java", "node", "python", "rust"];

/// A request for the current servers and these shipped workers.
pub(crate) fn request(profile: &str, workers: &[&str]) -> Request {
    let mut manifests = Vec::new();
    for worker in workers {
        let path = format!("fixtures/workers/{worker}/worker.yaml");
        manifests.extend(manifest::load(path.as_ref()).unwrap().variants());
    }
    let profile = Some(profile.to_owned());
    Request { profile, sets: vec!["current".to_owned()], manifests, ..Request::default() }
}

static SUITES: LazyLock<LoadedFiles> = LazyLock::new(|| {
    let mut loaded = load(&["suites"]);
    for worker in request("all", &ALL_WORKERS).manifests.iter().filter(|worker| worker.is_usual) {
        loaded.libraries.add_manifest(worker);
    }
    loaded
});

pub(crate) fn plan(request: &Request) -> Plan {
    let planned = build_with_warnings(&SUITES, request);
    planned.map(|(plan, _)| plan).unwrap_or_else(|problems| panic!("{}", problems[0]))
}

fn cell<'a>(plan: &'a Plan, scenario: &str) -> &'a Cell {
    plan.cells.iter().find(|cell| cell.scenario == scenario).unwrap()
}

#[test]
fn the_lists_name_only_known_clauses_and_capabilities() {
    for clause in DELIVERY_CLAUSES.iter().chain(CLIENT_CLAUSES) {
        assert!(CLAUSES.contains(clause), "{clause}");
    }
    for capability in MANDATORY_CAPABILITIES {
        assert!(CAPABILITIES.iter().any(|(name, _)| name == capability), "{capability}");
    }
}

#[test]
fn profiles_have_delivery_scenarios_and_no_application_patterns() {
    let loaded = SUITES.clone();
    let client = profile_scenario_ids(&loaded, Some("kafka.client")).unwrap();
    let broker = profile_scenario_ids(&loaded, Some("kafka.broker")).unwrap();
    for (scenario, tests_client, tests_broker) in [
        ("at-least-once/sigkill-before-ack", true, true),
        ("share-groups/lock-expires", true, true),
        ("publishing/killed-and-there", true, false),
        ("at-least-once/broker-killed", false, true),
        ("at-least-once/slow-link", false, false),
        ("at-least-once/database-killed", false, false),
        ("publishing/full-queue", false, false),
        ("limited-issue/last-one-at-once", false, false),
        ("outbox/relay-killed", false, false),
        ("upgrade/open-transaction", false, false),
        ("subscriptions/cumulative-ack", false, false),
    ] {
        let membership = (client.contains(scenario), broker.contains(scenario));
        assert_eq!(membership, (tests_client, tests_broker), "{scenario}");
    }
}

fn is_supported(cell: &Cell) -> bool {
    cell.unsupported.is_none()
}

#[test]
fn every_scenario_of_a_profile_runs_once_with_the_shipped_clients() {
    let loaded = SUITES.clone();
    for profile in ConformanceProfile::ALL {
        let workers: &[&str] = if profile.tests_broker() { &ALL_WORKERS } else { &["java"] };
        let plan = build(&loaded, &request(profile.name, workers)).unwrap();
        let mut planned: Vec<String> =
            plan.cells.iter().map(|cell| cell.scenario.clone()).collect();
        planned.sort();
        let expected = profile_scenario_ids(&loaded, Some(profile.name)).unwrap();
        assert_eq!(planned, Vec::from_iter(expected), "{}", profile.name);
        for cell in &plan.cells {
            assert_eq!(cell.broker, profile.broker);
            assert!(is_supported(cell) && cell.known.is_empty(), "{}", cell.id);
        }
    }
}

#[test]
fn a_broker_gets_a_client_with_the_feature_and_without_a_deviation() {
    let plan = plan(&request("kafka.broker", &ALL_WORKERS));
    for (scenario, library) in [
        ("at-least-once/ack-lost", "rdkafka"),
        ("share-groups/lock-expires", "kafka-clients"),
        ("reports/b48-auto-commit", "kafka-clients"),
        ("at-least-once/broker-killed", "kafka-clients"),
    ] {
        assert_eq!(cell(&plan, scenario).client.library, library, "{scenario}");
    }
}

#[test]
fn a_gap_of_all_selected_clients_is_left_out_and_not_attributed_to_the_broker() {
    for worker in ALL_WORKERS {
        let plan = plan(&request("kafka.broker", &[worker]));
        assert!(plan.cells.iter().all(is_supported), "{worker}");
        let is_left_out = plan.left_out.iter().any(|gap| gap.word == "a client with share_groups");
        assert_eq!(is_left_out, matches!(worker, "rust" | "node"), "{worker}");
    }
}

#[test]
fn the_shards_of_a_broker_profile_choose_the_same_clients() {
    let whole = request("kafka.broker", &ALL_WORKERS);
    let ids = |plan: Plan| plan.cells.into_iter().map(|cell| cell.id).collect::<BTreeSet<_>>();
    let mut union = ids(plan(&Request { shard: Some("1/2".to_owned()), ..whole.clone() }));
    union.extend(ids(plan(&Request { shard: Some("2/2".to_owned()), ..whole.clone() })));
    assert_eq!(union, ids(plan(&whole)));
}

#[test]
fn a_worker_with_one_client_plans_the_cells_of_its_broker() {
    let mut loaded = SUITES.clone();
    // Upgrade paths of the other broker are not needed either.
    for pins in &mut loaded.pins {
        pins.file.paths.retain(|path| path.value.server != ServerKind::Pulsar);
    }
    let node = |profile: &str| request(profile, &["node"]);
    for request in [
        node("core"),
        node("all"),
        Request { without: vec!["pulsar".to_owned()], ..node("quick") },
        Request { filters: vec!["not broker(pulsar)".to_owned()], ..node("core") },
    ] {
        let plan = build(&loaded, &request).unwrap();
        assert!(plan.cells.iter().all(|cell| cell.broker == BrokerKind::Kafka));
        assert_eq!(plan.left_out, []);
    }
    for request in [
        node("pulsar.client"),
        Request { filters: vec!["broker(pulsar)".to_owned()], ..node("core") },
    ] {
        let problems = build(&loaded, &request).unwrap_err();
        assert_eq!(problems.len(), 1);
        assert!(problems[0].message.starts_with("no worker has a pulsar client"));
    }
}
