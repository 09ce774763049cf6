//! The input topics of a service's unit, and the messages that are published to each.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::brokers::{UnitNames, input_topics};
use crate::effects::topics;
use crate::names::{BrokerKind, Position, Properties};
use crate::plan::Unit;
use crate::run::workload;
use crate::suite::program::{ProgramSpec, SampleMessage};
use crate::suite::template;
use crate::suite::workload::PublishAttribute;
use crate::wire::EVENT_ID_HEADER;
use crate::workers::protocol::{ItemAttributes, WorkItem};

#[derive(Debug)]
pub(crate) struct Inputs {
    /// The broker's names of the first topic, and of each other one that gets messages.
    pub topics: Vec<String>,
    /// The same topics as the samples name them. The first has no name.
    written_names: Vec<Option<String>>,
}

impl Inputs {
    pub(crate) fn of(unit: &Unit, names: &UnitNames) -> Self {
        let (samples, setup) = workload::samples_and_setup(unit);
        let mut used: BTreeSet<&String> =
            samples.iter().chain(setup).filter_map(|sample| sample.topic.as_ref()).collect();
        let mut inputs = Self { topics: vec![names.source.clone()], written_names: vec![None] };
        for topic in unit.programs().flat_map(|program| &program.topics) {
            if used.remove(topic) {
                inputs.topics.push(topics::resolve(unit, names, topic));
                inputs.written_names.push(Some(topic.clone()));
            }
        }
        inputs
    }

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
    let mut items = Vec::new();
    for sample in workload::samples_and_setup(unit).1 {
        let has_key = sample.placeholders().any(|name| name == "key");
        let keys = if has_key { unit.workload.keys } else { 1 };
        for key in (1..=keys).map(workload::nth_key) {
            items.push(setup_item(sample, items.len() + 1, &key));
        }
    }
    items
}

/// The value of the id header, by which reads recognise the message.
pub(crate) fn header_id(item: &WorkItem) -> String {
    item.properties.get(EVENT_ID_HEADER).unwrap_or(&item.event).clone()
}

fn setup_item(sample: &SampleMessage, number: usize, key: &str) -> WorkItem {
    let fill = |text: &String| template::fill(text, &[("key", key)]);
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
    }
}

/// Finds mistakes in a program's messages before any server starts. `samples` may come from its
/// `samples_file`.
pub(crate) fn check(
    program: &ProgramSpec,
    samples: &[SampleMessage],
    _broker: BrokerKind,
) -> Result<(), String> {
    program.topics_error(samples).map_or(Ok(()), Err)
}
