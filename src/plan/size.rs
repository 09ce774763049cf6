//! Refuses a plan that would exhaust the memory, before its cells or units are allocated. Only the
//! totals count, so scenarios, clients, versions and repetitions can be traded for each other.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::build::scenario_variant;
use super::candidates::{Candidate, controls};
use super::unit::build_unit;
use super::{Cell, UnitRole};
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// Before `--shard` is applied.
const MAX_CELLS: u64 = 1_000_000;
/// A command needs about 70 KB of memory for each.
const MAX_UNITS: u64 = 50_000;
/// A cell counts once more for each multiple of this in its texts.
const CELL_BYTES: u64 = 2 << 10;
/// A unit counts once more for each multiple of this in its JSON.
const UNIT_BYTES: u64 = 16 << 10;

#[derive(Debug, thiserror::Error)]
pub(super) enum PlanTooLarge {
    #[error("the plan is too large: it has more than {MAX_CELLS} cells")]
    Cells,
    #[error("the plan is too large: its size is {0} units, and the limit is {MAX_UNITS}")]
    Units(u64),
}

impl From<PlanTooLarge> for Vec<Problem> {
    fn from(error: PlanTooLarge) -> Self {
        let help = match error {
            PlanTooLarge::Cells => "lower --repeat, or pass fewer suites, pin sets or clients",
            PlanTooLarge::Units(_) => {
                "lower --repeat or `repeat.runs`, select less with --filter, or use --shard"
            }
        };
        let details = ProblemDetails::new(error.to_string()).help(help.to_owned());
        vec![Problem::in_request(Rule::BadOption, details)]
    }
}

/// The size of the cells that are listed so far.
#[derive(Default)]
pub(super) struct CellTotal(u64);

impl CellTotal {
    pub(super) fn add(&mut self, cell: &Cell, copies: u32) -> Result<(), PlanTooLarge> {
        let value_bytes: usize =
            cell.values.iter().map(|(name, value)| name.len() + value.len()).sum();
        let text_bytes = (cell.title.len() + cell.about.len() + value_bytes) as u64;
        self.0 += u64::from(copies) * (1 + text_bytes / CELL_BYTES);
        if self.0 > MAX_CELLS { Err(PlanTooLarge::Cells) } else { Ok(()) }
    }
}

/// Leaves out the fault-free units, which many cells share.
pub(super) fn check_units(selected: &[Candidate<'_>]) -> Result<(), PlanTooLarge> {
    let mut size_by_scenario: BTreeMap<String, u64> = BTreeMap::new();
    let mut total = 0;
    for candidate in selected {
        let size = size_by_scenario.entry(candidate.scenario.id.clone());
        total += unit_count(candidate) * *size.or_insert_with(|| unit_size(candidate));
    }
    if total > MAX_UNITS { Err(PlanTooLarge::Units(total)) } else { Ok(()) }
}

fn unit_count(candidate: &Candidate<'_>) -> u64 {
    if candidate.control.is_some() {
        return 1;
    }
    let spec = candidate.scenario.spec;
    let subjects = u64::from(spec.repeat.map_or(1, |repeat| repeat.runs));
    let has_own_controls = candidate.repetition_suffix.is_empty()
        && Rc::ptr_eq(&candidate.resolved, &candidate.control_target);
    if has_own_controls {
        subjects + controls(spec, candidate.cell.broker).count() as u64
    } else {
        subjects
    }
}

/// Builds one unit, because repeated faults and chaos schedules grow when they are planned.
fn unit_size(candidate: &Candidate<'_>) -> u64 {
    let Candidate { scenario, resolved, .. } = candidate;
    let variant = scenario_variant(scenario.spec, resolved, None);
    let fixed = &scenario.fixed_parts;
    let unit = build_unit(String::new(), UnitRole::Subject, &resolved.target, 0, variant, fixed);
    let json = serde_json::to_vec(&unit).unwrap_or_default();
    1 + json.len() as u64 / UNIT_BYTES
}
