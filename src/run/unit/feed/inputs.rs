//! The input topics of a service's unit, their schemas, and the messages for each.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::evidence::event::PlannedEvent;
use crate::evidence::hashing::sha256_of;
use crate::evidence::secrets::{UnsetVariable, resolve_references};
use crate::names::event_id::ordinal_of;
use crate::names::id_scope::IdScope;
use crate::names::message_time::MessageTime;
use crate::names::{BrokerKind, Position, Properties};
use crate::plan::Unit;
use crate::run::unit::workload;
use crate::run::worker::protocol::{ItemAttributes, ItemSchema, WorkItem};
use crate::servers::brokers::schemas::registry::{Registry, RegistryError};
use crate::servers::brokers::schemas::{
    Author, DecimalEncoding, MessageSchema, Misfit, SchemaError, TopicSchemas,
};
use crate::servers::brokers::{UnitNames, input_topics};
use crate::servers::effects::topics;
use crate::suite::definition::program::{SampleMessage, ServiceSpec, fill_placeholders};
use crate::suite::definition::template::{self, MESSAGE_PLACEHOLDERS};
use crate::suite::definition::workload::PublishAttribute;
use crate::wire::EVENT_ID_HEADER;

const TYPICAL_TIME_S: i64 = 1_800_000_000;

#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error(transparent)]
    Schema(#[from] SchemaError),
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error(transparent)]
    Reference(UnsetVariable),
    #[error("{0}")]
    Topics(String),
    #[error(
        "the registry URL has an unknown placeholder: expected {{topic}}, {{group}}, \
         {{broker_host}} or {{env:NAME}}"
    )]
    RegistryPlaceholder,
    #[error("a message schema names `{0}`, which is not an input, output or DLQ topic")]
    UnknownTopic(String),
    #[error(
        "some samples have Avro decimals as bytes, and others may have digits: write each \
         value as {{\"$decimals\": \"bytes\", \"$value\": VALUE}}, or with \"digits\""
    )]
    MixedDecimals,
    #[error("{noun} {number} has a schema but no value: give a message template or samples")]
    NoValue { noun: &'static str, number: u32 },
    #[error("{noun} {number} {misfit}")]
    Sample { noun: &'static str, number: u32, misfit: Misfit },
    #[error("a message {0}")]
    SetUp(Misfit),
}

#[derive(Debug)]
pub(crate) struct Inputs {
    /// The broker's names of the first topic, and of each other one that gets messages.
    pub topics: Vec<String>,
    /// The same topics as the samples name them. The first has no name.
    written_names: Vec<Option<String>>,
    /// For each topic, once [`Self::load_schemas`] has run.
    encodings: Vec<Option<Encoding>>,
}

#[derive(Debug)]
struct Encoding {
    schema: Arc<MessageSchema>,
    registry_id: Option<u32>,
    pulsar_schema: Option<ItemSchema>,
}

impl Inputs {
    pub(crate) fn of(unit: &Unit, names: &UnitNames) -> Self {
        let (samples, setup) = workload::samples_and_setup(unit);
        let mut used: BTreeSet<&String> =
            samples.iter().chain(setup).filter_map(|sample| sample.topic.as_ref()).collect();
        let mut inputs = Self {
            topics: vec![names.source.clone()],
            written_names: vec![None],
            encodings: Vec::new(),
        };
        for topic in unit.services().flat_map(|service| &service.topics) {
            if used.remove(topic) {
                inputs.topics.push(topics::resolve(unit, names, topic));
                inputs.written_names.push(Some(topic.clone()));
            }
        }
        inputs
    }

    /// Reads the unit's schemas, and registers them if it has a registry. That includes those of
    /// its outputs, for a service that does not register schemas itself.
    pub(crate) async fn load_schemas(
        &mut self,
        unit: &Unit,
        names: &UnitNames,
    ) -> Result<(), InputError> {
        let schemas = TopicSchemas::of_unit(unit)?;
        let group = names.given_group(unit, None);
        let url = unit.services().find_map(|service| service.registry.as_deref());
        // A suite can run one program on both brokers.
        let url = url.filter(|_| unit.broker == BrokerKind::Kafka);
        let registry = url.map(|url| registry_at(url, &names.source, group)).transpose()?;
        for (topic, written_name) in self.topics.iter().zip(&self.written_names) {
            let Some(schema) = schemas.of_input(written_name.as_deref()) else {
                self.encodings.push(None);
                continue;
            };
            let registry_id = match &registry {
                Some(registry) => {
                    let named = written_name.as_deref().unwrap_or(first_topic(unit));
                    let given = given_subject(unit, Some(named)).or(given_subject(unit, None));
                    Some(registry.register(subject_for(topic, given), schema).await?)
                }
                None => None,
            };
            let pulsar_schema = (unit.broker == BrokerKind::Pulsar).then(|| {
                let (kind, definition) = schema.for_pulsar();
                ItemSchema { kind, definition }
            });
            self.encodings.push(Some(Encoding {
                schema: Arc::clone(schema),
                registry_id,
                pulsar_schema,
            }));
        }
        let Some(registry) = registry else { return Ok(()) };
        let outputs: Vec<&String> = unit.services().flat_map(|service| &service.outputs).collect();
        for output in outputs {
            if let Some(schema) = schemas.named(output) {
                let given = given_subject(unit, Some(output));
                let subject = subject_for(&topics::resolve(unit, names, output), given);
                registry.register(subject, schema).await?;
            }
        }
        Ok(())
    }

    /// Encodes an event whose topic has a schema. A poison event or bad message that does not fit
    /// stays as it is.
    pub(crate) fn encode_event(
        &self,
        unit: &Unit,
        planned: &mut PlannedEvent,
        item: &mut WorkItem,
    ) -> Result<(), Misfit> {
        let is_raw = |ordinal: u32| workload::has_raw_payload(unit, ordinal);
        if self.encoding_of(item).is_none() || ordinal_of(&item.event).is_some_and(is_raw) {
            return Ok(());
        }
        match self.encode(item) {
            Ok(payload) => planned.payload_sha256 = sha256_of(&payload),
            Err(_) if planned.poison || ordinal_of(&item.event) > Some(unit.good_events()) => {}
            Err(problem) => return Err(problem),
        }
        Ok(())
    }

    /// Replaces a JSON payload with its encoding, which it returns. A tombstone stays empty.
    fn encode(&self, item: &mut WorkItem) -> Result<Vec<u8>, Misfit> {
        let mut payload = STANDARD.decode(&item.payload).unwrap_or_default();
        if let Some(encoding) = self.encoding_of(item).filter(|_| !payload.is_empty()) {
            payload = encoding.schema.encode(&payload, encoding.registry_id)?;
            item.payload = STANDARD.encode(&payload);
        }
        Ok(payload)
    }

    /// The set-up messages as they are published.
    pub(crate) fn encoded_setup(&self, unit: &Unit) -> Result<Vec<WorkItem>, InputError> {
        let mut items = Vec::new();
        for (sample, mut item) in expand_setup(unit) {
            if sample.base64.is_none() {
                self.encode(&mut item).map_err(InputError::SetUp)?;
            }
            workload::choose_partition(unit, &mut item);
            self.resolve_topic(&mut item);
            items.push(item);
        }
        Ok(items)
    }

    /// Adds each topic's schema to its first item. The topics must be resolved.
    pub(crate) fn attach_pulsar_schemas(&self, items: &mut [WorkItem]) {
        for (index, encoding) in self.encodings.iter().enumerate() {
            let Some(Encoding { pulsar_schema: Some(schema), .. }) = encoding else { continue };
            let topic = self.topics.get(index).filter(|_| index > 0);
            if let Some(item) = items.iter_mut().find(|item| item.topic.as_ref() == topic) {
                item.schema = Some(schema.clone());
            }
        }
    }

    fn encoding_of(&self, item: &WorkItem) -> Option<&Encoding> {
        self.encodings.get(self.index_of(item))?.as_ref()
    }

    /// The item's topic must not be resolved yet.
    fn index_of(&self, item: &WorkItem) -> usize {
        self.written_names.iter().position(|name| *name == item.topic).unwrap_or(0)
    }

    /// Replaces the item's topic with the broker's name of it.
    pub(crate) fn resolve_topic(&self, item: &mut WorkItem) {
        if item.topic.is_some() {
            item.topic = Some(self.topics[self.index_of(item)].clone());
        }
    }

    /// Makes the position in a producer acknowledgment comparable with the unit's cursors.
    pub(crate) fn renumber(&self, position: &mut Position) {
        input_topics::renumber(position, &self.topics);
    }
}

/// The set-up messages in order. One with `{key}` is repeated for each key of the workload.
pub(crate) fn setup_items(unit: &Unit) -> Vec<WorkItem> {
    expand_setup(unit).into_iter().map(|(_, item)| item).collect()
}

fn expand_setup(unit: &Unit) -> Vec<(&SampleMessage, WorkItem)> {
    let mut items = Vec::new();
    for sample in workload::samples_and_setup(unit).1 {
        let has_key = sample.placeholders().any(|name| name == "key");
        let keys = if has_key { unit.workload.keys } else { 1 };
        for key in (1..=keys).map(workload::nth_key) {
            items.push((sample, setup_item(unit, sample, items.len() + 1, &key)));
        }
    }
    items
}

/// The value of the id header, by which reads recognise the message.
pub(crate) fn header_id(item: &WorkItem) -> String {
    item.properties.get(EVENT_ID_HEADER).unwrap_or(&item.event).clone()
}

fn setup_item(unit: &Unit, sample: &SampleMessage, number: usize, key: &str) -> WorkItem {
    let fill = |text: &String| workload::fill_with_time(unit, text, 0, &[("key", key)]);
    let text_payload = sample.value.as_ref().map(|value| STANDARD.encode(fill(value)));
    let properties: Properties =
        sample.headers.iter().map(|(name, value)| (name.clone(), fill(value))).collect();
    let raw_headers = sample.raw_headers.iter();
    let null_value = sample.null_value.then_some(PublishAttribute::NullValue);
    WorkItem {
        event: format!("setup-{number}"),
        key: sample.key.as_ref().map(fill),
        key_base64: sample.key_base64.clone(),
        payload: text_payload.or_else(|| sample.base64.clone()).unwrap_or_default(),
        properties,
        raw_headers: raw_headers.map(|raw| (raw.name.clone(), raw.base64.clone())).collect(),
        attributes: ItemAttributes::from_attributes(null_value.into_iter()),
        topic: sample.topic.clone(),
        schema: None,
    }
}

pub(crate) fn has_schemas(unit: &Unit) -> bool {
    unit.services().any(|service| !service.message_schemas.is_empty())
}

/// Fills the placeholders of a registry's URL.
fn registry_at(url: &str, topic: &str, group: &str) -> Result<Registry, InputError> {
    let values = [("topic", topic), ("group", group), ("broker_host", "127.0.0.1")];
    let url =
        resolve_references(&fill_placeholders(url, &values)).map_err(InputError::Reference)?;
    if url.contains('{') {
        return Err(InputError::RegistryPlaceholder);
    }
    Ok(Registry::new(&url)?)
}

/// Finds mistakes in a program's messages and schemas before any server starts. `samples` may come
/// from its `samples_file`.
pub(crate) fn check(service: &ServiceSpec, samples: &[SampleMessage]) -> Result<(), InputError> {
    if let Some(problem) = service.topics_error(samples) {
        return Err(InputError::Topics(problem));
    }
    if let Some(url) = &service.registry {
        registry_at(url, "topic", "group")?;
    }
    let schemas = TopicSchemas::load(&service.message_schemas, &service.topics)?;
    let is_known = |topic: &String| {
        service.topic_names().any(|name| name == topic)
            || service.topics.is_empty() && topic == "{topic}"
    };
    if let Some(topic) = schemas.named_topics().find(|topic| !is_known(topic)) {
        return Err(InputError::UnknownTopic(topic.to_owned()));
    }
    let (setup, mut events): (Vec<&SampleMessage>, Vec<&SampleMessage>) =
        samples.iter().partition(|sample| sample.setup);
    let only_template = SampleMessage::default();
    if events.is_empty() {
        events.push(&only_template);
    }
    for (noun, list) in [("message", events), ("set-up message", setup)] {
        check_decimals(&list, &schemas)?;
        for (number, sample) in (1..).zip(list) {
            let Some(schema) = schemas.of_input(sample.topic.as_deref()) else { continue };
            if sample.base64.is_some() || sample.is_tombstone() {
                continue;
            }
            let text = sample.value.as_ref().or(service.message.as_ref());
            let text = text.ok_or(InputError::NoValue { noun, number })?;
            let encoded = schema.encode(with_typical_values(text).as_bytes(), None);
            encoded.map_err(|misfit| InputError::Sample { noun, number, misfit })?;
        }
    }
    Ok(())
}

fn first_topic(unit: &Unit) -> &str {
    unit.services().find_map(|service| service.topics.first()).map_or("{topic}", String::as_str)
}

/// The entry of `registry_subjects` for this topic, or else for `None` the one without a topic.
fn given_subject<'a>(unit: &'a Unit, topic: Option<&str>) -> Option<&'a str> {
    let mut entries = unit.services().flat_map(|service| &service.registry_subjects);
    entries.find_map(|entry| match entry.split_once('=') {
        Some((name, subject)) => (topic == Some(name)).then_some(subject),
        None => topic.is_none().then_some(entry),
    })
}

/// `{topic}` in a subject is the topic of its schema, as in `{topic}-com.shop.Order`.
fn subject_for(topic: &str, given: Option<&str>) -> String {
    template::fill(given.unwrap_or("{topic}-value"), &[("topic", topic)])
}

/// Each message is encoded by itself, so one of an export could be mistaken for digits.
fn check_decimals(samples: &[&SampleMessage], schemas: &TopicSchemas) -> Result<(), InputError> {
    let mut has_bytes = false;
    let mut is_unclear = false;
    for sample in samples {
        let schema = schemas.of_input(sample.topic.as_deref());
        let Some((schema, text)) = schema.zip(sample.value.as_ref()) else { continue };
        let strings = schema.decimal_strings(with_typical_values(text).as_bytes());
        let encoding = DecimalEncoding::detect(&strings, Author::Unknown).ok();
        has_bytes |= encoding == Some(DecimalEncoding::Bytes);
        is_unclear |= encoding.is_none();
    }
    if has_bytes && is_unclear {
        return Err(InputError::MixedDecimals);
    }
    Ok(())
}

pub(crate) fn with_typical_values(text: &str) -> String {
    let [id, integer, uuid] = IdScope::numbered(0).ids(1);
    let [now, now_ms, now_s] = MessageTime::before(TYPICAL_TIME_S, false).values(1, 1);
    let values = [id.as_str(), &integer, &uuid, "k-1", "114", &now, &now_ms, &now_s];
    let values: Vec<_> = MESSAGE_PLACEHOLDERS.into_iter().zip(values).collect();
    template::fill(text, &values)
}
