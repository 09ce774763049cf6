//! `--verbose`, and the progress display that it selects.

use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;

use super::run::Shown;
use crate::plan::{Cell, Plan};
use crate::reports::progress::Progress;

/// Process-wide, like the log level: both configure standard error.
static VERBOSE: AtomicBool = AtomicBool::new(false);

#[derive(Debug, Args)]
pub(super) struct Verbosity {
    /// Print a line for every build, server, unit, phase and fault. By default, piped progress has
    /// one line per finished cell.
    #[arg(long, conflicts_with = "quiet")]
    verbose: bool,
}

impl Verbosity {
    pub(super) fn apply(&self) {
        VERBOSE.store(self.verbose, Ordering::Relaxed);
    }
}

/// The progress display for a run of this plan.
pub(super) fn progress(shown: Shown, plan: &Plan) -> Progress {
    if shown == Shown::Nothing {
        Progress::quiet()
    } else if VERBOSE.load(Ordering::Relaxed) {
        Progress::lines_to(Box::new(io::stderr()))
    } else if io::stderr().is_terminal() {
        Progress::on_stderr()
    } else {
        let cells = plan.cells.iter().filter(|cell| cell.unsupported.is_none());
        Progress::per_cell(cells.map(|cell| (cell.id.clone(), units(cell))).collect())
    }
}

fn units(cell: &Cell) -> Vec<String> {
    let controls = cell.controls.iter().map(|control| &control.unit);
    cell.subjects().cloned().chain(cell.baselines()).chain(controls.cloned()).collect()
}
