//! Chooses the progress display, and feeds it the events of a run and the verdicts of its cells.

use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_blocking};

use super::live_verdicts::LiveVerdicts;
use super::options::ProgressOutput;
use crate::env::EnvError;
use crate::plan::{Plan, Unit};
use crate::reports::progress::{Progress, ProgressEvent};
use crate::run::ProgressSender;
use crate::run::execute::NextStageHook;
use crate::saved;

/// Process-wide, like the log level: both configure standard error.
static VERBOSE: AtomicBool = AtomicBool::new(false);

pub(crate) fn set_verbose(verbose: bool) {
    VERBOSE.store(verbose, Ordering::Relaxed);
}

pub(crate) fn is_verbose() -> bool {
    VERBOSE.load(Ordering::Relaxed)
}

/// Starts a task that shows progress until the last sender is dropped.
pub(super) fn start(
    output: ProgressOutput,
    plan: &Plan,
    verdicts: Arc<LiveVerdicts>,
) -> (ProgressSender, JoinHandle<()>) {
    let display = choose_display(output);
    let (notices, mut events) = mpsc::unbounded_channel::<ProgressEvent>();
    let task = tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            display.show(&event);
            if output == ProgressOutput::Everything
                && let ProgressEvent::UnitEnded { unit, took_ms, .. } = event
            {
                let verdicts = Arc::clone(&verdicts);
                let known = spawn_blocking(move || verdicts.unit_ended(&unit, took_ms)).await;
                for verdict in known.unwrap_or_default() {
                    display.show(&ProgressEvent::CellJudged { verdict });
                }
            }
        }
        display.finish();
    });
    announce_plan(&notices, plan);
    (notices, task)
}

/// Makes the display and the verdicts follow the plan that `next_stage` writes.
pub(super) fn follow_next_stage(
    next_stage: NextStageHook,
    verdicts: Arc<LiveVerdicts>,
    notices: ProgressSender,
) -> NextStageHook {
    Box::new(move || -> Result<Vec<Unit>, EnvError> {
        let added_units = next_stage()?;
        // An unreadable plan is reported when the run is judged.
        if !added_units.is_empty()
            && let Ok(plan) = saved::read_plan(verdicts.out())
        {
            announce_plan(&notices, &plan);
            verdicts.follow(plan);
        }
        Ok(added_units)
    })
}

fn announce_plan(notices: &ProgressSender, plan: &Plan) {
    let ready = ProgressEvent::PlanReady { cells: plan.cells.len(), units: plan.units.len() };
    let _ = notices.send(ready);
}

pub(super) fn note(notices: &ProgressSender, text: &impl ToString) {
    let _ = notices.send(ProgressEvent::Note { text: text.to_string() });
}

fn choose_display(output: ProgressOutput) -> Progress {
    if output == ProgressOutput::Nothing {
        Progress::quiet()
    } else if is_verbose() {
        Progress::lines_to(Box::new(io::stderr()))
    } else if io::stderr().is_terminal() {
        Progress::on_stderr()
    } else {
        Progress::main_lines_to(Box::new(io::stderr()))
    }
}
