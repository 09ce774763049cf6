//! Collects everything that a verdict needs from the per-event records of a unit. A large history
//! is examined in slices, whose results are then merged.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::FaultReport;
use super::claims::SlicePositions;
use super::course::TimelineTotals;
use super::crash_map::has_redelivery;
use super::liveness::{Backlog, Progress};
use super::numbers::Sums;
use super::receipts::fault_reports;
use super::validity::{Problem, find_problems};
use crate::checks::hot_loop::{Deliveries, HotLoop};
use crate::checks::unavailable::{Unavailable, around_outages};
use crate::checks::{AlwaysOn, CheckSpec, Finding, merged};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::Loaded;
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
    unit.checks.iter().all(|check| SLICED.contains(&check.name()))
        && !unit.scope.faults.iter().any(|fault| fault.describe().receipt_needs_all_events)
}

#[derive(Default)]
pub(super) struct Facts {
    pub faults: Vec<FaultReport>,
    pub problems: Vec<Problem>,
    pub findings: Vec<Finding>,
    pub sums: Sums,
    pub outages: Unavailable,
    pub totals: TimelineTotals,
    pub backlog: Backlog,
    pub is_redelivered: bool,
    /// The events of the requested sets.
    pub sets: BTreeMap<EventSet, BTreeSet<String>>,
    deliveries: Deliveries,
    positions: SlicePositions,
}

impl Facts {
    pub(super) fn collect(
        unit: &Unit,
        run_id: &str,
        loaded: &Loaded<'_>,
        event_sets: &BTreeSet<EventSet>,
    ) -> Result<Self, String> {
        let global = loaded.global();
        let excerpt = loaded.excerpt(&events_for_receipts(unit, global))?;
        let faults = fault_reports(&excerpt, &unit.scope);
        let progress = Progress::until_timeout(unit, loaded)?;
        let slices = loaded.map(|history| Self {
            problems: find_problems(unit, run_id, history, &faults),
            findings: run_checks(unit, history),
            sums: Sums::from_slice(history, &unit.scope),
            totals: TimelineTotals::from_slice(history, &unit.scope),
            backlog: progress
                .as_ref()
                .and_then(|progress| Backlog::from_slice(unit, history, progress))
                .unwrap_or_default(),
            sets: event_sets.iter().map(|set| (*set, history.ids(*set))).collect(),
            is_redelivered: has_redelivery(history),
            deliveries: Deliveries::of(history),
            positions: SlicePositions::from_slice(history),
            ..Self::default()
        })?;
        let mut facts = Self { faults, ..Self::default() };
        let mut findings_by_slice = Vec::new();
        for mut slice in slices {
            findings_by_slice.push(mem::take(&mut slice.findings));
            facts.merge(slice);
        }
        facts.problems.extend(mem::take(&mut facts.positions).into_inconsistency());
        facts.outages = around_outages(global, mem::take(&mut facts.sums.successes));
        facts.findings = if findings_by_slice.len() == 1 {
            findings_by_slice.remove(0)
        } else {
            facts.merge_findings(unit, global, findings_by_slice)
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
        self.sums.merge(slice.sums);
        self.totals.merge(slice.totals);
        self.backlog.merge(slice.backlog);
        self.deliveries.merge(slice.deliveries);
        self.positions.merge(slice.positions);
    }

    /// Every slice has one finding for each check, in the same order.
    fn merge_findings(
        &self,
        unit: &Unit,
        global: &History,
        findings_by_slice: Vec<Vec<Finding>>,
    ) -> Vec<Finding> {
        let mut slices: Vec<_> = findings_by_slice.into_iter().map(Vec::into_iter).collect();
        let mut findings = Vec::new();
        for (index, global_finding) in run_checks(unit, global).into_iter().enumerate() {
            let slice_findings: Vec<Finding> =
                slices.iter_mut().filter_map(Iterator::next).collect();
            findings.push(match unit.checks.get(index) {
                Some(CheckSpec::Numbers(spec)) => spec.decide(&self.sums.metrics, self.outages),
                None if global_finding.check == AlwaysOn::HotLoop.name() => {
                    HotLoop.decide(&self.deliveries, global, &unit.scope)
                }
                _ => merged(global_finding, slice_findings),
            });
        }
        findings
    }
}

/// The findings of the scenario's checks, followed by those of the checks that always run.
fn run_checks(unit: &Unit, history: &History) -> Vec<Finding> {
    let declared = unit.checks.iter().map(|check| check.examine(history, &unit.scope));
    declared.chain(AlwaysOn::ALL.iter().map(|check| check.examine(history, &unit.scope))).collect()
}

/// The events whose records the receipts need.
fn events_for_receipts(unit: &Unit, history: &History) -> Vec<String> {
    let probed = history.global_events().filter_map(|event| match event {
        Event::Probe(probe) => Some(probe.event.clone()),
        _ => None,
    });
    let targeted = unit.scope.faults.iter().filter_map(|fault| fault.awaited_frame()?.1.event());
    history.struck().into_keys().chain(probed).chain(targeted.map(event_id)).collect()
}
