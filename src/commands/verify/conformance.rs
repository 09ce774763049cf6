//! Compares a stored `conformance.yaml` and its page with those that the evidence yields now.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use super::VERSION;
use crate::commands::report::{conformance_file, conformance_page};
use crate::commands::stderr;
use crate::reports::checksum;
use crate::reports::conformance::durability::Survival;
use crate::reports::conformance::file::FORMER_DURABILITY;
use crate::reports::conformance::standings::Standing;
use crate::reports::conformance::{CONFORMANCE_FILE, Conformance, LevelCounts, LevelResult};
use crate::saved::digests::{ListedCells, cells_of_conformance, cells_of_report, outcomes_digest};
use crate::saved::limit::SizeLimit;
use crate::saved::verify::rejudge::{Differences, RejudgedRun};
use crate::saved::verify::{fields, pages};

/// The sections that say what was tested. Rules decide all others.
const IDENTITIES: [&str; 5] = ["version", "run", "versions", "contract", "evidence"];

/// The sections that the format has gained, each with the first revision that has it.
const LATER_SECTIONS: [(&str, u32); 2] = [("coverage", 2), ("standings", 7)];

pub(crate) fn check(stored: &Conformance, rejudged: &RejudgedRun) -> Differences {
    let run = &rejudged.run;
    let mut current = conformance_file(run, &run.report, stored.implementation.clone());
    // A later release knows other defects, which must not make a report look edited.
    let mut unlisted = std::mem::replace(&mut current.known_defects, stored.known_defects.clone());
    unlisted.retain(|defect| stored.known_defects.iter().all(|listed| listed.id != defect.id));
    if !unlisted.is_empty() {
        let ids = Vec::from_iter(unlisted.into_iter().map(|defect| defect.id)).join(", ");
        stderr::message(&format!("the report does not list these known defects: {ids}"));
    }
    if stored.version == 1 && rejudged.is_older_revision() {
        limit_to_version_1(&mut current, stored);
    }
    let edits = fields::differences(&stored.to_json(), &current.to_json());
    if edits.is_empty() || !rejudged.is_older_revision() {
        return Differences { edits, results: Vec::new() };
    }
    let mut differences = compare_older_sections(stored, &current, run.oldest_revision());
    differences.edits.extend(wrong_totals(stored));
    let stored_cells = cells_of_conformance(stored);
    let current_cells = cells_of_report(&run.report);
    if stored_cells == current_cells {
        if differences.is_empty() && rejudged.has_current_wording() {
            differences.results = edits;
        }
        return differences;
    }
    let current_lists: BTreeMap<&str, &str> = current_cells.iter().copied().collect();
    if !have_same_ids(&stored_cells, &current_cells) {
        differences.edits.push("levels: these are not the cells of the run".to_owned());
    } else if let Some(recorded) = &run.digests
        && recorded.outcomes_sha256 != outcomes_digest(&stored_cells)
    {
        differences.edits.push("levels: these are not the outcomes of the run".to_owned());
    }
    let changed_cells = stored_cells.difference(&current_cells).filter_map(|(id, list)| {
        Some(format!("cells[{id}]: was {list}, is now {}", current_lists.get(*id)?))
    });
    // The other results follow from the cells.
    differences.results = changed_cells.collect();
    differences
}

/// Leaves out the results that version 1 did not have. It said "untested" of durability, where
/// version 2 has no step that was run.
fn limit_to_version_1(current: &mut Conformance, stored: &Conformance) {
    current.version = 1;
    current.levels.values_mut().for_each(|level| level.known.clear());
    let steps = std::mem::take(&mut current.durability);
    let is_untested = steps.values().all(|step| step.result == Survival::NotRun);
    let stated = stored.standings.as_ref().and_then(|one| one.features.get(FORMER_DURABILITY));
    if let Some(standings) = &mut current.standings
        && is_untested
        && stated == Some(&Standing::Untested)
    {
        standings.features.insert(FORMER_DURABILITY.to_owned(), Standing::Untested);
    }
}

/// Describes how the page at `path` was edited. A missing page claims nothing. `file` is its
/// document, if that has verified.
pub(super) fn check_page(
    path: &Path,
    file: Option<&Conformance>,
    rejudged: &RejudgedRun,
) -> Option<String> {
    path.symlink_metadata().ok()?;
    let text = match SizeLimit::EVIDENCE.read_text(path) {
        Ok(text) => text,
        Err(error) => return Some(error.to_string()),
    };
    let run = &rejudged.run.report.run;
    if let Some(problem) = pages::checksum_problem(&text, &run.root_hash, rejudged.run.revision) {
        return Some(problem.to_owned());
    }
    // Anyone can recompute a checksum, but only the release of the run can render its page again.
    let page = conformance_page(file?, &rejudged.run);
    let is_intact = if run.ackproof == VERSION && !rejudged.is_older_revision() {
        text == checksum::append(page.render(), &run.root_hash)
    } else {
        page.agrees_with(&text)
    };
    (!is_intact).then(|| format!("it is not the page of {CONFORMANCE_FILE}"))
}

fn have_same_ids(first: &ListedCells<'_>, second: &ListedCells<'_>) -> bool {
    first.iter().map(|(id, _)| *id).eq(second.iter().map(|(id, _)| *id))
}

/// Compares the documents without their wording.
fn compare_older_sections(
    stored: &Conformance,
    current: &Conformance,
    revision: u32,
) -> Differences {
    let mut differences = Differences::default();
    // The number of reasons is no result, as long as the document does not claim more than it may.
    let reasons = &current.run.partial;
    if stored.run.partial.len() < reasons.len() {
        differences.results.push(format!("run.partial: is now {}", reasons.join("; ")));
    }
    let [stored, current] = [stored, current].map(comparable);
    let sections = current.as_object().into_iter().flatten();
    let names: BTreeSet<&str> = sections.map(|(name, _)| name.as_str()).collect();
    for name in names {
        let is_later =
            LATER_SECTIONS.iter().any(|&(later, first)| later == name && revision < first);
        if is_later && stored[name].is_null() {
            continue;
        }
        let Differences { edits, results } = &mut differences;
        let lines = if IDENTITIES.contains(&name) { edits } else { results };
        fields::compare(name, &stored[name], &current[name], lines);
    }
    differences
}

/// The document without its generated text, and without the quoting of its command.
fn comparable(file: &Conformance) -> Value {
    let mut document = fields::CONFORMANCE.strip(file.to_json());
    document["run"]["partial"] = Value::Null;
    let unquote = |command: &mut String| command.retain(|c| !matches!(c, '\'' | '\\'));
    fields::edit_strings(&mut document, "run.reproduce", unquote);
    document
}

/// Describes each level whose counts or result contradict its own lists.
fn wrong_totals(results: &Conformance) -> Vec<String> {
    let mut problems = Vec::new();
    for (name, level) in &results.levels {
        let counts = LevelCounts {
            passed: level.passed.len(),
            failed: level.failed.len(),
            skipped: level.skipped.len(),
            unsupported: level.unsupported.len(),
        };
        if level.counts != counts {
            problems.push(format!("levels.{name}.counts: these are not the numbers of its cells"));
        }
        let contradicts = |result| (result == LevelResult::Failure) == level.failed.is_empty();
        if level.result.is_some_and(contradicts) {
            problems.push(format!("levels.{name}.result: it does not follow from its cells"));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::saved::verify::rejudge::tests::{change_rule, sealed_run};

    #[test]
    fn a_changed_rule_lists_its_cell_and_does_not_excuse_a_total() {
        let (mut rejudged, text) = sealed_run("pass", "conformance.yaml");
        change_rule(&mut rejudged);
        let Differences { edits, results } = check(&Conformance::parse(&text).unwrap(), &rejudged);
        assert_eq!((edits.len(), results.len()), (0, 1), "{edits:?}");
        assert!(results[0].contains("was passed, is now skipped"), "{results:?}");
        let edited = Conformance::parse(&text.replace("passed: 11", "passed: 12")).unwrap();
        assert_eq!(check(&edited, &rejudged).edits.len(), 1);
    }

    #[test]
    fn only_the_digest_shows_that_an_outcome_was_edited_with_its_totals() {
        let (mut rejudged, text) = sealed_run("pass", "conformance.yaml");
        let mut edited = Conformance::parse(&text).unwrap();
        let level = edited.levels.values_mut().next().unwrap();
        level.skipped.insert(level.passed.pop_first().unwrap(), String::new());
        level.counts.passed -= 1;
        level.counts.skipped += 1;
        assert_eq!(check(&edited, &rejudged).edits.len(), 1);
        rejudged.run.digests = None;
        let Differences { edits, results } = check(&edited, &rejudged);
        assert_eq!((edits.len(), results.len()), (0, 1), "{edits:?}");
    }
}
