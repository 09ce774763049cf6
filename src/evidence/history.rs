//! Loads the records of one unit from NDJSON, and provides the queries that checks use.
//! Loading rejects a history with missing lines, an unsupported version or no seal.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use super::cursor::Cursor;
use super::event::{
    AuditRow, CallResult, Event, FailpointHit, FaultStage, HISTORY_VERSION, LogEntry, PlannedEvent,
    Process, ReadKind, Record, TopicCounts,
};
use super::index::Index;
use super::parse_cache::ParseCache;
use super::slices::SliceInfo;
use super::store::{for_each_line, scan_records};
use crate::names::{CallOutcome, EventSet, Failpoint, Operation, Position, TopicRole};

/// The records of one unit, in order.
#[derive(Debug, Clone, Default)]
pub struct History {
    records: Arc<Vec<Record>>,
    pub(super) index: Index,
    /// Set if this is a slice of a larger history.
    pub(super) slice: Option<SliceInfo>,
}

/// Why a history cannot be used as evidence.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    #[error("cannot read history {path}: {source}")]
    Unreadable { path: String, source: std::io::Error },
    #[error("history line {line} is not a valid record: {source}")]
    Malformed { line: usize, source: serde_json::Error },
    #[error(
        "history line {line} has sequence number {found}, expected {expected}: lines are missing"
    )]
    Gap { line: usize, found: u64, expected: u64 },
    #[error("history line {line} is older than the previous line: the file was modified")]
    Backwards { line: usize },
    #[error("unsupported history version {found}: expected version {HISTORY_VERSION}")]
    ForeignVersion { found: u32 },
    #[error("history is not sealed: the run ended before it was complete")]
    NotSealed,
}

/// Checks that sequence numbers are consecutive and that timestamps do not decrease.
#[derive(Default)]
pub(super) struct OrderValidator {
    next_seq: u64,
    last_at_us: u64,
}

impl OrderValidator {
    /// The number of the next line, from 1.
    pub(super) fn line_number(&self) -> usize {
        self.next_seq as usize + 1
    }

    pub(super) fn advance(&mut self, seq: u64, at_us: u64) -> Result<(), HistoryError> {
        let line = self.line_number();
        if seq != self.next_seq {
            return Err(HistoryError::Gap { line, found: seq, expected: self.next_seq });
        }
        if at_us < self.last_at_us {
            return Err(HistoryError::Backwards { line });
        }
        *self = Self { next_seq: seq + 1, last_at_us: at_us };
        Ok(())
    }

    fn parse_next(&mut self, text: &str) -> Result<Record, HistoryError> {
        let record = parse_record(text, self.line_number())?;
        self.advance(record.seq, record.at_us)?;
        Ok(record)
    }
}

pub(super) fn parse_record(text: &str, line: usize) -> Result<Record, HistoryError> {
    let record: Record =
        serde_json::from_str(text).map_err(|source| HistoryError::Malformed { line, source })?;
    match record.event {
        Event::Unit { version, .. } if version != HISTORY_VERSION => {
            Err(HistoryError::ForeignVersion { found: version })
        }
        _ => Ok(record),
    }
}

impl History {
    pub(crate) fn from_records(records: Vec<Record>) -> Self {
        Self { records: Arc::new(records), ..Self::default() }
    }

    /// Parses a history of these contents, each with its time in microseconds.
    #[cfg(test)]
    pub(crate) fn from_timed(
        events: impl IntoIterator<Item = (u64, impl serde::Serialize)>,
    ) -> Self {
        let lines = events.into_iter().enumerate().map(|(seq, (at_us, event))| {
            serde_json::json!({"seq": seq, "at_us": at_us, "event": event}).to_string() + "\n"
        });
        Self::parse(&lines.collect::<String>()).expect("a history")
    }

    /// Reads only the global records of a sealed history: those that do not belong to one event.
    /// They are few, however large the history is.
    pub(crate) fn read_global(path: &Path) -> Result<Self, HistoryError> {
        static CACHE: ParseCache = ParseCache::new();
        CACHE.read(path, Self::parse_global_records)
    }

    fn parse_global_records(path: &Path) -> Result<Self, HistoryError> {
        let mut records = Vec::new();
        scan_records::<HistoryError>(path, |line| {
            if line.event.is_none() {
                records.push(line.parse()?);
            }
            Ok(())
        })?;
        Ok(Self::from_records(records))
    }

    /// Reads a sealed history from disk. A file that ends in `.zst` is decompressed.
    pub fn read(path: &Path) -> Result<Self, HistoryError> {
        static CACHE: ParseCache = ParseCache::new();
        CACHE.read(path, Self::parse_file)
    }

    fn parse_file(path: &Path) -> Result<Self, HistoryError> {
        let mut records = Vec::new();
        let mut validator = OrderValidator::default();
        for_each_line::<HistoryError>(path, |text| {
            records.push(validator.parse_next(text)?);
            Ok(())
        })?;
        match records.last() {
            Some(Record { event: Event::Sealed { .. }, .. }) => Ok(Self::from_records(records)),
            _ => Err(HistoryError::NotSealed),
        }
    }

    /// Parses NDJSON. It does not require a seal, because test histories have none.
    pub fn parse(text: &str) -> Result<Self, HistoryError> {
        let mut validator = OrderValidator::default();
        let records = text.lines().map(|line| validator.parse_next(line));
        records.collect::<Result<_, _>>().map(Self::from_records)
    }

    /// A copy of the global records, without the contents of tables.
    pub(crate) fn outline(&self) -> Self {
        let kept = self
            .global_records()
            .filter(|record| !matches!(record.event, Event::Table(_) | Event::Checkpoint(_)));
        Self::from_records(kept.cloned().collect())
    }

    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// The content of each record, in order.
    pub fn events(&self) -> impl Iterator<Item = &Event> {
        self.records.iter().map(|record| &record.event)
    }

    /// The ids of the events in a set. A slice returns only the events that it contains.
    pub(crate) fn event_ids(&self, set: EventSet) -> BTreeSet<String> {
        let is_in_slice = |id: &String| {
            self.slice.as_ref().is_none_or(|slice| !slice.affected_elsewhere.contains(id))
        };
        let affected_ids =
            || self.affected_events().into_keys().filter(is_in_slice).collect::<BTreeSet<_>>();
        let ids_where = |keep: &dyn Fn(&PlannedEvent) -> bool| {
            let selected = self.planned_events().filter(|planned| keep(planned));
            selected.map(|planned| planned.event.clone()).collect()
        };
        match set {
            EventSet::All => ids_where(&|_| true),
            EventSet::Poison => ids_where(&|planned| planned.poison),
            EventSet::Healthy => ids_where(&|planned| !planned.poison),
            EventSet::Marked => ids_where(&|planned| planned.marked),
            EventSet::Unmarked => ids_where(&|planned| !planned.marked),
            EventSet::Affected => affected_ids(),
            EventSet::Unaffected => {
                let affected = affected_ids();
                ids_where(&|planned| !affected.contains(&planned.event))
            }
        }
    }

    /// Maps each event that triggered a fault to the ids of those faults.
    pub(crate) fn affected_events(&self) -> BTreeMap<String, Vec<String>> {
        let mut faults_by_event: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for step in self.all_fault_steps() {
            if let FaultStage::Triggered { event: Some(id), .. } = &step.stage {
                faults_by_event.entry(id.clone()).or_default().push(step.fault.clone());
            }
        }
        faults_by_event
    }

    /// The workers' reports of reaching this failpoint.
    pub(crate) fn failpoint_hits(&self, point: Failpoint) -> impl Iterator<Item = &FailpointHit> {
        self.events().filter_map(move |event| match event {
            Event::ClaimAt(hit) if hit.point == point => Some(hit),
            _ => None,
        })
    }

    /// The workers' reports of the outcomes of this operation.
    pub(crate) fn call_results(&self, operation: Operation) -> impl Iterator<Item = &CallResult> {
        self.events().filter_map(move |event| match event {
            Event::ClaimResult(result) if result.operation == operation => Some(result),
            _ => None,
        })
    }

    /// The reason and the error of each `bye` message from a process.
    pub(crate) fn bye_messages<'a>(
        &'a self,
        sender: &'a Process,
    ) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
        self.global_events().filter_map(move |event| match event {
            Event::ClaimBye { process, reason, error } if process == sender => {
                Some((reason.as_str(), error.as_deref()))
            }
            _ => None,
        })
    }

    /// When an event was delivered, as the proxy saw it or a worker reported it.
    pub(crate) fn delivery_times(&self, event: &str) -> Vec<u64> {
        let deliveries = self.records_for_event(event).filter(|record| match &record.event {
            Event::ClaimAt(hit) => hit.point == Failpoint::Received,
            other => matches!(other, Event::Delivered { .. }),
        });
        deliveries.map(|record| record.at_us).collect()
    }

    /// The audit rows of one read, in commit order.
    pub fn audit_rows(&self, read: ReadKind) -> impl Iterator<Item = &AuditRow> {
        self.events().filter_map(move |event| match event {
            Event::AuditRow(row) if row.why == read => Some(row),
            _ => None,
        })
    }

    /// The messages of a topic, except those of aborted transactions. Returns `None` unless the
    /// read was completed.
    pub(crate) fn log_entries(&self, role: TopicRole, read: ReadKind) -> Option<Vec<&LogEntry>> {
        let is_complete = self.global_events().any(|event| {
            matches!(event, Event::LogRead { topic, why, .. } if *topic == role && *why == read)
        });
        if !is_complete {
            return None;
        }
        let entries = self.events().filter_map(|event| match event {
            Event::LogEntry(entry) if entry.topic == role && entry.why == read => Some(entry),
            _ => None,
        });
        Some(entries.filter(|entry| !entry.aborted).collect())
    }

    /// The last committed offsets or cursor that a read recorded for the named destination.
    pub fn cursor(&self, role: TopicRole, name: &str, read: ReadKind) -> Option<&Cursor> {
        self.global_events().rev().find_map(|event| match event {
            Event::Stands { topic, destination, why, cursor }
                if *topic == role && destination == name && *why == read =>
            {
                Some(cursor)
            }
            _ => None,
        })
    }

    /// The last statistics that a read recorded for a topic.
    pub(crate) fn topic_counts(&self, role: TopicRole, read: ReadKind) -> Option<&TopicCounts> {
        self.global_events().rev().find_map(|event| match event {
            Event::TopicCounts(counts) if counts.topic == role && counts.why == read => {
                Some(counts)
            }
            _ => None,
        })
    }

    /// Maps each event with a producer acknowledgment to the positions that the broker returned.
    pub(crate) fn published_positions(&self) -> BTreeMap<String, Vec<Position>> {
        let mut positions_by_event: BTreeMap<String, Vec<Position>> = BTreeMap::new();
        for result in self.call_results(Operation::Publish) {
            if result.outcome == CallOutcome::Ok {
                let positions = positions_by_event.entry(result.event.clone()).or_default();
                positions.extend(result.position.clone());
            }
        }
        positions_by_event
    }

    /// The steps of one fault, in order, each with its `at_us`.
    pub(crate) fn fault_steps<'a>(
        &'a self,
        fault: &'a str,
    ) -> impl Iterator<Item = (u64, &'a FaultStage)> {
        self.global_records().filter_map(move |record| match &record.event {
            Event::Fault(step) if step.fault == fault => Some((record.at_us, &step.stage)),
            _ => None,
        })
    }

    /// The worker processes, in the order in which they were started.
    pub(crate) fn processes(&self) -> impl Iterator<Item = &Process> {
        self.global_events().filter_map(|event| match event {
            Event::WorkerStarted { process, .. } => Some(process),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(records: &[(u64, u64)]) -> Result<History, HistoryError> {
        let line = |(seq, at_us): &(u64, u64)| {
            let event = Event::CapReached { deliveries: 1, cap: 1 };
            serde_json::to_string(&Record { seq: *seq, at_us: *at_us, event }).unwrap()
        };
        History::parse(&records.iter().map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn a_missing_record_or_a_decreasing_timestamp_is_rejected() {
        assert_eq!(parsed(&[(0, 5), (1, 5), (2, 9)]).unwrap().records().len(), 3);
        assert!(matches!(parsed(&[(0, 5), (2, 9)]), Err(HistoryError::Gap { line: 2, .. })));
        assert!(matches!(parsed(&[(0, 5), (1, 4)]), Err(HistoryError::Backwards { line: 2 })));
    }
}
