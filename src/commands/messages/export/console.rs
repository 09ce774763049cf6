//! Reads the output of `kafka-console-consumer`. Its columns are separated by tabs: first those
//! with a label, such as `Offset:5`, then the headers, the key and the value. Nothing is quoted.

use serde::de::IgnoredAny;

use super::error::ExportError;
use super::{Content, Format, Message, lines};

const NULL: &str = "null";
const NO_HEADERS: &str = "NO_HEADERS";
const LABELS: [&str; 6] =
    ["CreateTime", "LogAppendTime", "Partition", "Offset", "Delivery", "Epoch"];

fn is_labelled(column: &str) -> bool {
    let Some((label, value)) = column.split_once(':') else { return column == "NO_TIMESTAMP" };
    LABELS.contains(&label) && (value == "NOT_PRESENT" || value.parse::<i64>().is_ok())
}

/// The number of labelled columns, and the rest of the line.
fn split_labels(line: &str) -> (usize, &str) {
    let mut count = 0;
    let mut rest = line;
    while let Some((column, tail)) = rest.split_once('\t')
        && is_labelled(column)
    {
        count += 1;
        rest = tail;
    }
    (count, rest)
}

/// The name and value of `name:value`.
fn split_header(text: &str) -> Option<(&str, &str)> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    text.split_once(':').filter(|(name, _)| !name.is_empty() && name.chars().all(is_name_char))
}

/// The format of a file without columns. The two differ only in the line `null`.
pub(super) fn detect_values(text: &str) -> Format {
    if lines(text).any(|line| line == NULL) { Format::Console } else { Format::Lines }
}

/// A tab can also be a part of a value, so unlabelled columns are recognised only before JSON.
pub(super) fn detect_columns(text: &str) -> Result<Format, ExportError> {
    let rows: Vec<Vec<&str>> =
        lines(text).map(|line| split_labels(line).1.splitn(4, '\t').collect()).collect();
    let is_json = |column: &&str| {
        let is_structured = *column == NULL || column.starts_with(['{', '[']);
        is_structured && serde_json::from_str::<IgnoredAny>(column).is_ok()
    };
    let width = rows.first().map_or(0, Vec::len);
    let is_regular = rows.iter().all(|row| row.len() == width);
    let has_json_values = rows.iter().all(|row| row.last().is_some_and(is_json));
    let may_have_headers =
        rows.iter().all(|row| row[0] == NO_HEADERS || split_header(row[0]).is_some());
    // A key such as `user:1` looks like a header.
    let has_headers = may_have_headers && rows.iter().any(|row| row[0] == NO_HEADERS);
    let format = match width {
        _ if !is_regular => None,
        1 => Some(Format::Console),
        _ if !has_json_values => None,
        2 if has_headers => Some(Format::ConsoleHeaders),
        2 if !may_have_headers => Some(Format::ConsoleKey),
        3 if may_have_headers => Some(Format::ConsoleHeadersKey),
        _ => None,
    };
    format.ok_or(ExportError::AmbiguousTabs)
}

pub(super) fn read(text: &str, format: Format) -> Result<Vec<Message>, ExportError> {
    let label_count = lines(text).next().map_or(0, |line| split_labels(line).0);
    let mut messages = Vec::new();
    for (index, line) in lines(text).enumerate() {
        let (labels, columns) = split_labels(line);
        let message = read_columns(columns, format).filter(|_| labels == label_count);
        messages.push(message.ok_or(ExportError::UnexpectedColumns { number: index + 1 })?);
    }
    Ok(messages)
}

fn read_columns(mut rest: &str, format: Format) -> Option<Message> {
    let mut message = Message::default();
    if matches!(format, Format::ConsoleHeaders | Format::ConsoleHeadersKey) {
        let (headers, tail) = rest.split_once('\t')?;
        message.headers = read_headers(headers)?;
        rest = tail;
    }
    if matches!(format, Format::ConsoleKey | Format::ConsoleHeadersKey) {
        let (key, tail) = rest.split_once('\t')?;
        message.key = content(key);
        rest = tail;
    }
    message.value = content(rest);
    Some(message)
}

/// Commas separate the headers. One that no `name:` follows belongs to the previous value.
fn read_headers(column: &str) -> Option<Vec<(String, Content)>> {
    if column == NO_HEADERS {
        return Some(Vec::new());
    }
    let mut headers: Vec<(&str, String)> = Vec::new();
    for part in column.split(',') {
        if let Some((name, value)) = split_header(part) {
            headers.push((name, value.to_owned()));
        } else {
            let (_, value) = headers.last_mut()?;
            value.push(',');
            value.push_str(part);
        }
    }
    Some(headers.into_iter().map(|(name, value)| (name.to_owned(), content(&value))).collect())
}

pub(super) fn content(column: &str) -> Content {
    if column == NULL { Content::Null } else { Content::Text(column.to_owned()) }
}
