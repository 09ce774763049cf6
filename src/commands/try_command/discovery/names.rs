//! The settings of a service that name its topics and its group.

use crate::names::Role;
use crate::plan::Unit;
use crate::suite::definition::program::ServiceSpec;

const GENERATED_TOPIC: &str = "{topic}";
const GENERATED_GROUP: &str = "{group}";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::commands::try_command) struct Names {
    pub topics: Vec<String>,
    pub group: Option<String>,
    pub outputs: Vec<String>,
    pub dlq: Option<String>,
    pub retry_topic: Option<String>,
}

/// The setting that names a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Declared {
    Source,
    FurtherInput,
    Output,
    Dlq,
    RetryTopic,
}

impl Names {
    pub(in crate::commands::try_command) fn of(program: &ServiceSpec) -> Self {
        Self {
            topics: program.topics.clone(),
            group: program.group.clone(),
            outputs: program.outputs.clone(),
            dlq: program.dlq.clone(),
            retry_topic: program.retry_topic.clone(),
        }
    }

    pub(super) fn of_unit(unit: &Unit) -> Self {
        let mut consumers = unit
            .workers
            .values()
            .filter(|worker| worker.role == Role::Consumer && !worker.is_downstream());
        let service = consumers.find_map(|worker| worker.program.as_ref());
        service.map(Self::of).unwrap_or_default()
    }

    pub(in crate::commands::try_command) fn apply_to(self, program: &mut ServiceSpec) {
        program.topics = self.topics;
        program.group = self.group;
        program.outputs = self.outputs;
        program.dlq = self.dlq;
        program.retry_topic = self.retry_topic;
    }

    /// The topic that gets the messages.
    pub(super) fn source(&self) -> &str {
        self.topics.first().map_or(GENERATED_TOPIC, String::as_str)
    }

    pub(super) fn source_group(&self) -> &str {
        self.group.as_deref().unwrap_or(GENERATED_GROUP)
    }

    pub(super) fn declaration_of(&self, topic: &str) -> Option<Declared> {
        let is_topic = |name: &String| name == topic;
        let declarations = [
            (Declared::Source, self.source() == topic),
            (Declared::Dlq, self.dlq.iter().any(is_topic)),
            (Declared::RetryTopic, self.retry_topic.iter().any(is_topic)),
            (Declared::Output, self.outputs.iter().any(is_topic)),
            (Declared::FurtherInput, self.topics.iter().any(is_topic)),
        ];
        declarations.into_iter().find_map(|(declared, applies)| applies.then_some(declared))
    }

    /// Whether a setting says what a message that the service writes there means.
    pub(super) fn explains_write(&self, topic: &str) -> bool {
        !matches!(self.declaration_of(topic), None | Some(Declared::FurtherInput))
    }

    /// Makes each unit create this topic.
    pub(super) fn add_input(&mut self, topic: &str) {
        if self.declaration_of(topic).is_some() {
            return;
        }
        if self.topics.is_empty() {
            self.topics.push(GENERATED_TOPIC.to_owned());
        }
        self.topics.push(topic.to_owned());
    }
}

/// Whether the name is the same in every unit.
pub(super) fn is_fixed(name: &str) -> bool {
    !name.contains('{')
}
