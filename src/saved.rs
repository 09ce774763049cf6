//! Loads a saved run from its output directory: the plan, the run record and the histories.

pub(crate) mod combine;
mod damage;
pub(crate) mod digests;
pub(crate) mod limit;
pub(crate) mod parts;
mod service_result;
mod shards;
pub(crate) mod verify;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use self::digests::{DIGESTS_KEY, VerdictDigests};
use self::limit::SizeLimit;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::hashing::{root_hash, sha256_of_file};
use crate::evidence::limits::checked_file_size;
use crate::evidence::source::{HistoryFiles, UnusableHistory};
use crate::evidence::store::find_history;
use crate::names::erased;
use crate::plan::{PLAN_VERSION, Plan};
use crate::reports::service::facts::{FACTS_VERSION, ServiceFacts};
use crate::verdict::{REVISION, RunRecord, RunReport, UnitRun};

/// The file name of the plan in the output directory.
pub(crate) const PLAN_FILE: &str = "plan.json";
/// The file name of the run record in the output directory.
pub(crate) const RUN_FILE: &str = "run.json";
const NOT_A_LOCAL_FILE: &str = "not a regular file in the output directory";
/// The format version of `run.json`.
pub(crate) const RUN_VERSION: u32 = 3;
/// The key of the report revision in `run.json`, where the root hash covers it.
pub(crate) const REVISION_KEY: &str = "revision";
/// The key of the [`ServiceFacts`] in `run.json`.
pub(crate) const SERVICE_KEY: &str = "service";
/// Set in `run.json` until the run has ended.
pub(crate) const UNFINISHED_KEY: &str = "unfinished";

/// Evidence that cannot be judged at all.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{path}: {why}")]
pub struct EvidenceError {
    path: String,
    why: String,
}

pub(crate) fn evidence_error(path: &Path, reason: impl std::fmt::Display) -> EvidenceError {
    EvidenceError { path: path.display().to_string(), why: reason.to_string() }
}

/// All the evidence of a run.
#[derive(Debug)]
pub struct Evidence {
    pub plan: Plan,
    pub run: RunRecord,
    /// By unit: its history, or why it cannot be used.
    pub histories: BTreeMap<String, Result<History, UnusableHistory>>,
    pub root_hash: String,
}

/// Reads the evidence in `dir` and judges it.
///
/// # Errors
/// When the run record cannot be read, or the plan or a history is missing or was changed.
pub fn judge(dir: &Path) -> Result<RunReport, EvidenceError> {
    parts::SavedRun::load_intact(dir).map(|run| run.report)
}

/// Reads the evidence in `dir`, with the reason for each history that cannot be used. For a merged
/// run, pass one of the folders in `parts/`.
pub fn read_evidence(dir: &Path) -> Result<Evidence, EvidenceError> {
    let VerifiedEvidence { plan, run, files, root_hash } = verify_hashes(dir)?;
    let load =
        |path: PathBuf| History::read(&path).map_err(|e| UnusableHistory::Invalid(Arc::new(e)));
    let histories = files.into_iter().map(|(unit, path)| (unit, path.and_then(load))).collect();
    Ok(Evidence { plan, run, histories, root_hash })
}

/// The evidence of a run, with its histories hashed but not loaded.
pub(crate) struct VerifiedEvidence {
    pub plan: Plan,
    pub run: RunRecord,
    pub files: HistoryFiles,
    pub root_hash: String,
}

fn verify_hashes(dir: &Path) -> Result<VerifiedEvidence, EvidenceError> {
    let plan = read_plan(dir)?;
    let run = read_run_record(dir)?;
    // The plan defines every cell, so nothing can be judged if it was changed.
    require_unchanged_plan(dir, &run)?;
    let mut hashes =
        vec![(PLAN_FILE.to_owned(), run.plan_sha256.clone()), name_and_hash(dir, RUN_FILE)?];
    let mut files = BTreeMap::new();
    for (unit_id, unit_run) in &run.units {
        let name = &unit_run.history;
        let path = evidence_path(dir, name);
        // Hashing a huge file would take long, even if it is sparse.
        if let Ok(path) = &path
            && let Err(error) = checked_file_size(path)
        {
            hashes.push((name.clone(), String::new()));
            let too_large =
                UnusableHistory::TooLarge { name: name.clone(), error: Arc::new(error) };
            files.insert(unit_id.clone(), Err(too_large));
            continue;
        }
        let hash = path.as_ref().ok().and_then(|path| sha256_of_file(path).ok());
        let hash = hash.unwrap_or_default();
        let history = match path {
            Ok(path) if hash == unit_run.sha256 => Ok(path),
            Err(e) if e.why == NOT_A_LOCAL_FILE => {
                Err(UnusableHistory::NotLocal { name: name.clone() })
            }
            _ => Err(mismatch_reason(name, &hash)),
        };
        hashes.push((name.clone(), hash));
        files.insert(unit_id.clone(), history);
    }
    Ok(VerifiedEvidence { plan, run, files, root_hash: root_hash(&hashes) })
}

fn require_unchanged_plan(dir: &Path, run: &RunRecord) -> Result<(), EvidenceError> {
    let (_, hash) = name_and_hash(dir, PLAN_FILE)?;
    if hash != run.plan_sha256 {
        return Err(evidence_error(&dir.join(PLAN_FILE), mismatch_reason("it", &hash)));
    }
    Ok(())
}

/// A file's entry in the root hash.
fn name_and_hash(dir: &Path, name: &str) -> Result<(String, String), EvidenceError> {
    let path = dir.join(name);
    Ok((name.to_owned(), sha256_of_file(&path).map_err(|e| evidence_error(&path, e))?))
}

/// The path of an evidence file, which must be a regular file inside the directory: the target of
/// a symlink can change, and reading a pipe or device can block.
fn evidence_path(dir: &Path, name: &str) -> Result<PathBuf, EvidenceError> {
    let path = dir.join(name);
    let real_dir = dir.canonicalize().map_err(|e| evidence_error(dir, e))?;
    let real_path = path.canonicalize().map_err(|e| evidence_error(&path, e))?;
    let is_inside = real_path == real_dir.join(name) && real_path.starts_with(&real_dir);
    if is_inside && real_path.is_file() {
        Ok(path)
    } else {
        Err(evidence_error(&path, NOT_A_LOCAL_FILE))
    }
}

/// Reads `plan.json`, and rejects an unsupported format version.
pub fn read_plan(dir: &Path) -> Result<Plan, EvidenceError> {
    read_versioned(&evidence_path(dir, PLAN_FILE)?, PLAN_VERSION)
}

/// Reads `run.json`, and rejects an unsupported format version.
pub(crate) fn read_run_record(dir: &Path) -> Result<RunRecord, EvidenceError> {
    read_run_file(dir).map(|file| file.record)
}

/// The content of `run.json`.
struct RunFile {
    record: RunRecord,
    /// The revision of the run's reports, which is 1 if none is recorded.
    revision: u32,
    facts: Option<ServiceFacts>,
    digests: Option<VerdictDigests>,
}

fn read_run_file(dir: &Path) -> Result<RunFile, EvidenceError> {
    let path = evidence_path(dir, RUN_FILE)?;
    let mut fields: Map<String, Value> = read_versioned(&path, RUN_VERSION)?;
    let stored = fields.remove(REVISION_KEY).unwrap_or_else(|| Value::from(1));
    let Some(revision) = (1..=REVISION).find(|supported| stored == *supported) else {
        let problem = format!("unsupported revision {stored} (expected 1 to {REVISION})");
        return Err(evidence_error(
            &path,
            format!("{problem}; use the ackproof version that wrote it"),
        ));
    };
    let is_unfinished = fields.remove(UNFINISHED_KEY) == Some(Value::Bool(true));
    let facts = fields.remove(SERVICE_KEY).map(|facts| parse_facts(&path, facts)).transpose()?;
    let digests = fields.remove(DIGESTS_KEY).map(erased::from_value::<VerdictDigests>).transpose();
    let digests = digests.map_err(|e| evidence_error(&path, format!("`{DIGESTS_KEY}`: {e}")))?;
    let mut record: RunRecord =
        erased::from_value(Value::Object(fields.clone())).map_err(|e| evidence_error(&path, e))?;
    let known_fields = serde_json::to_value(&record).map_err(|e| evidence_error(&path, e))?;
    if let Some(key) = fields.keys().find(|key| known_fields.get(key.as_str()).is_none()) {
        return Err(evidence_error(&path, format!("unknown field `{key}`")));
    }
    if is_unfinished {
        for unit in read_plan(dir)?.units {
            if let Entry::Vacant(entry) = record.units.entry(unit.id)
                && let Some(unit_run) = recover_unit(dir, &record.id, entry.key())
            {
                entry.insert(unit_run);
            }
        }
    }
    Ok(RunFile { record, revision, facts, digests })
}

fn parse_facts(path: &Path, facts: Value) -> Result<ServiceFacts, EvidenceError> {
    let invalid = |reason: String| evidence_error(path, format!("`{SERVICE_KEY}`: {reason}"));
    check_version(path, facts["version"].as_u64(), FACTS_VERSION).map_err(|e| invalid(e.why))?;
    erased::from_value(facts).map_err(|e| invalid(e.to_string()))
}

/// Rebuilds the entry of a unit whose history was sealed after the last checkpoint of a killed run.
fn recover_unit(dir: &Path, run_id: &str, unit_id: &str) -> Option<UnitRun> {
    let name = find_history(dir, unit_id);
    let path = evidence_path(dir, &name).ok()?;
    let history = History::read_global(&path).ok()?;
    let first = history.records().first()?;
    let last = history.records().last()?;
    let Event::Unit { run, unit, .. } = &first.event else { return None };
    if run != run_id || unit != unit_id {
        return None;
    }
    Some(UnitRun {
        history: name,
        sha256: sha256_of_file(&path).ok()?,
        started_ms: first.at_us / 1000,
        duration_ms: last.at_us.saturating_sub(first.at_us) / 1000,
        waits: Vec::new(),
    })
}

/// Reads a JSON document, and rejects it unless it has the expected format version.
pub(crate) fn read_versioned<T: DeserializeOwned>(
    path: &Path,
    expected: u32,
) -> Result<T, EvidenceError> {
    #[derive(Deserialize)]
    struct Versioned {
        version: Option<u64>,
    }
    // Parsed without a `Value`, which would take many times the size of a large plan.
    let text = SizeLimit::EVIDENCE.read_json_text(path)?;
    let version = match serde_json::from_str::<Versioned>(&text) {
        Ok(document) => document.version,
        Err(error) if error.is_data() => None,
        Err(error) => return Err(evidence_error(path, error)),
    };
    check_version(path, version, expected)?;
    erased::from_json(&text).map_err(|e| evidence_error(path, e))
}

/// Unlike [`read_versioned`], it accepts duplicate keys, so that `verify` can report them.
pub(crate) fn parse_versioned<T: DeserializeOwned>(
    path: &Path,
    text: &str,
    expected: u32,
) -> Result<T, EvidenceError> {
    let value: Value = serde_json::from_str(text).map_err(|e| evidence_error(path, e))?;
    check_version(path, value["version"].as_u64(), expected)?;
    erased::from_value(value).map_err(|e| evidence_error(path, e))
}

fn check_version(path: &Path, version: Option<u64>, expected: u32) -> Result<(), EvidenceError> {
    match version {
        Some(version) if version == u64::from(expected) => Ok(()),
        Some(version) => Err(evidence_error(
            path,
            format!("unsupported format version {version}: expected {expected}"),
        )),
        None => Err(evidence_error(
            path,
            "missing `version`: expected a file written by an ackproof run",
        )),
    }
}

fn mismatch_reason(name: &str, actual_hash: &str) -> UnusableHistory {
    let name = name.to_owned();
    if actual_hash.is_empty() {
        UnusableHistory::Missing { name }
    } else {
        UnusableHistory::Changed { name }
    }
}

pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, EvidenceError> {
    erased::from_json(&SizeLimit::EVIDENCE.read_json_text(path)?)
        .map_err(|e| evidence_error(path, e))
}
