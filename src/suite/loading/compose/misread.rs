//! What YAML takes and people read as something else: tags, numbers in other notations, two merges.
//! The outline of a file comes in; a problem for each such place comes out.
//! It must never depend on what a key wants: the same text is read alike wherever it stands.

use std::ops::Range;

use granit_parser::ScalarStyle;

use super::Draft;
use super::outline::{Content, Node};
use crate::suite::loading::notation;
use crate::suite::problem::{MOST_PROBLEMS, Problem};
use crate::suite::rule::Rule;

impl Draft {
    /// A problem for each place that people would read otherwise than this program does.
    pub(in crate::suite) fn misread(&self) -> Vec<Problem> {
        let mut places = Vec::new();
        for node in &self.outline.tagged {
            let range = tag(&self.origin.text, node);
            let word = self.origin.text.get(range.clone()).unwrap_or_default();
            places.push((Rule::Tag, range, format!("unsupported YAML tag `{word}`"), None));
        }
        collect(&self.outline.root, &mut places);
        let problem = |(rule, range, message, help): Place| {
            self.origin.problem(rule, &range, message, help.map(str::to_owned))
        };
        places.into_iter().take(MOST_PROBLEMS).map(problem).collect()
    }
}

type Place = (Rule, Range<usize>, String, Option<&'static str>);

fn collect(node: &Node, places: &mut Vec<Place>) {
    match &node.content {
        Content::Map(_, entries) => {
            let merges = entries.iter().filter(|(key, _)| is_merge(key));
            for (key, _) in merges.skip(1) {
                let help = Some("use a single merge key: `<<: [*one, *other]`");
                let message = "duplicate key `<<`".to_owned();
                places.push((Rule::DuplicateKey, key.range.clone(), message, help));
            }
            entries.iter().for_each(|(_, value)| collect(value, places));
        }
        Content::List(_, items) => items.iter().for_each(|item| collect(item, places)),
        Content::Scalar(text, ScalarStyle::Plain) if is_other_notation(text) => {
            let message = format!("ambiguous number `{text}`: YAML parsers read it differently");
            places.push((Rule::OtherNotation, node.range.clone(), message, None));
        }
        Content::Scalar(..) | Content::Alias => {}
    }
}

fn is_merge(key: &Node) -> bool {
    matches!(&key.content, Content::Scalar(text, ScalarStyle::Plain) if text == "<<")
}

/// Whether a text without quotes is a number in another notation: `0x10`, `1_0`, or `010`, which
/// is eight to some readers and ten to others.
pub(super) fn is_other_notation(text: &str) -> bool {
    if notation::ungrouped(text).is_some() {
        return false;
    }
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let of_radix = |radix: u32, rest: &str| {
        !rest.is_empty() && rest.chars().all(|c| c == '_' || c.is_digit(radix))
    };
    let prefixed = digits.split_at_checked(2).is_some_and(|(prefix, rest)| match prefix {
        "0x" | "0X" => of_radix(16, rest),
        "0o" | "0O" => of_radix(8, rest),
        "0b" | "0B" => of_radix(2, rest),
        _ => false,
    });
    let (whole, share) = digits.split_once('.').unwrap_or((digits, ""));
    let is_decimal = of_radix(10, whole) && (share.is_empty() || of_radix(10, share));
    let leads_with_zero = whole.len() > 1 && whole.starts_with('0') && !digits.contains('.');
    prefixed || is_decimal && !whole.starts_with('_') && (digits.contains('_') || leads_with_zero)
}

/// The tag of a node: the last word with its sign before the node begins.
fn tag(text: &str, node: &Range<usize>) -> Range<usize> {
    let ends = |c: char| c.is_whitespace() || matches!(c, '[' | ']' | '{' | '}' | ',');
    let before = text.get(..node.start).unwrap_or_default();
    let Some(sign) = before.rfind('!') else { return node.clone() };
    let start = before[..sign].rfind(ends).map_or(0, |at| at + 1);
    let length = text[sign..].find(ends).unwrap_or(text.len() - sign);
    start..sign + length
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn plain_numbers_texts_days_and_versions_are_read_alike() {
        for alike in
            ["0", "10", "-1", "0.5", "1.5", "2027-06-30", "4.1.2", "a_1", "1_a", "_", "0x", "", "é"]
        {
            assert!(!is_other_notation(alike), "{alike}");
        }
        let radix = ["0x6", "0XfF", "0o7", "0b1", "-0x1"];
        let decimal = ["1_0", "+1_0", "010", "1_0.5", "1.5_0"];
        for other in radix.into_iter().chain(decimal) {
            assert!(is_other_notation(other), "{other}");
        }
    }

    #[test]
    fn a_tag_is_shown_at_its_own_word() {
        let text = "a: !foo 1\nb: [!!str 2, ! x]\nc: !bar\n  d: e!\n";
        let shown = Draft::new("f", text).unwrap().misread();
        let places: Vec<_> = shown.iter().map(|p| (p.line, p.column, p.end)).collect();
        assert_eq!(places, [(1, 4, 8), (2, 5, 10), (2, 14, 15), (3, 4, 8)]);
    }
}
