//! Builds short histories for tests: `HistoryBuilder`, and a function for each kind of record.
//!
//! The functions take these short forms:
//!
//! - `ordinal` is the number of a workload event: 7 stands for `e-0007`.
//! - `worker` is a worker's name and incarnation, such as `consumer/1`.
//! - `position` is `partition@offset` on Kafka, and `ledger:entry[:batch index]` on Pulsar.
//!   `full_position` also has the topic, as in `orders/0@3`.

// Several test crates include this module, and each uses only a part of it.
#![allow(dead_code)]

use std::collections::{BTreeMap, BTreeSet};

use ackproof::internals::{
    AuditRow, CallOutcome, CallResult, Cursor, EntryId, Event, Exit, Failpoint, FailpointHit,
    FaultProbe, FaultStage, FaultStep, History, LogEntry, Operation, PlannedEvent, ProbeTiming,
    Process, ReadKind, Record, Role, RowStatus, Scope, SettleStep, TopicCounts, TopicRole,
};

/// The consumer group or subscription of every history that needs only one.
pub const DESTINATION: &str = "shop";

/// A history under construction. Each record advances its clock by one millisecond.
#[derive(Debug, Clone, Default)]
pub struct HistoryBuilder {
    records: Vec<Record>,
    at_us: u64,
}

impl HistoryBuilder {
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends a record. An `Event::Gap` is made to end at the time of its record.
    pub fn and(mut self, mut event: Event) -> Self {
        self.at_us += 1000;
        if let Event::Gap { ended_us, .. } = &mut event {
            *ended_us = self.at_us;
        }
        let seq = self.records.len() as u64;
        self.records.push(Record { seq, at_us: self.at_us, event });
        self
    }

    pub fn extend(self, events: impl IntoIterator<Item = Event>) -> Self {
        events.into_iter().fold(self, Self::and)
    }

    /// Appends the records of another history, and keeps the intervals between them.
    pub fn append(mut self, continuation: HistoryBuilder) -> Self {
        let start_us = self.at_us;
        for record in continuation.records {
            self.at_us = start_us + record.at_us - 1000;
            self = self.and(record.event);
        }
        self
    }

    pub fn wait_ms(mut self, ms: u64) -> Self {
        self.at_us += ms * 1000;
        self
    }

    /// Removes the matching records. The rest get new times, so earlier waits are lost.
    pub fn without(self, should_remove: impl Fn(&Event) -> bool) -> Self {
        let events = self.records.into_iter().map(|record| record.event);
        Self::new().extend(events.filter(|event| !should_remove(event)))
    }

    /// Applies `edit` to every record.
    pub fn edit(mut self, edit: impl Fn(&mut Event)) -> Self {
        for record in &mut self.records {
            edit(&mut record.event);
        }
        self
    }

    pub fn ndjson(&self) -> String {
        let to_line = |record: &Record| serde_json::to_string(record).expect("JSON") + "\n";
        self.records.iter().map(to_line).collect()
    }

    pub fn build(&self) -> History {
        History::parse(&self.ndjson()).expect("a history")
    }
}

/// A scenario with one destination and no redriver, which must end without a backlog.
pub fn default_scope() -> Scope {
    Scope {
        destinations: BTreeSet::from([DESTINATION.to_owned()]),
        redriver: None,
        ack_timeout_ms: None,
        drained: true,
        faults: Vec::new(),
        pins: Vec::new(),
        path: None,
        delivery_cap: 20,
    }
}

pub fn event_id(ordinal: u32) -> String {
    format!("e-{ordinal:04}")
}

pub fn process(worker: &str) -> Process {
    let (name, incarnation) = worker.split_once('/').expect("worker/incarnation");
    Process { worker: name.to_owned(), incarnation: incarnation.parse().expect("a number") }
}

fn payload_hash(ordinal: u32) -> String {
    format!("payload-{ordinal}")
}

fn properties(ordinal: u32) -> BTreeMap<String, String> {
    BTreeMap::from([("event-id".to_owned(), event_id(ordinal))])
}

/// Even ordinals have the key `k0`, and odd ones `k1`.
pub fn planned(ordinal: u32) -> Event {
    Event::Planned(PlannedEvent {
        event: event_id(ordinal),
        key: format!("k{}", ordinal % 2),
        payload_sha256: payload_hash(ordinal),
        properties: properties(ordinal),
        poison: false,
        marked: false,
        amount: None,
    })
}

/// Plans an event as a poison message.
pub fn poison(ordinal: u32) -> Event {
    let Event::Planned(event) = planned(ordinal) else { unreachable!() };
    Event::Planned(PlannedEvent { poison: true, ..event })
}

/// The broker acknowledged a publish at this position of the source topic.
pub fn confirmed(ordinal: u32, position: &str) -> Event {
    publish_result(ordinal, CallOutcome::Ok, Some(&format!("orders/{position}")))
}

pub fn publish_result(ordinal: u32, outcome: CallOutcome, full_position: Option<&str>) -> Event {
    call_result("producer/1", Operation::Publish, ordinal, outcome, full_position)
}

pub fn call_result(
    worker: &str,
    operation: Operation,
    ordinal: u32,
    outcome: CallOutcome,
    full_position: Option<&str>,
) -> Event {
    Event::ClaimResult(CallResult {
        process: process(worker),
        operation,
        event: event_id(ordinal),
        outcome,
        delivery: None,
        position: full_position.map(|text| text.parse().expect("a position")),
        error: None,
    })
}

pub fn failpoint_hit(worker: &str, point: Failpoint, ordinal: u32) -> Event {
    Event::ClaimAt(FailpointHit {
        process: process(worker),
        point,
        event: event_id(ordinal),
        delivery: 1,
        redelivery_count: None,
        position: None,
        fingerprint: None,
        held: false,
    })
}

/// A worker reports a delivery.
pub fn received(worker: &str, ordinal: u32) -> Event {
    failpoint_hit(worker, Failpoint::Received, ordinal)
}

/// A delivery from this position of the source topic.
pub fn received_at(worker: &str, ordinal: u32, position: &str) -> Event {
    let Event::ClaimAt(hit) = received(worker, ordinal) else { unreachable!() };
    let position = Some(format!("orders/{position}").parse().expect("a position"));
    Event::ClaimAt(FailpointHit { position, ..hit })
}

pub fn acked(worker: &str, ordinal: u32) -> Event {
    call_result(worker, Operation::Ack, ordinal, CallOutcome::Ok, None)
}

pub fn started(worker: &str, role: Role) -> Event {
    Event::WorkerStarted { process: process(worker), pid: 1, role, pattern: String::from("inbox") }
}

/// The audit row of an `INSERT` in a transaction of its own, whose id is `seq`.
pub fn effect(seq: i64, worker: &str, ordinal: u32) -> Event {
    audit_row(seq, "INSERT", seq, worker, ordinal)
}

/// A row of the audit table at the final read.
pub fn audit_row(seq: i64, operation: &str, transaction: i64, worker: &str, ordinal: u32) -> Event {
    Event::AuditRow(AuditRow {
        audit_seq: seq,
        operation: operation.to_owned(),
        transaction,
        backend_pid: 1,
        application: worker.to_owned(),
        event: event_id(ordinal),
        destination: DESTINATION.to_owned(),
        values: String::new(),
        why: ReadKind::Final,
    })
}

/// An outbox application committed its business change (an order) for this event.
pub fn order_row(ordinal: u32, transaction: i64) -> Event {
    Event::Ordered { event: event_id(ordinal), transaction }
}

/// The event's outbox row reached this status.
pub fn outbox_row(ordinal: u32, status: RowStatus, transaction: i64) -> Event {
    Event::OutboxRow {
        outbox: String::from("orders"),
        event: event_id(ordinal),
        status,
        transaction,
    }
}

/// The final read of a topic. Each message is an ordinal and a position.
pub fn final_read(topic: TopicRole, messages: &[(u32, &str)]) -> Vec<Event> {
    topic_read(topic, ReadKind::Final, messages)
}

/// A complete read of a topic: its messages, and the record that ends the read.
pub fn topic_read(topic: TopicRole, kind: ReadKind, messages: &[(u32, &str)]) -> Vec<Event> {
    let mut events = Vec::new();
    for &(ordinal, position) in messages {
        events.push(log_entry(topic, kind, ordinal, position));
    }
    events.push(Event::LogRead { topic, why: kind, entries: messages.len() as u64 });
    events
}

/// Gives each message of a topic read the key that `planned` gives its event.
pub fn with_keys(mut events: Vec<Event>) -> Vec<Event> {
    for event in &mut events {
        if let Event::LogEntry(message) = event {
            let ordinal = message.event.as_deref().and_then(|id| id[2..].parse::<u32>().ok());
            message.key = ordinal.map(|n| format!("k{}", n % 2));
        }
    }
    events
}

pub fn log_entry(topic: TopicRole, kind: ReadKind, ordinal: u32, position: &str) -> Event {
    let topic_name = match topic {
        TopicRole::Source => "orders",
        TopicRole::DeadLetter => "letters",
        TopicRole::Retry => "retries",
    };
    Event::LogEntry(LogEntry {
        topic,
        why: kind,
        position: format!("{topic_name}/{position}").parse().expect("a position"),
        event: Some(event_id(ordinal)),
        key: None,
        event_time_ms: None,
        payload_sha256: payload_hash(ordinal),
        payload_bytes: 9,
        properties: properties(ordinal),
        aborted: false,
    })
}

/// Marks a log entry as written by an aborted transaction.
pub fn aborted(event: Event) -> Event {
    let Event::LogEntry(message) = event else { unreachable!() };
    Event::LogEntry(LogEntry { aborted: true, ..message })
}

/// A Kafka group's committed offset in partition 0.
pub fn committed(next_offset: i64) -> Cursor {
    Cursor::Committed(vec![(0, next_offset)])
}

/// A Pulsar cursor that has acknowledged everything up to and including this entry.
pub fn mark_delete_at(last_acked: EntryId) -> Cursor {
    Cursor::MarkDelete { mark_delete: last_acked, acked_ranges: Vec::new() }
}

/// The final read of the default destination's cursor in the source topic.
pub fn final_cursor(cursor: Cursor) -> Event {
    cursor_read(TopicRole::Source, DESTINATION, ReadKind::Final, cursor)
}

pub fn cursor_read(topic: TopicRole, destination: &str, kind: ReadKind, cursor: Cursor) -> Event {
    Event::Stands { topic, destination: destination.to_owned(), why: kind, cursor }
}

/// The broker's statistics for the DLQ.
pub fn dlq_counts(kind: ReadKind, messages_in: u64, subscriptions: &[&str]) -> Event {
    Event::TopicCounts(TopicCounts {
        topic: TopicRole::DeadLetter,
        why: kind,
        exists: true,
        messages_in: Some(messages_in),
        retained: None,
        subscriptions: subscriptions.iter().map(|name| (*name).to_owned()).collect(),
        messages_out: None,
    })
}

/// The broker's final count of deliveries from the source topic.
pub fn source_counts(messages_out: u64) -> Event {
    Event::TopicCounts(TopicCounts {
        topic: TopicRole::Source,
        why: ReadKind::Final,
        exists: true,
        messages_in: None,
        retained: None,
        subscriptions: vec![DESTINATION.to_owned()],
        messages_out: Some(messages_out),
    })
}

pub fn settle_done(step: SettleStep) -> Event {
    settle_result(step, true)
}

pub fn settle_result(step: SettleStep, done: bool) -> Event {
    Event::Settle { step, done, detail: String::new() }
}

/// The final reads succeeded. Most checks of the final state are inconclusive without this record.
pub fn reads_done() -> Event {
    settle_done(SettleStep::FinalReads)
}

pub fn fault_step(fault_id: &str, stage: FaultStage) -> Event {
    Event::Fault(FaultStep { fault: fault_id.to_owned(), stage })
}

/// A failpoint triggered a fault. The event now belongs to the event set `struck`.
pub fn triggered(fault_id: &str, worker: &str, point: Failpoint, ordinal: u32) -> Event {
    let stage = FaultStage::Triggered {
        process: Some(process(worker)),
        point: Some(point),
        event: Some(event_id(ordinal)),
    };
    fault_step(fault_id, stage)
}

pub fn killed(fault_id: &str, worker: &str) -> Event {
    let stage = FaultStage::Killed { process: process(worker), signal: 9, exit: Exit::Signal(9) };
    fault_step(fault_id, stage)
}

/// A worker was paused at a failpoint for `held_ms`, and has been released.
pub fn held(fault_id: &str, worker: &str, held_ms: u64) -> Event {
    let stage = FaultStage::Held {
        process: process(worker),
        held_us: held_ms * 1000,
        until: String::from("received elsewhere"),
        reached: true,
    };
    fault_step(fault_id, stage)
}

/// The runner confirmed that the DLQ topic does not exist.
pub fn dlq_withheld(fault_id: &str) -> Event {
    let piece = String::from("dead_letter_topic");
    let proof = String::from("unknown topic");
    fault_step(fault_id, FaultStage::Withheld { piece, proof, absent: true })
}

pub fn healed(fault_id: &str) -> Event {
    fault_step(fault_id, FaultStage::Healed { proof: String::from("it is there"), verified: true })
}

/// The runner unloaded and trimmed a topic through Pulsar's admin API.
pub fn admin_action(fault_id: &str) -> Event {
    let action = String::from("unload_and_trim");
    let answer = String::from("204, 204");
    fault_step(fault_id, FaultStage::Administered { action, answer, took_effect: true })
}

/// An event's state just before or after a fault. Its message is at offset `ordinal - 1`.
pub fn probe(fault_id: &str, when: ProbeTiming, ordinal: u32, effects: u64, acked: bool) -> Event {
    Event::Probe(FaultProbe {
        fault: fault_id.to_owned(),
        when,
        event: event_id(ordinal),
        destination: DESTINATION.to_owned(),
        effects,
        acked: Some(acked),
        position: Some(format!("orders/0@{}", ordinal - 1).parse().expect("a position")),
        redriven: None,
    })
}

/// A probe that also has the number of dead letters recorded as redriven.
pub fn redrive_probe(fault_id: &str, when: ProbeTiming, ordinal: u32, redriven: u64) -> Event {
    let Event::Probe(state) = probe(fault_id, when, ordinal, 0, false) else { unreachable!() };
    Event::Probe(FaultProbe { redriven: Some(redriven), ..state })
}

/// The consumer rejected the event for a business reason.
pub fn rejected(ordinal: u32) -> Event {
    let reason = String::from("out of stock");
    Event::RejectionRow { event: event_id(ordinal), destination: DESTINATION.to_owned(), reason }
}

/// A row of the redrive progress table.
pub fn redriven(ordinal: u32) -> Event {
    Event::RedriveRow { redrive: String::from("r"), event: event_id(ordinal), at_us: None }
}

/// Like `redriven`, with a timestamp `ms` after the start of 2026.
pub fn redriven_at(ordinal: u32, ms: i64) -> Event {
    let at_us = Some(1_767_225_600_000_000 + ms * 1000);
    Event::RedriveRow { redrive: String::from("r"), event: event_id(ordinal), at_us }
}

/// A sample of a worker's connections: how many use the proxy, and the addresses of the others.
pub fn sockets(worker: &str, proxied: u32, direct: &[&str]) -> Event {
    Event::Sockets {
        why: String::from("hold"),
        process: process(worker),
        through_links: proxied,
        direct: direct.iter().map(|address| (*address).to_owned()).collect(),
    }
}

/// The runner's longest scheduling stall during the unit.
pub fn health(largest_gap_ms: u64) -> Event {
    Event::Health { largest_gap_us: largest_gap_ms * 1000, load_1m: 1.0, steal_ticks: 0 }
}
