//! Redacts a line of YAML that an error quotes. The line may be malformed, so the end of a secret
//! is unknown, and the rest of the line is redacted with it.

use super::detect::{self, is_name_char, is_secret_name};
use super::{MASK, mask_ranges};

/// How far back the key of a multi-line value is searched. A PEM key is shorter.
const MAX_VALUE_LINES: usize = 200;

pub(crate) struct SourceLine<'a> {
    /// The part before the first secret.
    pub(crate) visible: &'a str,
    secret: &'a str,
}

impl<'a> SourceLine<'a> {
    /// `preceding` is the file's text before the line.
    pub(crate) fn new(preceding: &str, line: &'a str) -> Self {
        let indent = indent_of(line);
        let mut earlier = preceding.lines().rev().take(MAX_VALUE_LINES);
        let parent = earlier.find(|other| !other.trim().is_empty() && indent_of(other) < indent);
        let parent_entry = parent.and_then(|parent| parent.split_once(':'));
        let is_continuation = parent_entry.is_some_and(|(key, _)| is_secret_name(key));
        let start = if is_continuation { Some(indent) } else { secret_start(line) };
        let (visible, secret) = line.split_at(start.unwrap_or(line.len()));
        Self { visible, secret }
    }

    pub(crate) fn redacted(&self) -> String {
        let mask = if self.secret.is_empty() { "" } else { MASK };
        format!("{}{mask}", self.visible)
    }

    /// Redacts the parts of the secret that a message about this line repeats.
    pub(crate) fn redact_message(&self, message: &str) -> String {
        let words = self.secret.split(|c: char| c.is_whitespace() || ",:{}[]\"'".contains(c));
        let mut words = words.filter(|word| !word.is_empty());
        let mut parts = vec![self.secret.trim_end()];
        parts.extend(words.next());
        // Plain words further on are usually other keys or a comment.
        parts.extend(words.filter(|word| detect::is_distinctive(word)));
        parts.extend(self.secret.split(|c| !is_name_char(c)).find(|word| !word.is_empty()));
        let mut ranges = Vec::new();
        for part in parts.into_iter().filter(|part| part.contains(char::is_alphanumeric)) {
            ranges.extend(message.match_indices(part).map(|(start, _)| start..start + part.len()));
        }
        ranges.retain(|range| {
            !message[..range.start].ends_with(char::is_alphanumeric)
                && !message[range.end..].starts_with(char::is_alphanumeric)
        });
        mask_ranges(message, ranges).into_owned()
    }
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn secret_start(line: &str) -> Option<usize> {
    let mut starts = Vec::from_iter(detect::find(line).into_iter().map(|(_, range)| range.start));
    let mut name_start = 0;
    for (name_end, delimiter) in line.match_indices(|c| !is_name_char(c)) {
        let name = &line[name_start..name_end];
        let is_first = !line[..name_start].contains(char::is_alphanumeric);
        name_start = name_end + delimiter.len();
        if name.is_empty() {
            continue;
        }
        let rest = line[name_end..].trim_start_matches(['"', '\'']).trim_start();
        // The first word is a key even if its colon is missing.
        let Some(value) = rest.strip_prefix([':', '=']).or(is_first.then_some(rest)) else {
            continue;
        };
        let word = value.split(|c| !is_name_char(c)).find(|word| !word.is_empty());
        if detect::is_secret_setting(name, word.unwrap_or_default()) {
            starts.push(line.len() - value.trim_start().len());
        }
    }
    starts.into_iter().filter(|start| !is_reference(&line[*start..])).min()
}

fn is_reference(value: &str) -> bool {
    let unquoted = value.trim_start_matches(['"', '\'']);
    unquoted.starts_with("{env:") || (unquoted.starts_with("${") && !unquoted.contains(":-"))
}
