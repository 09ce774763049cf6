//! Queries over a history that several checks share. They apply no rules, and prefer the runner's
//! reads of the database and the broker to the reports of workers.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};
use serde::Deserialize;

use super::{Missing, Scope};
use crate::checks::spec::chaos::ChaosSpec;
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{
    AuditRow, Event, FailpointHit, LogEntry, PlannedEvent, Process, ReadKind, Record, SettleStep,
};
use crate::names::{
    CallOutcome, Failpoint, LogCoordinates, Operation, Position, Role, RowStatus, TopicRole,
};

/// An event id, and a consumer group or subscription that must process the event.
pub(crate) type EventAndDestination = (String, String);

/// Whether a step of settling succeeded, or `None` if it was never recorded.
pub(crate) fn settle_step_done(history: &History, step: SettleStep) -> Option<bool> {
    settle_step_result(history, step).map(|result| result.is_ok())
}

/// Like [`settle_step_done`], with the error of a step that failed. The error can be empty.
pub(crate) fn settle_step_result(history: &History, step: SettleStep) -> Option<Result<(), &str>> {
    history.global_events().rev().find_map(|event| match event {
        Event::Settle { step: recorded, done, detail } if *recorded == step => {
            Some(if *done { Ok(()) } else { Err(detail.as_str()) })
        }
        _ => None,
    })
}

/// Whether the database and the broker were read in full after all workers had stopped.
pub(crate) fn final_reads_done(history: &History) -> bool {
    settle_step_done(history, SettleStep::FinalReads) == Some(true)
}

/// A topic's messages from all reads, except aborted ones. Even a partial read proves that its
/// messages existed. A message appears once for each read that saw it.
pub(crate) fn committed_entries(
    history: &History,
    topic: TopicRole,
) -> impl Iterator<Item = &LogEntry> {
    entries_including_aborted(history, topic).filter(|entry| !entry.aborted)
}

/// A topic's messages from all reads, with those that aborted transactions left in the log.
pub(crate) fn entries_including_aborted(
    history: &History,
    topic: TopicRole,
) -> impl Iterator<Item = &LogEntry> {
    history.events().filter_map(move |event| match event {
        Event::LogEntry(entry) if entry.topic == topic => Some(entry),
        _ => None,
    })
}

/// The committed messages of one event in the source topic.
pub(super) fn source_entries<'a>(history: &'a History, event: &str) -> Vec<&'a LogEntry> {
    let messages = history.records_for_event(event).filter_map(|record| match &record.event {
        Event::LogEntry(entry) if entry.topic == TopicRole::Source => Some(entry),
        _ => None,
    });
    messages.filter(|entry| !entry.aborted).collect()
}

fn source_and_dlq_entries(history: &History) -> impl Iterator<Item = &LogEntry> {
    committed_entries(history, TopicRole::Source)
        .chain(committed_entries(history, TopicRole::DeadLetter))
}

/// Whether the broker retains acknowledged messages. Kafka does; Pulsar with retention 0 does not.
pub(crate) fn keeps_acknowledged(history: &History) -> bool {
    let read = source_and_dlq_entries(history).map(|entry| &entry.position);
    let confirmed =
        history.call_results(Operation::Publish).filter_map(|result| result.position.as_ref());
    read.chain(confirmed).any(|position| position.place.broker().semantics().keeps_acknowledged)
}

/// The position without its Pulsar batch index, because a batch is acknowledged and read whole.
pub(crate) fn without_batch_index(position: &Position) -> Position {
    let place = match position.place {
        LogCoordinates::Entry { ledger, entry, .. } => {
            LogCoordinates::Entry { ledger, entry, batch: None }
        }
        offset @ LogCoordinates::Offset { .. } => offset,
    };
    Position { topic: position.topic.clone(), place }
}

/// Each event's positions in the source topic, from producer acknowledgments and from reads.
pub(crate) fn source_positions(history: &History) -> BTreeMap<String, BTreeSet<Position>> {
    let confirmed = history.cached(History::published_positions);
    let mut positions_by_event: BTreeMap<String, BTreeSet<Position>> = confirmed
        .iter()
        .map(|(event, positions)| {
            (event.clone(), positions.iter().map(without_batch_index).collect())
        })
        .collect();
    for entry in committed_entries(history, TopicRole::Source) {
        if let Some(event) = &entry.event {
            positions_by_event
                .entry(event.clone())
                .or_default()
                .insert(without_batch_index(&entry.position));
        }
    }
    positions_by_event
}

pub(crate) fn source_cursors<'a>(
    history: &'a History,
    destinations: &'a BTreeSet<String>,
) -> Result<BTreeMap<&'a str, &'a Cursor>, Missing> {
    let mut cursors = BTreeMap::new();
    for name in destinations {
        let cursor = history.cursor(TopicRole::Source, name, ReadKind::Final);
        cursors.insert(name.as_str(), cursor.ok_or_else(|| Missing::Cursor(name.clone()))?);
    }
    Ok(cursors)
}

/// The messages on the retry topic that are unacknowledged at the end, each with its destination.
pub(crate) fn retry_topic_backlog(history: &History) -> Vec<(&LogEntry, &str)> {
    let log = history.log_entries(TopicRole::Retry, ReadKind::Final).unwrap_or_default();
    let mut backlog = Vec::new();
    for event in history.global_events() {
        if let Event::Stands { topic: TopicRole::Retry, destination, why, cursor } = event
            && *why == ReadKind::Final
        {
            let unacked = log.iter().filter(|entry| !cursor.acknowledges(&entry.position));
            backlog.extend(unacked.map(|entry| (*entry, destination.as_str())));
        }
    }
    backlog
}

/// Whether an event is known to have been published.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PublishStatus {
    /// The broker acknowledged it to the producer.
    Confirmed,
    /// There was no acknowledgment, but the broker has the event, it had an effect, or an
    /// application committed it and must publish it.
    Found,
    /// The event may or may not have been published, so it never counts as lost.
    Unknown,
    /// Every attempt ended with a definite error, and the broker does not have it.
    Refused,
}

/// The publish status of every planned event.
pub(crate) fn publish_status_by_event(history: &History) -> BTreeMap<String, PublishStatus> {
    let mut confirmed: FxHashSet<&str> = FxHashSet::default();
    let mut always_refused: BTreeMap<&str, bool> = BTreeMap::new();
    for result in history.call_results(Operation::Publish) {
        if result.outcome == CallOutcome::Ok {
            confirmed.insert(&result.event);
        } else {
            let is_refused = result.outcome == CallOutcome::Error;
            *always_refused.entry(&result.event).or_insert(true) &= is_refused;
        }
    }
    let observed: LazyCell<FxHashSet<_>, _> = LazyCell::new(|| {
        source_and_dlq_entries(history)
            .filter_map(|entry| entry.event.as_deref())
            .chain(history.audit_rows(ReadKind::Final).map(|row| row.event.as_str()))
            .chain(application_commits(history).into_keys())
            .chain(outbox_transitions(history).into_keys())
            .collect()
    });
    let status_of = |event: &str| {
        if confirmed.contains(event) {
            PublishStatus::Confirmed
        } else if observed.contains(event) {
            PublishStatus::Found
        } else if always_refused.get(event) == Some(&true) {
            PublishStatus::Refused
        } else {
            PublishStatus::Unknown
        }
    };
    history
        .planned_events()
        .map(|planned| (planned.event.clone(), status_of(&planned.event)))
        .collect()
}

/// The events that may never have reached the broker, through no fault of the subject.
pub(super) fn unsent_events(history: &History, scope: &Scope) -> BTreeSet<String> {
    let is_chaos = ChaosSpec::find(&scope.faults).is_some();
    let statuses = history.cached(publish_status_by_event);
    let unsent = statuses.iter().filter(|(_, status)| {
        **status == PublishStatus::Unknown || **status == PublishStatus::Refused && is_chaos
    });
    unsent.map(|(event, _)| event.clone()).collect()
}

/// The events that are known to have been published, by key and in workload order.
pub(crate) fn published_by_key(history: &History) -> BTreeMap<&str, Vec<&PlannedEvent>> {
    let statuses = history.cached(publish_status_by_event);
    let mut events_by_key: BTreeMap<&str, Vec<&PlannedEvent>> = BTreeMap::new();
    for planned in history.planned_events() {
        if matches!(statuses[&planned.event], PublishStatus::Confirmed | PublishStatus::Found) {
            events_by_key.entry(&planned.key).or_default().push(planned);
        }
    }
    events_by_key
}

/// By event, the transactions in which an application committed its business change.
pub(crate) fn application_commits(history: &History) -> BTreeMap<&str, BTreeSet<i64>> {
    let mut transactions: BTreeMap<&str, BTreeSet<i64>> = BTreeMap::new();
    for event in history.events() {
        if let Event::Ordered { event, transaction } = event {
            transactions.entry(event).or_default().insert(*transaction);
        }
    }
    transactions
}

/// A status of an outbox row, and the transaction that committed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutboxTransition {
    pub status: RowStatus,
    pub(crate) transaction: i64,
}

/// By event, the statuses of its outbox row in commit order.
pub(crate) fn outbox_transitions(history: &History) -> BTreeMap<&str, Vec<OutboxTransition>> {
    let mut transitions: BTreeMap<&str, Vec<OutboxTransition>> = BTreeMap::new();
    for event in history.events() {
        if let Event::OutboxRow { event, status, transaction, .. } = event {
            let transition = OutboxTransition { status: *status, transaction: *transaction };
            transitions.entry(event).or_default().push(transition);
        }
    }
    transitions
}

/// A summary of the audit rows of one event and destination.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditedChanges {
    /// The number of effects. An update or delete of an effect by another transaction counts too,
    /// because a handler that overwrites its effect is not idempotent.
    pub(crate) made: u64,
    /// The effect rows that still exist. A service's update or delete of an older row counts as 1.
    pub standing: u64,
    /// The transactions that inserted an effect row.
    inserted_by: BTreeSet<i64>,
    /// Whether a row was inserted or updated, in which case a delete undoes that effect.
    has_written: bool,
    /// The processes that made the changes, by the `application_name` of their connections.
    pub(crate) applications: BTreeSet<String>,
}

impl AuditedChanges {
    /// A reference worker's effect is always an insert, but a service's can be any change.
    fn add(&mut self, row: &AuditRow, by_service: bool) {
        self.applications.insert(row.application.clone());
        match row.operation.as_str() {
            "INSERT" => {
                self.made += 1;
                self.standing += 1;
                self.inserted_by.insert(row.transaction);
            }
            // An update in the inserting transaction is part of the same effect.
            "UPDATE" if self.inserted_by.contains(&row.transaction) => {}
            "DELETE" if by_service && !self.has_written => {
                self.made += 1;
                self.standing = 1;
            }
            "DELETE" => {
                self.made += 1;
                self.standing = self.standing.saturating_sub(1);
            }
            _ => {
                self.made += 1;
                self.standing = self.standing.max(u64::from(by_service));
            }
        }
        self.has_written |= row.operation != "DELETE";
    }
}

/// The database changes of each event and destination, from the final read of the audit table.
pub fn audited_changes(history: &History) -> BTreeMap<EventAndDestination, AuditedChanges> {
    summarize_audit_rows(history, history.audit_rows(ReadKind::Final).collect())
}

/// The database changes of one event, for each destination.
pub(super) fn audited_changes_of(history: &History, event: &str) -> Vec<AuditedChanges> {
    let summaries = history.cached(audited_changes);
    summaries
        .range((event.to_owned(), String::new())..)
        .take_while(|((id, _), _)| id == event)
        .map(|(_, summary)| summary.clone())
        .collect()
}

/// The processes that changed the database for an event, by their `application_name`.
pub(super) fn writers_of(history: &History, event: &str) -> BTreeSet<String> {
    audited_changes_of(history, event)
        .into_iter()
        .flat_map(|summary| summary.applications)
        .collect()
}

/// The database changes at the end of a phase, or `None` if the audit table was not read then.
pub(crate) fn audited_changes_after(
    history: &History,
    phase: &str,
) -> Option<BTreeMap<EventAndDestination, AuditedChanges>> {
    let mut rows = Vec::new();
    for event in history.events() {
        match event {
            Event::AuditRow(row) if row.why == ReadKind::During => rows.push(row),
            Event::AuditRead { after, .. } if after == phase => {
                return Some(summarize_audit_rows(history, rows));
            }
            Event::AuditRead { .. } => rows.clear(),
            _ => {}
        }
    }
    None
}

/// The processes of unmodified services, as audit rows name them.
pub(crate) fn service_processes(history: &History) -> BTreeSet<String> {
    let processes = history.global_events().filter_map(|event| match event {
        Event::Subscribed { process } => Some(process.to_string()),
        _ => None,
    });
    processes.collect()
}

fn summarize_audit_rows(
    history: &History,
    mut rows: Vec<&AuditRow>,
) -> BTreeMap<EventAndDestination, AuditedChanges> {
    let services = service_processes(history);
    rows.sort_by_key(|row| row.audit_seq);
    let mut summaries: BTreeMap<EventAndDestination, AuditedChanges> = BTreeMap::new();
    for row in rows {
        let key = (row.event.clone(), row.destination.clone());
        summaries.entry(key).or_default().add(row, services.contains(&row.application));
    }
    summaries
}

/// The columns of an audited effect row that describe its amount.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct EffectAmount {
    /// The id of the effect row, which stays the same when the row changes.
    pub id: i64,
    /// The event's key.
    pub(crate) entity: String,
    pub(crate) amount: i64,
}

impl EffectAmount {
    /// `None` if the effect has no amount, for example because it was aggregated with others.
    pub(crate) fn from_audit_row(row: &AuditRow) -> Option<Self> {
        serde_json::from_str(&row.values).ok()
    }
}

/// The events that business logic rejected, each with the rejecting destination.
pub(crate) fn rejections(history: &History) -> BTreeSet<EventAndDestination> {
    let rows = history.events().filter_map(|event| match event {
        Event::RejectionRow { event, destination, .. } => {
            Some((event.clone(), destination.clone()))
        }
        _ => None,
    });
    rows.collect()
}

/// Whether a process is a consumer, which is assumed if its role was not recorded. A redriver is
/// not one: the dead letters that it receives are not deliveries to the event's handler.
pub(crate) fn is_consumer(history: &History, process: &Process) -> bool {
    role_of(history, process).is_none_or(|role| role == Role::Consumer)
}

/// The database lock waits, as (waiter, blocker), that were seen while the event was held. Both
/// processes must have received the event by then, or the wait is about something else.
pub(crate) fn lock_waits<'a>(history: &'a History, event: &str) -> Vec<(&'a Process, &'a Process)> {
    let mut receivers = BTreeSet::new();
    let mut blocked = Vec::new();
    for record in history.records_for_event(event) {
        match &record.event {
            Event::ClaimAt(at) if at.point == Failpoint::Received && at.event == event => {
                receivers.insert(&at.process);
            }
            Event::Blocked { event: held, waiter, blocker }
                if held == event
                    && waiter != blocker
                    && [waiter, blocker].iter().all(|process| receivers.contains(process)) =>
            {
                blocked.push((waiter, blocker));
            }
            _ => {}
        }
    }
    blocked
}

/// Whether the runner started any worker in this role.
pub(crate) fn has_worker_with_role(history: &History, role: Role) -> bool {
    let mut events = history.global_events();
    events
        .any(|event| matches!(event, Event::WorkerStarted { role: actual, .. } if *actual == role))
}

/// The role in which the runner started a process.
pub(crate) fn role_of(history: &History, process: &Process) -> Option<Role> {
    history.cached(roles_by_process).get(process).copied()
}

fn roles_by_process(history: &History) -> BTreeMap<Process, Role> {
    let started = history.global_events().rev().filter_map(|event| match event {
        Event::WorkerStarted { process, role, .. } => Some((process.clone(), *role)),
        _ => None,
    });
    started.collect()
}

/// A delivery of an event to a consumer's handler, as the worker reported it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReportedDelivery<'a> {
    /// The sequence number of its record.
    pub(crate) seq: u64,
    /// When the runner received the report, in microseconds since the run started.
    pub at_us: u64,
    /// The worker's report from the `received` failpoint.
    pub at: &'a FailpointHit,
}

/// By event, the deliveries that consumers reported, in order.
pub(crate) fn reported_deliveries(history: &History) -> BTreeMap<&str, Vec<ReportedDelivery<'_>>> {
    let non_consumers = non_consumer_processes(history);
    let mut deliveries: BTreeMap<&str, Vec<ReportedDelivery<'_>>> = BTreeMap::new();
    for record in history.records() {
        if let Event::ClaimAt(at) = &record.event
            && at.point == Failpoint::Received
            && !non_consumers.contains(&at.process)
        {
            let delivery = ReportedDelivery { seq: record.seq, at_us: record.at_us, at };
            deliveries.entry(&at.event).or_default().push(delivery);
        }
    }
    deliveries
}

/// The workers' reports of reaching a failpoint with one event, each with its record, in order.
pub(crate) fn reports_at<'a>(
    history: &'a History,
    event: &str,
    point: Failpoint,
) -> impl Iterator<Item = (&'a Record, &'a FailpointHit)> + use<'a> {
    history.records_for_event(event).filter_map(move |record| match &record.event {
        Event::ClaimAt(hit) if hit.point == point => Some((record, hit)),
        _ => None,
    })
}

/// The processes that the runner started in a role other than consumer.
pub(crate) fn non_consumer_processes(history: &History) -> BTreeSet<&Process> {
    let processes = history.global_events().filter_map(|event| match event {
        Event::WorkerStarted { process, role, .. } if *role != Role::Consumer => Some(process),
        _ => None,
    });
    processes.collect()
}

/// By event, its index in the workload and its key.
pub(crate) fn workload_order(history: &History) -> FxHashMap<&str, (usize, &str)> {
    let planned = history.planned_events().enumerate();
    planned.map(|(index, one)| (one.event.as_str(), (index, one.key.as_str()))).collect()
}

pub(crate) fn is_timeout(event: &Event) -> bool {
    matches!(
        event,
        Event::Waited { met: false, .. }
            | Event::Settle { step: SettleStep::Expected, done: false, .. }
    )
}
