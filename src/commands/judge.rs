//! `ackproof judge`: recomputes the verdicts of a saved run and rewrites its reports. It uses only
//! the evidence (no server, suite file or clock), so an unchanged run gives the same bytes.

use std::path::Path;

use super::error::Error;
use super::report::merge;
use super::verify::StoredDocument;
use super::{exit, output, stderr};
use crate::commands::runner::directory_lock::DirectoryLock;
use crate::commands::runner::output_dir;
use crate::reports::{self, JSON_FILE};
use crate::saved::EvidenceError;
use crate::saved::limit::SizeLimit;
use crate::saved::parts::SavedRun;
use crate::saved::verify::rejudge::RejudgedRun;

/// The new name of a report that does not match the evidence.
const BACKUP_FILE: &str = "report.json.former";

/// Judges the run in `dir`, prints whether `report.json` changed and returns the exit code.
pub(crate) fn judge(dir: &Path) -> Result<u8, Error> {
    let (_lock, previous, rejudged) =
        load(dir).map_err(|error| Error::Usage(format!("cannot judge: {error}")))?;
    let report = &rejudged.run.report;
    let service = rejudged.service.as_ref();
    let code =
        merge::require_shards(dir, &rejudged.run, output::print_report(report, service, dir));
    let current = reports::json::render(report, service)
        .map_err(|error| Error::Inconclusive(format!("cannot render the report: {error}")))?;
    let (message, comparison_code) = match previous {
        None => (String::from("judged from the evidence; there was no previous report"), exit::OK),
        Some(previous) if previous == current.as_bytes() => {
            (String::from("judged again: the report is the same, byte for byte"), exit::OK)
        }
        Some(previous) => supersede(dir, &rejudged, &previous),
    };
    if let Err(error) = output_dir::write_reports(dir, report, service) {
        let message = format!("the verdicts above are valid, but a report is missing: {error}");
        return Ok(output::fail(exit::at_least_inconclusive(code), message));
    }
    stderr::message(&message);
    Ok(if code == exit::OK { comparison_code } else { code })
}

/// Locks the run, reads its previous `report.json`, if there is one, and judges the evidence.
fn load(dir: &Path) -> Result<(DirectoryLock, Option<Vec<u8>>, RejudgedRun), EvidenceError> {
    let lock = DirectoryLock::acquire(dir)?;
    let path = dir.join(JSON_FILE);
    let previous = if path.is_file() { Some(SizeLimit::REPORT.read_bytes(&path)?) } else { None };
    Ok((lock, previous, RejudgedRun::new(SavedRun::load_intact(dir)?, dir)))
}

/// Backs up a report that differs from the new one. Returns the explanation and an exit code.
fn supersede(dir: &Path, rejudged: &RejudgedRun, previous: &[u8]) -> (String, u8) {
    let stored = StoredDocument::read(&dir.join(JSON_FILE)).ok();
    let changed = match stored.map(|stored| stored.check(rejudged)) {
        Some(differences) if differences.edits.is_empty() => differences.results,
        _ => {
            let backup = back_up(dir, BACKUP_FILE, previous);
            return (format!("judged again: the report DIFFERS; {backup}"), exit::INCONCLUSIVE);
        }
    };
    let backup = back_up(dir, &format!("{JSON_FILE}.revision-{}", rejudged.run.revision), previous);
    if changed.is_empty() {
        return (format!("judged again: same results in the current wording; {backup}"), exit::OK);
    }
    let heading = "judged again: this version gives the older run other results";
    (format!("{}\n{backup}", output::format_list(heading, &changed)), exit::INCONCLUSIVE)
}

/// Renames `report.json` to the first free name of `BASE`, `BASE.2` and so on. Returns a message
/// with that name. An identical backup may be replaced.
fn back_up(dir: &Path, base: &str, report: &[u8]) -> String {
    let numbered = (2_u32..).map(|number| format!("{base}.{number}"));
    let mut names = std::iter::once(base.to_owned()).chain(numbered);
    let is_free = |name: &String| {
        let path = dir.join(name);
        path.symlink_metadata().is_err()
            || SizeLimit::REPORT.read_bytes(&path).is_ok_and(|existing| existing == report)
    };
    let name = names.find(is_free).unwrap_or_else(|| base.to_owned());
    match std::fs::rename(dir.join(JSON_FILE), dir.join(&name)) {
        Ok(()) => format!("the previous report is now {name}"),
        Err(error) => format!("cannot save the previous report as {name}: {error}"),
    }
}
