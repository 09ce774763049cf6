//! Counts the positions that a cursor acknowledges, without visiting each of them.

use std::collections::BTreeMap;

use crate::evidence::cursor::{Cursor, EntryId, SharePartitionState};
use crate::names::LogCoordinates;

/// A Kafka partition and offset, or a Pulsar ledger and entry.
type Coordinate = (u64, i64);

/// Sorted offsets by partition or ledger. The messages of a Pulsar batch repeat an offset.
#[derive(Debug, Default)]
pub(super) struct Places(BTreeMap<u64, Vec<i64>>);

impl Places {
    pub(super) fn insert(&mut self, place: LogCoordinates) {
        let (log, offset) = coordinate(place);
        let offsets = self.0.entry(log).or_default();
        offsets.insert(offsets.partition_point(|own| *own <= offset), offset);
    }

    pub(super) fn remove(&mut self, place: LogCoordinates) {
        let (log, offset) = coordinate(place);
        if let Some(offsets) = self.0.get_mut(&log)
            && let Ok(index) = offsets.binary_search(&offset)
        {
            offsets.remove(index);
        }
    }

    pub(super) fn acknowledged(&self, cursor: &Cursor) -> u64 {
        let mut spans = spans(cursor);
        spans.sort_unstable();
        let (mut sum, mut counted) = (0, (0, i64::MIN));
        for (start, end) in spans {
            let start = start.max(counted);
            if start >= end {
                continue;
            }
            for (log, offsets) in self.0.range(start.0..=end.0) {
                let below = |bound| offsets.partition_point(|offset| (*log, *offset) < bound);
                sum += (below(end) - below(start)) as u64;
            }
            counted = end;
        }
        sum
    }
}

fn coordinate(place: LogCoordinates) -> Coordinate {
    match place {
        LogCoordinates::Offset { partition, offset } => (partition as u64, offset),
        LogCoordinates::Entry { ledger, entry, .. } => (ledger, entry),
    }
}

/// The acknowledged ranges, each without its end.
fn spans(cursor: &Cursor) -> Vec<(Coordinate, Coordinate)> {
    let within =
        |partition: i32, start: i64, end: i64| ((partition as u64, start), (partition as u64, end));
    let after = |(ledger, entry): EntryId| (ledger, entry.saturating_add(1));
    let mut spans = Vec::new();
    match cursor {
        Cursor::Committed(next) => {
            spans.extend(next.iter().map(|&(partition, next)| within(partition, 0, next)));
        }
        Cursor::Shared(done) => {
            for SharePartitionState { partition, below, ranges } in done {
                spans.push(within(*partition, 0, *below));
                for (first, last) in ranges {
                    spans.push(within(*partition, *first, last.saturating_add(1)));
                }
            }
        }
        Cursor::MarkDelete { mark_delete, acked_ranges } => {
            spans.push(((0, 0), after(*mark_delete)));
            spans.extend(acked_ranges.iter().map(|&(from, to)| (after(from), after(to))));
        }
        Cursor::Absent => {}
    }
    spans
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::names::Position;

    fn assert_agrees(cursor: &Cursor, all: impl Iterator<Item = LogCoordinates>) {
        let (mut places, mut expected) = (Places::default(), 0);
        for place in all {
            places.insert(place);
            expected += u64::from(cursor.acknowledges(&Position { topic: String::new(), place }));
        }
        assert_eq!(places.acknowledged(cursor), expected);
    }

    proptest! {
        #[test]
        fn kafka_counts_agree_with_the_cursor(
            at in vec((0..3_i32, 0..9_i64), 0..30),
            below in 0..9_i64,
            ranges in vec((0..9_i64, 0..9_i64), 0..4),
        ) {
            let all = at.iter().map(|&(partition, offset)| LogCoordinates::Offset { partition, offset });
            assert_agrees(&Cursor::Committed(vec![(2, below), (0, 4)]), all.clone());
            assert_agrees(&Cursor::Shared(vec![SharePartitionState { partition: 1, below, ranges }]), all);
        }

        #[test]
        fn pulsar_counts_agree_with_the_cursor(
            at in vec((0..4_u64, 0..9_i64), 0..30),
            mark_delete in (0..4_u64, -1..9_i64),
            acked_ranges in vec(((0..4_u64, -1..9_i64), (0..4_u64, -1..9_i64)), 0..4),
        ) {
            let all = at.iter().map(|&(ledger, entry)| LogCoordinates::Entry { ledger, entry, batch: None });
            assert_agrees(&Cursor::MarkDelete { mark_delete, acked_ranges }, all);
        }
    }
}
