//! Determines each event's final state for each consumer group or subscription: an effect, a dead
//! letter, backlog and so on. A published event with no such disposition is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use self::dlq::{DeadLetterState, FinalDlq};
use super::compaction::Compaction;
use super::deliveries::count_deliveries;
use crate::checks::queries::{
    AuditedChanges, EventAndDestination, PublishStatus, audited_changes, committed_entries,
    final_reads_done, outbox_transitions, publish_status_by_event, rejections, retry_topic_backlog,
    source_cursors, without_batch_index, workload_order,
};
use crate::checks::{Missing, Scope, applicable};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, LogEntry, ReadKind};
use crate::names::{RowStatus, TopicRole};

mod dlq;

/// The inbox result of an event that arrived after a newer one with the same key.
const SUPERSEDED: &str = "superseded";

/// A final state that accounts for an event, for one consumer group or subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Disposition {
    /// Its effect is in the database.
    Effect,
    /// The event was skipped because a newer event with the same key had been applied.
    Superseded,
    /// The application rejected it and recorded the rejection.
    Rejected,
    /// A copy was quarantined because its fingerprint conflicts with that of another copy.
    Quarantined,
    /// The event is retained in the DLQ, or marked as dead in an outbox. It is not lost, but
    /// unresolved.
    DeadLettered,
    /// The event is unacknowledged in the source or retry topic, or waiting in an outbox. That
    /// includes a message in flight, because all workers have stopped before the final reads.
    Backlog,
    /// Log compaction removed it before any consumer received it, as the topic's policy allows.
    DeclaredDiscard,
}

/// The conclusion from an event's dispositions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EventFate {
    /// A disposition accounts for it.
    Accounted,
    /// The event may never have been published, so it counts as neither lost nor duplicated.
    MayExist,
    /// The event was published but has no disposition. The string gives the reason.
    Lost(&'static str),
    /// The evidence is insufficient. The string gives the reason.
    Undecided(&'static str),
}

/// The final state of one event for one consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EventAccount {
    /// Whether the event is known to have been published.
    pub(crate) publication: PublishStatus,
    /// The number of database changes. More than one means that it was processed twice.
    pub effects: u64,
    pub(crate) dispositions: BTreeSet<Disposition>,
    pub(crate) fate: EventFate,
}

/// Whether an event may have both dispositions, given in the order in which [`Disposition`]
/// declares them. Any other pair fails the `conserved` check.
fn may_overlap(pair: (Disposition, Disposition), scope: &Scope) -> bool {
    use Disposition::{Backlog, DeadLettered, Effect, Quarantined, Rejected, Superseded};
    let may_end_unacknowledged = !scope.drained;
    match pair {
        // The first effect remains, and a copy with a different fingerprint is quarantined.
        (Effect, Quarantined) => true,
        // The message has been dealt with, and its ACK is outstanding.
        (Effect | Superseded | Rejected | Quarantined | DeadLettered, Backlog) => {
            may_end_unacknowledged
        }
        // The redriven message has its effect, and its ACK in the DLQ is outstanding.
        (Effect, DeadLettered) => may_end_unacknowledged,
        _ => false,
    }
}

impl EventAccount {
    /// Whether the event was published but not applied, rejected, superseded or compacted away.
    pub(crate) fn is_unresolved(&self) -> bool {
        let resolutions = [
            Disposition::Effect,
            Disposition::Superseded,
            Disposition::Rejected,
            Disposition::DeclaredDiscard,
        ];
        let is_resolved = resolutions.iter().any(|state| self.dispositions.contains(state));
        self.fate != EventFate::MayExist && !is_resolved
    }

    /// Whether the event has a dead letter that still awaits a redrive or an operator.
    pub(crate) fn is_dead_lettered(&self) -> bool {
        self.dispositions.contains(&Disposition::DeadLettered)
    }

    /// The first pair of dispositions that [`may_overlap`] does not allow.
    pub(crate) fn illegal_overlap(&self, scope: &Scope) -> Option<(Disposition, Disposition)> {
        for &first in &self.dispositions {
            for &second in &self.dispositions {
                if first < second && !may_overlap((first, second), scope) {
                    return Some((first, second));
                }
            }
        }
        None
    }
}

pub(crate) type EventAccounts = BTreeMap<EventAndDestination, EventAccount>;

/// The final state of every planned event for every consumer group or subscription. It is cached
/// for the first scope that a history is judged with.
pub(crate) fn cached_accounts(
    history: &History,
    scope: &Scope,
) -> Result<Arc<EventAccounts>, Missing> {
    let build = || build_accounts(history, scope).map(Arc::new);
    let slot = history.cached(|_| OnceLock::new());
    let (cached_scope, cached) = slot.get_or_init(|| (scope.clone(), build()));
    if cached_scope == scope { cached.clone() } else { build() }
}

fn build_accounts(history: &History, scope: &Scope) -> Result<EventAccounts, Missing> {
    if !final_reads_done(history) {
        return Err(Missing::FinalReads);
    }
    let log = history.log_entries(TopicRole::Source, ReadKind::Final).ok_or(Missing::SourceLog)?;
    let cursors = source_cursors(history, &scope.destinations)?;
    let dlq = FinalDlq::new(history, scope);
    let effects = history.cached(audited_changes);
    let quarantined = quarantined_copies(history);
    let rejected = rejections(history);
    let outbox = outbox_transitions(history);
    let superseded = superseded_events(history, &effects);
    let compacted = compacted_events(history);
    let backlog = topic_backlog(history, &log, &cursors);
    // Payloads are compared only with quarantined copies, so most units skip this map.
    let planned = history.planned_events().filter(|_| !quarantined.is_empty());
    let payloads: BTreeMap<&str, &str> =
        planned.map(|planned| (planned.event.as_str(), planned.payload_sha256.as_str())).collect();
    let mut accounts = Vec::new();
    for (event, &publication) in history.cached(publish_status_by_event).iter() {
        let last_outbox_step = outbox.get(event.as_str()).and_then(|steps| steps.last());
        let outbox_status = last_outbox_step.map(|step| step.status);
        let is_dead_in_outbox = outbox_status == Some(RowStatus::Dead);
        let payload = payloads.get(event.as_str());
        let first_index = accounts.len();
        for destination in cursors.keys() {
            let key = (event.clone(), (*destination).to_owned());
            let fingerprints = quarantined.get(&key);
            let dead_letter = if is_dead_in_outbox {
                DeadLetterState::Retained
            } else {
                dlq.event_state(event, fingerprints)
            };
            let evidence = EventEvidence {
                publication,
                changes: effects.get(&key),
                quarantined: fingerprints.is_some(),
                original_quarantined: fingerprints
                    .zip(payload)
                    .is_some_and(|(fingerprints, payload)| fingerprints.contains(payload)),
                superseded: superseded.contains(&key),
                compacted: compacted.contains(event.as_str()),
                rejected: rejected.contains(&key),
                backlog: backlog.contains(&(event.as_str(), *destination))
                    || outbox_status.is_some_and(RowStatus::awaits_publish),
                dead_letter,
                group_count: cursors.len(),
            };
            accounts.push((key, evidence.into_account()));
        }
        if !is_dead_in_outbox && cursors.len() > 1 {
            dlq.mark_ambiguous(event, &mut accounts[first_index..]);
        }
    }
    Ok(accounts.into_iter().collect())
}

/// The events that a group would still receive from the source or retry topic, with that group.
fn topic_backlog<'a>(
    history: &'a History,
    source_log: &[&'a LogEntry],
    cursors: &BTreeMap<&'a str, &Cursor>,
) -> BTreeSet<(&'a str, &'a str)> {
    let mut pending = retry_topic_backlog(history);
    for (&destination, cursor) in cursors {
        for &entry in source_log {
            if would_be_delivered(cursor, entry) {
                pending.push((entry, destination));
            }
        }
    }
    pending
        .into_iter()
        .filter_map(|(entry, destination)| Some((entry.event.as_deref()?, destination)))
        .collect()
}

/// A deleted Pulsar subscription receives nothing, but a Kafka group without a committed offset can
/// still read the log.
fn would_be_delivered(cursor: &Cursor, entry: &LogEntry) -> bool {
    let needs_subscription = entry.position.place.broker().semantics().needs_subscription;
    let is_unsubscribed = needs_subscription && *cursor == Cursor::Absent;
    !is_unsubscribed && !cursor.acknowledges(&entry.position)
}

/// The events that the inbox marks as superseded. The worker writes that row itself, so it counts
/// only if a newer event with the same key has an effect.
fn superseded_events(
    history: &History,
    effects: &BTreeMap<EventAndDestination, AuditedChanges>,
) -> BTreeSet<EventAndDestination> {
    let rows = history.events().filter_map(|event| match event {
        Event::InboxRow { event, destination, result: Some(result), .. } => {
            (result == SUPERSEDED).then(|| (event.clone(), destination.clone()))
        }
        _ => None,
    });
    let mut superseded: BTreeSet<EventAndDestination> = rows.collect();
    if superseded.is_empty() {
        return superseded;
    }
    let workload = workload_order(history);
    let mut newest_applied: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for ((event, destination), changes) in effects {
        if changes.standing > 0
            && let Some(&(index, key)) = workload.get(event.as_str())
        {
            let newest = newest_applied.entry((key, destination.as_str())).or_default();
            *newest = index.max(*newest);
        }
    }
    superseded.retain(|(event, destination)| {
        let Some(&(index, key)) = workload.get(event.as_str()) else { return false };
        newest_applied.get(&(key, destination.as_str())).is_some_and(|newest| index < *newest)
    });
    superseded
}

/// The events that log compaction removed before any consumer received them.
fn compacted_events(history: &History) -> BTreeSet<String> {
    let Some(compaction) = Compaction::from_history(history) else { return BTreeSet::new() };
    let delivered = history.cached(count_deliveries);
    let read: BTreeSet<_> = committed_entries(history, TopicRole::Source)
        .filter_map(|entry| entry.event.as_deref())
        .collect();
    let compacted = history.published_positions().into_iter().filter(|(event, positions)| {
        !delivered.contains_key(event)
            && !read.contains(event.as_str())
            && !positions.is_empty()
            && positions
                .iter()
                .all(|position| compaction.may_have_removed(event, &without_batch_index(position)))
    });
    compacted.map(|(event, _)| event).collect()
}

/// The payload hashes of an event's quarantined copies.
type Fingerprints<'a> = BTreeSet<&'a str>;

fn quarantined_copies(history: &History) -> BTreeMap<EventAndDestination, Fingerprints<'_>> {
    let mut copies: BTreeMap<EventAndDestination, Fingerprints<'_>> = BTreeMap::new();
    for event in history.events() {
        if let Event::QuarantineRow { event, destination, fingerprint } = event {
            let key = (event.clone(), destination.clone());
            copies.entry(key).or_default().insert(fingerprint);
        }
    }
    copies
}

/// The evidence about one event for one consumer group or subscription.
struct EventEvidence<'a> {
    publication: PublishStatus,
    changes: Option<&'a AuditedChanges>,
    quarantined: bool,
    /// The workload's own payload was quarantined, and not only a conflicting copy.
    original_quarantined: bool,
    rejected: bool,
    superseded: bool,
    compacted: bool,
    backlog: bool,
    dead_letter: DeadLetterState,
    group_count: usize,
}

impl EventEvidence<'_> {
    fn into_account(self) -> EventAccount {
        let has_effect = self.changes.is_some_and(|changes| changes.standing > 0);
        // A dead letter does not name its group. If this group has the effect, assume another's.
        let is_from_other_group = self.group_count > 1 && has_effect;
        let is_dead_letter = self.dead_letter == DeadLetterState::Retained && !is_from_other_group;
        let mut dispositions = BTreeSet::from_iter(applicable([
            (has_effect, Disposition::Effect),
            (self.rejected, Disposition::Rejected),
            (self.superseded, Disposition::Superseded),
            (self.quarantined, Disposition::Quarantined),
            (self.backlog, Disposition::Backlog),
            (is_dead_letter, Disposition::DeadLettered),
        ]));
        if self.compacted && dispositions.is_empty() {
            dispositions.insert(Disposition::DeclaredDiscard);
        }
        // Quarantining a conflicting copy does not account for the original.
        let has_only_quarantined_copy = !self.original_quarantined
            && dispositions == BTreeSet::from([Disposition::Quarantined]);
        let fate = if !dispositions.is_empty() && !has_only_quarantined_copy {
            EventFate::Accounted
        } else if matches!(self.publication, PublishStatus::Unknown | PublishStatus::Refused) {
            EventFate::MayExist
        } else if self.dead_letter == DeadLetterState::Unread {
            EventFate::Undecided("the DLQ was not read")
        } else {
            EventFate::Lost(self.dead_letter.loss_reason())
        };
        let effects = self.changes.map_or(0, |changes| changes.made);
        EventAccount { publication: self.publication, effects, dispositions, fate }
    }
}
