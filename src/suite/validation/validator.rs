//! The state that `validate` and `lint` share while they check one scenario: look-ups into the
//! scenario, and the problems found so far.

use std::collections::BTreeSet;

use super::lint::clause_note;
use super::location::Location;
use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::model::{Phase, Scenario, WorkerSpec};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::vocabulary::ack_timeout_option;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;

pub(super) struct Validator<'a> {
    pub(super) source: &'a SourceFile,
    pub(super) scenario: &'a Scenario,
    /// The client libraries of the known workers. Empty if no worker is known.
    pub(super) libraries: &'a ClientLibraries,
    /// Where the scenario is in its file.
    pub(super) route: YamlPath,
    pub(super) problems: Vec<Problem>,
}

// Reporting problems.
impl<'a> Validator<'a> {
    /// The route to a top-level key of the scenario.
    pub(super) fn route_to(&self, key: &str) -> YamlPath {
        self.route.key(key)
    }

    pub(super) fn location(&self, route: &YamlPath) -> Location<'a> {
        Location { source: self.source, route: route.clone() }
    }

    /// Reports a problem with the rule's default help.
    pub(super) fn report(&mut self, rule: Rule, route: &YamlPath, message: impl Into<String>) {
        self.report_diagnostic(rule, route, ProblemDetails::new(message));
    }

    pub(super) fn report_with_help(
        &mut self,
        rule: Rule,
        route: &YamlPath,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.report_with_suggestion(rule, route, message, Some(help.into()));
    }

    /// Without a suggestion, the rule's default help is shown.
    pub(super) fn report_with_suggestion(
        &mut self,
        rule: Rule,
        route: &YamlPath,
        message: impl Into<String>,
        suggestion: Option<String>,
    ) {
        self.report_diagnostic(rule, route, ProblemDetails::new(message).help(suggestion));
    }

    /// Reports a problem with a note that refers to a clause of the delivery contract.
    pub(super) fn report_with_clause(
        &mut self,
        rule: Rule,
        route: &YamlPath,
        message: impl Into<String>,
        clause: &str,
    ) {
        self.report_diagnostic(rule, route, ProblemDetails::new(message).note(clause_note(clause)));
    }

    pub(super) fn report_diagnostic(
        &mut self,
        rule: Rule,
        route: &YamlPath,
        diagnostic: ProblemDetails,
    ) {
        self.source.report(rule, route, diagnostic, &mut self.problems);
    }
}

// Names and references. Each `require_*` method reports a problem if its target does not exist.
impl<'a> Validator<'a> {
    pub(super) fn validate_name(&mut self, route: &YamlPath, name: &str) {
        self.location(route).validate_name(name, &mut self.problems);
    }

    /// Returns whether `name` is one of the `known` names of a `noun`.
    pub(super) fn require_known(
        &mut self,
        rule: Rule,
        route: &YamlPath,
        noun: &str,
        name: &str,
        known: &[&str],
    ) -> bool {
        let exists = known.contains(&name);
        if !exists {
            let help = suggest(name, known.iter().copied());
            self.report_with_suggestion(rule, route, format!("unknown {noun} `{name}`"), help);
        }
        exists
    }

    pub(super) fn require_worker(
        &mut self,
        route: &YamlPath,
        name: &str,
    ) -> Option<&'a WorkerSpec> {
        let names = Vec::from_iter(self.workers().map(|(name, _)| name.as_str()));
        self.require_known(Rule::UnknownWorker, route, "worker", name, &names);
        self.worker(name)
    }

    pub(super) fn require_fault(&mut self, route: &YamlPath, id: &str) -> Option<&'a FaultSpec> {
        let ids = Vec::from_iter(self.faults().map(FaultSpec::id));
        self.require_known(Rule::UnknownFault, route, "fault", id, &ids);
        self.fault(id)
    }

    pub(super) fn require_phase(&mut self, route: &YamlPath, name: &str) {
        let names = Vec::from_iter(self.phases().map(|phase| phase.name.as_str()));
        self.require_known(Rule::UnknownPhase, route, "phase", name, &names);
    }

    pub(super) fn require_destination(&mut self, route: &YamlPath, name: &str) {
        let names = Vec::from_iter(self.scenario.topology.destinations.keys().map(String::as_str));
        let noun = "consumer group or subscription";
        self.require_known(Rule::UnknownDestination, route, noun, name, &names);
    }

    /// Returns whether the workload has an event with this 1-based ordinal.
    pub(super) fn require_event(&mut self, route: &YamlPath, ordinal: u32) -> bool {
        let events = self.scenario.workload.events;
        let exists = (1..=events).contains(&ordinal);
        if !exists {
            let message = format!("unknown event {ordinal}: the workload has {events}");
            self.report(Rule::UnknownEvent, route, message);
        }
        exists
    }
}

// Look-ups. Their results borrow only the scenario, so a caller can report while it iterates.
impl<'a> Validator<'a> {
    pub(super) fn brokers(&self) -> &'a [BrokerKind] {
        &self.scenario.brokers
    }

    pub(super) fn workers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        self.scenario.workers.iter().map(|(name, spec)| (name, &spec.value))
    }

    pub(super) fn consumers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        self.workers().filter(|(_, spec)| spec.role == Role::Consumer)
    }

    pub(super) fn services(&self) -> impl Iterator<Item = &'a ServiceSpec> + use<'a> {
        self.workers().filter_map(|(_, spec)| spec.program.as_ref())
    }

    pub(super) fn has_state_check(&self) -> bool {
        self.checks().any(|check| matches!(check, CheckSpec::State(_)))
    }

    pub(super) fn phases(&self) -> impl Iterator<Item = &'a Phase> + use<'a> {
        self.scenario.phases.iter().map(|phase| &phase.value)
    }

    pub(super) fn faults(&self) -> impl Iterator<Item = &'a FaultSpec> + use<'a> {
        self.scenario.faults.iter().map(|fault| &fault.value)
    }

    pub(super) fn checks(&self) -> impl Iterator<Item = &'a CheckSpec> + use<'a> {
        self.scenario.checks.iter().map(|check| &check.value)
    }

    pub(super) fn worker(&self, name: &str) -> Option<&'a WorkerSpec> {
        self.scenario.workers.get(name).map(|spec| &spec.value)
    }

    pub(super) fn role_of(&self, worker: &str) -> Option<Role> {
        self.worker(worker).map(|spec| spec.role)
    }

    pub(super) fn fault(&self, id: &str) -> Option<&'a FaultSpec> {
        self.faults().find(|fault| fault.id() == id)
    }

    pub(super) fn phase_index(&self, name: &str) -> Option<usize> {
        self.phases().position(|phase| phase.name == name)
    }

    pub(super) fn runs_on(&self, broker: BrokerKind) -> bool {
        self.brokers().contains(&broker)
    }

    pub(super) fn declares_need(&self, capability: &str) -> bool {
        self.scenario.needs.iter().any(|need| need.value == capability)
    }

    /// Whether the broker redelivers an event that this worker is too slow to acknowledge.
    pub(super) fn has_ack_timeout(&self, spec: &WorkerSpec, broker: BrokerKind) -> bool {
        let is_set = spec.option(broker, ack_timeout_option(broker)).is_some();
        is_set || self.scenario.topology.uses_share_group(spec)
    }

    pub(super) fn uses_retry_topic(&self) -> bool {
        self.consumers().any(|(_, spec)| spec.uses_retry_topic())
    }

    /// Whether any phase starts this worker.
    pub(super) fn is_started(&self, worker: &str) -> bool {
        self.phases().any(|phase| phase.start.iter().any(|name| name == worker))
    }

    /// The workers that this phase or an earlier one starts.
    pub(super) fn workers_started_by(&self, phase_index: usize) -> BTreeSet<&'a str> {
        let phases = self.phases().take(phase_index + 1);
        phases.flat_map(|phase| phase.start.iter().map(String::as_str)).collect()
    }

    /// The number of consumer processes in a consumer group or subscription.
    pub(super) fn consumer_processes(&self, destination: Option<&str>) -> u32 {
        self.consumers()
            .filter(|(_, spec)| spec.destination.as_deref() == destination)
            // A `count` of zero is reported separately, and so is one that would overflow.
            .map(|(_, spec)| spec.count.max(1))
            .fold(0, u32::saturating_add)
    }
}
