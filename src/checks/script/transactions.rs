//! The promise that a Kafka transaction takes effect whole, and only if it is committed.

use std::collections::{BTreeMap, BTreeSet};

use super::commits;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, Message, Trace};
use crate::checks::spec::script::Action;
use crate::names::Position;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Committed,
    /// The application never asked to commit it.
    Aborted,
    /// Its commit failed or did not return. A later abort proves nothing, because the commit may
    /// have come first.
    Unknown,
}

pub(super) struct Transaction {
    pub(super) outcome: Outcome,
    pub(super) began: u64,
    /// When its first commit was invoked.
    pub(super) committing: Option<u64>,
    /// When its last commit or abort, or the close of its producer, returned.
    pub(super) ended: Option<u64>,
    /// Its `send` and `send_offsets` calls, as indexes into `Trace::calls`.
    calls: Vec<usize>,
}

impl Transaction {
    pub(super) fn calls<'t, 'a>(
        &'t self,
        trace: &'t Trace<'a>,
    ) -> impl Iterator<Item = &'t Call<'a>> {
        self.calls.iter().map(|index| &trace.calls[*index])
    }

    fn end_with(&mut self, end: &Call<'_>, calls: &[Call<'_>]) {
        // A send that races with the end may belong to the next transaction.
        self.calls.retain(|index| calls[*index].precedes(end));
        self.ended = end.returned;
        if end.action == Action::CommitTransaction {
            self.committing.get_or_insert(end.invoked);
            self.outcome = end.succeeded().map_or(Outcome::Unknown, |_| Outcome::Committed);
        }
    }
}

/// Finds the transactions of a trace, and links each message to its own.
pub(super) fn link(trace: &mut Trace<'_>) {
    let mut open_by_producer = BTreeMap::new();
    for (index, call) in trace.calls.iter().enumerate() {
        if call.action == Action::BeginTransaction && call.succeeded().is_some() {
            open_by_producer.insert(call.client(), trace.transactions.len());
            trace.transactions.push(Transaction {
                outcome: Outcome::Aborted,
                began: call.invoked,
                committing: None,
                ended: None,
                calls: Vec::new(),
            });
        }
        let Some(number) = open_by_producer.get(call.client()) else { continue };
        let transaction = &mut trace.transactions[*number];
        match call.action {
            Action::Send | Action::SendOffsets if transaction.ended.is_none() => {
                transaction.calls.push(index);
            }
            Action::CommitTransaction | Action::AbortTransaction | Action::CloseProducer => {
                transaction.end_with(call, &trace.calls);
                if call.succeeded().is_some() {
                    open_by_producer.remove(call.client());
                }
            }
            _ => {}
        }
    }
    for (number, transaction) in trace.transactions.iter().enumerate() {
        let sends = transaction.calls.iter().map(|index| trace.calls[*index].invocation);
        for event in sends.flat_map(|send| &send.events) {
            trace.messages.entry(event).or_default().transaction = Some(number);
        }
    }
    for entry in trace.committed_log.iter().flatten() {
        let message = entry.event.as_deref().and_then(|event| trace.messages.get_mut(event));
        if let Some(message) = message {
            message.committed_copies += 1;
        }
    }
}

pub(super) fn atomic(trace: &Trace<'_>, results: &mut Results) {
    if trace.transactions.is_empty() {
        return;
    }
    if trace.committed_log.is_none() {
        results.mark_check_undecided("the committed log was not read");
    }
    for transaction in &trace.transactions {
        results.count_item();
        let messages = transaction.calls(trace).flat_map(|send| trace.messages_of(send));
        let messages: Vec<_> = messages.collect();
        for (event, message) in &messages {
            check_reads(trace, results, transaction, event, message);
        }
        if trace.committed_log.is_some() {
            check_writes(results, transaction.outcome, &messages);
        }
    }
    commits::check_aborted_offsets(trace, results);
}

fn check_reads(
    trace: &Trace<'_>,
    results: &mut Results,
    transaction: &Transaction,
    event: &str,
    message: &Message<'_>,
) {
    let is_aborted = transaction.outcome == Outcome::Aborted;
    let is_in_log = message.committed_copies > 0;
    if is_aborted && is_in_log {
        let reason = "aborted read: it is in the committed log, but its commit was never requested";
        return results.fail(Kind::AbortedRead, event, reason);
    }
    let Some(read) = message.received.first().filter(|_| trace.reads_committed()) else { return };
    let is_aborted_in_log = trace.committed_log.is_some() && !is_in_log;
    if is_aborted || is_aborted_in_log {
        let reason = "aborted read: a `read_committed` consumer received it";
        results.fail_after(Kind::AbortedRead, Some(Action::Receive), event, reason);
    } else if transaction.committing.is_some_and(|committing| read.at < committing) {
        let reason = "a `read_committed` consumer received it before its commit";
        results.fail(Kind::UncommittedRead, event, reason);
    }
}

fn check_writes(results: &mut Results, outcome: Outcome, messages: &[(&str, &Message<'_>)]) {
    let committed = messages.iter().find(|(_, message)| message.committed_copies > 0);
    let is_missing =
        |message: &Message<'_>| message.is_confirmed() && message.committed_copies == 0;
    for (event, _) in messages.iter().filter(|(_, message)| is_missing(message)) {
        match (outcome, committed) {
            (Outcome::Aborted, _) | (Outcome::Unknown, None) => {}
            (Outcome::Committed, None) => {
                let reason = "lost write: its commit succeeded, but it is not in the committed log";
                results.fail(Kind::LostWrite, event, reason);
            }
            (_, Some((other, _))) => {
                let reason =
                    format!("torn transaction: {other} is in the committed log without it");
                results.fail(Kind::TornTransaction, event, reason);
            }
        }
    }
}

/// The positions that no consumer may skip. Markers and aborted records leave gaps between them.
pub(super) fn committed_positions<'a>(trace: &Trace<'a>) -> BTreeSet<&'a Position> {
    trace.committed_log.iter().flatten().map(|entry| &entry.position).collect()
}
