//! Defines the command line with clap, and dispatches each subcommand to its module.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::Resettable;
use clap::{Arg, CommandFactory, FromArgMatches, Parser, Subcommand};
use tracing_subscriber::EnvFilter;

use super::arguments::{
    IMAGES_VARIABLE, WORKERS_VARIABLE, command_line, images_variable_problem, option_value,
    path_or_built_in,
};
use super::explain::Explanations;
use super::redaction::{RedactedStderr, load_redaction_patterns};
use super::run_options::{self, RunArguments};
use super::run_reports::{self, RunReports};
use super::selection::{PlanArguments, SelectionArguments};
use super::service_file::{self, FileArguments};
use super::try_command::watch;
use super::validate::{self, protocol_check};
use super::{
    audit, bisect, chaos, clean, compare, completions, diff, doctor, exit, explain, export, images,
    init, judge, list, man, output, plan, report, rerun, run, schema, sweep, try_command, verify,
};
use crate::commands::error::Error;
use crate::commands::planning::worker_dirs;
use crate::commands::runner::baseline::BaselineReport;
use crate::commands::runner::options::RunOptions;
use crate::commands::runner::{progress, reaper};
use crate::host::containers::cleanup::CleanupScope;
use crate::host::containers::image::ImageChoice;
use crate::names::BrokerKind;
use crate::suite::Problem;

/// As on the main thread. A debug build keeps several copies of each nested future on the stack,
/// which leaves too little of the default 2 MiB.
const STACK_BYTES: usize = 8 << 20;
/// How long the exit waits for blocking calls whose results nobody needs, such as the read of a
/// cancelled unit. A client library may never return from one.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Run chaos and conformance tests on real Kafka, Pulsar and PostgreSQL servers.
#[derive(Debug, Parser)]
#[command(version, propagate_version = true, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run suites on real servers and write reports.
    Run {
        #[command(flatten)]
        selection: SelectionArguments,
        #[command(flatten)]
        planning: PlanArguments,
        /// Write evidence and reports to this directory.
        #[arg(long, default_value = "ackproof-out")]
        out: PathBuf,
        /// Require images and workers to match `pins.lock`, which is next to `pins.yaml`.
        #[arg(long, conflicts_with = "cluster")]
        locked: bool,
        /// Report regressions against the `report.json` of an earlier run with the same suites,
        /// profile and seed. A regression exits with code 1 even if every check passes.
        #[arg(long, value_name = "REPORT")]
        baseline: Option<BaselineReport>,
        #[command(flatten)]
        running: RunArguments,
    },
    /// Crash-test your consumer and report lost or duplicated writes.
    ///
    /// Options can also be kept in a service file, ./ackproof.yaml.
    Try {
        #[command(flatten)]
        file: FileArguments,
        #[command(flatten)]
        arguments: try_command::cli::TryArguments,
        #[command(flatten)]
        service: Box<try_command::cli::ServiceOptions>,
        #[command(flatten)]
        looping: try_command::cli::LoopArguments,
    },
    /// Inject a seeded schedule of overlapping faults, and shrink a failure to a small suite.
    ///
    /// Tests a reference worker, or your own service if the options or ./ackproof.yaml describe
    /// one. The seed fixes the schedule, not the timing of brokers and clients.
    Chaos {
        #[command(flatten)]
        file: FileArguments,
        #[command(flatten)]
        options: Box<chaos::cli::ChaosArguments>,
    },
    /// Rerun the failed and inconclusive cells of an earlier run with the same seeds.
    Rerun {
        /// Read the earlier run from this output directory.
        #[arg(default_value = "ackproof-out")]
        dir: PathBuf,
        /// Use a built-in worker, or a directory that has a worker.yaml or subdirectories that do.
        #[arg(long, env = WORKERS_VARIABLE, default_value = worker_dirs::WORKERS_DIR)]
        #[arg(value_parser = path_or_built_in())]
        workers: PathBuf,
        /// Write evidence and reports to this directory, which must differ from the earlier run's.
        #[arg(long, default_value = "ackproof-rerun")]
        out: PathBuf,
        #[command(flatten)]
        running: RunArguments,
    },
    /// Find unsafe crash points by killing a worker before and after each protocol frame of one
    /// event.
    Sweep(sweep::SweepArguments),
    /// Find the first release of a client library or server that fails a scenario.
    ///
    /// Exit codes: 0 found; 2 invalid command line or suite; 3 an end was not confirmed, or
    /// skipped versions leave a range.
    #[command(
        override_usage = "ackproof bisect [OPTIONS] --good <VERSION> --bad <VERSION>\n       \
        <NAME> [PATHS]..."
    )]
    Bisect(Box<bisect::cli::BisectArguments>),
    /// List the known defects of your broker and client versions, or those that an update adds.
    ///
    /// Reads dependency files, pins and Compose files, and starts no server. Accept a defect in
    /// deviations.yaml.
    ///
    /// Exit codes: 0 no known loss that you have not accepted; 1 such a loss; 2 invalid input; 3 a
    /// version is not locked or cannot be read, or none was found.
    Audit(audit::Arguments),
    /// Recompute a run's verdicts from its recorded evidence and rewrite its reports.
    Judge {
        /// Read the run from this output directory.
        dir: PathBuf,
    },
    /// Check that a report matches its recorded evidence, without changing any file.
    Verify {
        /// Verify this report.json or conformance.yaml, or every report in this output directory.
        /// The evidence must be in the same directory as the report.
        report: PathBuf,
        /// Require the evidence to have this root hash, which you stored separately.
        #[arg(long, value_name = "ROOTHASH")]
        expect: Option<verify::RootHash>,
    },
    /// List scenarios, delivery contract coverage or client libraries.
    List(list::Arguments),
    /// Check suites and service files for errors, or test a worker against the worker protocol.
    Validate(validate::Arguments),
    /// Create a starter suite, version pins and a profile, or draft a service file.
    Init {
        /// Create the files in this directory, which must be new or empty.
        #[arg(default_value = "suites")]
        dir: PathBuf,
        /// Write the suite for this broker.
        #[arg(long, value_enum, default_value = "kafka")]
        broker: Broker,
        /// Set the topic's partition count (1 to 64).
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=64))]
        partitions: u16,
        #[command(flatten)]
        draft: init::DraftArguments,
    },
    /// Copy the built-in suites, pins or a worker to a directory for editing.
    Export(export::Arguments),
    /// Show the cells and units of a run without running it.
    Plan {
        #[command(flatten)]
        selection: SelectionArguments,
        #[command(flatten)]
        planning: PlanArguments,
        /// Print the whole plan as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Explain a scenario, a risk, or a keyword of suites, reports or the worker protocol.
    Explain {
        /// Look up this scenario, risk, key, check, fault, failpoint, pattern, capability, clause
        /// or outcome. Omit it to list all keywords.
        #[arg(value_name = "KEYWORD")]
        word: Option<String>,
        /// Take scenarios and examples from these suites.
        #[arg(long, default_value = "suites", requires = "word")]
        #[arg(value_parser = path_or_built_in())]
        suites: PathBuf,
    },
    /// Print the JSON Schema for a YAML file type, for use in editors.
    Schema {
        /// Select the file type by its `kind:` value.
        #[arg(value_enum, default_value = "suite")]
        kind: schema::Document,
    },
    /// Report regressions and improvements between two runs.
    ///
    /// Cells are matched by scenario and client library, regardless of version. Use `compare` to
    /// see how different clients behave in the same scenario.
    ///
    /// Exit codes: 0 no regression; 1 a new failure or a metric over its budget; 2 missing or
    /// invalid reports; 3 the runs, or some of their cells, are not comparable.
    Diff(diff::Arguments),
    /// Compare how client libraries behave in the same scenarios.
    ///
    /// The comparison lists differences and does not rank the clients. Use `diff` to find
    /// regressions between two runs.
    Compare {
        /// Read runs from these output directories. Each run can have one or more clients.
        #[arg(default_value = "ackproof-out")]
        dirs: Vec<PathBuf>,
        /// Print JSON instead of Markdown.
        #[arg(long)]
        json: bool,
    },
    /// Create or compare conformance reports, or merge the shards of a run.
    Report {
        #[command(subcommand)]
        subcommand: report::ReportCommand,
    },
    /// Check the container engine, toolchains and settings that a run needs.
    Doctor {
        /// Use a built-in worker (rust, java, python, go, node or all), or a directory that has a
        /// worker.yaml or subdirectories that do. Defaults to rust, or to all in an ackproof
        /// checkout or with ACKPROOF_ROOT.
        #[arg(long, env = WORKERS_VARIABLE, value_parser = path_or_built_in())]
        workers: Option<PathBuf>,
    },
    /// Find, pull or build the images of the pinned servers.
    Images {
        #[command(flatten)]
        selection: SelectionArguments,
        /// Choose the source of server images.
        #[arg(long, value_enum, default_value = "auto")]
        #[arg(env = IMAGES_VARIABLE, hide_env_values = true)]
        images: ImageChoice,
        #[command(flatten)]
        action: images::ImageAction,
    },
    /// Remove containers, volumes and networks left by runs that are no longer active.
    Clean {
        /// Also remove the resources of runs started with `--keep`.
        #[arg(long)]
        all: bool,
    },
    /// Print a shell completion script.
    Completions {
        /// Generate the script for this shell.
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Print the man page in roff format.
    #[command(hide = true)]
    Man,
}

/// The command-line values of [`BrokerKind`].
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Broker {
    Kafka,
    Pulsar,
}

impl From<Broker> for BrokerKind {
    fn from(broker: Broker) -> Self {
        match broker {
            Broker::Kafka => Self::Kafka,
            Broker::Pulsar => Self::Pulsar,
        }
    }
}

/// The clap definition of all subcommands and options.
pub fn definition() -> clap::Command {
    super::help::arrange(Cli::command().mut_subcommands(run_options::add_verbose_flag))
}

/// An empty variable counts as unset. An invalid one is left to [`check_images_variable`], because
/// clap's error would name only the option.
pub(crate) fn parser() -> clap::Command {
    let is_unusable = |name: &OsStr| {
        std::env::var_os(name).is_some_and(|value| value.is_empty())
            || (name == IMAGES_VARIABLE && images_variable_problem().is_some())
    };
    let ignore_unusable_variable = |argument: Arg| {
        if argument.get_env().is_some_and(is_unusable) {
            argument.env(Resettable::Reset)
        } else {
            argument
        }
    };
    definition().mut_subcommands(|command| command.mut_args(ignore_unusable_variable))
}

/// Fails if the subcommand would take `--images` from an invalid variable.
fn check_images_variable(parser: &clap::Command, typed: &[OsString]) -> Result<(), Error> {
    let subcommand = typed.get(1).and_then(|name| parser.find_subcommand(name));
    let mut options = subcommand.into_iter().flat_map(clap::Command::get_arguments);
    let reads_variable = options.any(|option| option.get_long() == Some("images"))
        && option_value(typed, "--images").is_none();
    match images_variable_problem() {
        Some(problem) if reads_variable => Err(Error::Environment(vec![problem])),
        _ => Ok(()),
    }
}

/// Parses the command line, and applies `--verbose`.
fn parse_arguments(parser: &clap::Command, arguments: &[OsString]) -> Result<Command, clap::Error> {
    let matches = parser.clone().try_get_matches_from(arguments)?;
    progress::set_verbose(run_options::is_verbose(&matches));
    Ok(Cli::from_arg_matches(&matches)?.command)
}

/// Parses the arguments, runs the subcommand and returns the exit code.
pub fn main() -> u8 {
    if let Some(is_clean) = reaper::run_if_reaper() {
        return if is_clean { exit::OK } else { exit::INCONCLUSIVE };
    }
    let parser = parser();
    let typed: Vec<OsString> = std::env::args_os().collect();
    // Errors quote arguments and lines of files, which the user's patterns must cover.
    let patterns = load_redaction_patterns().map_err(Error::Environment);
    let expanded = match service_file::expand(&parser, &typed, Path::new("")) {
        Ok(expanded) => expanded,
        Err(problems) => {
            let error = patterns.err().unwrap_or(Error::Problems(problems));
            return run_reports::reject_service_file(&parser, &typed, error);
        }
    };
    let arguments = expanded.as_ref().map_or(&typed, |expanded| &expanded.arguments);
    let command = match parse_arguments(&parser, arguments) {
        Ok(command) => command,
        // clap also returns `--help` and `--version` as errors, which go to standard output.
        Err(error) if !error.use_stderr() => return output::check_write(error.print(), exit::OK),
        Err(error) => {
            let error = patterns.err().unwrap_or_else(|| Error::usage(error));
            return run_reports::reject_command_line(&parser, &typed, error);
        }
    };
    init_logging();
    let reports = match start_reports(&parser, arguments, &command) {
        Ok(reports) => reports,
        Err(error) => return output::report_error(error),
    };
    // `doctor` lists these problems with its other checks.
    if let Err(error) = patterns.and_then(|()| check_images_variable(&parser, &typed))
        && !matches!(command, Command::Doctor { .. })
    {
        return reports.end(Err(error), None);
    }
    if let Some(expanded) = &expanded {
        try_command::cli::disable_prompts();
        expanded.announce();
    }
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let result = match builder.enable_all().thread_stack_size(STACK_BYTES).build() {
        Ok(runtime) => run_on(runtime, command),
        Err(error) => Err(Error::Inconclusive(format!("cannot start the runtime: {error}"))),
    };
    reports.end(result, expanded.as_ref())
}

/// `rerun` must not set aside the run that it reads.
fn start_reports(
    parser: &clap::Command,
    arguments: &[OsString],
    command: &Command,
) -> Result<RunReports, Error> {
    if let Command::Rerun { dir, out, .. } = command {
        rerun::check_directories(dir, out)?;
    }
    RunReports::start(parser, arguments)
}

fn run_on(runtime: tokio::runtime::Runtime, command: Command) -> Result<u8, Error> {
    let result = runtime.block_on(dispatch(command));
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}

/// Logs warnings to standard error, unless `RUST_LOG` sets another filter.
fn init_logging() {
    // These libraries warn of each server that the runner itself stops.
    let default =
        "warn,librdkafka=error,sqlx::pool=error,sqlx_core::pool=error,sqlx::postgres::notice=error";
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(default));
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| RedactedStderr);
    // Reporting a failed write to standard error would panic. Under `| head`, that would end every
    // task that logs, and leave its unit unsupervised.
    log.log_internal_errors(false).init();
}

async fn dispatch(command: Command) -> Result<u8, Error> {
    let code = match command {
        Command::Run { selection, planning, out, running, locked, baseline } => {
            let (runnable, lock_file) = selection.into_selection(planning).plan_for_run().await?;
            let lock = locked.then_some(lock_file);
            let options = RunOptions { lock, baseline, ..running.into_run_options(out) };
            run::run_plan(&options, command_line(), &runnable).await?
        }
        Command::Rerun { dir, workers, out, running } => {
            rerun::rerun(&dir, &workers, running.into_run_options(out)).await?
        }
        Command::Try { looping, .. } if looping.watch => watch::cli::run(&parser()).await?,
        Command::Try { arguments, service, looping, .. } => {
            try_command::cli::run(&arguments, &service, &looping, None).await?
        }
        Command::Sweep(arguments) => arguments.run().await?,
        Command::Bisect(arguments) => bisect::cli::run(*arguments).await?,
        Command::Chaos { options, .. } => chaos::cli::run(&options).await?,
        Command::Audit(arguments) => audit::audit(&arguments)?,
        Command::Judge { dir } => judge::judge(&dir)?,
        Command::Verify { report, expect } => verify::verify(&report, expect.as_ref())?,
        Command::List(arguments) => list::run(&arguments)?,
        Command::Completions { shell } => {
            output::print_result(&completions::completions(shell), exit::OK)
        }
        Command::Man => output::check_write(man::write(&mut std::io::stdout()), exit::OK),
        Command::Validate(arguments) => match &arguments.worker {
            Some(worker) => protocol_check::check_worker(worker, &arguments).await,
            None => validate::run(&arguments),
        },
        Command::Init { dir, broker, partitions, draft } => {
            let options = init::InitOptions { broker: broker.into(), partitions };
            output::print_result(&init::run(&dir, options, &draft)?, exit::OK)
        }
        Command::Export(arguments) => print_text_or_problem(export::export(&arguments)),
        Command::Plan { selection, planning, json } => {
            plan::run(&selection.into_selection(planning), json)?
        }
        Command::Explain { word, suites } => print_text_or_problem(match word {
            Some(keyword) => Explanations::open(&suites).explain(&keyword),
            None => Ok(explain::list()),
        }),
        Command::Schema { kind } => output::print_result(&kind.schema_text(), exit::OK),
        Command::Diff(arguments) => diff::diff(&arguments),
        Command::Compare { dirs, json } => compare::compare(&dirs, json)?,
        Command::Report { subcommand } => report::report(&subcommand),
        Command::Doctor { workers } => {
            doctor::doctor(&workers.unwrap_or_else(worker_dirs::default_dir)).await
        }
        Command::Images { selection, images: choice, action } => {
            images::run(selection, choice, &action).await?
        }
        Command::Clean { all } => {
            let scope = if all { CleanupScope::DeadAndKeptRuns } else { CleanupScope::DeadRuns };
            clean::clean(scope).await?
        }
    };
    Ok(code)
}

fn print_text_or_problem(result: Result<String, Problem>) -> u8 {
    match result {
        Ok(text) => output::print_result(&text, exit::OK),
        Err(problem) => output::fail(exit::USAGE, problem.rendered),
    }
}
