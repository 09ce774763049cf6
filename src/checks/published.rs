//! Always-on check `published`: every message that the broker acknowledged to a producer can be
//! read back unchanged, unless the broker was allowed to trim or compact it.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};

use super::aborted::aborted_reads;
use super::compacted::Newest;
use super::finding::{Tally, counted};
use super::observed::{entries, final_cursors, has_played, keeps_acknowledged, message};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, PlannedEvent, ReadWhy};
use crate::names::{CallOutcome, Grade, Operation, Position, Role, TopicRole};

/// The event id and position of each message that the runner read from the source topic.
type StoredMessages<'a> = FxHashSet<(Option<&'a str>, Position)>;

/// The `published` check, which has no options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Published;

impl Check for Published {
    fn name(&self) -> &'static str {
        "published"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from(
            "every message that the broker accepted to be readable unchanged, or acknowledged by \
             all consumers",
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        if history.log(TopicRole::Source, ReadWhy::Final).is_none() {
            return tally.unknown("the source topic was not fully read");
        }
        let log: Vec<_> = entries(history, TopicRole::Source).collect();
        let stored_ids: BTreeSet<_> =
            log.iter().filter_map(|entry| entry.event.as_deref()).collect();
        let stored: StoredMessages<'_> =
            log.iter().map(|entry| (entry.event.as_deref(), message(&entry.position))).collect();
        let may_trim = !keeps_acknowledged(history);
        let cursors = final_cursors(history, &scope.destinations);
        let compaction = Newest::of_keys(history);
        let mut trimmed = 0;
        let mut compacted = 0;
        for (event, positions) in history.cached(History::confirmed).iter() {
            if positions.is_empty() {
                tally.examined();
                let is_missing = !stored_ids.contains(event.as_str());
                if is_missing && may_trim {
                    tally.undecided(event, "the producer acknowledgment has no position");
                } else if is_missing {
                    tally.broken_because(event, "accepted but not in the log");
                }
            }
            for position in positions.iter().map(message) {
                tally.examined();
                if stored.contains(&(Some(event.as_str()), position.clone())) {
                    continue;
                }
                if compaction.as_ref().is_some_and(|newest| newest.is_behind(event, &position)) {
                    compacted += 1;
                    continue;
                }
                let missing = format!("accepted at {position} but not readable there");
                // Pulsar with retention 0 deletes a message once all subscriptions acknowledge it.
                match &cursors {
                    Err(error) if may_trim => tally.undecided(event, format!("{missing}; {error}")),
                    Ok(cursors) if may_trim && acked_by_all(cursors, &position) => trimmed += 1,
                    _ => tally.broken_because(event, missing),
                }
            }
        }
        check_unplanned(history, &stored_ids, &mut tally);
        check_contents(history, &mut tally);
        for (event, position) in aborted_reads(history) {
            tally.broken_because(event, format!("a consumer read its aborted record {position}"));
        }
        if !may_trim && compaction.is_none() {
            check_acks_without_position(history, &stored, &mut tally);
        }
        // The log has an entry for each read of a message.
        let distinct: FxHashSet<_> = log.iter().map(|entry| &entry.position).collect();
        tally.decide(summary(distinct.len(), trimmed, compacted))
    }
}

fn summary(messages: usize, trimmed: u64, compacted: u64) -> String {
    let mut text = format!("{} in the log", counted(messages as u64, "message"));
    for (count, reason) in [
        (trimmed, "trimmed after all consumers acknowledged"),
        (compacted, "compacted by a newer message with the same key"),
    ] {
        if count > 0 {
            text += &format!("; {count} {reason} (allowed)");
        }
    }
    text
}

fn check_unplanned(history: &History, stored_ids: &BTreeSet<&str>, tally: &mut Tally) {
    // A redrive can assign new ids. The scenario's checks decide whether it may.
    if has_played(history, Role::Redriver) {
        return;
    }
    let planned: BTreeSet<_> = history.planned().map(|planned| planned.event.as_str()).collect();
    for event in stored_ids.difference(&planned) {
        tally.examined();
        tally.broken_because(event, "not in the workload");
    }
}

/// Each producer acknowledgment without a position needs a message of its own, in addition to the
/// messages at acknowledged positions.
fn check_acks_without_position(history: &History, stored: &StoredMessages<'_>, tally: &mut Tally) {
    let mut acks_without_position: BTreeMap<&str, usize> = BTreeMap::new();
    for result in history.results(Operation::Publish) {
        if result.outcome == CallOutcome::Ok && result.position.is_none() {
            *acks_without_position.entry(&result.event).or_default() += 1;
        }
    }
    if acks_without_position.is_empty() {
        return;
    }
    let mut copies_by_event: BTreeMap<&str, usize> = BTreeMap::new();
    for event in stored.iter().filter_map(|(event, _)| *event) {
        *copies_by_event.entry(event).or_default() += 1;
    }
    let confirmed = history.confirmed();
    for (event, without_position) in acks_without_position {
        // An event without any copy has already failed.
        let Some(&copies) = copies_by_event.get(event) else { continue };
        let positions: BTreeSet<_> = confirmed.get(event).into_iter().flatten().collect();
        let acks = without_position + positions.len();
        if acks > copies {
            let copies = counted(copies as u64, "message");
            let reason = format!("{acks} producer acknowledgments but only {copies}");
            tally.broken_because(event, reason);
        }
    }
}

/// Compares every message's payload with the workload. Keys are compared only in the source topic,
/// because clients may write dead letters without one.
fn check_contents(history: &History, tally: &mut Tally) {
    let mut versions_by_event: FxHashMap<&str, Vec<&PlannedEvent>> = FxHashMap::default();
    for event in history.events() {
        if let Event::Planned(planned) | Event::PlannedAgain(planned) = event {
            versions_by_event.entry(&planned.event).or_default().push(planned);
        }
    }
    for event in history.events() {
        let Event::LogEntry(entry) = event else { continue };
        let Some(id) = entry.event.as_deref() else { continue };
        let Some(versions) = versions_by_event.get(id) else { continue };
        let position = &entry.position;
        if !versions.iter().any(|planned| planned.payload_sha256 == entry.payload_sha256) {
            tally.broken_because(id, format!("payload at {position} differs from the workload"));
        }
        let has_key = |planned: &&PlannedEvent| entry.key.as_ref() == Some(&planned.key);
        if entry.topic == TopicRole::Source && !versions.iter().any(has_key) {
            let key = entry.key.as_ref().map_or("no key".to_owned(), |key| format!("key '{key}'"));
            tally.broken_because(id, format!("key mismatch at {position}: found {key}"));
        }
    }
}

fn acked_by_all(cursors: &BTreeMap<&str, &Cursor>, position: &Position) -> bool {
    !cursors.is_empty() && cursors.values().all(|cursor| cursor.acknowledges(position))
}
