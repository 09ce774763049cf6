//! Prints the entries of the manual's catalogue: faulty and fixed code for each cause and risk.

use crate::checks::service::risks::Risk;
use crate::suite::loading::notation::is_same_keyword;

const CATALOGUE: &str = include_str!("../../../docs/results/catalogue.md");
const CODE_FENCE: &str = "```";

struct Entry {
    name: &'static str,
    /// The first paragraph, which is the sentence in a report.
    headline: &'static str,
    details: &'static str,
}

pub(super) fn cause_names() -> Vec<&'static str> {
    causes().map(|entry| entry.name).collect()
}

pub(super) fn explain_cause(name: &str) -> Option<String> {
    let entry = causes().find(|entry| is_same_keyword(entry.name, name))?;
    let headline = format_paragraphs(entry.headline);
    Some(format!("{}  (likely cause)\n{headline}{}", entry.name, format_details(entry.details)))
}

/// The entry of a risk, without its headline.
pub(super) fn risk_details(risk: Risk) -> String {
    let entry = entries().find(|entry| is_same_keyword(entry.name, risk.name()));
    entry.map(|entry| format_details(entry.details)).unwrap_or_default()
}

fn causes() -> impl Iterator<Item = Entry> {
    let is_risk = |name: &str| Risk::ALL.iter().any(|risk| is_same_keyword(risk.name(), name));
    entries().filter(move |entry| !is_risk(entry.name))
}

/// An entry starts at a third-level heading, and ends at the next heading.
fn entries() -> impl Iterator<Item = Entry> {
    CATALOGUE.split("\n### ").skip(1).filter_map(|section| {
        let section = section.split_once("\n## ").map_or(section, |(own, _)| own);
        let (name, body) = section.split_once("\n\n")?;
        let (headline, details) = body.split_once("\n\n")?;
        Some(Entry { name, headline, details })
    })
}

/// The rows of the page's table of helpers: a call such as `ack(event)`, and its meaning.
fn helpers() -> impl Iterator<Item = (&'static str, &'static str)> {
    CATALOGUE.lines().filter_map(|line| {
        let cells = line.strip_prefix("| `")?.strip_suffix(" |")?;
        cells.split_once("` | ")
    })
}

/// Turns Markdown into indented text, and adds the meaning of each helper that its code calls.
fn format_details(markdown: &str) -> String {
    let mut text = String::new();
    let mut code_words: Vec<&str> = Vec::new();
    for (index, part) in markdown.split(CODE_FENCE).enumerate() {
        if index.is_multiple_of(2) {
            text += &format_paragraphs(part);
            continue;
        }
        // The first line names the language.
        for line in part.lines().skip(1) {
            text += &format!("    {line}\n");
            let code = line.split_once('#').map_or(line, |(code, _)| code);
            code_words.extend(code.split(|c: char| !c.is_alphanumeric() && c != '_'));
        }
    }
    for (call, meaning) in helpers() {
        if call.split_once('(').is_some_and(|(function, _)| code_words.contains(&function)) {
            text += &format!("  `{call}`: {meaning}.\n");
        }
    }
    text
}

/// One line for each paragraph, because a blank line separates the meanings of a name.
fn format_paragraphs(markdown: &str) -> String {
    let mut text = String::new();
    for paragraph in markdown.split("\n\n").map(str::trim).filter(|part| !part.is_empty()) {
        text += &format!("  {}\n", paragraph.replace('\n', " "));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::diagnosis::CauseKind;

    fn has_both_examples(text: &str) -> bool {
        text.contains("\n  Faulty:\n    ") && text.contains("\n  Fixed:\n    ")
    }

    #[test]
    fn the_entries_are_those_of_every_cause_and_risk() {
        let schema = schemars::schema_for!(CauseKind).to_value();
        let values = schema["enum"].as_array().expect("the names of the causes");
        let mut causes: Vec<&str> = values.iter().filter_map(|name| name.as_str()).collect();
        let mut listed = cause_names();
        causes.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, causes);
        for name in causes {
            assert!(has_both_examples(&explain_cause(name).expect(name)), "{name}");
        }
        for risk in Risk::ALL {
            assert!(has_both_examples(&risk_details(risk)), "{risk:?}");
        }
    }

    #[test]
    fn an_entry_has_only_its_own_text_and_helpers() {
        // It is the last one before a second-level heading.
        let text = explain_cause("Response-Before-Work").expect("an entry");
        assert!(text.starts_with("response_before_work  (likely cause)\n  The API "), "{text}");
        assert!(text.contains("\n    def post_order(order):\n        save(order)"), "{text}");
        assert!(text.contains("\n  `save(event)`: "), "{text}");
        for foreign in [CODE_FENCE, "##", "\n\n", "`claim(event)`"] {
            assert!(!text.contains(foreign), "{text}");
        }
    }
}
