//! Reads from the saved histories how each cell's final state differs from the fault-free one.

use crate::checks::state::changes::StateChanges;
use crate::drivers::pipeline::FinishedRun;
use crate::drivers::pipeline::output_dir::planned_histories;
use crate::evidence::source::HistorySource;
use crate::plan::{Cell, Plan};
use crate::reports::service::ChangesByCell;
use crate::saved;
use crate::verdict::state::is_order_binding;

/// Leaves out a cell whose histories cannot be read. Its verdict reports that.
pub(crate) fn read(run: &FinishedRun) -> ChangesByCell {
    let Ok(plan) = saved::read_plan(&run.dir) else { return ChangesByCell::new() };
    let files = planned_histories(&run.dir, &plan);
    let mut changes_by_cell = ChangesByCell::new();
    for cell in &plan.cells {
        if let Some(changes) = read_cell(&plan, cell, HistorySource::Disk(&files)) {
            changes_by_cell.insert(cell.id.clone(), changes);
        }
    }
    changes_by_cell
}

fn read_cell(plan: &Plan, cell: &Cell, source: HistorySource<'_>) -> Option<StateChanges> {
    let unit = plan.units.iter().find(|unit| unit.id == cell.subject)?;
    let check = unit.state_check()?;
    let [first_id, second_id] = check.references.as_slice() else { return None };
    let history = source.load_whole(&unit.id)?.ok()?;
    let first = source.load_whole(first_id)?.ok()?;
    let second = source.load_whole(second_id)?.ok()?;
    Some(check.changes(
        &history,
        [first.as_ref(), second.as_ref()],
        is_order_binding(unit, &history),
    ))
}
