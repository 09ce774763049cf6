//! Plans scenarios with `workload.script`: what they need from a client, and the baseline and the
//! negative control that their cells share.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::unit::{FixedParts, UnitTarget};
use super::{Cell, LeaseKind, ServerKey, Unit, baseline};
use crate::checks::spec::script::{Action, Script, Step};
use crate::checks::{PinSubject, script};
use crate::names::{BrokerKind, EventSet, ServerKind, serialized_name};
use crate::suite::definition::control_spec::{ControlOverrides, ControlSpec, Defect};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::manifest::{ClientManifest, MissingCapability};
use crate::suite::definition::model::{
    DeadLetterMode, Limits, Scenario, SubscriptionType, Topology, WorkerSpec, Workload,
};

const PROTOCOL_DOC: &str = "docs/call-protocol.md";

/// Its unit runs a script of its own, so it overrides nothing in the scenario.
static CONTROL: LazyLock<ControlSpec> = LazyLock::new(|| ControlSpec {
    id: String::from("lost-publish"),
    defect: Defect::WrongServer,
    caught_by: String::from("delivered"),
    fails_on: EventSet::Affected,
    change: ControlOverrides::default(),
    brokers: Vec::new(),
});

impl Unit {
    /// The script that the unit runs instead of workers and phases.
    pub(crate) fn script(&self) -> Option<&Script> {
        self.workload.script.as_ref()
    }

    /// The broker and, unless the unit runs a script, the database, each with its kind of lease.
    pub(crate) fn used_leases(&self) -> impl Iterator<Item = (&ServerKey, LeaseKind)> {
        let database = self.script().is_none().then_some((&self.database, self.database_lease));
        std::iter::once((&self.server, self.lease)).chain(database)
    }

    pub(crate) fn used_servers(&self) -> impl Iterator<Item = &ServerKey> {
        self.used_leases().map(|(server, _)| server)
    }
}

/// The negative control of a scenario, if it has a script.
pub(super) fn control(spec: &Scenario) -> Option<&ControlSpec> {
    spec.workload.script.is_some().then(|| &*CONTROL)
}

/// The shared baseline, on the servers of a scenario with this topology.
pub(super) fn baseline_unit(topology: &Topology) -> (EffectiveScenario, FixedParts) {
    shared_unit(topology, [(Action::Send, 3), (Action::Receive, 3)])
}

/// The shared negative control, on the servers of a scenario with this topology.
pub(super) fn control_unit(topology: &Topology) -> (EffectiveScenario, FixedParts) {
    shared_unit(topology, [(Action::Send, 2), (Action::SendAndLose, 1)])
}

fn shared_unit(topology: &Topology, calls: [(Action, u32); 2]) -> (EffectiveScenario, FixedParts) {
    let steps = calls.map(|(action, count)| Step { count: Some(count), ..Step::from(action) });
    let script = Script { steps: steps.to_vec(), ..Script::default() };
    let variant = EffectiveScenario {
        workers: BTreeMap::new(),
        checks: Vec::new(),
        ..baseline::scenario(topology)
    };
    let events = script.sent_events();
    let workload = Workload { events, script: Some(script), ..baseline::fixed_parts().workload };
    let limits = Limits { deadline_s: 120, deliveries: 2000 };
    (variant, FixedParts { workload, phases: Vec::new(), limits })
}

/// Sets what reports say about the worker. A script uses no database, so it has no such pin.
pub(super) fn describe_cell(cell: &mut Cell, script: &Script) {
    cell.database_pin.clear();
    cell.pattern = String::from("script");
    cell.dead_letter_mode = script.max_deliveries.map(|_| serialized_name(&DeadLetterMode::Client));
}

/// A deviations file can match scenarios of both kinds, but only scripts are judged by promises.
pub(super) fn drop_inapplicable_issues(cell: &mut Cell, spec: &Scenario) {
    let has_script = spec.workload.script.is_some();
    cell.known.retain(|issue| {
        let is_promise = script::NAMES.contains(&issue.check.as_str());
        let is_in_database = issue.of == PinSubject::Server(ServerKind::Postgres);
        if has_script { is_promise && !is_in_database } else { !is_promise }
    });
}

/// Adds a script's clients as the workers `producer` and `consumer`, so that the rules for the
/// options of workers apply to them. The result is never run.
pub(super) fn with_clients_as_workers(
    mut variant: EffectiveScenario,
    spec: &Scenario,
    broker: BrokerKind,
) -> EffectiveScenario {
    for (role, options) in spec.workload.script.iter().flat_map(Script::options_by_role) {
        let options = BTreeMap::from([(broker, options.clone())]);
        variant.workers.insert(role.to_string(), WorkerSpec { options, ..baseline::worker(role) });
    }
    variant
}

/// The client capabilities that a script implies.
pub(super) fn implied_capabilities(spec: &Scenario) -> Vec<&'static str> {
    let Some(script) = &spec.workload.script else { return Vec::new() };
    let destinations = spec.topology.destinations.values();
    let mut capabilities = Vec::from_iter(destinations.map(|one| one.subscription.capability()));
    capabilities.extend(script.max_deliveries.map(|_| "dead_letter_policy"));
    capabilities.extend(script.uses(Action::Retry).then_some("retry_topic"));
    capabilities
}

/// The first reason why this client cannot make the calls of the scenario's script.
pub(super) fn missing_call(
    spec: &Scenario,
    target: &UnitTarget,
    client: &ClientManifest,
) -> Option<MissingCapability> {
    let script = spec.workload.script.as_ref()?;
    if target.producer.is_some() {
        let reason = "a script publishes and consumes with one client; remove --producer";
        return Some(missing(String::from("a separate producer"), reason.to_owned()));
    }
    let library = &client.library;
    let vary = client.vary.as_ref();
    let implied_steps = implied_calls(script, &spec.topology).into_iter().map(Step::from);
    script.steps.iter().cloned().chain(implied_steps).find_map(|step| {
        let action = step.action;
        let is_listed = vary.is_some_and(|vary| vary.calls.contains(&action));
        if !(action.is_required() || action.is_by_runner() || is_listed) {
            let reason = format!("the worker for {library} does not list it in `vary.calls`");
            return Some(missing(format!("call {action}"), reason));
        }
        let is_thread_safe = vary.is_some_and(|vary| vary.thread_safe.contains(&action));
        if step.threads.is_some_and(|threads| threads > 1) && !is_thread_safe {
            let reason = format!("the worker for {library} does not list it in `vary.thread_safe`");
            return Some(missing(format!("call {action} from several threads"), reason));
        }
        None
    })
}

/// The optional calls that a script needs although no step may name them.
fn implied_calls(script: &Script, topology: &Topology) -> Vec<Action> {
    let mut calls = Vec::new();
    if script.has_transactions() {
        calls.extend([
            Action::BeginTransaction,
            Action::CommitTransaction,
            Action::AbortTransaction,
        ]);
    }
    if script.has_static_members() && script.topic_count() > 1 {
        calls.push(Action::Subscribe);
    }
    let mut destinations = topology.destinations.values();
    if destinations.any(|destination| destination.subscription == SubscriptionType::ShareGroup) {
        // By listing `reject`, a worker says that it serves share consumers.
        calls.extend([Action::Reject, Action::CommitPosition]);
    }
    calls
}

fn missing(capability: String, reason: String) -> MissingCapability {
    MissingCapability { capability, reason, url: PROTOCOL_DOC.to_owned() }
}
