//! Reads the keys and values of a Java properties file, or of nested YAML.

use std::str::Chars;

use serde_json::Value;

use super::ConfigError;
use crate::evidence::secrets::is_secret_name;
use crate::suite::vary::parse_settings;

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// It does not implement `Debug`, because the value can be a credential.
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) value: String,
    /// Unknown for YAML.
    pub(super) line: Option<u64>,
    /// Whether `=` or `: ` follows the key, unlike in `host:9092` or a passphrase.
    pub(super) has_clear_separator: bool,
}

/// UTF-8, or what a byte order mark says. Otherwise Latin-1, in which Java writes properties.
pub(super) fn decode(bytes: &[u8]) -> String {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    if has_errors {
        encoding_rs::WINDOWS_1252.decode(bytes).0.into_owned()
    } else {
        text.into_owned()
    }
}

/// Follows `java.util.Properties.load`, and trims values as Kafka's clients do.
pub(super) fn properties(text: &str) -> Result<Vec<Entry>, ConfigError> {
    let text = text.replace("\r\n", "\n");
    let mut lines = text.split(['\n', '\r']).map(|line| line.trim_start_matches(BLANKS)).zip(1..);
    let mut entries = Vec::new();
    while let Some((first, number)) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut joined = first.to_owned();
        let mut last = first;
        while is_continued(last) {
            joined.pop();
            last = lines.next().map_or("", |(next, _)| next);
            joined.push_str(last);
        }
        let line = Some(number);
        let (key, value) = split_entry(&joined);
        let after_key = joined[key.len()..].trim_start_matches(BLANKS);
        let has_clear_separator = after_key.starts_with('=') || after_key.starts_with(": ");
        let (key, value) =
            unescape(key).zip(unescape(value)).ok_or(ConfigError::Syntax { line })?;
        entries.push(Entry { key, value: value.trim().to_owned(), line, has_clear_separator });
    }
    Ok(entries)
}

fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

fn split_entry(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let key_end = line.find(|character: char| {
        let is_separator = matches!(character, '=' | ':') || BLANKS.contains(&character);
        let ends_key = is_separator && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        ends_key
    });
    let (key, rest) = line.split_at(key_end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANKS);
    (key, rest.strip_prefix(['=', ':']).unwrap_or(rest))
}

fn unescape(text: &str) -> Option<String> {
    let mut characters = text.chars();
    let mut plain = String::new();
    while let Some(character) = characters.next() {
        plain.push(if character == '\\' { read_escape(&mut characters)? } else { character });
    }
    Some(plain)
}

fn read_escape(characters: &mut Chars<'_>) -> Option<char> {
    Some(match characters.next()? {
        't' => '\t',
        'n' => '\n',
        'r' => '\r',
        'f' => '\u{c}',
        'u' => {
            let mut code = 0;
            for _ in 0..4 {
                code = code * 16 + characters.next()?.to_digit(16)?;
            }
            // Surrogates occur only in names and passwords, which are left out.
            char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER)
        }
        other => other,
    })
}

/// Nested keys are joined with dots, and the items of a list with commas.
pub(super) fn yaml(text: &str) -> Result<Vec<Entry>, ConfigError> {
    let document = parse_settings(text).map_err(|line| {
        if has_several_documents(text) {
            ConfigError::SeveralDocuments
        } else {
            ConfigError::Syntax { line }
        }
    })?;
    let mut entries = Vec::new();
    match document {
        Value::Null => {}
        Value::Object(_) => flatten(&[], &document, &mut entries),
        _ => return Err(ConfigError::Syntax { line: None }),
    }
    Ok(entries)
}

fn has_several_documents(text: &str) -> bool {
    let mut content = text.lines().filter(|line| {
        let line = line.trim_start();
        !line.is_empty() && !line.starts_with(['#', '%'])
    });
    // The first document can start with the marker too.
    content.next();
    content.any(|line| line.split(BLANKS).next() == Some("---"))
}

fn flatten(path: &[&str], value: &Value, entries: &mut Vec<Entry>) {
    match value {
        Value::Null => {}
        // A credential that contains `: ` parses as a mapping.
        Value::Object(fields) if !is_secret_name(&path.join(".")) => {
            for (key, field) in fields {
                flatten(&[path, &[key.as_str()]].concat(), field, entries);
            }
        }
        _ => entries.push(Entry {
            key: path.join("."),
            value: to_text(value),
            line: None,
            has_clear_separator: true,
        }),
    }
}

fn to_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Array(items) => items.iter().map(to_text).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}
