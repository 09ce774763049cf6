//! Reads the keys and values of a Java properties file.

use std::str::Chars;

pub(crate) const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// One entry of a properties file. It does not implement `Debug`, because the value can be a
/// credential.
pub(crate) struct Entry {
    pub(crate) key: String,
    pub(crate) value: String,
    /// Unknown for YAML.
    pub(crate) line: Option<u64>,
    /// Whether `=` or `: ` follows the key, unlike in `host:9092` or a passphrase.
    pub(crate) has_clear_separator: bool,
    /// The blank lines and comments since the previous entry, without their indentation.
    pub(crate) lines_above: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("invalid `\\u` escape in line {line}: write a backslash as two")]
pub(crate) struct InvalidEscape {
    pub(crate) line: u64,
}

/// Follows `java.util.Properties.load`, and trims values as Kafka's clients do.
pub(crate) fn parse(text: &str) -> Result<Vec<Entry>, InvalidEscape> {
    let text = text.replace("\r\n", "\n");
    let mut lines = text.split(['\n', '\r']).map(|line| line.trim_start_matches(BLANKS)).zip(1..);
    let mut entries = Vec::new();
    let mut skipped = Vec::new();
    while let Some((first, number)) = lines.next() {
        if first.is_empty() || first.starts_with(['#', '!']) {
            skipped.push(first.to_owned());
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
            unescape(key).zip(unescape(value)).ok_or(InvalidEscape { line: number })?;
        let value = value.trim().to_owned();
        let lines_above = std::mem::take(&mut skipped);
        entries.push(Entry { key, value, line, has_clear_separator, lines_above });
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
    // Two escapes can form one character.
    let mut units: Vec<u16> = Vec::new();
    while let Some(mut character) = characters.next() {
        if character == '\\' {
            let escaped = characters.next()?;
            if escaped == 'u' {
                units.push(read_code_unit(&mut characters)?);
                continue;
            }
            character = unescaped(escaped);
        }
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

/// The meaning of a character after a backslash.
pub(crate) fn unescaped(character: char) -> char {
    match character {
        't' => '\t',
        'n' => '\n',
        'r' => '\r',
        'f' => '\u{c}',
        other => other,
    }
}

fn read_code_unit(characters: &mut Chars<'_>) -> Option<u16> {
    let mut code = 0_u32;
    for _ in 0..4 {
        code = code * 16 + characters.next()?.to_digit(16)?;
    }
    u16::try_from(code).ok()
}
