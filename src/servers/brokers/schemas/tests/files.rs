//! Loads schemas from folders that are laid out as projects have them.

use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorSet;
use prost_reflect::{DynamicMessage, ReflectMessage as _};

use super::*;

const SALE: &str = "\u{feff}/* A sale. */ {\"type\": \"record\", \"name\": \"shop.Sale\", // Why
    \"doc\": \"http://wiki/*\", \"fields\": [{\"name\": \"buyer\", \"type\": \"crm.Buyer\"},
    {\"name\": \"tier\", \"type\": [\"null\", \"crm.Tier\"]}]}";
const BUYER: &str = r#"{"type": "record", "name": "Buyer", "namespace": "crm",
    "fields": [{"name": "tier", "type": "Tier"},
    {"name": "last", "type": ["null", "shop.Sale"]}]}"#;
const TIER: &str = r#"{"type": "enum", "name": "crm.Tier", "symbols": ["NEW", "GOLD"]}"#;
const SALE_PROTO: &str = "\u{feff}syntax = 'proto3'; import 'crm/buyer.proto';
    message Sale { crm.Buyer buyer = 1; }";
const BUYER_PROTO: &str = "syntax = 'proto3'; package crm; message Buyer { int32 id = 1; }";

#[test]
fn avro_types_of_several_files_become_one_schema() {
    let list = format!("[{BUYER}, {TIER}, {}]", SALE.trim_start_matches('\u{feff}'));
    for (files, entries) in [
        (vec![("s.avsc", SALE), ("b.avsc", BUYER), ("more/t.avsc", TIER)], vec!["s.avsc"]),
        (vec![("avro/a/s.avsc", SALE), ("avro/b/all.avsc", list.as_str())], vec!["avro/a/s.avsc"]),
        (vec![("a/s.avsc", SALE), ("b/all.avsc", list.as_str())], vec!["a/s.avsc", "b"]),
        (vec![("all.avsc", list.as_str())], vec!["all.avsc#Sale"]),
    ] {
        let linked = load_files(&files, &entries).expect("a schema");
        let (_, text) = linked.for_pulsar();
        assert!(text.contains("http://wiki/*"), "{text}");
        apache_avro::Schema::parse_str(&text).expect("a schema that needs no other");
        let message = br#"{"buyer": {"tier": "GOLD"}, "tier": "NEW"}"#;
        assert_eq!(linked.encode(message, None), Ok(vec![2, 0, 2, 0]));
    }
}

#[test]
fn a_missing_or_ambiguous_avro_type_is_named() {
    let other = TIER.replace("NEW", "OLD");
    let files = [("s.avsc", SALE), ("b.avsc", BUYER), ("t.avsc", TIER), ("u.avsc", other.as_str())];
    let error = load_files(&files[..2], &["s.avsc"]).expect_err("refused").to_string();
    assert!(error.contains("defines the type `crm.Tier`"), "{error}");
    let error = load_files(&files, &["s.avsc"]).expect_err("refused").to_string();
    assert!(error.contains("`crm.Tier` differs between"), "{error}");
}

#[test]
fn protobuf_imports_come_from_given_folders_and_buf_modules() {
    let sale = ("api/sale.proto", SALE_PROTO);
    let buyer = ("lib/crm/buyer.proto", BUYER_PROTO);
    let modules = ("buf.yaml", "version: v2\nmodules: [{path: api}, {path: lib}]");
    let workspace = ("buf.work.yaml", "version: v1\ndirectories: [api, lib]");
    for loaded in [
        load_files(&[sale, buyer], &[sale.0, "lib"]),
        load_files(&[sale, buyer, modules], &[sale.0]),
        load_files(&[sale, buyer, workspace], &[sale.0]),
    ] {
        let bytes = loaded.expect("a schema").encode(br#"{"buyer": {"id": 7}}"#, None);
        assert_eq!(bytes, Ok(from_hex("0a020807")));
    }
    let error = load_files(&[sale, buyer], &[sale.0]).expect_err("refused").to_string();
    assert!(error.contains("not found: crm/buyer.proto"), "{error}");
}

#[test]
fn common_protobuf_imports_need_no_files() {
    let text = "syntax = 'proto3'; import 'buf/validate/validate.proto';
        import 'confluent/meta.proto'; import 'confluent/type/decimal.proto';
        import public 'google/type/money.proto';
        message Sale {
          google.type.Money total = 1 [(buf.validate.field).required = true, json_name = 'sum'];
          confluent.type.Decimal tax = 2 [(confluent.field_meta) = { doc: 'VAT' }];
          repeated int32 lines = 3 [packed = false];
        }";
    let schema = load_files(&[("sale.proto", text)], &["sale.proto"]).expect("a schema");
    let message = br#"{"sum": {"units": 5}, "tax": {"scale": 2}, "lines": [1]}"#;
    assert_eq!(schema.encode(message, None), Ok(from_hex("0a021005120218021801")));
    assert_eq!(schema.files().len(), 1);
}

#[test]
fn an_edition_is_read_from_a_descriptor_set() {
    let source = "// A sale.\nedition = \"2023\"; message Sale {}";
    let error =
        load_files(&[("sale.proto", source)], &["sale.proto"]).expect_err("refused").to_string();
    assert!(error.contains("edition") && error.contains("buf build"), "{error}");

    let fields = json!([
        {"name": "a", "number": 1, "type": "TYPE_INT32",
            "options": {"features": {"fieldPresence": "LEGACY_REQUIRED"}}},
        {"name": "b", "number": 2, "type": "TYPE_INT32"},
        {"name": "c", "number": 3, "type": "TYPE_INT32", "label": "LABEL_REPEATED",
            "options": {"features": {"repeatedFieldEncoding": "EXPANDED"}}},
        {"name": "d", "number": 4, "type": "TYPE_MESSAGE", "typeName": ".Sale",
            "options": {"features": {"messageEncoding": "DELIMITED"}}},
    ]);
    let set = json!({"file": [{
        "name": "sale.proto", "syntax": "editions", "edition": "EDITION_2023",
        "options": {"features": {"fieldPresence": "IMPLICIT"}},
        "messageType": [{"name": "Sale", "field": fields}],
    }, {
        "name": "state.proto", "syntax": "editions", "edition": "EDITION_2023",
        "enumType": [{"name": "State", "value": [{"name": "PAID", "number": 1}],
            "options": {"features": {"enumType": "CLOSED"}}}],
    }]});
    let set = DynamicMessage::deserialize(FileDescriptorSet::default().descriptor(), &set);
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("set.binpb");
    std::fs::write(&file, set.expect("a set").encode_to_vec()).expect("a file");
    let schema = MessageSchema::read(&file.to_string_lossy(), &[]).expect("a schema");
    let message = br#"{"a": 0, "b": 0, "c": [1, 2], "d": {"a": 3}}"#;
    let bytes = from_hex("08001801180223080324");
    assert_eq!(schema.encode(message, None).as_ref(), Ok(&bytes));
    assert!(schema.decode(&bytes, false).expect("JSON").contains(r#""d":{"a":3"#));
    assert!(
        schema.encode(b"{}", None).expect_err("refused").to_string().contains("`a` is required")
    );
}
