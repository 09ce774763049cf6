//! Locks the output directory of a run, and writes the plan, the run record and the reports to it.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde_json::json;

use super::directory_lock::{DirectoryLock, LOCK_FILE};
use super::{output_files, previous_run};
use crate::commands::planning::secrets::{redact, redact_plan, without_inputs};
use crate::commands::{own_folders, stderr};
use crate::evidence::hashing::sha256_of;
use crate::evidence::source::HistoryFiles;
use crate::host::env::settings::{JUNIT_NAMES, parse_junit_names};
use crate::plan::Plan;
use crate::reports::command_result::CommandResult;
use crate::reports::service::facts::ServiceFacts;
use crate::reports::service::result::ServiceResult;
use crate::reports::{self, JUNIT_FILE};
use crate::saved::parts::is_merged;
use crate::saved::{
    EvidenceError, PLAN_FILE, REVISION_KEY, RUN_FILE, SERVICE_KEY, UNFINISHED_KEY, evidence_error,
};
use crate::verdict::{REVISION, RunRecord, RunReport};

/// The files to which the plan's units write their histories.
pub(crate) fn planned_histories(dir: &Path, plan: &Plan) -> HistoryFiles {
    plan.units.iter().map(|unit| (unit.id.clone(), Ok(dir.join(unit.history_path())))).collect()
}

/// Writes `plan.json`, without secrets and the inputs of services. Returns its SHA-256.
pub(super) fn write_plan(dir: &Path, plan: &Plan) -> Result<String, EvidenceError> {
    let plan = without_inputs(plan);
    let redacted = redact_plan(&plan).map_err(|e| evidence_error(&dir.join(PLAN_FILE), e))?;
    write_json(dir, PLAN_FILE, redacted.as_ref().unwrap_or(&plan))
}

/// Writes `run.json` with the current report revision.
pub(super) fn write_record(
    dir: &Path,
    run: &RunRecord,
    facts: Option<&ServiceFacts>,
    is_final: bool,
) -> Result<String, EvidenceError> {
    let path = dir.join(RUN_FILE);
    let redacted = redact(run).map_err(|e| evidence_error(&path, e))?;
    let mut value = serde_json::to_value(redacted.as_ref().unwrap_or(run))
        .map_err(|e| evidence_error(&path, e))?;
    value[REVISION_KEY] = REVISION.into();
    if let Some(facts) = facts {
        match redact(facts) {
            Ok(redacted) => value[SERVICE_KEY] = json!(redacted.as_ref().unwrap_or(facts)),
            // The verdicts do not depend on them.
            Err(error) => stderr::message(&format!("the reports lack the fault matrix: {error}")),
        }
    }
    if !is_final {
        value[UNFINISHED_KEY] = true.into();
    }
    write_json(dir, RUN_FILE, &value)
}

fn write_json(dir: &Path, name: &str, value: &impl Serialize) -> Result<String, EvidenceError> {
    let path = dir.join(name);
    let text = serde_json::to_string_pretty(value).map_err(|e| evidence_error(&path, e))? + "\n";
    reports::write_atomically(dir, name, &text).map_err(|e| evidence_error(&path, e))?;
    Ok(sha256_of(text.as_bytes()))
}

/// Writes the report files, with the JUnit test names that the environment selects.
pub(crate) fn write_reports(
    dir: &Path,
    report: &RunReport,
    service: Option<&ServiceResult>,
) -> io::Result<()> {
    let names = parse_junit_names(std::env::var(JUNIT_NAMES).ok()).map_err(io::Error::other)?;
    reports::write_all(dir, report, service, names, output_files::check_writable)
}

/// Sets the earlier run aside, and writes reports that say that the new one is unfinished. From
/// here on, no way to end can leave an earlier result in their place. The caller has the lock.
pub(crate) fn start_run(dir: &Path) -> io::Result<()> {
    previous_run::set_aside(dir)?;
    write_result(dir, &CommandResult::unfinished())
}

/// Writes the reports of a result without cells, except where a file is not ackproof's.
pub(crate) fn write_result(dir: &Path, result: &CommandResult) -> io::Result<()> {
    for (name, text) in result.files()? {
        if output_files::check_writable(dir, name).is_ok() {
            reports::write_atomically(dir, name, &text)?;
        }
    }
    Ok(())
}

/// Replaces the reports that are still those of [`start_run`]. The caller has the lock.
pub(crate) fn end_run(dir: &Path, result: &CommandResult) -> io::Result<()> {
    let unfinished_files = CommandResult::unfinished().files()?;
    for ((name, unfinished), (_, text)) in unfinished_files.into_iter().zip(result.files()?) {
        let path = dir.join(name);
        let has_same_size = path.metadata().is_ok_and(|file| file.len() == unfinished.len() as u64);
        if has_same_size && fs::read_to_string(path)? == unfinished {
            reports::write_atomically(dir, name, &text)?;
        }
    }
    Ok(())
}

/// Whether a command has written its run or its reports here. A merged run does not count.
pub(crate) fn has_output(dir: &Path) -> bool {
    let has_reports = output_files::is_ackproof_output(dir, JUNIT_FILE) && !is_merged(dir);
    has_reports || output_files::has_run(dir) || previous_run::exists(dir)
}

/// Fails if a new run would replace the evidence of a conformance report.
pub(crate) fn refuse_conformance_report(dir: &Path) -> Result<(), EvidenceError> {
    let mut runs = [dir.to_owned()].into_iter().chain(previous_run::find(dir));
    let Some(report) = runs.find_map(|run| output_files::conformance_report(&run)) else {
        return Ok(());
    };
    let reason = "this conformance report needs the evidence that a new run would replace; use \
                  another directory, or move this one";
    Err(evidence_error(&report, reason))
}

/// An output directory that is locked until this value is dropped.
#[derive(Debug)]
pub(crate) struct OutputDirectory {
    pub path: PathBuf,
    _lock: DirectoryLock,
}

/// Creates and locks the output directory, and leaves the files of an earlier run in place. Fails
/// if the directory is in use, has a conformance report, or has other files and no run.
pub(crate) fn claim(dir: &Path) -> Result<OutputDirectory, EvidenceError> {
    if dir.exists() && !dir.is_dir() {
        return Err(evidence_error(dir, "it is a file; specify a directory"));
    }
    refuse_conformance_report(dir)?;
    fs::create_dir_all(dir).map_err(|e| evidence_error(dir, e))?;
    let dir = dir.canonicalize().map_err(|e| evidence_error(dir, e))?;
    let is_empty = is_empty_except_for_lock(&dir).map_err(|e| evidence_error(&dir, e))?;
    if !is_empty && !has_output(&dir) {
        let reason = "it contains a merged run or files that are not ackproof output; use a new or \
                      empty directory";
        return Err(evidence_error(&dir, reason));
    }
    lock(dir)
}

/// Locks an existing directory.
pub(crate) fn lock(dir: PathBuf) -> Result<OutputDirectory, EvidenceError> {
    if let Err(error) = File::create_new(dir.join(LOCK_FILE))
        && error.kind() != io::ErrorKind::AlreadyExists
    {
        return Err(evidence_error(&dir, error));
    }
    let lock = DirectoryLock::acquire(&dir)?;
    own_folders::ignore_in_git(&dir);
    Ok(OutputDirectory { path: dir, _lock: lock })
}

impl OutputDirectory {
    /// Removes the files of an earlier run, and no others.
    pub(crate) fn clear(&self) -> Result<(), EvidenceError> {
        let files = output_files::all(&self.path);
        output_files::remove(&self.path, &files).map_err(|e| evidence_error(&self.path, e))
    }

    /// Fails if a run of this plan would overwrite a file that ackproof did not write.
    pub(super) fn check_writable(self, plan: &Plan) -> Result<Self, EvidenceError> {
        let plan = serde_json::to_value(plan).map_err(|e| evidence_error(&self.path, e))?;
        output_files::check_run_writable(&self.path, &plan)
            .map_err(|e| evidence_error(&self.path, e))?;
        Ok(self)
    }
}

impl Drop for OutputDirectory {
    /// Removes the directory if the run was refused before it wrote anything.
    fn drop(&mut self) {
        if is_empty_except_for_lock(&self.path).unwrap_or(false) {
            let _ = fs::remove_file(self.path.join(LOCK_FILE));
            own_folders::remove_unused_git_ignore(&self.path);
            let _ = fs::remove_dir(&self.path);
        }
    }
}

fn is_empty_except_for_lock(dir: &Path) -> io::Result<bool> {
    let mut paths = fs::read_dir(dir)?.filter_map(Result::ok).map(|entry| entry.path());
    Ok(paths.all(|path| path.ends_with(LOCK_FILE) || own_folders::is_git_ignore(&path)))
}

/// The output directory that contains a report.
pub(crate) fn directory_of(report: &Path) -> &Path {
    report.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
