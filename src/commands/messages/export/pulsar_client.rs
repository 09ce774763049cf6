//! Reads the output of `pulsar-client consume` and `pulsar-client read`. After a boundary line, a
//! message is `key:[KEY], properties:[NAME=VALUE, …], content:VALUE`. Nothing is quoted, newer
//! versions put times before the key, and the client's log is mixed in.

use serde::de::IgnoredAny;

use super::console::content;
use super::error::{Defect, ExportError};
use super::{Content, MAX_MESSAGES, Message};

const BOUNDARY: &str = "----- got message -----";
const LOG_LEVELS: [&str; 4] = ["DEBUG", "INFO", "WARN", "ERROR"];
/// The first offset in the output of `--hex`.
const HEX_DUMP_START: &str = "00000000 ";

pub(super) fn is_boundary(line: &str) -> bool {
    line.trim_end() == BOUNDARY
}

/// A time, perhaps a thread, and a level.
fn is_log(line: &str) -> bool {
    line.starts_with(|c: char| c.is_ascii_digit())
        && line.split_whitespace().take(4).any(|word| LOG_LEVELS.contains(&word))
}

pub(super) fn read(text: &str) -> Result<Vec<Message>, ExportError> {
    let lines: Vec<&str> = text.split_inclusive('\n').filter(|line| !is_log(line)).collect();
    let records = lines.split(|line| is_boundary(line)).skip(1).take(MAX_MESSAGES + 1);
    let mut messages = Vec::new();
    for (index, record) in records.enumerate() {
        let message = read_record(record.concat().trim_end_matches(['\r', '\n']));
        messages
            .push(message.map_err(|defect| ExportError::InMessage { number: index + 1, defect })?);
    }
    Ok(messages)
}

fn read_record(record: &str) -> Result<Message, Defect> {
    let (key, properties, value) = split_record(record).ok_or(Defect::IncompleteRecord)?;
    let is_json = serde_json::from_str::<IgnoredAny>(value).is_ok();
    if value.starts_with(HEX_DUMP_START) {
        return Err(Defect::HexDump);
    }
    // Only JSON shows where a value ends and the client's other output starts.
    if !is_json && value.contains('\n') {
        return Err(Defect::SeveralLines);
    }
    // A schema makes the client print a Java map, such as `{id=1}`.
    if !is_json && value.starts_with('{') {
        return Err(Defect::DecodedByPulsarClient);
    }
    let headers = read_properties(properties).ok_or(Defect::InvalidProperty)?;
    Ok(Message { key: content(key), headers, value: content(value), ..Message::default() })
}

/// The key, the properties and the value.
fn split_record(record: &str) -> Option<(&str, &str, &str)> {
    let (metadata, value) = record.split_once("], content:")?;
    let (_, rest) = metadata.split_once("key:[")?;
    let (key, properties) = rest.split_once("], properties:[")?;
    Some((key, properties, value))
}

/// A part without `=` belongs to the previous value.
fn read_properties(list: &str) -> Option<Vec<(String, Content)>> {
    let mut properties: Vec<(String, Content)> = Vec::new();
    if list.is_empty() {
        return Some(properties);
    }
    for part in list.split(", ") {
        if let Some((name, value)) = part.split_once('=') {
            properties.push((name.to_owned(), Content::Text(value.to_owned())));
        } else {
            let (_, value) = properties.last_mut()?;
            value.text_mut()?.extend([", ", part]);
        }
    }
    Some(properties)
}
