//! Numbers of a cell: the three marks, the counts with their grades, the ages.
//! The subject's history and its findings come in; numbers come out, absent where nothing observed
//! them.
//! It must never fill in a zero for something that was not read.

use std::collections::{BTreeMap, BTreeSet};

use super::{Ages, Counts, Graded, Marks};
pub(super) use crate::checks::disposition::Accounts;
use crate::checks::disposition::{Disposition, Fate};
use crate::checks::numbers::{self, Longest, longest};
use crate::checks::observed::{Publication, changes, entries, final_reads_done, publications};
use crate::checks::unavailable::{Unavailable, unavailable};
use crate::checks::{AlwaysOn, Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::{Grade, TopicRole};

/// Lost, doubled, reordered: the events that were.
pub(super) fn marks(history: &History, accounts: Option<&Accounts>) -> Marks {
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
    let planned: BTreeMap<_, _> = history
        .planned()
        .enumerate()
        .map(|(at, planned)| (planned.event.as_str(), (planned.key.as_str(), at)))
        .collect();
    let mut rows: Vec<_> =
        history.audit(ReadWhy::Final).filter(|row| row.operation == "INSERT").collect();
    rows.sort_by_key(|row| row.audit_seq);
    let mut latest: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    let mut seen = BTreeSet::new();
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

/// Counts with what supports each of them.
pub(super) fn counts(
    history: &History,
    accounts: Option<&Accounts>,
    findings: &[Finding],
) -> Counts {
    if history.planned().next().is_none() {
        return Counts::default();
    }
    let mut counts = published(history, findings);
    counts.deliveries = deliveries(history);
    if final_reads_done(history) {
        let made: Vec<u64> = history.cached(changes).values().map(|changes| changes.made).collect();
        let beyond = made.iter().map(|made| made.saturating_sub(1)).sum();
        let set_apart =
            history.events().filter(|event| matches!(event, Event::QuarantineRow { .. })).count();
        counts.effects = graded(made.iter().sum(), Grade::Ledger);
        counts.duplicates = graded(beyond, Grade::Ledger);
        counts.conflicts = graded(set_apart as u64, Grade::Ledger);
    }
    counts.dead_letters_ever = dead_letters_ever(history);
    if let Some(accounts) = accounts {
        by_accounts(accounts, &mut counts);
    }
    counts
}

fn graded(value: u64, grade: Grade) -> Option<Graded> {
    Some(Graded { value, grade })
}

fn published(history: &History, findings: &[Finding]) -> Counts {
    let publications = history.cached(publications);
    let count = |wanted: Publication| {
        publications.values().filter(|publication| **publication == wanted).count() as u64
    };
    // Confirmations are claims until the read-back has found every one of them.
    let read_back = findings.iter().any(|finding| {
        finding.check == AlwaysOn::Published.name() && finding.result == FindingResult::Holds
    });
    let grade = if read_back { Grade::Broker } else { Grade::Claimed };
    Counts {
        published: graded(count(Publication::Confirmed) + count(Publication::Found), grade),
        confirmed: graded(count(Publication::Confirmed), grade),
        unknown: graded(count(Publication::Unknown), Grade::Claimed),
        ..Counts::default()
    }
}

fn deliveries(history: &History) -> Option<Graded> {
    let value = numbers::deliveries(history);
    let sent = history.counts(TopicRole::Source, ReadWhy::Final).and_then(|c| c.messages_out);
    let supported = value > 0 && sent == Some(value);
    graded(value, if supported { Grade::Broker } else { Grade::Claimed })
}

/// By id where letters were read; by the broker's own counter where none is left to be read.
fn dead_letters_ever(history: &History) -> Option<Graded> {
    let ids: BTreeSet<_> = entries(history, TopicRole::DeadLetter)
        .filter_map(|entry| entry.event.as_deref())
        .collect();
    let counted = history.events().filter_map(|event| match event {
        Event::TopicCounts(counts) if counts.topic == TopicRole::DeadLetter => counts.messages_in,
        _ => None,
    });
    let read = history.log(TopicRole::DeadLetter, ReadWhy::Final).is_some();
    match (ids.len() as u64, counted.max()) {
        (0, Some(counted)) => graded(counted, Grade::Broker),
        (0, None) if !read => None,
        (distinct, _) => graded(distinct, Grade::Broker),
    }
}

fn by_accounts(accounts: &Accounts, counts: &mut Counts) {
    let backlog = accounts.values().filter(|own| own.dispositions.contains(&Disposition::Backlog));
    let lost = accounts.values().filter(|account| matches!(account.fate, Fate::Lost(_)));
    let unresolved = accounts.values().filter(|account| account.is_unresolved());
    let waiting: BTreeSet<_> = accounts
        .iter()
        .filter(|(_, account)| account.waits_dead())
        .map(|((event, _), _)| event)
        .collect();
    counts.backlog = graded(backlog.count() as u64, Grade::Broker);
    counts.lost = graded(lost.count() as u64, Grade::Ledger);
    counts.unresolved = graded(unresolved.count() as u64, Grade::Ledger);
    if counts.dead_letters_ever.is_some() {
        counts.dead_letters_unresolved = graded(waiting.len() as u64, Grade::Broker);
    }
}

/// Longest ages by the runner's clock.
pub(super) fn ages(history: &History) -> Ages {
    let Longest { retry_ms, dlq_ms, ack_latency_ms } = longest(history);
    let Unavailable { unconfirmed_ms, undelivered_ms, recovery_ms } = unavailable(history);
    Ages { retry_ms, dlq_ms, ack_latency_ms, unconfirmed_ms, undelivered_ms, recovery_ms }
}
