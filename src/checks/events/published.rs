//! Always-on check `published`: every message that the broker acknowledged to a producer can be
//! read back unchanged, unless the broker was allowed to trim or compact it.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};

use super::aborted_reads::aborted_reads;
use super::compaction::Compaction;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{
    committed_entries, has_worker_with_role, keeps_acknowledged, source_cursors,
    without_batch_index,
};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, PlannedEvent, ReadKind};
use crate::names::{CallOutcome, EvidenceSource, Operation, Position, Role, TopicRole};

/// The event id and position of each message that the runner read from the source topic.
type StoredMessages<'a> = FxHashSet<(Option<&'a str>, Position)>;

/// The `published` check, which has no options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Published;

impl Check for Published {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from(
            "every message that the broker accepted to be readable unchanged, or acknowledged by \
             all consumers",
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        if history.log_entries(TopicRole::Source, ReadKind::Final).is_none() {
            return tally.finish_undecided(Missing::SourceLog);
        }
        let log: Vec<_> = committed_entries(history, TopicRole::Source).collect();
        let stored_ids: BTreeSet<_> =
            log.iter().filter_map(|entry| entry.event.as_deref()).collect();
        let stored: StoredMessages<'_> = log
            .iter()
            .map(|entry| (entry.event.as_deref(), without_batch_index(&entry.position)))
            .collect();
        let copies_by_event = LazyCell::new(|| count_copies(&stored));
        let may_trim = !keeps_acknowledged(history);
        let cursors = source_cursors(history, &scope.destinations);
        let compaction = Compaction::from_history(history);
        let mut trimmed = 0;
        let mut compacted = 0;
        for (event, positions) in history.cached(History::published_positions).iter() {
            if positions.is_empty() {
                tally.count_item();
                let is_missing = !stored_ids.contains(event.as_str());
                if is_missing && may_trim {
                    tally.mark_undecided(event, "the producer acknowledgment has no position");
                } else if is_missing {
                    tally.fail_with_reason(event, "accepted but not in the log");
                }
            }
            for position in positions.iter().map(without_batch_index) {
                tally.count_item();
                if stored.contains(&(Some(event.as_str()), position.clone())) {
                    continue;
                }
                if compaction
                    .as_ref()
                    .is_some_and(|newest| newest.may_have_removed(event, &position))
                {
                    compacted += 1;
                    continue;
                }
                let copies = copies_by_event.get(event.as_str()).copied().unwrap_or(0);
                let missing = describe_missing(&position, !may_trim && copies >= positions.len());
                // Pulsar with retention 0 deletes a message once all subscriptions acknowledge it.
                match &cursors {
                    Err(error) if may_trim => {
                        tally.mark_undecided(event, format!("{missing}; {error}"))
                    }
                    Ok(cursors) if may_trim && acked_by_all(cursors, &position) => trimmed += 1,
                    _ => tally.fail_with_reason(event, missing),
                }
            }
        }
        check_unplanned(history, &stored_ids, &mut tally);
        check_contents(history, &mut tally);
        for (event, position) in aborted_reads(history) {
            tally.fail_with_reason(event, format!("a consumer read its aborted record {position}"));
        }
        if !may_trim && compaction.is_none() {
            check_acks_without_position(history, &stored, &mut tally);
        }
        // The log has an entry for each read of a message.
        let distinct: FxHashSet<_> = log.iter().map(|entry| &entry.position).collect();
        tally.finish(summary(distinct.len(), trimmed, compacted))
    }
}

fn summary(messages: usize, trimmed: u64, compacted: u64) -> String {
    let mut text = format!("{} in the log", format_count(messages as u64, "message"));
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
    if has_worker_with_role(history, Role::Redriver) {
        return;
    }
    let planned: BTreeSet<_> =
        history.planned_events().map(|planned| planned.event.as_str()).collect();
    for event in stored_ids.difference(&planned) {
        tally.count_item();
        tally.fail_with_reason(event, "not in the workload");
    }
}

/// Each producer acknowledgment without a position needs a message of its own, in addition to the
/// messages at acknowledged positions.
fn check_acks_without_position(history: &History, stored: &StoredMessages<'_>, tally: &mut Tally) {
    let mut acks_without_position: BTreeMap<&str, usize> = BTreeMap::new();
    for result in history.call_results(Operation::Publish) {
        if result.outcome == CallOutcome::Ok && result.position.is_none() {
            *acks_without_position.entry(&result.event).or_default() += 1;
        }
    }
    if acks_without_position.is_empty() {
        return;
    }
    let copies_by_event = count_copies(stored);
    let confirmed = history.published_positions();
    for (event, without_position) in acks_without_position {
        // An event without any copy has already failed.
        let Some(&copies) = copies_by_event.get(event) else { continue };
        let positions: BTreeSet<_> = confirmed.get(event).into_iter().flatten().collect();
        let acks = without_position + positions.len();
        if acks > copies {
            let copies = format_count(copies as u64, "message");
            let reason = format!("{acks} producer acknowledgments but only {copies}");
            tally.fail_with_reason(event, reason);
        }
    }
}

fn describe_missing(position: &Position, is_stored_elsewhere: bool) -> String {
    if is_stored_elsewhere {
        format!("stored, but acknowledged with the wrong offset {position}")
    } else {
        format!("accepted at {position} but not readable there")
    }
}

fn count_copies<'a>(stored: &StoredMessages<'a>) -> BTreeMap<&'a str, usize> {
    let mut copies_by_event = BTreeMap::new();
    for event in stored.iter().filter_map(|(event, _)| *event) {
        *copies_by_event.entry(event).or_default() += 1;
    }
    copies_by_event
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
    let confirmed = history.cached(History::published_positions);
    let has_own_messages = publishes_to_own_input(history);
    for event in history.events() {
        let Event::LogEntry(entry) = event else { continue };
        let Some(id) = entry.event.as_deref() else { continue };
        let Some(versions) = versions_by_event.get(id) else { continue };
        let position = &entry.position;
        let is_from_producer = || {
            let mut positions = confirmed.get(id).into_iter().flatten();
            positions.any(|other| without_batch_index(other) == without_batch_index(position))
        };
        if has_own_messages && entry.topic == TopicRole::Source && !is_from_producer() {
            continue;
        }
        // The broker copies a record to a share group's DLQ only on request.
        if entry.payload_bytes == 0 && entry.origin_of_dead_letter().is_some() {
            continue;
        }
        if !versions.iter().any(|planned| planned.payload_sha256 == entry.payload_sha256) {
            tally.fail_with_reason(id, format!("payload at {position} differs from the workload"));
        }
        // The workload records a message without a key as one with an empty key.
        let stored_key = entry.key.as_deref().unwrap_or_default();
        let has_key = |planned: &&PlannedEvent| planned.key == stored_key;
        if entry.topic == TopicRole::Source && !versions.iter().any(has_key) {
            let key = entry.key.as_ref().map_or("no key".to_owned(), |key| format!("key '{key}'"));
            tally.fail_with_reason(id, format!("key mismatch at {position}: found {key}"));
        }
    }
}

/// Whether a service published to a topic that it reads, for example to retry an event later. Such
/// a message can have any content.
pub(crate) fn publishes_to_own_input(history: &History) -> bool {
    history.used_names().any(|used| {
        let is_read = |topic: &String| used.read.iter().any(|read| read.topic == *topic);
        used.written.iter().any(|write| !write.is_internal && is_read(&write.topic))
    })
}

fn acked_by_all(cursors: &BTreeMap<&str, &Cursor>, position: &Position) -> bool {
    !cursors.is_empty() && cursors.values().all(|cursor| cursor.acknowledges(position))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::checks::FindingResult;

    /// The producer has published offset 0, and the service has written to `written_topic`.
    fn result_of(payloads: [&str; 2], written_topic: &str) -> FindingResult {
        let stored = |offset: usize| {
            json!({"log_entry": {
                "topic": "source", "why": "final", "position": format!("in/0@{offset}"),
                "event": "e-0001", "key": "k", "payload_sha256": payloads[offset],
                "payload_bytes": 9, "properties": {},
            }})
        };
        let events = [
            json!({"planned": {
                "event": "e-0001", "key": "k", "payload_sha256": "planned", "properties": {},
                "poison": false,
            }}),
            json!({"claim_result": {
                "process": {"worker": "producer", "incarnation": 1}, "operation": "publish",
                "event": "e-0001", "outcome": "ok", "position": "in/0@0",
            }}),
            stored(0),
            stored(1),
            json!({"log_read": {"topic": "source", "why": "final", "entries": 2}}),
            json!({"used_names": {
                "worker": "consumer",
                "read": [{"topic": "in", "group": "billing"}],
                "written": [{
                    "topic": written_topic, "has_events": true, "only_poison": false,
                    "before_delivery": false, "after_delivery": true,
                }],
            }}),
        ];
        let history = History::from_timed((0..).zip(&events));
        let scope = json!({
            "destinations": [], "drained": true, "faults": [], "pins": [], "delivery_cap": 100,
        });
        let scope: Scope = serde_json::from_value(scope).expect("a scope");
        Published.examine(&history, &scope).result
    }

    #[test]
    fn only_a_message_of_the_service_may_differ_from_the_workload() {
        assert_eq!(result_of(["planned", "changed"], "in"), FindingResult::Holds);
        assert_eq!(result_of(["changed", "planned"], "in"), FindingResult::Violated);
        assert_eq!(result_of(["planned", "changed"], "out"), FindingResult::Violated);
    }
}
