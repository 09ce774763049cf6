//! Turns the options that describe messages into the samples of a suite. Whatever is not published
//! exactly as the user gave it is either refused or explained in a note.

mod entity_ids;
pub(crate) mod error;
pub(crate) mod export;
mod inputs;
mod spelling;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use self::error::MessageError;
use self::export::event_id::{IdLocation, is_uuid, replace_ids};
use self::export::{Content, Export, Format, Message};
use crate::checks::format_count;
use crate::names::BrokerKind;
use crate::names::user_file::{self, FileKind};
use crate::servers::brokers::schemas::DecimalEncoding;
use crate::suite::definition::program::{RawHeader, SampleMessage};
use crate::suite::definition::program_placeholders::{Kind, misplaced};
use crate::suite::definition::template::{self, has_event_id};
use crate::wire::EVENT_ID_HEADER;

/// With its framing, a message must fit Kafka's default limit of 1 MB.
const MAX_MESSAGE_BYTES: usize = 900_000;

pub(crate) struct MessageOptions<'a> {
    pub file: Option<&'a Path>,
    pub format: Option<Format>,
    pub event_id: &'a [IdLocation],
    pub entity_id: &'a [IdLocation],
    pub message: Option<&'a String>,
    pub key: Option<&'a String>,
    pub poison: Option<&'a String>,
    pub headers: BTreeMap<String, String>,
    pub broker: BrokerKind,
    pub topics: &'a [String],
    pub setup: Option<&'a Path>,
    pub setup_format: Option<Format>,
    pub message_schemas: &'a [String],
    pub avro_decimals: Option<DecimalEncoding>,
    pub has_registry: bool,
    pub has_own_producer: bool,
    pub has_redriver: bool,
    /// An API can generate the ids, so that its message needs none.
    pub are_requests: bool,
    /// Whether the reference producer has this capability.
    pub has_capability: &'a dyn Fn(&str) -> bool,
}

#[derive(Debug)]
pub(crate) struct Messages {
    pub samples: Vec<SampleMessage>,
    pub setup: Vec<SampleMessage>,
    /// Whether each gets a new id every time that it is published, so that they can be repeated.
    pub is_template: bool,
    pub notes: Vec<String>,
}

impl MessageOptions<'_> {
    pub(crate) fn build(&self) -> Result<Messages, MessageError> {
        self.schemas()?;
        let mut notes = self.unknown_placeholder_notes();
        // The user may mean this text, so it is published.
        notes.extend(self.misplaced_placeholder().map(|problem| format!("warning: {problem}")));
        let mut messages = match self.file {
            Some(file) => {
                self.read(file, &mut notes).map_err(|problem| problem.in_file("--samples", file))?
            }
            None => vec![Message::default()],
        };
        messages.iter_mut().for_each(|message| self.apply_key_and_headers(message));
        entity_ids::mark(&mut messages, self.entity_id)?;
        let is_template =
            self.is_template(&mut messages) || self.are_requests && self.file.is_none();
        if !is_template && self.file.is_none() {
            return Err(MessageError::MissingIdPlaceholder);
        }
        if !is_template && !self.are_requests {
            notes.push(String::from(
                "not every sample has an event id, so faults cannot be aimed at its SQL and \
                 findings cannot name it: pass --event-id FIELD, header:NAME or key",
            ));
        }
        if !self.headers.contains_key(EVENT_ID_HEADER) {
            replace_id_headers(&mut messages, &mut notes);
        }
        self.annotate_template(&mut messages, &mut notes)?;
        let sample_count = messages.len();
        messages.extend(self.read_setup(&mut notes)?);
        self.adapt_tombstones(&mut messages, &mut notes)?;
        if self.has_own_producer && messages.iter().any(|message| message.id_of.is_some()) {
            return Err(MessageError::SharedIdWithProducer);
        }
        let has_null_header =
            |message: &Message| message.headers.iter().any(|(_, value)| *value == Content::Null);
        if messages.iter().any(has_null_header) {
            notes.push(String::from("null header values are published as empty values"));
        }
        let mut samples: Vec<SampleMessage> = messages.into_iter().map(to_sample).collect();
        self.adapt_raw_fields(&mut samples, &mut notes)?;
        let mut setup = samples.split_off(sample_count);
        setup.iter_mut().for_each(|message| message.setup = true);
        self.check_topics(&samples, &mut notes)?;
        if samples == [SampleMessage::default()] {
            samples.clear();
        }
        Ok(Messages { samples, setup, is_template, notes })
    }

    /// A message is complete before its unit has names and ports.
    fn misplaced_placeholder(&self) -> Option<String> {
        let mut refused = vec![Kind::Env, Kind::Container];
        if !self.are_requests {
            refused.extend([Kind::Http, Kind::Setup]);
        }
        let mut templates =
            vec![("--message", self.message), ("--key", self.key), ("--poison", self.poison)];
        templates.extend(self.headers.values().map(|value| ("--header", Some(value))));
        for (option, template) in templates {
            let Some(text) = template else { continue };
            if let Some(problem) = misplaced(text, option, &[Kind::Command]) {
                return Some(format!("{problem}; to publish it as text, put `!` before its name"));
            }
            if let Some(problem) = misplaced(text, option, &refused) {
                return Some(problem);
            }
        }
        None
    }

    /// A name in braces in an option may be a misspelt placeholder.
    fn unknown_placeholder_notes(&self) -> Vec<String> {
        let templates = self.message.into_iter().chain(self.key).chain(self.headers.values());
        let mut notes = Vec::new();
        for text in templates {
            spelling::note_unknown_names(text, &mut notes);
        }
        // A poison message is often malformed on purpose.
        if let Some(text) = self.poison {
            spelling::note_misspelt_names(text, &mut notes);
        }
        notes
    }

    /// The format and the messages of the file that `option` names.
    fn read_export(
        &self,
        option: &'static str,
        file: &Path,
        forced: Option<Format>,
        notes: &mut Vec<String>,
    ) -> Result<(Format, Vec<Message>), MessageError> {
        // `kcat -J` output can have binary data, so the format decides how the bytes are decoded.
        let bytes = user_file::read_bytes(file, FileKind::SAMPLES)
            .map_err(|error| MessageError::Unreadable(error.problem))?;
        let Export { format, mut messages, is_transcoded } = export::read(&bytes, forced)
            .map_err(|problem| MessageError::InvalidExport { option, problem })?;
        self.assign_topics(&mut messages, format, notes)?;
        self.annotate_decimals(option, &mut messages, notes)?;
        self.decode_values(&mut messages, format)?;
        if let Some(index) = messages.iter().position(|message| size(message) > MAX_MESSAGE_BYTES) {
            return Err(MessageError::MessageTooLarge { number: index + 1 });
        }
        let count = format_count(messages.len() as u64, "message");
        let advice = if forced.is_none() {
            format!("; {option}-format overrides this")
        } else {
            String::new()
        };
        notes.push(format!("{option}: read {count} as {}{advice}", format.description()));
        if is_transcoded {
            notes.push(String::from("the samples are not UTF-8, and are converted to it"));
        }
        if format != Format::Kcat && messages.iter().any(Message::may_have_lost_bytes) {
            notes.push(String::from(
                "the samples contain U+FFFD, which may have replaced binary data: export binary \
                 messages with `kcat -J`, or write them as `base64`",
            ));
        }
        Ok((format, messages))
    }

    /// The file's messages, whose texts are templates.
    fn read(&self, file: &Path, notes: &mut Vec<String>) -> Result<Vec<Message>, MessageError> {
        let (format, mut messages) = self.read_export("--samples", file, self.format, notes)?;
        // An export may contain `{key}` by chance, unless it was edited to have event ids.
        let has_id = |message: &mut Message| {
            message.value == Content::Null || message.texts_mut().any(|text| has_event_id(text))
        };
        let is_edited = self.event_id.is_empty() && messages.iter_mut().all(has_id);
        // One id shows that an export was edited, because the others may be misspelt.
        let has_any_id = texts_mut(&mut messages).any(|text| has_event_id(text));
        if format == Format::Ackproof || (has_any_id && self.event_id.is_empty()) {
            note_misspellings(&mut messages, notes);
        }
        if format != Format::Ackproof && is_edited {
            notes.push(String::from("the placeholders in the samples are replaced"));
        } else if format != Format::Ackproof {
            escape_placeholders(&mut messages);
        }
        if messages.iter().any(|message| message.value == Content::Missing) {
            notes.push(String::from("a sample without a value gets --message, or its default"));
        }
        if !self.event_id.is_empty() {
            self.apply_event_id(&mut messages, format, notes)?;
        }
        Ok(messages)
    }

    fn apply_event_id(
        &self,
        messages: &mut Vec<Message>,
        format: Format,
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let summary = replace_ids(messages, self.event_id)
            .map_err(|problem| MessageError::MissingId { format, problem })?;
        if summary.copies > 0 {
            let copies = format_count(summary.copies as u64, "sample");
            notes.push(format!("left out {copies} with the id, key and value of an earlier one"));
        }
        if summary.shared > 0 {
            let shared = format_count(summary.shared as u64, "sample");
            notes.push(format!(
                "--event-id is not unique: rows of {shared} are reported under an earlier event \
                 with the same id"
            ));
        }
        if summary.has_stale_keys {
            notes.push(String::from(
                "some keys equal an id that is replaced: add `--event-id key` to keep them equal",
            ));
        }
        Ok(())
    }

    fn apply_key_and_headers(&self, message: &mut Message) {
        if let Some(key) = self.key
            && matches!(message.key, Content::Missing | Content::Null)
        {
            message.key = Content::Text(key.clone());
        }
        message.headers.retain(|(name, _)| !self.headers.contains_key(name));
        for (name, value) in &self.headers {
            message.headers.push((name.clone(), Content::Text(value.clone())));
        }
    }

    /// A tombstone needs no id, but some other message must have one.
    fn is_template(&self, messages: &mut [Message]) -> bool {
        let default_has_id = self.message.is_none_or(|message| has_event_id(message));
        let mut has_any_id = false;
        for message in messages {
            let has_id = message.value == Content::Missing && default_has_id
                || message.texts_mut().any(|text| has_event_id(text));
            if !has_id && message.value != Content::Null {
                return false;
            }
            has_any_id |= has_id;
        }
        has_any_id
    }

    fn adapt_tombstones(
        &self,
        messages: &mut [Message],
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        let count = messages.iter().filter(|message| message.value == Content::Null).count();
        if count == 0 {
            return Ok(());
        }
        if self.has_own_producer {
            return Err(MessageError::TombstoneWithProducer);
        }
        notes.push(format!(
            "the samples have {}. A finding may not name one, and no message is published twice \
             if a later tombstone deletes its key",
            format_count(count as u64, "tombstone")
        ));
        if (self.has_capability)("null_value") {
            return Ok(());
        }
        if self.broker == BrokerKind::Kafka {
            return Err(MessageError::UnsupportedTombstones);
        }
        for message in messages.iter_mut().filter(|message| message.value == Content::Null) {
            message.value = Content::Text(String::new());
        }
        notes.push(String::from(
            "tombstones are published with an empty payload, which Pulsar treats as a deletion; \
             `--workers java` also marks them as null",
        ));
        Ok(())
    }

    /// Only some producers publish binary keys, and binary or repeated headers.
    fn adapt_raw_fields(
        &self,
        samples: &mut [SampleMessage],
        notes: &mut Vec<String>,
    ) -> Result<(), MessageError> {
        if !samples.iter().any(SampleMessage::has_raw_fields) || (self.has_capability)("raw_fields")
        {
            return Ok(());
        }
        for sample in samples {
            let SampleMessage { headers, raw_headers, .. } = &mut *sample;
            raw_headers.retain(|raw| !headers.contains_key(&raw.name));
            if sample.has_raw_fields() {
                return Err(MessageError::UnsupportedRawFields);
            }
        }
        notes.push(String::from("only the last value of a repeated header is published"));
        Ok(())
    }
}

fn texts_mut(messages: &mut [Message]) -> impl Iterator<Item = &mut String> {
    messages.iter_mut().flat_map(|message| message.texts_mut())
}

fn note_misspellings(messages: &mut [Message], notes: &mut Vec<String>) {
    for text in texts_mut(messages) {
        spelling::note_misspelt_names(text, notes);
    }
}

fn escape_placeholders(messages: &mut [Message]) {
    for text in texts_mut(messages) {
        *text = template::escape(text);
    }
}

fn size(message: &Message) -> usize {
    let length = |content: &Content| match content {
        Content::Missing | Content::Null => 0,
        Content::Text(text) => text.len(),
        Content::Binary(bytes) => bytes.len(),
    };
    let headers = message.headers.iter().map(|(name, value)| name.len() + length(value));
    length(&message.key) + length(&message.value) + headers.sum::<usize>()
}

/// The runner finds a message's event by this header, so an export's own value would hide it.
fn replace_id_headers(messages: &mut [Message], notes: &mut Vec<String>) {
    let mut is_replaced = false;
    for message in messages {
        if message.headers.iter().all(|(name, _)| name != EVENT_ID_HEADER) {
            continue;
        }
        let template = match message.header_mut(EVENT_ID_HEADER) {
            Some(id) if has_event_id(id) => continue,
            Some(id) if is_uuid(id) => "{uuid}",
            _ => "{event}",
        };
        message.headers.retain(|(name, _)| name != EVENT_ID_HEADER);
        message.headers.push((EVENT_ID_HEADER.to_owned(), Content::Text(template.to_owned())));
        is_replaced = true;
    }
    if is_replaced {
        notes.push(format!("the header `{EVENT_ID_HEADER}` gets ackproof's event id"));
    }
}

fn to_sample(message: Message) -> SampleMessage {
    let Message { id_of, topic, entity_ids, .. } = message;
    let mut sample = SampleMessage { id_of, topic, entity_ids, ..SampleMessage::default() };
    match message.key {
        Content::Missing => {}
        Content::Null => sample.null_key = true,
        Content::Text(text) => sample.key = Some(text),
        Content::Binary(bytes) => sample.key_base64 = Some(STANDARD.encode(bytes)),
    }
    match message.value {
        Content::Missing => {}
        Content::Null => sample.null_value = true,
        Content::Text(text) => {
            let (before, after) = message.wrapper.unwrap_or_default();
            sample.value = Some(format!("{before}{text}{after}"));
        }
        Content::Binary(bytes) => sample.base64 = Some(STANDARD.encode(bytes)),
    }
    // Raw headers are published first, so a name's last value can stay a template.
    let mut later_names = BTreeSet::new();
    for (name, content) in message.headers.into_iter().rev() {
        let is_last = later_names.insert(name.clone());
        let bytes = match content {
            Content::Text(text) if is_last => {
                sample.headers.insert(name, text);
                continue;
            }
            Content::Missing | Content::Null if is_last => {
                sample.headers.insert(name, String::new());
                continue;
            }
            Content::Missing | Content::Null => Vec::new(),
            Content::Text(text) => template::fill(&text, &[]).into_bytes(),
            Content::Binary(bytes) => bytes,
        };
        sample.raw_headers.push(RawHeader { name, base64: STANDARD.encode(bytes) });
    }
    sample.raw_headers.reverse();
    sample
}
