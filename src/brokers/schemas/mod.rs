//! Converts a service's messages between JSON and Avro or Protobuf, with the user's schema files.
//!
//! An error names fields but quotes no value, because a message may hold personal data.

mod avro;
mod protobuf;
pub(crate) mod registry;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::Value;

use self::avro::AvroSchema;
use self::protobuf::ProtobufSchema;
pub(crate) use self::protobuf::compile_protobuf;
use self::registry::SchemaFile;
use crate::plan::Unit;

/// Starts a message in the Confluent wire format. The schema id follows, in four bytes.
const MAGIC_BYTE: u8 = 0;
const SCHEMA_ID_BYTES: usize = 4;

#[derive(Debug)]
pub(crate) struct MessageSchema {
    /// `FILE[#MESSAGE]`, as the user wrote it.
    source: String,
    format: Format,
}

#[derive(Debug)]
enum Format {
    Avro(Box<AvroSchema>),
    Protobuf(ProtobufSchema),
}

/// Where and why a JSON value does not fit its schema.
struct Mismatch {
    /// Field names and item numbers, outermost first.
    path: Vec<String>,
    problem: String,
}

impl Mismatch {
    fn new(problem: impl Into<String>) -> Self {
        Self { path: Vec::new(), problem: problem.into() }
    }

    fn inside(mut self, name: &str) -> Self {
        self.path.insert(0, name.escape_debug().to_string());
        self
    }
}

impl MessageSchema {
    /// Each file is read once, so all units of a run use the same schema.
    fn load(source: &str) -> Result<Arc<Self>, String> {
        static LOADED: Mutex<BTreeMap<String, Arc<MessageSchema>>> = Mutex::new(BTreeMap::new());
        let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(schema) = loaded.get(source) {
            return Ok(Arc::clone(schema));
        }
        let format = read_format(source)
            .map_err(|problem| format!("message schema `{source}`: {problem}"))?;
        let schema = Arc::new(Self { source: source.to_owned(), format });
        loaded.insert(source.to_owned(), Arc::clone(&schema));
        Ok(schema)
    }

    /// Encodes a JSON text. The same text always gives the same bytes. With a `schema_id`, they are
    /// in the Confluent wire format.
    pub(crate) fn encode(&self, json: &[u8], schema_id: Option<u32>) -> Result<Vec<u8>, String> {
        let source = &self.source;
        let value: Value = serde_json::from_slice(json)
            .map_err(|error| format!("does not fit {source}: it must be JSON: {error}"))?;
        let body = match &self.format {
            Format::Avro(schema) => schema.encode(&value),
            Format::Protobuf(schema) => schema.encode(&value),
        };
        let body = body.map_err(|Mismatch { path, problem }| {
            let place =
                if path.is_empty() { String::from("it") } else { format!("`{}`", path.join(".")) };
            format!("does not fit {source}: {place} {problem}")
        })?;
        let Some(schema_id) = schema_id else { return Ok(body) };
        let mut bytes = vec![MAGIC_BYTE];
        bytes.extend(schema_id.to_be_bytes());
        bytes.extend(self.message_indexes());
        bytes.extend(body);
        Ok(bytes)
    }

    /// The JSON text of a message with or without the Confluent header, or `None` if it does not
    /// fit. Some Avro data can be read in both ways, and then `prefers_header` decides.
    pub(crate) fn decode(&self, bytes: &[u8], prefers_header: bool) -> Option<String> {
        let mut candidates = [self.without_header(bytes), Some(bytes)];
        if !prefers_header {
            candidates.reverse();
        }
        let decode = |body: &[u8]| match &self.format {
            Format::Avro(schema) => schema.decode(body),
            Format::Protobuf(schema) => schema.decode(body),
        };
        candidates.into_iter().flatten().find_map(decode).map(|value| value.to_string())
    }

    /// Tells which message of a `.proto` file follows.
    fn message_indexes(&self) -> Vec<u8> {
        match &self.format {
            Format::Avro(_) => Vec::new(),
            Format::Protobuf(schema) => schema.message_indexes(),
        }
    }

    /// The schema id is not read: it differs between registries.
    fn without_header<'a>(&self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let after_id = bytes.strip_prefix(&[MAGIC_BYTE])?.get(SCHEMA_ID_BYTES..)?;
        after_id.strip_prefix(self.message_indexes().as_slice())
    }

    /// What a registry needs. Each file follows those that it imports.
    fn files(&self) -> Vec<SchemaFile> {
        match &self.format {
            Format::Avro(schema) => vec![SchemaFile {
                name: self.source.clone(),
                kind: "AVRO",
                text: schema.text.clone(),
                imports: Vec::new(),
            }],
            Format::Protobuf(schema) => schema.files(),
        }
    }

    /// The type and the definition of the equivalent Pulsar schema.
    pub(crate) fn for_pulsar(&self) -> (&'static str, String) {
        match &self.format {
            Format::Avro(schema) => ("AVRO", schema.text.clone()),
            Format::Protobuf(schema) => ("PROTOBUF_NATIVE", schema.pulsar_definition()),
        }
    }
}

fn read_format(source: &str) -> Result<Format, String> {
    let (file, message) = match source.rsplit_once('#') {
        Some((file, message)) => (Path::new(file), Some(message)),
        None => (Path::new(source), None),
    };
    match (file.extension().and_then(|extension| extension.to_str()), message) {
        (Some("avsc"), None) => Ok(Format::Avro(Box::new(AvroSchema::read(file)?))),
        (Some("avsc"), Some(_)) => Err(String::from("only a .proto file takes #MESSAGE")),
        (Some("proto"), _) => ProtobufSchema::read(file, message).map(Format::Protobuf),
        _ => Err(String::from("expected [TOPIC=]FILE[#MESSAGE], with an .avsc or .proto file")),
    }
}

/// Avro's encoding of a number. The Confluent wire format uses it for Protobuf too.
fn write_long(number: i64, bytes: &mut Vec<u8>) {
    let mut zigzag = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while zigzag >= 0x80 {
        bytes.push((zigzag & 0x7f) as u8 | 0x80);
        zigzag >>= 7;
    }
    bytes.push(zigzag as u8);
}

/// The schemas of a service's topics, under the names that its settings have for them.
#[derive(Debug, Default)]
pub(crate) struct TopicSchemas {
    first_topic: String,
    /// `None` stands for every input topic without a schema of its own.
    by_topic: BTreeMap<Option<String>, Arc<MessageSchema>>,
}

impl TopicSchemas {
    /// Each of the `entries` is `[TOPIC=]FILE[#MESSAGE]`.
    pub(crate) fn load(entries: &[String], input_topics: &[String]) -> Result<Self, String> {
        let mut by_topic = BTreeMap::new();
        for entry in entries {
            let (topic, source) = match entry.rsplit_once('=') {
                Some((topic, source)) => (Some(topic.to_owned()), source),
                None => (None, entry.as_str()),
            };
            if by_topic.insert(topic, MessageSchema::load(source)?).is_some() {
                return Err(format!(
                    "message schema `{entry}`: its topic already has one: write TOPIC=FILE, once \
                     for each topic"
                ));
            }
        }
        let first_topic = input_topics.first().map_or("{topic}", String::as_str).to_owned();
        Ok(Self { first_topic, by_topic })
    }

    pub(crate) fn of_unit(unit: &Unit) -> Result<Self, String> {
        match unit.programs().find(|program| !program.message_schemas.is_empty()) {
            Some(program) => Self::load(&program.message_schemas, &program.topics),
            None => Ok(Self::default()),
        }
    }

    /// `None` is the first topic.
    pub(crate) fn of_input(&self, topic: Option<&str>) -> Option<&Arc<MessageSchema>> {
        self.named(topic.unwrap_or(&self.first_topic)).or_else(|| self.by_topic.get(&None))
    }

    /// The schema of an entry that names this topic.
    pub(crate) fn named(&self, topic: &str) -> Option<&Arc<MessageSchema>> {
        self.by_topic.get(&Some(topic.to_owned()))
    }

    pub(crate) fn named_topics(&self) -> impl Iterator<Item = &String> {
        self.by_topic.keys().flatten()
    }
}

/// Replaces a value that the service published with its JSON text, if the topic has a schema.
/// `output` is one of the program's `outputs`, or `None` for the DLQ.
///
/// # Errors
/// When an output does not fit its schema. A dead letter may be damaged, and then keeps its bytes.
pub(crate) fn decode_published(
    unit: &Unit,
    output: Option<&str>,
    value: &mut Vec<u8>,
) -> Result<(), String> {
    let schemas = TopicSchemas::of_unit(unit)?;
    let has_registry = unit.programs().any(|program| program.registry.is_some());
    let decode = |schema: &Arc<MessageSchema>| schema.decode(value, has_registry);
    let json = match output {
        // Pulsar's tombstone.
        _ if value.is_empty() => None,
        Some(topic) => {
            let Some(schema) = schemas.named(topic) else { return Ok(()) };
            let misfit = || format!("a message of topic {topic} does not fit {}", schema.source);
            Some(decode(schema).ok_or_else(misfit)?)
        }
        None => {
            let dlq = unit.programs().find_map(|program| schemas.named(program.dlq.as_ref()?));
            let likely = dlq.into_iter().chain(schemas.of_input(None));
            likely.chain(schemas.by_topic.values()).find_map(decode)
        }
    };
    if let Some(json) = json {
        *value = json.into_bytes();
    }
    Ok(())
}
