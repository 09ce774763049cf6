//! Reads set-up messages and schemas, and has the rules for samples that name their topic.

use std::collections::BTreeSet;

use super::MessageOptions;
use super::error::MessageError;
use super::export::{Content, Format, Message};
use crate::names::BrokerKind;
use crate::run::worker::protocol::TOPICS_AND_SCHEMAS;
use crate::servers::brokers::schemas::TopicSchemas;
use crate::suite::definition::program::SampleMessage;

impl MessageOptions<'_> {
    pub(super) fn read_setup(&self, notes: &mut Vec<String>) -> Result<Vec<Message>, MessageError> {
        let Some(file) = self.setup else { return Ok(Vec::new()) };
        if self.has_own_producer {
            return Err(MessageError::OptionWithProducer("--setup"));
        }
        let invalid = |problem: MessageError| problem.in_file("--setup", file);
        let (format, mut messages) =
            self.read_export("--setup", file, self.setup_format, notes).map_err(invalid)?;
        if format == Format::Ackproof {
            super::note_misspellings(&mut messages, notes);
        } else {
            super::escape_placeholders(&mut messages);
        }
        match messages.iter().position(|message| message.value == Content::Missing) {
            Some(index) => Err(invalid(MessageError::MissingValue { number: index + 1 })),
            None => Ok(messages),
        }
    }

    /// Gives each message the name that `--topic` has for its topic, or `None` for the first topic.
    /// An export may come from a topic with another name, and then goes to the first.
    pub(super) fn assign_topics(
        &self,
        messages: &mut [Message],
        format: Format,
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let written: BTreeSet<String> =
            messages.iter().filter_map(|message| message.topic.clone()).collect();
        let mut has_unlisted = false;
        for (index, message) in messages.iter_mut().enumerate() {
            let Some(name) = message.topic.take() else { continue };
            // Pulsar's tools write the scheme, tenant and namespace before the name.
            let is_named = |topic: &String| name == *topic || name.ends_with(&format!("/{topic}"));
            match self.topics.iter().position(is_named) {
                Some(0) => {}
                Some(position) => message.topic = Some(self.topics[position].clone()),
                None if format == Format::Ackproof => {
                    return Err(MessageError::UnlistedTopic { number: index + 1, topic: name });
                }
                None => has_unlisted = true,
            }
        }
        if has_unlisted && (written.len() > 1 || self.topics.len() > 1) {
            notes.push(String::from(
                "messages from a topic that --topic does not list are published to the first topic",
            ));
        }
        Ok(())
    }

    /// Reads the schemas, and refuses the options that cannot be used with them.
    pub(super) fn schemas(&self) -> Result<TopicSchemas, MessageError> {
        let entries = self.message_schemas;
        if !entries.is_empty() && self.has_own_producer {
            return Err(MessageError::OptionWithProducer("--message-schema"));
        }
        if self.has_registry && self.broker == BrokerKind::Pulsar {
            return Err(MessageError::RegistryOnPulsar);
        }
        let needs_capability = !entries.is_empty() && self.broker == BrokerKind::Pulsar;
        if needs_capability && !(self.has_capability)(TOPICS_AND_SCHEMAS) {
            return Err(MessageError::UnsupportedSchema);
        }
        let schemas = TopicSchemas::load(entries, self.topics)?;
        if let Some(schema) =
            schemas.find_pulsar_only().filter(|_| self.broker == BrokerKind::Kafka)
        {
            return Err(MessageError::TextSchemaOnKafka(schema.source.clone()));
        }
        Ok(schemas)
    }

    /// Refuses the options that cannot be used with events in further topics.
    pub(super) fn check_topics(
        &self,
        samples: &[SampleMessage],
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let topics: BTreeSet<_> = samples.iter().map(|sample| sample.topic.as_ref()).collect();
        if topics.iter().all(Option::is_none) {
            return Ok(());
        }
        for (is_given, option) in
            [(self.has_own_producer, "--producer"), (self.has_redriver, "--redrive")]
        {
            if is_given {
                return Err(MessageError::OptionWithFurtherTopics(option));
            }
        }
        if !(self.has_capability)(TOPICS_AND_SCHEMAS) {
            return Err(MessageError::UnsupportedTopics);
        }
        if topics.len() > 1 {
            notes.push(String::from(
                "the samples have several topics, which have no order among them: pass messages \
                 that must come first as --setup",
            ));
        }
        Ok(())
    }
}
