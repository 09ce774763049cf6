//! Lets a driver that derives its scenarios during the run choose which of them start first.

use std::collections::BTreeSet;

use crate::plan::{Plan, Unit};

/// What such a driver knows after each stage.
pub(crate) trait Guide: Sync {
    /// Until then the run has no result, and the output directory keeps the previous one.
    fn has_scenarios(&self) -> bool;

    /// Whether the service has failed before any scenario, which is a result too.
    fn has_failed(&self) -> bool;

    fn first_scenarios(&self) -> BTreeSet<String>;

    /// The scenarios that a later stage separates into their parts if they fail.
    fn mixed_scenarios(&self) -> BTreeSet<String>;
}

/// Moves the units of these scenarios to the front, and keeps the order otherwise.
pub(super) fn start_first(scenarios: &BTreeSet<String>, plan: &Plan, units: &mut [Unit]) {
    let mut first_units = BTreeSet::new();
    for cell in plan.cells.iter().filter(|cell| scenarios.contains(&cell.scenario)) {
        first_units.extend(cell.subject_ids().cloned().chain(cell.baseline_ids()));
        first_units.extend(cell.controls.iter().map(|control| control.unit.clone()));
    }
    units.sort_by_key(|unit| !first_units.contains(&unit.id));
}
