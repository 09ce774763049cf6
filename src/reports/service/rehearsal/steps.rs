//! The plot and the table of an upgrade's steps. Both come from one scenario, so that each step has
//! one set of figures.

use std::cmp::Reverse;
use std::ops::Range;

use crate::checks::events::load::{Delay, Load, StepLoad};
use crate::names::Outcome;
use crate::reports::service::facts::CRASH_SCENARIO;
use crate::reports::service::scenario_id;
use crate::reports::wording::{format_seconds, format_short_time};
use crate::verdict::notes::UpgradeStep;
use crate::verdict::{CellReport, RunReport};

pub(in crate::reports) const HEADINGS: [&str; 8] =
    ["No.", "Step", "Took", "Longest pause", "p99 latency", "Backlog", "Caught up", "Exits"];
pub(in crate::reports) const LATENCY_TITLE: &str = "Longest latency, in ms";
pub(in crate::reports) const BACKLOG_TITLE: &str = "Backlog, in events";
const NO_VALUE: &str = "–";

#[derive(Debug, Clone)]
pub(in crate::reports) struct Steps {
    /// Says where the figures come from, or why there are none.
    pub caption: String,
    pub plot: Option<Plot>,
    /// Each has a value for each of the `HEADINGS`.
    pub rows: Vec<Vec<String>>,
}

/// Latency and backlog at even intervals.
#[derive(Debug, Clone)]
pub(in crate::reports) struct Plot {
    /// Never 0.
    pub span_ms: u64,
    pub latency_ms: Vec<Option<u64>>,
    pub backlog: Vec<Option<u64>>,
    pub marks: Vec<Mark>,
}

#[derive(Debug, Clone)]
pub(in crate::reports) struct Mark {
    /// That of its row.
    pub number: usize,
    pub title: String,
    pub time_ms: Range<u64>,
}

/// Each step of a run once, with its scenario. The first is one that failed, or else the longest
/// without a crash of the service. The others add the steps that it lacks.
pub(in crate::reports) fn listed_steps(report: &RunReport) -> Vec<(&CellReport, &UpgradeStep)> {
    let mut cells = Vec::from_iter(&report.cells);
    cells.sort_by_key(|cell| {
        let has_crash = scenario_id(cell) == CRASH_SCENARIO;
        (cell.outcome != Outcome::Fail, has_crash, Reverse(cell.notes.upgrade_steps.len()))
    });
    let mut listed: Vec<(&CellReport, &UpgradeStep)> = Vec::new();
    for cell in cells {
        for step in &cell.notes.upgrade_steps {
            if listed.iter().all(|(_, other)| other.title() != step.title()) {
                listed.push((cell, step));
            }
        }
    }
    listed
}

impl Steps {
    pub(super) fn of(report: &RunReport) -> Self {
        let listed = listed_steps(report);
        let Some(plotted) = listed.first().map(|(cell, _)| *cell) else {
            let caption = String::from("The run ended before its first step.");
            return Self { caption, plot: None, rows: Vec::new() };
        };
        let mut rows = Vec::new();
        let mut marks = Vec::new();
        for ((cell, step), number) in listed.into_iter().zip(1..) {
            let mut title = step.title();
            if cell.id != plotted.id {
                title.push_str(&format!(" (in {})", scenario_id(cell)));
            } else if let Some(StepLoad { during, .. }) = &step.load {
                let time_ms = during.from_ms..during.to_ms;
                marks.push(Mark { number, title: title.clone(), time_ms });
            }
            rows.push(row(number, title, step));
        }
        let load = plotted.notes.load.as_ref();
        let traffic = load.map_or_else(|| String::from("No traffic was measured."), describe);
        let caption = format!("From {}. {traffic}", scenario_id(plotted));
        Self { caption, plot: load.and_then(|load| Plot::new(load, marks)), rows }
    }
}

impl Plot {
    fn new(load: &Load, marks: Vec<Mark>) -> Option<Self> {
        let count = load.samples.len() as u64;
        let last_ms = load.samples.last()?.at_ms;
        let interval_ms = last_ms.checked_div(count - 1).filter(|ms| *ms > 0)?;
        Some(Self {
            span_ms: last_ms + interval_ms,
            latency_ms: load.samples.iter().map(|sample| sample.latency_ms).collect(),
            backlog: load.samples.iter().map(|sample| Some(sample.backlog)).collect(),
            marks,
        })
    }
}

fn describe(load: &Load) -> String {
    let (rate, end) = (load.rate, load.milestone.noun());
    let mut text = format!("Events per second: {rate}, each timed from its publish to its {end}.");
    if let Some((median, p99)) = load.before.median_ms.zip(load.before.p99_ms) {
        text.push_str(&format!(" Before the first step: median {median} ms, p99 {p99} ms."));
    }
    text + " A step's figures cover the events that are published until the next one. Machine is \
        the part that waits for a CPU can explain. Exits are those of the service."
}

fn row(number: usize, mut title: String, step: &UpgradeStep) -> Vec<String> {
    if step.is_refused() {
        let node = step.node.as_deref().unwrap_or("the server");
        title = format!("FAILED: {node} stays on {}, because the other version exits", step.before);
    } else if let Some(result) = step.follow_up.as_ref().filter(|result| !result.has_succeeded) {
        title = format!("FAILED: {title} ({})", result.detail);
    } else if !step.load.as_ref().is_some_and(|load| load.has_traffic) {
        title.push_str(": not rehearsed, for lack of traffic");
    }
    let mut values = vec![number.to_string(), title];
    if let Some(load) = &step.load {
        values.push(format_seconds(load.during.to_ms.saturating_sub(load.during.from_ms)));
        values.extend([load.pause, load.p99].map(format_delay));
        values.push(load.during.max_backlog.max(load.after.max_backlog).to_string());
        values.push(format_delay(load.catch_up));
        values.push(load.restarts.to_string());
    }
    values.resize(HEADINGS.len(), NO_VALUE.to_owned());
    values
}

/// The machine's share is named from a tenth on.
fn format_delay(delay: Option<Delay>) -> String {
    let Some(Delay { ms, machine_ms, is_lower_bound }) = delay else { return NO_VALUE.to_owned() };
    let bound = if is_lower_bound { "≥ " } else { "" };
    if machine_ms > ms / 10 {
        return format!(
            "{bound}{} (machine: {})",
            format_short_time(ms),
            format_short_time(machine_ms)
        );
    }
    format!("{bound}{}", format_short_time(ms))
}
