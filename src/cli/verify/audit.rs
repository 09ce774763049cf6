//! Compares a stored document with the one that its evidence yields now.
//! Older revisions may differ in wording, and in cells that a corrected rule applies to.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::fields::{self, Prose};
use crate::cli::report::measured;
use crate::evidence::source::HistorySource;
use crate::names::{Outcome, serialized_name};
use crate::reports::conformance::Conformance;
use crate::reports::conformance::file::ConformanceFile;
use crate::reports::json::Document;
use crate::saved::parts::SavedRun;
use crate::saved::{EvidenceError, VerifiedEvidence, combine};
use crate::verdict::{self, CellReport, REVISION, RunReport};

/// The fields of a cell that verdict rules decide. No correction explains a change in another one.
const JUDGED: [&str; 10] = [
    "outcome",
    "cause",
    "hazard_shown",
    "marks",
    "counts",
    "faults",
    "findings",
    "controls",
    "known",
    "rate",
];

/// A saved run, judged with the current rules.
pub(crate) struct Audit {
    pub(crate) run: SavedRun,
    /// By cell id, the rules that apply to it and were corrected after the run.
    corrections: BTreeMap<String, Vec<&'static str>>,
}

#[derive(Debug, Default)]
pub(crate) struct Differences {
    pub(crate) unexplained: Vec<String>,
    /// Results that a corrected rule may have changed. The stored ones cannot be confirmed.
    pub(crate) corrected: Vec<String>,
}

impl Audit {
    pub(crate) fn of(dir: &Path) -> Result<Self, EvidenceError> {
        let run = SavedRun::load(dir)?;
        let mut corrections = BTreeMap::new();
        for part in run.parts.iter().filter(|_| run.revision < REVISION) {
            let VerifiedEvidence { plan, files, .. } = &part.evidence;
            for cell in &plan.cells {
                let source = HistorySource::Disk(files);
                let rules =
                    verdict::corrections::applicable_rules(plan, cell, source, run.revision);
                if !rules.is_empty() {
                    corrections.insert(cell.id.clone(), rules);
                }
            }
        }
        Ok(Self { run, corrections })
    }

    pub(crate) fn is_old(&self) -> bool {
        self.run.revision < REVISION
    }

    fn comparable(&self, document: Value, prose: &Prose) -> Value {
        if self.is_old() { prose.strip(document) } else { document }
    }

    /// Takes the stored results of corrected cells as given, and compares everything else,
    /// including the totals that follow from them.
    pub(super) fn check_report(&self, stored: &Document) -> Differences {
        let mut found = Differences::default();
        let claimed = self.comparable(json!(stored), &fields::REPORT);
        let current = crate::reports::json::document(&self.run.report);
        let mut expected = self.comparable(json!(current), &fields::REPORT);
        let mut assumed = self.run.report.clone();
        for (index, (cell, old)) in assumed.cells.iter_mut().zip(&stored.cells).enumerate() {
            let Some(rules) = self.corrections.get(&cell.id) else { continue };
            let (before, now) = (&claimed["cells"][index], &mut expected["cells"][index]);
            let changed: Vec<&str> = JUDGED.into_iter().filter(|f| before[*f] != now[*f]).collect();
            if changed.is_empty() {
                continue;
            }
            for field in &changed {
                now[*field] = before[*field].clone();
            }
            let line = correction(cell, rules, &serialized_name(&old.outcome));
            found.corrected.push(format!("{line} (changed: {})", changed.join(", ")));
            cell.outcome = old.outcome;
            for (control, old) in cell.controls.iter_mut().zip(&old.controls) {
                control.caught = old.caught;
            }
            if let (Some(map), Some(old_map)) = (&mut assumed.crash_map, &stored.crash_map) {
                let rows = map.rows.iter_mut().zip(&old_map.rows);
                for (row, old_row) in rows.filter(|(row, _)| row.cell == cell.id) {
                    row.outcome = old.outcome;
                    row.harms.clone_from(&old_row.harms);
                }
                map.windows.clone_from(&old_map.windows);
            }
        }
        expected["summary"] = json!(combine::summary(&self.run.parts, &assumed.cells));
        expected["crash_map"] = json!(assumed.crash_map);
        fields::compare("", &claimed, &expected, &mut found.unexplained);
        found
    }

    /// Like [`Self::check_report`], for a conformance document.
    pub(super) fn check_conformance(&self, stored: &ConformanceFile) -> Differences {
        let mut found = Differences::default();
        // Revision 2 added the coverage section.
        let is_original = self.run.revision == 1 && stored.coverage.is_none();
        let mut report = self.run.report.clone();
        if self.is_old() {
            found.corrected = self.assume_results(&mut report, &stored.results);
        }
        let (own, hash) = (&stored.results.implementation, &self.run.plan_sha256());
        let mut expected = measured(&self.run, &report, own.clone());
        if is_original {
            let mut results = Conformance::without_coverage(&report, hash, own.clone());
            // Revision 1 did not quote the command.
            results.run.reproduce = report.run.command.join(" ");
            for ((level, old), now) in results.levels.iter().zip(expected.results.levels.values()) {
                let (old, now) = (serialized_name(&old.result), serialized_name(&now.result));
                if old != now {
                    found.corrected.push(format!(
                        "levels.{level}: corrected rule (a level needs every official scenario): \
                         was {old}, is now {now}"
                    ));
                }
            }
            expected = ConformanceFile { results, coverage: None };
        }
        let [claimed, expected] =
            [stored, &expected].map(|file| self.comparable(file.to_json(), &fields::CONFORMANCE));
        fields::compare("", &claimed, &expected, &mut found.unexplained);
        found
    }

    /// Gives corrected cells their stored results, and describes each cell that this changes.
    fn assume_results(&self, report: &mut RunReport, stored: &Conformance) -> Vec<String> {
        let mut corrected = Vec::new();
        let mut known = stored.known.iter();
        for cell in &mut report.cells {
            let statuses: Vec<_> =
                known.by_ref().take(cell.known.len()).map(|k| k.status).collect();
            let Some(rules) = self.corrections.get(&cell.id) else { continue };
            let Some((outcome, label)) = stored_outcome(stored, cell) else { continue };
            let now = cell.clone();
            cell.outcome = outcome;
            cell.rate = stored.rates.get(&cell.id).cloned();
            let hazard = stored.hazards.get(&cell.id).cloned();
            let count = |text: &Option<String>| text.as_deref().map(fields::count_in);
            if count(&hazard) != count(&cell.hazard_shown) {
                cell.hazard_shown = hazard;
            }
            for (issue, status) in cell.known.iter_mut().zip(statuses) {
                issue.status = status;
            }
            if *cell != now {
                corrected.push(correction(&now, rules, label));
            }
        }
        corrected
    }
}

fn stored_outcome(stored: &Conformance, cell: &CellReport) -> Option<(Outcome, &'static str)> {
    let level = stored.levels.get(&cell.level)?;
    if level.passed.contains(&cell.id) {
        return Some((Outcome::Pass, "pass"));
    }
    if level.failed.contains_key(&cell.id) {
        return Some((Outcome::Fail, "fail"));
    }
    // The document does not tell these two outcomes apart.
    let skipped = if cell.outcome == Outcome::Known { cell.outcome } else { Outcome::Inconclusive };
    level.skipped.contains_key(&cell.id).then_some((skipped, "skipped"))
}

fn correction(cell: &CellReport, rules: &[&str], old: &str) -> String {
    let (id, rules, now) = (&cell.id, rules.join("; "), serialized_name(&cell.outcome));
    format!("cells[{id}]: corrected rule ({rules}): was {old}, is now {now}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// A saved run whose first cell a corrected rule made inconclusive, and one of its files.
    fn corrected(run: &str, file: &str) -> (Audit, String) {
        let runs = tempfile::tempdir().unwrap();
        let mut tar = std::process::Command::new("tar");
        tar.args(["-xzf", "fixtures/saved-runs-4119861.tar.gz", "-C"]).arg(runs.path());
        assert!(tar.status().unwrap().success());
        let dir = runs.path().join(run);
        let mut audit = Audit::of(&dir).unwrap();
        audit.run.report.cells[0].outcome = Outcome::Inconclusive;
        if let Some(map) = &mut audit.run.report.crash_map {
            map.rows[0].outcome = Outcome::Inconclusive;
        }
        audit.corrections =
            BTreeMap::from([(audit.run.report.cells[0].id.clone(), vec!["example"])]);
        (audit, std::fs::read_to_string(dir.join(file)).unwrap())
    }

    fn assert_explained(found: &Differences) {
        assert_eq!((found.unexplained.len(), found.corrected.len()), (0, 1), "{found:?}");
        let says = "corrected rule (example): was pass, is now inconclusive";
        assert!(found.corrected[0].contains(says), "{found:?}");
    }

    #[test]
    fn a_correction_explains_only_its_own_cell_in_a_report() {
        for run in ["pass", "sweep"] {
            let (audit, text) = corrected(run, "report.json");
            let stored: Document = serde_json::from_str(&text).unwrap();
            assert_explained(&audit.check_report(&stored));
            let edits: [fn(&mut Document); 3] = [
                |report| report.summary.pass += 1,
                |report| report.cells[0].client.pin.push('1'),
                |report| report.cells[1].outcome = Outcome::Fail,
            ];
            for edit in edits {
                let mut edited = stored.clone();
                edit(&mut edited);
                assert_eq!(audit.check_report(&edited).unexplained.len(), 1);
            }
        }
    }

    #[test]
    fn a_correction_explains_only_its_own_cell_in_a_conformance_document() {
        let (audit, text) = corrected("pass", "conformance.yaml");
        assert_explained(&audit.check_conformance(&ConformanceFile::parse(&text).unwrap()));
        let edited = ConformanceFile::parse(&text.replace("passed: 11", "passed: 12")).unwrap();
        assert_eq!(audit.check_conformance(&edited).unexplained.len(), 1);
    }
}
