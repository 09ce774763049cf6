//! `ackproof validate`: every problem of every suite file, or what was read.
//! Paths come in; problems and a summary, for people, programs or a code review, come out.
//! It must never start anything: it is what an editor or a pre-commit hook runs.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use super::arguments::{WORKERS_VARIABLE, path_or_built_in};
use super::conform::Candidate;
use super::{exit, output};
use crate::drivers::planning::worker_dirs::{self, WORKERS_DIR, manifest_paths};
use crate::drivers::planning::{defaults, load};
use crate::names::ServerKind;
use crate::plan;
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::suite::source::YamlPath;
use crate::suite::{self, LoadedFiles, Problem, manifest};

/// What `ackproof validate` is asked.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Load suites from these files or directories. Defaults to ./suites, then ./pins.yaml.
    paths: Vec<PathBuf>,
    /// Check a built-in worker or the manifests in this directory. Defaults to ./fixtures/workers,
    /// then all built-in workers.
    #[arg(long, env = WORKERS_VARIABLE, value_parser = path_or_built_in())]
    workers: Option<PathBuf>,
    /// Set the diagnostic format. Defaults to `human`, plus `github` if GITHUB_ACTIONS is true.
    #[arg(long, value_enum)]
    message_format: Option<MessageFormat>,
    /// Treat warnings as errors (exit code 2).
    #[arg(long)]
    deny_warnings: bool,
    /// Test the worker in this directory instead of suites: run protocol probes, then scenarios on
    /// real servers.
    #[arg(long, value_name = "DIR", value_parser = path_or_built_in())]
    #[arg(conflicts_with_all = ["paths", "message_format", "deny_warnings", "rules"])]
    worker: Option<PathBuf>,
    /// Publish with the worker in this directory if --worker has no producer. The two must use
    /// different client libraries.
    #[arg(long, value_name = "DIR", requires = "worker", value_parser = path_or_built_in())]
    producer: Option<PathBuf>,
    /// Write the evidence and reports of --worker to this directory.
    #[arg(long, default_value = "ackproof-conformance", requires = "worker")]
    out: PathBuf,
    /// List the validation rules and exit.
    #[arg(long, conflicts_with_all = ["paths", "message_format", "deny_warnings"])]
    rules: bool,
}

/// How problems are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum MessageFormat {
    /// Annotated source lines and a summary.
    Human,
    /// One JSON object per line: rule, severity, file, line, column, end, message, help.
    Json,
    /// GitHub Actions workflow commands, shown as pull request annotations.
    Github,
}

impl Arguments {
    /// The worker that is to be put to the test, if one is.
    pub fn candidate(&self) -> Option<Candidate> {
        let (producer, out) = (self.producer.clone(), self.out.clone());
        Some(Candidate { worker: self.worker.clone()?, producer, out })
    }
}

/// What validation found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validation {
    pub files: usize,
    pub suites: usize,
    pub scenarios: usize,
    pub problems: Vec<Problem>,
}

/// Does what the arguments say, and gives the exit code.
pub fn run(arguments: &Arguments, surroundings: Surroundings) -> u8 {
    if arguments.rules {
        return output::result(&rules(), exit::OK);
    }
    let mut paths = arguments.paths.clone();
    if paths.is_empty() {
        paths.push(defaults::local_path().unwrap_or_else(|| PathBuf::from(defaults::SUITES)));
    }
    let validation = with_workers(&paths, arguments.workers.as_deref());
    if arguments.workers.is_none() && manifest_paths(&worker_dirs::all()).is_empty() {
        output::message(&format!(
            "no workers were validated: none found in {WORKERS_DIR}; pass a directory with \
             --workers"
        ));
    }
    let formats = match (arguments.message_format, surroundings) {
        (Some(format), _) => vec![format],
        (None, Surroundings::GithubActions) => vec![MessageFormat::Human, MessageFormat::Github],
        (None, Surroundings::Other) => vec![MessageFormat::Human],
    };
    let denied = |problem: &Problem| problem.is_error() || arguments.deny_warnings;
    let is_denied = validation.problems.iter().any(denied);
    let mut code = if is_denied { exit::USAGE } else { exit::OK };
    for format in formats {
        let text = validation.shown(format);
        if !text.is_empty() {
            code = output::result(&text, code);
        }
    }
    code
}

/// Where the program runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Surroundings {
    GithubActions,
    Other,
}

impl Surroundings {
    /// As the environment says.
    pub fn here() -> Self {
        match std::env::var("GITHUB_ACTIONS").is_ok_and(|value| value == "true") {
            true => Self::GithubActions,
            false => Self::Other,
        }
    }
}

/// Reads and examines everything under the paths.
pub fn validate<P: AsRef<Path>>(paths: &[P]) -> Validation {
    examine(paths, &worker_dirs::all())
}

/// The same with the problems of the workers' manifests: in the folder, or where workers are unless
/// one is named. What was read already is not told twice.
fn with_workers<P: AsRef<Path>>(paths: &[P], named: Option<&Path>) -> Validation {
    let folder = named.map_or_else(worker_dirs::all, Path::to_path_buf);
    let mut validation = examine(paths, &folder);
    let problems = &mut validation.problems;
    let manifests = manifest_paths(&folder);
    if named.is_some() && manifests.is_empty() {
        let words = ProblemDetails::new("no worker.yaml in this directory or its subdirectories");
        let shown = folder.display().to_string();
        problems.push(Problem::in_file(Rule::NoWorker, &shown, words));
    }
    for path in manifests {
        problems.extend(manifest::load(&path).err().unwrap_or_default());
    }
    problems.sort();
    problems.dedup();
    validation
}

fn examine<P: AsRef<Path>>(paths: &[P], workers: &Path) -> Validation {
    let loaded = load(paths, workers);
    let mut problems = suite::validate(&loaded);
    if !loaded.suites.is_empty() {
        let names = loaded.profiles.iter().map(|read| read.file.name.value.as_str());
        let wrong = names.filter_map(|name| plan::profile_scenario_ids(&loaded, Some(name)).err());
        problems.extend(wrong.flatten());
        problems.sort();
    }
    if !problems.iter().any(Problem::is_error) {
        problems.extend(missing_paths(&loaded));
        problems.sort();
        problems.dedup();
    }
    Validation {
        files: loaded.files,
        suites: loaded.suites.len(),
        scenarios: loaded.scenarios().count(),
        problems,
    }
}

/// The `swap` faults that `plan` would reject because no upgrade path is defined.
fn missing_paths(loaded: &LoadedFiles) -> Vec<Problem> {
    let paths = || loaded.pins.iter().flat_map(|read| &read.file.paths);
    let mut problems = Vec::new();
    for (read, index, scenario) in loaded.scenarios() {
        let brokers = scenario.brokers.iter().copied().map(ServerKind::from);
        for server in brokers.chain([ServerKind::Postgres]) {
            if scenario.faults.iter().any(|fault| fault.value.changes_version(server))
                && !paths().any(|path| path.value.server == server)
            {
                let route = YamlPath::default().key("scenarios").item(index).key("faults");
                let words = ProblemDetails::new(format!("no upgrade path is defined for {server}"))
                    .help("add or pass a `kind: pins` file that defines `paths`".to_owned());
                problems.push(read.source.problem_with_details(Rule::NoPins, &route, words));
            }
        }
    }
    problems
}

/// Every rule that a file can break: name, severity, one line.
pub fn rules() -> String {
    let rules = || Rule::ALL.iter().filter(|rule| !rule.is_command_line_rule());
    let width = rules().map(|rule| rule.name().len()).max().unwrap_or_default();
    rules()
        .map(|rule| format!("{rule:width$}  {:7}  {}\n", rule.severity(), rule.about()))
        .collect()
}

impl Validation {
    /// In one of the formats; every problem, each line ended.
    pub fn shown(&self, format: MessageFormat) -> String {
        match format {
            MessageFormat::Human => self.text(),
            MessageFormat::Json => {
                let lines = self.problems.iter().filter_map(|p| serde_json::to_string(p).ok());
                lines.map(|line| line + "\n").collect()
            }
            MessageFormat::Github => self.problems.iter().map(workflow_command).collect(),
        }
    }

    /// For people: the problems with their carets, then one line that counts.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for problem in &self.problems {
            text.push_str(&problem.rendered);
            text.push_str("\n\n");
        }
        let count = |n: usize, what: &str| format!("{n} {what}{}", if n == 1 { "" } else { "s" });
        // A file that could not be read as a suite is none, and pins hold no scenarios.
        let read = [(self.files, "file"), (self.suites, "suite"), (self.scenarios, "scenario")];
        let read = read.into_iter().filter(|(n, what)| *n > 0 || *what == "file");
        let read = read.map(|(n, what)| count(n, what)).collect::<Vec<_>>().join(", ");
        let errors = self.problems.iter().filter(|problem| problem.is_error()).count();
        let warnings = self.problems.len() - errors;
        let verdict = match (errors, warnings) {
            (0, 0) => "no problems".to_owned(),
            (_, 0) => count(errors, "error"),
            (0, _) => count(warnings, "warning"),
            _ => format!("{}, {}", count(errors, "error"), count(warnings, "warning")),
        };
        text.push_str(&format!("{read}: {verdict}\n"));
        text
    }
}

/// `::error file=…,line=…,col=…::…`; of a whole file without line and column.
fn workflow_command(problem: &Problem) -> String {
    let mut properties = vec![format!("file={}", property(&problem.file))];
    if problem.line > 0 {
        properties.push(format!("line={}", problem.line));
        properties.push(format!("col={}", problem.column));
        properties.push(format!("endColumn={}", problem.end));
    }
    properties.push(format!("title={}", problem.rule));
    let mut message = format!("{}\nhelp: {}", problem.message, problem.help);
    if let Some(note) = &problem.note {
        message.push_str(&format!("\nnote: {note}"));
    }
    format!("::{} {}::{}\n", problem.severity, properties.join(","), data(&message))
}

/// What a workflow command would end at, as escapes.
fn data(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}
