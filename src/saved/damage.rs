//! Refuses evidence that was damaged after the run. Judging it would give another result than the
//! run had: without its history, a failure is merely inconclusive.

use std::path::Path;

use serde::Deserialize;

use super::limit::SizeLimit;
use super::parts::SavedRun;
use super::{EvidenceError, RUN_FILE, evidence_error};
use crate::checks::format_count;
use crate::names::Cause;
use crate::names::erased;
use crate::reports::JSON_FILE;

const FIX: &str = "restore the original output directory, or repeat the run";

impl SavedRun {
    /// Like [`Self::load_intact`], and also fails if the run record was changed. No file of the
    /// evidence has its hash, so this needs the root hash in the report.
    pub(crate) fn load(dir: &Path) -> Result<Self, EvidenceError> {
        let run = Self::load_intact(dir)?;
        if reported_root_hash(dir).is_some_and(|hash| hash != run.report.run.root_hash) {
            let problem = format!("the evidence does not have the root hash in {JSON_FILE}");
            let cause = format!("that file or {RUN_FILE} was changed after the run");
            return Err(evidence_error(dir, format!("{problem}, so {cause}; {FIX}")));
        }
        Ok(run)
    }

    /// Judges the run, unless its plan or a history is missing or was changed.
    pub(crate) fn load_intact(dir: &Path) -> Result<Self, EvidenceError> {
        let run = Self::judge(dir)?;
        let changed = run.changed_histories();
        let Some((first, others)) = changed.split_first() else { return Ok(run) };
        let others = match others.len() as u64 {
            0 => String::new(),
            count => format!(" (and {})", format_count(count, "other damaged file")),
        };
        Err(evidence_error(dir, format!("damaged evidence: {first}{others}; {FIX}")))
    }

    /// Describes each history that is not the file that the run recorded.
    pub(crate) fn changed_histories(&self) -> Vec<String> {
        let mut changed = Vec::new();
        for part in &self.parts {
            // A history without a hash could not be written, which is a part of the run's result.
            let units = part.evidence.run.units.iter().filter(|(_, unit)| !unit.sha256.is_empty());
            for (unit_id, _) in units {
                let Some(Err(reason)) = part.evidence.files.get(unit_id) else { continue };
                changed.push(match self.parts.len() {
                    1 => reason.to_string(),
                    _ => format!("{}: {reason}", part.folder()),
                });
            }
        }
        changed
    }

    /// Describes each cell that needs a damaged history. That includes one with the right hash,
    /// such as a file that a full disk has truncated during the run.
    pub(crate) fn damaged_cells(&self) -> Vec<String> {
        let cells = self.report.cells.iter();
        let damaged = cells.filter(|cell| cell.cause == Some(Cause::DamagedEvidence));
        damaged.map(|cell| format!("cells[{}]: {}", cell.id, cell.reason)).collect()
    }
}

/// `None` without a readable report, which a killed run does not have.
fn reported_root_hash(dir: &Path) -> Option<String> {
    #[derive(Deserialize)]
    struct Report {
        run: Run,
    }
    #[derive(Deserialize)]
    struct Run {
        root_hash: String,
    }
    let text = SizeLimit::REPORT.read_json_text(&dir.join(JSON_FILE)).ok()?;
    let report: Report = erased::from_json(&text).ok()?;
    Some(report.run.root_hash)
}
