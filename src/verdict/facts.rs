//! Everything that a verdict needs from the per-event records of a unit.
//! It is collected for each slice of the history and then merged.

use std::collections::{BTreeMap, BTreeSet};

use super::FaultReport;
use super::claims::Places;
use super::course::Totals;
use super::crash_map::is_redelivered;
use super::liveness::{Backlog, Pace};
use super::numbers::Sums;
use super::receipts::fault_reports;
use super::validity::{Problem, problems};
use crate::checks::hot_loop::{Deliveries, HotLoop};
use crate::checks::unavailable::{Unavailable, around_outages};
use crate::checks::{AlwaysOn, CheckSpec, Finding, merged};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::Loaded;
use crate::names::EventSet;
use crate::names::event_id::event_id;
use crate::plan::Unit;
use crate::spec::FaultSpec;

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
    let needs_all = |fault: &FaultSpec| fault.describe().receipt_needs_all_events;
    unit.checks.iter().all(|check| SLICED.contains(&check.name()))
        && !unit.scope.faults.iter().any(needs_all)
}

#[derive(Default)]
pub(super) struct Facts {
    pub faults: Vec<FaultReport>,
    pub problems: Vec<Problem>,
    pub findings: Vec<Finding>,
    pub sums: Sums,
    pub outages: Unavailable,
    pub totals: Totals,
    pub backlog: Backlog,
    pub is_redelivered: bool,
    /// The events of the sets that were asked for.
    pub sets: BTreeMap<EventSet, BTreeSet<String>>,
    deliveries: Deliveries,
    places: Places,
}

impl Facts {
    pub(super) fn of(
        unit: &Unit,
        run_id: &str,
        loaded: &Loaded<'_>,
        sets: &BTreeSet<EventSet>,
    ) -> Result<Self, String> {
        let global = loaded.global();
        let excerpt = loaded.excerpt(&named_by_faults(unit, global))?;
        let faults = fault_reports(&excerpt, &unit.scope);
        let pace = Pace::of(unit, loaded)?;
        let slices = loaded.map(|history| Self {
            problems: problems(unit, run_id, history, &faults),
            findings: examine(unit, history),
            sums: Sums::of(history, &unit.scope),
            totals: Totals::of(history, &unit.scope),
            backlog: pace
                .as_ref()
                .and_then(|own| Backlog::of(unit, history, own))
                .unwrap_or_default(),
            sets: sets.iter().map(|set| (*set, history.ids(*set))).collect(),
            is_redelivered: is_redelivered(history),
            deliveries: Deliveries::of(history),
            places: Places::of(history),
            ..Self::default()
        })?;
        let (mut all, mut findings) = (Self { faults, ..Self::default() }, Vec::new());
        for mut slice in slices {
            findings.push(std::mem::take(&mut slice.findings));
            all.merge(slice);
        }
        all.problems.extend(std::mem::take(&mut all.places).contradicted());
        all.outages = around_outages(global, std::mem::take(&mut all.sums.successes));
        all.findings = match findings.len() {
            1 => findings.remove(0),
            _ => all.merged_findings(unit, global, findings),
        };
        Ok(all)
    }

    fn merge(&mut self, other: Self) {
        // The first problem names the cause, so a new one keeps its place after those before it.
        let mut next = 0;
        for problem in other.problems {
            match self.problems.iter().position(|known| *known == problem) {
                Some(at) => next = next.max(at + 1),
                None => {
                    self.problems.insert(next, problem);
                    next += 1;
                }
            }
        }
        for (set, events) in other.sets {
            self.sets.entry(set).or_default().extend(events);
        }
        self.is_redelivered |= other.is_redelivered;
        self.sums.merge(other.sums);
        self.totals.merge(other.totals);
        self.backlog.merge(other.backlog);
        self.deliveries.merge(other.deliveries);
        self.places.merge(other.places);
    }

    fn merged_findings(
        &self,
        unit: &Unit,
        global: &History,
        slices: Vec<Vec<Finding>>,
    ) -> Vec<Finding> {
        let mut slices: Vec<_> = slices.into_iter().map(Vec::into_iter).collect();
        let merge = |(nth, base): (usize, Finding)| {
            let own: Vec<Finding> = slices.iter_mut().filter_map(Iterator::next).collect();
            match unit.checks.get(nth) {
                Some(CheckSpec::Numbers(spec)) => spec.decide(&self.sums.metrics, self.outages),
                None if base.check == AlwaysOn::HotLoop.name() => {
                    HotLoop.decide(&self.deliveries, global, &unit.scope)
                }
                _ => merged(base, own),
            }
        };
        examine(unit, global).into_iter().enumerate().map(merge).collect()
    }
}

fn examine(unit: &Unit, history: &History) -> Vec<Finding> {
    let asked = unit.checks.iter().map(|check| check.examine(history, &unit.scope));
    asked.chain(AlwaysOn::ALL.iter().map(|rule| rule.examine(history, &unit.scope))).collect()
}

/// The events whose records the receipts need.
fn named_by_faults(unit: &Unit, history: &History) -> Vec<String> {
    let probed = history.global_events().filter_map(|event| match event {
        Event::Probe(probe) => Some(probe.event.clone()),
        _ => None,
    });
    let aimed = unit.scope.faults.iter().filter_map(|fault| fault.awaited_frame()?.1.event());
    history.struck().into_keys().chain(probed).chain(aimed.map(event_id)).collect()
}
