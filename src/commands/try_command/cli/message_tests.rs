//! Follows topics and set-up messages from the options to the items that the producer gets.

use std::error::Error;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::tests::parse;
use crate::plan::{Plan, Unit};
use crate::run::unit::feed::inputs::setup_items;
use crate::run::unit::workload;
use crate::servers::brokers::schemas::MessageSchema;

const AVRO: &str = "fixtures/testdata/message-schemas/order.avsc";
const TWO_TOPICS: &str = r#"{"topic": "orders", "value": "order {event}"}
    {"topic": "refunds", "value": "refund {event}"}"#;

fn plan(dir: &Path, files: &[(&str, &str)], options: &str) -> Result<Plan, Box<dyn Error>> {
    for (name, text) in files {
        std::fs::write(dir.join(name), text).expect("a file");
    }
    let test = parse(dir, &format!("--broker kafka {options} -- true"))?;
    let mut plan = test.plan_draft()?.plan;
    // One scenario adds an event, and its fault-free units can come first.
    plan.units.retain(|unit| unit.workload.events == test.service.events);
    Ok(plan)
}

fn loaded(unit: &Unit) -> Unit {
    let mut unit = unit.clone();
    workload::load_samples(&mut unit).expect("samples");
    unit
}

#[test]
fn the_fault_free_runs_handle_the_topics_in_opposite_orders() {
    let dir = tempfile::tempdir().expect("a directory");
    let options = "--topic orders,refunds --samples DIR/s";
    let plan = plan(dir.path(), &[("s", TWO_TOPICS)], options).expect("a plan");
    let topics = |reference_count: usize| -> String {
        let unit = plan.units.iter().find(|unit| {
            let check = unit.state_check().expect("a check");
            check.references.len() == reference_count
                && check.withheld.is_none()
                && unit.topology.partitions == 1
        });
        let items = workload::work_items(&loaded(unit.expect("a unit")), None);
        items.iter().take(10).map(|item| if item.topic.is_some() { 'r' } else { 'o' }).collect()
    };
    assert_eq!([0, 1, 2].map(topics), ["ooooorrrrr", "rrrrrooooo", "ororororor"]);
    assert!(plan.cells.iter().any(|cell| cell.scenario == "try/killed-before-ack-topic-2"));
}

#[test]
fn a_set_up_message_with_a_key_placeholder_is_published_for_each_key() {
    let dir = tempfile::tempdir().expect("a directory");
    let setup = r#"{"value": "shop"} {"topic": "customers", "key": "{key}", "value": "c {key}"}"#;
    let options = "--topic orders,customers --message {event} --setup DIR/s";
    let unit = loaded(&plan(dir.path(), &[("s", setup)], options).expect("a plan").units[0]);
    let items = setup_items(&unit);
    assert_eq!(items.len(), 6);
    assert_eq!((items[0].topic.as_deref(), items[0].key.as_deref()), (None, None));
    assert_eq!(items[5].topic.as_deref(), Some("customers"));
    assert_eq!(items[5].key.as_deref(), Some("k-5"));
    assert_eq!(items[5].payload, STANDARD.encode("c k-5"));
    let events = workload::work_items(&unit, None);
    assert_eq!((events.len(), &events[1].payload), (10, &STANDARD.encode("e-0002")));
}

#[test]
fn mistakes_in_topics_and_set_up_messages_are_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    for (file, options, expected) in [
        (TWO_TOPICS, "--topic orders --samples DIR/s", "`refunds`: add it to --topic"),
        (TWO_TOPICS, "--topic orders,refunds --samples DIR/s --producer true", "--producer needs"),
        (r#"{"value": "{uuid}"}"#, "--message {event} --setup DIR/s", "cannot have `{uuid}`"),
        (r#"{"key": "k"}"#, "--message {event} --setup DIR/s", "message 1 has no value"),
    ] {
        let error = plan(dir.path(), &[("s", file)], options).expect_err("refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_encoded_sample_is_decoded_and_gets_a_traceable_id() {
    let dir = tempfile::tempdir().expect("a directory");
    let bytes = [vec![0, 0, 0, 0, 99, 2, b'a', 2], vec![0; 15]].concat();
    let sample = format!(r#"{{"base64": "{}"}}"#, STANDARD.encode(bytes));
    let options = format!("--samples DIR/s --event-id id --message-schema {AVRO}");
    let unit =
        loaded(&plan(dir.path(), &[("s", sample.as_str())], &options).expect("a plan").units[0]);
    let payload = STANDARD.decode(&workload::work_items(&unit, None)[1].payload).expect("Base64");
    let value: serde_json::Value = serde_json::from_slice(&payload).expect("JSON");
    assert_eq!((value["id"].as_str(), value["cents"].as_i64()), (Some("e-0002"), Some(1)));
}

/// The price that the service gets for the first of these samples.
fn first_price(prices: &[&str], options: &str) -> Result<String, Box<dyn Error>> {
    let dir = tempfile::tempdir().expect("a directory");
    let line = |(id, price)| format!(r#"{{"id": "a{id}", "cents": 1, "price": "{price}"}}"#);
    let lines: Vec<String> = prices.iter().enumerate().map(line).collect();
    let options = format!("--samples DIR/s --event-id id --message-schema {AVRO} {options}");
    let unit = loaded(&plan(dir.path(), &[("s", lines.join("\n").as_str())], &options)?.units[0]);
    let payload = STANDARD.decode(&workload::work_items(&unit, None)[0].payload).expect("Base64");
    let schema = MessageSchema::read(AVRO, &[]).expect("a schema");
    let encoded = schema.encode(&payload, None)?;
    let json = schema.decode(&encoded, false).expect("its own encoding");
    let value: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    Ok(value["price"].as_str().expect("a price").to_owned())
}

#[test]
fn the_encoding_of_decimals_is_decided_once_for_a_file() {
    assert_eq!(first_price(&["12", "N%"], "").expect("a price"), "125.94");
    assert_eq!(first_price(&["12", "7.25"], "").expect("a price"), "12.00");
    assert_eq!(first_price(&["09"], "--avro-decimals bytes").expect("a price"), "123.45");
    assert_eq!(first_price(&["09"], "--avro-decimals digits").expect("a price"), "9.00");
    for prices in [["12", "13"], ["7.25", "N%"], ["7,25", "N/A"]] {
        let error = first_price(&prices, "").expect_err("a question").to_string();
        assert!(error.contains("`price` may be") && error.contains("--avro-decimals"), "{error}");
    }
}

#[test]
fn mistakes_with_schemas_are_refused_before_anything_is_written() {
    let dir = tempfile::tempdir().expect("a directory");
    let valid = r#"--message '{"id":"{event}","cents":{amount}}'"#;
    for (options, expected) in [
        (
            format!(r#"--message '{{"id":{{integer}}}}' --message-schema {AVRO}"#),
            "message 1 does not fit fixtures/testdata/message-schemas/order.avsc: \
             `id` must be of type",
        ),
        (format!("{valid} --message-schema out={AVRO}"), "names `out`, which is not an input"),
        (format!("{valid} --message-schema string"), "Kafka needs no schema for text"),
        (format!("{valid} --registry https://localhost"), "without TLS"),
        (format!("{valid} --registry http://a:PRIVATE@localhost"), "write its password as"),
        (format!("{valid} --env URL={{registry}}"), "unknown placeholder `{registry}`"),
    ] {
        let error = plan(dir.path(), &[], &options).expect_err("refused").to_string();
        assert!(error.contains(expected) && !dir.path().join("try").exists(), "{error}");
    }
}
