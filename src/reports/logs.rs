//! Reads the last lines of the worker and server logs of failed and inconclusive cells, for the
//! HTML report. Logs help with debugging, but they are not evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::iter;
use std::path::{Path, PathBuf};

use super::wording;
use crate::evidence::secrets::{redact, without_colours};
use crate::names::Cause;
use crate::verdict::{CellReport, RunReport};

const TAIL_BYTES: u64 = 2_000;
const MAX_LOGS_PER_CELL: usize = 6;
/// The logs of further cells are only on disk.
const MAX_CELLS: usize = 20;

/// The end of one log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogTail {
    /// Relative to the output directory.
    pub path: String,
    pub text: String,
}

/// The tails of the non-empty logs in the output directory `dir`, by cell id.
pub fn tails(dir: &Path, report: &RunReport) -> BTreeMap<String, Vec<LogTail>> {
    let needs_logs =
        |cell: &&CellReport| wording::is_problem(cell) && !wording::was_interrupted(cell);
    let mut cells: Vec<&CellReport> = report.cells.iter().filter(needs_logs).collect();
    // Worst first, as in the HTML report.
    cells.sort_by_key(|cell| cell.outcome);
    cells.into_iter().take(MAX_CELLS).map(|cell| (cell.id.clone(), cell_tails(dir, cell))).collect()
}

/// The directory of the cell's shard in a merged run, as a path prefix. Empty for other runs.
pub(super) fn shard_prefix(cell: &CellReport) -> &str {
    match cell.histories.first().and_then(|history| history.path.split_once("histories/")) {
        Some((prefix, _)) if prefix.starts_with("parts/") => prefix,
        _ => "",
    }
}

/// The id of the unit that a cell shows.
pub(super) fn shown_unit(cell: &CellReport) -> Option<&str> {
    let repetition = cell.rate.as_ref().map(|rate| rate.shown.as_str());
    repetition.or_else(|| cell.histories.first().map(|history| history.unit.as_str()))
}

/// The folder with the worker logs of that unit, relative to the output directory.
pub(super) fn unit_folder(cell: &CellReport) -> Option<String> {
    let unit = shown_unit(cell).filter(|unit| is_plain_file_name(unit))?;
    Some(format!("{}logs/{unit}", shard_prefix(cell)))
}

fn cell_tails(dir: &Path, cell: &CellReport) -> Vec<LogTail> {
    let shard = shard_prefix(cell);
    let mut paths = Vec::new();
    if let Some(folder) = unit_folder(cell) {
        let names = sorted_file_names(&dir.join(&folder));
        paths.extend(names.iter().map(|name| format!("{folder}/{name}")));
    }
    let may_be_server_problem = matches!(
        cell.cause,
        Some(Cause::Environment | Cause::Oom | Cause::HealNotVerified | Cause::Deadline)
    );
    let server = format!("{}-{}", cell.broker, cell.server_pin);
    if may_be_server_problem && is_plain_file_name(&server) {
        // A version can have several servers, and a cell does not record which one it used.
        let numbered_logs = (2..).map(|nth| format!("{shard}logs/{server}-{nth}.log"));
        let server_logs = iter::once(format!("{shard}logs/{server}.log")).chain(numbered_logs);
        paths.extend(server_logs.take_while(|path| dir.join(path).is_file()));
    }
    let tails = paths.into_iter().filter_map(|path| read_tail(dir, path, TAIL_BYTES));
    tails.take(MAX_LOGS_PER_CELL).collect()
}

/// Empty if the directory cannot be read.
pub(super) fn sorted_file_names(dir: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

fn is_plain_file_name(name: &str) -> bool {
    !name.contains('/') && name != ".." && name != "."
}

/// The full path, if it is a regular file inside `dir` and no symbolic link leads to it.
pub(super) fn file_inside(dir: &Path, path: &str) -> Option<PathBuf> {
    let dir = dir.canonicalize().ok()?;
    let full_path = dir.join(path);
    let is_canonical = full_path.canonicalize().is_ok_and(|canonical| canonical == full_path);
    (is_canonical && full_path.starts_with(dir) && full_path.is_file()).then_some(full_path)
}

pub(super) fn read_start(dir: &Path, path: &str, max_bytes: u64) -> Option<Vec<u8>> {
    let file = File::open(file_inside(dir, path)?).ok()?;
    let mut bytes = Vec::new();
    file.take(max_bytes).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

pub(super) fn read_tail(dir: &Path, path: String, max_bytes: u64) -> Option<LogTail> {
    let full_path = file_inside(dir, &path)?;
    let length = fs::metadata(&full_path).ok()?.len();
    let mut file = File::open(full_path).ok()?;
    file.seek(SeekFrom::Start(length.saturating_sub(max_bytes))).ok()?;
    let mut bytes = Vec::new();
    file.take(max_bytes).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let lines = match text.split_once('\n') {
        // The first line is incomplete, unless the log starts with it. It stays if it is the last.
        Some((_, rest)) if length > max_bytes && !rest.trim().is_empty() => rest,
        _ => &*text,
    };
    let plain = without_colours(lines);
    (!plain.trim().is_empty())
        .then(|| LogTail { path, text: redact(plain.trim_end()).into_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tail_loses_its_colours_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let log = "\u{1b}[1;31mERROR\u{1b}[m token=\u{1b}[0mabc123xyz \u{1b}[2Jtimeout";
        fs::write(dir.path().join("log"), log).unwrap();
        let tail = read_tail(dir.path(), "log".into(), 99).unwrap();
        assert_eq!(tail.text, "ERROR token=*** \u{1b}[2Jtimeout");
    }

    #[test]
    fn a_tail_has_whole_lines_or_else_the_end_of_the_last_line() {
        let dir = tempfile::tempdir().unwrap();
        for (log, expected) in
            [("starting\ncrashed\n", "crashed"), ("it has crashed\n", "s crashed")]
        {
            fs::write(dir.path().join("log"), log).unwrap();
            assert_eq!(read_tail(dir.path(), "log".into(), 10).unwrap().text, expected);
        }
    }
}
