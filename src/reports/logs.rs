//! Ends of the logs of workers and servers, for cells that somebody has to look into.
//! The output directory and the verdicts come in; the last lines of each log come out.
//! It must never follow a link or read a whole log: a log is no evidence, only a help.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::iter;
use std::path::{Path, PathBuf};

use crate::evidence::secrets::hide;
use crate::names::{Cause, Outcome};
use crate::verdict::{CellReport, RunReport};

/// Bytes of a log that are shown.
const TAIL: u64 = 2_000;
/// Logs of one cell that are shown.
const LOGS: usize = 6;
/// Cells whose logs are shown; those of the others are on disk.
const CELLS: usize = 20;

/// The end of one log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogTail {
    /// Below the output directory.
    pub path: String,
    pub text: String,
}

/// Logs below `dir` by the id of the cell that is not decided or broken; without empty ones.
pub fn tails(dir: &Path, report: &RunReport) -> BTreeMap<String, Vec<LogTail>> {
    let unclear = |cell: &&CellReport| {
        matches!(cell.outcome, Outcome::Fail | Outcome::Inconclusive)
            && cell.cause != Some(Cause::Cancelled)
    };
    let mut cells: Vec<&CellReport> = report.cells.iter().filter(unclear).collect();
    // As the page has them.
    cells.sort_by_key(|cell| cell.outcome);
    cells.into_iter().take(CELLS).map(|cell| (cell.id.clone(), of_cell(dir, cell))).collect()
}

/// In a merged run, the logs are in the cell's part.
pub(super) fn part(cell: &CellReport) -> &str {
    let history = cell.histories.first().and_then(|own| own.path.split_once("histories/"));
    let part = history.map(|(part, _)| part).filter(|part| part.starts_with("parts/"));
    part.unwrap_or_default()
}

fn of_cell(dir: &Path, cell: &CellReport) -> Vec<LogTail> {
    let part = part(cell);
    let told = cell.rate.as_ref().map(|rate| rate.shown.as_str());
    let unit = told.or_else(|| cell.histories.first().map(|history| history.unit.as_str()));
    let mut paths = unit.filter(|unit| is_name(unit)).map_or_else(Vec::new, |unit| {
        let folder = format!("{part}logs/{unit}");
        let entries = fs::read_dir(dir.join(&folder)).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let mut paths: Vec<String> = names.map(|name| format!("{folder}/{name}")).collect();
        paths.sort();
        paths
    });
    let by_server = matches!(
        cell.cause,
        Some(Cause::Environment | Cause::Oom | Cause::HealNotVerified | Cause::Deadline)
    );
    let server = format!("{}-{}", cell.broker, cell.server_pin);
    if by_server && is_name(&server) {
        // A version can have several servers, and a cell does not say which was its own.
        let others = (2..).map(|nth| format!("{part}logs/{server}-{nth}.log"));
        let all = iter::once(format!("{part}logs/{server}.log")).chain(others);
        paths.extend(all.take_while(|path| dir.join(path).is_file()));
    }
    paths.into_iter().filter_map(|path| tail(dir, path)).take(LOGS).collect()
}

/// Whether it names something in a folder, and nothing outside of it.
fn is_name(name: &str) -> bool {
    !name.contains('/') && name != ".." && name != "."
}

/// A regular file inside `dir`, with no link on the way to it.
pub(super) fn own_file(dir: &Path, path: &str) -> Option<PathBuf> {
    let dir = dir.canonicalize().ok()?;
    let place = dir.join(path);
    let is_own = place.canonicalize().is_ok_and(|real| real == place);
    (is_own && place.starts_with(dir) && place.is_file()).then_some(place)
}

fn tail(dir: &Path, path: String) -> Option<LogTail> {
    let place = own_file(dir, &path)?;
    let length = fs::metadata(&place).ok()?.len();
    let mut file = File::open(place).ok()?;
    file.seek(SeekFrom::Start(length.saturating_sub(TAIL))).ok()?;
    let mut bytes = Vec::new();
    file.take(TAIL).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    // The first line is cut somewhere, unless the log begins there.
    let whole =
        if length > TAIL { text.split_once('\n').map_or(&*text, |(_, rest)| rest) } else { &text };
    (!whole.trim().is_empty()).then(|| LogTail { path, text: hide(whole.trim_end()).into_owned() })
}
