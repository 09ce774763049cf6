//! Loads a run as a list of parts: one for a plain run, several for the result of `report merge`.
//! Each cell is judged in its own part, with the baseline and controls that ran beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::{EvidenceError, PLAN, RUN, Verified, combine, error, evidence_path, name_and_hash};
use crate::evidence::seal::root_hash;
use crate::evidence::source::Source;
use crate::names::Outcome;
use crate::plan::Plan;
use crate::plan::fingerprint::{Fingerprints, Key};
use crate::verdict::{self, CellReport, REVISION, RunReport};

pub(crate) const MERGED: &str = "merged.json";
pub(crate) const MERGED_VERSION: u32 = 1;
pub(crate) const PARTS: &str = "parts";

/// The content of `merged.json`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Index {
    pub(crate) version: u32,
    /// The revision of the merged reports.
    pub(crate) revision: u32,
    /// The names of the folders in `parts/`.
    pub(crate) parts: BTreeSet<String>,
}

impl Index {
    pub(crate) fn read(dir: &Path) -> Result<Self, EvidenceError> {
        let path = evidence_path(dir, MERGED)?;
        let index: Self = super::versioned(&path, MERGED_VERSION)?;
        if !(2..=REVISION).contains(&index.revision) {
            let fix = "use the ackproof version that wrote it";
            return Err(error(&path, format!("unsupported revision {}; {fix}", index.revision)));
        }
        let is_hash = |name: &str| name.len() == 64 && name.bytes().all(|b| b.is_ascii_hexdigit());
        if let Some(name) = index.parts.iter().find(|name| !is_hash(name)) {
            return Err(error(&path, format!("invalid part {name:?}: expected a root hash")));
        }
        Ok(index)
    }
}

/// The evidence and verdicts of one invocation of the runner.
pub(crate) struct Part {
    pub(crate) dir: PathBuf,
    /// The root hash as recorded. A damaged history changes only the actual one.
    pub(crate) name: String,
    pub(crate) evidence: Verified,
    pub(crate) revision: u32,
    pub(crate) report: RunReport,
}

impl Part {
    fn load(dir: &Path) -> Result<Self, EvidenceError> {
        let evidence = super::verify_hashes(dir)?;
        let (_, revision) = super::record_and_revision(dir)?;
        let Verified { plan, run, files, root_hash: actual_hash } = &evidence;
        let mut hashes = vec![(PLAN.to_owned(), run.plan_sha256.clone()), name_and_hash(dir, RUN)?];
        hashes.extend(run.units.values().map(|unit| (unit.history.clone(), unit.sha256.clone())));
        let report = verdict::judge_from(plan, run, Source::Disk(files), actual_hash);
        Ok(Self { dir: dir.to_owned(), name: root_hash(&hashes), evidence, revision, report })
    }

    /// Its folder in a merged run.
    pub(crate) fn folder(&self) -> String {
        format!("{PARTS}/{}", self.name)
    }
}

/// A plain or merged run, judged with the current rules.
pub(crate) struct SavedRun {
    /// In the order of their start.
    pub(crate) parts: Vec<Part>,
    pub(crate) report: RunReport,
    pub(crate) revision: u32,
}

impl SavedRun {
    pub(crate) fn load(dir: &Path) -> Result<Self, EvidenceError> {
        if !is_merged(dir) {
            let part = Part::load(dir)?;
            let report = part.report.clone();
            return Ok(Self { revision: part.revision, parts: vec![part], report });
        }
        let index = Index::read(dir)?;
        let mut parts = Vec::new();
        let mut hashes = vec![name_and_hash(dir, MERGED)?];
        for name in &index.parts {
            let run_file = evidence_path(dir, &format!("{PARTS}/{name}/{RUN}"))?;
            let part = Part::load(&dir.join(PARTS).join(name))?;
            if part.name != *name {
                return Err(error(&run_file, "the part was changed after the merge; merge again"));
            }
            hashes.push((part.folder(), part.evidence.root_hash.clone()));
            parts.push(part);
        }
        combine::sort(&mut parts);
        let report =
            combine::merged_report(&parts, root_hash(&hashes)).map_err(|e| error(dir, e))?;
        Ok(Self { parts, report, revision: index.revision })
    }

    /// Reproduces how a merge of revision 2 set `cancelled` and `stopped_after`: only from the
    /// parts of inconclusive cells. Changes no other run.
    pub(crate) fn assume_stored_early_end(&mut self, dir: &Path) {
        if is_merged(dir) && self.revision == 2 {
            let inherits = |_: &Part, cell: &CellReport| cell.outcome == Outcome::Inconclusive;
            combine::inherit_early_ends(&mut self.report.run, &self.parts, inherits);
        }
    }

    /// The hash of the plan, or one hash over the plans of all parts.
    pub(crate) fn plan_sha256(&self) -> String {
        let hash = |part: &Part| part.evidence.run.plan_sha256.clone();
        if let [only] = self.parts.as_slice() {
            return hash(only);
        }
        let plans = self.parts.iter().map(|part| (format!("{}/{PLAN}", part.folder()), hash(part)));
        root_hash(&plans.collect::<Vec<_>>())
    }

    /// One plan for these cells, with each shared unit once.
    pub(crate) fn plan_for(&self, cells: &BTreeSet<String>) -> Result<Plan, String> {
        let mut plans = self.parts.iter().map(|part| part.evidence.plan.clone().only(cells));
        let mut merged = plans.next().ok_or("the run has no parts")?;
        for plan in plans {
            let mut remaining = cells.clone();
            for cell in &merged.cells {
                remaining.remove(&cell.id);
            }
            let plan = plan.only(&remaining);
            merged.cells.extend(plan.cells);
            for unit in plan.units {
                match merged.units.iter().find(|existing| existing.id == unit.id) {
                    None => merged.units.push(unit),
                    Some(existing) if *existing == unit => {}
                    Some(_) => {
                        let fix = "rerun each folder in parts/ separately";
                        return Err(format!("the parts define {} differently; {fix}", unit.id));
                    }
                }
            }
        }
        Ok(merged)
    }
}

pub(crate) fn is_merged(dir: &Path) -> bool {
    dir.join(MERGED).exists() && !dir.join(PLAN).exists()
}

/// The plan of each part, without reading any history.
pub(crate) fn plans(dir: &Path) -> Result<Vec<Plan>, EvidenceError> {
    if !is_merged(dir) {
        return Ok(vec![super::plan(dir)?]);
    }
    Index::read(dir)?.parts.iter().map(|name| super::plan(&dir.join(PARTS).join(name))).collect()
}

pub(crate) fn fingerprints<'a>(plans: impl IntoIterator<Item = &'a Plan>) -> Fingerprints {
    let mut merged: BTreeMap<Key, BTreeSet<String>> = BTreeMap::new();
    for plan in plans {
        let Fingerprints::Planned(hashes_by_key) = Fingerprints::of(plan) else { continue };
        for (key, hashes) in hashes_by_key {
            merged.entry(key).or_default().extend(hashes);
        }
    }
    Fingerprints::Planned(merged)
}
