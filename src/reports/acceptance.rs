//! Writes the entries of a deviations file that would accept the known failures of a run.

use super::text::escape_line_max;
use crate::checks::PinSubject;
use crate::defects::deviations::yaml_lines;
use crate::suite::definition::deviations::{AffectedVersions, DeviationSpec};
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
    let deviations = Vec::from_iter(entries.into_iter().map(to_deviation));
    let lines = std::iter::once(String::from("---")).chain(yaml_lines(&deviations));
    lines.map(|line| escape_line_max(&line, usize::MAX)).collect()
}

fn to_deviation(Acceptance { scenario, issue, expires }: &Acceptance) -> DeviationSpec {
    let server = match issue.of {
        PinSubject::Server(server) => Some(server),
        _ => None,
    };
    let client = issue.of.library().cloned();
    DeviationSpec {
        scenarios: vec![scenario.clone()],
        check: issue.check.clone(),
        versions_of: AffectedVersions { client, server, versions: issue.versions.to_string() },
        reason: issue.reason.clone(),
        url: issue.url.clone(),
        expires: Some(expires.to_string()),
        occurs: issue.occurs,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
