//! Plans the built-in suites with client versions that no manifest lists.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::*;
use crate::commands::planning::plan_with_manifests;
use crate::commands::planning::worker_dirs::{self, WORKERS_DIR};
use crate::names::BrokerKind;

static BUILT_IN: LazyLock<WorkerManifests> =
    LazyLock::new(|| worker_dirs::manifests(Path::new(WORKERS_DIR), "--workers").unwrap());

fn plan_with_pin(pin: &str, library: &str) -> Result<Plan, Vec<Problem>> {
    let loaded = crate::suite::load(&[
        "suites/pins.yaml",
        "suites/ack-timeout",
        "suites/at-least-once/sigkill-before-ack.yaml",
    ]);
    let filters = vec![format!("client({library})")];
    let request = Request { overrides: vec![pin.to_owned()], filters, ..Request::default() };
    plan_with_manifests(&loaded, BUILT_IN.clone(), request).map(|runnable| runnable.plan)
}

#[test]
fn a_pin_selects_one_variant_and_a_rerun_finds_it() {
    for (pin, library, worker) in [
        ("kafka-clients=3.7.1", "kafka-clients", "java-kafka-clients-3.7.1"),
        ("kafka-clients=4.4.0", "kafka-clients", "java"),
        ("kafka-clients=4.4.0@Cargo.toml", "kafka-clients", "java-kafka-clients-4.4.0-local"),
        ("franz-go=v1.18.0", "franz-go", "go-franz-go-1.18.0"),
        ("rdkafka=0.39.0", "rdkafka", "rust-rdkafka-0.39.0"),
        ("pulsar-rs=6.9.0", "pulsar", "rust-pulsar-6.9.0"),
        ("pulsar=4.0.7", "pulsar", "rust"),
    ] {
        let plan = plan_with_pin(pin, library).unwrap();
        let used: BTreeSet<_> =
            plan.units.iter().map(|unit| unit.worker_manifest.as_str()).collect();
        assert_eq!(used, BTreeSet::from([worker]), "{pin}");
        let mut workers = BUILT_IN.clone();
        add_for_rerun(&plan, &["run", "--pin", pin].map(String::from), &mut workers).unwrap();
        let matching = workers.iter().filter(|(manifest, _)| manifest.name == worker);
        assert_eq!(matching.count(), 1, "{pin}");
    }
}

#[test]
fn an_unusable_pin_is_reported_with_its_fix() {
    for (value, expected) in [
        ("2.8.2", "a full version in the range `>=3.0`"),
        ("3.7", "a full version in the range `>=3.0`"),
        ("2.8.2@Cargo.toml", "a full version in the range `>=3.0`"),
        ("./client.jar", "use kafka-clients=VERSION@PATH"),
        ("4.3.1@missing.jar", "cannot read the local build `missing.jar`"),
    ] {
        let problems =
            plan_with_pin(&format!("kafka-clients={value}"), "kafka-clients").unwrap_err();
        assert!(problems[0].rendered.contains(expected), "{}", problems[0]);
    }
}

#[test]
fn a_cell_that_sets_a_newer_option_is_unsupported() {
    for (pin, expected) in [("pulsar-rs=6.5.0", true), ("pulsar-rs=6.6.0", false)] {
        let cells = serde_json::to_string(&plan_with_pin(pin, "pulsar").unwrap().cells).unwrap();
        assert_eq!(cells.contains("option receiver_queue"), expected, "{pin}");
    }
}

#[test]
fn capabilities_follow_the_version() {
    let java = load_manifest(&Path::new(WORKERS_DIR).join("java/worker.yaml")).unwrap();
    for (version, expected) in [("4.0.2", false), ("4.1.0", true)] {
        let variant = java.pinned_variant("kafka-clients", version, None).unwrap();
        let client = &variant.clients[&BrokerKind::Kafka];
        assert_eq!(client.capabilities.iter().any(|name| name == "share_groups"), expected);
        assert_eq!(client.lacks.iter().all(|lack| lack.capability != "share_groups"), expected);
    }
}
