//! Reads the timeline of one event for the reports: its steps in a scenario beside those without
//! faults, and what the service printed after each step.

mod log_lines;
mod text;

use std::path::Path;

use super::logs;
use crate::evidence::source::HistorySource;
use crate::plan::{Plan, Unit};
use crate::verdict::timeline::TimelineEntryKind::End;
use crate::verdict::timeline::comparison::{self, Change, Row};
use crate::verdict::timeline::service::{ServiceTimeline, Step};
use crate::verdict::{CellReport, EventAnomalies};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct EventTimeline {
    pub event: String,
    pub rows: Vec<Row>,
    /// For each row, the escaped lines that the services printed after the scenario's step.
    pub logs: Vec<Vec<String>>,
    /// An index into `rows`.
    pub first_difference: Option<usize>,
}

/// Follows `event`, or else the event of the cell's own timeline. `dir` is the output directory.
pub(crate) fn read(
    dir: &Path,
    plan: &Plan,
    cell: &CellReport,
    event: Option<&str>,
    source: HistorySource<'_>,
) -> Option<EventTimeline> {
    let find_unit = |id: &str| plan.units.iter().find(|unit| unit.id == id);
    let unit = find_unit(logs::shown_unit(cell)?)?;
    let event = event.map(String::from).or_else(|| cell.course.told.first().cloned())?;
    let loaded = source.load(&unit.id, true)?.ok()?;
    let history = &*loaded.excerpt(std::slice::from_ref(&event)).ok()?;
    let CellReport { findings, marks, course, .. } = cell;
    let mut steps = ServiceTimeline { unit, history, event: &event, findings, marks }.steps();
    // Without a `state` check, the final state comes from the accounts of all events.
    if steps.iter().all(|step| step.entry.kind != End) && course.told.contains(&event) {
        let final_states = course.moments.iter().filter(|entry| entry.kind == End);
        steps.extend(final_states.cloned().map(Step::from));
    }

    let reference = unit.state_check().and_then(|check| find_unit(check.references.first()?));
    let fault_free = reference.and_then(|reference| fault_free_steps(reference, &event, source));
    let rows = comparison::align(&fault_free.unwrap_or_default(), &steps);
    let printed = log_lines::read(dir, &logs::unit_folder(cell)?, history);
    let logs = log_lines::by_row(&printed, &rows, &event);
    Some(EventTimeline { first_difference: comparison::first_difference(&rows), event, rows, logs })
}

/// `None` if the fault-free run did not have the event.
fn fault_free_steps(unit: &Unit, event: &String, source: HistorySource<'_>) -> Option<Vec<Step>> {
    let loaded = source.load(&unit.id, true)?.ok()?;
    let history = &*loaded.excerpt(std::slice::from_ref(event)).ok()?;
    let marks = &EventAnomalies::default();
    let steps = ServiceTimeline { unit, history, event, findings: &[], marks }.steps();
    steps.iter().any(|step| step.is_work).then_some(steps)
}

impl EventTimeline {
    pub(super) fn has_fault_free_run(&self) -> bool {
        self.rows.iter().any(|row| row.fault_free.is_some())
    }

    /// The time of one of the scenario's steps since the first one, such as `1.250 s`.
    pub(super) fn time_of(&self, step: &Step) -> String {
        let first = self.rows.iter().find_map(|row| row.scenario.as_ref()).unwrap_or(step);
        let elapsed_ms = step.entry.at_us.saturating_sub(first.entry.at_us) / 1000;
        format!("{}.{:03} s", elapsed_ms / 1000, elapsed_ms % 1000)
    }
}

pub(super) fn change_label(change: Change) -> &'static str {
    match change {
        Change::Added => "extra",
        Change::Missing => "missing",
        Change::Moved => "other order",
    }
}
