//! Lists the downtime of each step of a rolling upgrade under traffic.

use crate::verdict::notes::{NotesByCell, UpgradeStep};

pub(super) const TITLE: &str = "Downtime of each upgrade step";

/// The ids of the cells that upgraded a cluster under traffic, each with one line for each step.
/// A single server has one step for each fault, which the cell's metrics show.
pub(super) fn by_cell(notes: &NotesByCell) -> Vec<(&str, Vec<String>)> {
    let mut cells = Vec::new();
    for (id, cell) in notes {
        let lines: Vec<String> = cell.upgrade_steps.iter().filter_map(line).collect();
        if !lines.is_empty() {
            cells.push((id.as_str(), lines));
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
