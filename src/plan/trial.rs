//! The further cells with which `try --against` finds out whether a problem is new.

use std::collections::BTreeSet;

use super::{Cell, Plan};
pub(crate) use crate::names::identity::Trial;
use crate::names::identity::{CellId, ScenarioId, UnitId};

/// The scenario that shows whether a version works at all.
pub(crate) const FAULT_FREE: &str = "fault-free";

impl Cell {
    /// The name of its scenario, which all of its trials share.
    pub(crate) fn name(&self) -> &str {
        ScenarioId::parse(&self.scenario).name
    }

    /// Makes it this trial of the scenario of `try` with this name.
    pub(crate) fn move_to_trial(&mut self, trial: Trial, name: &str) {
        let scenario = trial.scenario_id(name);
        self.id = CellId { scenario: &scenario, ..CellId::parse(&self.id) }.to_string();
        self.scenario = scenario;
        self.trial = trial;
    }
}

/// Which units of a cell run once more in another trial.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Renewed {
    Subject,
    /// Also the fault-free runs and the controls.
    AllUnits,
}

impl Plan {
    pub(crate) fn cell_of_trial(&self, trial: Trial, name: &str) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.trial == trial && cell.name() == name)
    }

    /// The same cells as another trial, with new ids for their renewed units.
    pub(crate) fn into_trial(mut self, trial: Trial, renewed: Renewed) -> Self {
        let subjects = BTreeSet::from_iter(self.cells.iter().map(|cell| cell.subject.clone()));
        let rename = |id: &mut String| {
            if renewed == Renewed::AllUnits || subjects.contains(id.as_str()) {
                *id = UnitId::parse(id).in_trial(trial);
            }
        };
        for cell in &mut self.cells {
            let name = cell.name().to_owned();
            cell.move_to_trial(trial, &name);
            cell.rename_units(&rename);
            cell.compares_findings = true;
        }
        for unit in &mut self.units {
            unit.rename(&rename);
            unit.update_state_check(|spec| spec.overlaps.iter_mut().for_each(&rename));
        }
        self
    }

    /// Adds the cells and units of another plan that this one lacks.
    pub(crate) fn absorb(&mut self, mut other: Self) {
        other.cells.retain(|cell| self.cells.iter().all(|known| known.id != cell.id));
        other.units.retain(|unit| self.units.iter().all(|known| known.id != unit.id));
        self.cells.append(&mut other.cells);
        self.units.append(&mut other.units);
    }

    pub(crate) fn with_cells(&self, is_kept: impl Fn(&Cell) -> bool) -> Self {
        let kept = self.cells.iter().filter(|cell| is_kept(cell));
        self.clone().keep_cells(&kept.map(|cell| cell.id.clone()).collect())
    }
}
