//! Lists the downtime of each step of a rolling upgrade under traffic.

use super::wording::format_seconds;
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
        Some(pause) => format!("a pause of {}", format_seconds(pause.ms)),
        None => String::from("no pause"),
    }
}

/// One line for each step that a service went through, from the first scenario that has it.
pub(super) fn of_service(report: &RunReport) -> Vec<String> {
    let mut listed = Vec::new();
    let mut lines = Vec::new();
    for step in report.cells.iter().flat_map(|cell| &cell.notes.upgrade_steps) {
        let UpgradeStep { before, after, .. } = step;
        let Some(load) = &step.load else { continue };
        // A refused version has no step to measure.
        let is_refused = before == after && step.follow_up.is_none();
        let title = step.title();
        if listed.contains(&title) || is_refused {
            continue;
        }
        listed.push(title.clone());
        let wait = describe_load(load);
        let restarts = format_count(load.restarts, "restart");
        lines.push(format!("{title}: {wait}, {restarts} of the service"));
    }
    lines
}
