//! The schemas of a service's topics, from the user's schema files.

mod codec;
pub(crate) mod registry;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(crate) use self::codec::MessageSchema;
pub(crate) use self::codec::annotation::Annotation;
pub(crate) use self::codec::avro::{Author, DecimalEncoding, DecimalString, linked_schema};
use self::codec::error::LoadError;
pub(crate) use self::codec::error::{Misfit, SchemaError};
pub(crate) use self::codec::json::quote_long_numbers;
pub(crate) use self::codec::protobuf::compile as compile_protobuf;
use crate::host::env::round::PerRound;
use crate::plan::Unit;

/// Each file is read once, so all units of a run use the same schema.
fn load_schema(source: &str, folders: &[PathBuf]) -> Result<Arc<MessageSchema>, SchemaError> {
    type Loaded = BTreeMap<(String, Vec<PathBuf>), Arc<MessageSchema>>;
    static LOADED: PerRound<Loaded> = PerRound::new(BTreeMap::new());
    let mut loaded = LOADED.lock();
    let key = (source.to_owned(), folders.to_vec());
    if let Some(schema) = loaded.get(&key) {
        return Ok(Arc::clone(schema));
    }
    let schema = Arc::new(MessageSchema::read(source, folders)?);
    loaded.insert(key, Arc::clone(&schema));
    Ok(schema)
}

/// The schemas of a service's topics, under the names that its settings have for them.
#[derive(Debug, Default)]
pub(crate) struct TopicSchemas {
    first_topic: String,
    /// `None` stands for every input topic without a schema of its own.
    by_topic: BTreeMap<Option<String>, Arc<MessageSchema>>,
}

impl TopicSchemas {
    /// Each of the `entries` is `[TOPIC=]FILE[#MESSAGE]`, or a folder of imports and named types.
    pub(crate) fn load(entries: &[String], input_topics: &[String]) -> Result<Self, SchemaError> {
        let (folders, files): (Vec<&String>, Vec<&String>) =
            entries.iter().partition(|entry| Path::new(entry).is_dir());
        if let Some(folder) = folders.first().filter(|_| files.is_empty()) {
            let entry = (*folder).clone();
            return Err(SchemaError::Load { entry, problem: LoadError::OnlyFolders });
        }
        let folders: Vec<PathBuf> = folders.into_iter().map(PathBuf::from).collect();
        let mut by_topic = BTreeMap::new();
        for entry in files {
            let (topic, source) = match entry.rsplit_once('=') {
                Some((topic, source)) => (Some(topic.to_owned()), source),
                None => (None, entry.as_str()),
            };
            if by_topic.insert(topic, load_schema(source, &folders)?).is_some() {
                let entry = entry.clone();
                return Err(SchemaError::Load { entry, problem: LoadError::SecondSchema });
            }
        }
        let first_topic = input_topics.first().map_or("{topic}", String::as_str).to_owned();
        Ok(Self { first_topic, by_topic })
    }

    pub(crate) fn of_unit(unit: &Unit) -> Result<Self, SchemaError> {
        match unit.services().find(|service| !service.message_schemas.is_empty()) {
            Some(service) => Self::load(&service.message_schemas, &service.topics),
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

    /// A JSON or string schema, which only Pulsar has.
    pub(crate) fn find_pulsar_only(&self) -> Option<&Arc<MessageSchema>> {
        self.by_topic.values().find(|schema| schema.keeps_text())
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
) -> Result<(), SchemaError> {
    let schemas = TopicSchemas::of_unit(unit)?;
    let has_registry = unit.services().any(|service| service.registry.is_some());
    let decode = |schema: &Arc<MessageSchema>| schema.decode(value, has_registry);
    let json = match output {
        // Pulsar's tombstone.
        _ if value.is_empty() => None,
        Some(topic) => {
            let Some(schema) = schemas.named(topic) else { return Ok(()) };
            let in_output = |misfit| SchemaError::Output { topic: topic.to_owned(), misfit };
            Some(decode(schema).map_err(in_output)?)
        }
        None => {
            let dlq = unit.services().find_map(|service| schemas.named(service.dlq.as_ref()?));
            let likely = dlq.into_iter().chain(schemas.of_input(None));
            likely.chain(schemas.by_topic.values()).find_map(|schema| decode(schema).ok())
        }
    };
    if let Some(json) = json {
        *value = json.into_bytes();
    }
    Ok(())
}
