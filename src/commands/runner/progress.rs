//! Chooses the progress display, and feeds it the events of a run and the verdicts of its cells.

use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_blocking};

use super::live_verdicts::LiveVerdicts;
use super::options::ProgressOutput;
use super::service_progress::ServiceProgress;
use crate::host::progress::ProgressSender;
use crate::host::wait;
use crate::names::identity::TRY_PROPERTY;
use crate::plan::Plan;
use crate::reports::progress::{Progress, ProgressEvent, UnitEnding};
use crate::reports::time_left::TimeLeft;

const ESTIMATE_INTERVAL: Duration = Duration::from_secs(1);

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
    let has_bar = !is_verbose() && io::stderr().is_terminal();
    let began = Instant::now();
    let mut time_left = TimeLeft::default();
    let is_try = plan.cells.first().is_some_and(|cell| cell.property == TRY_PROPERTY);
    let mut service_progress = (is_try && !is_verbose()).then(ServiceProgress::default);
    let task = tokio::spawn(async move {
        let mut next_estimate = began + ESTIMATE_INTERVAL;
        loop {
            let received = tokio::select! {
                // An estimate needs the events that have queued up during a judgement.
                biased;
                received = events.recv() => received,
                () = wait::sleep_until(next_estimate) => {
                    next_estimate = Instant::now() + ESTIMATE_INTERVAL;
                    if has_bar {
                        display.show_time_left(time_left.estimate(began.elapsed()));
                    } else if let Some(text) = time_left.line_if_due(began.elapsed()) {
                        display.show(&ProgressEvent::Note { text });
                    }
                    continue;
                }
            };
            let Some(event) = received else { break };
            let line = match &mut service_progress {
                Some(progress) => {
                    progress.line(&event, verdicts.total(), &|id| verdicts.unit_name(id))
                }
                None => Some(event.line()),
            };
            display.show_as(&event, line);
            time_left.observe(&event, began.elapsed());
            if output == ProgressOutput::Nothing {
                continue;
            }
            let verdicts = Arc::clone(&verdicts);
            let known = match event {
                // A cancelled unit decides nothing, and judging its cells would delay the exit.
                ProgressEvent::UnitEnded { unit, took_ms, ending }
                    if !matches!(ending, UnitEnding::Cancelled) =>
                {
                    spawn_blocking(move || verdicts.unit_ended(&unit, took_ms))
                }
                ProgressEvent::PlanReady { .. } => {
                    time_left.follow(verdicts.planned_ms());
                    spawn_blocking(move || verdicts.catch_up())
                }
                _ => continue,
            };
            for verdict in known.await.unwrap_or_default() {
                display.show(&ProgressEvent::CellJudged { verdict });
            }
        }
        display.finish();
    });
    announce_plan(&notices, plan);
    (notices, task)
}

/// Like [`start`], for a run that has no plan.
pub(super) fn start_without_cells(output: ProgressOutput) -> ProgressSender {
    let display = choose_display(output);
    let (notices, mut events) = mpsc::unbounded_channel::<ProgressEvent>();
    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            display.show(&event);
        }
        display.finish();
    });
    notices
}

/// Makes the display and the verdicts follow an extended plan.
pub(super) fn follow(plan: &Plan, verdicts: &LiveVerdicts, notices: &ProgressSender) {
    verdicts.follow(plan.clone());
    announce_plan(notices, plan);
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
