//! Judges the addresses that a closed network has refused. One that a service asks for while it
//! handles events may have been meant to get an effect, so the run can neither pass nor fail.

use std::collections::{BTreeMap, BTreeSet};

use super::unit::{JudgedUnit, JudgedUnits, UnitStatus};
use super::validity::EvidenceProblem;
use crate::evidence::History;
use crate::evidence::event::refusal::RefusedAddress;
use crate::names::{Cause, Outcome};
use crate::plan::Cell;

/// The refused addresses of a cell's units, each once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Refusals {
    pub(crate) addresses: Vec<RefusedAddress>,
    /// `None` if the cell has a verdict, or lacks one for another reason.
    pub(crate) obstacle: Option<Obstacle>,
}

/// How refused addresses keep a cell from a verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    MissingEffect,
    /// The service does not work even without faults, and an address may be the reason.
    UnusableService,
}

/// Whether an effect of one of a unit's events may be missing.
pub(crate) fn may_hide_effect(history: &History) -> bool {
    history.refused_addresses().any(RefusedAddress::may_hide_effect)
}

pub(super) fn problem(history: &History) -> Option<EvidenceProblem> {
    let reason = "an effect may be missing, because the service was refused an address outside \
                  the run while it handled events";
    may_hide_effect(history).then(|| EvidenceProblem::new(Cause::NothingExamined, reason))
}

/// One for each address: the refusal that matters most.
pub(crate) fn distinct<'a>(all: impl Iterator<Item = &'a RefusedAddress>) -> Vec<RefusedAddress> {
    let mut by_address: BTreeMap<&str, &RefusedAddress> = BTreeMap::new();
    for refusal in all {
        let kept = by_address.entry(&refusal.address).or_insert(refusal);
        if refusal.may_hide_effect() && !kept.may_hide_effect() {
            *kept = refusal;
        }
    }
    by_address.into_values().cloned().collect()
}

impl Refusals {
    pub(super) fn of(cell: &Cell, units: &JudgedUnits<'_>, outcome: Outcome) -> Self {
        let judged = Vec::from_iter(cell.unit_ids().filter_map(|id| units.get(id.as_str())));
        let histories = judged.iter().filter_map(|unit| unit.history.as_ref());
        let addresses = distinct(histories.flat_map(History::refused_addresses));
        let obstacle = if outcome != Outcome::Inconclusive {
            None
        } else if addresses.iter().any(RefusedAddress::may_hide_effect) {
            Some(Obstacle::MissingEffect)
        } else {
            judged.into_iter().any(is_unusable_after_refusal).then_some(Obstacle::UnusableService)
        };
        Self { addresses, obstacle }
    }

    /// To append to the cell's reason. Empty if nothing was refused.
    pub(super) fn to_clause(&self) -> String {
        let described = Vec::from_iter(self.addresses.iter().map(describe)).join(", ");
        match self.obstacle {
            _ if described.is_empty() => String::new(),
            None => format!("; not tested, because it was refused: {described}"),
            Some(_) => format!(
                "; refused: {described}; replace an address with an `http` endpoint, allow it with \
                 `reach`, or declare it unimportant with `ignore_addresses`"
            ),
        }
    }
}

fn is_unusable_after_refusal(run: &JudgedUnit<'_>) -> bool {
    let mut refused = run.history.iter().flat_map(History::refused_addresses);
    run.unit.faults.is_empty()
        && refused.any(|refusal| !refusal.ignored)
        && match run.status(&BTreeSet::new()) {
            UnitStatus::Passed => false,
            UnitStatus::Failed(_) => true,
            UnitStatus::Invalid(problem) | UnitStatus::Inconclusive(problem) => {
                problem.cause != Cause::Cancelled
            }
        }
}

/// Such as `pay.example:443 (python3 in consumer, from PAY_URL)`.
pub(crate) fn describe(refusal: &RefusedAddress) -> String {
    let RefusedAddress { address, program, worker, variables, .. } = refusal;
    let names = Vec::from_iter(variables.iter().map(|variable| variable.name.as_str()));
    let origin =
        if names.is_empty() { String::new() } else { format!(", from {}", names.join(" or ")) };
    format!("{address} ({program} in {worker}{origin})")
}
