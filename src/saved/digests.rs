//! Records digests of a run's verdicts under its root hash. A release with other rules can then
//! tell an edited report from a changed rule. Saved runs have them, so their inputs cannot change.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::parts::{MERGED_FILE, SavedRun, is_merged, merged_root_hash};
use super::{EvidenceError, RUN_FILE, evidence_error, read_json, verify_hashes};
use crate::evidence::hashing::sha256_of;
use crate::names::Outcome;
use crate::reports::conformance::Conformance;
use crate::reports::json::{document, to_pretty_string};
use crate::reports::service::known_defects;
use crate::reports::service::result::ServiceResult;
use crate::reports::write_atomically;
use crate::verdict::RunReport;

/// The key of the [`VerdictDigests`] in `run.json` and `merged.json`.
pub(super) const DIGESTS_KEY: &str = "verdicts";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct VerdictDigests {
    /// See [`report_digest`].
    pub(crate) report_sha256: String,
    /// See [`outcomes_digest`].
    pub(crate) outcomes_sha256: String,
}

/// The id of each cell, with the name of the list that a conformance report puts it in.
pub(crate) type ListedCells<'a> = BTreeSet<(&'a str, &'static str)>;

impl VerdictDigests {
    pub(crate) fn of(report: &RunReport, service: Option<&ServiceResult>) -> Self {
        Self {
            report_sha256: report_digest(json!(document(report, service))),
            outcomes_sha256: outcomes_digest(&cells_of_report(report)),
        }
    }
}

/// The SHA-256 of `report.json` as compact JSON with sorted keys. Its root hash counts as null,
/// because that covers this digest. Its known defects are left out.
pub(crate) fn report_digest(mut report: Value) -> String {
    remove_known_defects(report.get_mut("service"));
    if let Some(root_hash) = report.pointer_mut("/run/root_hash") {
        *root_hash = Value::Null;
    }
    report.sort_all_objects();
    sha256_of(report.to_string().as_bytes())
}

/// A later release knows other defects, which must not make a report look edited.
pub(crate) fn remove_known_defects(service: Option<&mut Value>) {
    if let Some(Value::Object(fields)) = service {
        fields.remove(known_defects::JSON_KEY);
    }
}

/// The SHA-256 of the outcomes alone, which a conformance report has too.
pub(crate) fn outcomes_digest(cells: &ListedCells<'_>) -> String {
    sha256_of(json!(cells).to_string().as_bytes())
}

pub(crate) fn cells_of_report(report: &RunReport) -> ListedCells<'_> {
    let list = |outcome: Outcome| match outcome {
        Outcome::Pass => "passed",
        Outcome::Fail => "failed",
        Outcome::Inconclusive | Outcome::Known => "skipped",
        Outcome::Unsupported => "unsupported",
    };
    report.cells.iter().map(|cell| (cell.id.as_str(), list(cell.outcome))).collect()
}

pub(crate) fn cells_of_conformance(results: &Conformance) -> ListedCells<'_> {
    let mut cells = ListedCells::new();
    for level in results.levels.values() {
        cells.extend(level.passed.iter().map(|id| (id.as_str(), "passed")));
        cells.extend(level.failed.keys().map(|id| (id.as_str(), "failed")));
        cells.extend(level.skipped.keys().map(|id| (id.as_str(), "skipped")));
        cells.extend(level.unsupported.keys().map(|id| (id.as_str(), "unsupported")));
    }
    cells
}

impl SavedRun {
    /// Judges a run or merge that has just ended, and adds the digests to its record. The report
    /// gets the root hash that covers them.
    pub(crate) fn seal(dir: &Path) -> Result<(Self, Option<ServiceResult>), EvidenceError> {
        let mut run = Self::judge(dir)?;
        let service = run.service_result(dir);
        let digests = VerdictDigests::of(&run.report, service.as_ref());
        let name = if is_merged(dir) { MERGED_FILE } else { RUN_FILE };
        let path = dir.join(name);
        let mut record: Value = read_json(&path)?;
        record[DIGESTS_KEY] = json!(digests);
        to_pretty_string(&record)
            .and_then(|text| write_atomically(dir, name, &text))
            .map_err(|e| evidence_error(&path, e))?;
        run.digests = Some(digests);
        run.report.run.root_hash = if is_merged(dir) {
            merged_root_hash(dir, &run.parts)?
        } else {
            verify_hashes(dir)?.root_hash
        };
        Ok((run, service))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digests_are_hashes_of_compact_sorted_json() {
        let report = json!({"version": 2, "run": {"seed": 7, "root_hash": "abc"}});
        let text = r#"{"run":{"root_hash":null,"seed":7},"version":2}"#;
        assert_eq!(report_digest(report), sha256_of(text.as_bytes()));
        let with_defects = json!({"service": {"findings": [], "known_defects": [{"id": "a"}]}});
        assert_eq!(report_digest(with_defects), sha256_of(br#"{"service":{"findings":[]}}"#));
        let cells = ListedCells::from([("b", "failed"), ("a", "passed")]);
        assert_eq!(outcomes_digest(&cells), sha256_of(br#"[["a","passed"],["b","failed"]]"#));
    }
}
