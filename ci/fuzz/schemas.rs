//! Fuzzes the readers of Avro and Protobuf schemas and messages. An input fails if it panics, or if
//! a binary sample that was read would not be published with the same bytes.

mod chance;
#[allow(dead_code, unused_imports)]
#[path = "../../src/servers/brokers/schemas/codec/mod.rs"]
mod codec;
mod harness;
#[allow(dead_code, unused_imports)]
#[path = "../../src/names/user_file/mod.rs"]
mod user_file;

/// The paths under which `codec` finds these in the library. `suites.rs` fuzzes the YAML parser.
mod names {
    pub(crate) use crate::user_file;
}

mod suite {
    pub(crate) mod loading {
        pub(crate) mod problem {
            pub(crate) use ackproof::internals::suggest;
        }

        pub(crate) mod parse {
            pub(crate) type DocumentError = serde_json::Error;

            pub(crate) fn parse_document_with_line(
                text: &str,
            ) -> Result<serde_json::Value, DocumentError> {
                serde_json::from_str(text)
            }
        }
    }
}

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use chance::Rng;
use codec::MessageSchema;
use codec::annotation::Annotation;

const MESSAGES_PER_INPUT: usize = 30;

const ORDER_AVSC: &str = r#"/* An order. */ {"type": "record", "name": "shop.Order", "fields": [
    {"name": "id", "type": "string"}, {"name": "total", "type": "Money", "default": "0000"},
    {"name": "rate", "type": ["null", {"type": "bytes", "logicalType": "big-decimal"}]}, // Any
    {"name": "tags", "type": {"type": "map", "values": ["float", "string"]}, "default": {}},
    {"name": "parts", "type": {"type": "array", "items": ["null", "Order"]}, "default": []}]}"#;
const MONEY_AVSC: &str = r#"{"type": "fixed", "name": "Money", "namespace": "shop", "size": 4,
    "logicalType": "decimal", "precision": 9, "scale": 2}"#;
const AVRO_MESSAGE: &str = r#"{"id": "ID", "total": "12.50", "rate": 1.234567890123456789,
    "tags": {"a": NaN, "b": {"string": "ID"}}, "parts": [null, {"id": "ID"}]}"#;
const ORDER_PROTO: &str =
    "import 'google/protobuf/any.proto'; import 'buf/validate/validate.proto';
    import 'google/protobuf/struct.proto'; import public 'google/type/interval.proto';
    message Order { required string id = 1 [(buf.validate.field).required = true];
      map<int32, Order> parts = 2; repeated float rates = 3 [packed = true];
      oneof more { google.protobuf.Any any = 4; google.protobuf.Value note = 5; }
      enum State { NEW = 0; } optional group Line = 6 { optional State state = 1; }
      optional google.type.Interval time = 7; extensions 9; }
    extend Order { optional sint64 cents = 9; }";
const PROTOBUF_MESSAGE: &str = r#"{"id": "ID", "parts": {"1": {"id": "ID", "note": [{"a": 1}]}},
    "rates": [0.1, "NaN"], "any": {"@type": "a/Order", "id": "ID"}, "line": {"state": "NEW"},
    "time": {"startTime": "2025-01-01T00:00:00.5Z"}, "[cents]": "-5"}"#;
const INSERTIONS: &str = "{ } [ ] \" \\ , : . - 0 9 99999999999 e400 e-99999 /* */ // é null Order";

/// The files of a schema, of which the first is the one to load, and a message that fits.
struct Project {
    files: Vec<(&'static str, Vec<u8>)>,
    json: &'static str,
}

impl Project {
    fn load(&self, dir: &Path, mut edit: impl FnMut(&[u8]) -> Vec<u8>) -> Option<MessageSchema> {
        for (name, content) in &self.files {
            fs::write(dir.join(name), edit(content)).expect("a file");
        }
        MessageSchema::read(&dir.join(self.files[0].0).to_string_lossy(), &[]).ok()
    }
}

fn main() -> ExitCode {
    let temporary = tempfile::tempdir().expect("a directory");
    let dir = temporary.path();
    let projects = projects(dir);
    harness::run("schemas", |rng| check_input(rng, &projects, dir))
}

/// Each comes with the bytes of its message.
fn projects(dir: &Path) -> [(Project, Vec<u8>); 3] {
    let source = dir.join("order.proto");
    fs::write(&source, ORDER_PROTO).expect("a file");
    let compiled = codec::protobuf::compile(&source, &[]).expect("a valid schema");
    let avro = vec![("order.avsc", ORDER_AVSC.into()), ("money.avsc", MONEY_AVSC.into())];
    let modules = r#"{"modules": [{"path": "."}]}"#;
    let protobuf = vec![("order.proto", ORDER_PROTO.into()), ("buf.yaml", modules.into())];
    let set = vec![("order.binpb", compiled.parent_pool().encode_to_vec())];
    let all = [(avro, AVRO_MESSAGE), (protobuf, PROTOBUF_MESSAGE), (set, PROTOBUF_MESSAGE)];
    all.map(|(files, json)| {
        let project = Project { files, json };
        let schema = project.load(dir, <[u8]>::to_vec).expect("a valid schema");
        (project, schema.encode(json.as_bytes(), None).expect("a valid message"))
    })
}

fn check_input(rng: &mut Rng, projects: &[(Project, Vec<u8>)], dir: &Path) {
    let (project, binary) = rng.choose(projects);
    let Some(schema) = project.load(dir, |content| mutated(rng, content)) else { return };
    assert!(!schema.files().is_empty());
    for _ in 0..MESSAGES_PER_INPUT {
        let json = mutated(rng, project.json.as_bytes());
        if serde_json::from_slice::<serde_json::Value>(&json).is_ok() {
            let quoted = codec::json::quote_long_numbers(&String::from_utf8_lossy(&json));
            serde_json::from_str::<serde_json::Value>(&quoted).expect("JSON");
        }
        if let Ok(encoded) = schema.encode(&json, None) {
            check_sample(&schema, &encoded);
        }
        check_sample(&schema, &mutated(rng, binary));
    }
}

fn check_sample(schema: &MessageSchema, bytes: &[u8]) {
    let Ok((json, annotation)) = schema.decode_sample(bytes) else { return };
    let (before, after) = annotation.as_ref().map(Annotation::wrapper).unwrap_or_default();
    let publish = |json: &str| schema.encode(format!("{before}{json}{after}").as_bytes(), None);
    let published = publish(&json).expect("an unchanged sample");
    let may_have_header = bytes.starts_with(&[0]);
    assert!(published == bytes || may_have_header && bytes.ends_with(&published), "{json}");
    let edited = json.replace(r#""id":"ID""#, r#""id":"LONGER""#);
    if let Ok(published) = publish(&edited) {
        schema.decode_sample(&published).expect("an edited sample");
    }
}

/// Inserts syntax, or changes, deletes or repeats bytes.
fn mutated(rng: &mut Rng, original: &[u8]) -> Vec<u8> {
    let insertions: Vec<&str> = INSERTIONS.split(' ').collect();
    let mut bytes = original.to_vec();
    for _ in 0..rng.below(3) {
        let offset = rng.below(bytes.len());
        let end = bytes.len().min(offset + rng.below(12));
        let one_byte = offset..end.min(offset + 1);
        let (range, replacement) = match rng.below(5) {
            0 => (one_byte, vec![rng.below(256) as u8]),
            1 => (one_byte, vec![rng.below(20) as u8]),
            2 => (offset..end, Vec::new()),
            3 => (offset..offset, bytes[offset..end].to_vec()),
            _ => (offset..offset, rng.choose(&insertions).as_bytes().to_vec()),
        };
        bytes.splice(range, replacement);
    }
    bytes
}
