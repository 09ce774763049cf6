//! Orders the units of a `try` run so that a failure shows early: the scenarios that failed last
//! time start first, and then those that find most bugs.
//!
//! `try` derives its scenarios while it runs, so the runner cannot know them in advance. It asks
//! the command through the [`Guide`] trait whenever the plan grows.

use std::collections::BTreeSet;

use super::options::OnFailure;
use crate::plan::{Cell, Plan, Unit};
use crate::reports::service::facts::FullNames;
use crate::run::execute::expected_wait_ms;

/// A unit that takes this long would run alone at the end, if it started late.
const LONG_WAIT_MS: u64 = 30_000;

/// What such a command knows after each stage.
pub(crate) trait Guide: Sync {
    /// Until then the run has no result, and the output directory keeps the previous one.
    fn has_scenarios(&self) -> bool;

    /// Whether the service has failed before any scenario, which is a result too.
    fn has_failed(&self) -> bool;

    fn full_names(&self) -> FullNames;

    fn scenarios(&self, group: ScenarioGroup) -> BTreeSet<String>;
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum ScenarioGroup {
    LastFailed,
    /// The scenarios that find most bugs.
    LikelyFailures,
    /// The scenarios that a later stage separates into their parts if they fail.
    Mixed,
}

/// Moves the units of these scenarios to the front, and keeps the order otherwise.
pub(super) fn start_first(scenarios: &BTreeSet<String>, plan: &Plan, units: &mut [Unit]) {
    let cells = plan.cells.iter().filter(|cell| scenarios.contains(&cell.scenario));
    let first_units = BTreeSet::from_iter(cells.flat_map(Cell::unit_ids));
    units.sort_by_key(|unit| !first_units.contains(&unit.id));
}

/// If the run goes on after a failure, the long waits and the units that others need stay ahead.
/// Only the first of these scenarios precedes them, so that a result comes early even if the units
/// take turns.
pub(crate) fn start_early(
    scenarios: &BTreeSet<String>,
    on_failure: OnFailure,
    plan: &Plan,
    units: &mut [Unit],
) {
    start_first(scenarios, plan, units);
    if on_failure == OnFailure::GoOn {
        units.sort_by_key(|unit| {
            let is_needed = unit.is_reference() || unit.role.is_control();
            !is_needed && expected_wait_ms(unit) < LONG_WAIT_MS
        });
        let first = plan.cells.iter().find(|cell| scenarios.contains(&cell.scenario));
        start_first(&BTreeSet::from_iter(first.map(|cell| cell.scenario.clone())), plan, units);
    }
}
