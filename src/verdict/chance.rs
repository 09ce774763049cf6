//! Tells which serial runs should still check a failure that may rest on a random value. Without
//! those runs the failure stands, so the verdict never depends on whether they were planned.

use super::races::witnessed_spec;
use super::state::{is_order_binding, references};
use crate::checks::service::Histories;
use crate::evidence::source::HistorySource;
use crate::plan::{Cell, Plan, Unit};

/// The units whose comparison with the serial runs can fail the cell. An overlap repeats its own
/// witness runs instead.
pub(crate) fn compared_units<'a>(plan: &'a Plan, cell: &Cell) -> Vec<&'a Unit> {
    // A long workload and its control have the burst of a short one.
    let members = cell.unit_ids().filter_map(|id| plan.unit(&id));
    let burst_ids = Vec::from_iter(members.filter_map(|unit| unit.state_check()?.burst.as_ref()));
    let is_compared = |unit: &&Unit| {
        if unit.is_burst() {
            burst_ids.contains(&&unit.id) || unit.is_burst_of(cell)
        } else {
            unit.state_check().is_some_and(|spec| spec.burst.is_some() && spec.withheld.is_none())
                && !unit.is_overlap()
                && cell.subject_ids().any(|id| *id == unit.id)
        }
    };
    plan.units.iter().filter(is_compared).collect()
}

/// The ids of the further serial runs that have not ended. Empty unless the unit needs them.
pub(crate) fn missing_runs(unit: &Unit, source: HistorySource<'_>) -> Vec<String> {
    let spec = unit.state_check().filter(|_| may_fail_by_chance(unit, source) == Some(true));
    let mut ids = spec.map(|spec| spec.further_serial_ids()).unwrap_or_default();
    ids.retain(|id| !matches!(source.load_whole(id), Some(Ok(_))));
    ids
}

/// `None` if a history is missing.
fn may_fail_by_chance(unit: &Unit, source: HistorySource<'_>) -> Option<bool> {
    let history = source.load_whole(&unit.id)?.ok()?;
    let spec = witnessed_spec(unit, &history, source)?;
    let [first, second] = references(unit, &history, source)?;
    let histories = Histories::new(&history, [&first, &second]);
    Some(spec.may_fail_by_chance(histories, is_order_binding(unit, &history)))
}
