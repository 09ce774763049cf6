//! Shows the progress of a run on standard error: progress bars on a terminal, and plain lines in
//! a pipe or a CI log.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use parking_lot::Mutex;

use super::cell_progress::CellVerdict;
use super::ci_log::{Syntax, escape_commands};
use super::console::Style;
use super::long_runs::format_clock;
use super::status::UnitStatus;
use super::text;
use super::wording::format_seconds;
use crate::checks::{format_count, format_fault};
use crate::evidence::secrets::redact;
use crate::names::Outcome;

/// The limit for a name or detail in a line.
const MAX_VALUE_CHARS: usize = 200;
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);
/// `wide_msg` is truncated at the edge of the terminal.
const SPINNER_TEMPLATE: &str = "{spinner} {elapsed} {wide_msg}";
/// `prefix` is the time left, once there is an estimate.
const OVERALL_TEMPLATE: &str = "{percent}% done, {prefix}{wide_msg}\n{wide_bar}";
const OVERALL_TEMPLATE_WITHOUT_ETA: &str = "{percent}% done, {wide_msg}\n{wide_bar}";

/// A step of the run that is shown to the user as it happens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ProgressEvent {
    /// Sent again when a second stage extends the plan. The numbers are for the whole run.
    PlanReady {
        cells: usize,
        units: usize,
    },
    WorkerBuilding {
        worker: String,
    },
    WorkerBuilt {
        worker: String,
        took_ms: u64,
    },
    ServerStarting {
        server: String,
    },
    ServerReady {
        server: String,
        took_ms: u64,
    },
    ServerFailed {
        server: String,
        detail: String,
    },
    UnitStarted {
        unit: String,
        ordinal: usize,
        of: usize,
    },
    UnitPhase {
        unit: String,
        phase: String,
    },
    /// A fault was injected. Its receipt is checked later.
    FaultInjected {
        unit: String,
        fault: String,
    },
    UnitEnded {
        unit: String,
        ending: UnitEnding,
        took_ms: u64,
    },
    Note {
        text: String,
    },
    UnitStatus {
        unit: String,
        status: UnitStatus,
    },
    CellJudged {
        verdict: CellVerdict,
    },
}

/// How the recording of a unit ended. This is not a verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UnitEnding {
    /// The history is sealed.
    Recorded,
    /// The runner met an error, with this message.
    Trouble(String),
    Cancelled,
}

impl ProgressEvent {
    /// The event as one line, with secrets redacted and control characters escaped.
    pub(crate) fn line(&self) -> String {
        let escape = |value: &str| text::escape_line_max(&redact(value), MAX_VALUE_CHARS);
        match self {
            Self::PlanReady { cells, units } => format!(
                "plan: {}, {}",
                format_count(*cells as u64, "cell"),
                format_count(*units as u64, "unit")
            ),
            Self::WorkerBuilding { worker } => format!("worker {}: building", escape(worker)),
            Self::WorkerBuilt { worker, took_ms } => {
                format!("worker {}: built in {}", escape(worker), format_seconds(*took_ms))
            }
            Self::ServerStarting { server } => format!("server {}: starting", escape(server)),
            Self::ServerReady { server, took_ms } => {
                format!("server {}: ready after {}", escape(server), format_seconds(*took_ms))
            }
            Self::ServerFailed { server, detail } => {
                format!("server {}: failed: {}", escape(server), escape(detail))
            }
            Self::UnitStarted { unit, ordinal, of } => {
                format!("[{ordinal}/{of}] {}: started", escape(unit))
            }
            Self::UnitPhase { unit, phase } => format!("{}: phase {}", escape(unit), escape(phase)),
            Self::FaultInjected { unit, fault } => {
                format!("{}: {} injected", escape(unit), escape(&format_fault(fault)))
            }
            Self::UnitEnded { unit, ending, took_ms } => {
                let ending = match ending {
                    UnitEnding::Recorded => String::from("recorded"),
                    UnitEnding::Trouble(error) => format!("error: {}", escape(error)),
                    UnitEnding::Cancelled => String::from("cancelled"),
                };
                format!("{}: {ending} after {}", escape(unit), format_seconds(*took_ms))
            }
            // The numbers come first, because a terminal truncates the line.
            Self::UnitStatus { unit, status } => format!("{status}: {}", escape(unit)),
            Self::Note { text } => escape(text),
            Self::CellJudged { verdict } => verdict.line(Style::Plain),
        }
    }

    /// Whether a log shows the event without `--verbose`. Errors and notes are never dropped.
    fn is_main_event(&self) -> bool {
        match self {
            Self::UnitEnded { ending, .. } => matches!(ending, UnitEnding::Trouble(_)),
            Self::PlanReady { .. }
            | Self::ServerFailed { .. }
            | Self::UnitStatus { .. }
            | Self::CellJudged { .. }
            | Self::Note { .. } => true,
            Self::WorkerBuilding { .. }
            | Self::WorkerBuilt { .. }
            | Self::ServerStarting { .. }
            | Self::ServerReady { .. }
            | Self::UnitStarted { .. }
            | Self::UnitPhase { .. }
            | Self::FaultInjected { .. } => false,
        }
    }
}

/// Displays progress events. The tasks of a run share it by reference.
pub(crate) struct Progress {
    output: Mutex<ProgressOutput>,
}

enum ProgressOutput {
    Quiet,
    LinePerEvent(Box<dyn Write + Send>),
    MainEvents(Box<dyn Write + Send>),
    Terminal(TerminalBars),
}

impl Progress {
    /// Progress bars if standard error is a terminal, and plain lines otherwise.
    pub(crate) fn on_stderr() -> Self {
        if io::stderr().is_terminal() {
            let bars = TerminalBars::new(MultiProgress::new(), Style::for_stream(&io::stderr()));
            Self::new(ProgressOutput::Terminal(bars))
        } else {
            Self::lines_to(Box::new(io::stderr()))
        }
    }

    /// One line for each verdict, error and note.
    pub(crate) fn main_lines_to(writer: Box<dyn Write + Send>) -> Self {
        Self::new(ProgressOutput::MainEvents(writer))
    }

    pub(crate) fn quiet() -> Self {
        Self::new(ProgressOutput::Quiet)
    }

    pub(crate) fn lines_to(writer: Box<dyn Write + Send>) -> Self {
        Self::new(ProgressOutput::LinePerEvent(writer))
    }

    fn new(output: ProgressOutput) -> Self {
        Self { output: Mutex::new(output) }
    }

    /// Shows one event. Write errors are ignored: progress is not evidence and must not fail a run.
    pub(crate) fn show(&self, event: &ProgressEvent) {
        self.show_as(event, Some(event.line()));
    }

    /// `line` is already redacted. Without one, the event only moves the progress bars.
    pub(crate) fn show_as(&self, event: &ProgressEvent, line: Option<String>) {
        let line = line.map(|line| escape_commands(&line, Syntax::Text));
        let is_transient =
            matches!(event, ProgressEvent::UnitStatus { status, .. } if !status.is_logged());
        match &mut *self.output.lock() {
            ProgressOutput::LinePerEvent(_) | ProgressOutput::MainEvents(_) if is_transient => {}
            ProgressOutput::MainEvents(_) if !event.is_main_event() => {}
            ProgressOutput::LinePerEvent(writer) | ProgressOutput::MainEvents(writer) => {
                let Some(line) = line else { return };
                let _ = writeln!(writer, "{line}").and_then(|()| writer.flush());
            }
            ProgressOutput::Terminal(bars) => bars.update(event, line),
            ProgressOutput::Quiet => {}
        }
    }

    pub(crate) fn show_time_left(&self, left: Option<Duration>) {
        if let ProgressOutput::Terminal(bars) = &*self.output.lock() {
            let text = left.map(|left| format!("about {} left, ", format_clock(left.as_secs())));
            bars.overall.set_prefix(text.unwrap_or_default());
        }
    }

    /// Clears the progress bars, before the results are printed.
    pub(crate) fn finish(&self) {
        if let ProgressOutput::Terminal(bars) = &mut *self.output.lock() {
            bars.spinners.clear();
            bars.overall.finish_and_clear();
            let _ = bars.display.clear();
        }
    }
}

/// A spinner for each running task, and below them a bar for the whole run.
struct TerminalBars {
    display: MultiProgress,
    style: Style,
    spinners: BTreeMap<String, ProgressBar>,
    overall: ProgressBar,
    faults: u64,
    incomplete_units: u64,
    failed_cells: u64,
}

impl TerminalBars {
    fn new(display: MultiProgress, style: Style) -> Self {
        Self {
            display,
            style,
            spinners: BTreeMap::new(),
            overall: ProgressBar::hidden(),
            faults: 0,
            incomplete_units: 0,
            failed_cells: 0,
        }
    }

    /// Each worker, server and unit has a spinner, found by name.
    fn update(&mut self, event: &ProgressEvent, line: Option<String>) {
        let printed = match event {
            ProgressEvent::WorkerBuilding { worker: name }
            | ProgressEvent::ServerStarting { server: name }
            | ProgressEvent::UnitStarted { unit: name, .. }
            | ProgressEvent::UnitPhase { unit: name, .. }
            | ProgressEvent::UnitStatus { unit: name, .. }
            | ProgressEvent::FaultInjected { unit: name, .. } => {
                let spinner = self.spinners.entry(name.clone()).or_insert_with(|| {
                    let spinner = ProgressBar::new_spinner();
                    spinner.set_style(bar_style(SPINNER_TEMPLATE));
                    let spinner = self.display.insert_before(&self.overall, spinner);
                    spinner.enable_steady_tick(REDRAW_INTERVAL);
                    spinner
                });
                spinner.set_message(line.unwrap_or_else(|| spinner.message()));
                None
            }
            // The verdict of the unit's cell follows.
            ProgressEvent::UnitEnded { unit, ending: UnitEnding::Recorded, .. } => {
                self.remove_spinner(unit);
                None
            }
            ProgressEvent::WorkerBuilt { worker: name, .. }
            | ProgressEvent::ServerReady { server: name, .. }
            | ProgressEvent::ServerFailed { server: name, .. }
            | ProgressEvent::UnitEnded { unit: name, .. } => {
                self.remove_spinner(name);
                line
            }
            ProgressEvent::CellJudged { verdict } => {
                Some(escape_commands(&verdict.line(self.style), Syntax::Text))
            }
            _ => line,
        };
        if let Some(printed) = printed {
            let _ = self.display.println(printed);
        }
        self.update_overall(event);
    }

    fn remove_spinner(&mut self, name: &str) {
        if let Some(spinner) = self.spinners.remove(name) {
            spinner.finish_and_clear();
            self.display.remove(&spinner);
        }
    }

    fn update_overall(&mut self, event: &ProgressEvent) {
        match event {
            ProgressEvent::PlanReady { units, .. } if self.overall.length().is_some() => {
                self.overall.set_length(*units as u64);
            }
            ProgressEvent::PlanReady { units, .. } => {
                let overall = ProgressBar::new(*units as u64);
                overall.set_style(bar_style(OVERALL_TEMPLATE));
                self.overall = self.display.add(overall);
                self.overall.enable_steady_tick(REDRAW_INTERVAL);
            }
            // Only a long unit sends a status, and short units do not predict its duration.
            ProgressEvent::UnitStatus { .. } => {
                self.overall.set_style(bar_style(OVERALL_TEMPLATE_WITHOUT_ETA));
            }
            ProgressEvent::FaultInjected { .. } => self.faults += 1,
            ProgressEvent::UnitEnded { ending, .. } => {
                self.incomplete_units += u64::from(*ending != UnitEnding::Recorded);
                self.overall.inc(1);
            }
            ProgressEvent::CellJudged { verdict } => {
                self.failed_cells += u64::from(verdict.outcome == Some(Outcome::Fail));
            }
            _ => return,
        }
        let faults = format_count(self.faults, "fault");
        let incomplete = match self.incomplete_units {
            0 => String::new(),
            count => format!(", {count} incomplete"),
        };
        let failed = match self.failed_cells {
            0 => String::new(),
            count => format!(", {count} failed"),
        };
        self.overall.set_message(format!("{faults} injected{failed}{incomplete}"));
    }
}

fn bar_style(template: &str) -> ProgressStyle {
    // The templates are constants, so the fallback only avoids a panic.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner())
}
