//! Describes the text behind labels such as `<sample 7: email>`, so that the few rules that read
//! the text of a value decide as they would with the original.

use std::collections::BTreeMap;

use crate::evidence::event::table::{TextShape, TextShapes};
use crate::evidence::secrets::digest;

/// Keeps two different texts apart.
const PSEUDONYM_CHARS: usize = 8;

/// `originals` has the values of one table by their shown form. Numbers above `event_count` cannot
/// count events, so a value with one keeps none.
pub(super) fn describe(originals: &BTreeMap<&str, &str>, event_count: usize) -> TextShapes {
    let mut words = originals.clone();
    words.retain(|_, original| TextShape::is_word(original));
    let mut shapes = BTreeMap::new();
    for (&shown, &original) in originals {
        let is_word = TextShape::is_word(original);
        let parts = words
            .iter()
            .filter(|(other, word)| is_word && **other != shown && original.contains(**word));
        let shape = TextShape {
            is_word,
            parts: parts.map(|(other, _)| (*other).to_owned()).collect(),
            numbered: with_only_numbers(original, event_count),
        };
        shapes.insert(shown.to_owned(), shape);
    }
    TextShapes(shapes)
}

/// Turns `batch-3` into text such as `kagbmcha3`.
fn with_only_numbers(value: &str, largest: usize) -> Option<String> {
    let mut numbered = String::new();
    for run in value.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        let text = String::from_utf8_lossy(run);
        if !run[0].is_ascii_digit() {
            numbered.extend(digest("", &text).bytes().skip(1).take(PSEUDONYM_CHARS).map(to_letter));
        } else if text.parse::<usize>().is_ok_and(|number| number <= largest) {
            numbered.push_str(&text);
        } else {
            return None;
        }
    }
    numbered.contains(|c: char| c.is_ascii_digit()).then_some(numbered)
}

fn to_letter(hex_digit: u8) -> char {
    char::from(if hex_digit.is_ascii_digit() { hex_digit - b'0' + b'g' } else { hex_digit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shape_has_the_words_within_a_word_and_only_small_numbers() {
        let originals =
            [("<a>", "paid"), ("<b>", "unpaid"), ("<c>", "batch-3"), ("<d>", "3 Main St 10115")];
        let TextShapes(shapes) = describe(&originals.into(), 200);
        assert!(shapes["<a>"].is_word && shapes["<a>"].parts.is_empty());
        assert_eq!(Vec::from_iter(&shapes["<b>"].parts), ["<a>"]);
        let numbered = shapes["<c>"].numbered.as_deref().expect("it can count events");
        assert_eq!(numbered.trim_start_matches(char::is_alphabetic), "3");
        assert_eq!(shapes["<d>"], TextShape::default());
    }
}
