//! Computes a cell's metrics: its lost, duplicated and reordered events, its counts and its
//! durations. A metric that was not observed is absent, never zero.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Ages, Counts, Graded, Marks};
use crate::checks::disposition::{Disposition, Fate, shared_accounts};
use crate::checks::numbers::{Longest, Metrics};
use crate::checks::observed::{
    Publication, changes, entries, final_reads_done, program_processes, publications,
};
use crate::checks::unavailable::{Success, Unavailable, successes};
use crate::checks::{AlwaysOn, Finding, FindingResult, Scope, named};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::{CallOutcome, Grade, Operation, TopicRole};

/// The anomalies and raw counts of a history, or of some of its slices.
#[derive(Default)]
pub(super) struct Sums {
    pub marks: Marks,
    pub metrics: Metrics,
    pub successes: Vec<Success>,
    /// Publish calls that ended without a response from the broker.
    pub unanswered_publishes: u64,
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

impl Sums {
    pub(super) fn from_slice(history: &History, scope: &Scope) -> Self {
        let conflicts =
            history.events().filter(|event| matches!(event, Event::QuarantineRow { .. }));
        let dead_lettered: BTreeSet<&String> = entries(history, TopicRole::DeadLetter)
            .filter_map(|entry| entry.event.as_ref())
            .collect();
        let publishes = history.results(Operation::Publish);
        let unanswered = publishes.filter(|result| result.outcome == CallOutcome::Unknown);
        let mut counters = Self {
            unanswered_publishes: unanswered.count() as u64,
            metrics: Metrics::of(history, scope),
            successes: successes(history),
            conflicts: conflicts.count() as u64,
            dead_lettered: dead_lettered.len() as u64,
            ..Self::default()
        };
        counters.marks.reordered = reordered_events(history);
        for ((event, _), effects) in history.cached(changes).iter() {
            if effects.made > 1 {
                counters.duplicates += effects.made - 1;
                counters.marks.doubled.insert(event.clone());
            }
        }
        for (event, publication) in history.cached(publications).iter() {
            match publication {
                Publication::Confirmed => counters.confirmed += 1,
                Publication::Found => counters.found_unconfirmed += 1,
                Publication::Refused => counters.refused.extend([event.clone()]),
                Publication::Unknown => counters.unknown.extend([event.clone()]),
            }
        }
        for ((event, _), account) in shared_accounts(history, scope).unwrap_or_default().iter() {
            counters.backlog += u64::from(account.dispositions.contains(&Disposition::Backlog));
            if matches!(account.fate, Fate::Lost(_)) {
                counters.lost += 1;
                counters.marks.lost.insert(event.clone());
            }
        }
        counters
    }

    pub(super) fn merge(&mut self, slice: Self) {
        self.marks.lost.extend(slice.marks.lost);
        self.marks.doubled.extend(slice.marks.doubled);
        self.marks.reordered.extend(slice.marks.reordered);
        self.metrics.merge(slice.metrics);
        self.successes.extend(slice.successes);
        self.refused.extend(slice.refused);
        self.unknown.extend(slice.unknown);
        self.unanswered_publishes += slice.unanswered_publishes;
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
                note.push_str(&format!("; {reason}: {}", named(events)));
            }
        }
        note
    }
}

/// Events whose first effect came after that of a later event of the same key and destination.
fn reordered_events(history: &History) -> BTreeSet<String> {
    let keys_and_indexes: FxHashMap<_, _> = history
        .planned()
        .enumerate()
        .map(|(index, planned)| (planned.event.as_str(), (planned.key.as_str(), index)))
        .collect();
    let services = program_processes(history);
    let mut effects: Vec<_> = history.audit(ReadWhy::Final).collect();
    effects.retain(|row| row.operation == "INSERT" || services.contains(&row.application));
    effects.sort_by_key(|row| row.audit_seq);
    let mut highest_indexes: FxHashMap<(&str, &str), usize> = FxHashMap::default();
    let mut seen = FxHashSet::default();
    let mut reordered = BTreeSet::new();
    for row in effects {
        let Some((key, index)) = keys_and_indexes.get(row.event.as_str()).copied() else {
            continue;
        };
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
pub(super) fn reported_counts(history: &History, counters: &Sums, findings: &[Finding]) -> Counts {
    if history.planned_count() == 0 {
        return Counts::default();
    }
    let metrics = &counters.metrics;
    // Producer acknowledgments are self-reported until the final read has found each message.
    let is_read_back = findings.iter().any(|finding| {
        finding.check == AlwaysOn::Published.name() && finding.result == FindingResult::Holds
    });
    let publish_source = if is_read_back { Grade::Broker } else { Grade::Claimed };
    let mut counts = Counts {
        published: sourced(counters.published(), publish_source),
        confirmed: sourced(counters.confirmed, publish_source),
        unknown: sourced(counters.unknown.len() as u64, Grade::Claimed),
        deliveries: delivery_count(history, metrics.deliveries),
        dead_letters_ever: dead_letter_count(history, counters.dead_lettered),
        ..Counts::default()
    };
    if final_reads_done(history) {
        counts.effects = sourced(metrics.effects, Grade::Ledger);
        counts.duplicates = sourced(counters.duplicates, Grade::Ledger);
        counts.conflicts = sourced(counters.conflicts, Grade::Ledger);
    }
    if metrics.unread.is_none() {
        let has_offsets = history.self_managed().next().is_none();
        counts.backlog = sourced(counters.backlog, Grade::Broker).filter(|_| has_offsets);
        counts.lost = sourced(counters.lost, Grade::Ledger);
        counts.unresolved = sourced(metrics.unresolved.len() as u64, Grade::Ledger);
        if counts.dead_letters_ever.is_some() {
            counts.dead_letters_unresolved = sourced(metrics.waiting.len() as u64, Grade::Broker);
        }
    }
    counts
}

fn sourced(value: u64, source: Grade) -> Option<Graded> {
    Some(Graded { value, grade: source })
}

/// Deliveries are self-reported, unless the broker's counter agrees.
fn delivery_count(history: &History, reported: u64) -> Option<Graded> {
    let topic_counts = history.counts(TopicRole::Source, ReadWhy::Final);
    let dispatched = topic_counts.and_then(|counts| counts.messages_out);
    let broker_agrees = reported > 0 && dispatched == Some(reported);
    sourced(reported, if broker_agrees { Grade::Broker } else { Grade::Claimed })
}

/// The distinct events among the dead letters that were read or, if none was left to read, the
/// broker's counter.
fn dead_letter_count(history: &History, distinct_events: u64) -> Option<Graded> {
    let broker_counts = history.events().filter_map(|event| match event {
        Event::TopicCounts(counts) if counts.topic == TopicRole::DeadLetter => counts.messages_in,
        _ => None,
    });
    let was_read = history.log(TopicRole::DeadLetter, ReadWhy::Final).is_some();
    match (distinct_events, broker_counts.max()) {
        (0, Some(broker_count)) => sourced(broker_count, Grade::Broker),
        (0, None) if !was_read => None,
        _ => sourced(distinct_events, Grade::Broker),
    }
}

pub(super) fn reported_durations(longest: Longest, outages: Unavailable) -> Ages {
    let Longest { retry_ms, dlq_ms, ack_latency_ms } = longest;
    let Unavailable { unconfirmed_ms, undelivered_ms, recovery_ms } = outages;
    Ages { retry_ms, dlq_ms, ack_latency_ms, unconfirmed_ms, undelivered_ms, recovery_ms }
}
