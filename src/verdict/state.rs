//! Judges a service by its final state, which it compares with that of the fault-free runs.

use std::borrow::Cow;

use super::{Counts, EventAnomalies, SourcedCount, races};
use crate::checks::caveat::Caveat;
use crate::checks::service::Histories;
use crate::checks::service::batching::Burst;
use crate::checks::service::changes::StateChanges;
use crate::checks::service::failed_requests::{Outcome, RequestRun, lacks_recovery};
use crate::checks::service::order::{breaks_key_order, spans_topics};
use crate::checks::service::races::overlap::Undecided;
use crate::checks::service::sources::{uses_database, written_stores};
use crate::checks::service::{EventAttribution, StateSpec, expectations, recorded_tables};
use crate::checks::{AlwaysOn, Extent, Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::TableKind;
use crate::evidence::source::HistorySource;
use crate::names::setting_names::SettingNames;
use crate::names::{BrokerKind, EvidenceSource, Role};
use crate::plan::{Unit, UnitRole};
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::program::ServiceSpec;

/// Whether each `state` check among the findings has passed. An undecided one can be a difference.
pub(super) fn is_as_expected(findings: &[Finding]) -> bool {
    let mut comparisons = findings.iter().filter(|finding| finding.check == "state");
    comparisons.all(|finding| finding.result == FindingResult::Holds)
}

/// Completes the `state` finding of a unit that has one, and drops the findings that do not apply.
pub(super) fn compare(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
    setting_names: SettingNames,
    findings: &mut Vec<Finding>,
) -> Option<EventAttribution> {
    let spec = unit.state_check()?;
    // A service may rewrite the messages that it publishes, and reports no producer ACKs.
    let mut workers = unit.workers.values();
    let is_producer = workers.any(|spec| spec.program.is_some() && spec.role == Role::Producer);
    if is_producer
        || unit.takes_requests()
        || unit.removes_records()
        || unit.topology.dead_letter.is_some()
        || !spec.dead_letter_tables.is_empty()
        || unit.retry_topic_destination().is_some()
        || history.events().any(|event| matches!(event, Event::Redriven { .. }))
    {
        findings.retain(|finding| finding.check != AlwaysOn::Published.name());
    }
    if history.self_managed_destinations().next().is_some() {
        findings.retain(|finding| finding.check != "offsets");
    }
    if rests_at_bad_message(unit, history) {
        findings.retain(|finding| !reports_standstill(finding));
    }
    // A service that crashes on a bad message may be stopped before it has connected again. No
    // fault depends on the proxy there.
    let may_be_stopped = spec.rests_at_bad_message(history)
        && unit.faults.iter().all(|fault| fault.triggering_worker().is_none());
    // An idle API need not have any connection.
    if may_be_stopped || unit.is_pipeline() || unit.takes_requests() {
        findings.retain(|finding| {
            finding.check != AlwaysOn::LinksOnly.name()
                || finding.result != FindingResult::Indeterminate
        });
    }
    if unit.takes_requests() {
        findings.retain(|finding| !lacks_only_consumers(finding));
    }
    findings.extend(expectations::examine(spec, history));
    let Some((mut comparison, attribution)) = compare_state(unit, history, source, setting_names)
    else {
        return Some(EventAttribution::default());
    };
    if unit.chaos_avoids_database() && uses_database(history) {
        comparison.add_caveat(Caveat::UntargetedDatabase);
    }
    if unit.chaos().is_some() {
        for server in written_stores(history) {
            comparison.add_caveat(Caveat::UntargetedStore { probe: server.to_owned() });
        }
    }
    if !unit.faults.is_empty() && lacks_recovery(history) {
        comparison.add_caveat(Caveat::UnrecoveredApi);
    }
    for caveat in undeclared_topics(unit, history) {
        comparison.add_caveat(caveat);
    }
    *findings.iter_mut().find(|other| other.check == "state")? = comparison;
    Some(attribution)
}

/// An API can be tested without any service that reads its messages.
fn lacks_only_consumers(finding: &Finding) -> bool {
    (finding.check == "drained" || finding.check == AlwaysOn::HotLoop.name())
        && finding.extent == Extent::NoItems
}

/// `None` without the fault-free runs.
fn compare_state(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
    setting_names: SettingNames,
) -> Option<(Finding, EventAttribution)> {
    if let Some(outcome) = judge_failed_requests(unit, history, source, setting_names) {
        return Some((outcome.finding, outcome.attribution));
    }
    if let Some(verdict) = races::overlap_verdict(unit, history, source) {
        let finding = unit.state_check()?.examine_overlap(&verdict);
        let mut attribution = EventAttribution::default();
        attribution.assumed_questions.extend(learned_spec(unit, source)?.learned.conflicts);
        match verdict {
            Err(Undecided::Asks(questions)) => attribution.open_questions = questions,
            verdict => attribution.obstacle = verdict.err(),
        }
        return Some((finding, attribution));
    }
    let spec = races::witnessed_spec(unit, history, source)?;
    // The burst is compared with both serial runs, and reports where those disagree.
    let reference = |index: usize| match spec.references.get(index).filter(|_| !spec.is_serial) {
        Some(id) => source.load_whole(id)?.ok(),
        None => unit.role.is_fault_free().then_some(Cow::Borrowed(history)),
    };
    let [first, second] = [reference(0)?, reference(1)?];
    let references = [first.as_ref(), second.as_ref()];
    let is_ordered = is_order_binding(unit, history);
    let comparison = spec.compare(history, references, is_ordered, setting_names);
    // The groups of a volume can lose events too, and then differ from each other.
    let may_have_lost = unit.is_burst() || unit.is_scaled() && unit.role == UnitRole::Subject;
    if may_have_lost
        && spec.learned.testimony.lack.is_none()
        && comparison.1.open_questions.is_empty()
        && comparison.0.result == FindingResult::Indeterminate
    {
        return spec.vanished_events(Histories::new(history, references)).or(Some(comparison));
    }
    Some(comparison)
}

/// The rows in which a unit differs from its fault-free runs. `None` if a history is missing, and
/// for an overlap, which is compared after each step.
pub(crate) fn changes_of(unit: &Unit, source: HistorySource<'_>) -> Option<StateChanges> {
    if unit.is_overlap() {
        return None;
    }
    let history = source.load_whole(&unit.id)?.ok()?;
    let spec = races::witnessed_spec(unit, &history, source)?;
    let [first, second] = references(unit, &history, source)?;
    Some(spec.changes(&history, [&first, &second], is_order_binding(unit, &history)))
}

/// The unit's `state` check, with what its fault-free runs show about batching and random values.
/// `None` without those runs.
pub(crate) fn learned_spec(unit: &Unit, source: HistorySource<'_>) -> Option<StateSpec> {
    let spec = unit.state_check()?;
    let Some(burst_id) = spec.burst.as_ref().or(unit.is_burst().then_some(&unit.id)) else {
        return Some(spec.clone());
    };
    let [first, second] = spec.references_of_burst() else { return None };
    let [burst, first, second] = [burst_id, first, second].map(|id| source.load_whole(id)?.ok());
    let (burst, first, second) = (burst?, first?, second?);
    let mut spec = spec.clone();
    for id in spec.further_serial_ids() {
        if let Some(Ok(further)) = source.load_whole(&id) {
            spec.learn_random_columns(&further, [&first, &second]);
        }
    }
    let is_ordered = keeps_key_order(unit, &first);
    let learned = spec.learn_from(&Burst::of(&burst, [&first, &second], is_ordered));
    Some(learned.learn_conflicts(Histories::new(&burst, [&first, &second])))
}

/// `None` unless a request of the unit got no 2xx response.
fn judge_failed_requests<'a>(
    unit: &Unit,
    history: &History,
    source: HistorySource<'a>,
    names: SettingNames,
) -> Option<Outcome<'a>> {
    let spec = &unit.takes_requests().then(|| learned_spec(unit, source))??;
    RequestRun { spec, history, source, is_ordered: is_order_binding(unit, history), names }.judge()
}

/// The requests that further fault-free runs must leave out, before the unit can be judged.
pub(crate) fn needs_runs_without(
    unit: &Unit,
    source: HistorySource<'_>,
) -> Option<std::collections::BTreeSet<u32>> {
    if !unit.takes_requests() {
        return None;
    }
    let history = source.load_whole(&unit.id)?.ok()?;
    judge_failed_requests(unit, &history, source, SettingNames::KEYS)?.needs_runs_without
}

/// The two fault-free runs on which the `state` finding of a subject or control rests.
pub(crate) fn references<'a>(
    unit: &Unit,
    history: &History,
    source: HistorySource<'a>,
) -> Option<[Cow<'a, History>; 2]> {
    if let Some(outcome) = judge_failed_requests(unit, history, source, SettingNames::KEYS) {
        return Some(outcome.references);
    }
    let [first, second] = unit.state_check()?.references.as_slice() else { return None };
    Some([source.load_whole(first)?.ok()?, source.load_whole(second)?.ok()?])
}

/// Says what became of each written topic that is no declared output, DLQ or input.
fn undeclared_topics(unit: &Unit, history: &History) -> Vec<Caveat> {
    let is_declared = |topic: &String| {
        topic == "{topic}"
            || topic == "{dlq}" && unit.topology.dead_letter.is_some()
            || unit.services().flat_map(ServiceSpec::topic_names).any(|name| name == topic)
    };
    let is_observed_dlq = |topic: &String| {
        let mut dlqs = recorded_tables(history).filter(|table| table.kind == TableKind::Dlq);
        dlqs.any(|table| table.aliases == std::slice::from_ref(topic))
    };
    // What a service does with a bad message is not judged.
    let is_judged = unit.role == UnitRole::Subject && !unit.has_bad_message();
    let written = history.used_names().filter(|_| is_judged).flat_map(|used| &used.written);
    let caveats = written.map(|write| &write.topic).filter_map(|topic| {
        if is_observed_dlq(topic) && !unit.further_dlqs().contains(&topic) {
            Some(Caveat::AssumedDlq { topic: topic.clone() })
        } else {
            (!is_declared(topic)).then(|| Caveat::UncomparedTopic { topic: topic.clone() })
        }
    });
    let mut caveats: Vec<Caveat> = caveats.collect();
    // Saved reports list them in this order.
    caveats.sort_by_cached_key(Caveat::to_string);
    caveats.dedup();
    caveats
}

/// Whether the service has stopped at a bad message. That is a risk, and not unfinished work.
pub(super) fn rests_at_bad_message(unit: &Unit, history: &History) -> bool {
    unit.state_check().is_some_and(|spec| spec.rests_at_bad_message(history))
}

fn reports_standstill(finding: &Finding) -> bool {
    let check = finding.check.as_str();
    match finding.result {
        FindingResult::Holds => false,
        FindingResult::Violated => check == "drained" || check == AlwaysOn::HotLoop.name(),
        // A service that stops at its first fetch has no deliveries to count.
        FindingResult::Indeterminate if check == AlwaysOn::HotLoop.name() => {
            finding.extent == Extent::NoItems
        }
        FindingResult::Indeterminate => check == AlwaysOn::Settled.name(),
    }
}

/// Whether the broker's freedom to reorder cannot excuse a difference: it has none, or the service
/// itself let an event overtake an earlier one of the same key.
pub(crate) fn is_order_binding(unit: &Unit, history: &History) -> bool {
    // Under chaos, a late publish or a failover can also reorder a key.
    guarantees_order(unit) && !spans_topics(history) && !unit.joins_topics()
        || keeps_key_order(unit, history) && unit.chaos().is_none() && breaks_key_order(history)
}

/// Whether the broker delivers the events of each key in order.
pub(crate) fn keeps_key_order(unit: &Unit, history: &History) -> bool {
    match unit.broker {
        BrokerKind::Kafka => {
            let mut destinations = unit.topology.destinations.values();
            destinations.all(|destination| destination.subscription != SubscriptionType::ShareGroup)
        }
        BrokerKind::Pulsar => {
            history.events().any(|event| matches!(event, Event::OrderedSubscription { .. }))
        }
    }
}

/// Whether the broker delivers all events of the unit in the order of their publishes.
pub(crate) fn guarantees_order(unit: &Unit) -> bool {
    // Pulsar can give a new active consumer later messages while the previous one still works.
    let may_fail_over =
        unit.chaos().is_some() && unit.services().any(|service| !service.single_instance);
    let mut destinations = unit.topology.destinations.values();
    let is_shared = destinations.any(|destination| match destination.subscription {
        SubscriptionType::Exclusive => false,
        SubscriptionType::Failover if !may_fail_over => false,
        SubscriptionType::ShareGroup => true,
        SubscriptionType::Failover | SubscriptionType::Shared | SubscriptionType::KeyShared => {
            unit.broker.semantics().has_per_message_acks
        }
    });
    !is_shared && unit.topology.partitions == 1
}

/// An event may write any number of rows, so only the comparison shows losses and duplicates.
pub(super) fn replace_counts(
    attribution: &EventAttribution,
    anomalies: &mut EventAnomalies,
    counts: &mut Counts,
) {
    anomalies.lost = attribution.lost.clone();
    anomalies.duplicated = attribution.duplicated.clone();
    let from_database = |events: usize| {
        let count = SourcedCount { value: events as u64, grade: EvidenceSource::Database };
        attribution.is_complete.then_some(count)
    };
    counts.lost = from_database(attribution.lost.len());
    counts.duplicates = from_database(attribution.duplicated.len());
    counts.unresolved = None;
}

pub(super) fn forced_rebalance_note(history: &History) -> &'static str {
    let mut before_settling =
        history.events().take_while(|event| !matches!(event, Event::Settle { .. }));
    if before_settling.any(|event| matches!(event, Event::Evicted { .. })) {
        "; the runner forced the rebalance instead of waiting for a timeout"
    } else {
        ""
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn undecided(check: &str, extent: Extent) -> Finding {
        Finding {
            check: check.to_owned(),
            result: FindingResult::Indeterminate,
            examined: 0,
            expected: String::new(),
            observed: String::new(),
            events: BTreeSet::new(),
            grade: EvidenceSource::Wire,
            extent,
            caveats: Vec::new(),
        }
    }

    #[test]
    fn a_standstill_explains_a_lack_of_deliveries_but_no_other_lack_of_evidence() {
        assert!(reports_standstill(&undecided("hot_loop", Extent::NoItems)));
        assert!(!reports_standstill(&undecided("hot_loop", Extent::EndedEarly)));
        assert!(!reports_standstill(&undecided("published", Extent::NoItems)));
    }
}
