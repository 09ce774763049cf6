//! Counts the backlog of a Kafka consumer that stores its offsets elsewhere, and commits them only
//! for monitoring. If it loses its last commit, nothing is redelivered, so it never repeats that.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

use super::{quiescence, topics};
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, LogEntry, Process};
use crate::names::TopicRole;
use crate::run::unit::context::UnitContext;
use crate::servers::brokers::input_topics::joint_partition;
use crate::servers::brokers::{BrokerError, UnitNames};
use crate::wire::operation::{PartitionChange, PartitionStep};

/// The responses that accept a commit. Fetches and assignments are observed for other reasons.
const COMMIT_RESPONSES: [&str; 2] = ["OffsetCommitResponse", "EndTxnResponse"];

#[derive(Debug, Default)]
pub(crate) struct StoredOffsets {
    /// By topic and partition.
    starts: Mutex<BTreeMap<String, BTreeMap<i32, Starts>>>,
    /// By topic and group: whether the readers have started after the latest backlog.
    is_backlog_skipped: Mutex<BTreeMap<(String, String), bool>>,
}

type Starts = BTreeMap<Process, Start>;

#[derive(Debug)]
struct Start {
    /// The lowest that the process has fetched since it gained the partition.
    offset: i64,
    /// For these groups, a later commit has replaced it. That commit can be a stale one.
    superseded_in: BTreeSet<String>,
}

impl StoredOffsets {
    pub(crate) fn note(&self, process: &Process, changes: &[PartitionChange]) {
        for PartitionChange { topic, partition, step } in changes {
            let mut by_topic = self.starts.lock();
            let starts = by_topic.entry(topic.clone()).or_default().entry(*partition).or_default();
            match step {
                PartitionStep::Assigned => drop(starts.remove(process)),
                PartitionStep::Fetched { offset } => {
                    let first = Start { offset: *offset, superseded_in: BTreeSet::new() };
                    let start = starts.entry(process.clone()).or_insert(first);
                    start.offset = start.offset.min(*offset);
                }
                PartitionStep::Committed { group } => {
                    for start in starts.values_mut() {
                        start.superseded_in.insert(group.clone());
                    }
                }
            }
        }
    }

    /// Each partition in which one of the readers has started since the group's last commit, with
    /// the offset.
    fn starts_in(&self, topic: &str, group: &str, readers: &[Process]) -> Vec<(i32, i64)> {
        let by_topic = self.starts.lock();
        let latest_start = |(partition, starts): (&i32, &Starts)| {
            let of_readers = readers.iter().filter_map(|reader| starts.get(reader));
            let current = of_readers.filter(|start| !start.superseded_in.contains(group));
            Some((*partition, current.map(|start| start.offset).max()?))
        };
        by_topic.get(topic).into_iter().flatten().filter_map(latest_start).collect()
    }
}

pub(super) fn observes(frame_kind: &str) -> bool {
    COMMIT_RESPONSES.contains(&frame_kind)
}

/// The number of messages that a group has not acknowledged, or 0 if its idle readers have chosen
/// to start after all of them.
pub(super) async fn backlog(
    context: &UnitContext,
    names: &UnitNames,
    role: TopicRole,
    group: &str,
) -> Result<u64, BrokerError> {
    let backlog = context.broker.backlog(names, role, group).await?;
    let is_skipped = backlog > 0 && starts_after_backlog(context, names, role, group).await?;
    let mut latest = context.supervisor().stored_offsets.is_backlog_skipped.lock();
    let key = (names.topic(role).to_owned(), group.to_owned());
    if backlog == 0 {
        latest.remove(&key);
    } else {
        latest.insert(key, is_skipped);
    }
    Ok(if is_skipped { 0 } else { backlog })
}

/// Tells the checks of each destination whose last backlog did not count.
pub(super) fn record(context: &UnitContext) {
    let names = &context.names;
    let latest = context.supervisor().stored_offsets.is_backlog_skipped.lock();
    for (destination, group) in &names.destinations {
        let is_skipped = |role| latest.get(&(names.topic(role).to_owned(), group.clone())).copied();
        let outcomes = [TopicRole::Source, TopicRole::Retry].map(is_skipped);
        if outcomes.contains(&Some(true)) && !outcomes.contains(&Some(false)) {
            context.recorder.record(Event::SelfManaged { destination: destination.clone() });
        }
    }
}

async fn starts_after_backlog(
    context: &UnitContext,
    names: &UnitNames,
    role: TopicRole,
    group: &str,
) -> Result<bool, BrokerError> {
    // A busy consumer may still seek back.
    if !quiescence::is_idle(context) {
        return Ok(false);
    }
    let starts = find_starts(context, names.topic(role), group);
    if starts.is_empty() {
        return Ok(false);
    }
    let committed = context.broker.cursor(names, role, group).await?;
    let counts = context.progress().event_counts();
    let has_received_all = counts.received >= counts.confirmed;
    let Some(resumed) = advance(&committed, &starts, has_received_all) else { return Ok(false) };
    // Offsets alone cannot tell, because a transaction marker takes one too.
    let mut is_skipped = true;
    let mut examine = |entries: Vec<LogEntry>| {
        let is_done = |entry: &LogEntry| entry.aborted || resumed.acknowledges(&entry.position);
        is_skipped &= entries.iter().all(is_done);
    };
    context.broker.stream_log(names, role, &mut examine).await?;
    Ok(is_skipped)
}

/// By partition, as the topic's cursor numbers them. That of the source covers all input topics.
fn find_starts(context: &UnitContext, topic: &str, group: &str) -> BTreeMap<i32, i64> {
    let covered_topics = match context.progress().feed.inputs.get() {
        Some(inputs) if topic == context.names.source => inputs.topics.clone(),
        _ => vec![topic.to_owned()],
    };
    let mut starts = BTreeMap::new();
    for (index, topic) in covered_topics.iter().enumerate() {
        let readers = running_readers(context, topic, group);
        let in_topic = context.supervisor().stored_offsets.starts_in(topic, group, &readers);
        for (partition, offset) in in_topic {
            starts.insert(joint_partition(index, partition), offset);
        }
    }
    starts
}

/// A fetch names no group, so a worker must not read the topic with another one too.
fn running_readers(context: &UnitContext, topic: &str, group: &str) -> Vec<Process> {
    let reads_with_group = |worker: &&String| {
        let mut reads = topics::reads_of(context, worker);
        reads.retain(|read| read.topic == topic);
        matches!(reads.as_slice(), [only] if only.group.as_deref() == Some(group))
    };
    let workers = context.unit.workers.keys().filter(reads_with_group);
    workers.flat_map(|worker| context.services().running_instances(worker)).collect()
}

/// Moves each partition up to its start, or returns `None` if none moves. Without a committed
/// offset, a start after events that were never received is only the client's reset policy.
fn advance(cursor: &Cursor, starts: &BTreeMap<i32, i64>, has_received_all: bool) -> Option<Cursor> {
    let Cursor::Committed(committed) = cursor else { return None };
    let mut offsets = BTreeMap::from_iter(committed.iter().copied());
    let mut has_moved = false;
    for (&partition, &start) in starts {
        let next = offsets.get(&partition).copied().or(has_received_all.then_some(0));
        if next.is_some_and(|next| next < start) {
            offsets.insert(partition, start);
            has_moved = true;
        }
    }
    has_moved.then(|| Cursor::Committed(offsets.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use super::PartitionStep::{Assigned, Committed, Fetched};
    use super::*;

    fn process(incarnation: u32) -> Process {
        Process { worker: String::from("consumer"), incarnation }
    }

    /// The start of process 1 in the group `billing`, after these steps of each process.
    fn start_after<const N: usize>(steps: [(u32, PartitionStep); N]) -> Option<i64> {
        let offsets = StoredOffsets::default();
        for (incarnation, step) in steps {
            let change = PartitionChange { topic: String::from("orders"), partition: 0, step };
            offsets.note(&process(incarnation), &[change]);
        }
        offsets.starts_in("orders", "billing", &[process(1)]).pop().map(|(_, offset)| offset)
    }

    #[test]
    fn a_process_owes_a_commit_for_all_that_it_has_read() {
        assert_eq!(start_after([4, 7].map(|offset| (1, Fetched { offset }))), Some(4));
        assert_eq!(start_after([7, 4, 7].map(|offset| (1, Fetched { offset }))), Some(4));
    }

    #[test]
    fn a_process_starts_again_only_when_it_gains_the_partition() {
        let with_assignment_to = |incarnation| {
            [(1, Fetched { offset: 0 }), (incarnation, Assigned), (1, Fetched { offset: 7 })]
        };
        assert_eq!(start_after(with_assignment_to(1)), Some(7));
        assert_eq!(start_after(with_assignment_to(2)), Some(0));
    }

    #[test]
    fn a_start_does_not_excuse_a_later_commit_that_moves_the_group_back() {
        let with_commit_of = |group: &str| {
            let commit = Committed { group: group.to_owned() };
            [(1, Fetched { offset: 7 }), (2, commit), (1, Fetched { offset: 7 })]
        };
        assert_eq!(start_after(with_commit_of("billing")), None);
        assert_eq!(start_after(with_commit_of("shipping")), Some(7));
    }

    #[test]
    fn a_start_advances_only_its_own_partition() {
        let cursor = Cursor::Committed(vec![(0, 7), (1, 3)]);
        let with_start = |partition, offset| advance(&cursor, &[(partition, offset)].into(), true);
        assert_eq!(with_start(0, 8), Some(Cursor::Committed(vec![(0, 8), (1, 3)])));
        assert_eq!(with_start(0, 7), None);
        assert_eq!(with_start(0, 6), None);
        assert_eq!(with_start(2, 0), None);
        assert_eq!(advance(&Cursor::Absent, &[(0, 8)].into(), true), None);
    }

    #[test]
    fn a_start_without_a_commit_counts_only_if_every_event_was_received() {
        let uncommitted = Cursor::Committed(Vec::new());
        let starts = &[(0, 8)].into();
        assert_eq!(advance(&uncommitted, starts, true), Some(Cursor::Committed(vec![(0, 8)])));
        assert_eq!(advance(&uncommitted, starts, false), None);
    }
}
