//! Lists the downtime of each step of a rolling upgrade under traffic.

use super::wording::format_seconds;
use crate::checks::events::service_pause::{LongestWait, ServicePause};
use crate::checks::format_count;
use crate::verdict::RunReport;
use crate::verdict::notes::UpgradeStep;

pub(super) const TITLE: &str = "Downtime of each upgrade step";

/// The ids of the cells that upgraded a cluster under traffic, each with one line for each step.
/// A single server has one step for each fault, which the cell's metrics show.
pub(super) fn by_cell(report: &RunReport) -> Vec<(&str, Vec<String>)> {
    let mut cells = Vec::new();
    for cell in report.cells_by_id() {
        let lines: Vec<String> = cell
            .notes
            .upgrade_steps
            .iter()
            .filter(|step| step.service.is_none())
            .filter_map(line)
            .collect();
        if !lines.is_empty() {
            cells.push((cell.id.as_str(), lines));
        }
    }
    cells
}

fn line(step: &UpgradeStep) -> Option<String> {
    let UpgradeStep { fault, node, before, after, .. } = step;
    Some(format!(
        "{fault}: {} from {before} to {after}: {}",
        node.as_ref()?,
        step.describe_pauses()?
    ))
}

/// One line for each step that a service went through, from the first scenario that has it.
pub(super) fn of_service(report: &RunReport) -> Vec<String> {
    let mut listed = Vec::new();
    let mut lines = Vec::new();
    for step in report.cells.iter().flat_map(|cell| &cell.notes.upgrade_steps) {
        let UpgradeStep { before, after, .. } = step;
        let Some(ServicePause { wait, restarts }) = step.service else { continue };
        // A refused version has no step to measure.
        let is_refused = before == after && step.follow_up.is_none();
        let title = step.title();
        if listed.contains(&title) || is_refused {
            continue;
        }
        listed.push(title.clone());
        let wait = match wait {
            LongestWait::NoEvent => String::from("no event arrived"),
            LongestWait::Ms(ms) => format!("no progress for at most {}", format_seconds(ms)),
            LongestWait::Endless => String::from("no more progress"),
        };
        let restarts = format_count(restarts, "restart");
        lines.push(format!("{title}: {wait}, {restarts} of the service"));
    }
    lines
}
