//! Builds the scenario that a unit runs, by applying client-specific options, version-specific
//! checks and a negative control's overrides to the scenario as written.

use std::collections::BTreeMap;

use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::withhold::WithheldResource;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::control_spec::{ControlOverrides, FaultOverrides, WorkerOverrides};
use crate::suite::definition::model::{ResourcePresence, Scenario, Topology, WorkerSpec};

/// The parts of a scenario that can differ between its units.
#[derive(Debug, Clone, PartialEq)]
pub struct EffectiveScenario {
    pub topology: Topology,
    pub workers: BTreeMap<String, WorkerSpec>,
    pub faults: Vec<FaultSpec>,
    pub checks: Vec<CheckSpec>,
}

impl EffectiveScenario {
    /// The scenario as written, without overrides.
    pub fn from_scenario(scenario: &Scenario) -> Self {
        let workers = scenario.workers.iter();
        Self {
            topology: scenario.topology.clone(),
            workers: workers.map(|(name, worker)| (name.clone(), worker.value.clone())).collect(),
            faults: scenario.faults.iter().map(|fault| fault.value.clone()).collect(),
            checks: scenario.checks.iter().map(|check| check.value.clone()).collect(),
        }
    }

    /// Merges each worker's `client_options` for the library of its role into its `options`.
    pub(crate) fn with_client_options<'a>(
        mut self,
        broker: BrokerKind,
        library_of: impl Fn(Role) -> &'a String,
    ) -> Self {
        for worker in self.workers.values_mut() {
            let mut options_by_library = std::mem::take(&mut worker.client_options);
            let library = library_of(worker.role);
            let Some(library_options) = options_by_library.remove(library) else { continue };
            let options = worker.options.entry(broker).or_default();
            for (name, value) in library_options {
                match value {
                    Some(value) => options.insert(name, value),
                    None => options.remove(&name),
                };
            }
        }
        self
    }

    /// Applies a negative control's overrides. Everything else must stay the same, or a failed
    /// check would not show that the defect was caught.
    pub(crate) fn with_overrides(mut self, overrides: &ControlOverrides) -> Self {
        for (name, worker_overrides) in &overrides.workers {
            if let Some(worker) = self.workers.get_mut(name) {
                override_worker(worker, worker_overrides);
            }
        }
        for fault in &mut self.faults {
            if let Some(fault_overrides) = overrides.faults.get(fault.id()) {
                override_fault(fault, fault_overrides);
            }
        }
        self.faults.extend(overrides.lies.iter().cloned().map(FaultSpec::Frame));
        override_settings(&mut self.topology.settings, &overrides.settings);
        override_settings(&mut self.topology.server, &overrides.server);
        self.topology.database.extend(overrides.database.clone());
        for (name, subscription) in &overrides.subscriptions {
            if let Some(destination) = self.topology.destinations.get_mut(name) {
                destination.subscription = *subscription;
            }
        }
        if let Some(dlq) = &overrides.dead_letter {
            self.topology.dead_letter = Some(dlq.clone());
            self.remove_obsolete_withhold_faults();
        }
        self = self.with_checks(&overrides.checks);
        for check in &mut self.checks {
            if let CheckSpec::State(spec) = check {
                spec.withheld = overrides.withhold_event;
            }
        }
        self
    }

    /// Adds the checks, replacing existing checks of the same kind.
    pub(crate) fn with_checks(mut self, checks: &[CheckSpec]) -> Self {
        let replaced: Vec<&str> = checks.iter().map(CheckSpec::name).collect();
        self.checks.retain(|check| !replaced.contains(&check.name()));
        self.checks.extend(checks.iter().cloned());
        self
    }

    /// A DLQ resource that the control creates cannot also be withheld. Removes such `withhold`
    /// faults, and the checks that apply only while they are active.
    fn remove_obsolete_withhold_faults(&mut self) {
        let Some(dlq) = &self.topology.dead_letter else { return };
        let is_obsolete = |fault: &&FaultSpec| match fault {
            FaultSpec::Withhold(spec) => match spec.piece {
                WithheldResource::Subscription => false,
                WithheldResource::DeadLetterTopic => dlq.topic == ResourcePresence::Created,
                WithheldResource::DeadLetterSubscription => {
                    dlq.subscription == ResourcePresence::Created
                }
            },
            _ => false,
        };
        let obsolete_ids: Vec<String> =
            self.faults.iter().filter(is_obsolete).map(|fault| fault.id().to_owned()).collect();
        self.faults.retain(|fault| !obsolete_ids.iter().any(|id| id == fault.id()));
        self.checks.retain(|check| match check {
            CheckSpec::NotAdvanced(spec) => !obsolete_ids.contains(&spec.during),
            _ => true,
        });
    }
}

fn override_worker(worker: &mut WorkerSpec, overrides: &WorkerOverrides) {
    // A new pattern also removes the worker's program.
    if overrides.pattern.is_some() || overrides.program.is_some() {
        worker.program = overrides.program.clone();
    }
    worker.pattern = overrides.pattern.clone().or(worker.pattern.take());
    if let Some(handler) = &overrides.handler {
        worker.handler = handler.clone();
    }
    worker.outbox = overrides.outbox.clone().or(worker.outbox.take());
    override_settings(&mut worker.options, &overrides.options);
    override_settings(&mut worker.client_options, &overrides.client_options);
    worker.count = overrides.count.unwrap_or(worker.count);
    if let Some(policy) = &mut worker.dead_letter {
        policy.mode = overrides.dead_letter_mode.unwrap_or(policy.mode);
        policy.max_deliveries = overrides.max_deliveries.unwrap_or(policy.max_deliveries);
        policy.on_failure = overrides.on_dead_letter_failure.unwrap_or(policy.on_failure);
    }
}

fn override_fault(fault: &mut FaultSpec, overrides: &FaultOverrides) {
    if let Some(trigger) = fault.failpoint_mut() {
        trigger.point = overrides.at.unwrap_or(trigger.point);
        trigger.event = overrides.event.unwrap_or(trigger.event);
    }
    match (fault, &overrides.until) {
        (FaultSpec::Stall(spec), Some(until)) => spec.until = until.clone(),
        (FaultSpec::Freeze(spec), Some(until)) => spec.until = until.clone(),
        (FaultSpec::Frame(spec), _) => {
            spec.frame = overrides.frame.clone().unwrap_or(std::mem::take(&mut spec.frame));
            spec.action = overrides.action.unwrap_or(spec.action);
        }
        (FaultSpec::Cut(spec), _) => {
            spec.how = overrides.how.unwrap_or(spec.how);
            spec.lasts = overrides.lasts.unwrap_or(spec.lasts);
        }
        _ => {}
    }
}

/// Overrides single settings. `Scope` is a broker or a client library.
fn override_settings<Scope: Ord + Clone, Value: Clone>(
    settings: &mut BTreeMap<Scope, BTreeMap<String, Value>>,
    overrides: &BTreeMap<Scope, BTreeMap<String, Value>>,
) {
    for (scope, values) in overrides {
        settings.entry(scope.clone()).or_default().extend(values.clone());
    }
}
