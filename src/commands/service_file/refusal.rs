//! Finds what `try` would refuse in a well-formed service file, but starts and writes nothing.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process;

use clap::Command;
use serde::Deserialize;

use super::merge::Selection;
use super::settings::Setting;
use super::{Origin, load, settings};
use crate::commands::planning::server_config;
use crate::commands::try_command::PlanError;
use crate::commands::try_command::cli;
use crate::evidence::secrets::redact;
use crate::plan::server_config::ConfigFiles;
use crate::suite::Problem;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;

const SUBCOMMAND: &str = "try";

/// `None` also for a malformed file, whose problems [`super::validate`] reports.
pub(crate) fn refusal(parser: &Command, path: &Path) -> Option<Problem> {
    let source = load(path).ok()?;
    let settings = settings::read(parser, &source).ok()?;
    let mut server_configs = settings.iter().filter(|setting| setting.key.name == "server-config");
    if let Some(problem) = server_configs.find_map(|one| invalid_server_config(one, &source, path))
    {
        return Some(problem);
    }
    let selection = Selection::new(parser, SUBCOMMAND, &settings);
    let definition = parser.find_subcommand(SUBCOMMAND)?.clone().no_binary_name(true);
    let matches = definition.try_get_matches_from(selection.arguments(&[])).ok()?;
    let error = cli::check(&matches).err()?;
    // Paths are relative to where `try` starts: here with `--file`, or else beside the file.
    let message = match check_beside(path) {
        Some(result) => result.err()?.message,
        None => describe(&*error),
    };
    let mut settings = selection.settings.iter();
    let cause = settings.find(|setting| Origin::of(setting, &source).is_mentioned_in(&message));
    let location = cause.map_or_else(YamlPath::default, |setting| setting.path.clone());
    let help = String::from("correct this, because `ackproof try` stops with the same error");
    Some(source.problem_with_help(Rule::OutOfBounds, &location, redact(&message), Some(help)))
}

/// The first invalid file of a `server-config` key, which can also be in the section of `chaos`.
fn invalid_server_config(
    setting: &Setting<'_>,
    source: &SourceFile,
    path: &Path,
) -> Option<Problem> {
    let mut files = ConfigFiles::default();
    setting.values.iter().find_map(|file| {
        let beside = path.with_file_name(file);
        let found = if beside.exists() { beside } else { PathBuf::from(file) };
        let error = server_config::load(&found, &mut files).err()?;
        Some(error.at_key(file, source, &setting.path))
    })
}

/// The error in one line. A problem with a whole file quotes its name, which leads to its key.
fn describe(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref::<PlanError>() {
        Some(PlanError::Invalid(problem)) if problem.line == 0 && !problem.file.is_empty() => {
            format!("`{}`: {}; {}", problem.file, problem.message, problem.help)
        }
        Some(PlanError::Invalid(problem)) => format!("{}; {}", problem.message, problem.help),
        _ => Vec::from_iter(error.to_string().lines().map(str::trim)).join(" "),
    }
}

/// A line of `validate --message-format=json`.
#[derive(Deserialize)]
struct ReportedProblem {
    severity: String,
    message: String,
}

/// Checks the file from its own directory. `None` if that is the current one. This takes another
/// process, because Compose files and schemas are cached by their relative paths.
fn check_beside(path: &Path) -> Option<Result<(), ReportedProblem>> {
    let dir = path.parent()?.canonicalize().ok()?;
    if dir == Path::new(".").canonicalize().ok()? {
        return None;
    }
    let mut command = process::Command::new(std::env::current_exe().ok()?);
    command.args(["validate", "--message-format=json", "--"]).arg(path.file_name()?);
    let output = command.current_dir(dir).output().ok()?;
    if output.status.success() {
        return Some(Ok(()));
    }
    let problems =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter::<ReportedProblem>();
    problems.map_while(Result::ok).find(|problem| problem.severity == "error").map(Err)
}
