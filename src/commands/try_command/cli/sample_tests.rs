//! Follows sample files through the generated suite to the items that the producer gets.

use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::tests::parse;
use crate::commands::chaos::ChaosTest;
use crate::commands::chaos::suite::{ChaosSuite, Subject};
use crate::commands::messages::export::error::ExportError;
use crate::commands::messages::export::event_id::{IdSummary, replace_ids};
use crate::commands::messages::export::{self, Content, Format};
use crate::commands::option_error::OptionError;
use crate::commands::try_command::ServiceTest;
use crate::commands::try_command::description::Service;
use crate::plan::Plan;
use crate::run::unit::workload;
use crate::run::worker::protocol::WorkItem;
use crate::suite::definition::program::{ServiceSpec, read_samples_file};

const KCAT: &str = r#"{"topic":"orders","partition":0,"offset":5,"tstype":"create","ts":1,"#;

fn describe(dir: &Path, file: &[u8], options: &str) -> Result<ServiceTest, OptionError> {
    std::fs::write(dir.join("samples"), file).expect("a file");
    let broker = if options.contains("--broker") { "" } else { "--broker kafka" };
    parse(dir, &format!("{broker} --samples DIR/samples {options} -- true"))
}

fn work_items(plan: &Plan) -> Vec<WorkItem> {
    let mut unit = plan.unit(&plan.cells[0].baseline).expect("a fault-free unit").clone();
    workload::load_samples(&mut unit).expect("samples");
    workload::events(&unit).into_iter().map(|(_, item)| item).collect()
}

fn published(file: impl AsRef<[u8]>, options: &str) -> Vec<WorkItem> {
    let dir = tempfile::tempdir().expect("a directory");
    let test = describe(dir.path(), file.as_ref(), options).expect("a service");
    work_items(&test.plan_draft().expect("a plan").plan)
}

fn value(item: &WorkItem) -> String {
    String::from_utf8(STANDARD.decode(&item.payload).expect("Base64")).expect("text")
}

fn is_tombstone(item: &WorkItem) -> bool {
    json!(item.attributes)["null_value"] == true
}

/// The format, and each message as `headers|key|value`.
fn read(file: &str, forced: Option<Format>) -> Result<(Format, Vec<String>), ExportError> {
    let show = |content: &Content| match content {
        Content::Text(text) => text.clone(),
        other => format!("{other:?}"),
    };
    let export = export::read(file.as_bytes(), forced)?;
    let mut messages = Vec::new();
    for message in &export.messages {
        let header = |(name, value): &(String, Content)| format!("{name}={};", show(value));
        let headers: String = message.headers.iter().map(header).collect();
        messages.push(format!("{headers}|{}|{}", show(&message.key), show(&message.value)));
    }
    Ok((export.format, messages))
}

#[test]
fn numbers_spaces_and_the_order_of_fields_are_kept() {
    let payload = r#"{"z":1, "id":"{event}","wei":123456789012345678901234,"price":19.90,
        "rate":0.123456789012345678,"e":1e3,"a":100.0,"s":"\u00e9\/"}"#;
    let file = format!(r#"{{"key":42,"headers":{{"v":2.50,"b":true}},"value":{payload}}}"#);
    let item = &published(file, "")[0];
    assert_eq!(value(item), payload.replace("{event}", "e-0001"));
    assert_eq!(item.key.as_deref(), Some("42"));
    assert_eq!([&item.properties["v"], &item.properties["b"]], ["2.50", "true"]);
}

#[test]
fn other_braces_are_published_as_text() {
    let text = "Hi {{name}} ${HOME} {{amount}} ${key} %{key} $${a} Hello {name} /users/{id}";
    let file = format!(r#"{{"value":"{{event}} {{!key}} {text}"}}"#);
    assert_eq!(value(&published(file, "")[0]), format!("e-0001 {{key}} {text}"));
}

#[test]
fn an_unedited_export_has_no_placeholders() {
    let lines = [r#"{"id":"o-1","path":"/{key}/{!key}"}"#, r#"{"id":"o-2","path":"/{uuid}"}"#];
    let values: Vec<String> = published(lines.join("\r\n"), "").iter().map(value).collect();
    assert_eq!(values, lines);
}

#[test]
fn tombstones_and_null_keys_are_published_as_such() {
    let file = r#"{"key":null,"value":{"id":"o-1"}} {"key":"c-1","value":null}"#;
    let items = published(file, "");
    assert_eq!([items[0].key.as_deref(), items[1].key.as_deref()], [None, Some("c-1")]);
    assert_eq!([is_tombstone(&items[0]), is_tombstone(&items[1])], [false, true]);
    // The Rust client cannot mark a value as null.
    let items = published(file, "--broker pulsar");
    assert_eq!((items[0].key.as_deref(), value(&items[1]).as_str()), (None, ""));
    assert!(is_tombstone(&published(file, "--broker pulsar --workers java")[1]));
}

#[test]
fn kcat_keeps_binary_data_and_repeated_headers() {
    let fields = b"\"headers\":[\"hop\",\"a\",\"hop\",\"\xc3\xa9\",\"bin\",\"\xfe\"],\
        \"key\":\"\\u0000\xff\",\"payload\":\"\\b\x96\\u0001\"}\n";
    let item = &published([KCAT.as_bytes(), fields.as_slice()].concat(), "")[0];
    assert_eq!((item.key_base64.as_deref(), item.payload.as_str()), (Some("AP8="), "CJYB"));
    assert_eq!(json!(item.raw_headers), json!([["hop", "YQ=="], ["bin", "/g=="]]));
    assert_eq!(item.properties["hop"], "é");
}

#[test]
fn the_format_of_each_tool_is_detected() {
    let kcat = format!(r#"{KCAT}"headers":["trace","abc"],"key":"c-1","payload":"{{\"a\":5}}"}}"#);
    let rpk = "{\n  \"topic\": \"t\",\n  \"value\": \"v\",\n  \"headers\": [{\"key\": \"h\", \
        \"value\": \"1\"}],\n  \"timestamp\": 1,\n  \"partition\": 0,\n  \"offset\": 0\n}\n\
        {\"topic\":\"t\",\"key\":\"k\",\"timestamp\":1,\"partition\":0,\"offset\":1}";
    let cases: [(&str, Format, &[&str]); 11] = [
        (kcat.as_str(), Format::Kcat, &[r#"trace=abc;|c-1|{"a":5}"#]),
        (rpk, Format::Rpk, &["h=1;|Null|v", "|k|Null"]),
        (r#"[{"base64":"AP8="}]"#, Format::Ackproof, &["|Missing|Binary([0, 255])"]),
        (r#"{"id":1,"value":2}"#, Format::Lines, &[r#"|Missing|{"id":1,"value":2}"#]),
        ("[\n{\"a\":1},\n2]", Format::Json, &[r#"|Missing|{"a":1}"#, "|Missing|2"]),
        ("a,b \nProcessed a total of 1 messages\n", Format::Lines, &["|Missing|a,b "]),
        ("a\nnull\n", Format::Console, &["|Missing|a", "|Missing|Null"]),
        ("CreateTime:1\tOffset:2\ttext", Format::Console, &["|Missing|text"]),
        ("42\t{}\nnull\tnull", Format::ConsoleKey, &["|42|{}", "|Null|Null"]),
        ("NO_HEADERS\t{}\na:1\t{}", Format::ConsoleHeaders, &["|Missing|{}", "a=1;|Missing|{}"]),
        ("a:1,2,b:c:d\tk\t[]", Format::ConsoleHeadersKey, &["a=1,2;b=c:d;|k|[]"]),
    ];
    for (file, format, messages) in cases {
        let (detected, actual) = read(file, None).expect(file);
        assert_eq!(detected, format, "{file}");
        assert_eq!(actual, messages, "{file}");
    }
}

#[test]
fn an_unclear_or_lossy_file_is_refused() {
    let rpk = r#"{"topic":"t","timestamp":1,"partition":0,"offset":0,"#;
    for (file, expected) in [
        ("\n", "no messages"),
        ("a\n".repeat(501).as_str(), "more than 500"),
        ("{\"value\":1}\n{\"id\":2}", "message 1 may be a plain value"),
        (r#"{"offset":1,"value":"a","time":2}"#, "message 1 may be a plain value"),
        ("{\"value\":1}\n{\"val", "invalid JSON"),
        ("user:1\t{}", "console-key"),
        ("a\tb", "console-key"),
        ("\u{8}a\n", "kcat -J"),
        (format!(r#"{rpk}"value":"\ufffd"}}"#).as_str(), "kcat -J"),
        (format!(r#"{rpk}"value_size":1}}"#).as_str(), "--meta-only"),
        (format!(r#"{KCAT}"payload":{{}},"value_schema_id":1}}"#).as_str(), "without `-s`"),
    ] {
        let error = read(file, None).expect_err(file).describe("--samples");
        assert!(error.contains(expected), "{error}");
    }
    let (_, messages) = read(r#"{"value":1}"#, Some(Format::Lines)).expect("a message");
    assert_eq!(messages, [r#"|Missing|{"value":1}"#]);
}

#[test]
fn only_the_id_is_replaced_and_it_keeps_its_shape() {
    let uuid = "0b9e7c1a-52f4-4c0e-9d55-3f1d2a6b7c8d";
    for (path, value, expected) in [
        ("a.id", r#"{"id":7, "a":{"id": 7}}"#.into(), r#"{"id":7, "a":{"id": {integer}}}"#),
        ("a.2", r#"{"a":[1,"12"]}"#.into(), r#"{"a":[1,"{integer}"]}"#),
        ("a.b", r#"{"a.b":"ORD-1","p":1.50}"#.into(), r#"{"a.b":"{event}","p":1.50}"#),
        ("value:key", format!(r#"{{"key":"urn:{uuid}"}}"#), r#"{"key":"urn:{uuid}"}"#),
    ] {
        let mut messages =
            export::read(value.as_bytes(), Some(Format::Lines)).expect("read").messages;
        let summary = replace_ids(&mut messages, &[path.parse().expect("a location")]);
        assert_eq!(summary, Ok(IdSummary::default()));
        assert_eq!(messages[0].value, Content::Text(expected.to_owned()));
    }
}

#[test]
fn a_repeated_id_stays_shared_and_a_copy_is_left_out() {
    let file = "o-1\t{\"id\":\"o-1\"}\no-1\t{\"id\":\"o-1\"}\no-2\t{\"id\":\"o-2\"}\no-1\tnull";
    let items = published(file, "--event-id id,key");
    let keys: Vec<&str> = items.iter().take(6).filter_map(|item| item.key.as_deref()).collect();
    assert_eq!(keys, ["e-0001", "e-0002", "e-0001", "e-0004", "e-0005", "e-0004"]);
    assert_eq!(value(&items[1]), r#"{"id":"e-0002"}"#);
    assert!(is_tombstone(&items[2]));
}

#[test]
fn an_exported_id_header_does_not_hide_the_event() {
    let file = format!(r#"{KCAT}"headers":["ce_id","a1"],"key":null,"payload":"v"}}"#);
    let items = published(file, "");
    assert_eq!((items.len(), items[0].properties["ce_id"].as_str()), (1, "e-0001"));
}

#[test]
fn samples_that_cannot_be_published_are_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    for (file, options, expected) in [
        (r#"{"id":1.5}"#, "--event-id id", "message 1 has no string or integer"),
        ("null", "--producer true", "tombstone"),
        ("null", "--workers python", "--workers rust"),
    ] {
        let error =
            describe(dir.path(), file.as_bytes(), options).expect_err("refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn five_hundred_large_samples_are_planned() {
    // Planning registers the text for redaction, so no other test may log it.
    let padding = "sample".repeat(700);
    let line = format!(r#"{{"key": "{{key}}", "value": {{"id": "{{event}}", "p": "{padding}"}}}}"#);
    let items = published(format!("{line}\n").repeat(500), "");
    assert_eq!(items.len(), 500);
    assert_eq!(value(&items[499]), format!(r#"{{"id": "e-0500", "p": "{padding}"}}"#));
}

#[test]
fn the_most_scenarios_fit_in_a_suite() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = r#"{"key": "{key}", "value": "{event}"}"#.repeat(8);
    let options = "--dlq dead --poison bad --redrive true --output out --relay true \
        --producer true --env A=1 --env B=2 --env C=3";
    let test = describe(dir.path(), file.as_bytes(), options).expect("a service");
    assert_eq!(test.service.consumer.samples.len(), 8);
    assert_eq!(test.plan_largest().expect("a plan").plan.cells.len(), 400);
    assert_chaos_suite_is_valid(&test, 100);
}

#[test]
fn a_preview_saves_the_samples_only_if_the_suite_cannot_hold_them() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = format!("{{event}} {}\n", "x".repeat(500));
    let test = describe(dir.path(), line.repeat(200).as_bytes(), "").expect("a service");
    assert_chaos_suite_is_valid(&test, 1);
    assert!(!test.workspace.dir.exists());
    assert_chaos_suite_is_valid(&test, 10);
    assert!(test.workspace.dir.exists());
}

fn assert_chaos_suite_is_valid(test: &ServiceTest, seeds: u64) {
    let service = Service { producer: None, redriver: None, ..test.service.clone() };
    let suite = ChaosSuite {
        subject: Subject::Service(Box::new(service)),
        seeds: (1..=seeds).collect(),
        events: test.service.events,
        duration_ms: Some(30_000),
        faults: Vec::new(),
        traffic: Default::default(),
        fault_count: None,
        outage_s: None,
        can_stream: true,
        nodes: 1,
        partitions: 4,
        consumers: None,
        keys: None,
        poison_events: None,
        recover_within_ms: None,
        deadline_s: None,
    };
    let workspace = test.workspace.clone();
    let replays = std::num::NonZeroU32::MIN;
    let chaos = ChaosTest { suite, workspace, shard: None, shrink_for: Duration::ZERO, replays };
    let text = chaos.preview().map_err(|error| error.print()).expect("a valid suite");
    let loaded = crate::suite::load_texts(&[("chaos.yaml", text.as_str())]);
    let samples = test.service.samples.with_setup();
    let expected = ServiceSpec { samples, samples_file: None, ..test.service.consumer.clone() };
    for (_, _, scenario) in loaded.scenarios() {
        let mut program = scenario.workers["consumer"].value.program.clone().expect("a program");
        if let Some(file) = program.samples_file.take() {
            program.samples = read_samples_file(&file).expect("saved samples");
        }
        assert_eq!(program, expected);
    }
}

/// Text with the syntax of templates, suite variables and YAML, and any other character.
fn awkward_text() -> impl Strategy<Value = String> {
    let syntax = "{key} {!key} {event} {{ }} { } ${ $${ $$ ${a} %{ \" ' \\ #: - <<: *a ~ null \
        1_000 0x10 19.90 \n \r \t \0 \u{1b} \u{7f} \u{85} \u{a0} \u{2028} \
        \u{202e} \u{feff} \u{ffff}";
    let syntax: Vec<String> = syntax.split(' ').chain([" "]).map(str::to_owned).collect();
    let character = any::<char>().prop_map(String::from);
    let piece = prop_oneof![3 => prop::sample::select(syntax), 1 => character];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

/// A key, a header's name and value, and a value. Few of them stay in the suite, and many do not.
fn awkward_messages() -> impl Strategy<Value = Vec<(String, String, String, String)>> {
    let message = || (awkward_text(), awkward_text(), awkward_text(), awkward_text());
    prop_oneof![
        3 => prop::collection::vec(message(), 1..6),
        1 => prop::collection::vec(message(), 6..500),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 12,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        max_shrink_iters: 50,
        ..Default::default()
    })]

    #[test]
    fn a_generated_suite_is_valid_and_keeps_the_bytes(
        messages in awkward_messages(),
        broker in prop::sample::select(vec!["kafka", "pulsar"]),
    ) {
        let export = |key: &str, headers: [&str; 2], payload: &str| {
            let message = json!({
                "topic": "t", "partition": 0, "offset": 0,
                "key": key, "headers": headers, "payload": payload,
            });
            message.to_string() + "\n"
        };
        let mut file = String::new();
        for (key, name, header, payload) in &messages {
            file += &export(key, [name.as_str(), header.as_str()], payload);
        }
        // A message without a placeholder shows that the export was not edited.
        file += &export("k", ["h", "v"], "last");

        let dir = tempfile::tempdir().expect("a directory");
        let options = format!("--broker {broker}");
        let test = describe(dir.path(), file.as_bytes(), &options).expect("a service");
        let items = work_items(&test.plan_draft().expect("a valid suite").plan);
        prop_assert_eq!(items.len(), messages.len() + 1);
        for (item, (key, name, header, payload)) in items.iter().zip(&messages) {
            prop_assert_eq!(item.key.as_ref(), Some(key));
            prop_assert_eq!(&item.properties[name], header);
            prop_assert_eq!(&value(item), payload);
        }
        assert_chaos_suite_is_valid(&test, 2);
    }
}
