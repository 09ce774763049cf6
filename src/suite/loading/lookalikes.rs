//! Finds text that looks like YAML syntax: placeholders, and characters that were pasted from web
//! pages and word processors.

use std::ops::Range;

use crate::suite::definition::program_placeholders;

/// The name of a character, and how to fix it.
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

/// The offset, name and fix of a look-alike character.
type Lookalike = (usize, String, &'static str);

pub(super) fn find_in(text: &str, range: Range<usize>) -> Option<Lookalike> {
    text.get(range.clone())?.char_indices().find_map(|(offset, character)| {
        let (name, fix) = describe(character)?;
        Some((range.start + offset, format!("{name} U+{:04X}", u32::from(character)), fix))
    })
}

/// Searches the indentation and key of the line at `offset` and of the line before it. The parser
/// often fails one line after the cause.
pub(super) fn find_before_value(text: &str, offset: usize) -> Option<Lookalike> {
    let line_break = text.get(..offset)?.rmatch_indices('\n').nth(1);
    let mut start = line_break.map_or(0, |(newline, _)| newline + 1);
    for line in text[start..].split_inclusive('\n').take(2) {
        let key_end = [": ", "#"].into_iter().filter_map(|marker| line.find(marker)).min();
        if let Some(lookalike) = find_in(text, start..start + key_end.unwrap_or(line.len())) {
            return Some(lookalike);
        }
        start += line.len();
    }
    None
}

/// Whether a placeholder such as `{topic}` ends just before `offset`. YAML takes it for a mapping.
pub(super) fn follows_placeholder(text: &str, offset: usize) -> bool {
    let before = text.get(..offset).unwrap_or_default().trim_end_matches(' ');
    let braced = before.strip_suffix('}').and_then(|rest| rest.rsplit_once('{'));
    braced.is_some_and(|(_, name)| program_placeholders::is_name(name))
}
