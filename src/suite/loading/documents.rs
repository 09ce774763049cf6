//! Splits a file into YAML documents, and recognises the documents of other tools.

use super::load::KINDS;
use crate::suite::loading::problem::closest_match;

/// Maximum sum of the line numbers at which the documents of a file start.
pub(super) const MAX_PADDING: usize = 1_000_000;
/// Keys that identify an ackproof document at any depth.
const ACKPROOF_KEYS: [&str; 4] = ["scenarios", "faults", "caught_by", "client_paths"];
/// Keys that identify one at the top level.
const TOP_LEVEL_KEYS: [&str; 5] = ["property", "sets", "clients", "fragments", "deviations"];

/// The non-empty documents, without markers and directives, or `None` if there are too many. Each
/// is padded with empty lines, so that its lines and columns are those of the file.
pub(super) fn split(text: &str) -> Option<Vec<String>> {
    let mut documents = Vec::new();
    let mut body = String::new();
    let mut first_line = 0;
    let mut has_content = false;
    for (index, line) in text.split_inclusive('\n').enumerate() {
        let rest = after_marker(line);
        if rest.is_some() {
            if has_content {
                documents.push((first_line, body));
            }
            // Spaces replace the marker, so that the columns stay the same.
            body = String::from("   ");
            first_line = index;
            has_content = false;
        }
        let is_directive = !has_content && (line.starts_with("%YAML") || line.starts_with("%TAG"));
        let line = if is_directive { "\n" } else { rest.unwrap_or(line) };
        has_content |= is_content(line);
        body.push_str(line);
    }
    if has_content {
        documents.push((first_line, body));
    }
    if documents.is_empty() {
        return Some(vec![text.to_owned()]);
    }
    let padding: usize = documents.iter().map(|(first_line, _)| first_line).sum();
    let padded =
        documents.iter().map(|(first_line, body)| "\n".repeat(*first_line) + body.as_str());
    (padding <= MAX_PADDING).then(|| padded.collect())
}

/// The only document of a file. If there are several, the whole text, which the parser rejects.
pub(super) fn only_document(text: String) -> String {
    match split(&text) {
        Some(mut documents) if documents.len() == 1 => documents.remove(0),
        _ => text,
    }
}

/// The text after a `---` or `...` marker. No scalar may contain one, so no parser is needed.
fn after_marker(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---").or_else(|| line.strip_prefix("..."))?;
    (rest.is_empty() || rest.starts_with([' ', '\t', '\r', '\n'])).then_some(rest)
}

fn is_content(line: &str) -> bool {
    line.split('\r').map(str::trim).any(|part| !part.is_empty() && !part.starts_with('#'))
}

/// Whether a text has nothing but comments, blank lines and document markers.
pub(super) fn is_empty(text: &str) -> bool {
    !text.lines().any(|line| is_content(after_marker(line).unwrap_or(line)))
}

/// Whether a document has keys, but none of ackproof's. It is not parsed, because a template of
/// another tool need not be valid YAML, and a suite with a syntax error must not be skipped.
pub(super) fn is_foreign(text: &str) -> bool {
    let normalize = |text: &str| text.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let lines = || text.split(['\n', '\r']).filter(|line| is_content(line) && line.contains(':'));
    let Some(top_indent) = lines().map(indent).min() else { return false };
    let mut has_ackproof_key = false;
    let mut is_kubernetes = false;
    for line in lines() {
        let is_top = indent(line) == top_indent;
        for (key, value) in line.split([',', '{', '#']).filter_map(|part| part.split_once(':')) {
            let key = normalize(key);
            if is_top
                && key == "kind"
                && closest_match(&normalize(value), KINDS.iter().copied()).is_some()
            {
                return false;
            }
            is_kubernetes |= is_top && key == "apiversion";
            has_ackproof_key |= ACKPROOF_KEYS.contains(&key.as_str());
            has_ackproof_key |= is_top && TOP_LEVEL_KEYS.contains(&key.as_str());
        }
    }
    is_kubernetes || !has_ackproof_key
}
