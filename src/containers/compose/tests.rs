//! Tests of what is started, replaced and mounted for a project.

use std::collections::HashMap;
use std::sync::Arc;

use bollard::models::MountType;
use serde_json::{Value, json};

use super::mounts;
use super::project::{Project, Service};
use super::stack::{Replacement, Selection, Stack};
use crate::evidence::secrets::redact_log;
use crate::names::BrokerKind;

fn select(services: Value, endpoints: &[&str]) -> Result<Stack, String> {
    let project = Project::parse(&json!({"services": services}).to_string())?;
    let selection = Selection {
        service: String::from("app"),
        endpoints: endpoints.iter().map(|name| (*name).to_owned()).collect(),
        runner_hosts: vec![String::from("registry")],
    };
    Stack::select(Arc::new(project), &selection)
}

fn shop() -> Value {
    json!({
        "app": {"image": "app", "depends_on": {"seed": {}}, "environment": {
            "BROKERS": "kafka:29092", "TOPIC": "orders", "CACHE_HOST": "cache",
            "DB": "postgresql://app:p%40ss@db/shop",
            "PAY": "http://pay:8080", "MAIL": "mail:8080"}},
        "seed": {"image": "seed", "command": ["load", "redis://cache"]},
        "cache": {"image": "valkey/valkey"},
        "registry": {"image": "registry"},
        "orders": {"image": "orders", "privileged": true},
        "pay": {"image": "mock"},
        "mail": {"image": "mock"},
        "kafka": {"image": "apache/kafka", "depends_on": {"zookeeper": {}}},
        "zookeeper": {"image": "zookeeper"},
        "db": {"image": "postgres", "environment": {"POSTGRES_PASSWORD": "root"}},
    })
}

fn names(services: &[Service]) -> Vec<&str> {
    services.iter().map(|service| service.name.as_str()).collect()
}

#[test]
fn only_used_services_start_and_each_after_its_own_dependencies() {
    let stack = select(shop(), &["pay", "mail"]).expect("a stack");
    let stages: Vec<_> = stack.stages.iter().map(|stage| names(stage)).collect();
    assert_eq!(stages, [vec!["registry", "cache"], vec!["seed"]]);
}

#[test]
fn replaced_services_share_a_gateway_unless_their_ports_collide() {
    let gateways = select(shop(), &["pay", "mail"]).expect("a stack").gateways(BrokerKind::Kafka);
    let [first, second] = gateways.as_slice() else { panic!("{gateways:?}") };
    assert_eq!(Vec::from_iter(&first.hosts), ["db", "kafka", "mail"]);
    assert_eq!(Vec::from_iter(first.ports.keys().copied()), [80, 5432, 8080, 9092, 29092]);
    assert_eq!(second.ports[&8080], Replacement::Endpoint(String::from("pay")));
}

#[test]
fn the_url_of_the_service_adds_its_database_and_login() {
    let database = select(shop(), &[]).expect("a stack").database.expect("a database");
    assert_eq!(database.name, "shop");
    assert_eq!(json!(database.logins), json!({"app": "p@ss", "postgres": "root"}));
}

#[test]
fn init_scripts_are_ordered_and_other_kinds_are_named() {
    let folder = tempfile::tempdir().expect("a folder");
    for name in ["2.sql", "1.sql", "3.sh", "README.md"] {
        std::fs::write(folder.path().join(name), "").expect("written");
    }
    let mut services = shop();
    let target = "/docker-entrypoint-initdb.d/";
    services["db"]["volumes"] =
        json!([{"type": "bind", "source": folder.path(), "target": target}]);
    let database = select(services, &[]).expect("a stack").database.expect("a database");
    assert_eq!(database.init_scripts, ["1.sql", "2.sql"].map(|name| folder.path().join(name)));
    assert_eq!(database.unsupported_set_up, ["the init script 3.sh"]);
}

#[test]
fn every_unsupported_feature_of_a_started_service_is_named() {
    let mut services = shop();
    services["app"]["network_mode"] = json!("host");
    services["app"]["restart"] = json!("always");
    services["cache"]["volumes"] = json!([{"type": "bind", "source": "/a.sock", "target": "/a"}]);
    let error = select(services, &[]).err().expect("an error");
    let expected = "service `cache` uses the mounted socket /a.sock; service `app` uses \
                    `network_mode`; remove";
    assert!(error.contains(expected), "{error}");
}

#[test]
fn a_container_cannot_write_to_the_files_or_volumes_of_the_user() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("dump.rdb"), "").expect("written");
    let volumes = json!([
        {"type": "bind", "source": folder.path(), "target": "/app"},
        {"type": "bind", "source": folder.path(), "target": "/data"},
        {"type": "volume", "source": "cache", "target": "/cache"},
    ]);
    let service: Service = serde_json::from_value(json!({"volumes": volumes})).expect("a service");
    let mounts = mounts::of_service(&Project::default(), &service, "unit", &HashMap::new());
    assert_eq!((mounts[0].typ, mounts[0].read_only), (Some(MountType::BIND), Some(true)));
    for mount in &mounts[1..] {
        assert_eq!(mount.typ, Some(MountType::VOLUME));
        assert!(mount.source.as_ref().is_some_and(|name| name.starts_with("unit-")), "{mount:?}");
    }
}

#[test]
fn variables_and_build_arguments_are_redacted_in_logs() {
    let build =
        json!({"context": "/app", "args": {"LICENCE": "build-7Hq2vX9kLm4p", "UNSET": null}});
    let app = json!({"build": build, "environment": {"ACCOUNT": "run-5Tz8wR3nBc6d"}});
    select(json!({"app": app}), &[]).expect("a stack").register_secrets();
    let log = redact_log("RUN activate build-7Hq2vX9kLm4p for run-5Tz8wR3nBc6d");
    assert_eq!(log, "RUN activate *** for ***");
}

#[test]
fn the_content_of_a_secret_is_redacted_in_logs() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("licence");
    std::fs::write(&file, "file-9Kd4sW7qZp2m\n").expect("written");
    let config = json!({
        "services": {"app": {"image": "app", "secrets": [{"source": "licence"}]}},
        "secrets": {"licence": {"file": file}},
    });
    let project = Project::parse(&config.to_string()).expect("a project");
    let selection = Selection { service: String::from("app"), ..Selection::default() };
    Stack::select(Arc::new(project), &selection).expect("a stack").register_secrets();
    assert_eq!(redact_log("loaded file-9Kd4sW7qZp2m"), "loaded ***");
}

#[test]
fn a_folder_with_a_socket_is_refused_unless_it_becomes_a_volume() {
    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("server");
    let _listener = std::os::unix::net::UnixListener::bind(socket).expect("a socket");
    let error_at = |target: &str| {
        let volume = json!({"type": "bind", "source": folder.path(), "target": target});
        select(json!({"app": {"image": "app", "volumes": [volume]}}), &[]).err()
    };
    let error = error_at("/var/run").expect("an error");
    assert!(error.contains("a socket in the mounted folder"), "{error}");
    assert_eq!(error_at("/var/lib/mysql"), None);
}
