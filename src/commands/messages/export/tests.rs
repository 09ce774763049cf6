//! Tests the exports of Pulsar's client and of web consoles, and the advice in errors.

use super::event_id::replace_ids;
use super::{Content, Format, Message, read};

const KCAT: &str = r#"{"topic":"orders","partition":0,"offset":5,"payload":"v"}"#;

fn text(value: &str) -> Content {
    Content::Text(value.to_owned())
}

fn messages(file: &str, forced: Option<Format>) -> Vec<Message> {
    read(file.as_bytes(), forced).expect(file).messages
}

fn error(file: &str, forced: Option<Format>) -> String {
    read(file.as_bytes(), forced).expect_err(file).describe("--samples")
}

#[test]
fn pulsar_client_output_is_read_without_its_log() {
    let log = "2025-01-01T10:00:00,645+0000 [main] INFO  org.apache.pulsar - Closed";
    let file = format!(
        "{log}\n----- got message -----\n\
         publishTime:[1], eventTime:[0], key:[k], properties:[a=1, 2, b=c=], content:[1.10,\n2]\n\
         ----- got message -----\r\nkey:[null], properties:[], content:a b \r\n{log}\n"
    );
    let headers = vec![(String::from("a"), text("1, 2")), (String::from("b"), text("c="))];
    let expected = [
        Message { key: text("k"), headers, value: text("[1.10,\n2]"), ..Message::default() },
        Message { key: Content::Null, value: text("a b "), ..Message::default() },
    ];
    assert_eq!(messages(&file, None), expected);
}

#[test]
fn unclear_pulsar_client_output_is_refused() {
    for (record, expected) in [
        ("key:[k], prop", "incomplete"),
        ("key:[k], properties:[], content:{id=1}", "auto_consume"),
        ("key:[k], properties:[], content:00000000 7B 7D", "--hex"),
        ("key:[k], properties:[], content:a\nb", "several lines"),
    ] {
        let error = error(&format!("----- got message -----\n{record}"), None);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_kafka_ui_export_is_unwrapped() {
    let file = r#"{"Value":"1.10","Offset":1,"Key":"k","Partition":0,"Headers":{"a":"b"}}"#;
    let headers = vec![(String::from("a"), text("b"))];
    let expected = Message { key: text("k"), headers, value: text("1.10"), ..Message::default() };
    assert_eq!(messages(file, None), [expected]);
}

#[test]
fn other_envelopes_are_refused_with_the_format_that_reads_them() {
    for (file, topic) in [
        (r#"{"key":"k","payload":"v"}"#, None),
        (r#"{"Topic":"t","Key":"k","Value":"v"}"#, Some("t")),
        (r#"{"partition":0,"offset":1,"key":"k","content":"v"}"#, None),
        (
            r#"[{"topic":{"name":"t"},"offset":1,"keySchemaId":null,"key":"k","value":"v"}]"#,
            Some("t"),
        ),
    ] {
        assert!(error(file, None).contains("`--samples-format envelope`"), "{file}");
        let topic: Option<String> = topic.map(str::to_owned);
        let expected = Message { topic, key: text("k"), value: text("v"), ..Message::default() };
        assert_eq!(messages(file, Some(Format::Envelope)), [expected]);
    }
    for (file, expected) in [
        (r#"{"value":"{}","valueSchemaId":7}"#, "decoded"),
        (r#"{"value":{"payload":{},"encoding":"json"}}"#, "second envelope"),
        (r#"{"value":1,"payload":2}"#, "exactly one"),
    ] {
        assert!(error(file, Some(Format::Envelope)).contains(expected), "{file}");
    }
}

#[test]
fn events_with_a_payload_field_stay_whole() {
    for file in [r#"{"schema":{},"payload":{}}"#, r#"{"timestamp":1,"payload":{}}"#] {
        assert_eq!(messages(file, None), [Message::with_value(file)]);
    }
}

#[test]
fn the_topic_of_an_export_is_kept() {
    assert_eq!(messages(KCAT, None)[0].topic.as_deref(), Some("orders"));
}

#[test]
fn a_damaged_export_is_not_advised_to_be_read_as_lines() {
    for (file, expected) in [
        (format!("{KCAT}\n{{\"topic"), "ends inside a message"),
        (format!("{KCAT}\n{{\"topic\n"), "ends inside a message"),
        (format!("# orders\n{KCAT}\n"), "remove that line"),
        (String::from("a\rb\r"), "end with CR"),
    ] {
        let error = error(&file, None);
        assert!(error.contains(expected) && !error.contains("--samples-format"), "{error}");
    }
}

#[test]
fn the_advice_names_the_option_that_gave_the_file() {
    let error = read(b"a\tb\n", None).expect_err("ambiguous tabs");
    assert!(error.describe("--setup").contains("`--setup-format`"), "{error:?}");
}

#[test]
fn a_replacement_character_is_noticed() {
    assert!(Message::with_value("a\u{fffd}").may_have_lost_bytes());
    assert!(!Message::with_value("é").may_have_lost_bytes());
}

#[test]
fn a_missing_id_is_reported_with_the_right_syntax() {
    for (argument, expected) in [
        (".id", "`.id`: write `id`"),
        ("items[0].id", "write `items.1.id`"),
        ("key:$.items.0", "write `key:items.1`"),
        ("after.id", "with commas"),
    ] {
        let mut messages = messages(r#"{"id":1,"items":[{"id":2}]}"#, None);
        let locations = [argument.parse().expect("a location")];
        let error = replace_ids(&mut messages, &locations).expect_err(argument).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
