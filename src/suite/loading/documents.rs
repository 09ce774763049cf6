//! Splits a file into YAML documents, and recognises the documents of other tools.

use super::load::KINDS;
use crate::suite::problem::near;

/// Maximum sum of the line numbers at which the documents of a file start.
pub(super) const MAX_PADDING: usize = 1_000_000;
/// Keys that identify an ackproof document at any depth.
const OWN_KEYS: [&str; 4] = ["scenarios", "faults", "caught_by", "client_paths"];
/// Keys that identify one at the top level.
const OWN_TOP_KEYS: [&str; 5] = ["property", "sets", "clients", "fragments", "deviations"];

/// The non-empty documents, without markers and directives, or `None` if there are too many. Each
/// is padded with empty lines, so that its lines and columns are those of the file.
pub(super) fn split(text: &str) -> Option<Vec<String>> {
    let mut documents = Vec::new();
    let (mut body, mut first, mut has_content) = (String::new(), 0, false);
    for (number, line) in text.split_inclusive('\n').enumerate() {
        let rest = after_marker(line);
        if rest.is_some() {
            if has_content {
                documents.push((first, body));
            }
            (body, first, has_content) = (String::from("   "), number, false);
        }
        let is_directive = !has_content && (line.starts_with("%YAML") || line.starts_with("%TAG"));
        let line = if is_directive { "\n" } else { rest.unwrap_or(line) };
        has_content |= is_content(line);
        body.push_str(line);
    }
    if has_content {
        documents.push((first, body));
    }
    if documents.is_empty() {
        return Some(vec![text.to_owned()]);
    }
    let padding: usize = documents.iter().map(|(first, _)| first).sum();
    let padded = documents.iter().map(|(first, body)| "\n".repeat(*first) + body.as_str());
    (padding <= MAX_PADDING).then(|| padded.collect())
}

/// The only document of a file. If there are several, the whole text, which the parser rejects.
pub(super) fn single(text: String) -> String {
    split(&text).filter(|all| all.len() == 1).and_then(|mut all| all.pop()).unwrap_or(text)
}

/// YAML forbids a marker at the start of a line in any scalar, so no parser is needed.
fn after_marker(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---").or_else(|| line.strip_prefix("..."))?;
    (rest.is_empty() || rest.starts_with([' ', '\t', '\r', '\n'])).then_some(rest)
}

fn is_content(line: &str) -> bool {
    line.split('\r').map(str::trim).any(|part| !part.is_empty() && !part.starts_with('#'))
}

/// Whether a document has keys, but none of ackproof's. It is not parsed, because a template of
/// another tool need not be valid YAML, and a suite with a syntax error must not be skipped.
pub(super) fn is_foreign(text: &str) -> bool {
    let word = |text: &str| text.trim_matches(|c: char| !c.is_alphanumeric()).to_lowercase();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let lines = || text.split(['\n', '\r']).filter(|line| is_content(line) && line.contains(':'));
    let Some(top) = lines().map(indent).min() else { return false };
    let (mut has_own_key, mut is_kubernetes) = (false, false);
    for line in lines() {
        let is_top = indent(line) == top;
        for (key, value) in line.split([',', '{', '#']).filter_map(|part| part.split_once(':')) {
            let key = word(key);
            if is_top && key == "kind" && near(&word(value), KINDS.iter().copied()).is_some() {
                return false;
            }
            is_kubernetes |= is_top && key == "apiversion";
            has_own_key |= OWN_KEYS.contains(&key.as_str());
            has_own_key |= is_top && OWN_TOP_KEYS.contains(&key.as_str());
        }
    }
    is_kubernetes || !has_own_key
}
