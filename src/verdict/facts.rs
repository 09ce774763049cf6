//! Collects everything that a verdict needs from the per-event records of a unit. A large history
//! is examined in slices, whose results are then merged.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::FaultReport;
use super::crash_map::has_redelivery;
use super::liveness::{Backlog, Progress};
use super::metrics::EventCounters;
use super::receipts::fault_reports;
use super::self_reports::SlicePositions;
use super::timeline::TimelineTotals;
use super::validity::{EvidenceProblem, find_problems};
use crate::checks::events::hot_loop::{DeliveryStats, HotLoop};
use crate::checks::events::outages::{OutageMetrics, measure_outages};
use crate::checks::{AlwaysOn, CheckSpec, Finding, merge_slices};
use crate::evidence::History;
use crate::evidence::source::{LoadError, LoadedHistory};
use crate::names::EventSet;
use crate::names::event_id::event_id;
use crate::plan::Unit;

/// Checks that decide each event from the records of its key and the global records. `numbers` is
/// decided again from the merged metrics. Any other check gets the whole history.
const SLICED: [&str; 14] = [
    "acknowledged",
    "answers",
    "charges",
    "conserved",
    "dead_letters",
    "drained",
    "effects",
    "lost",
    "numbers",
    "offsets",
    "order",
    "reads",
    "recovery",
    "sums",
];

pub(super) fn can_slice(unit: &Unit) -> bool {
    unit.script().is_none()
        && unit.checks.iter().all(|check| SLICED.contains(&check.name()))
        && !unit.scope.faults.iter().any(|fault| fault.receipt_needs_all_events())
}

#[derive(Default)]
pub(super) struct UnitFacts {
    pub faults: Vec<FaultReport>,
    pub problems: Vec<EvidenceProblem>,
    pub findings: Vec<Finding>,
    pub counters: EventCounters,
    pub outages: OutageMetrics,
    pub totals: TimelineTotals,
    pub backlog: Backlog,
    pub is_redelivered: bool,
    /// The events of the requested sets.
    pub sets: BTreeMap<EventSet, BTreeSet<String>>,
    deliveries: DeliveryStats,
    positions: SlicePositions,
}

impl UnitFacts {
    pub(super) fn collect(
        unit: &Unit,
        run_id: &str,
        loaded: &LoadedHistory<'_>,
        event_sets: &BTreeSet<EventSet>,
    ) -> Result<Self, LoadError> {
        let global = loaded.global();
        let excerpt = loaded.excerpt(&events_for_receipts(unit, global))?;
        let faults = fault_reports(&excerpt, &unit.scope);
        let progress = Progress::until_timeout(unit, loaded)?;
        let slices = loaded.map_slices(|history| Self {
            problems: find_problems(unit, run_id, history, &faults),
            findings: run_checks(unit, history),
            counters: EventCounters::from_slice(history, &unit.scope),
            totals: TimelineTotals::from_slice(history, &unit.scope),
            backlog: progress
                .as_ref()
                .and_then(|progress| Backlog::from_slice(unit, history, progress))
                .unwrap_or_default(),
            sets: event_sets.iter().map(|set| (*set, history.event_ids(*set))).collect(),
            is_redelivered: has_redelivery(history),
            deliveries: DeliveryStats::from_history(history),
            positions: SlicePositions::from_slice(history),
            ..Self::default()
        })?;
        let mut facts = Self { faults, ..Self::default() };
        let mut by_slice = Vec::new();
        for mut slice in slices {
            by_slice.push(mem::take(&mut slice.findings));
            facts.merge(slice);
        }
        facts.problems.extend(mem::take(&mut facts.positions).into_inconsistency());
        facts.outages = measure_outages(global, mem::take(&mut facts.counters.successes));
        facts.findings = if by_slice.len() == 1 {
            by_slice.remove(0)
        } else {
            facts.merge_examinations(unit, global, by_slice)
        };
        Ok(facts)
    }

    fn merge(&mut self, slice: Self) {
        // The first problem becomes the cause, so a new one stays behind those that preceded it.
        let mut insert_at = 0;
        for problem in slice.problems {
            match self.problems.iter().position(|existing| *existing == problem) {
                Some(index) => insert_at = insert_at.max(index + 1),
                None => {
                    self.problems.insert(insert_at, problem);
                    insert_at += 1;
                }
            }
        }
        for (set, events) in slice.sets {
            self.sets.entry(set).or_default().extend(events);
        }
        self.is_redelivered |= slice.is_redelivered;
        self.counters.merge(slice.counters);
        self.totals.merge(slice.totals);
        self.backlog.merge(slice.backlog);
        self.deliveries.merge(slice.deliveries);
        self.positions.merge(slice.positions);
    }

    /// Every slice has one finding for each check, in the same order.
    fn merge_examinations(
        &self,
        unit: &Unit,
        global: &History,
        by_slice: Vec<Vec<Finding>>,
    ) -> Vec<Finding> {
        let mut slices: Vec<_> = by_slice.into_iter().map(Vec::into_iter).collect();
        let mut findings = Vec::new();
        for (index, base) in run_checks(unit, global).into_iter().enumerate() {
            let of_slices: Vec<Finding> = slices.iter_mut().filter_map(Iterator::next).collect();
            findings.push(match unit.checks.get(index) {
                Some(CheckSpec::Numbers(spec)) => {
                    spec.check_metrics(&self.counters.metrics, self.outages)
                }
                None if base.check == AlwaysOn::HotLoop.name() => {
                    HotLoop.examine_stats(&self.deliveries, global, &unit.scope)
                }
                _ => merge_slices(base, of_slices),
            });
        }
        findings
    }
}

/// The findings of the scenario's checks, followed by those of the checks that always run.
fn run_checks(unit: &Unit, history: &History) -> Vec<Finding> {
    let declared = unit.checks.iter().map(|check| check.examine(history, &unit.scope));
    let always_on = AlwaysOn::ALL.iter().map(|check| check.examine(history, &unit.scope));
    declared.chain(always_on).collect()
}

/// The events whose records the receipts need.
fn events_for_receipts(unit: &Unit, history: &History) -> Vec<String> {
    let probed = history.fault_probes().map(|probe| probe.event.clone());
    let targeted = unit.scope.faults.iter().filter_map(|fault| fault.target_event());
    history.affected_events().into_keys().chain(probed).chain(targeted.map(event_id)).collect()
}
