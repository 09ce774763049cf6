//! The receipts of a script's faults.

use std::collections::BTreeMap;

use crate::checks::format_ids;
use crate::checks::spec::script::{Action, Script, Step};
use crate::evidence::History;
use crate::evidence::event::script::{Invocation, ScriptRecord};
use crate::names::serialized_name;
use crate::verdict::FaultReport;

struct Injection<'a> {
    invocation: &'a Invocation,
    step: Option<&'a Step>,
    /// The first request that it affected.
    method: Option<&'a str>,
    events: &'a [String],
    error: Option<&'a str>,
}

/// An optional fault that met no request has no receipt.
pub(super) fn fault_reports(script: &Script, history: &History) -> Vec<FaultReport> {
    let mut injections = BTreeMap::new();
    for record in history.script_records() {
        match record {
            ScriptRecord::Invoked(invocation) if invocation.action.is_fault() => {
                let injection = Injection {
                    invocation,
                    step: invocation.step.and_then(|index| script.steps.get(index)),
                    method: None,
                    events: &invocation.events,
                    error: Some("the injection did not finish"),
                };
                injections.insert(invocation.id, injection);
            }
            ScriptRecord::Disrupted { id, method, events, .. } => {
                if let Some(injection) = injections.get_mut(id).filter(|one| one.method.is_none()) {
                    injection.method = Some(method);
                    injection.events = events;
                }
            }
            ScriptRecord::Returned { id, error, .. } => {
                injections.entry(*id).and_modify(|injection| injection.error = error.as_deref());
            }
            _ => {}
        }
    }
    injections.values().filter_map(Injection::report).collect()
}

impl Injection<'_> {
    fn report(&self) -> Option<FaultReport> {
        let Invocation { id, action, .. } = self.invocation;
        let is_unfired = *action == Action::Disrupt && self.method.is_none();
        if is_unfired && self.step.is_some_and(|step| step.optional) {
            return None;
        }
        let error = self.error.or(is_unfired.then_some("it met no request"));
        let (target, effect) = self.describe();
        let mut receipt = error.map_or(effect, str::to_owned);
        if !self.events.is_empty() {
            receipt = format!("{receipt} ({})", format_ids(self.events));
        }
        Some(FaultReport {
            id: format!("{action}-{id}"),
            kind: action.to_string(),
            trigger: format!("call {id} of the script"),
            target,
            landed: error.is_none(),
            receipt,
            healed: None,
        })
    }

    /// Its target, and what happened to that.
    fn describe(&self) -> (String, String) {
        if let Some(fault) = self.step.and_then(|step| step.fault.as_ref()) {
            let target = match self.method.unwrap_or(&fault.method) {
                "" => String::from("any request"),
                method => format!("the request {method}"),
            };
            let handling = serialized_name(&fault.action);
            let error = fault.error.as_ref().map(|error| format!(" {error}")).unwrap_or_default();
            return (target, format!("the proxy injected `{handling}`{error}"));
        }
        let (target, effect) = match self.invocation.action {
            Action::Disconnect => ("the client's connections", "the proxy reset them"),
            Action::Unload => ("the source topic", "the broker unloaded it"),
            Action::AddPartition => ("the source topic", "the broker added a partition"),
            Action::MoveLeader => ("the partitions", "each has another leader"),
            Action::MoveCoordinator => ("the coordinators", "they moved to another broker"),
            Action::StopBroker => ("a broker", "it was down"),
            Action::StartBroker => ("a broker", "it was back"),
            Action::RollBrokers => ("the brokers", "each was restarted"),
            Action::TerminateDeadLetterTopics => {
                ("the retry topic and the DLQ", "the broker terminated them")
            }
            Action::SendAndLose => ("a publish", "the proxy acknowledged and discarded it"),
            _ => ("a request", "the proxy disrupted it"),
        };
        (target.to_owned(), effect.to_owned())
    }
}
