//! The command line: verbs and options, parsed by clap, handed to the functions of this folder.
//! Arguments come in; the exit code of the verb comes out.
//! It must never interpret a suite or a report: it only says who does.

use std::path::PathBuf;

use clap::builder::Resettable;
use clap::{Arg, Args, CommandFactory, FromArgMatches, Parser, Subcommand};

use super::arguments::{WORKERS_VARIABLE, command_line, path_or_built_in};
use super::explain::Explanations;
use super::hidden::{RedactedStderr, hide_what_is_asked_for};
use super::output::report_error;
use super::run_options::{RunArguments, Verbosity};
use super::selection::{PlanArguments, SelectionArguments};
use super::{
    bisect, chaos, clean, compare, completions, conform, diff, doctor, exit, explain, export,
    images, init, judge, list, man, output, plan, report, rerun, run, schema, sweep, try_command,
    validate, verify,
};
use crate::containers::cleanup::CleanupScope;
use crate::containers::image::ImageChoice;
use crate::drivers::pipeline::baseline::BaselineReport;
use crate::drivers::pipeline::options::RunOptions;
use crate::drivers::pipeline::{interrupt, pins_lock, progress, reaper};
use crate::drivers::planning::selection::Selection;
use crate::drivers::planning::{secrets, worker_dirs};
use crate::env::settings::ServerSettings;
use crate::names::BrokerKind;
use crate::suite::Problem;

/// Run chaos and conformance tests against real Kafka, Pulsar and PostgreSQL servers.
#[derive(Debug, Parser)]
#[command(version, propagate_version = true, max_term_width = 100)]
struct Command {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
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
        #[command(flatten)]
        verbosity: Verbosity,
    },
    /// Crash-test your consumer and report lost or duplicated writes.
    Try {
        #[command(flatten)]
        arguments: try_command::TryArguments,
        #[command(flatten)]
        service: Box<try_command::ServiceOptions>,
        #[command(flatten)]
        verbosity: Verbosity,
    },
    /// Inject a seeded schedule of overlapping faults, and shrink a failure to a small suite.
    ///
    /// Tests a reference worker, or your own service if a command or image is given. The seed fixes
    /// the schedule, not the timing of brokers and clients.
    Chaos {
        #[command(flatten)]
        options: Box<chaos::ChaosArguments>,
        #[command(flatten)]
        verbosity: Verbosity,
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
        #[command(flatten)]
        verbosity: Verbosity,
    },
    /// Find unsafe crash points by killing a worker before and after each protocol frame of one
    /// event.
    Sweep {
        #[command(flatten)]
        arguments: sweep::SweepArguments,
        #[command(flatten)]
        verbosity: Verbosity,
    },
    /// Find the first release of a client library or server that fails a scenario.
    ///
    /// Exit codes: 0 found; 2 invalid command line or suite; 3 an end was not confirmed, or
    /// skipped versions leave a range.
    Bisect {
        #[command(flatten)]
        arguments: Box<bisect::BisectArguments>,
        #[command(flatten)]
        verbosity: Verbosity,
    },
    /// Recompute a run's verdicts from its recorded evidence and rewrite its reports.
    Judge {
        /// Read the run from this output directory.
        dir: PathBuf,
    },
    /// Check that a report matches its recorded evidence, without changing any file.
    Verify {
        /// Verify this report.json, conformance.yaml or output directory. The evidence must be in
        /// the same directory as the report.
        report: PathBuf,
        /// Require the evidence to have this root hash, which you stored separately.
        #[arg(long, value_name = "ROOTHASH")]
        expect: Option<verify::RootHash>,
    },
    /// List scenarios, delivery contract coverage or client libraries.
    List(list::Arguments),
    /// Check suite files for errors, or test a worker against the worker protocol.
    Validate(validate::Arguments),
    /// Create a starter suite, version pins and a profile.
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
    /// Explain a keyword used in suites, reports or the worker protocol.
    Explain {
        /// Look up this key, check, fault, failpoint, pattern, capability, clause or outcome. Omit
        /// it to list all keywords.
        #[arg(value_name = "KEYWORD")]
        word: Option<String>,
        /// Take examples from these suites.
        #[arg(long, default_value = "suites", requires = "word")]
        #[arg(value_parser = path_or_built_in())]
        suites: PathBuf,
    },
    /// Print the JSON Schema for a YAML file type, for use in editors.
    Schema {
        /// Select the file type by its `kind:` value.
        #[arg(value_enum, default_value = "suite")]
        kind: schema::Kind,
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
        wanted: report::Wanted,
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
        images: ImageChoice,
        #[command(flatten)]
        doing: Doing,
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

/// What is done with images that are there.
#[derive(Debug, Args)]
struct Doing {
    /// Start all servers in parallel, report their startup times, then remove them.
    #[arg(long)]
    boot: bool,
    /// Write the hashes of image contents and worker lock files to `pins.lock`, next to
    /// `pins.yaml`, for use with `run --locked`.
    #[arg(long, conflicts_with = "boot")]
    lock: bool,
}

/// Brokers, as the command line spells them.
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

/// Every verb and option, as clap knows them.
pub fn definition() -> clap::Command {
    Command::command()
}

/// The arguments as they were typed. An empty variable counts as not set, here as everywhere.
fn parsed() -> Result<Command, clap::Error> {
    let is_empty = std::env::var_os(WORKERS_VARIABLE).is_some_and(|value| value.is_empty());
    let without = |argument: Arg| match argument.get_env() {
        Some(name) if is_empty && name == WORKERS_VARIABLE => argument.env(Resettable::Reset),
        _ => argument,
    };
    let command = definition().mut_subcommands(|verb| verb.mut_args(without));
    Command::from_arg_matches(&command.try_get_matches()?)
}

/// Parses the arguments, does what they say, and gives the exit code.
pub fn main() -> u8 {
    if let Some(is_clean) = reaper::run_if_reaper() {
        return if is_clean { exit::OK } else { exit::INCONCLUSIVE };
    }
    let command = match parsed() {
        Ok(command) => command,
        Err(error) => {
            let printed = error.print();
            return if error.use_stderr() { exit::USAGE } else { output::after(printed, exit::OK) };
        }
    };
    log_to_stderr();
    if let Verb::Run { verbosity, .. }
    | Verb::Rerun { verbosity, .. }
    | Verb::Try { verbosity, .. }
    | Verb::Bisect { verbosity, .. }
    | Verb::Chaos { verbosity, .. }
    | Verb::Sweep { verbosity, .. } = &command.verb
    {
        progress::set_verbose(verbosity.verbose);
    }
    match hide_what_is_asked_for() {
        // It names this problem among the others.
        Err(_) if matches!(command.verb, Verb::Doctor { .. }) => {}
        Err(problems) => return output::report_invalid_variables(&problems),
        Ok(()) => {}
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            output::message(&format!("cannot start the runtime: {error}"));
            return exit::INCONCLUSIVE;
        }
    };
    runtime.block_on(dispatch(command.verb))
}

/// `RUST_LOG` decides; warnings by default.
fn log_to_stderr() {
    let filter = tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| {
        tracing_subscriber::EnvFilter::new("warn,librdkafka=error,sqlx::pool=error")
    });
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| RedactedStderr);
    // It would say on standard error that it cannot write there, and panic over that: under
    // `| head` any task that logs would end, and nobody wait for the rest of its unit.
    log.log_internal_errors(false).init();
}

/// Prints what came out, or the problem.
fn told(result: Result<String, Problem>) -> u8 {
    match result {
        Ok(text) => output::result(&text, exit::OK),
        Err(problem) => {
            output::message(&problem.rendered);
            exit::USAGE
        }
    }
}

async fn dispatch(verb: Verb) -> u8 {
    match verb {
        Verb::Run { selection, planning, out, running, locked, baseline, .. } => {
            let (runnable, lock_file) = match selection.with(planning).load_and_plan() {
                Ok(planned) => planned,
                Err(problems) => return output::report_problems(&problems),
            };
            let lock = locked.then_some(lock_file);
            let options = RunOptions { lock, baseline, ..running.into_run_options(out) };
            run::run_if_comparable(&options, command_line(), &runnable).await
        }
        Verb::Rerun { dir, workers, out, running, .. } => {
            rerun::rerun(&dir, &workers, running.into_run_options(out)).await
        }
        Verb::Try { arguments, service, .. } => {
            try_command::run_with(&arguments, &service).await.unwrap_or_else(report_error)
        }
        Verb::Sweep { arguments, .. } => sweep::sweep(arguments, command_line()).await,
        Verb::Bisect { arguments, .. } => {
            bisect::run(*arguments).await.unwrap_or_else(report_error)
        }
        Verb::Chaos { options, .. } => chaos::run(&options).await.unwrap_or_else(report_error),
        Verb::Judge { dir } => judge::judge(&dir),
        Verb::Verify { report, expect } => verify::verify(&report, expect.as_ref()),
        Verb::List(arguments) => list::run(&arguments),
        Verb::Completions { shell } => output::result(&completions::completions(shell), exit::OK),
        Verb::Man => output::after(man::write(&mut std::io::stdout()), exit::OK),
        Verb::Validate(arguments) => match arguments.candidate() {
            Some(candidate) => conform::conform(&candidate).await,
            None => validate::run(&arguments, validate::Surroundings::here()),
        },
        Verb::Init { dir, broker, partitions } => {
            told(init::init(&dir, init::Choice { broker: broker.into(), partitions }))
        }
        Verb::Export(arguments) => told(export::export(&arguments)),
        Verb::Plan { selection, planning, json } => print_plan(&selection.with(planning), json),
        Verb::Explain { word, suites } => told(match word {
            Some(word) => Explanations::open(&suites).of(&word),
            None => Ok(explain::list()),
        }),
        Verb::Schema { kind } => output::result(&schema::text(kind.into()), exit::OK),
        Verb::Diff(arguments) => diff::diff(&arguments),
        Verb::Compare { dirs, json } => {
            compare::compare(&dirs, if json { compare::Form::Json } else { compare::Form::here() })
        }
        Verb::Report { wanted } => report::report(&wanted),
        Verb::Doctor { workers } => {
            doctor::doctor(&workers.unwrap_or_else(worker_dirs::default_dir)).await
        }
        Verb::Images { selection, images, doing } => get_images(selection, images, &doing).await,
        Verb::Clean { all } => {
            clean::clean(if all { CleanupScope::DeadAndKeptRuns } else { CleanupScope::DeadRuns })
                .await
        }
    }
}

fn print_plan(selection: &Selection, json: bool) -> u8 {
    let suites = selection.load_suites();
    let planned = match selection.plan(&suites) {
        Ok(runnable) => runnable.plan,
        Err(problems) => return output::report_problems(&problems),
    };
    match secrets::redact(&planned).map(|redacted| redacted.unwrap_or(planned)) {
        Ok(shown) if json => output::document("plan", plan::json(&shown)),
        Ok(shown) => output::result(&plan::with_defaults(&shown, &suites.loaded), exit::OK),
        Err(problem) => output::report_invalid_variables(&[problem]),
    }
}

async fn get_images(selection: SelectionArguments, choice: ImageChoice, doing: &Doing) -> u8 {
    if let Err(problems) = ServerSettings::from_environment() {
        return output::report_invalid_variables(&problems);
    }
    match selection.with(PlanArguments::DEFAULT).load_and_plan() {
        Ok((_, lock_file)) if doing.lock && pins_lock::is_built_in(&lock_file) => {
            let hint = pins_lock::relock_hint(&lock_file);
            output::message(&format!("the built-in pins.lock is read-only; {hint}"));
            exit::USAGE
        }
        Ok((runnable, lock_file)) if doing.lock => {
            let locked = images::lock(&runnable, choice, &lock_file);
            interrupt::unless_interrupted(locked).await.unwrap_or(exit::INTERRUPTED)
        }
        Ok((runnable, _)) if doing.boot => images::boot(&runnable.plan, choice).await,
        Ok((runnable, _)) => {
            let images = images::images(&runnable.plan, choice);
            interrupt::unless_interrupted(images).await.unwrap_or(exit::INTERRUPTED)
        }
        Err(problems) => output::report_problems(&problems),
    }
}
