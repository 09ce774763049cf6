//! `--fail-fast`: the first cell that fails ends the start of other units.
//! Ids of units come in as their histories are sealed; whether to go on comes out.
//! It must never stand in for the verdicts: they are made afterwards, from all that is on disk.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::run::OnFailure;
use crate::evidence::source::{Files, Source};
use crate::evidence::store::history_path;
use crate::plan::Plan;
use crate::run::execute::{AfterUnit, Onward};
use crate::verdict::{self, RunRecord};

/// Watches for the first failure of a run.
#[derive(Debug)]
pub struct FirstFailure {
    plan: Plan,
    files: Files,
    /// What is recorded of the run before its units.
    run: RunRecord,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    ended: BTreeSet<String>,
    failed: Option<String>,
}

/// What a run asks after each unit.
pub fn after_unit(first: &Arc<FirstFailure>, on_failure: OnFailure) -> AfterUnit {
    let first = Arc::clone(first);
    match on_failure {
        OnFailure::GoOn => Box::new(|_| Onward::Continue),
        OnFailure::StartNoMore => Box::new(move |unit| first.unit_ended(unit)),
    }
}

impl FirstFailure {
    /// For a run that writes its histories below `out`.
    pub fn of(plan: &Plan, out: &Path, run: RunRecord) -> Self {
        let files = plan.units.iter().map(|unit| {
            (unit.id.clone(), Ok(out.join(history_path(&unit.id, unit.workload.events))))
        });
        Self { plan: plan.clone(), files: files.collect(), run, seen: Mutex::default() }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cell that failed first, if any did.
    pub fn cell(&self) -> Option<String> {
        self.seen().failed.clone()
    }

    /// Looks at the cells that the end of this unit may have decided.
    pub fn unit_ended(&self, unit: &str) -> Onward {
        let mut seen = self.seen();
        seen.ended.insert(unit.to_owned());
        if seen.failed.is_none() {
            let decided = self.plan.cells.iter().filter(|cell| {
                let mut needed = cell.subjects().cloned().chain(cell.baselines());
                needed.clone().any(|id| id == unit) && needed.all(|id| seen.ended.contains(&id))
            });
            let source = Source::Disk(&self.files);
            let failed = decided
                .into_iter()
                .find(|cell| verdict::fails_from(&self.plan, cell, &self.run, source));
            seen.failed = failed.map(|cell| cell.id.clone());
        }
        if seen.failed.is_some() { Onward::StartNoMore } else { Onward::Continue }
    }
}
