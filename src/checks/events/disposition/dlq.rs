//! Determines whether the DLQ still holds a recoverable copy of an event at the end of a unit.

use std::collections::{BTreeMap, BTreeSet};

use super::{Disposition, EventAccount, EventFate, Fingerprints};
use crate::checks::Scope;
use crate::checks::events::unretained::outlasts_trim;
use crate::checks::queries::{EventAndDestination, without_batch_index};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, LogEntry, ReadKind};
use crate::names::{Operation, Position, TopicRole};

/// The state of an event's dead letter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeadLetterState {
    Absent,
    /// The DLQ or the redriver's cursor was not read.
    Unread,
    Retained,
    /// Still readable, but the redriver has acknowledged it and will not receive it again.
    AckedByRedriver,
    /// In a DLQ that has no subscription to retain it.
    Unsubscribed,
}

impl DeadLetterState {
    pub(super) fn loss_reason(self) -> &'static str {
        match self {
            Self::AckedByRedriver => {
                "it has no database effect, and the redriver has moved past its dead letter"
            }
            Self::Unsubscribed => {
                "it has no database effect, and the DLQ has no subscription to retain it"
            }
            Self::Absent | Self::Unread | Self::Retained => {
                "it has no database effect, is not in the DLQ, and will not be redelivered"
            }
        }
    }
}

/// The DLQ as the final reads saw it.
pub(super) struct FinalDlq<'a> {
    /// `None` if the DLQ was not fully read.
    copies_by_event: Option<BTreeMap<&'a str, Vec<&'a LogEntry>>>,
    redriver_cursor: Option<&'a Cursor>,
    is_redriver_unread: bool,
    /// Whether it has a subscription, or keeps its messages without one.
    retains: bool,
    /// Whether the unit has a DLQ at all.
    exists: bool,
    /// The worker that published each dead letter, if it reported the position.
    publishers: BTreeMap<Position, &'a str>,
}

impl<'a> FinalDlq<'a> {
    pub(super) fn new(history: &'a History, scope: &Scope) -> Self {
        let cursor = |name: &String| history.cursor(TopicRole::DeadLetter, name, ReadKind::Final);
        let redriver_cursor = scope.redriver.as_ref().and_then(cursor);
        let counts = history.topic_counts(TopicRole::DeadLetter, ReadKind::Final);
        let has_subscription = counts.is_some_and(|counts| !counts.subscriptions.is_empty())
            || redriver_cursor.is_some_and(|cursor| *cursor != Cursor::Absent);
        let exists = scope.redriver.is_some()
            || history.call_results(Operation::DeadLetter).next().is_some()
            || history.events().any(is_about_dlq);
        let mut publishers = BTreeMap::new();
        for result in history.call_results(Operation::DeadLetter) {
            if let Some(position) = &result.position {
                publishers.insert(without_batch_index(position), result.process.worker.as_str());
            }
        }
        Self {
            copies_by_event: history
                .log_entries(TopicRole::DeadLetter, ReadKind::Final)
                .map(group_by_event),
            redriver_cursor,
            is_redriver_unread: scope.redriver.is_some() && redriver_cursor.is_none(),
            retains: has_subscription || outlasts_trim(history, scope),
            exists,
            publishers,
        }
    }

    /// Ignores the dead letters of quarantined copies, which do not account for the original.
    pub(super) fn event_state(
        &self,
        event: &str,
        quarantined: Option<&Fingerprints<'_>>,
    ) -> DeadLetterState {
        let Some(copies_by_event) = &self.copies_by_event else {
            return if self.exists { DeadLetterState::Unread } else { DeadLetterState::Absent };
        };
        let is_quarantined = |copy: &LogEntry| {
            quarantined.is_some_and(|hashes| hashes.contains(copy.payload_sha256.as_str()))
        };
        let copies = copies_by_event.get(event).into_iter().flatten();
        // One retained copy is enough. Without one, the first copy decides.
        copies
            .filter(|copy| !is_quarantined(copy))
            .map(|copy| self.copy_state(copy))
            .min_by_key(|state| *state != DeadLetterState::Retained)
            .unwrap_or(DeadLetterState::Absent)
    }

    /// A dead letter belongs to one group, but does not name it. If more groups rely on a dead
    /// letter than there are dead letters, an unknown group lost the event, so all of them become
    /// undecided. Duplicates from the same worker count once.
    pub(super) fn mark_ambiguous(
        &self,
        event: &str,
        accounts: &mut [(EventAndDestination, EventAccount)],
    ) {
        let only_dead_lettered = BTreeSet::from([Disposition::DeadLettered]);
        let dead_lettered: Vec<&mut EventAccount> = accounts
            .iter_mut()
            .map(|(_, account)| account)
            .filter(|account| account.dispositions == only_dead_lettered)
            .collect();
        if dead_lettered.len() > 1 && self.publisher_count(event) < dead_lettered.len() {
            for account in dead_lettered {
                account.fate = EventFate::Undecided(
                    "fewer dead letters than groups or subscriptions with no effect",
                );
            }
        }
    }

    /// The number of workers that dead-lettered the event. Each unattributed message counts as one.
    fn publisher_count(&self, event: &str) -> usize {
        let copies = self.copies_by_event.as_ref().and_then(|by_event| by_event.get(event));
        let publishers = copies.into_iter().flatten().map(|copy| {
            let position = without_batch_index(&copy.position);
            self.publishers.get(&position).map_or(position.to_string(), |&worker| worker.to_owned())
        });
        publishers.collect::<BTreeSet<_>>().len()
    }

    fn copy_state(&self, copy: &LogEntry) -> DeadLetterState {
        let needs_subscription = copy.position.place.broker().semantics().needs_subscription;
        if self.redriver_cursor.is_some_and(|cursor| cursor.acknowledges(&copy.position)) {
            DeadLetterState::AckedByRedriver
        } else if needs_subscription && !self.retains {
            DeadLetterState::Unsubscribed
        } else if self.is_redriver_unread {
            DeadLetterState::Unread
        } else {
            DeadLetterState::Retained
        }
    }
}

fn group_by_event(log: Vec<&LogEntry>) -> BTreeMap<&str, Vec<&LogEntry>> {
    let mut copies: BTreeMap<&str, Vec<&LogEntry>> = BTreeMap::new();
    for entry in log {
        if let Some(event) = &entry.event {
            copies.entry(event).or_default().push(entry);
        }
    }
    copies
}

fn is_about_dlq(event: &Event) -> bool {
    match event {
        Event::LogEntry(entry) => entry.topic == TopicRole::DeadLetter,
        Event::Stands { topic, .. } | Event::LogRead { topic, .. } => {
            *topic == TopicRole::DeadLetter
        }
        Event::TopicCounts(counts) => counts.topic == TopicRole::DeadLetter,
        _ => false,
    }
}
