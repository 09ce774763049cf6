//! Reads a file of sample messages, as a broker's tools or a person wrote it.
//! JSON is never parsed into numbers or maps and written again, so every byte is kept.
//!
//! An error never quotes the file, which may hold personal data. `ci/fuzz/samples.rs` includes this
//! module, so it uses little of the crate.

mod console;
mod envelope;
pub(crate) mod error;
pub(crate) mod event_id;
mod pulsar_client;
#[cfg(test)]
mod tests;

use serde_json::value::RawValue;

use self::error::ExportError;
use crate::names::user_file::decode;

pub(crate) const MAX_MESSAGES: usize = 500;

/// The values of `--samples-format`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "servers", derive(clap::ValueEnum))]
pub(crate) enum Format {
    Ackproof,
    Kcat,
    Rpk,
    PulsarClient,
    Envelope,
    Json,
    Lines,
    Console,
    ConsoleKey,
    ConsoleHeaders,
    ConsoleHeadersKey,
}

impl Format {
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Ackproof => "objects with `key`, `headers`, and `value` or `base64`",
            Self::Kcat => "`kcat -J` output",
            Self::Rpk => "`rpk topic consume` output",
            Self::PulsarClient => "`pulsar-client consume` output",
            Self::Envelope => "objects that wrap a `value`, `payload` or `content`",
            Self::Json => "whole JSON values",
            Self::Lines => "one whole value per line",
            Self::Console => "console consumer output",
            Self::ConsoleKey => "console consumer output with keys",
            Self::ConsoleHeaders => "console consumer output with headers",
            Self::ConsoleHeadersKey => "console consumer output with headers and keys",
        }
    }
}

/// A message's key, value or header value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Content {
    /// The file does not say.
    #[default]
    Missing,
    Null,
    Text(String),
    Binary(Vec<u8>),
}

impl Content {
    pub(crate) fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Message {
    /// The topic that it was exported from, if the file names one.
    pub topic: Option<String>,
    pub key: Content,
    /// In the order of the file. A name can repeat.
    pub headers: Vec<(String, Content)>,
    pub value: Content,
    /// The number, from 1, of an earlier message with the same event id.
    pub id_of: Option<u32>,
    /// The places of the ids that each round renews.
    pub entity_ids: Vec<String>,
    /// The texts around the finished value that tell its schema how to encode it.
    pub wrapper: Option<(String, String)>,
}

impl Message {
    fn with_value(text: &str) -> Self {
        Self { value: Content::Text(text.to_owned()), ..Self::default() }
    }

    pub(crate) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let headers = self.headers.iter_mut().map(|(_, content)| content);
        [&mut self.key, &mut self.value].into_iter().chain(headers).filter_map(Content::text_mut)
    }

    /// Tools that print text write U+FFFD in the place of bytes that are not UTF-8.
    pub(crate) fn may_have_lost_bytes(&self) -> bool {
        let headers = self.headers.iter().map(|(_, content)| content);
        let mut contents = [&self.key, &self.value].into_iter().chain(headers);
        contents.any(|content| matches!(content, Content::Text(text) if text.contains('\u{fffd}')))
    }

    /// The text of a header. Clients take the last value of a repeated name.
    pub(crate) fn header_mut(&mut self, name: &str) -> Option<&mut String> {
        let (_, content) = self.headers.iter_mut().rfind(|(other, _)| other == name)?;
        content.text_mut()
    }
}

#[derive(Debug)]
pub(crate) struct Export {
    pub format: Format,
    pub messages: Vec<Message>,
    /// Whether the file was text in another encoding than UTF-8.
    pub is_transcoded: bool,
}

/// Reads the messages in the `forced` format, or else in the one that the file clearly has.
pub(crate) fn read(bytes: &[u8], forced: Option<Format>) -> Result<Export, ExportError> {
    let is_utf8 = str::from_utf8(bytes).is_ok();
    if !is_utf8 && matches!(forced, None | Some(Format::Kcat)) {
        // kcat copies binary data into its JSON strings, and escapes only ASCII characters.
        let latin1: String = bytes.iter().copied().map(char::from).collect();
        let text = without_status_lines(&latin1);
        if detect(&text) == Ok(Format::Kcat) {
            let reader = envelope::Reader { format: Format::Kcat, is_latin1: true };
            let messages = within_limit(reader.read(&documents(&text)?)?)?;
            return Ok(Export { format: Format::Kcat, messages, is_transcoded: false });
        }
    }
    let text = decode(bytes).map_err(ExportError::Encoding)?;
    let text = without_status_lines(&text);
    let format = forced.map_or_else(|| detect(&text), Ok)?;
    let messages = match format {
        Format::Ackproof | Format::Kcat | Format::Rpk | Format::Envelope => {
            envelope::Reader { format, is_latin1: false }.read(&documents(&text)?)?
        }
        Format::PulsarClient => pulsar_client::read(&text)?,
        Format::Json => json_values(documents(&text)?),
        Format::Lines => lines(&text).map(Message::with_value).collect(),
        _ => console::read(&text, format)?,
    };
    Ok(Export { format, messages: within_limit(messages)?, is_transcoded: !is_utf8 })
}

fn within_limit(messages: Vec<Message>) -> Result<Vec<Message>, ExportError> {
    match messages.len() {
        0 => Err(ExportError::Empty),
        1..=MAX_MESSAGES => Ok(messages),
        _ => Err(ExportError::TooManyMessages),
    }
}

/// Empties the lines that the tools write to standard error, which `docker exec -t` mixes in.
fn without_status_lines(text: &str) -> String {
    let is_status = |line: &str| {
        line.starts_with("% Reached end of topic ")
            || line.starts_with("Processed a total of ") && line.trim_end().ends_with(" messages")
    };
    text.split_inclusive('\n').map(|line| if is_status(line) { "\n" } else { line }).collect()
}

/// The lines that are not blank, up to the first that exceeds the limit.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim().is_empty()).take(MAX_MESSAGES + 1)
}

/// The JSON documents in the text, up to the first that exceeds the limit.
fn documents(text: &str) -> Result<Vec<&RawValue>, ExportError> {
    // Without the last line break, a string that was cut off ends with the file.
    let stream = serde_json::Deserializer::from_str(text.trim_ascii_end()).into_iter::<&RawValue>();
    let documents: Result<Vec<&RawValue>, _> = stream.take(MAX_MESSAGES + 1).collect();
    documents.map_err(|error| {
        if error.is_eof() {
            ExportError::Truncated
        } else {
            ExportError::InvalidJson(error.to_string())
        }
    })
}

/// The items of an array. `None` for another value.
fn items(json: &str) -> Option<Vec<&RawValue>> {
    serde_json::from_str(json).ok()
}

/// Where `part`, which must be a slice of `text`, starts.
fn offset_in(text: &str, part: &str) -> usize {
    part.as_ptr().addr() - text.as_ptr().addr()
}

/// A file that is one array lists its messages. Otherwise an array is a message.
fn json_values(documents: Vec<&RawValue>) -> Vec<Message> {
    let listed = match documents.as_slice() {
        [only] => items(only.get()),
        _ => None,
    };
    let values = listed.unwrap_or(documents).into_iter().take(MAX_MESSAGES + 1);
    values.map(|value| Message::with_value(value.get())).collect()
}

/// Fails if the text can be read in several ways, or looks like a damaged export.
fn detect(text: &str) -> Result<Format, ExportError> {
    if text.lines().any(pulsar_client::is_boundary) {
        return Ok(Format::PulsarClient);
    }
    if !text.contains('\n') && text.trim_end().contains('\r') {
        return Err(ExportError::CarriageReturns);
    }
    let documents = documents(text);
    if let Ok(documents) = &documents {
        // A numeric key and a value on one line are valid JSON documents too.
        let starts_line = |document: &&RawValue| {
            let before = text[..offset_in(text, document.get())].trim_end_matches([' ', '\t']);
            before.is_empty() || before.ends_with('\n')
        };
        let has_own_lines = documents.iter().all(starts_line);
        let is_multiline = documents.iter().any(|document| document.get().contains('\n'));
        match envelope::detect(documents) {
            Ok(Some(format)) => return Ok(format),
            Err(problem) if has_own_lines => return Err(problem),
            _ if has_own_lines && is_multiline => return Ok(Format::Json),
            _ if has_own_lines => return Ok(console::detect_values(text)),
            _ => {}
        }
    }
    if text.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\r' | '\t')) {
        return Err(ExportError::ControlCharacters);
    }
    if lines(text).next().is_some_and(|line| line.contains('\t')) {
        return console::detect_columns(text);
    }
    let starts_json = |line: &str| {
        let start: String = line.chars().filter(|c| !c.is_whitespace()).take(2).collect();
        matches!(start.as_str(), "{\"" | "[{" | "{" | "[")
    };
    if lines(text).any(starts_json) {
        return Err(json_error(text, documents.err()));
    }
    Ok(console::detect_values(text))
}

/// `lines` is suggested only where it would not publish an envelope or half a message.
fn json_error(text: &str, error: Option<ExportError>) -> ExportError {
    match error {
        None => ExportError::SeveralValuesInLine,
        Some(ExportError::InvalidJson(problem)) if lines(text).any(envelope::is_envelope_line) => {
            ExportError::InvalidJsonAmongEnvelopes(problem)
        }
        Some(ExportError::InvalidJson(problem)) => ExportError::InvalidJsonAmongValues(problem),
        Some(other) => other,
    }
}
