//! The drafts of typical Compose projects.

use std::fs;

use serde_json::{Value, json};

use super::*;
use crate::cli::{command, service_file};
use crate::suite::parse::parse_document;

const ORDER_SCHEMA: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "customerId", "type": "string"}, {"name": "orderId", "type": "string"},
    {"name": "cents", "type": ["null", "long"]}]}"#;

fn project(environment: Value) -> Value {
    json!({
        "billing": {"build": {"context": "."}, "environment": environment},
        "kafka": {"image": "apache/kafka"},
        "kafka-ui": {"image": "kafka-ui", "depends_on": {"kafka": {}}},
        "postgres": {"image": "postgres:17"},
        "cache": {"image": "valkey/valkey:9"},
        "registry": {"image": "confluentinc/cp-schema-registry"},
    })
}

/// The keys of the draft, which must be a valid service file, and the draft itself.
fn drafted(services: &Value, files: &[(&str, &str)]) -> Result<(Value, Draft), String> {
    let root = tempfile::tempdir().expect("a directory");
    for (name, content) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        fs::write(path, content).expect("a file");
    }
    let project = Project::parse(&json!({"services": services}).to_string())?;
    let result = draft(&project, &[String::from("compose.yaml")], None, root.path())?;
    let file = root.path().join("ackproof.yaml");
    fs::write(&file, &result.text).expect("a file");
    let problems = service_file::validate(&command::definition(), &file);
    assert!(problems.is_empty(), "{problems:#?}\n{}", result.text);
    Ok((parse_document(&result.text)?, result))
}

#[test]
fn a_typical_project_lacks_only_its_set_up_messages() {
    let services = project(json!({
        "KAFKA_BROKERS": "kafka:9092",
        "KAFKA_GROUP_ID": "billing",
        "CUSTOMERS_TOPIC": "customers",
        "ORDERS_TOPIC": "orders",
        "REPLY_TOPIC": "order-replies",
        "TOPIC_PARTITIONS": "3",
        "SCHEMA_REGISTRY_URL": "http://registry:8081",
        "CACHE_URL": "redis://cache:6379/2",
        "PAYMENT_API_URL": "https://pay.example.com/v1",
    }));
    let files = [
        ("schemas/order.avsc", ORDER_SCHEMA),
        ("db/migrations/001_init.sql", "CREATE TABLE payments (id text);"),
    ];
    let (keys, result) = drafted(&services, &files).expect("a draft");
    let probe = "docker exec {container:cache} valkey-cli -e -n 2 --raw EVAL \
                 \"$(cat ackproof-valkey.lua)\" 0";
    let expected = json!({
        "kind": "service",
        "compose": "compose.yaml",
        "service": "billing",
        "broker": "kafka",
        "topic": ["orders", "customers"],
        "group": "billing",
        "output": "order-replies",
        "schema": "db/migrations",
        "message": r#"{"customerId":"{key}","orderId":"{event}","cents":{amount}}"#,
        "message-schema": {"orders": "schemas/order.avsc"},
        "registry": "http://registry:8081",
        "http": "payment",
        "env": {"PAYMENT_API_URL": "{http:payment}/v1"},
        "probe": {"cache": ["sh", "-c", probe]},
    });
    assert_eq!(keys, expected);
    assert_eq!((result.tasks, result.scripts.len()), (1, 1), "{}", result.text);
    assert!(result.text.contains("\n# setup: setup.jsonl\n"), "{}", result.text);
}

#[test]
fn hard_coded_names_and_sample_files_are_found() {
    let source = "c = Consumer({'group.id': 'shop'})\nc.subscribe(['users', 'orders'])\n";
    let files = [
        ("app.py", source),
        ("samples/orders.jsonl", r#"{"customer_id": 1, "order_id": 7}"#),
        ("samples/users.jsonl", r#"{"topic": "users", "value": {"id": 1}}"#),
    ];
    let (keys, result) = drafted(&project(json!({})), &files).expect("a draft");
    assert_eq!((&keys["topic"], &keys["group"]), (&json!(["orders", "users"]), &json!("shop")));
    assert_eq!(keys["samples"], "samples/orders.jsonl");
    assert_eq!(keys["event-id"], "order_id");
    assert_eq!(keys["setup"], "samples/users.jsonl");
    assert_eq!(result.tasks, 0, "{}", result.text);
}

#[test]
fn names_in_a_constructor_or_in_default_settings_are_found() {
    let constructor = "c = KafkaConsumer('orders',\n    group_id='shop')\n";
    let settings = "class Settings(BaseSettings):\n    topic_orders: str = 'orders'\n    \
        topic_prefix: str = 'dev'\n    group_workers: str = Field(default='shop')\n";
    for source in [constructor, settings] {
        let (keys, _) = drafted(&project(json!({})), &[("app.py", source)]).expect("a draft");
        assert_eq!((&keys["topic"], &keys["group"]), (&json!("orders"), &json!("shop")));
    }
    let options = "new KafkaConsumer({'group.id': 'shop'})";
    let (keys, _) = drafted(&project(json!({})), &[("app.js", options)]).expect("a draft");
    assert_eq!(keys["topic"], Value::Null);
}

#[test]
fn neither_a_secret_nor_an_outside_registry_is_drafted() {
    let services = project(json!({
        "TOPIC": "orders",
        "HOOK_URL": "https://me:PRIVATE@chat.example.com/hooks/PRIVATE?token=PRIVATE",
        "SCHEMA_REGISTRY_URL": "https://registry.example.com",
    }));
    let (keys, result) = drafted(&services, &[("order.avsc", ORDER_SCHEMA)]).expect("a draft");
    assert_eq!(keys["env"], json!({"HOOK_URL": "{http:hook}/hooks"}));
    assert!(!result.text.contains("PRIVATE") && !result.text.contains("example.com"));
    assert_eq!(keys["registry"], Value::Null);
}

#[test]
fn equally_likely_services_are_listed() {
    let services = json!({"a": {"build": {"context": "a"}}, "b": {"build": {"context": "b"}}});
    let error = drafted(&services, &[]).err().expect("an error");
    assert_eq!(error, "cannot tell the consumer among a, b: pass --service NAME");
}

#[test]
fn a_credential_is_not_taken_for_a_name_and_each_collection_is_probed() {
    let mut services = project(json!({
        "AZURE_SUBSCRIPTION_KEY": "PRIVATE",
        "KAFKA_GROUP_ID": "billing",
        "PASSWORD_RESET_TOPIC": "resets",
        "TOPIC_TOKEN": "PRIVATE",
        "DB_HOST": "mongo",
        "DB_PASS": "PRIVATE",
        "MONGO_DB_NAME": "shop",
        "ORDERS_COLLECTION": "orders",
        "PAYMENTS_COLLECTION": "payments",
    }));
    services["mongo"] = json!({"image": "mongo:8"});
    let (keys, result) = drafted(&services, &[]).expect("a draft");
    assert!(!result.text.contains("PRIVATE"), "{}", result.text);
    assert_eq!((&keys["topic"], &keys["group"]), (&json!("resets"), &json!("billing")));
    let probe = keys["probe"]["mongo"][2].as_str().expect("a command");
    assert!(probe.ends_with(" sh shop orders payments"), "{probe}");
}
