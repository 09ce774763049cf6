//! How units are run, as the command line says it: options that several verbs have in common.
//! Parsed options and the output directory come in; a `Manner` comes out.
//! It must never choose which units are run.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::str::FromStr;

use clap::Args;

use super::run::{Known, Manner, OnFailure, Shown};
use crate::env::image::ImageChoice;
use crate::env::run_lock::Keep;

/// What a run of suites does beside.
#[derive(Debug, Args)]
pub struct MannerArguments {
    #[command(flatten)]
    conduct: Conduct,
    /// Stop starting units after the first failed cell. Unfinished cells are inconclusive.
    #[arg(long)]
    fail_fast: bool,
    /// Treat an observed known deviation as a failure.
    #[arg(long)]
    strict: bool,
}

/// How units are run, whatever their outcomes.
#[derive(Debug, Clone, Args)]
pub struct Conduct {
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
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

impl MannerArguments {
    /// The manner of a run whose output goes there.
    pub fn manner(self, out: PathBuf) -> Manner {
        Manner {
            on_failure: if self.fail_fast { OnFailure::StartNoMore } else { OnFailure::GoOn },
            known: if self.strict { Known::Failure } else { Known::Tolerated },
            ..self.conduct.manner(out)
        }
    }
}

impl Conduct {
    /// The manner of a run whose output goes there.
    pub fn manner(self, out: PathBuf) -> Manner {
        Manner {
            out,
            images: self.images,
            keep: if self.keep { Keep::Everything } else { Keep::Nothing },
            jobs: self.jobs.map(NonZeroUsize::get),
            on_failure: OnFailure::GoOn,
            known: Known::Tolerated,
            progress: if self.quiet { Shown::Nothing } else { Shown::Everything },
            lock: None,
            baseline: None,
        }
    }
}

/// A whole number that is not 0.
///
/// # Errors
/// What was expected.
pub fn one_or_more<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "expected an integer of 1 or more")
}
