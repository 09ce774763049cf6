//! Error recovery for the typed parser. An invalid entry is overwritten with spaces, so that the
//! next pass finds the next error and every byte keeps its offset.

use std::ops::Range;

use crate::suite::loading::source::{Entry, SourceFile};

/// Per file. Further errors are reported once the first ones are fixed.
const MAX_REMOVALS: usize = 25;
/// Bounds the time spent on a large file with many errors, which is unlikely to be hand-written.
const MAX_REPARSED_BYTES: usize = 2 * 1024 * 1024;

/// The text of a source, without the entries that had errors.
pub(super) struct Recovery<'a> {
    source: &'a SourceFile,
    text: String,
    removed: Vec<Range<usize>>,
    reparsed_bytes: usize,
}

impl<'a> Recovery<'a> {
    pub(super) fn new(source: &'a SourceFile) -> Self {
        let text = source.expanded_text().to_owned();
        Self { source, text, removed: Vec::new(), reparsed_bytes: 0 }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn is_removed(&self, offset: usize) -> bool {
        self.removed.iter().any(|removed| removed.contains(&offset))
    }

    /// The latest removed range that contains an offset or ends at it.
    pub(super) fn removal_at(&self, offset: usize) -> Option<&Range<usize>> {
        self.removed.iter().rfind(|removed| removed.start <= offset && offset <= removed.end)
    }

    /// Whether a part of an entry, or of the document for `None`, was removed. A new error in it is
    /// then only a consequence of the removal.
    pub(super) fn has_removal_in(&self, entry: Option<Entry>) -> bool {
        let range = entry.map_or(0..self.text.len(), |entry| self.range_of(entry));
        self.removed.iter().any(|removed| removed.start >= range.start && removed.end <= range.end)
    }

    /// Returns `false` if a limit is reached or nothing is left of the entry.
    #[must_use]
    pub(super) fn remove(&mut self, entry: Entry) -> bool {
        let range = self.range_of(entry);
        self.reparsed_bytes += self.text.len();
        if self.removed.len() >= MAX_REMOVALS || self.reparsed_bytes > MAX_REPARSED_BYTES {
            return false;
        }
        let Some(part) = self.text.get(range.clone()) else { return false };
        if part.trim().is_empty() {
            return false;
        }
        let spaces: String =
            part.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
        self.text.replace_range(range.clone(), &spaces);
        self.removed.push(range);
        true
    }

    fn range_of(&self, entry: Entry) -> Range<usize> {
        // Earlier removals must not change where an entry ends, so this reads the original.
        let text = self.source.expanded_text();
        match entry {
            Entry::Block { start } => start..block_entry_end(text, start),
            Entry::Flow { start } => start..flow_entry_end(text, start),
        }
    }
}

/// A block entry ends before the first line that is not indented further.
fn block_entry_end(text: &str, start: usize) -> usize {
    let line_start = text[..start].rfind('\n').map_or(0, |newline| newline + 1);
    let entry_indent = start - line_start;
    let starts_item = |text: &str| text.starts_with("- ") || text.starts_with("-\n");
    let is_item = starts_item(&text[start..]);
    let mut end = start;
    for (index, line) in text[start..].split_inclusive('\n').enumerate() {
        let content = line.trim_start_matches(' ');
        let indent = line.len() - content.len();
        let is_empty = content.trim().is_empty() || content.starts_with('#');
        // The items of a list may have the same indentation as its key.
        let is_child_item = !is_item && indent == entry_indent && starts_item(content);
        if index > 0 && !is_empty && indent <= entry_indent && !is_child_item {
            break;
        }
        end += line.len();
    }
    end
}

/// A flow entry ends after its comma, or before the closing bracket.
fn flow_entry_end(text: &str, start: usize) -> usize {
    let mut depth = 0_usize;
    let mut quote = None;
    let mut previous = ' ';
    for (offset, c) in text[start..].char_indices() {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (Some(_), _) => {}
            // Inside an unquoted word, a quote is an ordinary character.
            (None, '"' | '\'') if " ,:[{\n".contains(previous) => quote = Some(c),
            (None, '[' | '{') => depth += 1,
            (None, ']' | '}') if depth == 0 => return start + offset,
            (None, ']' | '}') => depth -= 1,
            (None, ',') if depth == 0 => return start + offset + 1,
            _ => {}
        }
        previous = c;
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::suite::loading::parse::deserialize_source;

    fn without(text: &str, key: &str) -> String {
        let source = SourceFile::new("f".into(), "f".into(), text.into()).unwrap();
        let mut recovery = Recovery::new(&source);
        let enclosing = source.enclosing(text.find(key).unwrap());
        assert!(recovery.remove(enclosing.entry.unwrap()));
        assert_eq!(recovery.text().len(), text.len());
        recovery.text().to_owned()
    }

    #[test]
    fn removing_a_block_entry_keeps_the_others() {
        let text =
            "a: 1\nb:\n  - c: 2\n    d: |\n      text\n\n    e: 3\n  - f: 4\ng:\n-\n  5\nh: 6\n";
        let one_line = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(one_line(&without(text, "d:")), "a: 1 b: - c: 2 e: 3 - f: 4 g: - 5 h: 6");
        assert_eq!(one_line(&without(text, "b:")), "a: 1 g: - 5 h: 6");
        assert_eq!(one_line(&without(text, "g:")), "a: 1 b: - c: 2 d: | text e: 3 - f: 4 h: 6");
        assert_eq!(one_line(&without(text, "h:")), "a: 1 b: - c: 2 d: | text e: 3 - f: 4 g: - 5");
    }

    #[test]
    fn flow_entry_ends_at_its_comma_or_at_the_bracket() {
        let text = "a: {b: [1, 2], c: \"x, }\", d: it's, e: 'ü', f: 7}\n";
        assert_eq!(without(text, "b:").replace(' ', ""), "a:{c:\"x,}\",d:it's,e:'ü',f:7}\n");
        assert_eq!(without(text, "c:").replace(' ', ""), "a:{b:[1,2],d:it's,e:'ü',f:7}\n");
        assert_eq!(without(text, "d:").replace(' ', ""), "a:{b:[1,2],c:\"x,}\",e:'ü',f:7}\n");
        assert_eq!(without(text, "f:").replace(' ', ""), "a:{b:[1,2],c:\"x,}\",d:it's,e:'ü',}\n");
    }

    #[test]
    fn removal_affects_its_ancestors_but_not_its_siblings() {
        let text = "a:\n  b: {c: 1, d: 2}\ne: 3\n";
        let source = SourceFile::new("f".into(), "f".into(), text.into()).unwrap();
        let mut recovery = Recovery::new(&source);
        let entry = |key: &str| source.enclosing(text.find(key).unwrap()).entry;
        assert!(!recovery.has_removal_in(entry("a")));
        assert!(recovery.remove(entry("c").unwrap()));
        assert!(!recovery.remove(entry("c").unwrap()), "the entry is already removed");
        assert!(recovery.has_removal_in(entry("a")));
        assert!(recovery.has_removal_in(entry("b")));
        assert!(!recovery.has_removal_in(entry("d")));
        assert!(!recovery.has_removal_in(entry("e")));
        assert!(recovery.has_removal_in(None));
    }

    fn count_problems(text: String) -> usize {
        let source = SourceFile::new("f".into(), "f".into(), text).unwrap();
        deserialize_source::<BTreeMap<String, String>>(&source).unwrap_err().len()
    }

    #[test]
    fn recovery_stops_at_its_limits() {
        let invalid = |count: usize| (0..count).map(|n| format!("k{n}: []\n")).collect::<String>();
        assert_eq!(count_problems(invalid(3)), 3);
        assert_eq!(count_problems(invalid(2 * MAX_REMOVALS)), MAX_REMOVALS + 1);
        let long = format!("long: {}\n", "a".repeat(MAX_REPARSED_BYTES / 4));
        assert_eq!(count_problems(long + &invalid(20)), 4);
    }
}
