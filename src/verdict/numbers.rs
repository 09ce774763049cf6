//! Numbers of a cell: the three marks, the counts with their grades, the ages.
//! The subject's history and its findings come in; numbers come out, absent where nothing observed
//! them.
//! It must never fill in a zero for something that was not read.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Ages, Counts, Graded, Marks};
pub(super) use crate::checks::disposition::Accounts;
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

/// Lost, doubled, reordered: the events that were.
fn marks(history: &History, accounts: Option<&Accounts>) -> Marks {
    let accounts = accounts.into_iter().flatten();
    let lost = accounts.filter(|(_, account)| matches!(account.fate, Fate::Lost(_)));
    let changes = history.cached(changes);
    let doubled = changes.iter().filter(|(_, changes)| changes.made > 1);
    Marks {
        lost: lost.map(|((event, _), _)| event.clone()).collect(),
        doubled: doubled.map(|((event, _), _)| event.clone()).collect(),
        reordered: reordered(history),
    }
}

/// Events whose first effect came after that of a later event of the same key and destination.
fn reordered(history: &History) -> BTreeSet<String> {
    let planned: FxHashMap<_, _> = history
        .planned()
        .enumerate()
        .map(|(at, planned)| (planned.event.as_str(), (planned.key.as_str(), at)))
        .collect();
    let programs = program_processes(history);
    let mut rows: Vec<_> = history.audit(ReadWhy::Final).collect();
    rows.retain(|row| row.operation == "INSERT" || programs.contains(&row.application));
    rows.sort_by_key(|row| row.audit_seq);
    let mut latest: FxHashMap<(&str, &str), usize> = FxHashMap::default();
    let mut seen = FxHashSet::default();
    let mut late = BTreeSet::new();
    for row in rows {
        let Some((key, at)) = planned.get(row.event.as_str()) else { continue };
        if !seen.insert((row.event.as_str(), row.destination.as_str())) {
            continue;
        }
        let latest = latest.entry((key, &row.destination)).or_insert(*at);
        if at < latest {
            late.insert(row.event.clone());
        }
        *latest = (*latest).max(*at);
    }
    late
}

/// The marks and raw counts of a history, or of some of its slices.
#[derive(Default)]
pub(super) struct Sums {
    pub marks: Marks,
    pub metrics: Metrics,
    pub successes: Vec<Success>,
    /// Publish calls that ended without a response from the broker.
    pub unanswered_publishes: u64,
    confirmed: u64,
    found: u64,
    refused: BTreeSet<String>,
    unknown: BTreeSet<String>,
    duplicates: u64,
    conflicts: u64,
    dead_lettered: u64,
    backlog: u64,
    lost: u64,
}

impl Sums {
    pub(super) fn of(history: &History, scope: &Scope) -> Self {
        let accounts = shared_accounts(history, scope).ok();
        let conflicts = history.events().filter(|own| matches!(own, Event::QuarantineRow { .. }));
        let letters = entries(history, TopicRole::DeadLetter).filter_map(|own| own.event.as_ref());
        let publishes = history.results(Operation::Publish);
        let unanswered = publishes.filter(|result| result.outcome == CallOutcome::Unknown);
        let mut sums = Self {
            unanswered_publishes: unanswered.count() as u64,
            marks: marks(history, accounts.as_deref()),
            metrics: Metrics::of(history, scope),
            successes: successes(history),
            duplicates: history.cached(changes).values().map(|c| c.made.saturating_sub(1)).sum(),
            conflicts: conflicts.count() as u64,
            dead_lettered: letters.collect::<BTreeSet<_>>().len() as u64,
            ..Self::default()
        };
        for (event, publication) in history.cached(publications).iter() {
            match publication {
                Publication::Confirmed => sums.confirmed += 1,
                Publication::Found => sums.found += 1,
                Publication::Refused => sums.refused.extend([event.clone()]),
                Publication::Unknown => sums.unknown.extend([event.clone()]),
            }
        }
        for account in accounts.iter().flat_map(|all| all.values()) {
            sums.backlog += u64::from(account.dispositions.contains(&Disposition::Backlog));
            sums.lost += u64::from(matches!(account.fate, Fate::Lost(_)));
        }
        sums
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.marks.lost.extend(other.marks.lost);
        self.marks.doubled.extend(other.marks.doubled);
        self.marks.reordered.extend(other.marks.reordered);
        self.metrics.merge(other.metrics);
        self.successes.extend(other.successes);
        self.refused.extend(other.refused);
        self.unknown.extend(other.unknown);
        self.unanswered_publishes += other.unanswered_publishes;
        self.confirmed += other.confirmed;
        self.found += other.found;
        self.duplicates += other.duplicates;
        self.conflicts += other.conflicts;
        self.dead_lettered += other.dead_lettered;
        self.backlog += other.backlog;
        self.lost += other.lost;
    }

    /// The number of events that are known to be published, and the number planned.
    pub(super) fn published_of_planned(&self) -> (u64, u64) {
        let published = self.confirmed + self.found;
        (published, published + (self.refused.len() + self.unknown.len()) as u64)
    }

    /// Names the events that are not known to be in the topic, so that none drops out unnoticed.
    pub(super) fn unpublished(&self) -> String {
        let kinds = [
            (&self.refused, "publish refused"),
            (&self.unknown, "left out of the checks because no publish was confirmed or found"),
        ];
        let kinds = kinds.into_iter().filter(|(events, _)| !events.is_empty());
        let notes: Vec<_> = kinds.map(|(ids, what)| format!("; {what}: {}", named(ids))).collect();
        notes.concat()
    }
}

/// Counts with what supports each of them.
pub(super) fn counts(history: &History, sums: &Sums, findings: &[Finding]) -> Counts {
    if history.planned_count() == 0 {
        return Counts::default();
    }
    let (mut counts, metrics) = (published(sums, findings), &sums.metrics);
    counts.deliveries = deliveries(history, metrics.deliveries);
    if final_reads_done(history) {
        counts.effects = graded(metrics.effects, Grade::Ledger);
        counts.duplicates = graded(sums.duplicates, Grade::Ledger);
        counts.conflicts = graded(sums.conflicts, Grade::Ledger);
    }
    counts.dead_letters_ever = dead_letters_ever(history, sums.dead_lettered);
    if metrics.unread.is_none() {
        let has_offsets = history.self_managed().next().is_none();
        counts.backlog = graded(sums.backlog, Grade::Broker).filter(|_| has_offsets);
        counts.lost = graded(sums.lost, Grade::Ledger);
        counts.unresolved = graded(metrics.unresolved.len() as u64, Grade::Ledger);
        if counts.dead_letters_ever.is_some() {
            counts.dead_letters_unresolved = graded(metrics.waiting.len() as u64, Grade::Broker);
        }
    }
    counts
}

fn graded(value: u64, grade: Grade) -> Option<Graded> {
    Some(Graded { value, grade })
}

fn published(sums: &Sums, findings: &[Finding]) -> Counts {
    // Confirmations are claims until the read-back has found every one of them.
    let read_back = findings.iter().any(|finding| {
        finding.check == AlwaysOn::Published.name() && finding.result == FindingResult::Holds
    });
    let grade = if read_back { Grade::Broker } else { Grade::Claimed };
    Counts {
        published: graded(sums.confirmed + sums.found, grade),
        confirmed: graded(sums.confirmed, grade),
        unknown: graded(sums.unknown.len() as u64, Grade::Claimed),
        ..Counts::default()
    }
}

fn deliveries(history: &History, value: u64) -> Option<Graded> {
    let sent = history.counts(TopicRole::Source, ReadWhy::Final).and_then(|c| c.messages_out);
    let supported = value > 0 && sent == Some(value);
    graded(value, if supported { Grade::Broker } else { Grade::Claimed })
}

/// By id where letters were read; by the broker's own counter where none is left to be read.
fn dead_letters_ever(history: &History, distinct: u64) -> Option<Graded> {
    let counted = history.events().filter_map(|event| match event {
        Event::TopicCounts(counts) if counts.topic == TopicRole::DeadLetter => counts.messages_in,
        _ => None,
    });
    let read = history.log(TopicRole::DeadLetter, ReadWhy::Final).is_some();
    match (distinct, counted.max()) {
        (0, Some(counted)) => graded(counted, Grade::Broker),
        (0, None) if !read => None,
        (distinct, _) => graded(distinct, Grade::Broker),
    }
}

/// Longest ages by the runner's clock.
pub(super) fn ages(longest: Longest, outages: Unavailable) -> Ages {
    let Longest { retry_ms, dlq_ms, ack_latency_ms } = longest;
    let Unavailable { unconfirmed_ms, undelivered_ms, recovery_ms } = outages;
    Ages { retry_ms, dlq_ms, ack_latency_ms, unconfirmed_ms, undelivered_ms, recovery_ms }
}
