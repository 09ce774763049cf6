//! Computes a cell's metrics: its lost, duplicated and reordered events, its counts and its
//! durations. A metric that was not observed is absent, never zero.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::pending_publishes::PendingPublishes;
use super::{Counts, Durations, EventAnomalies, SourcedCount};
use crate::checks::events::deliveries::count_deliveries;
use crate::checks::events::disposition::{Disposition, EventFate, cached_accounts};
use crate::checks::events::numbers::{LongestDurations, Metrics};
use crate::checks::events::outages::{ClientSuccess, OutageMetrics, client_successes};
use crate::checks::queries::{
    PublishStatus, audited_changes, committed_entries, final_reads_done, publish_status_by_event,
    service_processes, workload_order,
};
use crate::checks::service::failed_requests::sent_requests;
use crate::checks::{AlwaysOn, Finding, FindingResult, Scope, format_ids};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadKind};
use crate::names::{CallOutcome, EvidenceSource, Operation, TopicRole};

/// The anomalies and raw counts of a history, or of some of its slices.
#[derive(Default)]
pub(super) struct EventCounters {
    pub anomalies: EventAnomalies,
    /// The duplicated events that had a delivery for each of their effects.
    pub duplicated_by_redelivery: BTreeSet<String>,
    pub metrics: Metrics,
    pub successes: Vec<ClientSuccess>,
    /// Publish calls that ended without a response from the broker.
    pub unanswered_publishes: u64,
    pub pending_publishes: PendingPublishes,
    confirmed: u64,
    /// Events without a producer acknowledgment that the broker or the database shows.
    found_unconfirmed: u64,
    refused: BTreeSet<String>,
    unknown: BTreeSet<String>,
    duplicates: u64,
    conflicts: u64,
    dead_lettered: u64,
    backlog: u64,
    lost: u64,
}

/// An HTTP request takes the place of a publish. A failed one is checked too, so none is unknown.
fn request_status_by_event(history: &History) -> FxHashMap<&str, PublishStatus> {
    let mut statuses = FxHashMap::default();
    for request in sent_requests(history) {
        let status = statuses.entry(request.event.as_str()).or_insert(PublishStatus::Refused);
        if request.has_succeeded() {
            *status = PublishStatus::Confirmed;
        }
    }
    statuses
}

impl EventCounters {
    pub(super) fn from_slice(history: &History, scope: &Scope) -> Self {
        let conflicts =
            history.events().filter(|event| matches!(event, Event::QuarantineRow { .. }));
        let dead_lettered: BTreeSet<&String> = committed_entries(history, TopicRole::DeadLetter)
            .filter_map(|entry| entry.event.as_ref())
            .collect();
        let publishes = history.call_results(Operation::Publish);
        let unanswered = publishes.filter(|result| result.outcome == CallOutcome::Unknown);
        let mut counters = Self {
            unanswered_publishes: unanswered.count() as u64,
            pending_publishes: PendingPublishes::from_slice(history),
            metrics: Metrics::of(history, scope),
            successes: client_successes(history),
            conflicts: conflicts.count() as u64,
            dead_lettered: dead_lettered.len() as u64,
            ..Self::default()
        };
        counters.anomalies.reordered = reordered_events(history);
        for ((event, _), effects) in history.cached(audited_changes).iter() {
            if effects.made > 1 {
                counters.duplicates += effects.made - 1;
                counters.anomalies.duplicated.insert(event.clone());
                let deliveries = history.cached(count_deliveries).get(event).copied().unwrap_or(0);
                let other_groups = scope.destinations.len().saturating_sub(1) as u64;
                if deliveries >= effects.made + other_groups {
                    counters.duplicated_by_redelivery.insert(event.clone());
                }
            }
        }
        let request_statuses = request_status_by_event(history);
        for (event, publication) in history.cached(publish_status_by_event).iter() {
            match request_statuses.get(event.as_str()).unwrap_or(publication) {
                PublishStatus::Confirmed => counters.confirmed += 1,
                PublishStatus::Found => counters.found_unconfirmed += 1,
                PublishStatus::Refused => counters.refused.extend([event.clone()]),
                PublishStatus::Unknown => counters.unknown.extend([event.clone()]),
            }
        }
        for ((event, _), account) in cached_accounts(history, scope).unwrap_or_default().iter() {
            counters.backlog += u64::from(account.dispositions.contains(&Disposition::Backlog));
            if matches!(account.fate, EventFate::Lost(_)) {
                counters.lost += 1;
                counters.anomalies.lost.insert(event.clone());
            }
        }
        counters
    }

    pub(super) fn merge(&mut self, slice: Self) {
        self.anomalies.lost.extend(slice.anomalies.lost);
        self.anomalies.duplicated.extend(slice.anomalies.duplicated);
        self.duplicated_by_redelivery.extend(slice.duplicated_by_redelivery);
        self.anomalies.reordered.extend(slice.anomalies.reordered);
        self.metrics.merge(slice.metrics);
        self.successes.extend(slice.successes);
        self.refused.extend(slice.refused);
        self.unknown.extend(slice.unknown);
        self.unanswered_publishes += slice.unanswered_publishes;
        self.pending_publishes.merge(&slice.pending_publishes);
        self.confirmed += slice.confirmed;
        self.found_unconfirmed += slice.found_unconfirmed;
        self.duplicates += slice.duplicates;
        self.conflicts += slice.conflicts;
        self.dead_lettered += slice.dead_lettered;
        self.backlog += slice.backlog;
        self.lost += slice.lost;
    }

    /// The number of events that are known to be published.
    pub(super) fn published(&self) -> u64 {
        self.confirmed + self.found_unconfirmed
    }

    pub(super) fn planned(&self) -> u64 {
        self.published() + (self.refused.len() + self.unknown.len()) as u64
    }

    /// Names the events that are not known to be in the topic, so that none drops out unnoticed.
    pub(super) fn unpublished_note(&self) -> String {
        let mut note = String::new();
        for (events, reason) in [
            (&self.refused, "publish refused"),
            (&self.unknown, "left out of the checks because no publish was confirmed or found"),
        ] {
            if !events.is_empty() {
                note.push_str(&format!("; {reason}: {}", format_ids(events)));
            }
        }
        note
    }
}

/// Events whose first effect came after that of a later event of the same key and destination.
fn reordered_events(history: &History) -> BTreeSet<String> {
    let workload = workload_order(history);
    let services = service_processes(history);
    let mut effects: Vec<_> = history.audit_rows(ReadKind::Final).collect();
    effects.retain(|row| row.operation == "INSERT" || services.contains(&row.application));
    effects.sort_by_key(|row| row.audit_seq);
    let mut highest_indexes: FxHashMap<(&str, &str), usize> = FxHashMap::default();
    let mut seen = FxHashSet::default();
    let mut reordered = BTreeSet::new();
    for row in effects {
        let Some(&(index, key)) = workload.get(row.event.as_str()) else { continue };
        if !seen.insert((row.event.as_str(), row.destination.as_str())) {
            continue;
        }
        let highest_index = highest_indexes.entry((key, &row.destination)).or_insert(index);
        if index < *highest_index {
            reordered.insert(row.event.clone());
        } else {
            *highest_index = index;
        }
    }
    reordered
}

/// The counts for the report, each with its evidence source.
pub(super) fn reported_counts(
    history: &History,
    counters: &EventCounters,
    findings: &[Finding],
) -> Counts {
    if history.planned_count() == 0 {
        return Counts::default();
    }
    let metrics = &counters.metrics;
    // Producer acknowledgments are self-reported until the final read has found each message.
    let is_read_back = findings.iter().any(|finding| {
        finding.check == AlwaysOn::Published.name() && finding.result == FindingResult::Holds
    });
    let publish_source =
        if is_read_back { EvidenceSource::Broker } else { EvidenceSource::Claimed };
    let mut counts = Counts {
        published: sourced(counters.published(), publish_source),
        confirmed: sourced(counters.confirmed, publish_source),
        unknown: sourced(counters.unknown.len() as u64, EvidenceSource::Claimed),
        deliveries: delivery_count(history, metrics.deliveries),
        dead_letters_ever: dead_letter_count(history, counters.dead_lettered),
        ..Counts::default()
    };
    if final_reads_done(history) {
        counts.effects = sourced(metrics.effects, EvidenceSource::Database);
        counts.duplicates = sourced(counters.duplicates, EvidenceSource::Database);
        counts.conflicts = sourced(counters.conflicts, EvidenceSource::Database);
    }
    if metrics.read_error.is_none() {
        let has_offsets = history.self_managed_destinations().next().is_none();
        counts.backlog = sourced(counters.backlog, EvidenceSource::Broker).filter(|_| has_offsets);
        counts.lost = sourced(counters.lost, EvidenceSource::Database);
        counts.unresolved = sourced(metrics.unresolved.len() as u64, EvidenceSource::Database);
        if counts.dead_letters_ever.is_some() {
            counts.dead_letters_unresolved =
                sourced(metrics.unresolved_dead_letters.len() as u64, EvidenceSource::Broker);
        }
    }
    counts
}

pub(super) fn sourced(value: u64, source: EvidenceSource) -> Option<SourcedCount> {
    Some(SourcedCount { value, grade: source })
}

/// Deliveries are self-reported, unless the broker's counter agrees.
fn delivery_count(history: &History, reported: u64) -> Option<SourcedCount> {
    let topic_counts = history.topic_counts(TopicRole::Source, ReadKind::Final);
    let dispatched = topic_counts.and_then(|counts| counts.messages_out);
    let broker_agrees = reported > 0 && dispatched == Some(reported);
    sourced(reported, if broker_agrees { EvidenceSource::Broker } else { EvidenceSource::Claimed })
}

/// The distinct events among the dead letters that were read or, if none was left to read, the
/// broker's counter.
fn dead_letter_count(history: &History, distinct_events: u64) -> Option<SourcedCount> {
    let broker_counts = history.events().filter_map(|event| match event {
        Event::TopicCounts(counts) if counts.topic == TopicRole::DeadLetter => counts.messages_in,
        _ => None,
    });
    let was_read = history.log_entries(TopicRole::DeadLetter, ReadKind::Final).is_some();
    match (distinct_events, broker_counts.max()) {
        (0, Some(broker_count)) => sourced(broker_count, EvidenceSource::Broker),
        (0, None) if !was_read => None,
        _ => sourced(distinct_events, EvidenceSource::Broker),
    }
}

pub(super) fn reported_durations(longest: LongestDurations, outages: OutageMetrics) -> Durations {
    let LongestDurations { retry_ms, dlq_ms, ack_latency_ms } = longest;
    let OutageMetrics { unconfirmed_ms, undelivered_ms, recovery_ms } = outages;
    Durations { retry_ms, dlq_ms, ack_latency_ms, unconfirmed_ms, undelivered_ms, recovery_ms }
}
