//! A sealed history and the questions that checks ask of it.
//! NDJSON text comes in; ordered records and queries over them come out.
//! It must never accept a torso silently: missing lines, a foreign version or no seal are errors.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::cursor::Cursor;
use super::event::{
    At, AuditRow, CallResult, Event, FaultStage, HISTORY_VERSION, LogEntry, PlannedEvent, Process,
    ReadWhy, Record, TopicCounts,
};
use super::index::Index;
use super::slices::Share;
use super::store::{each_line, scan};
use crate::names::{CallOutcome, EventSet, Operation, Point, Position, TopicRole};

/// An append-only record of one plan unit, complete and in order.
#[derive(Debug, Clone, Default)]
pub struct History {
    records: Vec<Record>,
    pub(super) index: Index,
    /// Set if this is a slice of a larger history.
    pub(super) share: Option<Share>,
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

/// Checks that records are consecutive and in the order of time.
#[derive(Default)]
pub(super) struct Sequence {
    next: u64,
    at_us: u64,
}

impl Sequence {
    /// The number of the next line, from 1.
    pub(super) fn line(&self) -> usize {
        self.next as usize + 1
    }

    pub(super) fn advance(&mut self, seq: u64, at_us: u64) -> Result<(), HistoryError> {
        if seq != self.next {
            return Err(HistoryError::Gap { line: self.line(), found: seq, expected: self.next });
        }
        if at_us < self.at_us {
            return Err(HistoryError::Backwards { line: self.line() });
        }
        *self = Self { next: seq + 1, at_us };
        Ok(())
    }

    fn parse(&mut self, text: &str) -> Result<Record, HistoryError> {
        let record = parse_record(text, self.line())?;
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
    pub(super) fn of(records: Vec<Record>) -> Self {
        Self { records, ..Self::default() }
    }

    /// Reads only the global records of a sealed history, which are few however large it is.
    pub(crate) fn read_global(path: &Path) -> Result<Self, HistoryError> {
        let mut records = Vec::new();
        scan::<HistoryError>(path, |line| {
            if line.event.is_none() {
                records.push(line.parse()?);
            }
            Ok(())
        })?;
        Ok(Self::of(records))
    }

    /// Reads a sealed history from disk. A file that ends in `.zst` is decompressed.
    ///
    /// # Errors
    /// When it cannot be read, is damaged, of another version, or not sealed.
    pub fn read(path: &Path) -> Result<Self, HistoryError> {
        let (mut history, mut sequence) = (Self::default(), Sequence::default());
        each_line::<HistoryError>(path, |text| {
            history.records.push(sequence.parse(text)?);
            Ok(())
        })?;
        match history.records.last().map(|record| &record.event) {
            Some(Event::Sealed { .. }) => Ok(history),
            _ => Err(HistoryError::NotSealed),
        }
    }

    /// Parses NDJSON lines; golden histories need no seal, so it is not asked for here.
    ///
    /// # Errors
    /// When a line is no record, is missing, or is of another version.
    pub fn parse(text: &str) -> Result<Self, HistoryError> {
        let mut sequence = Sequence::default();
        text.lines().map(|line| sequence.parse(line)).collect::<Result<_, _>>().map(Self::of)
    }

    /// A copy of the global records, without the contents of tables.
    pub(crate) fn outline(&self) -> Self {
        let kept = self.global().filter(|record| !matches!(record.event, Event::Table(_)));
        Self::of(kept.cloned().collect())
    }

    /// All records, in order.
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// All events, in order, without their times.
    pub fn events(&self) -> impl Iterator<Item = &Event> {
        self.records.iter().map(|record| &record.event)
    }

    /// The workload, in the order of the plan.
    pub fn planned(&self) -> impl Iterator<Item = &PlannedEvent> {
        self.events().filter_map(|event| match event {
            Event::Planned(planned) => Some(planned),
            _ => None,
        })
    }

    /// Ids of the events that a set means in this history.
    pub fn ids(&self, set: EventSet) -> BTreeSet<String> {
        let is_own = |id: &String| self.share.as_ref().is_none_or(|own| !own.foreign.contains(id));
        let struck = || self.struck().into_keys().filter(is_own).collect::<BTreeSet<_>>();
        let planned = |keep: &dyn Fn(&PlannedEvent) -> bool| {
            self.planned().filter(|p| keep(p)).map(|p| p.event.clone()).collect()
        };
        match set {
            EventSet::All => planned(&|_| true),
            EventSet::Poison => planned(&|p| p.poison),
            EventSet::Healthy => planned(&|p| !p.poison),
            EventSet::Marked => planned(&|p| p.marked),
            EventSet::Unmarked => planned(&|p| !p.marked),
            EventSet::Struck => struck(),
            EventSet::Unstruck => {
                let struck = struck();
                planned(&|p| !struck.contains(&p.event))
            }
        }
    }

    /// Events that a fault struck (its trigger fired on them), with the faults' ids.
    pub fn struck(&self) -> BTreeMap<String, Vec<String>> {
        let mut struck: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for event in self.global_events() {
            if let Event::Fault(step) = event
                && let FaultStage::Triggered { event: Some(id), .. } = &step.stage
            {
                struck.entry(id.clone()).or_default().push(step.fault.clone());
            }
        }
        struck
    }

    /// Claims of workers about points.
    pub fn claims_at(&self, point: Point) -> impl Iterator<Item = &At> {
        self.events().filter_map(move |event| match event {
            Event::ClaimAt(at) if at.point == point => Some(at),
            _ => None,
        })
    }

    /// Claims of workers about calls.
    pub fn results(&self, operation: Operation) -> impl Iterator<Item = &CallResult> {
        self.events().filter_map(move |event| match event {
            Event::ClaimResult(result) if result.operation == operation => Some(result),
            _ => None,
        })
    }

    /// Last words of a process (claims): the reason, and the error if there was one.
    pub fn byes<'a>(
        &'a self,
        who: &'a Process,
    ) -> impl Iterator<Item = (&'a str, Option<&'a str>)> {
        self.global_events().filter_map(move |event| match event {
            Event::ClaimBye { process, reason, error } if process == who => {
                Some((reason.as_str(), error.as_deref()))
            }
            _ => None,
        })
    }

    /// How often each event was handed to a handler (claims), by event id.
    pub fn deliveries(&self) -> BTreeMap<String, u64> {
        count(self.claims_at(Point::Received).map(|at| at.event.clone()))
    }

    /// Effect rows of the given read, in the order of the audit table.
    pub fn audit(&self, why: ReadWhy) -> impl Iterator<Item = &AuditRow> {
        self.events().filter_map(move |event| match event {
            Event::AuditRow(row) if row.why == why => Some(row),
            _ => None,
        })
    }

    /// Inserted effects by event id for one destination, by the final read of the audit table.
    pub fn effects(&self, destination: &str) -> BTreeMap<String, u64> {
        count(
            self.audit(ReadWhy::Final)
                .filter(|row| row.operation == "INSERT" && row.destination == destination)
                .map(|row| row.event.clone()),
        )
    }

    /// Messages that the observer read, if that read was completed; none of an aborted transaction.
    pub fn log(&self, topic: TopicRole, why: ReadWhy) -> Option<Vec<&LogEntry>> {
        let complete = self.global_events().any(|event| {
            matches!(event, Event::LogRead { topic: t, why: w, .. } if *t == topic && *w == why)
        });
        complete.then(|| {
            self.events()
                .filter_map(|event| match event {
                    Event::LogEntry(entry)
                        if entry.topic == topic && entry.why == why && !entry.aborted =>
                    {
                        Some(entry)
                    }
                    _ => None,
                })
                .collect()
        })
    }

    /// The last reading of where a destination stands in a topic.
    pub fn cursor(&self, topic: TopicRole, destination: &str, why: ReadWhy) -> Option<&Cursor> {
        self.global_events().rev().find_map(|event| match event {
            Event::Stands { topic: t, destination: d, why: w, cursor }
                if *t == topic && d == destination && *w == why =>
            {
                Some(cursor)
            }
            _ => None,
        })
    }

    /// The last counts of a topic of the given read.
    pub fn counts(&self, topic: TopicRole, why: ReadWhy) -> Option<&TopicCounts> {
        self.global_events().rev().find_map(|event| match event {
            Event::TopicCounts(counts) if counts.topic == topic && counts.why == why => {
                Some(counts)
            }
            _ => None,
        })
    }

    /// Positions that the broker confirmed to a producer, by event id.
    pub fn confirmed(&self) -> BTreeMap<String, Vec<Position>> {
        let mut confirmed: BTreeMap<String, Vec<Position>> = BTreeMap::new();
        for result in self.results(Operation::Publish) {
            if result.outcome == CallOutcome::Ok {
                let positions = confirmed.entry(result.event.clone()).or_default();
                positions.extend(result.position.clone());
            }
        }
        confirmed
    }

    /// Steps of one fault, in order, with their times.
    pub fn fault_steps<'a>(
        &'a self,
        fault: &'a str,
    ) -> impl Iterator<Item = (u64, &'a FaultStage)> {
        self.global().filter_map(move |record| match &record.event {
            Event::Fault(step) if step.fault == fault => Some((record.at_us, &step.stage)),
            _ => None,
        })
    }

    /// Incarnations of workers that were started, in order.
    pub fn processes(&self) -> impl Iterator<Item = &Process> {
        self.global_events().filter_map(|event| match event {
            Event::WorkerStarted { process, .. } => Some(process),
            _ => None,
        })
    }
}

fn count(ids: impl Iterator<Item = String>) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for id in ids {
        *counts.entry(id).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn parsed(records: &[(u64, u64)]) -> Result<History, HistoryError> {
        let line = |(seq, at_us): &(u64, u64)| {
            let event = Event::CapReached { deliveries: 1, cap: 1 };
            serde_json::to_string(&Record { seq: *seq, at_us: *at_us, event }).unwrap()
        };
        History::parse(&records.iter().map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn records_are_whole_and_in_the_order_of_time() {
        assert_eq!(parsed(&[(0, 5), (1, 5), (2, 9)]).unwrap().records().len(), 3);
        assert!(matches!(parsed(&[(0, 5), (2, 9)]), Err(HistoryError::Gap { line: 2, .. })));
        assert!(matches!(parsed(&[(0, 5), (1, 4)]), Err(HistoryError::Backwards { line: 2 })));
    }
}
