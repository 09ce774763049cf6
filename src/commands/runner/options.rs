//! The options that control how a plan runs, whatever cells it has.

use std::path::PathBuf;

use super::baseline::BaselineReport;
use crate::host::containers::image::ImageChoice;
use crate::host::env::run_lock::Keep;

#[derive(Debug, Clone)]
pub(crate) struct RunOptions {
    pub(crate) out: PathBuf,
    pub(crate) images: ImageChoice,
    pub(crate) keep: Keep,
    pub(crate) jobs: Option<usize>,
    pub(crate) on_failure: OnFailure,
    /// Whether a known deviation counts as a failure.
    pub known: KnownDeviations,
    pub(crate) progress: ProgressOutput,
    /// `--locked`: the `pins.lock` that images and workers must match.
    pub lock: Option<PathBuf>,
    /// `--baseline`: the earlier run to compare with.
    pub baseline: Option<BaselineReport>,
}

impl RunOptions {
    /// The defaults, with this output directory.
    pub(crate) fn new(out: PathBuf) -> Self {
        Self {
            out,
            images: ImageChoice::Auto,
            keep: Keep::Nothing,
            jobs: None,
            on_failure: OnFailure::GoOn,
            known: KnownDeviations::Tolerated,
            progress: ProgressOutput::Everything,
            lock: None,
            baseline: None,
        }
    }
}

/// What a run does after a cell has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnFailure {
    /// Runs the remaining units.
    GoOn,
    /// `--fail-fast`: starts no other unit. Running units finish, except in a run with stages.
    StartNoMore,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProgressOutput {
    Everything,
    /// `--quiet`.
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KnownDeviations {
    Tolerated,
    /// `--strict`.
    Failure,
}
