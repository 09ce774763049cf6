//! Shows the progress of a run on standard error: progress bars on a terminal, and plain lines in
//! a pipe or a CI log.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::cell_progress::CellProgress;
use super::status::UnitStatus;
use super::text;
use super::wording::format_seconds;
use crate::checks::format_count;
use crate::evidence::secrets::redact;

/// The limit for a name or detail in a line.
const MAX_VALUE_CHARS: usize = 200;
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);
/// `wide_msg` is truncated at the edge of the terminal.
const SPINNER_TEMPLATE: &str = "{spinner} {elapsed} {wide_msg}";
/// `eta` is extrapolated from the units that have finished.
const OVERALL_TEMPLATE: &str = "{pos}/{len} units, about {eta} left, {wide_msg}";
const OVERALL_TEMPLATE_WITHOUT_ETA: &str = "{pos}/{len} units, {wide_msg}";

/// A step of the run that is shown to the user as it happens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProgressEvent {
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
    FaultStruck {
        unit: String,
        fault: String,
    },
    UnitEnded {
        unit: String,
        ending: UnitEnding,
        took_ms: u64,
    },
    CleaningUp,
    Note {
        text: String,
    },
    UnitStatus {
        unit: String,
        status: UnitStatus,
    },
}

/// How the recording of a unit ended. This is not a verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnitEnding {
    /// The history is sealed.
    Recorded,
    /// The runner met an error, with this message.
    Trouble(String),
    Cancelled,
}

/// What an event does on a terminal. Each worker, server and unit has a spinner, found by name.
enum TerminalAction<'a> {
    UpdateSpinner(&'a str),
    FinishSpinner(&'a str),
    PrintLine,
}

impl ProgressEvent {
    /// The event as one line, with secrets redacted and control characters escaped.
    pub fn line(&self) -> String {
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
            Self::FaultStruck { unit, fault } => {
                format!("{}: fault {} injected", escape(unit), escape(fault))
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
            Self::CleaningUp => String::from("cleaning up"),
            Self::Note { text } => escape(text),
        }
    }

    fn terminal_action(&self) -> TerminalAction<'_> {
        match self {
            Self::WorkerBuilding { worker: name }
            | Self::ServerStarting { server: name }
            | Self::UnitStarted { unit: name, .. }
            | Self::UnitPhase { unit: name, .. }
            | Self::UnitStatus { unit: name, .. }
            | Self::FaultStruck { unit: name, .. } => TerminalAction::UpdateSpinner(name),
            Self::WorkerBuilt { worker: name, .. }
            | Self::ServerReady { server: name, .. }
            | Self::ServerFailed { server: name, .. }
            | Self::UnitEnded { unit: name, .. } => TerminalAction::FinishSpinner(name),
            Self::PlanReady { .. } | Self::CleaningUp | Self::Note { .. } => {
                TerminalAction::PrintLine
            }
        }
    }
}

/// Displays progress events. The tasks of a run share it by reference.
pub struct Progress {
    output: Mutex<ProgressOutput>,
}

enum ProgressOutput {
    Quiet,
    LinePerEvent(Box<dyn Write + Send>),
    LinePerCell(CellProgress),
    Terminal(TerminalBars),
}

impl Progress {
    /// Progress bars if standard error is a terminal, and plain lines otherwise.
    pub fn on_stderr() -> Self {
        if io::stderr().is_terminal() {
            Self::new(ProgressOutput::Terminal(TerminalBars::new(MultiProgress::new())))
        } else {
            Self::lines_to(Box::new(io::stderr()))
        }
    }

    /// One line on standard error per finished cell, given each cell's id and the ids of its units.
    #[cfg_attr(not(feature = "servers"), allow(dead_code))]
    pub(crate) fn per_cell(cells: Vec<(String, Vec<String>)>) -> Self {
        Self::new(ProgressOutput::LinePerCell(CellProgress::new(cells)))
    }

    pub fn quiet() -> Self {
        Self::new(ProgressOutput::Quiet)
    }

    pub fn lines_to(writer: Box<dyn Write + Send>) -> Self {
        Self::new(ProgressOutput::LinePerEvent(writer))
    }

    fn new(output: ProgressOutput) -> Self {
        Self { output: Mutex::new(output) }
    }

    /// Shows one event. Write errors are ignored: progress is not evidence and must not fail a run.
    pub fn show(&self, event: &ProgressEvent) {
        let is_transient =
            matches!(event, ProgressEvent::UnitStatus { status, .. } if !status.is_logged());
        match &mut *self.lock() {
            ProgressOutput::LinePerEvent(_) | ProgressOutput::LinePerCell(_) if is_transient => {}
            ProgressOutput::LinePerEvent(writer) => {
                let _ = writeln!(writer, "{}", event.line()).and_then(|()| writer.flush());
            }
            ProgressOutput::LinePerCell(cells) => {
                for line in cells.lines(event) {
                    let _ = writeln!(io::stderr().lock(), "{line}");
                }
            }
            ProgressOutput::Terminal(bars) => bars.update(event),
            ProgressOutput::Quiet => {}
        }
    }

    /// Clears the progress bars, before the results are printed.
    pub fn finish(&self) {
        if let ProgressOutput::Terminal(bars) = &mut *self.lock() {
            bars.spinners.clear();
            bars.overall.finish_and_clear();
            let _ = bars.display.clear();
        }
    }

    fn lock(&self) -> MutexGuard<'_, ProgressOutput> {
        self.output.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A spinner for each running task, and below them one line for the whole run.
struct TerminalBars {
    display: MultiProgress,
    spinners: BTreeMap<String, ProgressBar>,
    overall: ProgressBar,
    faults: u64,
    incomplete_units: u64,
}

impl TerminalBars {
    fn new(display: MultiProgress) -> Self {
        let overall = ProgressBar::hidden();
        Self { display, spinners: BTreeMap::new(), overall, faults: 0, incomplete_units: 0 }
    }

    fn update(&mut self, event: &ProgressEvent) {
        match event.terminal_action() {
            TerminalAction::UpdateSpinner(name) => {
                let spinner = self.spinners.entry(name.to_owned()).or_insert_with(|| {
                    let spinner = ProgressBar::new_spinner();
                    spinner.set_style(bar_style(SPINNER_TEMPLATE));
                    let spinner = self.display.insert_before(&self.overall, spinner);
                    spinner.enable_steady_tick(REDRAW_INTERVAL);
                    spinner
                });
                spinner.set_message(event.line());
            }
            TerminalAction::FinishSpinner(name) => {
                if let Some(spinner) = self.spinners.remove(name) {
                    spinner.finish_and_clear();
                    self.display.remove(&spinner);
                }
                let _ = self.display.println(event.line());
            }
            TerminalAction::PrintLine => {
                let _ = self.display.println(event.line());
            }
        }
        self.update_overall(event);
    }

    fn update_overall(&mut self, event: &ProgressEvent) {
        match event {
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
            ProgressEvent::FaultStruck { .. } => self.faults += 1,
            ProgressEvent::UnitEnded { ending, .. } => {
                self.incomplete_units += u64::from(*ending != UnitEnding::Recorded);
                self.overall.inc(1);
            }
            _ => return,
        }
        let faults = format_count(self.faults, "fault");
        let incomplete = match self.incomplete_units {
            0 => String::new(),
            count => format!(", {count} incomplete"),
        };
        self.overall.set_message(format!("{faults} injected{incomplete}"));
    }
}

fn bar_style(template: &str) -> ProgressStyle {
    // The templates are constants, so the fallback only avoids a panic.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[derive(Clone, Default)]
    struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

    impl Write for SharedBuffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().expect("an unpoisoned buffer").extend_from_slice(bytes);
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn plain_output(events: &[ProgressEvent]) -> String {
        let buffer = SharedBuffer::default();
        let progress = Progress::lines_to(Box::new(buffer.clone()));
        events.iter().for_each(|event| progress.show(event));
        progress.finish();
        let bytes = buffer.0.lock().expect("an unpoisoned buffer").clone();
        String::from_utf8(bytes).expect("UTF-8")
    }

    #[test]
    fn plain_output_has_one_line_per_event() {
        let unit = || String::from("at-least-once/kill@kafka-4.3.1");
        let ending = UnitEnding::Recorded;
        let text = plain_output(&[
            ProgressEvent::PlanReady { cells: 2, units: 5 },
            ProgressEvent::ServerStarting { server: "kafka 4.3.1".into() },
            ProgressEvent::ServerReady { server: "kafka 4.3.1".into(), took_ms: 3049 },
            ProgressEvent::UnitStarted { unit: unit(), ordinal: 1, of: 5 },
            ProgressEvent::UnitEnded { unit: unit(), ending, took_ms: 8500 },
        ]);
        let expected = "plan: 2 cells, 5 units\n\
            server kafka 4.3.1: starting\n\
            server kafka 4.3.1: ready after 3.0 s\n\
            [1/5] at-least-once/kill@kafka-4.3.1: started\n\
            at-least-once/kill@kafka-4.3.1: recorded after 8.5 s\n";
        assert_eq!(text, expected);
    }

    #[test]
    fn control_characters_in_an_error_are_escaped() {
        let detail = String::from("\u{1b}]0;owned\u{7}\u{1b}[2J\r\nfake: recorded");
        let text = plain_output(&[ProgressEvent::ServerFailed { server: "x".into(), detail }]);
        assert_eq!(text.lines().count(), 1, "{text:?}");
        assert!(!text.trim_end_matches('\n').chars().any(char::is_control), "{text:?}");
    }

    /// The lines on a terminal of this width after these events.
    fn terminal_lines(width: u16, events: &[ProgressEvent]) -> Vec<String> {
        let terminal = indicatif::InMemoryTerm::new(12, width);
        let target = indicatif::ProgressDrawTarget::term_like(Box::new(terminal.clone()));
        let bars = TerminalBars::new(MultiProgress::with_draw_target(target));
        let progress = Progress::new(ProgressOutput::Terminal(bars));
        events.iter().for_each(|event| progress.show(event));
        let lines = terminal.contents().lines().map(str::to_owned).collect();
        progress.finish();
        assert!(!terminal.contents().contains("units,"), "{}", terminal.contents());
        lines
    }

    #[test]
    fn a_terminal_of_any_width_shows_a_line_per_unit_and_an_overall_line() {
        // Each of these characters takes two columns.
        let names = ["short", &"永".repeat(150)];
        for width in [40_u16, 80, 200] {
            let mut events = vec![ProgressEvent::PlanReady { cells: 1, units: 4 }];
            for unit in names.map(str::to_owned) {
                events.push(ProgressEvent::UnitStarted { unit: unit.clone(), ordinal: 1, of: 4 });
                events.push(ProgressEvent::FaultStruck { unit, fault: "kill".into() });
            }
            let lines = terminal_lines(width, &events);
            assert_eq!(lines.len(), 4, "{lines:#?}");
            assert!(lines[1].ends_with("short: fault kill injected"), "{lines:#?}");
            assert!(lines[2].contains('永') && lines[2].chars().count() <= usize::from(width));
            assert!(lines[3].starts_with("0/4 units, about "), "{lines:#?}");
            assert!(lines[3].contains("2 faults in"), "{lines:#?}");
            let ending = UnitEnding::Trouble(String::from("gone"));
            events.push(ProgressEvent::UnitEnded { unit: names[0].into(), ending, took_ms: 5 });
            let lines = terminal_lines(width.max(80), &events);
            assert!(
                lines.iter().any(|line| line == "short: error: gone after 0.0 s"),
                "{lines:#?}"
            );
            let last = lines.last().expect("the overall line");
            assert!(last.starts_with("1/4 units") && last.ends_with(", 1 incomplete"), "{last}");
        }
    }
}
