//! Loads a saved run from its output directory: the plan, the run record and the histories.

pub(crate) mod combine;
pub(crate) mod limit;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod parts;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use self::limit::Limit;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::seal::{root_hash, sha256_of_file};
use crate::evidence::source::Files;
use crate::evidence::store::history_path;
use crate::plan::{PLAN_VERSION, Plan};
use crate::verdict::{REVISION, RunRecord, RunReport, UnitRun};

/// Name of the plan below the output directory.
pub const PLAN: &str = "plan.json";
/// Name of the run's own record below the output directory.
pub const RUN: &str = "run.json";
/// Why a path is not accepted as evidence.
const NOT_HERE: &str = "not a regular file in the output directory";
/// Version of `run.json`.
pub const RUN_VERSION: u32 = 3;
/// The key of the report revision in `run.json`, where the root hash covers it.
pub(crate) const REVISION_KEY: &str = "revision";
/// Set in `run.json` until the run has ended.
pub(crate) const UNFINISHED_KEY: &str = "unfinished";

/// Evidence that cannot be judged at all.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {why}")]
pub struct EvidenceError {
    path: String,
    why: String,
}

pub(crate) fn error(path: &Path, why: impl std::fmt::Display) -> EvidenceError {
    EvidenceError { path: path.display().to_string(), why: why.to_string() }
}

/// All the evidence of a run.
#[derive(Debug)]
pub struct Evidence {
    pub plan: Plan,
    pub run: RunRecord,
    /// By unit: its history, or why it cannot be used.
    pub histories: BTreeMap<String, Result<History, String>>,
    pub root_hash: String,
}

/// Reads the evidence below `dir` and judges it.
///
/// # Errors
/// When plan or run record cannot be read; a damaged history affects only its own unit.
pub fn judge(dir: &Path) -> Result<RunReport, EvidenceError> {
    parts::SavedRun::load(dir).map(|run| run.report)
}

/// Reads the evidence below `dir`. For a merged run, pass one of the folders in `parts/`.
///
/// # Errors
/// When plan or run record cannot be read; a damaged history affects only its own unit.
pub fn gather(dir: &Path) -> Result<Evidence, EvidenceError> {
    let Verified { plan, run, files, root_hash } = verified(dir)?;
    let read = |path: PathBuf| History::read(&path).map_err(|e| e.to_string());
    let histories = files.into_iter().map(|(unit, path)| (unit, path.and_then(read))).collect();
    Ok(Evidence { plan, run, histories, root_hash })
}

/// The evidence of a run, with its histories hashed but not loaded.
pub(crate) struct Verified {
    pub plan: Plan,
    pub run: RunRecord,
    pub files: Files,
    pub root_hash: String,
}

fn verified(dir: &Path) -> Result<Verified, EvidenceError> {
    let (plan, run) = (plan(dir)?, record(dir)?);
    let mut hashes = Vec::new();
    for name in [PLAN, RUN] {
        let path = dir.join(name);
        hashes.push((name.to_owned(), sha256_of_file(&path).map_err(|e| error(&path, e))?));
    }
    // The plan defines every cell, so nothing can be judged if it was changed.
    if hashes[0].1 != run.plan_sha256 {
        return Err(error(&dir.join(PLAN), altered("it", &hashes[0].1)));
    }
    let mut files = BTreeMap::new();
    for (unit, ran) in &run.units {
        let path = part(dir, &ran.history);
        let found = path.as_ref().ok().and_then(|path| sha256_of_file(path).ok());
        let found = found.unwrap_or_default();
        let history = match path {
            Ok(path) if found == ran.sha256 => Ok(path),
            Err(error) if error.why == NOT_HERE => Err(format!("{} is {NOT_HERE}", ran.history)),
            _ => Err(altered(&ran.history, &found)),
        };
        hashes.push((ran.history.clone(), found));
        files.insert(unit.clone(), history);
    }
    Ok(Verified { plan, run, files, root_hash: root_hash(&hashes) })
}

/// The path of an evidence file, which must be a regular file inside the directory: the target of
/// a symlink can change, and reading a pipe or device can block.
fn part(dir: &Path, name: &str) -> Result<PathBuf, EvidenceError> {
    let path = dir.join(name);
    let real = |path: &Path| path.canonicalize().map_err(|e| error(path, e));
    let (home, found) = (real(dir)?, real(&path)?);
    let is_here = found == home.join(name) && found.starts_with(&home) && found.is_file();
    if is_here { Ok(path) } else { Err(error(&path, NOT_HERE)) }
}

/// The plan of a run.
///
/// # Errors
/// When it cannot be read, or has another version than this program reads.
pub fn plan(dir: &Path) -> Result<Plan, EvidenceError> {
    versioned(&part(dir, PLAN)?, PLAN_VERSION)
}

/// The run record, `run.json`.
///
/// # Errors
/// When it cannot be read, or has another version than this program reads.
pub fn record(dir: &Path) -> Result<RunRecord, EvidenceError> {
    record_and_revision(dir).map(|(record, _)| record)
}

/// The run record and the revision of the run's reports, which is 1 if none is recorded.
pub(crate) fn record_and_revision(dir: &Path) -> Result<(RunRecord, u32), EvidenceError> {
    let path = part(dir, RUN)?;
    let mut fields: Map<String, Value> = versioned(&path, RUN_VERSION)?;
    let found = fields.remove(REVISION_KEY).unwrap_or_else(|| Value::from(1));
    let Some(revision) = (1..=REVISION).find(|known| found == *known) else {
        let why = format!("unsupported revision {found} (expected 1 to {REVISION})");
        return Err(error(&path, format!("{why}; use the ackproof version that wrote it")));
    };
    let is_unfinished = fields.remove(UNFINISHED_KEY) == Some(Value::Bool(true));
    let mut record: RunRecord =
        serde_json::from_value(Value::Object(fields.clone())).map_err(|e| error(&path, e))?;
    let known = serde_json::to_value(&record).map_err(|e| error(&path, e))?;
    if let Some(key) = fields.keys().find(|key| known.get(key.as_str()).is_none()) {
        return Err(error(&path, format!("unknown field `{key}`")));
    }
    if is_unfinished {
        for unit in plan(dir)?.units {
            if let Entry::Vacant(entry) = record.units.entry(unit.id)
                && let Some(ran) = sealed(dir, &record.id, entry.key(), unit.workload.events)
            {
                entry.insert(ran);
            }
        }
    }
    Ok((record, revision))
}

/// A unit whose history was sealed after the last checkpoint of a killed run.
fn sealed(dir: &Path, run_id: &str, unit_id: &str, events: u32) -> Option<UnitRun> {
    let history = history_path(unit_id, events);
    let path = part(dir, &history).ok()?;
    let found = History::read_global(&path).ok()?;
    let (first, last) = (found.records().first()?, found.records().last()?);
    let Event::Unit { run, unit, .. } = &first.event else { return None };
    if run != run_id || unit != unit_id {
        return None;
    }
    Some(UnitRun {
        history,
        sha256: sha256_of_file(&path).ok()?,
        started_ms: first.at_us / 1000,
        duration_ms: last.at_us.saturating_sub(first.at_us) / 1000,
        waits: Vec::new(),
    })
}

/// Reads a JSON document after checking its format version.
///
/// # Errors
/// When it cannot be read, or has another version.
pub fn versioned<T: DeserializeOwned>(path: &Path, known: u32) -> Result<T, EvidenceError> {
    parse_versioned(path, &Limit::EVIDENCE.file(path)?, known)
}

pub(crate) fn parse_versioned<T: DeserializeOwned>(
    path: &Path,
    text: &str,
    known: u32,
) -> Result<T, EvidenceError> {
    let value: Value = serde_json::from_str(text).map_err(|e| error(path, e))?;
    match value["version"].as_u64() {
        Some(found) if found == u64::from(known) => {
            serde_json::from_value(value).map_err(|e| error(path, e))
        }
        Some(found) => {
            let why = format!("unsupported format version {found}: expected {known}");
            Err(error(path, why))
        }
        None => Err(error(path, "missing `version`: expected a file written by an ackproof run")),
    }
}

fn altered(name: &str, found: &str) -> String {
    if found.is_empty() {
        return format!("{name} is missing or cannot be read");
    }
    format!("{name} was changed after the run: its SHA-256 differs")
}

#[cfg(feature = "servers")]
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Result<T, EvidenceError> {
    serde_json::from_str(&Limit::EVIDENCE.file(path)?).map_err(|e| error(path, e))
}
