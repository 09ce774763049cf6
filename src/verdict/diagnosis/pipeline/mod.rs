//! Finds the service at fault among several. A wrong output spoils everything after it, so the
//! suspect is the writer of the wrong output that a fault-free run writes first.

mod causes;
mod outputs;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use self::outputs::{Output, Outputs};
use super::cause::LikelyCause;
use super::symptom::{Symptom, changed_tables};
use super::trace::{Trace, is_newer};
use crate::checks::service::changes::TableChanges;
use crate::checks::service::recorded_tables;
use crate::checks::spec::FaultSpec;
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::evidence::event::table::topic_label;
use crate::names::interaction::Operation;

/// The service at fault, and the evidence against it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Blame {
    pub(crate) service: String,
    pub(crate) reason: BlameReason,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum BlameReason {
    /// The service writes these tables, topics or endpoints, where the difference begins.
    FirstDifference(Vec<String>),
    /// This service alone has left messages unacknowledged, in this topic.
    Backlog(String),
}

impl Blame {
    pub(super) fn for_stall(history: &History) -> Option<Self> {
        let mut behind = history.consumed_inputs().filter(|one| !one.backlog.is_empty());
        let first = behind.next()?;
        behind.all(|other| other.worker == first.worker).then(|| Self {
            service: first.worker.clone(),
            reason: BlameReason::Backlog(first.topic.clone()),
        })
    }
}

/// A failed run of an API, or of several services.
pub(super) struct Pipeline<'a> {
    pub services: &'a [&'a str],
    pub faults: &'a [FaultSpec],
    pub trace: &'a Trace<'a>,
    /// The run that `tables` compares it with.
    pub fault_free: &'a Trace<'a>,
    pub tables: &'a [TableChanges],
}

/// The place where the difference begins.
struct Origin<'a> {
    service: &'a str,
    /// Several if one transaction writes them.
    targets: Vec<String>,
    /// When the fault-free run first wrote them.
    first_us: u64,
    symptom: Symptom,
}

impl<'a> Pipeline<'a> {
    /// The symptom is that of the service at fault. Later services can show others.
    pub(super) fn diagnose(&self) -> Option<(Blame, Symptom, Option<LikelyCause>)> {
        let usual = Outputs::read(self.fault_free.history, self.services, self.tables);
        let actual = Outputs::read(self.trace.history, self.services, self.tables);
        let origin = self.origin(&usual, &actual).filter(|one| !self.has_doubtful_input(one))?;
        let cause = self.cause(&origin, &usual, &actual);
        let Origin { service, targets, symptom, .. } = origin;
        // An undisturbed service may have had wrong input that no proxy sees, such as a call.
        let is_shown =
            cause.is_some() || self.is_disturbed(service) && !self.reads_wrong_topic(service);
        let reason = BlameReason::FirstDifference(targets);
        is_shown.then(|| (Blame { service: service.to_owned(), reason }, symptom, cause))
    }

    fn origin(&self, usual: &Outputs<'a>, actual: &Outputs<'a>) -> Option<Origin<'a>> {
        let nothing = Output::default();
        let mut wrong = usual.all();
        wrong.retain(|&(service, target, expected)| {
            let found = actual.get(service, target).unwrap_or(&nothing);
            let others = usual.others(service, target);
            if self.symptom_of(target).is_some() {
                return others.is_empty() || found.times_us.len() != expected.times_us.len();
            }
            // An outbox ends empty, whether or not a row was added.
            let is_queue = others.iter().any(|(_, other)| !other.marks_us.is_empty());
            is_queue && found.created.len() < expected.created.len()
        });
        wrong.sort_by_key(|(.., output)| output.first_us());
        // With several kinds of event, a table can be in use before the topic that spoils it.
        let &(service, _, first) = wrong
            .iter()
            .find(|(name, ..)| self.is_disturbed(name) || !self.reads_wrong_topic(name))?;
        wrong.retain(|(name, _, output)| *name == service && output.first_us() == first.first_us());
        let targets = Vec::from_iter(wrong.iter().map(|&(_, target, _)| target.to_owned()));
        let symptom = targets.iter().filter_map(|target| self.symptom_of(target)).min();
        let symptom = symptom.unwrap_or(Symptom::Lost);
        Some(Origin { service, targets, first_us: first.first_us()?, symptom })
    }

    /// `None` if the target is right, apart from any counts of attempts.
    fn symptom_of(&self, target: &str) -> Option<Symptom> {
        let table = changed_tables(self.tables).into_iter().find(|table| table.name == target)?;
        Some(Symptom::of_table(table, self.tables)).filter(|one| *one != Symptom::AttemptsOnly)
    }

    /// The labels of the topics that a service reads.
    fn inputs(&self, service: &str) -> Vec<String> {
        let own = self.fault_free.history.used_names().filter(|used| used.worker == service);
        own.flat_map(|used| &used.read).map(|read| topic_label(&read.topic)).collect()
    }

    fn reads_wrong_topic(&self, service: &str) -> bool {
        self.inputs(service).iter().any(|topic| self.symptom_of(topic).is_some())
    }

    /// Whether a service met a fault or a duplicate.
    fn is_disturbed(&self, service: &str) -> bool {
        let has_fault = self.trace.history.all_fault_steps().any(|step| match &step.stage {
            FaultStage::FrameInjected { process, .. } | FaultStage::Killed { process, .. } => {
                process.belongs_to(service)
            }
            _ => false,
        });
        has_fault
            || self.gets_copies(service)
            || deliveries(self.trace, service).len() > deliveries(self.fault_free, service).len()
    }

    fn gets_copies(&self, service: &str) -> bool {
        self.faults.iter().any(|fault| {
            let FaultSpec::Republish(spec) = fault else { return false };
            self.inputs(service).contains(&topic_label(&spec.topic))
        })
    }

    /// A topic passes its comparison in any order, and with copies that have new ids. The history
    /// cannot tell whether its writer or its reader should have dealt with those.
    fn has_doubtful_input(&self, origin: &Origin<'_>) -> bool {
        let inputs = self.inputs(origin.service);
        let count_distinct = |history: &History| {
            let topics = recorded_tables(history).filter(|table| inputs.contains(&table.label()));
            let rows = topics.flat_map(|topic| topic.rows.iter().flatten());
            BTreeSet::from_iter(rows.map(|row| &row.values)).len()
        };
        count_distinct(self.trace.history) > count_distinct(self.fault_free.history)
            || is_reordered(self.trace, origin.service)
                && !is_reordered(self.fault_free, origin.service)
    }
}

/// The event of each delivery to a service, in their order.
fn deliveries<'a>(trace: &'a Trace<'_>, service: &str) -> Vec<&'a str> {
    let mut steps = Vec::from_iter(trace.all_steps());
    steps.retain(|step| step.is(Operation::Deliver) && step.process.belongs_to(service));
    steps.sort_by_key(|step| step.first_us);
    steps.into_iter().map(|step| step.event.as_str()).collect()
}

/// Whether an event first reached a service after a newer one of its key.
fn is_reordered(trace: &Trace<'_>, service: &str) -> bool {
    let mut seen = BTreeSet::new();
    deliveries(trace, service).into_iter().any(|event| {
        seen.insert(event)
            && seen.iter().any(|other| is_newer(other, event) && trace.have_same_key(event, other))
    })
}
