//! Recognises a Kafka consumer that stores its offsets elsewhere, and commits them only for
//! monitoring. If it loses its last commit, nothing is redelivered, so it never repeats that.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use super::quiescence;
use crate::brokers::UnitNames;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::Process;
use crate::names::TopicRole;
use crate::run::context::UnitContext;
use crate::wire::operation::FetchOffset;

/// Where each process has started to fetch.
#[derive(Debug, Default)]
pub(in crate::run) struct FetchStarts(Mutex<BTreeMap<Process, Starts>>);

/// By topic and partition.
type Starts = BTreeMap<(String, i32), Start>;

#[derive(Debug)]
struct Start {
    offset: i64,
    has_moved: bool,
}

impl FetchStarts {
    pub(in crate::run) fn note(&self, process: &Process, fetches: &[FetchOffset]) {
        // Every frame passes here, and most are not fetches.
        if fetches.is_empty() {
            return;
        }
        let mut by_process = self.0.lock();
        let starts = by_process.entry(process.clone()).or_default();
        for FetchOffset { topic, partition, offset } in fetches {
            let first = Start { offset: *offset, has_moved: false };
            let start = starts.entry((topic.clone(), *partition)).or_insert(first);
            start.has_moved |= start.offset != *offset;
        }
    }

    /// The partitions from which a process has read nothing, sorted by topic. Elsewhere, it owes a
    /// commit.
    fn unmoved(&self, process: &Process) -> Vec<FetchOffset> {
        let by_process = self.0.lock();
        let starts = by_process.get(process).into_iter().flatten();
        let to_fetch = |((topic, partition), start): (&(String, i32), &Start)| {
            let fetch =
                FetchOffset { topic: topic.clone(), partition: *partition, offset: start.offset };
            (!start.has_moved).then_some(fetch)
        };
        starts.filter_map(to_fetch).collect()
    }
}

/// Without a committed offset, a start at the end is only the client's reset policy.
fn is_past_commit(fetch: &FetchOffset, cursor: &Cursor) -> bool {
    let Cursor::Committed(offsets) = cursor else { return false };
    offsets.iter().any(|(partition, next)| *partition == fetch.partition && *next < fetch.offset)
}

/// Whether an idle instance of the worker has chosen to start after its group's committed offset.
pub(super) async fn starts_past_commit(context: &UnitContext, worker: &str, group: &str) -> bool {
    if !quiescence::is_idle(context) {
        return false;
    }
    for process in context.services().running_instances(worker) {
        let unmoved = context.supervisor().fetch_starts.unmoved(&process);
        let by_topic = Vec::from_iter(unmoved.chunk_by(|left, right| left.topic == right.topic));
        for fetches in by_topic {
            let names = UnitNames { source: fetches[0].topic.clone(), ..context.names.clone() };
            let Ok(cursor) = context.broker.cursor(&names, TopicRole::Source, group).await else {
                continue;
            };
            if fetches.iter().any(|fetch| is_past_commit(fetch, &cursor)) {
                return true;
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fetch(partition: i32, offset: i64) -> FetchOffset {
        FetchOffset { topic: String::from("orders"), partition, offset }
    }

    #[test]
    fn a_process_that_has_read_a_partition_is_not_excused_from_committing_it() {
        let process = Process { worker: String::from("consumer"), incarnation: 2 };
        let starts = FetchStarts::default();
        starts.note(&process, &[fetch(0, 7), fetch(1, 4)]);
        starts.note(&process, &[fetch(0, 7), fetch(1, 5)]);
        starts.note(&process, &[fetch(1, 4)]);
        assert_eq!(starts.unmoved(&process), [fetch(0, 7)]);
    }

    #[test]
    fn only_a_start_after_an_existing_commit_shows_stored_offsets() {
        let cursor = Cursor::Committed(vec![(0, 7)]);
        assert!(is_past_commit(&fetch(0, 8), &cursor));
        assert!(!is_past_commit(&fetch(0, 7), &cursor));
        assert!(!is_past_commit(&fetch(1, 8), &cursor));
        assert!(!is_past_commit(&fetch(0, 8), &Cursor::Absent));
    }
}
