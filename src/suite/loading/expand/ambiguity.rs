//! Rejects valid YAML that is easy to misread: tags, numbers such as `010`, and repeated merge
//! keys. The rules ignore the type that a key expects, so a text means the same everywhere.

use std::ops::Range;

use granit_parser::ScalarStyle;

use super::RawDocument;
use super::outline::{Content, Node};
use crate::suite::loading::notation;
use crate::suite::loading::problem::{MAX_PROBLEMS, Problem};
use crate::suite::validation::rule::Rule;

/// The rule, range, message and help of a problem that is not rendered yet.
type Ambiguity = (Rule, Range<usize>, String, Option<&'static str>);

impl RawDocument {
    pub(in crate::suite) fn ambiguity_problems(&self) -> Vec<Problem> {
        let mut ambiguities = Vec::new();
        for node_range in &self.outline.tagged {
            let range = tag_range(&self.file.text, node_range);
            let tag = self.file.text.get(range.clone()).unwrap_or_default();
            ambiguities.push((Rule::Tag, range, format!("unsupported YAML tag `{tag}`"), None));
        }
        collect_ambiguities(&self.outline.root, &mut ambiguities);
        let to_problem = |(rule, range, message, help): Ambiguity| {
            self.file.problem(rule, &range, &message, help)
        };
        ambiguities.into_iter().take(MAX_PROBLEMS).map(to_problem).collect()
    }
}

fn collect_ambiguities(node: &Node, ambiguities: &mut Vec<Ambiguity>) {
    match &node.content {
        Content::Map(_, entries) => {
            for (key, _) in entries.iter().filter(|(key, _)| is_merge_key(key)).skip(1) {
                let message = "duplicate key `<<`".to_owned();
                let help = Some("use a single merge key: `<<: [*one, *other]`");
                ambiguities.push((Rule::DuplicateKey, key.range.clone(), message, help));
            }
            entries.iter().for_each(|(_, value)| collect_ambiguities(value, ambiguities));
        }
        Content::List(_, items) => {
            items.iter().for_each(|item| collect_ambiguities(item, ambiguities));
        }
        Content::Scalar(text, ScalarStyle::Plain { .. }) if is_ambiguous_number(text) => {
            let message = format!("ambiguous number `{text}`: YAML parsers read it differently");
            ambiguities.push((Rule::OtherNotation, node.range.clone(), message, None));
        }
        Content::Scalar(..) | Content::Alias => {}
    }
}

fn is_merge_key(key: &Node) -> bool {
    matches!(&key.content, Content::Scalar(text, ScalarStyle::Plain { .. }) if text == "<<")
}

/// Whether an unquoted text is a number such as `0x10`, `1_0` or `010`. The last is eight to some
/// parsers and ten to others. Groups of three digits, such as `1_000`, are allowed.
pub(super) fn is_ambiguous_number(text: &str) -> bool {
    if notation::without_digit_groups(text).is_some() {
        return false;
    }
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_in_radix = |radix: u32, part: &str| {
        !part.is_empty() && part.chars().all(|c| c == '_' || c.is_digit(radix))
    };
    let has_radix_prefix = digits.split_at_checked(2).is_some_and(|(prefix, rest)| match prefix {
        "0x" | "0X" => is_in_radix(16, rest),
        "0o" | "0O" => is_in_radix(8, rest),
        "0b" | "0B" => is_in_radix(2, rest),
        _ => false,
    });
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let is_decimal = is_in_radix(10, whole)
        && !whole.starts_with('_')
        && (fraction.is_empty() || is_in_radix(10, fraction));
    let has_leading_zero = whole.len() > 1 && whole.starts_with('0') && !digits.contains('.');
    has_radix_prefix || is_decimal && (digits.contains('_') || has_leading_zero)
}

/// The range of a node's tag, which is the last word with a `!` before the node.
fn tag_range(text: &str, node_range: &Range<usize>) -> Range<usize> {
    let is_delimiter = |c: char| c.is_whitespace() || matches!(c, '[' | ']' | '{' | '}' | ',');
    let before = text.get(..node_range.start).unwrap_or_default();
    let Some(exclamation_mark) = before.rfind('!') else { return node_range.clone() };
    let start = before[..exclamation_mark].rfind(is_delimiter).map_or(0, |delimiter| delimiter + 1);
    let length =
        text[exclamation_mark..].find(is_delimiter).unwrap_or(text.len() - exclamation_mark);
    start..exclamation_mark + length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_radix_prefixes_underscores_and_leading_zeros_are_ambiguous() {
        for text in
            ["0", "10", "-1", "0.5", "1.5", "2027-06-30", "4.1.2", "a_1", "1_a", "_", "0x", "", "é"]
        {
            assert!(!is_ambiguous_number(text), "{text}");
        }
        let radix = ["0x6", "0XfF", "0o7", "0b1", "-0x1"];
        let decimal = ["1_0", "+1_0", "010", "1_0.5", "1.5_0"];
        for text in radix.into_iter().chain(decimal) {
            assert!(is_ambiguous_number(text), "{text}");
        }
    }

    #[test]
    fn tag_problem_points_at_the_tag() {
        let text = "a: !foo 1\nb: [!!str 2, ! x]\nc: !bar\n  d: e!\n";
        let problems = RawDocument::parse("f", text).unwrap().ambiguity_problems();
        let positions: Vec<_> =
            problems.iter().map(|problem| (problem.line, problem.column, problem.end)).collect();
        assert_eq!(positions, [(1, 4, 8), (2, 5, 10), (2, 14, 15), (3, 4, 8)]);
    }
}
