//! Writes the entries of a deviations file that would accept the known failures of a run.

use serde_json::json;

use super::text::escape_line_max;
use crate::checks::PinSubject;
use crate::verdict::notes::{Acceptance, CellNotes};

pub(super) const TITLE: &str = "Accepting known failures";
pub(super) const INSTRUCTION: &str = "To accept a known failure, append this to deviations.yaml. \
    If your command names suites or pins, name that file too.";

/// The lines of one YAML document, which starts with its marker so that it can be appended to a
/// file. Empty if no cell has a known failure.
pub(super) fn document<'a>(notes: impl IntoIterator<Item = &'a CellNotes>) -> Vec<String> {
    let mut entries: Vec<&Acceptance> = Vec::new();
    // The cells of a scenario share an entry, and entries must not overlap.
    for entry in notes.into_iter().flat_map(|cell| &cell.acceptances) {
        let is_same =
            |known: &&Acceptance| known.scenario == entry.scenario && known.issue == entry.issue;
        if !entries.iter().any(is_same) {
            entries.push(entry);
        }
    }
    if entries.is_empty() {
        return Vec::new();
    }
    let header = ["---", "kind: deviations", "deviations:"].map(String::from);
    let lines = header.into_iter().chain(entries.into_iter().flat_map(entry_lines));
    lines.map(|line| escape_line_max(&line, usize::MAX)).collect()
}

/// Text is written as JSON strings, which YAML reads unchanged.
fn entry_lines(Acceptance { scenario, issue, expires }: &Acceptance) -> [String; 7] {
    let kind = if matches!(issue.of, PinSubject::Server(_)) { "server" } else { "client" };
    let name = json!(issue.of.component_name());
    [
        format!("  - scenarios: [{}]", json!(scenario)),
        format!("    check: {}", issue.check),
        format!("    for: {{{kind}: {name}, versions: {}}}", json!(issue.versions)),
        format!("    reason: {}", json!(issue.reason)),
        format!("    url: {}", json!(issue.url)),
        format!("    expires: {expires}"),
        format!("    occurs: {}", issue.occurs),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite;

    #[test]
    fn the_document_is_a_valid_file_with_each_entry_once() {
        let reason = "it says \"no\": # never";
        let acceptance = |of: serde_json::Value| {
            let issue = json!({
                "check": "effects", "of": of, "versions": ">=4.1, <4.3", "reason": reason,
                "url": "https://issues.example.org/1#2", "occurs": "always",
            });
            Acceptance {
                scenario: String::from("findings/nack-in-batch"),
                issue: serde_json::from_value(issue).expect("an issue"),
                expires: jiff::civil::date(2027, 7, 8),
            }
        };
        let subjects = [json!({"client": "pulsar"}), json!({"server": "kafka"})];
        let acceptances = Vec::from(subjects.map(acceptance));
        let notes = CellNotes { acceptances, ..CellNotes::default() };
        let text = document([&notes, &notes]).join("\n");

        let loaded = suite::load_texts(&[("deviations.yaml", text.as_str())]);
        assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
        let entries = &loaded.deviations[0].file.deviations;
        assert_eq!(entries.len(), 2, "{text}");
        for (entry, accepted) in entries.iter().zip(&notes.acceptances) {
            assert_eq!(entry.versions_of.subject().as_ref(), Some(&accepted.issue.of));
            assert_eq!(entry.versions_of.versions, ">=4.1, <4.3");
            assert_eq!((&entry.reason, &entry.url), (&accepted.issue.reason, &accepted.issue.url));
            assert_eq!(entry.expires.as_deref(), Some("2027-07-08"));
        }
        assert!(document([&CellNotes::default()]).is_empty());
    }
}
