//! Lists the downtime of each step of a rolling upgrade under traffic.

use super::service::rehearsal::steps::listed_steps;
use super::wording::format_short_time;
use crate::checks::events::load::StepLoad;
use crate::checks::format_count;
use crate::names::identity::TRY_PROPERTY;
use crate::verdict::RunReport;
use crate::verdict::notes::UpgradeStep;

pub(super) const TITLE: &str = "Downtime of each upgrade step";

/// The ids of the cells that upgraded a cluster under traffic, each with one line for each step.
/// A single server has one step for each fault, which the cell's metrics show.
pub(super) fn by_cell(report: &RunReport) -> Vec<(&str, Vec<String>)> {
    let mut cells = Vec::new();
    for cell in report.cells_by_id() {
        // A service's report lists its steps itself.
        let steps = cell.notes.upgrade_steps.iter().filter(|_| cell.property != TRY_PROPERTY);
        let lines: Vec<String> = steps.filter_map(line).collect();
        if !lines.is_empty() {
            cells.push((cell.id.as_str(), lines));
        }
    }
    cells
}

fn line(step: &UpgradeStep) -> Option<String> {
    let UpgradeStep { fault, node, before, after, .. } = step;
    let pauses = step.load.as_ref().map(describe_load).or_else(|| step.describe_pauses())?;
    Some(format!("{fault}: {} from {before} to {after}: {pauses}", node.as_ref()?))
}

fn describe_load(load: &StepLoad) -> String {
    match load.pause {
        _ if !load.has_traffic => String::from("not rehearsed, because the events had run out"),
        Some(pause) if pause.is_lower_bound => String::from("no more progress"),
        Some(pause) => format!("a pause of {}", format_short_time(pause.ms)),
        None => String::from("no pause"),
    }
}

/// One line for each measured step that a service went through, with the figures of the table.
pub(super) fn of_service(report: &RunReport) -> Vec<String> {
    let line = |(_, step): (_, &UpgradeStep)| {
        let load = step.load.as_ref().filter(|_| !step.is_refused())?;
        let exits = format_count(load.restarts, "exit");
        Some(format!("{}: {}, {exits} of the service", step.title(), describe_load(load)))
    };
    listed_steps(report).into_iter().filter_map(line).collect()
}
