//! Check `survives`: the broker has the same messages, ACK state and settings after a fault as
//! before it. Compares the last read of each topic before the fault with the first read after it.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::fault_windows::stages_of;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::without_batch_index;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, FaultStage, LogEntry};
use crate::names::{EvidenceSource, ID_PATTERN, Position, Properties, TopicRole};

/// Requires the broker's state to be the same before and after a fault: every unacknowledged
/// message with its payload, key and properties, the ACKs of later messages, every dead letter, and
/// the settings that the scenario applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SurvivesSpec {
    /// The id of the fault to compare across.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) during: String,
}

impl Check for SurvivesSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("the same broker state before and after fault {}", self.during);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let Some((from_seq, to_seq)) = self.window(history) else {
            return tally
                .finish_undecided(format!("the start or end of fault {} is missing", self.during));
        };
        let mut observed = Vec::new();
        let mut all_empty = true;
        for (topic, snapshots) in snapshots_around(history, from_seq, to_seq) {
            let BeforeAndAfter { before: Some(before), after: Some(after) } = snapshots else {
                tally.mark_check_undecided(format!(
                    "the `{topic}` topic was not read both before and after"
                ));
                continue;
            };
            if let Some(process) = active_process(history, before.seq, after.seq) {
                return tally
                    .finish_undecided(format!("{process} was active between the two reads"));
            }
            all_empty &= before.entries.is_empty() && after.entries.is_empty();
            observed.push(format!("{topic}: {}", before.compare(&after, &mut tally)));
        }
        if all_empty {
            tally.mark_check_undecided("every topic was empty before and after the fault");
        }
        let settings_before = settings_reads(history).rfind(|(seq, _)| *seq < from_seq);
        let settings_after = settings_reads(history).find(|(seq, _)| *seq > to_seq);
        match (settings_before, settings_after) {
            (None, _) => {}
            (Some(_), None) => {
                tally.mark_check_undecided("the settings were not read both before and after")
            }
            (Some((_, before)), Some((_, after))) => {
                for (name, old_value) in before {
                    tally.count_item();
                    let new_value = after.get(name).map_or("unset", String::as_str);
                    if new_value != old_value {
                        tally.fail_check(format!("{name} changed from {old_value} to {new_value}"));
                    }
                }
                observed.push(format_count(before.len() as u64, "setting"));
            }
        }
        tally.finish(observed.join("; "))
    }
}

impl SurvivesSpec {
    /// The sequence numbers of the records that start and end the fault.
    fn window(&self, history: &History) -> Option<(u64, u64)> {
        use FaultStage::{Administered, Healed, Triggered};
        let stages = || stages_of(history, &self.during).into_iter();
        let (from_seq, _) = stages().find(|(_, stage)| matches!(stage, Triggered { .. }))?;
        let (to_seq, _) =
            stages().rfind(|(_, stage)| matches!(stage, Healed { .. } | Administered { .. }))?;
        Some((from_seq, to_seq))
    }
}

/// One complete read of a topic.
#[derive(Default)]
struct TopicSnapshot<'a> {
    seq: u64,
    entries: BTreeMap<Position, &'a LogEntry>,
    cursors: BTreeMap<&'a str, &'a Cursor>,
}

#[derive(Default)]
struct BeforeAndAfter<'a> {
    before: Option<TopicSnapshot<'a>>,
    after: Option<TopicSnapshot<'a>>,
}

/// The last read of each topic before `from_seq`, and the first one after `to_seq`.
fn snapshots_around(
    history: &History,
    from_seq: u64,
    to_seq: u64,
) -> BTreeMap<TopicRole, BeforeAndAfter<'_>> {
    let mut partial: BTreeMap<TopicRole, TopicSnapshot<'_>> = BTreeMap::new();
    let mut by_topic: BTreeMap<TopicRole, BeforeAndAfter<'_>> = BTreeMap::new();
    for record in history.records() {
        match &record.event {
            Event::Stands { topic, destination, cursor, .. } => {
                partial.entry(*topic).or_default().cursors.insert(destination, cursor);
            }
            Event::LogEntry(entry) if !entry.aborted => {
                let snapshot = partial.entry(entry.topic).or_default();
                snapshot.entries.insert(entry.position.clone(), entry);
            }
            Event::LogRead { topic, .. } => {
                let mut snapshot = partial.remove(topic).unwrap_or_default();
                snapshot.seq = record.seq;
                let snapshots = by_topic.entry(*topic).or_default();
                if record.seq < from_seq {
                    snapshots.before = Some(snapshot);
                } else if record.seq > to_seq && snapshots.after.is_none() {
                    snapshots.after = Some(snapshot);
                }
            }
            _ => {}
        }
    }
    by_topic
}

fn settings_reads(history: &History) -> impl DoubleEndedIterator<Item = (u64, &Properties)> {
    history.records().iter().filter_map(|record| match &record.event {
        Event::Settings { values } => Some((record.seq, values)),
        _ => None,
    })
}

/// A process that reported work between two records, and so may have changed the broker's state.
fn active_process(history: &History, from_seq: u64, to_seq: u64) -> Option<String> {
    let mut between =
        history.records().iter().filter(|record| from_seq < record.seq && record.seq < to_seq);
    between.find_map(|record| match &record.event {
        Event::ClaimAt(at) => Some(at.process.to_string()),
        Event::ClaimResult(result) => Some(result.process.to_string()),
        _ => None,
    })
}

impl TopicSnapshot<'_> {
    /// Adds the differences to the tally, and describes what was compared.
    fn compare(&self, after: &Self, tally: &mut Tally) -> String {
        for (group, cursor) in &self.cursors {
            let is_gone = after.cursors.get(group).is_none_or(|cursor| cursor.has_no_state());
            if !cursor.has_no_state() && is_gone {
                tally.fail_check(format!(
                    "the broker lost the committed offset or cursor of `{group}`"
                ));
            }
        }
        let mut backlog = BTreeSet::new();
        for (position, entry) in &self.entries {
            let event = entry.event.clone().unwrap_or_else(|| position.to_string());
            let pending_before = self.pending_groups(position);
            tally.count_item();
            match after.entries.get(position) {
                // The broker may delete a message that every group has acknowledged.
                None if pending_before.is_empty() && !self.cursors.is_empty() => continue,
                None => tally.fail_with_reason(&event, "missing after the fault"),
                Some(later) if !same_content(entry, later) => {
                    tally.fail_with_reason(&event, "changed")
                }
                Some(_) => {
                    let pending_after = after.pending_groups(position);
                    for group in pending_before.difference(&pending_after) {
                        tally
                            .fail_with_reason(&event, format!("skipped unprocessed for `{group}`"));
                    }
                    for group in pending_after.difference(&pending_before) {
                        tally.fail_with_reason(&event, format!("the ACK from `{group}` was lost"));
                    }
                }
            }
            if !pending_before.is_empty() {
                backlog.insert(without_batch_index(position));
            }
        }
        for (position, entry) in &after.entries {
            if !self.entries.contains_key(position) {
                let event = entry.event.clone().unwrap_or_else(|| position.to_string());
                tally.fail_with_reason(&event, "appeared only after the fault");
            }
        }
        let messages = format_count(self.entries.len() as u64, "message");
        format!("{messages}, {} unacknowledged", backlog.len())
    }

    /// The consumer groups or subscriptions that have not acknowledged the message.
    fn pending_groups(&self, position: &Position) -> BTreeSet<&str> {
        let pending = self.cursors.iter().filter(|(_, cursor)| !cursor.acknowledges(position));
        pending.map(|(group, _)| *group).collect()
    }
}

fn same_content(before: &LogEntry, after: &LogEntry) -> bool {
    before.event == after.event
        && before.key == after.key
        && before.payload_sha256 == after.payload_sha256
        && before.properties == after.properties
        && before.event_time_ms == after.event_time_ms
}
