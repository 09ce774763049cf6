//! Values at the edges of their types are encoded exactly or refused.

use super::*;

const MONEY: &str = r#"{"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18}"#;

/// A record whose only field is `v`.
fn avro(field_type: &str) -> Arc<MessageSchema> {
    let field = format!(r#"{{"name": "v", "type": {field_type}}}"#);
    let text = format!(r#"{{"type": "record", "name": "R", "fields": [{field}]}}"#);
    load_files(&[("r.avsc", &text)], &["r.avsc"]).expect("a schema")
}

fn proto2(fields: &str) -> Arc<MessageSchema> {
    let text = format!(
        "import 'google/protobuf/struct.proto'; import 'google/protobuf/timestamp.proto';
        enum E {{ A = 0; }} message R {{ {fields} }}"
    );
    load_files(&[("r.proto", &text)], &["r.proto"]).expect("a schema")
}

fn encode_field(schema: &MessageSchema, value: &str) -> Result<Vec<u8>, Misfit> {
    schema.encode(format!(r#"{{"v": {value}}}"#).as_bytes(), None)
}

#[test]
fn avro_values_have_exact_bytes() {
    let big_decimal = r#"{"type": "bytes", "logicalType": "big-decimal"}"#;
    for (field_type, value, hex) in [
        (MONEY, "1.234567890123456789", "10112210f47de98115"),
        (MONEY, "-1e-18", "02ff"),
        (r#"{"type": "enum", "name": "my-db.Größe", "symbols": ["S", "X-L"]}"#, r#""X-L""#, "02"),
        (big_decimal, r#""1.50""#, "0804009604"),
        (r#""double""#, "0.9999999999999999", "ffffffffffffef3f"),
        (r#""double""#, "0.10000000000000001", "9a9999999999b93f"),
        (r#""double""#, "NaN", "000000000000f87f"),
        (r#""float""#, "3.4028235e38", "ffff7f7f"),
        (r#"["float", "double"]"#, "16777217", "020000001000007041"),
        (r#"["double", "string"]"#, r#""NaN""#, "02064e614e"),
    ] {
        assert_eq!(encode_field(&avro(field_type), value), Ok(from_hex(hex)), "{value}");
    }
}

#[test]
fn a_default_is_bytes_and_matters_only_where_it_is_used() {
    let money = avro(&format!(r#"{MONEY}, "default": "12""#));
    assert_eq!(money.encode(b"{}", None), Ok(from_hex("043132")));
    let invalid = avro(r#""string", "default": null"#);
    assert_eq!(encode_field(&invalid, r#""a""#), Ok(from_hex("0261")));
    for schema in [invalid, avro(r#""R", "default": {}"#)] {
        let error = schema.encode(b"{}", None).expect_err("refused").to_string();
        assert!(error.contains("`v` is missing, and its default is invalid"), "{error}");
    }
}

#[test]
fn a_value_that_would_change_is_refused_with_its_field() {
    let huge = r#"{"type": "fixed", "name": "F", "size": 8000000000, "logicalType": "decimal",
        "precision": 5}"#;
    let time = proto2("optional google.protobuf.Timestamp v = 1;");
    for (schema, value, expected) in [
        (avro(MONEY), "1.0000000000000000001", "too many digits after the point"),
        (avro(MONEY), "1e20", "too many digits before the point"),
        (avro(MONEY), "1e999999999", "limit of 2000 digits"),
        (avro(MONEY), r#""09""#, "--avro-decimals"),
        (avro(MONEY), r#""NA""#, "--avro-decimals"),
        (avro(huge), "1", "the limit is 900000"),
        (avro(r#""float""#), "16777217", "than a float holds"),
        (avro(r#""double""#), "1e-400", "than a double holds"),
        (avro(r#""long""#), "9223372036854775808", "an integer of 64 bits"),
        (avro(r#"{"type": "map", "values": "string"}"#), "1e400", "of type map"),
        (proto2("optional uint64 v = 1;"), "18446744073709551616", "within its range"),
        (proto2("optional int32 v = 1;"), "1.00000000000000000001", "an integer"),
        (proto2("optional float v = 1;"), r#""1e39""#, "than a float holds"),
        (proto2("optional E v = 1;"), "7", "one of A"),
        (proto2("required int32 v = 1;"), "null", "is required"),
        (proto2("optional google.protobuf.Value v = 1;"), "9007199254740993", "than a double"),
        (time, r#""2025-01-01T00:00:00.0000000001Z""#, "Timestamp"),
    ] {
        let error = encode_field(&schema, value).expect_err(value).to_string();
        assert!(error.contains("`v`") && error.contains(expected), "{error}");
    }
    let error = encode_field(&avro(r#""int""#), r#"1, "v": 2"#).expect_err("refused").to_string();
    assert!(error.contains("repeats a name"), "{error}");
}

#[test]
fn a_binary_sample_keeps_the_bytes_around_its_new_id() {
    let map = avro(r#"{"type": "map", "values": ["float", "string"]}"#);
    let message = proto2("optional string id = 1; optional float f = 2; map<string, R> parts = 3;");
    for (schema, original, expected) in [
        // A block with its size, unsorted keys, and a NaN with a payload.
        (&map, "03180262000100c0ff026102025800", "031a0262000100c0ff02610204595900"),
        // An unknown field, that NaN, and the fields in reverse order.
        (&message, "7801150100c0ff0a0158", "7801150100c0ff0a025959"),
        (&message, "1a0a0a0161120578010a0158", "1a0b0a0161120678010a025959"),
    ] {
        let (json, annotation) = schema.decode_sample(&from_hex(original)).expect("a sample");
        let (before, after) = annotation.expect("the original").wrapper();
        let edited = format!("{before}{}{after}", json.replace("\"X\"", "\"YY\""));
        assert_eq!(schema.encode(edited.as_bytes(), None), Ok(from_hex(expected)), "{json}");
    }
}

#[test]
fn damaged_data_cannot_claim_unbounded_work() {
    let nulls = avro(r#"{"type": "array", "items": "null"}"#);
    let error =
        nulls.decode(&from_hex("feffffffffffff7f"), false).expect_err("refused").to_string();
    assert!(error.contains("limit of"), "{error}");
    let error =
        avro(r#"["null", "R"]"#).decode(&[2; 10_000], false).expect_err("refused").to_string();
    assert!(error.contains("levels deep"), "{error}");
}
