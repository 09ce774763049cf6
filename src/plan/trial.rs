//! The further cells with which `try --against` finds out whether a problem is new.

#![cfg_attr(not(feature = "servers"), allow(dead_code))]

use std::collections::BTreeSet;

use super::{Cell, Plan};

const PROPERTY: &str = "try";
/// The scenario that shows whether a version works at all.
pub(crate) const FAULT_FREE: &str = "fault-free";

/// One run of a scenario on one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trial {
    New,
    NewAgain,
    Old,
    OldAgain,
}

impl Trial {
    fn tag(self) -> &'static str {
        match self {
            Self::New => PROPERTY,
            Self::NewAgain => "again",
            Self::Old => "old",
            Self::OldAgain => "old-again",
        }
    }
}

impl Cell {
    /// The name of its scenario, which all of its trials share.
    pub(crate) fn name(&self) -> &str {
        self.scenario.split_once('/').map_or(&self.scenario, |(_, name)| name)
    }

    /// Every cell of an ordinary run is `New`.
    pub(crate) fn trial(&self) -> Trial {
        let tag = self.scenario.split('/').next().filter(|_| self.property == PROPERTY);
        let mut others = [Trial::NewAgain, Trial::Old, Trial::OldAgain].into_iter();
        others.find(|trial| Some(trial.tag()) == tag).unwrap_or(Trial::New)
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
        self.cells.iter().find(|cell| cell.trial() == trial && cell.name() == name)
    }

    /// The same cells as another trial, with new ids for their renewed units.
    pub(crate) fn into_trial(mut self, trial: Trial, renewed: Renewed) -> Self {
        let tag = trial.tag();
        let subjects = BTreeSet::from_iter(self.cells.iter().map(|cell| cell.subject.clone()));
        // The ids of related units differ in their ends, so the tag goes before the versions.
        let rename = |id: &mut String| {
            if renewed == Renewed::AllUnits || subjects.contains(id.as_str()) {
                *id = id.replacen('@', &format!(".{tag}@"), 1);
            }
        };
        for cell in &mut self.cells {
            let (_, versions) = cell.id.split_once('@').unwrap_or_default();
            let scenario = format!("{tag}/{}", cell.name());
            cell.id = format!("{scenario}@{versions}");
            cell.scenario = scenario;
            let controls = cell.controls.iter_mut().map(|control| &mut control.unit);
            controls.chain([&mut cell.subject, &mut cell.baseline]).for_each(&rename);
        }
        for unit in &mut self.units {
            rename(&mut unit.id);
            unit.update_state_check(|spec| {
                let references = spec.references.iter_mut().chain(&mut spec.small_references);
                references.chain(&mut spec.burst).chain(&mut spec.overlaps).for_each(&rename);
            });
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
