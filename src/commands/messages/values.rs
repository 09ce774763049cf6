//! Prepares the values of messages that have a schema, so that they are encoded as they were meant.

use super::MessageOptions;
use super::error::MessageError;
use super::export::{Content, Format, Message};
use crate::run::unit::feed::inputs::with_typical_values;
use crate::servers::brokers::schemas::{
    Annotation, Author, DecimalEncoding, DecimalString, MessageSchema,
};
use crate::suite::definition::template;

impl MessageOptions<'_> {
    /// Turns encoded values into JSON. They have the schema ids of another registry, and
    /// `--event-id` needs their fields.
    pub(super) fn decode_values(
        &self,
        messages: &mut [Message],
        format: Format,
    ) -> Result<(), MessageError> {
        let schemas = self.schemas()?;
        let is_json = |text: &str| serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
        for (index, message) in messages.iter_mut().enumerate() {
            let Some(schema) = schemas.of_input(message.topic.as_deref()) else { continue };
            let misfit = |problem| MessageError::Undecodable { number: index + 1, problem };
            let decoded = match &message.value {
                Content::Binary(bytes) => Some(schema.decode_sample(bytes).map_err(misfit)?),
                // Encoded data can also be valid UTF-8.
                Content::Text(text) if format == Format::Kcat && !text.is_empty() => {
                    schema.decode_sample(text.as_bytes()).ok().filter(|_| !is_json(text))
                }
                _ => None,
            };
            let Some((json, annotation)) = decoded else { continue };
            // The texts of the other formats are escaped later.
            let is_template = format == Format::Ackproof;
            message.value = Content::Text(if is_template { template::escape(&json) } else { json });
            message.wrapper = annotation.as_ref().map(Annotation::wrapper);
        }
        Ok(())
    }

    /// Decides once for all JSON messages of a file what a string for an Avro decimal means.
    pub(super) fn annotate_decimals(
        &self,
        option: &str,
        messages: &mut [Message],
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let schemas = self.schemas()?;
        let mut author = Author::Unknown;
        let mut affected = Vec::new();
        for message in messages {
            let schema = schemas.of_input(message.topic.as_deref());
            let (Some(schema), Content::Text(text)) = (schema, &message.value) else { continue };
            if text.contains("\"{amount}") {
                author = Author::Person;
            }
            let strings = decimal_strings(schema, text);
            if !strings.is_empty() {
                affected.push((message, strings));
            }
        }
        if affected.is_empty() {
            return Ok(());
        }
        let encoding = match self.avro_decimals {
            Some(encoding) => encoding,
            None => {
                let strings = affected.iter().flat_map(|(_, strings)| strings);
                let detected = DecimalEncoding::detect(strings, author);
                let encoding =
                    detected.map_err(|question| MessageError::Schema(question.to_string()))?;
                notes.push(decimals_note(option, encoding));
                encoding
            }
        };
        for (message, _) in affected {
            message.wrapper = Some(Annotation::Decimals(encoding).wrapper());
        }
        Ok(())
    }

    /// Applies `--avro-decimals` to the messages that get the value of `--message`.
    pub(super) fn annotate_template(
        &self,
        messages: &mut [Message],
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let Some(text) = self.message else { return Ok(()) };
        let schemas = self.schemas()?;
        let mut detected = None;
        for message in messages.iter_mut().filter(|message| message.value == Content::Missing) {
            let Some(schema) = schemas.of_input(message.topic.as_deref()) else { continue };
            let strings = decimal_strings(schema, text);
            match self.avro_decimals {
                _ if strings.is_empty() => {}
                Some(encoding) => {
                    message.value = Content::Text(text.clone());
                    message.wrapper = Some(Annotation::Decimals(encoding).wrapper());
                }
                None => detected = DecimalEncoding::detect(&strings, Author::Person).ok(),
            }
        }
        notes.extend(detected.map(|encoding| decimals_note("--message", encoding)));
        Ok(())
    }
}

fn decimal_strings(schema: &MessageSchema, template: &str) -> Vec<DecimalString> {
    schema.decimal_strings(with_typical_values(template).as_bytes())
}

fn decimals_note(option: &str, encoding: DecimalEncoding) -> String {
    let name = encoding.name();
    format!("{option}: read the strings of Avro decimals as {name}; --avro-decimals overrides this")
}
