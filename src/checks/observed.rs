//! Questions about a history that several checks ask and that need more than one kind of record.
//! A sealed history comes in; facts of the ledger and the broker come out, with no rule applied.
//! It must never decide anything, and never take a worker's word where an outside record exists.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use serde::Deserialize;

use super::Scope;
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{
    At, AuditRow, Event, LogEntry, PlannedEvent, Process, ReadWhy, SettleStep,
};
use crate::names::{CallOutcome, Operation, Place, Point, Position, Role, RowStatus, TopicRole};
use crate::spec::chaos::ChaosSpec;

/// An event and the destination that must have its own effect of it.
pub type EventAt = (String, String);

/// Whether a step of settle was done; `None` if it was never recorded.
pub fn settle_step(history: &History, step: SettleStep) -> Option<bool> {
    history.global_events().rev().find_map(|event| match event {
        Event::Settle { step: s, done, .. } if *s == step => Some(*done),
        _ => None,
    })
}

/// Whether ledger and broker were read to their ends after everything had stopped.
pub fn final_reads_done(history: &History) -> bool {
    settle_step(history, SettleStep::FinalReads) == Some(true)
}

/// Messages of a topic that any read has seen: a part of a log proves that its entries were there.
/// Those of aborted transactions are none.
pub fn entries(history: &History, topic: TopicRole) -> impl Iterator<Item = &LogEntry> {
    written(history, topic).filter(|entry| !entry.aborted)
}

/// The same with what aborted transactions have written: it stays in the log.
pub fn written(history: &History, topic: TopicRole) -> impl Iterator<Item = &LogEntry> {
    history.events().filter_map(move |event| match event {
        Event::LogEntry(entry) if entry.topic == topic => Some(entry),
        _ => None,
    })
}

/// The [`entries`] of one event in the source topic.
pub(super) fn source_entries<'a>(history: &'a History, event: &str) -> Vec<&'a LogEntry> {
    let entries = history.about(event).filter_map(|record| match &record.event {
        Event::LogEntry(entry) if entry.topic == TopicRole::Source => Some(entry),
        _ => None,
    });
    entries.filter(|entry| !entry.aborted).collect()
}

/// Whether this broker keeps what was acknowledged (Kafka's log does; Pulsar with retention 0
/// trims it).
pub fn keeps_acknowledged(history: &History) -> bool {
    let read = entries(history, TopicRole::Source).chain(entries(history, TopicRole::DeadLetter));
    let read = read.map(|entry| &entry.position);
    let confirmed =
        history.results(Operation::Publish).filter_map(|result| result.position.as_ref());
    read.chain(confirmed).any(|position| position.place.broker().semantics().keeps_acknowledged)
}

/// The message that a position is in: batches are acknowledged and read as a whole.
pub fn message(position: &Position) -> Position {
    let place = match position.place {
        Place::Entry { ledger, entry, .. } => Place::Entry { ledger, entry, batch: None },
        offset @ Place::Offset { .. } => offset,
    };
    Position { topic: position.topic.clone(), place }
}

/// Where each event stands in the source topic: what was confirmed, and what was read.
pub fn source_positions(history: &History) -> BTreeMap<String, BTreeSet<Position>> {
    let confirmed = history.cached(History::confirmed);
    let mut positions: BTreeMap<String, BTreeSet<Position>> = confirmed
        .iter()
        .map(|(event, own)| (event.clone(), own.iter().map(message).collect()))
        .collect();
    for entry in entries(history, TopicRole::Source) {
        if let Some(event) = &entry.event {
            positions.entry(event.clone()).or_default().insert(message(&entry.position));
        }
    }
    positions
}

/// Where each destination stood in the source topic at the end.
///
/// # Errors
/// The name of the first destination whose position was not read.
pub fn final_cursors<'a>(
    history: &'a History,
    destinations: &'a BTreeSet<String>,
) -> Result<BTreeMap<&'a str, &'a Cursor>, String> {
    let cursor = |destination: &'a String| {
        let stands = history.cursor(TopicRole::Source, destination, ReadWhy::Final);
        let stands = stands.ok_or_else(|| {
            format!("the committed offset or cursor of `{destination}` was not read")
        })?;
        Ok((destination.as_str(), stands))
    };
    destinations.iter().map(cursor).collect()
}

/// Messages on a client's retry topic that it would still be handed, each with its destination.
pub fn put_off(history: &History) -> Vec<(&LogEntry, &str)> {
    let log = history.log(TopicRole::Retry, ReadWhy::Final).unwrap_or_default();
    let cursors = history.global_events().filter_map(|event| match event {
        Event::Stands { topic: TopicRole::Retry, destination, why: ReadWhy::Final, cursor } => {
            Some((destination.as_str(), cursor))
        }
        _ => None,
    });
    let left = |(destination, cursor): (_, &Cursor)| {
        let left = log.iter().filter(|entry| !cursor.acknowledges(&entry.position));
        left.map(|entry| (*entry, destination)).collect::<Vec<_>>()
    };
    cursors.flat_map(left).collect()
}

/// Whether it is known that an event was published.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Publication {
    /// The broker confirmed it to the producer.
    Confirmed,
    /// No confirmation, but the broker holds it, it had an effect, or an application has committed
    /// it and owes the message.
    Found,
    /// Neither: it may exist, and is never lost.
    Unknown,
    /// Every attempt ended with a definite error, and the broker does not hold it.
    Refused,
}

/// What is known about the publication of every planned event.
pub fn publications(history: &History) -> BTreeMap<String, Publication> {
    let published = history.results(Operation::Publish);
    let (confirmed, failed): (Vec<_>, Vec<_>) =
        published.partition(|result| result.outcome == CallOutcome::Ok);
    let confirmed: FxHashSet<_> = confirmed.iter().map(|result| result.event.as_str()).collect();
    let found: LazyCell<FxHashSet<_>, _> = LazyCell::new(|| {
        let read =
            entries(history, TopicRole::Source).chain(entries(history, TopicRole::DeadLetter));
        read.filter_map(|entry| entry.event.as_deref())
            .chain(history.audit(ReadWhy::Final).map(|row| row.event.as_str()))
            .chain(ordered(history).into_keys())
            .chain(outbox_rows(history).into_keys())
            .collect()
    });
    let mut refused: BTreeMap<&str, bool> = BTreeMap::new();
    for result in failed {
        *refused.entry(&result.event).or_insert(true) &= result.outcome == CallOutcome::Error;
    }
    let publication = |event: &str| match confirmed.contains(event) {
        true => Publication::Confirmed,
        false if found.contains(event) => Publication::Found,
        false if refused.get(event) == Some(&true) => Publication::Refused,
        false => Publication::Unknown,
    };
    history.planned().map(|p| (p.event.clone(), publication(&p.event))).collect()
}

impl Publication {
    /// Whether the event may never have reached the broker, through no fault of the subject.
    pub(super) fn may_be_unsent(self, scope: &Scope) -> bool {
        self == Self::Unknown || self == Self::Refused && ChaosSpec::of(&scope.faults).is_some()
    }
}

/// Whether the faults of a chaos schedule may have kept this event from being published.
pub(super) fn is_unsent_in_chaos(history: &History, scope: &Scope, event: &str) -> bool {
    ChaosSpec::of(&scope.faults).is_some()
        && history.cached(publications).get(event).is_some_and(|own| own.may_be_unsent(scope))
}

/// Events by their key, in the order of the workload; those that may not exist are left out.
pub fn published_by_key(history: &History) -> BTreeMap<&str, Vec<&PlannedEvent>> {
    let publications = history.cached(publications);
    let mut keys: BTreeMap<&str, Vec<&PlannedEvent>> = BTreeMap::new();
    for planned in history.planned() {
        if matches!(publications[&planned.event], Publication::Confirmed | Publication::Found) {
            keys.entry(&planned.key).or_default().push(planned);
        }
    }
    keys
}

/// Events that an application has committed in its own domain, with the transactions that did.
pub fn ordered(history: &History) -> BTreeMap<&str, BTreeSet<i64>> {
    let mut ordered: BTreeMap<&str, BTreeSet<i64>> = BTreeMap::new();
    for event in history.events() {
        if let Event::Ordered { event, transaction } = event {
            ordered.entry(event).or_default().insert(*transaction);
        }
    }
    ordered
}

/// One committed status of an outbox row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowStep {
    pub status: RowStatus,
    pub transaction: i64,
}

/// The way of each event's row through its outbox.
pub fn outbox_rows(history: &History) -> BTreeMap<&str, Vec<RowStep>> {
    let mut rows: BTreeMap<&str, Vec<RowStep>> = BTreeMap::new();
    for event in history.events() {
        if let Event::OutboxRow { event, status, transaction, .. } = event {
            let step = RowStep { status: *status, transaction: *transaction };
            rows.entry(event).or_default().push(step);
        }
    }
    rows
}

/// What the audit trail shows of one event for one destination.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changes {
    /// Changes of the domain by different handlings.
    pub made: u64,
    /// Effect rows that still stand. A program's update or delete of an older row counts as one.
    pub standing: u64,
    /// Transactions that inserted an effect row.
    inserted_by: BTreeSet<i64>,
    /// Whether a row was inserted or updated, so that a delete takes that effect back.
    has_written: bool,
    /// Workers that made them, as their connections named themselves.
    pub applications: BTreeSet<String>,
}

impl Changes {
    /// A reference worker's effect is always an insert, but a program's can be any change.
    fn add(&mut self, row: &AuditRow, by_program: bool) {
        self.applications.insert(row.application.clone());
        match row.operation.as_str() {
            "INSERT" => {
                self.made += 1;
                self.standing += 1;
                self.inserted_by.insert(row.transaction);
            }
            // What a handling corrects in its own transaction is a part of its one effect.
            "UPDATE" if self.inserted_by.contains(&row.transaction) => {}
            "DELETE" if by_program && !self.has_written => {
                self.made += 1;
                self.standing = 1;
            }
            "DELETE" => {
                self.made += 1;
                self.standing = self.standing.saturating_sub(1);
            }
            _ => {
                self.made += 1;
                self.standing = self.standing.max(u64::from(by_program));
            }
        }
        self.has_written |= row.operation != "DELETE";
    }
}

/// Changes of the domain by event and destination, by the final read of the audit trail.
///
/// An effect is an inserted row. An update or delete of one by *another* transaction changes the
/// domain once more, so it counts too: a handler that overwrites its effect is no idempotent one.
pub fn changes(history: &History) -> BTreeMap<EventAt, Changes> {
    changed_by(history, history.audit(ReadWhy::Final).collect())
}

/// The changes of one event, for each destination.
pub(super) fn changes_of(history: &History, event: &str) -> Vec<Changes> {
    let all = history.cached(changes);
    let own = all.range((event.to_owned(), String::new())..);
    own.take_while(|((id, _), _)| id == event).map(|(_, changes)| changes.clone()).collect()
}

/// The processes that changed the database for an event, as their connections named themselves.
pub(super) fn writers_of(history: &History, event: &str) -> BTreeSet<String> {
    changes_of(history, event).into_iter().flat_map(|changes| changes.applications).collect()
}

/// The [`changes`] when a phase had ended; none if the audit trail was not read then.
pub fn changes_after(history: &History, phase: &str) -> Option<BTreeMap<EventAt, Changes>> {
    let mut rows = Vec::new();
    for event in history.events() {
        match event {
            Event::AuditRow(row) if row.why == ReadWhy::During => rows.push(row),
            Event::AuditRead { after, .. } if after == phase => {
                return Some(changed_by(history, rows));
            }
            Event::AuditRead { .. } => rows.clear(),
            _ => {}
        }
    }
    None
}

/// The processes of black-box programs, as audit rows name them.
pub(crate) fn program_processes(history: &History) -> BTreeSet<String> {
    let processes = history.global_events().filter_map(|event| match event {
        Event::Subscribed { process } => Some(process.to_string()),
        _ => None,
    });
    processes.collect()
}

fn changed_by(history: &History, mut rows: Vec<&AuditRow>) -> BTreeMap<EventAt, Changes> {
    let programs = program_processes(history);
    rows.sort_by_key(|row| row.audit_seq);
    let mut changes: BTreeMap<EventAt, Changes> = BTreeMap::new();
    for row in rows {
        let key = (row.event.clone(), row.destination.clone());
        changes.entry(key).or_default().add(row, programs.contains(&row.application));
    }
    changes
}

/// What the trail says about the amount of an effect; its row has more columns.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Amount {
    /// Number of the effect's row: a change of it has the same one.
    pub id: i64,
    /// The event's key, as the database calls it.
    pub entity: String,
    pub amount: i64,
}

impl Amount {
    /// None where an effect has no amount of its own, as one that was summed up with others.
    pub fn of(row: &AuditRow) -> Option<Self> {
        serde_json::from_str(&row.values).ok()
    }
}

/// Events that the domain said no to, with the destination that did.
pub fn rejections(history: &History) -> BTreeSet<EventAt> {
    let rows = history.events().filter_map(|event| match event {
        Event::RejectionRow { event, destination, .. } => {
            Some((event.clone(), destination.clone()))
        }
        _ => None,
    });
    rows.collect()
}

/// Whether this process is a consumer, as far as the runner said what it started. A redriver
/// receives letters, which are no handings-over of the event to its handler.
pub fn is_consumer(history: &History, process: &Process) -> bool {
    role_of(history, process).is_none_or(|role| role == Role::Consumer)
}

/// Waits that the database named while the event was held, as waiter and blocker, if both had
/// received it by then: others wait for each other over something else.
pub fn waits<'a>(history: &'a History, event: &str) -> Vec<(&'a Process, &'a Process)> {
    let (mut holders, mut waits) = (BTreeSet::new(), Vec::new());
    for record in history.about(event) {
        match &record.event {
            Event::ClaimAt(at) if at.point == Point::Received && at.event == event => {
                holders.insert(&at.process);
            }
            Event::Blocked { event: held, waiter, blocker }
                if held == event
                    && waiter != blocker
                    && [waiter, blocker].iter().all(|who| holders.contains(who)) =>
            {
                waits.push((waiter, blocker));
            }
            _ => {}
        }
    }
    waits
}

/// Whether the runner started anybody in this role.
pub fn has_played(history: &History, role: Role) -> bool {
    history
        .global_events()
        .any(|event| matches!(event, Event::WorkerStarted { role: own, .. } if *own == role))
}

/// The role in which the runner started a process.
pub fn role_of(history: &History, process: &Process) -> Option<Role> {
    history.cached(roles).get(process).copied()
}

fn roles(history: &History) -> BTreeMap<Process, Role> {
    let started = history.global_events().rev().filter_map(|event| match event {
        Event::WorkerStarted { process, role, .. } => Some((process.clone(), *role)),
        _ => None,
    });
    started.collect()
}

/// One handing-over of an event to the handler of a consumer, as its worker claims it.
#[derive(Debug, Clone, Copy)]
pub struct HandedOver<'a> {
    /// Number of its record.
    pub seq: u64,
    /// When the runner heard of it, in microseconds since the run started.
    pub at_us: u64,
    pub at: &'a At,
}

/// All handings-over to consumers by event, in order.
pub fn handed_over(history: &History) -> BTreeMap<&str, Vec<HandedOver<'_>>> {
    let others = other_roles(history);
    let mut handed: BTreeMap<&str, Vec<HandedOver<'_>>> = BTreeMap::new();
    for record in history.records() {
        if let Event::ClaimAt(at) = &record.event
            && at.point == Point::Received
            && !others.contains(&at.process)
        {
            let one = HandedOver { seq: record.seq, at_us: record.at_us, at };
            handed.entry(&at.event).or_default().push(one);
        }
    }
    handed
}

/// Processes that the runner started as something else than a consumer.
pub fn other_roles(history: &History) -> BTreeSet<&Process> {
    let others = history.global_events().filter_map(|event| match event {
        Event::WorkerStarted { process, role, .. } if *role != Role::Consumer => Some(process),
        _ => None,
    });
    others.collect()
}
