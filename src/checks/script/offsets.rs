//! Follows the position of each Kafka consumer in each partition. It finds where a position jumped,
//! where a consumer started from the committed offset, and which offsets were committed.

use std::collections::BTreeMap;

use super::clients::{Partition, partition_of};
use super::excuses::Effect;
use super::periods::FOREVER;
use super::trace::{Call, Received, SECOND, Trace};
use super::transactions::{Outcome, Transaction};
use crate::checks::spec::script::Action;
use crate::evidence::event::Event;
use crate::evidence::event::script::{AssignmentChange, Delivery, ScriptRecord};
use crate::names::LogCoordinates;

/// A transaction's offsets appear after its commit returns, and not every consumer waits for them.
const MARKER_TIME: u64 = SECOND;

/// A record that does not follow the consumer's previous record or its seek, without a reason.
pub(super) struct Jump<'a> {
    pub(super) delivery: &'a Delivery,
    pub(super) offset: i64,
    pub(super) expected: i64,
}

/// The first record that a consumer received after it had read the committed offset.
pub(super) struct Start<'a> {
    pub(super) received: Received<'a>,
    pub(super) offset: i64,
    /// The consumer read the committed offset after this time.
    pub(super) assigned: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CommitState {
    /// The commit succeeded, for a consumer that had the partition throughout.
    Confirmed,
    Possible,
    /// The commit was sent to a transaction that was aborted.
    Aborted,
}

/// A commit of one partition, which took effect between two times, if at all.
#[derive(Clone, Copy)]
pub(super) struct Commit {
    /// The offset of the next record.
    pub(super) offset: i64,
    pub(super) from: u64,
    pub(super) until: u64,
    pub(super) state: CommitState,
    /// `None` for an auto-commit.
    pub(super) call: Option<Action>,
}

#[derive(Clone, Copy)]
struct ConsumerPosition<'a> {
    /// `None` after a failed seek.
    next: Option<i64>,
    /// The last record, or the target of a seek.
    record: Received<'a>,
    is_from_seek: bool,
}

#[derive(Default)]
pub(super) struct Offsets<'a> {
    pub(super) jumps: Vec<Jump<'a>>,
    pub(super) starts: Vec<Start<'a>>,
    commits: BTreeMap<Partition<'a>, Vec<Commit>>,
    /// By consumer.
    positions: BTreeMap<&'a str, BTreeMap<Partition<'a>, ConsumerPosition<'a>>>,
}

impl<'a> Offsets<'a> {
    pub(super) fn of(trace: &Trace<'a>) -> Self {
        let mut offsets = Self::default();
        if !trace.has_offsets() {
            return offsets;
        }
        for record in trace.history.records() {
            let Event::Script(script_record) = &record.event else { continue };
            match script_record {
                ScriptRecord::Delivered(delivery) => {
                    offsets.advance(trace, trace.deliveries[&delivery.delivery]);
                }
                // A call can be queued behind a receive, so only its return has a place among the
                // consumer's deliveries.
                ScriptRecord::Returned { id, .. } => {
                    trace.call(*id).into_iter().for_each(|call| offsets.apply(trace, call));
                }
                ScriptRecord::Rebalanced {
                    client,
                    change: Some(AssignmentChange::Revoked(all)),
                } => {
                    for (topic, index) in all {
                        offsets.revoke(trace, client, (topic, *index), record.at_us);
                    }
                }
                _ => {}
            }
        }
        for call in trace.calls.iter().filter(|call| call.returned.is_none()) {
            offsets.apply(trace, call);
        }
        for transaction in &trace.transactions {
            offsets.apply_transaction(trace, transaction);
        }
        offsets
    }

    /// The commits of its partition that may have come before a start.
    pub(super) fn commits_before(&self, start: &Start<'a>) -> impl Iterator<Item = &Commit> {
        let at = start.received.at;
        let commits = self.commits.get(&partition_of(start.received.delivery));
        commits.into_iter().flatten().filter(move |commit| commit.from < at)
    }

    fn set_position(&mut self, position: ConsumerPosition<'a>) -> Option<ConsumerPosition<'a>> {
        let delivery = position.record.delivery;
        self.positions.entry(&delivery.client).or_default().insert(partition_of(delivery), position)
    }

    fn add_commit(&mut self, record: Received<'a>, commit: Commit) {
        self.commits.entry(partition_of(record.delivery)).or_default().push(commit);
    }

    fn advance(&mut self, trace: &Trace<'a>, received: Received<'a>) {
        let delivery = received.delivery;
        let offset = offset_of(delivery);
        let next = Some(offset.saturating_add(1));
        let previous =
            self.set_position(ConsumerPosition { next, record: received, is_from_seek: false });
        let consumer = trace.client(&delivery.client);
        if trace.excuses.allow(Effect::ConsumerFatal, consumer.opened, received.at) {
            return;
        }
        if let Some(previous) = previous {
            let Some(expected) = previous.next.filter(|next| *next != offset) else { return };
            if !may_have_lost(trace, previous.record, received.at) {
                return self.jumps.push(Jump { delivery, offset, expected });
            }
            // It may have kept its position: a transaction's marker also leaves a gap.
            if previous.is_from_seek || offset > expected {
                return;
            }
        }
        let mut rebalances = consumer.rebalances_in(0, received.at).iter();
        let assignment =
            rebalances.rfind(|one| one.is_assignment() && one.concerns(partition_of(delivery)));
        let assigned = assignment.map_or(consumer.opened, |assignment| assignment.at);
        self.starts.push(Start { received, offset, assigned });
    }

    fn apply(&mut self, trace: &Trace<'a>, call: &Call<'a>) {
        match call.action {
            Action::Seek => self.seek(trace, call),
            Action::Commit | Action::CommitAsync => {
                for last in trace.last_by_partition(call).into_values() {
                    self.add_commit(last, commit_after(trace, call, last));
                }
            }
            Action::CommitPosition => {
                let positions = self.positions.get(call.client()).cloned().unwrap_or_default();
                for position in positions.into_values() {
                    let mut commit = commit_after(trace, call, position.record);
                    if position.is_from_seek {
                        commit.offset -= 1;
                        commit.state = CommitState::Possible;
                    }
                    self.add_commit(position.record, commit);
                }
            }
            _ => {}
        }
    }

    fn seek(&mut self, trace: &Trace<'a>, seek: &Call<'a>) {
        for target in trace.last_by_partition(seek).into_values() {
            let offset = offset_of(target.delivery);
            let next = seek.succeeded().map(|_| offset);
            self.set_position(ConsumerPosition { next, record: target, is_from_seek: true });
            if trace.consumer_has("enable.auto.commit") {
                let until = trace.client(seek.client()).closed.unwrap_or(FOREVER);
                let state = CommitState::Possible;
                let commit = Commit { offset, from: seek.invoked, until, state, call: None };
                self.add_commit(target, commit);
            }
        }
    }

    /// Some clients commit their position before they give up a partition.
    fn revoke(&mut self, trace: &Trace<'a>, consumer: &str, partition: Partition<'a>, at: u64) {
        let commits_first = trace.consumer_has("enable.auto.commit")
            && trace.consumer_has("auto_commit_before_revoke");
        let position = self.positions.get(consumer).and_then(|all| all.get(&partition));
        let Some(&ConsumerPosition { next: Some(offset), record, .. }) = position else { return };
        let client = trace.client(consumer);
        // A close does not wait for a rebalance that is in progress, which can refuse its commit.
        let may_be_refused =
            client.is_closing_by(at) && trace.excuses.allow(Effect::OwnershipError, at, at);
        if commits_first
            && !may_be_refused
            && !client.was_reassigned(partition, record.at, at.saturating_sub(1))
            && !trace.excuses.allow(Effect::LostAck, record.at, at)
        {
            let state = CommitState::Confirmed;
            let commit = Commit { offset, from: record.at, until: at, state, call: None };
            self.add_commit(record, commit);
        }
    }

    fn apply_transaction(&mut self, trace: &Trace<'a>, transaction: &Transaction) {
        let is_manual = !trace.consumer_has("enable.auto.commit");
        for call in transaction.calls(trace) {
            for last in trace.last_by_partition(call).into_values() {
                let sent = commit_after(trace, call, last);
                let ended = transaction.ended.unwrap_or(FOREVER);
                let lag = if trace.reads_committed() { 0 } else { MARKER_TIME };
                let (state, until) = match transaction.outcome {
                    Outcome::Aborted => (CommitState::Aborted, ended),
                    Outcome::Committed if is_manual => (sent.state, ended.saturating_add(lag)),
                    Outcome::Committed | Outcome::Unknown => (CommitState::Possible, FOREVER),
                };
                self.add_commit(last, Commit { until, state, ..sent });
            }
        }
    }
}

/// The commit of the offset that follows a record.
fn commit_after(trace: &Trace<'_>, call: &Call<'_>, record: Received<'_>) -> Commit {
    let (from, returned) = call.period();
    let is_synchronous = call.succeeded().is_some() && call.action != Action::CommitAsync;
    // The request of an asynchronous commit can meet a fault after the call has returned.
    let trouble_end = trace.excuses.last_end(Effect::LostAck, returned.saturating_add(SECOND));
    let trouble_end = trouble_end.filter(|end| *end >= from);
    let may_be_overwritten = trouble_end.is_some() && trace.consumer_has("enable.auto.commit");
    let is_confirmed =
        is_synchronous && !may_be_overwritten && !may_have_lost(trace, record, returned);
    Commit {
        offset: offset_of(record.delivery).saturating_add(1),
        from,
        until: trouble_end.filter(|_| !is_synchronous).unwrap_or(0).max(returned),
        state: if is_confirmed { CommitState::Confirmed } else { CommitState::Possible },
        call: Some(call.action),
    }
}

/// Whether the consumer of a record may have lost its partition by `time`.
fn may_have_lost(trace: &Trace<'_>, record: Received<'_>, time: u64) -> bool {
    let consumer = trace.client(&record.delivery.client);
    let partition = partition_of(record.delivery);
    // A client that rebalances in the background can report that before the records of its poll.
    let polled = trace.receive_of(record).map_or(record.at, |receive| receive.invoked);
    let mut during_poll = consumer.rebalances_in(polled, record.at).iter();
    let is_reported_early = during_poll.any(|rebalance| match rebalance.change {
        Some(_) => !rebalance.is_assignment() && rebalance.concerns(partition),
        // The first assignment of a lone consumer takes nothing away.
        None => trace.excuses.allow(Effect::SeveralConsumers, rebalance.at, rebalance.at),
    });
    is_reported_early || consumer.was_reassigned(partition, record.at, time)
}

fn offset_of(delivery: &Delivery) -> i64 {
    match delivery.position.place {
        LogCoordinates::Offset { offset, .. } => offset,
        LogCoordinates::Entry { entry, .. } => entry,
    }
}
