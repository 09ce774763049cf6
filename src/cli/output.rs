//! What the program prints: results to stdout, everything else to stderr.
//! Text and the exit code so far come in; the text is written and the code comes out again.
//! A result that cannot be written is reported, and is never a success.

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use super::exit;
use crate::drivers::Error;
pub use crate::drivers::stderr::message;
use crate::reports::console::{self, Style};
use crate::suite::Problem;
use crate::verdict::RunReport;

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
    result(&console::render(report, dir, Style::for_stream(&io::stdout())), code)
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

/// Prints a driver's error and returns its exit code.
pub(super) fn report_error(error: Error) -> u8 {
    error.print();
    match error {
        Error::Problems(_) | Error::Environment(_) | Error::Usage(_) => exit::USAGE,
        Error::Inconclusive(_) => exit::INCONCLUSIVE,
        Error::Interrupted => exit::INTERRUPTED,
    }
}

/// Prints the problems of suites, manifests or a selection, and returns their exit code.
pub fn report_problems(problems: &[Problem]) -> u8 {
    report_error(Error::Problems(problems.to_vec()))
}

/// Prints the problems of environment variables, and returns their exit code.
pub fn report_invalid_variables(problems: &[String]) -> u8 {
    report_error(Error::Environment(problems.to_vec()))
}

/// Replaces control characters other than newlines with spaces.
pub(super) fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\n', " ")
}
