//! Parses a Pulsar topic's `stats` and `internalStats` into cursors and entry ids. Text in an
//! unexpected format is an error, because an empty result would be taken as evidence.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::reader;
use crate::evidence::cursor::{Cursor, EntryId};

/// The part of `…/internalStats` that is read.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InternalStats {
    pub number_of_entries: u64,
    pub last_confirmed_entry: String,
    pub ledgers: Vec<Ledger>,
    pub cursors: BTreeMap<String, CursorStats>,
    pub compacted_ledger: CompactedLedger,
}

/// The result of compaction. It has -1 entries if the topic was never compacted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct CompactedLedger {
    pub entries: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Ledger {
    pub ledger_id: u64,
    /// Always 0 for the open ledger.
    pub entries: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct CursorStats {
    pub mark_delete_position: String,
    pub individually_deleted_messages: String,
}

/// The part of `…/stats` that is read.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TopicStats {
    pub msg_in_counter: u64,
    pub subscriptions: BTreeMap<String, SubscriptionStats>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SubscriptionStats {
    pub msg_backlog: i64,
    pub msg_out_counter: u64,
}

impl TopicStats {
    pub(crate) fn without_readers(mut self) -> Self {
        self.subscriptions.retain(|name, _| !name.starts_with(reader::SUBSCRIPTION_PREFIX));
        self
    }

    /// The topic-level counter would include deliveries to the runner's readers.
    pub(crate) fn messages_out(&self) -> u64 {
        self.subscriptions.values().map(|subscription| subscription.msg_out_counter).sum()
    }
}

/// The response to `GET …/partitions`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct PartitionedTopicMetadata {
    pub partitions: u32,
}

/// Text that is not in the format of Pulsar 4.0 to 4.2.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("'{text}' is not a valid {expected}")]
pub(super) struct ParseError {
    expected: &'static str,
    text: String,
}

impl ParseError {
    fn new(expected: &'static str, text: &str) -> Self {
        Self { expected, text: text.chars().take(80).collect() }
    }
}

impl InternalStats {
    /// Every entry that the topic still holds, in log order.
    pub(crate) fn entry_ids(&self) -> Result<Vec<EntryId>, ParseError> {
        let (last_ledger, last_entry) = parse_position(&self.last_confirmed_entry)?;
        let mut entries = Vec::new();
        for ledger in &self.ledgers {
            // The open ledger reports 0 entries, so the last confirmed entry gives its length.
            // After an unload that entry is in the previous ledger, and the open one is empty.
            let end = if ledger.ledger_id == last_ledger { last_entry + 1 } else { ledger.entries };
            entries.extend((0..end).map(|entry| (ledger.ledger_id, entry)));
        }
        Ok(entries)
    }
}

/// The cursor of a subscription on a non-partitioned topic, or on one partition.
pub(super) fn cursor(internal: &InternalStats, subscription: &str) -> Result<Cursor, ParseError> {
    let Some(stats) = internal.cursors.get(subscription) else { return Ok(Cursor::Absent) };
    Ok(Cursor::MarkDelete {
        mark_delete: parse_position(&stats.mark_delete_position)?,
        acked_ranges: parse_ranges(&stats.individually_deleted_messages)?,
    })
}

/// Merges a subscription's cursors on all partitions, or is `Absent` if a partition has none.
/// The partitions' ledger ids interleave, so every acknowledgment is expressed as a range.
pub(super) fn partitioned_cursor(
    partitions: &[InternalStats],
    subscription: &str,
) -> Result<Cursor, ParseError> {
    let mut ranges_by_ledger: BTreeMap<u64, Vec<(EntryId, EntryId)>> = BTreeMap::new();
    for internal in partitions {
        let Cursor::MarkDelete { mark_delete, acked_ranges } = cursor(internal, subscription)?
        else {
            return Ok(Cursor::Absent);
        };
        for ledger in &internal.ledgers {
            let start: EntryId = (ledger.ledger_id, -1);
            let end: EntryId = (ledger.ledger_id, i64::MAX);
            let clip_to_ledger = |&(from, to): &(EntryId, EntryId)| {
                let from = from.max(start);
                let to = to.min(end);
                (from < to).then_some((from, to))
            };
            let up_to_mark_delete = [(start.min(mark_delete), mark_delete)];
            let ranges = up_to_mark_delete.iter().chain(&acked_ranges).filter_map(clip_to_ledger);
            ranges_by_ledger.insert(ledger.ledger_id, ranges.collect());
        }
    }
    let mut acked_ranges = Vec::new();
    let mut previous_ledger: Option<u64> = None;
    for (&ledger, ranges) in &ranges_by_ledger {
        // A ledger that no partition lists was trimmed, so all of it was acknowledged.
        if let Some(previous) = previous_ledger
            && previous + 1 < ledger
        {
            acked_ranges.push(((previous, i64::MAX), (ledger, -1)));
        }
        acked_ranges.extend(ranges);
        previous_ledger = Some(ledger);
    }
    let first_ledger = ranges_by_ledger.keys().next().copied().unwrap_or_default();
    Ok(Cursor::MarkDelete { mark_delete: (first_ledger, -1), acked_ranges })
}

/// Parses `ledger:entry`. `3:-1` is the position before the first entry of ledger 3.
fn parse_position(text: &str) -> Result<EntryId, ParseError> {
    let invalid = || ParseError::new("position", text);
    let (ledger, entry) = text.split_once(':').ok_or_else(invalid)?;
    let ledger: u64 = ledger.parse().map_err(|_| invalid())?;
    let entry: i64 = entry.parse().map_err(|_| invalid())?;
    if entry < -1 || entry == i64::MAX {
        return Err(invalid());
    }
    Ok((ledger, entry))
}

/// Parses `[(3:2..3:3],(3:4..3:5]]`. Open and closed bounds become (exclusive, inclusive).
fn parse_ranges(text: &str) -> Result<Vec<(EntryId, EntryId)>, ParseError> {
    let invalid = || ParseError::new("list of ranges", text);
    let list = text.strip_prefix('[').and_then(|list| list.strip_suffix(']'));
    let mut rest = list.ok_or_else(invalid)?.trim();
    let mut ranges = Vec::new();
    while !rest.is_empty() {
        if !rest.starts_with(['(', '[']) {
            return Err(invalid());
        }
        let end = rest.find([']', ')']).ok_or_else(invalid)?;
        let (from, to) = rest[1..end].split_once("..").ok_or_else(invalid)?;
        let mut from = parse_position(from)?;
        let mut to = parse_position(to)?;
        if rest.starts_with('[') {
            from.1 -= 1;
        }
        if rest[end..].starts_with(')') {
            to.1 -= 1;
        }
        ranges.push((from, to));
        rest = rest[end + 1..].trim_start();
        rest = match rest.strip_prefix(',') {
            Some(next) if !next.trim().is_empty() => next.trim_start(),
            None if rest.is_empty() => rest,
            _ => return Err(invalid()),
        };
    }
    Ok(ranges)
}

#[cfg(test)]
#[path = "stats_tests.rs"]
mod tests;
