//! Finds characters that look like YAML syntax, as pasted from web pages and word processors.

use std::ops::Range;

/// The name of a character, and its replacement.
fn describe(character: char) -> Option<(&'static str, &'static str)> {
    Some(match character {
        '\u{a0}' | '\u{202f}' => ("no-break space", "replace it with a regular space"),
        '\u{2000}'..='\u{200a}' | '\u{3000}' => ("Unicode space", "use a regular space"),
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => ("invisible character", "remove it"),
        '\u{2018}'..='\u{201f}' => ("typographic quote", "replace it with a straight quote"),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("typographic dash", "replace it with `-`"),
        '\u{ff1a}' => ("full-width colon", "replace it with `:`"),
        _ => return None,
    })
}

/// The position, name and fix of the first such character in a range.
pub(super) fn within(text: &str, range: Range<usize>) -> Option<(usize, String, &'static str)> {
    text.get(range.clone())?.char_indices().find_map(|(at, character)| {
        let (name, fix) = describe(character)?;
        Some((range.start + at, format!("{name} U+{:04X}", u32::from(character)), fix))
    })
}

/// The first one in the indentation or key of the line at `at` or of the line before it. The parser
/// often fails one line after the cause.
pub(super) fn before_value(text: &str, at: usize) -> Option<(usize, String, &'static str)> {
    let mut start = text.get(..at)?.rmatch_indices('\n').nth(1).map_or(0, |(at, _)| at + 1);
    for line in text[start..].split_inclusive('\n').take(2) {
        let end = [": ", "#"].into_iter().filter_map(|end| line.find(end)).min();
        if let Some(found) = within(text, start..start + end.unwrap_or(line.len())) {
            return Some(found);
        }
        start += line.len();
    }
    None
}
