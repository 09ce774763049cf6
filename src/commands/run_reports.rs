//! Makes the reports in an output directory describe the last command that ran there, however it
//! ended. They say "unfinished" from its start, until a result or an error replaces them.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Command;

use super::arguments::{option_value, options_of};
use super::service_file::{self, Expanded};
use super::{exit, output, stderr};
use crate::commands::error::Error;
use crate::commands::generated::{self, OUT_DIR};
use crate::commands::runner::directory_lock::DirectoryLock;
use crate::commands::runner::{output_dir, previous_run};
use crate::evidence::secrets::redact;
use crate::reports::command_result::CommandResult;
use crate::suite::Problem;

/// The default `--dir` of `chaos --vary`.
pub(crate) const VARY_DIR: &str = "ackproof-vary";
/// A command with one of these flags runs nothing.
const FLAGS_WITHOUT_A_RUN: [&str; 4] = ["--list", "--print", "--help", "-h"];

/// What a command keeps in the directory that it is given.
#[derive(Clone, Copy)]
enum Layout {
    /// One run.
    Run,
    /// The suite that this subcommand generates, and its run in a subdirectory.
    Suite(&'static str),
    /// The suites and the reports of `chaos --vary`.
    Vary,
    /// The reports of `bisect`, and a subdirectory for each run.
    Bisect,
}

/// Where a command writes its reports.
struct Destination {
    option: &'static str,
    dir: PathBuf,
    layout: Layout,
}

impl Destination {
    /// `None` if the command runs nothing. The words need not be a valid command line.
    fn of(parser: &Command, words: &[OsString]) -> Option<Self> {
        let has = |flag: &str| options_of(words).iter().any(|word| word == flag);
        if FLAGS_WITHOUT_A_RUN.into_iter().any(has) {
            return None;
        }
        let subcommand = parser.find_subcommand(words.get(1)?)?;
        let (option, layout) = match subcommand.get_name() {
            "run" | "rerun" | "sweep" => ("--out", Layout::Run),
            "validate" if option_value(words, "--worker").is_some() => ("--out", Layout::Run),
            "bisect" => ("--out", Layout::Bisect),
            "chaos" if has("--vary") => ("--dir", Layout::Vary),
            "chaos" => ("--dir", Layout::Suite("chaos")),
            "try" => ("--dir", Layout::Suite("try")),
            _ => return None,
        };
        let dir = match (option_value(words, option), layout) {
            (Some(dir), _) => PathBuf::from(dir),
            (None, Layout::Vary) => PathBuf::from(VARY_DIR),
            (None, _) => {
                let mut arguments = subcommand.get_arguments();
                let argument = arguments.find(|one| one.get_long() == option.strip_prefix("--"))?;
                PathBuf::from(argument.get_default_values().first()?.as_os_str())
            }
        };
        Some(Self { option, dir, layout })
    }

    /// For a command line to which the options of its service file could not be added.
    fn of_typed(parser: &Command, typed: &[OsString]) -> Option<Self> {
        let mut destination = Self::of(parser, typed)?;
        if let Layout::Suite(subcommand) = destination.layout
            && option_value(typed, destination.option).is_none()
            && let Some(dir) = service_file::dir_despite_mistakes(typed, subcommand)
        {
            destination.dir = dir;
        }
        Some(destination)
    }

    fn reports_dir(&self) -> PathBuf {
        match self.layout {
            Layout::Suite(_) => self.dir.join(OUT_DIR),
            Layout::Run | Layout::Vary | Layout::Bisect => self.dir.clone(),
        }
    }

    /// Whether the command will refuse the directory, and has no earlier output there.
    fn is_foreign(&self) -> bool {
        let has_foreign_files = match self.layout {
            Layout::Suite(subcommand) => generated::is_foreign(&self.dir, subcommand),
            Layout::Vary => generated::is_foreign(&self.dir, "chaos"),
            // `output_dir::claim` decides for a run, and `bisect` accepts any directory.
            Layout::Run | Layout::Bisect => false,
        };
        has_foreign_files && !output_dir::has_output(&self.reports_dir())
    }

    /// Returns the directory of the reports. `None` if it is foreign or in use, which the command
    /// reports itself when it takes its locks.
    fn start(&self) -> Result<Option<PathBuf>, Error> {
        let reports_dir = self.reports_dir();
        let refusal =
            |reason: String| Error::Usage(format!("cannot use {}: {reason}", self.option));
        output_dir::refuse_conformance_report(&reports_dir).map_err(|e| refusal(e.to_string()))?;
        if self.is_foreign() {
            return Ok(None);
        }
        let start_run = || output_dir::start_run(&reports_dir);
        let started = match self.layout {
            Layout::Run => output_dir::claim(&reports_dir).map(|_lock| start_run()),
            Layout::Suite(_) => DirectoryLock::create_and_acquire(&self.dir)
                .and_then(|_suite_lock| output_dir::claim(&reports_dir).map(|_lock| start_run())),
            Layout::Vary | Layout::Bisect => {
                DirectoryLock::create_and_acquire(&reports_dir).map(|_lock| start_run())
            }
        };
        let Ok(written) = started else { return Ok(None) };
        written.map_err(|error| refusal(format!("{}: {error}", reports_dir.display())))?;
        Ok(Some(reports_dir))
    }
}

/// The reports of a command that has started.
pub(crate) struct RunReports {
    /// `None` if the command has no reports, or may not write them.
    dir: Option<PathBuf>,
}

impl RunReports {
    /// `words` is a valid command line, with the options of its service file.
    pub(crate) fn start(parser: &Command, words: &[OsString]) -> Result<Self, Error> {
        Self::start_in(Destination::of(parser, words))
    }

    fn start_in(destination: Option<Destination>) -> Result<Self, Error> {
        let Some(destination) = destination else { return Ok(Self { dir: None }) };
        Ok(Self { dir: destination.start()? })
    }

    /// Prints an error, with the lines of the service file that set its options, and puts the
    /// outcome in any report that the command has not written. Returns the exit code.
    pub(crate) fn end(self, result: Result<u8, Error>, expanded: Option<&Expanded>) -> u8 {
        let result = result.map_err(|error| match expanded {
            Some(expanded) => expanded.locate(error),
            None => error,
        });
        let cause = result.as_ref().err().map(describe);
        let code = result.unwrap_or_else(output::report_error);
        let Some(dir) = self.dir else { return code };
        let text = cause.unwrap_or_else(|| format!("no cell was run; the exit code is {code}"));
        write_outcome(&dir, code, &text);
        if let Some(kept) = previous_run::find(&dir) {
            stderr::message(&format!("the previous run is kept in {}", kept.display()));
        }
        code
    }
}

/// Ends a command whose service file is invalid, and returns the exit code.
pub(crate) fn reject_service_file(parser: &Command, typed: &[OsString], error: Error) -> u8 {
    reject(Destination::of_typed(parser, typed), error)
}

/// Ends an invalid command line, and returns the exit code. It creates no directory, because the
/// mistake may be in the option that names one.
pub(crate) fn reject_command_line(parser: &Command, typed: &[OsString], error: Error) -> u8 {
    let has_files = |destination: &Destination| {
        fs::read_dir(destination.reports_dir()).is_ok_and(|mut entries| entries.next().is_some())
    };
    reject(Destination::of_typed(parser, typed).filter(has_files), error)
}

fn reject(destination: Option<Destination>, error: Error) -> u8 {
    match RunReports::start_in(destination) {
        Ok(reports) => reports.end(Err(error), None),
        Err(refusal) => {
            refusal.print();
            output::report_error(error)
        }
    }
}

/// Puts a command's outcome in the reports that still say "unfinished".
pub(crate) fn write_outcome(dir: &Path, code: u8, text: &str) {
    // Otherwise the reports now belong to another command.
    let Ok(_lock) = DirectoryLock::acquire(dir) else { return };
    if let Err(error) = output_dir::end_run(dir, &outcome(code, text)) {
        stderr::message(&format!("cannot write the reports to {}: {error}", dir.display()));
    }
}

/// The result of a command that exits with `code`.
pub(crate) fn outcome(code: u8, text: &str) -> CommandResult {
    let headline = match code {
        exit::OK => "finished",
        exit::FAILED => "checks failed",
        exit::INTERRUPTED => "interrupted",
        _ => "no result",
    };
    CommandResult { is_success: code == exit::OK, headline, text: redact(text).into_owned() }
}

/// The cause of an error. Reports get published, so they lack the lines of the user's files that
/// the printed error quotes.
pub(crate) fn describe(error: &Error) -> String {
    match error {
        Error::Problems(problems) => {
            let errors = problems.iter().filter(|problem| problem.is_error());
            Vec::from_iter(errors.map(describe_problem)).join("\n")
        }
        Error::Environment(problems) => problems.join("\n"),
        Error::Usage(message) => message.lines().next().unwrap_or_default().to_owned(),
        Error::Inconclusive(message) => message.clone(),
        Error::Interrupted => String::from("the run was interrupted"),
    }
}

fn describe_problem(Problem { file, line, message, .. }: &Problem) -> String {
    match (file.as_str(), *line) {
        ("", _) => message.clone(),
        (_, 0) => format!("{file}: {message}"),
        _ => format!("{file}:{line}: {message}"),
    }
}
