//! Chooses the progress display, and feeds it the events of a run.

use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::options::ProgressOutput;
use crate::plan::{Cell, Plan};
use crate::reports::progress::{Progress, ProgressEvent};
use crate::run::ProgressSender;

/// Process-wide, like the log level: both configure standard error.
static VERBOSE: AtomicBool = AtomicBool::new(false);

pub(crate) fn set_verbose(verbose: bool) {
    VERBOSE.store(verbose, Ordering::Relaxed);
}

/// Starts a task that shows progress until the last sender is dropped.
pub(super) fn start(output: ProgressOutput, plan: &Plan) -> (ProgressSender, JoinHandle<()>) {
    let display = choose_display(output, plan);
    let (notices, mut events) = mpsc::unbounded_channel();
    let task = tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            display.show(&event);
        }
        display.finish();
    });
    let ready = ProgressEvent::PlanReady { cells: plan.cells.len(), units: plan.units.len() };
    let _ = notices.send(ready);
    (notices, task)
}

pub(super) fn note(notices: &ProgressSender, text: &impl ToString) {
    let _ = notices.send(ProgressEvent::Note { text: text.to_string() });
}

fn choose_display(output: ProgressOutput, plan: &Plan) -> Progress {
    if output == ProgressOutput::Nothing {
        Progress::quiet()
    } else if VERBOSE.load(Ordering::Relaxed) {
        Progress::lines_to(Box::new(io::stderr()))
    } else if io::stderr().is_terminal() {
        Progress::on_stderr()
    } else {
        let cells = plan.cells.iter().filter(|cell| cell.unsupported.is_none());
        Progress::per_cell(cells.map(|cell| (cell.id.clone(), unit_ids(cell))).collect())
    }
}

fn unit_ids(cell: &Cell) -> Vec<String> {
    let controls = cell.controls.iter().map(|control| &control.unit);
    cell.subject_ids().cloned().chain(cell.baseline_ids()).chain(controls.cloned()).collect()
}
