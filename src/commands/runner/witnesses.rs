//! Adds to a plan the witness runs and serial runs that its finished units need for a verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use super::Runner;
use super::serial_runs::SerialRunPlanner;
use super::stages::{FinishedStages, Staging};
use crate::checks::service::races::WitnessRun;
use crate::evidence::source::HistorySource;
use crate::plan::attempts::last_attempt_id;
use crate::plan::{Cell, Plan, Unit, UnitRole};
use crate::suite::definition::manifest::MissingCapability;
use crate::verdict::races::{self, Pending};

#[derive(Debug, Default)]
pub(crate) struct WitnessPlanner {
    /// The units that need nothing more.
    settled: BTreeSet<String>,
    /// By the id of an undecided unit, the units that it waits for. While their stage runs, it is
    /// judged again only after one of them has ended.
    awaited: BTreeMap<String, Vec<String>>,
    /// The number of planned overlaps when the units were judged.
    overlap_count: usize,
    /// The overlaps that are not selected, and their fault-free runs.
    deferred: Vec<Unit>,
    serial_runs: SerialRunPlanner,
}

impl WitnessPlanner {
    /// Takes the overlaps that are not selected out of the plan, until a verdict needs them.
    pub(crate) fn defer_overlaps(&mut self, plan: &mut Plan) {
        let selected = BTreeSet::from_iter(plan.cells.iter().map(|cell| &cell.subject));
        let is_deferred = |unit: &Unit| {
            unit.role == UnitRole::Subject && unit.is_overlap() && !selected.contains(&unit.id)
        };
        let overlaps = plan.units.iter().filter(|unit| is_deferred(unit));
        let references = BTreeSet::from_iter(overlaps.flat_map(Unit::predecessor_ids));
        let needed =
            plan.units.iter().filter(|unit| is_deferred(unit) || references.contains(&unit.id));
        self.deferred = needed.cloned().collect();
        plan.units.retain(|unit| !is_deferred(unit));
    }

    /// The plan with the next witness runs, or `None` if it stays as it is.
    pub(crate) fn plan_next(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let mut plan = finished.plan.clone();
        let mut runs = Vec::new();
        let mut has_skipped = false;
        let mut lacks_overlaps = false;
        // A further overlap can change what the other units need.
        let overlap_count = plan.units.iter().filter(|unit| unit.is_overlap()).count();
        if overlap_count != self.overlap_count {
            self.overlap_count = overlap_count;
            self.settled.clear();
        }
        for cell in plan.cells.iter_mut().filter(|cell| finished.can_judge(cell)) {
            for id in Vec::from_iter(cell.subject_ids().cloned().chain(cell.burst_id())) {
                let Some(unit) = finished.unit(&id).filter(|_| self.is_due(&id, finished)) else {
                    continue;
                };
                match races::pending(unit, finished.source()) {
                    Some(Pending::Witnesses(needed)) => {
                        lacks_overlaps |= needed.is_empty();
                        let mut awaited = ids_awaited_by(unit, &needed, finished.source());
                        awaited.retain(|other| !has_ended(other, finished));
                        self.awaited.insert(id, awaited);
                        runs.extend(needed);
                        continue;
                    }
                    Some(Pending::Skip(reason)) if !finished.has_failed(cell) => {
                        let capability = String::from("overlap");
                        let reason = reason.to_string();
                        cell.unsupported = Some(MissingCapability {
                            capability,
                            reason,
                            url: String::from("docs/results/races.md"),
                        });
                        has_skipped = true;
                    }
                    Some(Pending::Skip(_)) | None => {}
                }
                self.serial_runs.examine_again(&id);
                self.settled.insert(id);
            }
        }
        // Until the stage has ended, the selected overlaps may be all that is lacking.
        if lacks_overlaps && !finished.is_running() && !self.deferred.is_empty() {
            plan.units.extend(self.deferred.drain(..).filter(|unit| !finished.has_unit(&unit.id)));
            plan.add_first_witnesses();
        }
        plan.add_witnesses(&runs);
        self.serial_runs.extend(&mut plan, finished);
        (plan.units.len() > finished.plan.units.len() || has_skipped).then_some(plan)
    }

    fn is_due(&self, id: &str, finished: &FinishedStages) -> bool {
        let awaited = self.awaited.get(id).filter(|_| finished.is_running());
        !self.settled.contains(id)
            && awaited.is_none_or(|ids| ids.iter().any(|other| has_ended(other, finished)))
    }
}

fn has_ended(unit_id: &str, finished: &FinishedStages) -> bool {
    finished.has_unit(unit_id) && !finished.is_unfinished(unit_id)
}

fn ids_awaited_by(unit: &Unit, needed: &[WitnessRun], source: HistorySource<'_>) -> Vec<String> {
    let planned_ids = source.unit_ids();
    let overlaps = unit.required_overlaps().iter().map(|id| last_attempt_id(id, &planned_ids));
    overlaps.chain(needed.iter().map(WitnessRun::id)).collect()
}

/// The witness runs and overlaps whose end can decide the cell. `None` if it waits for nothing, and
/// empty if it only waits to be skipped.
pub(super) fn awaited_ids(
    plan: &Plan,
    cell: &Cell,
    source: HistorySource<'_>,
) -> Option<Vec<String>> {
    let judged_ids = Vec::from_iter(cell.subject_ids().cloned().chain(cell.burst_id()));
    let mut awaited: Option<Vec<String>> = None;
    for unit in plan.units.iter().filter(|unit| judged_ids.contains(&unit.id)) {
        let Some(pending) = races::pending(unit, source) else { continue };
        let ids = awaited.get_or_insert_default();
        if let Pending::Witnesses(needed) = pending {
            ids.extend(ids_awaited_by(unit, &needed, source));
        }
    }
    awaited
}

impl Runner<'_> {
    /// Lets a service's run without other stages add serial runs, and witness runs if its suite
    /// asks for them.
    pub(crate) fn with_witness_runs(self) -> Self {
        let plan = &self.runnable.plan;
        if self.extend_plan.is_some() || !plan.units.iter().any(Unit::is_reference) {
            return self;
        }
        let (staging, mut with_subjects) = if plan.units.iter().any(Unit::may_need_witnesses) {
            (Staging::ReferencesFirst, Some(plan.clone()))
        } else {
            (Staging::FinalCells, None)
        };
        let mut planner = WitnessPlanner::default();
        Self { staging, ..self }.with_stages("cannot plan the witness runs", move |finished| {
            Ok::<_, Infallible>(with_subjects.take().or_else(|| planner.plan_next(finished)))
        })
    }
}
