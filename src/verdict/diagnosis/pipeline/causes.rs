//! The cause within the service at fault. An API and a relay acknowledge nothing, so they have
//! rules of their own. A consumer gets the usual rules, on its own steps.

use std::collections::BTreeSet;

use super::super::case::{Case, suspects};
use super::super::cause::{CauseKind, LikelyCause};
use super::super::step::Step;
use super::super::symptom::{Symptom, changed_tables};
use super::super::trace::Trace;
use super::super::{find_cause, loss, repetition};
use super::outputs::Outputs;
use super::{Origin, Pipeline};
use crate::checks::service::failed_requests::{request_in_flight, sent_requests};
use crate::evidence::event::Event;
use crate::evidence::event::table::TableKind;
use crate::names::interaction::Operation::{Call, Publish};

impl Pipeline<'_> {
    pub(super) fn cause(
        &self,
        origin: &Origin<'_>,
        usual: &Outputs<'_>,
        actual: &Outputs<'_>,
    ) -> Option<LikelyCause> {
        let is_consumer = self.follows_delivery(origin);
        let mut involved = vec![origin.service];
        if !is_consumer {
            involved.extend(usual.feeders(origin.service));
        }
        let trace = self.trace.restricted_to(&involved);
        let fault_free = self.fault_free.restricted_to(&involved);
        let mut tables = self.tables.to_vec();
        tables.retain(|table| origin.targets.contains(&table.name));

        let own_tables = changed_tables(&tables);
        let naming = if own_tables.is_empty() { self.tables } else { tables.as_slice() };
        let events = suspects(origin.symptom, &trace, &changed_tables(naming), &BTreeSet::new());
        let own_cause = events.first().and_then(|event| {
            let mut case = Case::new(&trace, event, fault_free.steps(event), &own_tables);
            case.targets.retain(|(_, name)| origin.targets.iter().any(|target| target == name));
            let kind = match origin.symptom {
                Symptom::Lost if is_consumer => return loss::cause(&case),
                Symptom::Lost if publishes_in_requests(&fault_free) => {
                    in_api(&case, origin.service)
                }
                Symptom::Lost => match usual.last_mark_us(origin.service) {
                    Some(_) if case.has_topic_target() => in_relay(&case, origin, usual, actual),
                    _ => in_api(&case, origin.service),
                },
                // A snapshot without an event id leaves no steps.
                _ if case.steps.is_empty() && self.gets_copies(origin.service) => {
                    repetition::has_old_value(&case).then_some(CauseKind::OldEventApplied)
                }
                _ => None,
            };
            kind.map(|kind| case.cause(kind))
        });
        own_cause.or_else(|| {
            find_cause(origin.symptom, &trace, Some(&fault_free), &tables, &BTreeSet::new())
        })
    }

    /// Whether the wrong output is work for a message. One service can be an API and a consumer.
    fn follows_delivery(&self, origin: &Origin<'_>) -> bool {
        self.fault_free.history.records().iter().any(|record| {
            let Event::Delivered { process, .. } = &record.event else { return false };
            process.belongs_to(origin.service) && record.at_us <= origin.first_us
        })
    }
}

/// Whether each event is published before its own response, and so not by a relay in the API.
fn publishes_in_requests(trace: &Trace<'_>) -> bool {
    let publishes = Vec::from_iter(trace.all_steps().filter(|step| step.is(Publish)));
    let is_in_request = |step: &&Step| {
        request_in_flight(trace.history, &step.process, step.first_us) == Some(step.event.as_str())
    };
    !publishes.is_empty() && publishes.iter().all(is_in_request)
}

/// A relay names its rows by position, so the evidence is the order of its marks and publishes.
fn in_relay(
    case: &Case<'_>,
    origin: &Origin<'_>,
    usual: &Outputs<'_>,
    actual: &Outputs<'_>,
) -> Option<CauseKind> {
    // Nothing shows that a row was queued.
    if !case.steps.iter().any(Step::has_effect) {
        return None;
    }
    let publishes = usual.get(origin.service, origin.targets.first()?)?;
    let last_publish_us = publishes.times_us.iter().copied().max()?;
    if usual.last_mark_us(origin.service)? < last_publish_us {
        return Some(CauseKind::MarkedBeforeWork);
    }
    let publish = case.steps.iter().rfind(|step| step.operation == Publish)?;
    let is_marked = actual.last_mark_us(origin.service)? > publish.first_us;
    (publish.is_failure() && is_marked).then_some(CauseKind::UnconfirmedPublish)
}

/// A request lacks some or all of its effect.
fn in_api(case: &Case<'_>, service: &str) -> Option<CauseKind> {
    let attempts = sent_requests(case.trace.history);
    let request =
        attempts.filter(|one| one.event == case.event && one.process.belongs_to(service)).last()?;
    if case.targets.is_empty() || case.steps.iter().any(|step| case.changes_a_target(step)) {
        return None;
    }
    let has_committed = case.steps.iter().any(|step| step.uses_store() && step.has_effect());
    let is_sent = |step: &Step| step.is(Publish) || step.operation == Call && step.has_effect();
    let lacks_rows = case.has_target(TableKind::Database) || case.has_target(TableKind::Probe);
    match (has_committed, lacks_rows) {
        (true, true) => Some(CauseKind::SplitRequest),
        (true, false) => Some(CauseKind::DualWriteInApi),
        (false, true) if case.steps.iter().any(is_sent) => Some(CauseKind::DualWriteInApi),
        (false, _) => request.has_succeeded().then_some(CauseKind::ResponseBeforeWork),
    }
}
