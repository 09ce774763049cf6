//! Compares a stored `report.json` with the one that its evidence yields now. That of an older
//! revision may differ in its wording, and in its results if a rule has changed.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};

use super::fields;
use crate::reports::json::{Document, document};
use crate::reports::service::result::ServiceResult;
use crate::saved::combine;
use crate::saved::digests::{VerdictDigests, remove_known_defects, report_digest};
use crate::saved::parts::{SavedRun, is_merged};
use crate::verdict::{HistoryRef, REVISION, WORDING_REVISION};

/// The fields of a cell that verdict rules decide.
const JUDGED_FIELDS: [&str; 10] = [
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

/// The fields that follow the unit which a cell shows.
const UNIT_FIELDS: [&str; 6] =
    ["/histories", "/ages", "/waits", "/broker/attested", "/database/attested", "/client/attested"];

/// The fields of `run` that a merge derives from the verdicts of its parts.
const EARLY_END_FIELDS: [&str; 2] = ["cancelled", "stopped_after"];

/// The keys that state a result anywhere in the `service` object. The rest of it is explanation.
const SERVICE_RESULT_KEYS: [&str; 5] = ["cell", "outcome", "symptom", "risk", "is_denied"];

/// A saved run, judged with the current rules.
pub(crate) struct RejudgedRun {
    pub(crate) run: SavedRun,
    pub(crate) service: Option<ServiceResult>,
    is_merged: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Differences {
    /// Differences that no change of a rule can explain.
    pub(crate) edits: Vec<String>,
    /// Results of an older revision that the current rules do not reproduce.
    pub(crate) results: Vec<String>,
}

impl Differences {
    pub(crate) fn is_empty(&self) -> bool {
        self.edits.is_empty() && self.results.is_empty()
    }

    /// Adds other differences, with `prefix` before each.
    pub(crate) fn add(&mut self, prefix: &str, other: Self) {
        self.edits.extend(other.edits.iter().map(|line| format!("{prefix}{line}")));
        self.results.extend(other.results.iter().map(|line| format!("{prefix}{line}")));
    }
}

impl RejudgedRun {
    /// `dir` is the directory from which the run was loaded.
    pub(crate) fn new(run: SavedRun, dir: &Path) -> Self {
        Self { service: run.service_result(dir), run, is_merged: is_merged(dir) }
    }

    pub(crate) fn is_older_revision(&self) -> bool {
        self.run.revision < REVISION
    }

    pub(crate) fn has_current_wording(&self) -> bool {
        self.run.oldest_revision() >= WORDING_REVISION
    }

    /// Describes the damage to the evidence, which counts even if a report agrees with it.
    pub(crate) fn check_evidence(&self) -> Vec<String> {
        let mut problems = self.run.changed_histories();
        problems.extend(self.run.damaged_cells());
        if let Some(recorded) = &self.run.digests
            && !self.is_older_revision()
            && *recorded != VerdictDigests::of(&self.run.report, self.service.as_ref())
        {
            problems.push("the evidence does not give the verdicts that the run recorded".into());
        }
        problems
    }

    pub(crate) fn check_report(&self, stored: &Document) -> Differences {
        let mut stored = stored.clone();
        let mut current = document(&self.run.report, self.service.as_ref());
        remove_known_defects(stored.service.as_mut());
        remove_known_defects(current.service.as_mut());
        let (stored_json, current_json) = (json!(stored), json!(current));
        let edits = fields::differences(&stored_json, &current_json);
        if edits.is_empty() || !self.is_older_revision() {
            return Differences { edits, results: Vec::new() };
        }
        // The `service` object of an older revision is compared only by its results.
        let has_service = stored.service.is_some();
        let stored = &Document { service: None, ..stored };
        let current = Document { service: None, ..current };
        let mut differences = self.compare_older_report(stored, &current);
        if differences.is_empty() && self.has_current_wording() {
            differences.results = fields::differences(&json!(stored), &json!(current));
        }
        // A run from before the facts of a service were saved may have no `service`.
        if has_service || self.run.parts.iter().any(|part| part.facts.is_some()) {
            differences.results.extend(compare_service(&stored_json, &current_json));
        }
        let Some(recorded) = &self.run.digests else { return differences };
        if recorded.report_sha256 != report_digest(stored_json) {
            let edit = "the report is neither the one that the run wrote, nor this version's";
            differences.edits.push(edit.to_owned());
        } else if stored.run.root_hash == current.run.root_hash {
            // The report and the evidence are the original ones, so only the rules can differ.
            differences.results.append(&mut differences.edits);
        }
        differences
    }

    /// Lists the results that differ. It then takes the stored ones as given, and compares
    /// everything else, including the totals that follow from them.
    fn compare_older_report(&self, stored: &Document, current: &Document) -> Differences {
        let mut results = Vec::new();
        let stored_json = fields::REPORT.strip(json!(stored));
        let mut expected = fields::REPORT.strip(json!(current));
        let mut assumed = self.run.report.clone();
        for (index, (cell, old)) in assumed.cells.iter_mut().zip(&stored.cells).enumerate() {
            let old_json = &stored_json["cells"][index];
            let new_json = &mut expected["cells"][index];
            let changed = adopt_fields(&JUDGED_FIELDS, old_json, new_json);
            if changed.is_empty() {
                continue;
            }
            if shows_other_unit(&old.histories, &cell.histories) {
                copy_unit_fields(old_json, new_json);
            }
            let change = format!("was {}, is now {}", old.outcome, cell.outcome);
            results.push(format!("cells[{}]: {change} (changed: {})", cell.id, changed.join(", ")));
            cell.outcome = old.outcome;
            for (control, old_control) in cell.controls.iter_mut().zip(&old.controls) {
                control.caught = old_control.caught;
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
        if self.is_merged {
            let changed =
                adopt_fields(&EARLY_END_FIELDS, &stored_json["run"], &mut expected["run"]);
            results.extend(changed.iter().map(|field| format!("run.{field} has changed")));
        }
        expected["summary"] = json!(combine::summary(&self.run.parts, &assumed.cells));
        expected["crash_map"] = json!(assumed.crash_map);
        Differences { edits: fields::differences(&stored_json, &expected), results }
    }
}

/// Gives these fields their stored values, and returns the names of those that this changes.
fn adopt_fields(names: &[&'static str], stored: &Value, current: &mut Value) -> Vec<&'static str> {
    let mut changed = names.to_vec();
    changed.retain(|name| stored[*name] != current[*name]);
    for name in &changed {
        current[*name] = stored[*name].clone();
    }
    changed
}

/// A fault-free run that fails a cell takes the place of its subject, and its history comes first.
fn shows_other_unit(stored: &[HistoryRef], current: &[HistoryRef]) -> bool {
    let ([old, others @ ..], [new, ..]) = (stored, current) else { return false };
    old.unit != new.unit && others.iter().all(|history| current.contains(history))
}

fn copy_unit_fields(stored_cell: &Value, cell: &mut Value) {
    for path in UNIT_FIELDS {
        if let (Some(stored), Some(field)) = (stored_cell.pointer(path), cell.pointer_mut(path)) {
            field.clone_from(stored);
        }
    }
}

/// Describes each result that is in the `service` object of only one of the reports.
fn compare_service(stored_report: &Value, current_report: &Value) -> Vec<String> {
    let [stored, current] = [stored_report, current_report].map(|report| {
        let mut results = BTreeSet::new();
        let sections = report["service"].as_object().into_iter().flatten();
        // A ruling names its cell, but only explains that cell's result.
        for (name, section) in sections.filter(|(name, _)| name.as_str() != "rulings") {
            collect_results(&format!("service.{name}"), section, &mut results);
        }
        results
    });
    let removed = stored.difference(&current).map(|result| format!("{result}: only in the report"));
    let added = current.difference(&stored).map(|result| format!("{result}: not in the report"));
    removed.chain(added).collect()
}

/// Adds a line for each object that states a result. The line has only the name of its section,
/// because the choice of a finding's example is no result.
fn collect_results(section: &str, value: &Value, results: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => {
            items.iter().for_each(|item| collect_results(section, item, results));
        }
        Value::Object(object) => {
            let keys = SERVICE_RESULT_KEYS.into_iter();
            let stated = keys.filter_map(|key| Some(format!("{key} {}", object.get(key)?)));
            let stated = Vec::from_iter(stated);
            if !stated.is_empty() {
                results.insert(format!("{section} ({})", stated.join(", ")));
            }
            object.values().for_each(|field| collect_results(section, field, results));
        }
        _ => {}
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::names::Outcome;

    /// A run of the first release with the digests of its verdicts, and one of its files.
    pub(crate) fn sealed_run(run: &str, file: &str) -> (RejudgedRun, String) {
        let runs = tempfile::tempdir().unwrap();
        let mut tar = std::process::Command::new("tar");
        tar.args(["-xzf", "fixtures/testdata/saved-runs/4119861.tar.gz", "-C"]).arg(runs.path());
        assert!(tar.status().unwrap().success());
        let dir = runs.path().join(run);
        let read = |name: &str| std::fs::read_to_string(dir.join(name)).unwrap();
        let mut rejudged = RejudgedRun::new(SavedRun::load(&dir).unwrap(), &dir);
        let stored: Document = serde_json::from_str(&read("report.json")).unwrap();
        rejudged.run.digests = Some(VerdictDigests {
            report_sha256: report_digest(json!(stored)),
            ..VerdictDigests::of(&rejudged.run.report, rejudged.service.as_ref())
        });
        (rejudged, read(file))
    }

    /// Acts as a changed rule that makes the first cell inconclusive.
    pub(crate) fn change_rule(rejudged: &mut RejudgedRun) {
        rejudged.run.report.cells[0].outcome = Outcome::Inconclusive;
        if let Some(map) = &mut rejudged.run.report.crash_map {
            map.rows[0].outcome = Outcome::Inconclusive;
        }
    }

    /// The numbers of edits and of changed results.
    fn count(rejudged: &RejudgedRun, stored: &Document) -> (usize, usize) {
        let Differences { edits, results } = rejudged.check_report(stored);
        (edits.len(), results.len())
    }

    #[test]
    fn without_digests_only_identities_and_totals_show_an_edit() {
        for run in ["pass", "sweep"] {
            let (mut rejudged, text) = sealed_run(run, "report.json");
            rejudged.run.digests = None;
            let stored: Document = serde_json::from_str(&text).unwrap();
            assert_eq!(count(&rejudged, &stored), (0, 0));
            change_rule(&mut rejudged);
            let Differences { edits, results } = rejudged.check_report(&stored);
            assert_eq!((edits.len(), results.len()), (0, 1), "{edits:?}");
            assert!(results[0].contains("was pass, is now inconclusive"), "{results:?}");
            let changes: [fn(&mut Document); 3] = [
                |report| report.summary.pass += 1,
                |report| report.cells[0].client.pin.push('1'),
                |report| report.cells[0].outcome = Outcome::Fail,
            ];
            for change in changes {
                let mut edited = stored.clone();
                change(&mut edited);
                assert!(!rejudged.check_report(&edited).edits.is_empty());
            }
        }
    }

    #[test]
    fn the_digest_tells_an_edit_from_a_changed_rule() {
        let (mut rejudged, text) = sealed_run("pass", "report.json");
        let stored: Document = serde_json::from_str(&text).unwrap();
        assert_eq!(count(&rejudged, &stored), (0, 0));
        let mut reworded = stored.clone();
        reworded.cells[0].reason.push('!');
        assert_eq!(count(&rejudged, &reworded), (1, 0));
        let mut forged = stored.clone();
        forged.cells[0].outcome = Outcome::Fail;
        forged.summary.pass -= 1;
        forged.summary.fail += 1;
        assert_eq!(count(&rejudged, &forged), (1, 1));

        change_rule(&mut rejudged);
        assert_eq!(count(&rejudged, &stored), (0, 1));
        // No field of the original report counts as edited, whatever the rule has changed.
        rejudged.run.report.cells[0].client_attested = None;
        assert_eq!(count(&rejudged, &stored), (0, 2));
        // `judge` has replaced the report.
        assert_eq!(count(&rejudged, &document(&rejudged.run.report, None)), (0, 0));
        rejudged.run.report.run.root_hash.clear();
        assert!(!rejudged.check_report(&stored).edits.is_empty());
    }

    #[test]
    fn a_changed_cell_can_show_a_fault_free_run_instead_of_its_subject() {
        let (mut rejudged, text) = sealed_run("pass", "report.json");
        rejudged.run.digests = None;
        change_rule(&mut rejudged);
        let mut stored: Document = serde_json::from_str(&text).unwrap();
        rejudged.run.report.cells[0].client_attested = None;
        assert_eq!(count(&rejudged, &stored), (1, 1));
        rejudged.run.report.cells[0].histories.rotate_right(1);
        assert_eq!(count(&rejudged, &stored), (0, 1));
        stored.cells[0].histories[1].unit.push('1');
        assert!(!rejudged.check_report(&stored).edits.is_empty());
    }
}
