//! Claims the output directory of a run and writes evidence into it.

use std::fs::File;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::hidden::HIDE;
use super::{output, owned, previous};
use crate::evidence::seal::sha256_of;
use crate::evidence::secrets;
use crate::plan::Plan;
use crate::saved::{REVISION_KEY, UNFINISHED_KEY, error};
use crate::verdict::{REVISION, RunRecord};

pub use crate::saved::{
    Evidence, EvidenceError, PLAN, RUN, RUN_VERSION, gather, judge, plan, record, versioned,
};

/// Locked while a run writes into the directory.
const LOCK: &str = ".ackproof.lock";

/// Writes a part of the evidence, whole or not at all, and gives its SHA-256.
///
/// # Errors
/// When it cannot be written, or what a user wants hidden leaves nothing that can be read again.
pub fn write<T: Serialize + DeserializeOwned>(
    dir: &Path,
    name: &str,
    value: &T,
) -> Result<String, EvidenceError> {
    let redacted = redacted(&dir.join(name), value)?;
    store(dir, name, redacted.as_ref().unwrap_or(value))
}

/// Writes `run.json` with the current report revision.
pub(crate) fn write_record(
    dir: &Path,
    run: &RunRecord,
    is_final: bool,
) -> Result<String, EvidenceError> {
    let path = dir.join(RUN);
    let redacted = redacted(&path, run)?;
    let mut value =
        serde_json::to_value(redacted.as_ref().unwrap_or(run)).map_err(|e| error(&path, e))?;
    value[REVISION_KEY] = REVISION.into();
    if !is_final {
        value[UNFINISHED_KEY] = true.into();
    }
    store(dir, RUN, &value)
}

/// Applies the user's redaction patterns, if there are any.
fn redacted<T: Serialize + DeserializeOwned>(
    path: &Path,
    value: &T,
) -> Result<Option<T>, EvidenceError> {
    let whole = serde_json::to_value(value).map_err(|e| error(path, e))?;
    secrets::without_own(&whole).map(serde_json::from_value::<T>).transpose().map_err(|e| {
        error(path, format!("a pattern in {HIDE} redacts a required value: {e}; narrow it"))
    })
}

fn store(dir: &Path, name: &str, value: &impl Serialize) -> Result<String, EvidenceError> {
    let path = dir.join(name);
    let text = serde_json::to_string_pretty(value).map_err(|e| error(&path, e))? + "\n";
    crate::reports::write_atomically(dir, name, &text).map_err(|e| error(&path, e))?;
    Ok(sha256_of(text.as_bytes()))
}

/// An output directory that this run alone may write, until it is dropped.
#[derive(Debug)]
pub struct OutputDirectory {
    pub path: PathBuf,
    _lock: Flock<File>,
}

/// Takes the output directory for this run; what an earlier run wrote there stays as it is.
///
/// # Errors
/// When it cannot be created, holds anything but a run's output, or is in use.
pub fn claim(dir: &Path) -> Result<OutputDirectory, EvidenceError> {
    if dir.exists() && !dir.is_dir() {
        return Err(error(dir, "it is a file; specify a directory"));
    }
    std::fs::create_dir_all(dir).map_err(|e| error(dir, e))?;
    let dir = dir.canonicalize().map_err(|e| error(dir, e))?;
    if !holds_nothing_else(&dir, LOCK).map_err(|e| error(&dir, e))?
        && !owned::has_run(&dir)
        && !previous::is_pending(&dir)
    {
        let why = "it contains a merged run or files that are not ackproof output; use a new or \
                   empty directory";
        return Err(error(&dir, why));
    }
    lock(dir)
}

/// Locks an existing directory, and restores the output that a killed run had set aside.
pub(super) fn lock(dir: PathBuf) -> Result<OutputDirectory, EvidenceError> {
    let lock = File::create(dir.join(LOCK)).map_err(|e| error(&dir, e))?;
    let lock = Flock::lock(lock, FlockArg::LockExclusiveNonblock)
        .map_err(|_| error(&dir, "it is in use by another run; use a different directory"))?;
    previous::restore(&dir).map_err(|e| error(&dir, e))?;
    Ok(OutputDirectory { path: dir, _lock: lock })
}

impl OutputDirectory {
    /// Removes what an earlier run wrote, and nothing else: from here on this run is what is here.
    ///
    /// # Errors
    /// When something cannot be removed.
    pub fn clear(&self) -> Result<(), EvidenceError> {
        owned::remove(&self.path, &owned::all(&self.path)).map_err(|e| error(&self.path, e))
    }

    /// Fails if a run of this plan would overwrite a file that ackproof did not write.
    pub(super) fn for_plan(self, plan: &Plan) -> Result<Self, EvidenceError> {
        let plan = serde_json::to_value(plan).map_err(|e| error(&self.path, e))?;
        for dir in [&self.path, &self.path.join(previous::FAILED)] {
            if dir.is_file() {
                return Err(error(dir, "it is not ackproof output; move it"));
            }
            owned::may_run(dir, &plan).map_err(|e| error(dir, e))?;
        }
        Ok(self)
    }
}

impl Drop for OutputDirectory {
    /// A run that was refused before it wrote anything leaves no folder of its own.
    fn drop(&mut self) {
        if let Err(error) = previous::restore(&self.path) {
            output::message(&format!("cannot restore the previous run: {error}"));
        }
        if holds_nothing_else(&self.path, LOCK).unwrap_or(false) {
            let _ = std::fs::remove_file(self.path.join(LOCK));
            let _ = std::fs::remove_dir(&self.path);
        }
    }
}

fn holds_nothing_else(dir: &Path, name: &str) -> std::io::Result<bool> {
    Ok(std::fs::read_dir(dir)?.filter_map(Result::ok).all(|entry| entry.file_name() == name))
}

/// The output directory that contains a report.
pub(crate) fn directory_of(report: &Path) -> &Path {
    report.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
