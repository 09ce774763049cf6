//! Compares encodings with the bytes of Confluent's own serialisers, which
//! `fixtures/testdata/message-schemas/confluent.py` prints.

mod files;
mod libraries;
mod values;

use serde_json::{Value, json};

use super::*;

const AVRO: &str = "order.avsc";
const ORDER: &str = "shop/order.proto#Order";
const LINE: &str = "shop/order.proto#shop.Refund.Line";

fn load(source: &str) -> Result<Arc<MessageSchema>, SchemaError> {
    load_schema(&format!("fixtures/testdata/message-schemas/{source}"), &[])
}

fn encode(source: &str, value: &Value, schema_id: Option<u32>) -> Result<Vec<u8>, Misfit> {
    load(source).expect("a schema").encode(value.to_string().as_bytes(), schema_id)
}

fn decode(source: &str, bytes: &[u8]) -> Option<Value> {
    let text = load(source).expect("a schema").decode(bytes, true).ok()?;
    Some(serde_json::from_str(&text).expect("JSON"))
}

/// Writes the files to a new folder, and loads the entries, which are relative to it.
fn load_files(files: &[(&str, &str)], entries: &[&str]) -> Result<Arc<MessageSchema>, SchemaError> {
    let dir = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        std::fs::write(path, text).expect("a file");
    }
    let entries: Vec<String> =
        entries.iter().map(|entry| dir.path().join(entry).display().to_string()).collect();
    Ok(Arc::clone(TopicSchemas::load(&entries, &[])?.of_input(None).expect("a schema")))
}

fn from_hex(digits: &str) -> Vec<u8> {
    hex::decode(digits).expect("hexadecimal")
}

#[test]
fn messages_have_the_bytes_of_confluents_serialisers_and_decode_again() {
    let full = json!({
        "id": "é", "cents": -3, "note": "n", "state": "PAID", "earlier": ["NEW", "PAID"],
        "tags": {"a": 1, "b": 2}, "price": "-12.30", "at": 1_700_000_000_000_i64,
        "payer": {"shop.Company": {"name": "c"}}, "weight": 2.0,
    });
    let order = json!({
        "order_id": "e-0007", "total": {"cents": 5}, "tags": {"a": 1}, "at": "1970-01-01T00:01:00Z",
    });
    let full_hex = "000000000104c3a90502026e020400020004026102026204000204fb3280a0abfef9620402\
        630000000000000040";
    for (source, schema_id, value, hex) in [
        (AVRO, 1, full, full_hex),
        (ORDER, 3, order, "0000000003000a06652d30303037120208051a050a016110012202083c"),
        (LINE, 3, json!({"id": 2_131_000_007}), "000000000304020008c7f591f807"),
    ] {
        let bytes = from_hex(hex);
        assert_eq!(encode(source, &value, Some(schema_id)).as_ref(), Ok(&bytes), "{source}");
        assert_eq!(decode(source, &bytes).as_ref(), Some(&value), "{source}");
        let without_header = encode(source, &value, None).expect("bytes");
        assert_eq!(decode(source, &without_header), Some(value), "{source}");
    }
}

#[test]
fn avro_takes_defaults_numbers_for_decimals_and_named_branches() {
    let minimal = json!({"id": "e-0007", "cents": 2_131_000_007});
    let expected = from_hex("00000000010c652d303030378eeba3f00f00000000000000000000000000e03f");
    assert_eq!(encode(AVRO, &minimal, Some(1)), Ok(expected));
    let plain = json!({"id": "a", "cents": 1, "note": "n", "price": "1.50"});
    let named = json!({"id": "a", "cents": 1, "note": {"string": "n"}, "price": 1.5});
    assert_eq!(encode(AVRO, &named, None), Ok(encode(AVRO, &plain, None).expect("bytes")));
}

#[test]
fn a_protobuf_map_is_always_in_the_same_order() {
    let tags: BTreeMap<String, u8> = (b'a'..=b'h').map(|c| (char::from(c).into(), 1)).collect();
    let expected: Vec<u8> = (b'a'..=b'h').flat_map(|c| [0x1a, 5, 0x0a, 1, c, 0x10, 1]).collect();
    assert_eq!(encode(ORDER, &json!({"tags": tags}), None), Ok(expected));
}

#[test]
fn a_mismatch_names_its_field_but_not_its_value() {
    for (source, value, expected) in [
        (AVRO, json!({"id": "a", "cents": "PRIVATE"}), "`cents` must be of type long"),
        (AVRO, json!({"id": "PRIVATE"}), "`cents` is missing, and has no default"),
        (AVRO, json!({"id": "a", "cents": 1, "sum": 1}), "`sum` is not in the schema"),
        (AVRO, json!({"id": "a", "cents": 1, "earlier": ["PRIVATE"]}), "`earlier.1` must be one"),
        (AVRO, json!({"id": "a", "cents": 1, "price": 0.001}), "precision 9 and scale 2"),
        (ORDER, json!({"total": {"cents": "PRIVATE"}}), "`total.cents` must be of type int64"),
        (ORDER, json!({"sum": "PRIVATE"}), "`sum` is not in the schema"),
        (AVRO, json!({"id": "a", "cent": 1}), "did you mean `cents`?"),
        (ORDER, json!({"totla": "PRIVATE"}), "did you mean `total`?"),
        (ORDER, json!("PRIVATE"), "it must be of type shop.Order"),
    ] {
        let error = encode(source, &value, None).expect_err("a mismatch").to_string();
        assert!(error.contains(expected) && !error.contains("PRIVATE"), "{error}");
    }
}

#[test]
fn truncated_or_longer_data_does_not_decode() {
    let bytes = encode(AVRO, &json!({"id": "a", "cents": 1}), Some(1)).expect("bytes");
    assert_eq!(decode(AVRO, &bytes[..bytes.len() - 1]), None);
    assert_eq!(decode(AVRO, &[bytes, vec![0]].concat()), None);
    assert_eq!(decode(ORDER, &from_hex("12021005")), None, "`total` has an unknown field");
}

#[test]
fn a_registry_gets_the_imports_first() {
    let files = load(ORDER).expect("a schema").files();
    let names: Vec<&str> = files.iter().map(|file| file.name.as_str()).collect();
    assert_eq!(names, ["shop/money.proto", "order.proto"]);
    assert_eq!(files[1].imports, ["shop/money.proto"]);
}

#[test]
fn an_unusable_schema_is_explained() {
    for (source, expected) in [
        ("shop/order.proto", "FILE#MESSAGE: Order, Refund"),
        ("shop/order.proto#Money", "FILE#MESSAGE: Order, Refund"),
        ("missing.avsc", "cannot read it"),
        ("confluent.py", "with an .avsc or .proto file"),
    ] {
        let error = load(source).expect_err("refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_json_or_string_schema_is_declared_and_changes_no_byte() {
    let json =
        load_schema("json:fixtures/testdata/message-schemas/order.avsc", &[]).expect("a schema");
    let string = load_schema("string", &[]).expect("a schema");
    let (_, definition) = load(AVRO).expect("a schema").for_pulsar();
    assert_eq!(json.for_pulsar(), ("JSON", definition));
    assert_eq!(string.for_pulsar(), ("STRING", String::new()));
    for (schema, text) in [(&json, r#"{"cents": 1.50, "id":"a"}"#), (&string, "order {")] {
        assert_eq!(schema.encode(text.as_bytes(), None), Ok(text.as_bytes().to_vec()));
        assert_eq!(schema.decode(text.as_bytes(), false).as_deref(), Ok(text));
        assert!(schema.decode_sample(b"\xff").is_err());
    }
    assert!(json.encode(b"order", None).is_err());
    let error = load_schema("json:order.json", &[]).expect_err("no definition").to_string();
    assert!(error.ends_with("give an .avsc file"), "{error}");
}
