//! `ackproof validate`: reports every problem in suite files and worker manifests. It starts
//! nothing, so that an editor or a pre-commit hook can run it.

pub(crate) mod protocol_check;

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use super::arguments::{WORKERS_VARIABLE, path_or_built_in};
use super::{command, exit, output, service_file, stderr};
use crate::checks::format_count;
use crate::commands::planning::worker_dirs::{self, WORKERS_DIR, manifest_paths};
use crate::commands::planning::{defaults, followed_pins, load, server_config};
use crate::names::ServerKind;
use crate::plan;
use crate::reports::ci_log::Syntax;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::{self, LoadedFiles, Problem};

/// Options of `ackproof validate`.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Check these files or directories. Defaults to ./suites, then ./pins.yaml, and to
    /// ./deviations.yaml and the service file ./ackproof.yaml.
    paths: Vec<PathBuf>,
    /// Check a built-in worker or the manifests in this directory. Defaults to ./fixtures/workers,
    /// then all built-in workers.
    #[arg(long, env = WORKERS_VARIABLE, value_parser = path_or_built_in())]
    workers: Option<PathBuf>,
    /// Set the diagnostic format. Defaults to `human`, plus `github` if GITHUB_ACTIONS is true.
    #[arg(long, value_enum)]
    message_format: Option<MessageFormat>,
    /// Treat warnings as errors (exit code 2), except those about TODOs and placeholders.
    #[arg(long)]
    deny_warnings: bool,
    /// Test the worker in this directory instead of suites: run protocol probes, then scenarios on
    /// real servers.
    #[arg(long, value_name = "DIR", value_parser = path_or_built_in())]
    #[arg(conflicts_with_all = ["paths", "message_format", "deny_warnings", "rules"])]
    pub(crate) worker: Option<PathBuf>,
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

/// The problems found, and how much was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validation {
    pub files: usize,
    pub suites: usize,
    pub scenarios: usize,
    pub problems: Vec<Problem>,
}

/// Validates the files, prints the problems and returns the exit code.
pub(crate) fn run(arguments: &Arguments) -> u8 {
    if arguments.rules {
        return output::print_result(&rules(), exit::OK);
    }
    let mut paths = arguments.paths.clone();
    if paths.is_empty() {
        paths.extend(defaults::local_paths());
        paths.extend(service_file::default_file(Path::new("")));
    }
    if paths.is_empty() {
        paths.push(PathBuf::from(defaults::SUITES));
    }
    let validation = validate_with_service_files(paths, arguments.workers.as_deref());
    if arguments.workers.is_none() && manifest_paths(&worker_dirs::all()).is_empty() {
        stderr::message(&format!(
            "no workers were validated: none found in {WORKERS_DIR}; pass a directory with \
             --workers"
        ));
    }
    let is_github = std::env::var("GITHUB_ACTIONS").is_ok_and(|value| value == "true");
    let formats = match arguments.message_format {
        Some(format) => vec![format],
        None if is_github => vec![MessageFormat::Human, MessageFormat::Github],
        None => vec![MessageFormat::Human],
    };
    let is_denied = |warning: &Problem| arguments.deny_warnings && !is_reminder(warning);
    let is_fatal = |problem: &Problem| problem.is_error() || is_denied(problem);
    let mut code = if validation.problems.iter().any(is_fatal) { exit::USAGE } else { exit::OK };
    for format in formats {
        let text = validation.render(format);
        let syntax = match format {
            MessageFormat::Human => Syntax::Text,
            MessageFormat::Json => Syntax::Json,
            MessageFormat::Github => Syntax::GithubAnnotations,
        };
        if !text.is_empty() {
            code = output::print_as(syntax, &text, code);
        }
    }
    code
}

/// Whether a warning is about an open TODO, or a placeholder that stays text. Either can be
/// intended, and released versions accept both under `--deny-warnings`.
fn is_reminder(warning: &Problem) -> bool {
    matches!(warning.rule, Rule::MissingKey | Rule::OutOfBounds)
}

/// Validates all files under `paths`.
pub fn validate<P: AsRef<Path>>(paths: &[P]) -> Validation {
    validate_suites(paths, &worker_dirs::all())
}

/// Validates suites and the service files, which the suite loader does not read.
fn validate_with_service_files(mut paths: Vec<PathBuf>, workers: Option<&Path>) -> Validation {
    let service_files = suite::loading::service_file::find(&paths);
    paths.retain(|path| !service_files.contains(path));
    let mut validation = validate_with_manifests(&paths, workers);
    for file in &service_files {
        // A directory may have a service file and no suite.
        let is_its_directory = |problem: &Problem| {
            let directory = Path::new(".").join(&problem.file);
            problem.rule == Rule::NoSuiteFile && Path::new(".").join(file).starts_with(directory)
        };
        validation.problems.retain(|problem| !is_its_directory(problem));
        validation.problems.extend(service_file::validate(&command::parser(), file));
        validation.problems.extend(service_file::refusal(&command::parser(), file));
        validation.problems.extend(service_file::open_todos(file));
        validation.files += 1;
    }
    validation
}

/// Validates suites and the manifests in `workers`, or those of the default workers.
fn validate_with_manifests(paths: &[PathBuf], workers: Option<&Path>) -> Validation {
    let dir = workers.map_or_else(worker_dirs::all, Path::to_path_buf);
    let mut validation = validate_suites(paths, &dir);
    let problems = &mut validation.problems;
    let manifests = manifest_paths(&dir);
    if workers.is_some() && manifests.is_empty() {
        let details = ProblemDetails::new("no worker.yaml in this directory or its subdirectories");
        problems.push(Problem::in_file(Rule::NoWorker, &dir.display().to_string(), details));
    }
    for path in manifests {
        problems.extend(worker_dirs::load_manifest(&path).err().unwrap_or_default());
    }
    // A manifest under `paths` has now been read twice.
    problems.sort();
    problems.dedup();
    validation
}

fn validate_suites<P: AsRef<Path>>(paths: &[P], workers: &Path) -> Validation {
    let mut loaded = load(paths, workers);
    followed_pins::resolve_all(&mut loaded);
    let mut problems = suite::validate(&loaded);
    if !loaded.suites.is_empty() {
        for profile in &loaded.profiles {
            let selected = plan::profile_scenario_ids(&loaded, Some(&profile.file.name.value));
            problems.extend(selected.err().unwrap_or_default());
        }
        problems.sort();
    }
    if !problems.iter().any(Problem::is_error) {
        problems.extend(missing_upgrade_paths(&loaded));
        problems.extend(server_config::load_from_pins(&loaded).err().unwrap_or_default());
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
fn missing_upgrade_paths(loaded: &LoadedFiles) -> Vec<Problem> {
    let upgrade_paths = || loaded.pins.iter().flat_map(|pins| &pins.file.paths);
    let mut problems = Vec::new();
    for (parsed, index, scenario) in loaded.scenarios() {
        let brokers = scenario.brokers.iter().copied().map(ServerKind::from);
        for server in brokers.chain([ServerKind::Postgres]) {
            if scenario.faults.iter().any(|fault| fault.value.changes_version(server))
                && !upgrade_paths().any(|path| path.value.server == server)
            {
                let location = YamlPath::default().key("scenarios").item(index).key("faults");
                let details =
                    ProblemDetails::new(format!("no upgrade path is defined for {server}"))
                        .help("add or pass a `kind: pins` file that defines `paths`".to_owned());
                problems.push(parsed.source.problem_with_details(Rule::NoPins, &location, details));
            }
        }
    }
    problems
}

/// Lists the name, severity and description of each rule for files.
pub fn rules() -> String {
    let rules = || Rule::ALL.iter().filter(|rule| !rule.is_command_line_rule());
    let width = rules().map(|rule| rule.name().len()).max().unwrap_or_default();
    rules()
        .map(|rule| format!("{rule:width$}  {:7}  {}\n", rule.severity(), rule.about()))
        .collect()
}

impl Validation {
    /// Renders all problems. Every line ends with a newline.
    pub fn render(&self, format: MessageFormat) -> String {
        match format {
            MessageFormat::Human => self.text(),
            MessageFormat::Json => {
                let lines = self.problems.iter().filter_map(|p| serde_json::to_string(p).ok());
                lines.map(|line| line + "\n").collect()
            }
            MessageFormat::Github => self.problems.iter().map(github_annotation).collect(),
        }
    }

    /// The problems with their annotated source lines, then a summary line.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for problem in &self.problems {
            text.push_str(&problem.rendered);
            text.push_str("\n\n");
        }
        text.push_str(&format_count(self.files as u64, "file"));
        // Zero is left out: pins have no scenarios, and an unreadable file is not a suite.
        for (count, noun) in [(self.suites, "suite"), (self.scenarios, "scenario")] {
            if count > 0 {
                text.push_str(&format!(", {}", format_count(count as u64, noun)));
            }
        }
        let errors = self.problems.iter().filter(|problem| problem.is_error()).count() as u64;
        let warnings = self.problems.len() as u64 - errors;
        let verdict = match (errors, warnings) {
            (0, 0) => "no problems".to_owned(),
            (_, 0) => format_count(errors, "error"),
            (0, _) => format_count(warnings, "warning"),
            _ => {
                format!("{}, {}", format_count(errors, "error"), format_count(warnings, "warning"))
            }
        };
        format!("{text}: {verdict}\n")
    }
}

/// A workflow command such as `::error file=…,line=…::…`. A problem of a whole file has no line.
fn github_annotation(problem: &Problem) -> String {
    let mut properties = vec![format!("file={}", escape_property(&problem.file))];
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
    format!("::{} {}::{}\n", problem.severity, properties.join(","), escape_data(&message))
}

/// Escapes the characters that would end a workflow command.
fn escape_data(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}
