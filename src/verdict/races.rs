//! Applies witness runs to the units of a plan, and tells which of them are still missing.

use super::state::{is_order_binding, learned_spec};
use crate::checks::service::StateSpec;
use crate::checks::service::races::free_run::may_be_reordered;
use crate::checks::service::races::overlap::{Race, Undecided, Verdict};
use crate::checks::service::races::{Lack, WitnessRun};
use crate::checks::service::risks::{Assessment, Evidence};
use crate::evidence::History;
use crate::evidence::source::HistorySource;
use crate::plan::attempts::last_attempt_id;
use crate::plan::{Unit, UnitRole};

/// `None` unless the unit is an overlap whose fault-free runs exist.
pub(crate) fn overlap_verdict(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
) -> Option<Result<Verdict, Undecided>> {
    let spec = unit.is_overlap().then(|| learned_spec(unit, source))??;
    Some(spec.judge_overlap(history, source))
}

/// The unit's `state` check, with what its burst and its witness runs show.
pub(crate) fn witnessed_spec(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
) -> Option<StateSpec> {
    let mut spec = learned_spec(unit, source)?;
    if runs_freely(unit) {
        let planned_ids = source.unit_ids();
        for id in &mut spec.overlaps {
            *id = last_attempt_id(id, &planned_ids);
        }
        let is_ordered = is_order_binding(unit, history);
        let burst_id = spec.burst.clone().unwrap_or_else(|| unit.id.clone());
        if !is_ordered && let Err(lack) = spec.unlearn_sums(&burst_id, source) {
            spec.learned.testimony.lack = Some(lack);
        } else {
            spec.learned.testimony = spec.hear_witnesses(history, is_ordered, source);
        }
    }
    Some(spec)
}

fn runs_freely(unit: &Unit) -> bool {
    let is_compared = unit.role == UnitRole::Subject || unit.is_burst();
    is_compared && unit.may_need_witnesses() && !unit.is_overlap()
}

/// The race by which a unit fails.
pub(crate) fn race_of(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
) -> Option<Box<Race>> {
    match overlap_verdict(unit, history, source) {
        Some(Ok(Verdict::Race(race))) => Some(race),
        Some(_) => None,
        None => witnessed_spec(unit, history, source)?.learned.testimony.race,
    }
}

/// What must change in the plan before a unit has its verdict.
pub(crate) enum Pending {
    /// Empty if it only waits for an overlap.
    Witnesses(Vec<WitnessRun>),
    /// In this order, the events of an overlap took other paths, so it has tested nothing.
    Skip(Undecided),
}

pub(crate) fn pending(unit: &Unit, source: HistorySource<'_>) -> Option<Pending> {
    if !unit.is_overlap() && !runs_freely(unit) {
        return None;
    }
    let history = source.load_whole(&unit.id)?.ok()?;
    let reason = match overlap_verdict(unit, &history, source) {
        Some(verdict) => verdict.err()?,
        None if may_be_reordered(&history, is_order_binding(unit, &history)) => {
            witnessed_spec(unit, &history, source)?.learned.testimony.lack?.into()
        }
        None => return None,
    };
    match reason {
        Undecided::Lacks(Lack::Runs(runs)) => Some(Pending::Witnesses(runs)),
        Undecided::NeverHeld | Undecided::NeverOverlapped => Some(Pending::Skip(reason)),
        _ => None,
    }
}

/// What an overlap shows about the risk `interleaving`.
pub(super) fn assess_interleaving(verdict: &Result<Verdict, Undecided>) -> Assessment {
    let Ok(Verdict::Explained(explanation)) = verdict else { return Assessment::NoEvidence };
    if explanation.interleaved.is_empty() {
        return Assessment::Absent;
    }
    Assessment::Observed(Evidence::Interleaved {
        events: explanation.interleaved.clone(),
        columns: explanation.columns.names(),
        tables: explanation.columns.tables(),
    })
}
