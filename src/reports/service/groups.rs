//! Groups failed scenarios by their likely cause, and other scenarios by their reason.

use super::diagnoses::{Classes, DIAGNOSES, Diagnosis};
use super::symptom::Symptom;
use super::{ChangesByCell, ClassesByScenario, FaultClass, scenario_name};
use crate::checks::state::changes::TableChanges;
use crate::names::Outcome;
use crate::verdict::CellReport;

pub(super) struct Failure<'a> {
    pub(super) cell: &'a CellReport,
    pub(super) tables: &'a [TableChanges],
    pub(super) symptom: Symptom,
    /// `None` if no fault was confirmed, so that none is blamed.
    class: Option<FaultClass>,
}

pub(super) struct FailureGroup<'a> {
    pub(super) diagnosis: &'static Diagnosis,
    /// Never empty. The simplest one is first, and the others are in the order of the plan.
    pub(super) failures: Vec<Failure<'a>>,
}

/// Each diagnosis in turn takes the remaining failures that it explains.
pub(super) fn group_failures<'a>(
    cells: &'a [CellReport],
    changes: &'a ChangesByCell,
    classes: &ClassesByScenario,
) -> Vec<FailureGroup<'a>> {
    let class_of = |cell: &CellReport| classes.get(scenario_name(cell)).copied();
    let mut remaining: Vec<Failure<'a>> = Vec::new();
    for cell in cells.iter().filter(|cell| cell.outcome == Outcome::Fail) {
        let tables = changes.get(&cell.id).map(|state| state.tables.as_slice()).unwrap_or_default();
        let is_confirmed = cell.faults.is_empty() || cell.faults.iter().any(|fault| fault.landed);
        let class = class_of(cell).filter(|_| is_confirmed);
        remaining.push(Failure { cell, tables, class, symptom: Symptom::of_cell(cell, tables) });
    }
    let has_passed = |class: FaultClass| {
        cells.iter().any(|cell| cell.outcome == Outcome::Pass && class_of(cell) == Some(class))
    };
    let mut groups = Vec::new();
    for diagnosis in DIAGNOSES {
        if diagnosis.needs_pass.is_some_and(|class| !has_passed(class)) {
            continue;
        }
        let evidence = remaining.iter().filter(|failure| failure.shows(diagnosis));
        let Some(simplest) = evidence.min_by_key(|failure| failure.complexity()) else { continue };
        let simplest_id = simplest.cell.id.clone();
        let (mut failures, others): (Vec<Failure<'a>>, Vec<Failure<'a>>) =
            remaining.into_iter().partition(|failure| failure.is_explained_by(diagnosis));
        remaining = others;
        failures.sort_by_key(|failure| failure.cell.id != simplest_id);
        groups.push(FailureGroup { diagnosis, failures });
    }
    groups
}

impl Failure<'_> {
    fn shows(&self, diagnosis: &Diagnosis) -> bool {
        self.matches(diagnosis, diagnosis.shown_by)
    }

    fn is_explained_by(&self, diagnosis: &Diagnosis) -> bool {
        self.shows(diagnosis) || self.matches(diagnosis, diagnosis.also_explains)
    }

    fn matches(&self, diagnosis: &Diagnosis, classes: Classes) -> bool {
        let has_class = match classes {
            Classes::All => true,
            Classes::Only(listed) => self.class.is_some_and(|class| listed.contains(&class)),
        };
        has_class && diagnosis.symptoms.contains(&self.symptom)
    }

    /// The number of faults, and then of changed rows.
    fn complexity(&self) -> (usize, usize) {
        (self.cell.faults.len(), self.tables.iter().map(|table| table.rows.len()).sum())
    }
}

/// Reasons that differ only in their numbers, such as durations, count as the same.
pub(super) fn group_by_reason<'a>(cells: &[&'a CellReport]) -> Vec<Vec<&'a CellReport>> {
    let key = |cell: &CellReport| (cell.cause, cell.reason.replace(char::is_numeric, ""));
    let mut groups: Vec<Vec<&'a CellReport>> = Vec::new();
    for &cell in cells {
        match groups.iter_mut().find(|group| key(group[0]) == key(cell)) {
            Some(group) => group.push(cell),
            None => groups.push(vec![cell]),
        }
    }
    groups
}
