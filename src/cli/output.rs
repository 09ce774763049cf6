//! What the program prints: results to stdout, everything else to stderr.
//! Text and the exit code so far come in; the text is written and the code comes out again.
//! It must never be called from a module below `cli`, nor lose a result without a word.

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use super::exit;
use crate::env::settings::{JUNIT_NAMES, junit_names};
use crate::evidence::secrets::hide;
use crate::reports::console::{self, Style};
use crate::verdict::RunReport;

/// Writes the report files, with the JUnit test names that the environment selects.
pub(super) fn write_reports(dir: &Path, report: &RunReport) -> io::Result<()> {
    let names = junit_names(std::env::var(JUNIT_NAMES).ok()).map_err(io::Error::other)?;
    crate::reports::write_named(dir, report, names, super::owned::may_write)
}

/// Prints a result and gives the exit code: `code`, or 3 in the place of 0 when the result could
/// not be written. A reader that has seen enough (`| head`) is nobody's failure.
pub fn result(text: &str, code: u8) -> u8 {
    let text = text.trim_end_matches('\n');
    let mut out = io::stdout().lock();
    // Flushed here: an error that comes at the end of the process would go unnoticed.
    let written = writeln!(out, "{text}").and_then(|()| out.flush());
    after(written, code)
}

/// Prints a document and gives the exit code, or says why there is none.
pub fn document(what: &str, text: serde_json::Result<String>) -> u8 {
    match text {
        Ok(text) => result(&text, exit::OK),
        Err(error) => {
            message(&format!("the {what} cannot be written as JSON: {error}"));
            exit::INCONCLUSIVE
        }
    }
}

/// Shows the end of a run whose reports are in `dir`, and gives the exit code of its verdicts.
pub fn report(report: &RunReport, dir: &Path) -> u8 {
    let code = if report.run.cancelled { exit::INTERRUPTED } else { report.exit_code() };
    result(&console::render(report, dir, Style::of(&io::stdout())), code)
}

/// The exit code after a result was written, or not.
pub fn after(written: io::Result<()>, code: u8) -> u8 {
    match written {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            message(&format!("the result cannot be written to standard output: {error}"));
            if code == exit::OK { exit::INCONCLUSIVE } else { code }
        }
        _ => code,
    }
}

/// Prints a message for a person.
pub fn message(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", hide(text.trim_end_matches('\n')));
}
