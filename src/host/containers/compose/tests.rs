//! Tests of what is started, replaced and left out of a project.

use std::sync::Arc;

use serde_json::{Value, json};

use super::error::ComposeError;
use super::host_ports::Target;
use super::notes::Note;
use super::project::{Project, Service};
use super::stack::{Replacement, Selection, Stack};
use crate::evidence::secrets::redact_log;
use crate::names::BrokerKind;

fn select(services: Value, endpoints: &[&str]) -> Result<Stack, ComposeError> {
    let project = Project::parse(&json!({"services": services}).to_string())?;
    let selection = Selection {
        services: vec![String::from("app")],
        endpoints: endpoints.iter().map(|name| (*name).to_owned()).collect(),
        runner_hosts: vec![String::from("registry")],
        ..Selection::default()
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
fn a_project_without_a_broker_gets_a_note() {
    let notes = |services| select(services, &[]).expect("a stack").notes;
    assert_eq!(notes(json!({"app": {"image": "app"}})), [Note::NoBroker]);
    assert!(!notes(shop()).contains(&Note::NoBroker));
}

#[test]
fn replaced_services_share_a_gateway_unless_their_ports_collide() {
    let gateways = select(shop(), &["pay", "mail"]).expect("a stack").gateways(BrokerKind::Kafka);
    let [first, second] = gateways.as_slice() else { panic!("{gateways:?}") };
    assert_eq!(Vec::from_iter(&first.hosts), ["db", "kafka", "mail"]);
    assert_eq!(Vec::from_iter(first.ports.keys().copied()), [80, 5432, 8080, 9092, 29092]);
    assert_eq!(second.ports[&8080], Replacement::Endpoint(String::from("pay")));
}

fn stack_of(services: &Value, selection: &Selection) -> Stack {
    let project = Project::parse(&json!({"services": services}).to_string()).expect("a project");
    Stack::select(Arc::new(project), selection).expect("a stack")
}

fn app() -> Selection {
    Selection { services: vec![String::from("app")], ..Selection::default() }
}

fn started(stack: &Stack) -> Vec<&str> {
    stack.stages.iter().flat_map(|stage| names(stage)).collect()
}

#[test]
fn an_unsupported_feature_is_refused_in_the_service_and_in_what_the_runner_needs() {
    let mut services = shop();
    services["app"]["network_mode"] = json!("bridge");
    assert!(select(services.clone(), &[]).is_ok());
    services["app"]["network_mode"] = json!("host");
    services["registry"]["volumes"] = json!([{"type": "bind", "source": "/var/run/"}]);
    let error = select(services, &[]).err().expect("an error").to_string();
    let expected = "service `registry` uses the host's folder /var/run/; service `app` uses \
                    `network_mode`; remove";
    assert!(error.contains(expected), "{error}");
}

#[test]
fn a_dependency_that_is_unsafe_or_disturbs_the_test_is_left_out() {
    let socket = json!([{"type": "bind", "source": "/a.sock", "target": "/a"}]);
    let services = json!({
        "app": {"depends_on": {"agent": {}, "mysql": {}, "producer": {}, "ui": {}}},
        "agent": {"volumes": socket, "depends_on": {"traces": {}}},
        "traces": {},
        "mysql": {"image": "mysql", "cap_add": ["SYS_NICE"]},
        "producer": {"depends_on": {"kafka": {}}},
        "ui": {"image": "kafbat/kafka-ui"},
        "kafka": {"image": "apache/kafka"},
    });
    let stack = stack_of(&services, &app());
    assert_eq!(started(&stack), ["mysql"]);
    assert!(matches!(
        stack.notes[..],
        [Note::Unsupported { .. }, Note::Unprivileged { .. }, Note::Producer { .. }]
    ));
}

#[test]
fn jobs_that_prepare_the_database_run_although_nothing_depends_on_them() {
    let services = json!({
        "app": {"depends_on": {"db": {}}},
        "db": {"image": "postgres"},
        "other-db": {"image": "postgres"},
        "kafka": {"image": "apache/kafka"},
        "fixtures": {"depends_on": {"db": {}}},
        "migrate": {"depends_on": {"db": {}}},
        "migrate-down": {"depends_on": {"db": {}}},
        "migrate-other": {"depends_on": {"other-db": {}}},
        "seed-events": {"depends_on": {"db": {}, "kafka": {}}},
        "setup": {"depends_on": {"db": {}, "app": {}}},
        "reports": {"depends_on": {"db": {}}},
    });
    let stack = stack_of(&services, &app());
    assert_eq!(started(&stack), ["migrate", "fixtures"]);
    let [migration, seed] = ["migrate", "fixtures"].map(|name| &stack.project.services[name]);
    assert!(stack.is_presumed_job(migration) && stack.accepts_exit(migration, 1));
    assert!(stack.accepts_exit(seed, 1) && !stack.accepts_exit(seed, 0));
    assert!(stack_of(&services, &Selection { has_own_schema: true, ..app() }).stages.is_empty());
}

#[test]
fn an_own_schema_replaces_a_migration_that_the_service_waits_for() {
    let services = json!({
        "app": {"depends_on": {"db": {}, "migrate": {}}},
        "db": {"image": "postgres"},
        "kafka": {"image": "apache/kafka"},
        "migrate": {"image": "migrate/migrate", "depends_on": {"db": {}}},
    });
    assert_eq!(started(&stack_of(&services, &app())), ["migrate"]);
    let stack = stack_of(&services, &Selection { has_own_schema: true, ..app() });
    assert!(stack.stages.is_empty());
    assert!(matches!(stack.notes[..], [Note::ReplacedMigration { .. }]));
}

#[test]
fn an_api_runs_only_its_migration_and_only_if_the_service_has_none() {
    let command = json!(["sh", "-c", "cd /app && alembic upgrade head && uvicorn main:app"]);
    let mut services = json!({
        "app": {},
        "api": {"command": command, "depends_on": {"db": {}}},
        "db": {"image": "postgres"},
    });
    let stack = stack_of(&services, &app());
    assert_eq!(stack.stages[0][0].command_line(), "sh -c cd /app && alembic upgrade head ");
    services["app"]["command"] = command;
    assert!(stack_of(&services, &app()).stages.is_empty());
}

#[test]
fn a_database_of_the_same_name_starts_only_for_a_dependency() {
    let mut services = json!({
        "app": {"environment": {"DB_HOST": "db", "USERS_URL": "http://users"}},
        "users": {"depends_on": {"users-db": {}}},
        "db": {"image": "postgres"},
        "users-db": {"image": "postgres"},
    });
    assert_eq!(started(&stack_of(&services, &app())), ["users-db", "users"]);
    services["app"]["environment"]["USERS_HOST"] = json!("users-db");
    assert!(select(services, &[]).is_err());
}

#[test]
fn an_address_in_a_file_of_the_service_is_a_dependency() {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, content) in [
        ("application.yml", "host: cache\nbrokers: kafka:19092\n# search:9200\napi: api:80"),
        ("compose.yaml", "url: http://search:9200"),
    ] {
        std::fs::write(folder.path().join(name), content).expect("written");
    }
    let services = json!({
        "app": {"build": {"context": folder.path()}},
        "api": {"depends_on": {"kafka": {}}},
        "cache": {"image": "redis"},
        "search": {"image": "opensearch"},
        "kafka": {"image": "apache/kafka"},
    });
    let stack = stack_of(&services, &app());
    assert_eq!(started(&stack), ["cache"]);
    assert!(stack.replaced[0].ports.contains(&19092));
}

#[test]
fn topics_come_from_the_broker_and_from_a_mounted_script() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = folder.path().join("topics.sh");
    let services = json!({
        "app": {},
        "kafka": {"image": "bitnami/kafka", "environment": {
            "KAFKA_CFG_AUTO_CREATE_TOPICS_ENABLE": "false", "KAFKA_NUM_PARTITIONS": "4",
            "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1", "KAFKA_CREATE_TOPICS": "a:2:1:compact"}},
        "kafka-init": {"image": "bitnami/kafka", "command": ["bash", "/topics.sh"],
            "volumes": [{"type": "bind", "source": script, "target": "/topics.sh"}]},
    });
    let without_script = stack_of(&services, &app());
    assert!(without_script.broker.auto_creates_topics);
    assert!(matches!(without_script.notes[..], [Note::UnknownTopics { .. }]));

    std::fs::write(&script, "kafka-topics.sh --create --topic b").expect("written");
    let broker = stack_of(&services, &app()).broker;
    assert_eq!((broker.auto_creates_topics, broker.default_partitions), (false, Some(4)));
    let topics = broker.topics.iter().map(|topic| (topic.name.as_str(), topic.partitions));
    assert_eq!(Vec::from_iter(topics), [("a", Some(2)), ("b", None)]);
    assert_eq!(broker.topics[0].configs["cleanup.policy"], "compact");
}

#[test]
fn a_command_on_the_host_gets_the_ports_of_all_servers() {
    let port = |published: &str, target: u16| json!([{"published": published, "target": target}]);
    let services = json!({
        "kafka": {"image": "apache/kafka"},
        "db": {"image": "postgres", "ports": port("5433", 5432)},
        "cache": {"image": "redis", "ports": port("6380", 6379)},
        "search": {"image": "opensearch", "ports": port("9200", 9200), "pid": "host"},
        "ui": {"image": "kafbat/kafka-ui", "ports": port("8080", 8080)},
    });
    let stack = stack_of(&services, &Selection::default());
    let targets = stack.host_ports.into_iter().map(|(port, host_port)| (port, host_port.target));
    let expected = [
        (5433, Some(Target::Replaced(Replacement::Database))),
        (6380, Some(Target::Dependency { service: String::from("cache"), port: 6379 })),
        (9092, Some(Target::Replaced(Replacement::Broker(BrokerKind::Kafka)))),
        (9200, None),
    ];
    assert_eq!(Vec::from_iter(targets), expected);
    let selection = Selection { redirected: vec![Replacement::Database], ..Selection::default() };
    assert!(!stack_of(&services, &selection).host_ports.contains_key(&5433));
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
    let selection = Selection { services: vec![String::from("app")], ..Selection::default() };
    Stack::select(Arc::new(project), &selection).expect("a stack").register_secrets();
    assert_eq!(redact_log("loaded file-9Kd4sW7qZp2m"), "loaded ***");
}

#[test]
fn only_a_longer_grace_period_gets_a_note() {
    let note = Note::ShorterGracePeriod { service: String::from("app") };
    for (period, has_note) in [("10s", false), ("30s", false), ("1m30s", true)] {
        let services = json!({"app": {"image": "app", "stop_grace_period": period}});
        let stack = select(services, &[]).expect("a stack");
        assert_eq!(stack.notes.contains(&note), has_note, "{period}");
    }
}
