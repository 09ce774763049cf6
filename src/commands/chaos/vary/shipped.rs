//! Selects the shipped scenarios that both versions can run, with the most relevant first.

use std::collections::BTreeMap;

use super::results::Version;
use super::seeds::Shard;
use super::target::{Side, Target};
use crate::commands::planning;
use crate::commands::planning::defaults::Suites;
use crate::names::BrokerKind;
use crate::plan::{Cell, KnownIssue, LeaseKind, Plan, Request, Unit};
use crate::suite::Problem;

/// The properties that test clients and brokers. The others mostly test application patterns.
const RELEVANT_PROPERTIES: [&str; 9] = [
    "findings",
    "client",
    "reports",
    "share-groups",
    "publishing",
    "subscriptions",
    "negative-ack",
    "dead-letter",
    "at-least-once",
];
/// Fewer scenarios than this are hardly worth the boot of their server.
const MIN_SCENARIOS_PER_SERVER: usize = 3;

/// Each plan has one cell.
pub(super) struct ShippedScenario {
    pub(super) id: String,
    subject: Plan,
    reference: Plan,
    /// A deviation is declared for the subject alone.
    is_suspected: bool,
}

impl ShippedScenario {
    fn new(subject: Plan, reference: Plan) -> Self {
        let cell = &subject.cells[0];
        let is_shared = |issue: &KnownIssue| {
            reference.cells[0].known.iter().any(|other| other.check == issue.check)
        };
        let is_suspected = !cell.known.iter().all(is_shared);
        Self { id: cell.scenario.clone(), subject, reference, is_suspected }
    }

    pub(super) fn plan(&self, version: Version) -> &Plan {
        match version {
            Version::Subject => &self.subject,
            Version::Reference => &self.reference,
        }
    }
}

pub(super) fn select(
    target: &Target,
    broker: BrokerKind,
    shard: Shard,
) -> Result<Vec<ShippedScenario>, Vec<Problem>> {
    let workers = &target.workspace.workers;
    let suites = Suites::load(&[target.workspace.pins_file()], Some(workers));
    suites.validate()?;
    let plan_for = |version| {
        let side = target.side(version);
        let filters = vec![format!("broker({broker})")];
        let request = Request { filters, ..side.request.clone() };
        let runnable = planning::plan_validated(&suites.loaded, workers, request);
        runnable.map(|runnable| split(&runnable.plan, side))
    };
    let mut references = plan_for(Version::Reference)?;
    let mut scenarios = Vec::new();
    for (id, subject) in plan_for(Version::Subject)? {
        let reference = references.remove(&id);
        scenarios.extend(reference.map(|reference| ShippedScenario::new(subject, reference)));
    }
    sort_by_relevance(&mut scenarios);
    let own = (1..).zip(scenarios).filter(|(number, _)| shard.has(*number));
    Ok(own.map(|(_, scenario)| scenario).collect())
}

/// One plan for each scenario that uses only the versions of this side. To save time, it has only
/// the first negative control.
fn split(plan: &Plan, side: &Side) -> BTreeMap<String, Plan> {
    let empty = Plan { cells: Vec::new(), units: Vec::new(), ..plan.clone() };
    let is_comparable = |unit: &Unit| {
        let has_worker = unit.manifest_names().all(|name| *name == side.worker);
        has_worker && unit.server.then.is_none() && unit.state_check().is_none()
    };
    let mut plans = BTreeMap::new();
    for cell in plan.cells.iter().filter(|cell| cell.unsupported.is_none()) {
        let controls: Vec<_> = cell.controls.iter().take(1).cloned().collect();
        let mut ids: Vec<String> = cell.subject_ids().cloned().chain(cell.baseline_ids()).collect();
        ids.extend(controls.iter().map(|control| control.unit.clone()));
        let units: Vec<Unit> =
            plan.units.iter().filter(|unit| ids.contains(&unit.id)).cloned().collect();
        if cell.server_pin == side.server_pin && units.iter().all(is_comparable) {
            let cells = vec![Cell { controls, ..cell.clone() }];
            plans.insert(cell.scenario.clone(), Plan { cells, units, ..empty.clone() });
        }
    }
    plans
}

fn sort_by_relevance(scenarios: &mut [ShippedScenario]) {
    // Scenarios with the same servers have the same baseline.
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for scenario in &*scenarios {
        *counts.entry(scenario.subject.cells[0].baseline.clone()).or_default() += 1;
    }
    scenarios.sort_by_cached_key(|scenario| {
        let cell = &scenario.subject.cells[0];
        let mut leases = scenario.subject.units.iter().flat_map(Unit::used_leases);
        let is_costly = leases.any(|(_, kind)| kind != LeaseKind::Shared)
            || counts[&cell.baseline] < MIN_SCENARIOS_PER_SERVER;
        let rank = RELEVANT_PROPERTIES.iter().position(|property| *property == cell.property);
        let is_known = !cell.known.is_empty();
        (!scenario.is_suspected, is_costly, rank.unwrap_or(usize::MAX), is_known)
    });
}
