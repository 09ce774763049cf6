//! The options that control how units run, shared by several subcommands.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Arg, ArgAction, ArgMatches, Args, Command};

use super::arguments::{IMAGES_VARIABLE, one_or_more};
use crate::commands::runner::options::{KnownDeviations, OnFailure, ProgressOutput, RunOptions};
use crate::host::containers::image::ImageChoice;
use crate::host::env::run_lock::Keep;

/// The options that `run` and `rerun` share.
#[derive(Debug, Args)]
pub(crate) struct RunArguments {
    #[command(flatten)]
    execution: ExecutionArguments,
    /// Stop starting units after the first failed cell. Unfinished cells are inconclusive.
    #[arg(long)]
    fail_fast: bool,
    /// Treat an observed known deviation as a failure.
    #[arg(long)]
    strict: bool,
}

/// The options that do not depend on the outcomes of cells.
#[derive(Debug, Clone, Args)]
pub(crate) struct ExecutionArguments {
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
    #[arg(env = IMAGES_VARIABLE, hide_env_values = true)]
    images: ImageChoice,
    /// Keep containers and volumes after the run. Remove them with `ackproof clean --all`.
    #[arg(long)]
    keep: bool,
    /// Run this many units in parallel. Defaults to 4 per CPU core.
    #[arg(long, value_parser = one_or_more::<NonZeroUsize>)]
    jobs: Option<NonZeroUsize>,
    /// Print only the result, without progress.
    #[arg(long)]
    quiet: bool,
}

/// Every subcommand with `--quiet` also has `--verbose`.
pub(crate) fn add_verbose_flag(command: Command) -> Command {
    if command.get_arguments().all(|option| option.get_long() != Some("quiet")) {
        return command;
    }
    let help = "Print a line for every build, server, unit, phase and fault. `try` also prints the \
                details of every cell";
    let flag = Arg::new("verbose").long("verbose").action(ArgAction::SetTrue);
    command.arg(flag.conflicts_with("quiet").help(help))
}

pub(crate) fn is_verbose(matches: &ArgMatches) -> bool {
    let flag = matches.subcommand().map(|(_, options)| options.try_get_one::<bool>("verbose"));
    matches!(flag, Some(Ok(Some(true))))
}

impl RunArguments {
    /// The options of a run that writes to `out`.
    pub(crate) fn into_run_options(self, out: PathBuf) -> RunOptions {
        RunOptions {
            on_failure: if self.fail_fast { OnFailure::StartNoMore } else { OnFailure::GoOn },
            known: if self.strict { KnownDeviations::Failure } else { KnownDeviations::Tolerated },
            ..self.execution.into_run_options(out)
        }
    }
}

impl ExecutionArguments {
    /// The options of a run that writes to `out`.
    pub(crate) fn into_run_options(self, out: PathBuf) -> RunOptions {
        RunOptions {
            images: self.images,
            keep: if self.keep { Keep::Everything } else { Keep::Nothing },
            jobs: self.jobs.map(NonZeroUsize::get),
            progress: if self.quiet { ProgressOutput::Nothing } else { ProgressOutput::Everything },
            ..RunOptions::new(out)
        }
    }
}
