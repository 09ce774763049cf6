//! `ackproof report merge`: copies shards and reruns into one self-contained run.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::commands::runner::directory_lock::DirectoryLock;
use crate::commands::runner::{output_dir, output_files, previous_run};
use crate::commands::{exit, output, run_reports, stderr};
use crate::evidence::limits::checked_file_size;
use crate::names::Outcome;
use crate::plan::Cell;
use crate::reports::service::result::ServiceResult;
use crate::reports::{self, json};
use crate::saved::parts::{
    MERGED_FILE, MERGED_VERSION, MergeIndex, PARTS_DIR, RunPart, SavedRun, is_merged,
};
use crate::saved::{PLAN_FILE, combine};
use crate::verdict::REVISION;

/// The name of a file until its copy is complete.
const STAGING: &str = ".ackproof-copy";

/// Merges the parts and writes their evidence and the reports into `out`.
pub(crate) fn merge(dirs: &[PathBuf], out: &Path) -> u8 {
    if let Err(error) = output_dir::refuse_conformance_report(out) {
        return output::fail(exit::USAGE, format!("cannot merge: {error}"));
    }
    match write_merged_run(dirs, out) {
        Ok((run, service)) => {
            require_shards(out, &run, output::print_report(&run.report, service.as_ref(), out))
        }
        Err(error) => {
            let message = format!("cannot merge: {error}");
            if let Err(error) = replace_earlier_reports(out, &message) {
                stderr::message(&format!("cannot replace the earlier reports: {error}"));
            }
            output::fail(exit::USAGE, message)
        }
    }
}

/// Puts an error in place of the reports of an earlier merge. Its evidence stays, for `judge`.
fn replace_earlier_reports(out: &Path, message: &str) -> io::Result<()> {
    if !is_merged(out) || MergeIndex::read(out).is_err() {
        return Ok(());
    }
    // Otherwise the reports belong to another command.
    let Ok(_lock) = DirectoryLock::acquire(out) else { return Ok(()) };
    output_files::remove(out, &output_files::documents(out))?;
    output_dir::write_result(out, &run_reports::outcome(exit::USAGE, message))
}

/// Prints the shards that a merged run lacks, which make a success inconclusive.
pub(crate) fn require_shards(dir: &Path, run: &SavedRun, code: u8) -> u8 {
    let missing = if is_merged(dir) { combine::missing_shards(&run.parts) } else { Vec::new() };
    if missing.is_empty() {
        return code;
    }
    stderr::message(&format!("incomplete run, missing: {}", missing.join(", ")));
    exit::at_least_inconclusive(code)
}

/// For commands that do not print the run's summary: warns if the run ended early or lacks a shard.
/// Both make a success inconclusive.
pub(crate) fn require_complete(dir: &Path, run: &SavedRun, code: u8) -> u8 {
    let code = require_shards(dir, run, code);
    let Some(reason) = reports::early_end_reason(&run.report) else { return code };
    stderr::message(&format!("{} ended early: {reason}", dir.display()));
    exit::at_least_inconclusive(code)
}

fn write_merged_run(
    dirs: &[PathBuf],
    out: &Path,
) -> Result<(SavedRun, Option<ServiceResult>), Box<dyn Error>> {
    if out.join(PLAN_FILE).exists() || previous_run::find(out).is_some() {
        let out = out.display();
        return Err(format!("{out} already contains a run; use a different --out").into());
    }
    let mut parts: Vec<RunPart> = Vec::new();
    for dir in dirs {
        parts.extend(SavedRun::load(dir)?.parts);
    }
    combine::require_same_run(&parts)?;
    combine::sort_by_start(&mut parts);
    reject_duplicate_cells(&parts)?;
    reports::file_names().try_for_each(|name| output_files::check_writable(out, name))?;
    let earlier_parts = match out.join(MERGED_FILE).symlink_metadata() {
        Ok(_) => MergeIndex::read(out).map_err(|e| format!("{e}; use a different --out"))?.parts,
        Err(_) => BTreeSet::new(),
    };
    fs::create_dir_all(out).map_err(|e| format!("{}: {e}", out.display()))?;
    let _lock = output_dir::lock(out.to_owned())?;
    let mut index = MergeIndex {
        version: MERGED_VERSION,
        revision: REVISION,
        parts: BTreeSet::new(),
        verdicts: None,
    };
    for part in parts {
        copy_part(&part, out).map_err(|e| format!("cannot copy {}: {e}", part.dir.display()))?;
        index.parts.insert(part.name);
    }
    output_files::remove(out, &output_files::documents(out))?;
    reports::write_atomically(out, MERGED_FILE, &json::to_pretty_string(&index)?)?;
    let (run, service) = SavedRun::seal(out)?;
    output_dir::write_reports(out, &run.report, service.as_ref())?;
    for name in earlier_parts.difference(&index.parts) {
        let dir = out.join(PARTS_DIR).join(name);
        if !dir.is_symlink() {
            output_files::remove(&dir, &output_files::all(&dir))?;
            let _ = fs::remove_dir(dir);
        }
    }
    Ok((run, service))
}

/// Copies through a staging file, because the source can be the target of an earlier merge.
fn copy_part(part: &RunPart, out: &Path) -> io::Result<()> {
    let staging = out.join(STAGING);
    let target = out.join(part.folder());
    for file in output_files::evidence(&part.dir) {
        let source = part.dir.join(&file);
        // A sparse file could fill the disk. Logs get the limit of an uncompressed history.
        if let Err(error) = checked_file_size(&source) {
            stderr::message(&format!("skipped {}: {error}", source.display()));
            continue;
        }
        let path = target.join(&file);
        fs::create_dir_all(path.parent().unwrap_or(&target))?;
        fs::copy(source, &staging)?;
        fs::rename(&staging, path)?;
    }
    Ok(())
}

#[derive(Debug, thiserror::Error)]
#[error("{}", output::format_list("duplicate cells", .0))]
struct DuplicateCells(Vec<DuplicateCell>);

#[derive(Debug, thiserror::Error)]
#[error("{id} is in both {} and {}", .first.display(), .second.display())]
struct DuplicateCell {
    id: String,
    first: PathBuf,
    second: PathBuf,
}

/// A cell may appear again only as the rerun of a failed or inconclusive result, or in another
/// shard of `try`.
fn reject_duplicate_cells(parts: &[RunPart]) -> Result<(), DuplicateCells> {
    let mut first_seen: BTreeMap<&str, (&RunPart, &Cell, Outcome)> = BTreeMap::new();
    let mut duplicates = Vec::new();
    let mut part_names = BTreeSet::new();
    for part in parts {
        let is_repeated_part = !part_names.insert(&part.name);
        for (cell, result) in part.evidence.plan.cells.iter().zip(&part.report.cells) {
            let Some(&(first_part, first_cell, outcome)) = first_seen.get(cell.id.as_str()) else {
                first_seen.insert(&cell.id, (part, cell, result.outcome));
                continue;
            };
            let can_rerun = matches!(outcome, Outcome::Fail | Outcome::Inconclusive);
            let is_rerun = can_rerun && first_cell == cell;
            if is_repeated_part || !(is_rerun || combine::may_overlap(first_part, part)) {
                let (first, second) = (first_part.dir.clone(), part.dir.clone());
                duplicates.push(DuplicateCell { id: cell.id.clone(), first, second });
            }
        }
    }
    if duplicates.is_empty() { Ok(()) } else { Err(DuplicateCells(duplicates)) }
}
