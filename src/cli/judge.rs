//! `ackproof judge`: the verdicts of a run, recomputed from its evidence.
//! An output directory comes in; its reports are written anew, byte for byte if nothing changed.
//! It must never use anything but the evidence: no server, no suite file, no clock.

use std::path::Path;

use super::verify::audit::Audit;
use super::verify::{Stored, listed};
use super::{exit, merge, output};
use crate::drivers::pipeline::output_dir;
use crate::reports;
use crate::saved::limit::SizeLimit;

/// Where a report goes that the evidence does not bear out; the next one is `….former.2`.
const FORMER: &str = "report.json.former";

/// Judges a run again and says whether `report.json` held the same.
pub fn judge(dir: &Path) -> u8 {
    let document = dir.join(reports::JSON_FILE);
    // A pipe would never end.
    let before = document.is_file().then(|| SizeLimit::REPORT.read_bytes(&document)).transpose();
    let (before, audit) = match before.and_then(|before| Ok((before, Audit::of(dir)?))) {
        Ok(loaded) => loaded,
        Err(error) => {
            output::message(&format!("cannot judge: {error}"));
            return exit::USAGE;
        }
    };
    let report = &audit.run.report;
    let code = merge::require_shards(dir, &audit.run, output::report(report, dir));
    let now = match reports::json::render(report) {
        Ok(text) => text.into_bytes(),
        Err(error) => {
            output::message(&format!("cannot render the report: {error}"));
            return exit::INCONCLUSIVE;
        }
    };
    let (message, compared) = match before {
        None => (String::from("judged from the evidence; there was no previous report"), exit::OK),
        Some(before) if before == now => {
            (String::from("judged again: the report is the same, byte for byte"), exit::OK)
        }
        Some(before) => superseded(dir, &audit, &before),
    };
    if let Err(error) = output_dir::write_reports(dir, report) {
        output::message(&format!("the verdicts above are valid, but a report is missing: {error}"));
        return if code == exit::OK { exit::INCONCLUSIVE } else { code };
    }
    output::message(&message);
    if code == exit::OK { compared } else { code }
}

/// Saves a report that differs from the new one. Returns the explanation and an exit code.
fn superseded(dir: &Path, audit: &Audit, before: &[u8]) -> (String, u8) {
    let found = Stored::read(&dir.join(reports::JSON_FILE)).ok().map(|stored| stored.check(audit));
    let Some(found) = found.filter(|found| audit.is_old() && found.unexplained.is_empty()) else {
        let kept = keep(dir, FORMER, before);
        return (format!("judged again: the report DIFFERS; {kept}"), exit::INCONCLUSIVE);
    };
    let kept =
        keep(dir, &format!("{}.revision-{}", reports::JSON_FILE, audit.run.revision), before);
    if found.corrected.is_empty() {
        return (format!("judged again: same results in the current wording; {kept}"), exit::OK);
    }
    let heading = "judged again: rules corrected since this run change results";
    (format!("{}\n{kept}", listed(heading, &found.corrected)), exit::INCONCLUSIVE)
}

/// Keeps a report under a name that none has yet, and says which.
fn keep(dir: &Path, base: &str, report: &[u8]) -> String {
    let later = (2_u32..).map(|number| format!("{base}.{number}"));
    let mut names = std::iter::once(base.to_owned()).chain(later);
    // One that was kept before is the same evidence.
    let is_free = |name: &String| {
        let path = dir.join(name);
        path.symlink_metadata().is_err()
            || SizeLimit::REPORT
                .read_regular_file(&path)
                .is_ok_and(|kept| kept.as_bytes() == report)
    };
    let name = names.find(is_free).unwrap_or_else(|| base.to_owned());
    match std::fs::rename(dir.join(reports::JSON_FILE), dir.join(&name)) {
        Ok(()) => format!("the previous report is now {name}"),
        Err(error) => format!("cannot save the previous report as {name}: {error}"),
    }
}
