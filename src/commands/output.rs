//! Prints results to standard output and errors to standard error. Most functions return the exit
//! code, because a command whose result cannot be written has not succeeded.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use super::{exit, stderr};
use crate::commands::error::Error;
use crate::commands::runner::{FinishedRun, progress};
use crate::reports::ci_log::{Syntax, escape_commands};
use crate::reports::console::{self, Style};
use crate::reports::service::result::ServiceResult;
use crate::suite::Problem;
use crate::verdict::RunReport;

/// Prints a result. Returns `code`, made at least inconclusive if the write fails.
pub(crate) fn print_result(text: &str, code: u8) -> u8 {
    print_as(Syntax::Text, text, code)
}

/// Like [`print_result`], for any syntax. The commands of CI systems are escaped.
pub(crate) fn print_as(syntax: Syntax, text: &str, code: u8) -> u8 {
    let text = escape_commands(text.trim_end_matches('\n'), syntax);
    let mut out = io::stdout().lock();
    // An error in the implicit flush at process exit would go unnoticed.
    let written = writeln!(out, "{text}").and_then(|()| out.flush());
    check_write(written, code)
}

/// Prints a JSON document, or its serialisation error. `name` identifies it in that error.
pub(crate) fn print_json(name: &str, json: serde_json::Result<String>) -> u8 {
    match json {
        Ok(text) => print_as(Syntax::Json, &text, exit::OK),
        Err(error) => {
            fail(exit::INCONCLUSIVE, format!("the {name} cannot be written as JSON: {error}"))
        }
    }
}

/// Prints the result of `diff` or `compare`, or its rendering error.
pub(crate) fn print_comparison(syntax: Syntax, rendered: io::Result<String>, code: u8) -> u8 {
    match rendered {
        Ok(text) => print_as(syntax, &text, code),
        Err(error) => fail(exit::INCONCLUSIVE, format!("cannot write the comparison: {error}")),
    }
}

/// Prints the result of a run that has just ended, and returns its exit code.
pub(crate) fn print_run(run: &FinishedRun) -> u8 {
    print_report(&run.report, run.service.as_ref(), &run.dir)
}

/// Prints the summary of a run whose reports are in `dir`, and returns the run's exit code.
pub(crate) fn print_report(report: &RunReport, service: Option<&ServiceResult>, dir: &Path) -> u8 {
    let style = Style::for_stream(&io::stdout());
    let text = console::render(report, service, dir, style, progress::is_verbose());
    print_result(&text, run_exit_code(report))
}

pub(crate) fn run_exit_code(report: &RunReport) -> u8 {
    if report.run.cancelled { exit::INTERRUPTED } else { report.exit_code() }
}

/// Reports a failed write to standard output. A closed pipe, as under `| head`, is not a failure.
pub(crate) fn check_write(written: io::Result<()>, code: u8) -> u8 {
    match written {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            let text = format!("the result cannot be written to standard output: {error}");
            fail(exit::at_least_inconclusive(code), text)
        }
        _ => code,
    }
}

/// Prints an error message and returns `code`.
pub(crate) fn fail(code: u8, error: impl Display) -> u8 {
    stderr::message(&error.to_string());
    code
}

/// Prints a command's error and returns its exit code.
pub(crate) fn report_error(error: Error) -> u8 {
    error.print();
    match error {
        Error::Problems(_) | Error::Environment(_) | Error::Usage(_) => exit::USAGE,
        Error::Inconclusive(_) => exit::INCONCLUSIVE,
        Error::Interrupted => exit::INTERRUPTED,
    }
}

/// Prints the problems of suites, manifests or a selection, and returns their exit code.
pub(crate) fn report_problems(problems: &[Problem]) -> u8 {
    report_error(Error::Problems(problems.to_vec()))
}

/// A heading with the number of entries, followed by the first of them.
pub(crate) fn format_list(heading: &str, entries: &[impl Display]) -> String {
    const MAX_LISTED: usize = 40;
    let mut lines = vec![format!("{heading} ({} found)", entries.len())];
    lines.extend(entries.iter().take(MAX_LISTED).map(|entry| format!("  {entry}")));
    if entries.len() > MAX_LISTED {
        lines.push(format!("  and {} more", entries.len() - MAX_LISTED));
    }
    lines.join("\n")
}
