//! Loads a run as a list of parts: one for a plain run, several for the result of `report merge`.
//! Each cell is judged in its own part, with the baseline and controls that ran beside it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::combine::MergeError;
use super::digests::VerdictDigests;
use super::{
    EvidenceError, PLAN_FILE, RUN_FILE, RunFile, VerifiedEvidence, combine, evidence_error,
    evidence_path, name_and_hash,
};
use crate::evidence::hashing::root_hash;
use crate::evidence::source::HistorySource;
use crate::plan::Plan;
use crate::reports::service::facts::ServiceFacts;
use crate::verdict::{self, REVISION, RunEvidence, RunReport};

pub(crate) const MERGED_FILE: &str = "merged.json";
pub(crate) const MERGED_VERSION: u32 = 1;
pub(crate) const PARTS_DIR: &str = "parts";

/// The content of `merged.json`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MergeIndex {
    pub(crate) version: u32,
    /// The revision of the merged reports.
    pub(crate) revision: u32,
    /// The names of the folders in `parts/`.
    pub(crate) parts: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) verdicts: Option<VerdictDigests>,
}

impl MergeIndex {
    pub(crate) fn read(dir: &Path) -> Result<Self, EvidenceError> {
        let path = evidence_path(dir, MERGED_FILE)?;
        let index: Self = super::read_versioned(&path, MERGED_VERSION)?;
        if !(2..=REVISION).contains(&index.revision) {
            let fix = "use the ackproof version that wrote it";
            return Err(evidence_error(
                &path,
                format!("unsupported revision {}; {fix}", index.revision),
            ));
        }
        let is_hash = |name: &str| name.len() == 64 && name.bytes().all(|b| b.is_ascii_hexdigit());
        if let Some(name) = index.parts.iter().find(|name| !is_hash(name)) {
            return Err(evidence_error(
                &path,
                format!("invalid part {name:?}: expected a root hash"),
            ));
        }
        Ok(index)
    }
}

/// The evidence and verdicts of one invocation of the runner.
pub(crate) struct RunPart {
    pub(crate) dir: PathBuf,
    /// The root hash as recorded. A damaged history changes only the actual one.
    pub(crate) name: String,
    pub(crate) evidence: VerifiedEvidence,
    pub(crate) revision: u32,
    pub(crate) report: RunReport,
    /// Absent unless a run of a service ended normally, in a release that saves them.
    pub(crate) facts: Option<ServiceFacts>,
    digests: Option<VerdictDigests>,
}

impl RunPart {
    fn load(dir: &Path) -> Result<Self, EvidenceError> {
        let evidence = super::verify_hashes(dir)?;
        let RunFile { revision, facts, digests, .. } = super::read_run_file(dir)?;
        let VerifiedEvidence { plan, run, files, root_hash: actual_hash } = &evidence;
        let mut hashes =
            vec![(PLAN_FILE.to_owned(), run.plan_sha256.clone()), name_and_hash(dir, RUN_FILE)?];
        hashes.extend(run.units.values().map(|unit| (unit.history.clone(), unit.sha256.clone())));
        let judged = RunEvidence { plan, run, source: HistorySource::Disk(files) };
        let report = verdict::judge(judged, actual_hash);
        Ok(Self {
            dir: dir.to_owned(),
            name: root_hash(&hashes),
            evidence,
            revision,
            report,
            facts,
            digests,
        })
    }

    /// Its folder in a merged run.
    pub(crate) fn folder(&self) -> String {
        format!("{PARTS_DIR}/{}", self.name)
    }
}

/// A plain or merged run, judged with the current rules.
pub(crate) struct SavedRun {
    /// In the order of their start.
    pub(crate) parts: Vec<RunPart>,
    pub(crate) report: RunReport,
    pub(crate) revision: u32,
    /// Absent before revision 8, and if the run was killed.
    pub(crate) digests: Option<VerdictDigests>,
}

impl SavedRun {
    /// Judges the evidence as it is: a damaged history makes its cells inconclusive, even one that
    /// had failed. A command that presents the result as the run's own uses [`Self::load`].
    pub(crate) fn judge(dir: &Path) -> Result<Self, EvidenceError> {
        if !is_merged(dir) {
            let part = RunPart::load(dir)?;
            let report = part.report.clone();
            let digests = part.digests.clone();
            return Ok(Self { revision: part.revision, parts: vec![part], report, digests });
        }
        let index = MergeIndex::read(dir)?;
        let mut parts = Vec::new();
        for name in &index.parts {
            let run_file = evidence_path(dir, &format!("{PARTS_DIR}/{name}/{RUN_FILE}"))?;
            let part = RunPart::load(&dir.join(PARTS_DIR).join(name))?;
            if part.name != *name {
                return Err(evidence_error(
                    &run_file,
                    "the part was changed after the merge; merge again",
                ));
            }
            parts.push(part);
        }
        combine::sort_by_start(&mut parts);
        let report = combine::merged_report(&parts, merged_root_hash(dir, &parts)?)
            .map_err(|e| evidence_error(dir, e))?;
        Ok(Self { parts, report, revision: index.revision, digests: index.verdicts })
    }

    /// The revision of the oldest part. A rerun keeps the scenarios of the run that it repeats.
    pub(crate) fn oldest_revision(&self) -> u32 {
        self.parts.iter().map(|part| part.revision).min().unwrap_or(self.revision)
    }

    /// The hash of the plan, or one hash over the plans of all parts.
    pub(crate) fn plan_sha256(&self) -> String {
        let hash = |part: &RunPart| part.evidence.run.plan_sha256.clone();
        if let [only] = self.parts.as_slice() {
            return hash(only);
        }
        let plans =
            self.parts.iter().map(|part| (format!("{}/{PLAN_FILE}", part.folder()), hash(part)));
        root_hash(&plans.collect::<Vec<_>>())
    }

    /// One plan for these cells, with each shared unit once.
    pub(crate) fn plan_for(&self, cells: &BTreeSet<String>) -> Result<Plan, MergeError> {
        let mut plans = self.parts.iter().map(|part| part.evidence.plan.clone().keep_cells(cells));
        let mut merged = plans.next().ok_or(MergeError::NoParts)?;
        for plan in plans {
            let mut remaining = cells.clone();
            for cell in &merged.cells {
                remaining.remove(&cell.id);
            }
            let plan = plan.keep_cells(&remaining);
            merged.cells.extend(plan.cells);
            for unit in plan.units {
                match merged.unit(&unit.id) {
                    None => merged.units.push(unit),
                    Some(existing) if *existing == unit => {}
                    Some(_) => return Err(MergeError::ConflictingUnit(unit.id)),
                }
            }
        }
        Ok(merged)
    }
}

pub(super) fn merged_root_hash(dir: &Path, parts: &[RunPart]) -> Result<String, EvidenceError> {
    let mut hashes = vec![name_and_hash(dir, MERGED_FILE)?];
    hashes.extend(parts.iter().map(|part| (part.folder(), part.evidence.root_hash.clone())));
    Ok(root_hash(&hashes))
}

pub(crate) fn is_merged(dir: &Path) -> bool {
    dir.join(MERGED_FILE).exists() && !dir.join(PLAN_FILE).exists()
}

/// The plan of each part, without judging it.
pub(crate) fn read_plans(dir: &Path) -> Result<Vec<Plan>, EvidenceError> {
    if !is_merged(dir) {
        return Ok(vec![read_unchanged_plan(dir)?]);
    }
    MergeIndex::read(dir)?
        .parts
        .iter()
        .map(|name| read_unchanged_plan(&dir.join(PARTS_DIR).join(name)))
        .collect()
}

/// Reads a plan, and checks its hash. A baseline may be kept without the record that has it.
fn read_unchanged_plan(dir: &Path) -> Result<Plan, EvidenceError> {
    let plan = super::read_plan(dir)?;
    if let Ok(record) = super::read_run_record(dir) {
        super::require_unchanged_plan(dir, &record)?;
    }
    Ok(plan)
}
