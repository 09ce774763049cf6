//! Reads the formats that wrap each message in a JSON object: ackproof's own, `kcat -J`,
//! `rpk topic consume`, and the similar envelopes of other tools.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;

use super::error::{Defect, ExportError};
use super::{Content, Format, MAX_MESSAGES, Message, items};

type Fields<'a> = BTreeMap<String, &'a RawValue>;

pub(super) const OWN_FIELDS: [&str; 5] = ["key", "headers", "value", "base64", "topic"];
/// Both tools write these for every message.
const POSITION_FIELDS: [&str; 3] = ["topic", "partition", "offset"];
const KCAT_FIELDS: [&str; 6] = ["tstype", "ts", "broker", "headers", "key", "payload"];
/// kcat adds these when it decodes Avro, and then no longer shows the message's bytes.
const KCAT_AVRO_FIELDS: [&str; 4] =
    ["key_schema_id", "value_schema_id", "key_error", "payload_error"];
const RPK_FIELDS: [&str; 5] = ["key", "value", "value_size", "headers", "timestamp"];
const KAFKA_UI_FIELDS: [&str; 6] = ["Value", "Offset", "Key", "Partition", "Headers", "Timestamp"];
/// The names that other tools give to a message's value.
const VALUE_FIELDS: [&str; 3] = ["value", "payload", "content"];
/// AKHQ sets these when it has decoded the data.
const SCHEMA_ID_FIELDS: [&str; 2] = ["keyschemaid", "valueschemaid"];

fn fields(json: &RawValue) -> Option<Fields<'_>> {
    serde_json::from_str(json.get()).ok()
}

fn with_lowercase_names<'a>(fields: &Fields<'a>) -> Fields<'a> {
    fields.iter().map(|(name, json)| (name.to_ascii_lowercase(), *json)).collect()
}

/// The documents, with the items of each array in its place.
fn envelopes<'a>(documents: &[&'a RawValue]) -> Vec<&'a RawValue> {
    let listed = |document: &'a RawValue| items(document.get()).unwrap_or_else(|| vec![document]);
    documents.iter().copied().flat_map(listed).take(MAX_MESSAGES + 1).collect()
}

/// The format that has all of these fields and needs no others.
fn format_of(fields: &Fields<'_>) -> Option<Format> {
    let has = |name: &str| fields.contains_key(name);
    let has_only = |lists: &[&[&str]]| {
        fields.keys().all(|name| lists.iter().any(|list| list.contains(&name.as_str())))
    };
    let has_position = POSITION_FIELDS.into_iter().all(has);
    if has_only(&[&OWN_FIELDS]) {
        Some(Format::Ackproof)
    } else if has_only(&[&KAFKA_UI_FIELDS]) && ["Value", "Offset", "Partition"].into_iter().all(has)
    {
        Some(Format::Envelope)
    } else if !has_position {
        None
    } else if has("payload") && has_only(&[&POSITION_FIELDS, &KCAT_FIELDS, &KCAT_AVRO_FIELDS]) {
        Some(Format::Kcat)
    } else {
        (has("timestamp") && has_only(&[&POSITION_FIELDS, &RPK_FIELDS])).then_some(Format::Rpk)
    }
}

/// Whether the object could be a wrapped message, perhaps of an unknown tool.
fn may_be_envelope(fields: &Fields<'_>) -> bool {
    let fields = with_lowercase_names(fields);
    let has = |name: &str| fields.contains_key(name);
    let has_value = ["value", "payload", "base64"].into_iter().any(has);
    let has_metadata = ["headers", "partition", "offset"].into_iter().any(has);
    // As selected by `jq '{key,payload}'`. Many events have just a payload and a time.
    let is_selection = (has("key") || has("topic") || fields.len() == 1)
        && fields.keys().all(|name| {
            let name = name.as_str();
            name == "topic" || KCAT_FIELDS.contains(&name) || RPK_FIELDS.contains(&name)
        });
    let is_wrapped_content = ["content", "partition", "offset"].into_iter().all(has);
    is_wrapped_content
        || (has_value && (has_metadata || is_selection || format_of(&fields).is_some()))
}

pub(super) fn is_envelope_line(line: &str) -> bool {
    serde_json::from_str::<Fields<'_>>(line).is_ok_and(|fields| may_be_envelope(&fields))
}

/// The format of all documents, or `None` if they are plain values. Fails if that is unclear.
pub(super) fn detect(documents: &[&RawValue]) -> Result<Option<Format>, ExportError> {
    let objects: Vec<Option<Fields<'_>>> = envelopes(documents).into_iter().map(fields).collect();
    let mut formats = objects.iter().map(|object| object.as_ref().and_then(format_of));
    let first = formats.next().flatten();
    if first.is_some() && formats.all(|format| format == first) {
        return Ok(first);
    }
    match objects.iter().position(|object| object.as_ref().is_some_and(may_be_envelope)) {
        None => Ok(None),
        Some(index) => Err(ExportError::AmbiguousEnvelope { number: index + 1 }),
    }
}

/// AKHQ writes an object with a `name`.
fn topic_name(json: &RawValue) -> Option<String> {
    let name = fields(json).and_then(|topic| topic.get("name").copied()).unwrap_or(json);
    serde_json::from_str(name.get()).ok()
}

pub(super) struct Reader {
    pub format: Format,
    /// Whether each character of the text stands for one byte of the file.
    pub is_latin1: bool,
}

impl Reader {
    pub(super) fn read(&self, documents: &[&RawValue]) -> Result<Vec<Message>, ExportError> {
        let mut messages = Vec::new();
        for (index, envelope) in envelopes(documents).into_iter().enumerate() {
            let message = self.message(envelope);
            messages.push(
                message.map_err(|defect| ExportError::InMessage { number: index + 1, defect })?,
            );
        }
        Ok(messages)
    }

    fn message(&self, envelope: &RawValue) -> Result<Message, Defect> {
        let mut fields = fields(envelope).ok_or(Defect::NotAnObject)?;
        if self.format == Format::Envelope {
            fields = with_lowercase_names(&fields);
        }
        let (key, value) = match self.format {
            Format::Kcat => (self.nullable(&fields, "key")?, self.kcat_value(&fields)?),
            Format::Rpk => (self.nullable(&fields, "key")?, self.rpk_value(&fields)?),
            Format::Envelope => (self.field(&fields, "key")?, self.wrapped_value(&fields)?),
            _ => (self.field(&fields, "key")?, self.own_value(&fields)?),
        };
        let headers = match fields.get("headers").or_else(|| fields.get("properties")) {
            Some(headers) => self.headers(headers)?,
            None => Vec::new(),
        };
        let topic = fields.get("topic").copied().and_then(topic_name);
        Ok(Message { topic, key, headers, value, ..Message::default() })
    }

    fn wrapped_value(&self, envelope: &Fields<'_>) -> Result<Content, Defect> {
        let is_set = |name: &str| envelope.get(name).is_some_and(|json| json.get() != "null");
        if SCHEMA_ID_FIELDS.into_iter().chain(KCAT_AVRO_FIELDS).any(is_set) {
            return Err(Defect::DecodedByTool);
        }
        let values: Vec<&RawValue> =
            VALUE_FIELDS.into_iter().filter_map(|name| envelope.get(name).copied()).collect();
        let &[value] = values.as_slice() else {
            return Err(Defect::AmbiguousValue);
        };
        // Redpanda Console wraps the value a second time.
        let is_wrapper =
            |inner: Fields<'_>| inner.contains_key("payload") && inner.contains_key("encoding");
        if fields(value).is_some_and(is_wrapper) {
            return Err(Defect::SecondEnvelope);
        }
        self.content(value)
    }

    fn own_value(&self, fields: &Fields<'_>) -> Result<Content, Defect> {
        if let Some(name) = fields.keys().find(|name| !OWN_FIELDS.contains(&name.as_str())) {
            return Err(Defect::UnknownField { name: name.clone() });
        }
        let value = self.field(fields, "value")?;
        let Content::Text(encoded) = self.field(fields, "base64")? else { return Ok(value) };
        if matches!(value, Content::Text(_)) {
            return Err(Defect::ValueAndBase64);
        }
        let bytes = STANDARD.decode(encoded);
        bytes.map(Content::Binary).map_err(Defect::InvalidBase64)
    }

    fn kcat_value(&self, fields: &Fields<'_>) -> Result<Content, Defect> {
        if KCAT_AVRO_FIELDS.iter().any(|name| fields.contains_key(*name)) {
            return Err(Defect::DecodedByKcat);
        }
        self.content(fields.get("payload").ok_or(Defect::MissingField("payload"))?)
    }

    fn rpk_value(&self, fields: &Fields<'_>) -> Result<Content, Defect> {
        if fields.contains_key("value_size") {
            return Err(Defect::OnlyMetadata);
        }
        // rpk leaves out a null value, but a file of another format must not become tombstones.
        if !fields.contains_key("value") && format_of(fields) != Some(Format::Rpk) {
            return Err(Defect::MissingField("value"));
        }
        self.nullable(fields, "value")
    }

    /// Reads ackproof's object, kcat's flat list of names and values, or rpk's list of objects.
    fn headers(&self, json: &RawValue) -> Result<Vec<(String, Content)>, Defect> {
        let mut headers = Vec::new();
        if let Some(object) = fields(json) {
            for (name, value) in object {
                headers.push((name, self.content(value)?));
            }
        } else if json.get() != "null" {
            let mut list = items(json.get()).ok_or(Defect::InvalidHeaders)?.into_iter();
            while let Some(item) = list.next() {
                let (name, value) = match fields(item) {
                    Some(pair) => (self.field(&pair, "key")?, self.nullable(&pair, "value")?),
                    None => {
                        let name = self.content(item)?;
                        (name, self.content(list.next().ok_or(Defect::InvalidHeaders)?)?)
                    }
                };
                let Content::Text(name) = name else { return Err(Defect::InvalidHeaders) };
                headers.push((name, value));
            }
        }
        Ok(headers)
    }

    fn field(&self, fields: &Fields<'_>, name: &str) -> Result<Content, Defect> {
        fields.get(name).map_or(Ok(Content::Missing), |json| self.content(json))
    }

    /// A field that is left out when it is null.
    fn nullable(&self, fields: &Fields<'_>, name: &str) -> Result<Content, Defect> {
        fields.get(name).map_or(Ok(Content::Null), |json| self.content(json))
    }

    /// The characters of a string, or any other value as it is written.
    fn content(&self, json: &RawValue) -> Result<Content, Defect> {
        let written = json.get();
        if written == "null" {
            return Ok(Content::Null);
        }
        let text: String = if written.starts_with('"') {
            serde_json::from_str(written).map_err(|_| Defect::UnpairedSurrogate)?
        } else {
            written.to_owned()
        };
        // Go writes this escape for an invalid byte, and a real U+FFFD as it is.
        let has_lost_bytes = written.contains("\\ufffd") && text.contains('\u{fffd}');
        if self.format == Format::Rpk && has_lost_bytes {
            return Err(Defect::ReplacedByRpk);
        }
        if !self.is_latin1 {
            return Ok(Content::Text(text));
        }
        let bytes: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
        let bytes = bytes.map_err(|_| Defect::MixedEncodings)?;
        Ok(match String::from_utf8(bytes) {
            Ok(text) => Content::Text(text),
            Err(error) => Content::Binary(error.into_bytes()),
        })
    }
}
