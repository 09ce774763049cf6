//! Reads the timeline of one event for the reports: its steps in a scenario beside those without
//! faults, and what the service printed after each step.

mod log_lines;
mod text;

use std::collections::BTreeSet;
use std::path::Path;

use super::logs;
use crate::checks::service::check_ins;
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
    let unit = plan.unit(logs::shown_unit(cell)?)?;
    let event = event.map(String::from).or_else(|| cell.timeline.shown_events.first().cloned())?;
    let loaded = source.load(&unit.id, true)?.ok()?;
    let history = &*loaded.excerpt(std::slice::from_ref(&event)).ok()?;
    let reference = unit.state_check().and_then(|check| plan.unit(check.references.first()?));
    let (fault_free, check_in_tables) =
        &reference.and_then(|unit| read_fault_free(unit, &event, source)).unwrap_or_default();
    let CellReport { findings, anomalies, timeline, .. } = cell;
    let mut steps =
        ServiceTimeline { unit, history, event: &event, findings, anomalies, check_in_tables }
            .steps();
    // Without a `state` check, the final state comes from the accounts of all events.
    if steps.iter().all(|step| step.entry.kind != End) && timeline.shown_events.contains(&event) {
        let final_states = timeline.entries.iter().filter(|entry| entry.kind == End);
        steps.extend(final_states.cloned().map(Step::from));
    }

    let rows = comparison::align(fault_free, &steps);
    let printed = log_lines::read(dir, &logs::unit_folder(cell)?, history);
    let logs = log_lines::by_row(&printed, &rows, &event);
    Some(EventTimeline { first_difference: comparison::first_difference(&rows), event, rows, logs })
}

/// The steps of the event, which are empty if the run did not have it, and the check-in tables.
fn read_fault_free(
    unit: &Unit,
    event: &String,
    source: HistorySource<'_>,
) -> Option<(Vec<Step>, BTreeSet<String>)> {
    let loaded = source.load(&unit.id, true)?.ok()?;
    let history = &*loaded.excerpt(std::slice::from_ref(event)).ok()?;
    let anomalies = &EventAnomalies::default();
    let check_in_tables = check_ins::tables(loaded.global());
    let timeline = ServiceTimeline {
        unit,
        history,
        event,
        findings: &[],
        anomalies,
        check_in_tables: &check_in_tables,
    };
    let mut steps = timeline.steps();
    if !steps.iter().any(|step| step.is_work) {
        steps.clear();
    }
    Some((steps, check_in_tables))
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
