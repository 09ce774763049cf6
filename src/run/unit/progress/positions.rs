//! Counts the message positions that a cursor acknowledges, without visiting each of them.

use std::collections::BTreeMap;

use crate::evidence::cursor::{Cursor, EntryId, SharePartitionState};
use crate::names::LogCoordinates;

/// A Kafka partition and offset, or a Pulsar ledger and entry.
type SortKey = (u64, i64);

/// Sorted offsets by partition or ledger. The messages of a Pulsar batch repeat an offset.
#[derive(Debug, Default)]
pub(super) struct PositionIndex(BTreeMap<u64, Vec<i64>>);

impl PositionIndex {
    pub(super) fn insert(&mut self, position: LogCoordinates) {
        let (log, offset) = sort_key(position);
        let offsets = self.0.entry(log).or_default();
        offsets.insert(offsets.partition_point(|known| *known <= offset), offset);
    }

    pub(super) fn remove(&mut self, position: LogCoordinates) {
        let (log, offset) = sort_key(position);
        if let Some(offsets) = self.0.get_mut(&log)
            && let Ok(index) = offsets.binary_search(&offset)
        {
            offsets.remove(index);
        }
    }

    pub(super) fn count_acknowledged(&self, cursor: &Cursor) -> u64 {
        let mut ranges = acknowledged_ranges(cursor);
        ranges.sort_unstable();
        let mut count = 0;
        let mut counted_up_to = (0, i64::MIN);
        for (start, end) in ranges {
            // Ranges can overlap.
            let start = start.max(counted_up_to);
            if start >= end {
                continue;
            }
            for (log, offsets) in self.0.range(start.0..=end.0) {
                let count_below = |bound| offsets.partition_point(|offset| (*log, *offset) < bound);
                count += (count_below(end) - count_below(start)) as u64;
            }
            counted_up_to = end;
        }
        count
    }
}

fn sort_key(position: LogCoordinates) -> SortKey {
    match position {
        LogCoordinates::Offset { partition, offset } => (partition as u64, offset),
        LogCoordinates::Entry { ledger, entry, .. } => (ledger, entry),
    }
}

/// Each range includes its start and excludes its end.
fn acknowledged_ranges(cursor: &Cursor) -> Vec<(SortKey, SortKey)> {
    let offset_range =
        |partition: i32, start: i64, end: i64| ((partition as u64, start), (partition as u64, end));
    let after = |(ledger, entry): EntryId| (ledger, entry.saturating_add(1));
    let mut acked = Vec::new();
    match cursor {
        Cursor::Committed(offsets) => {
            acked.extend(offsets.iter().map(|&(partition, next)| offset_range(partition, 0, next)));
        }
        Cursor::Shared(partitions) => {
            for SharePartitionState { partition, below, ranges } in partitions {
                acked.push(offset_range(*partition, 0, *below));
                for (first, last) in ranges {
                    acked.push(offset_range(*partition, *first, last.saturating_add(1)));
                }
            }
        }
        Cursor::MarkDelete { mark_delete, acked_ranges } => {
            acked.push(((0, 0), after(*mark_delete)));
            acked.extend(acked_ranges.iter().map(|&(from, to)| (after(from), after(to))));
        }
        Cursor::Absent => {}
    }
    acked
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::names::Position;

    fn assert_agrees(cursor: &Cursor, positions: impl Iterator<Item = LogCoordinates>) {
        let mut index = PositionIndex::default();
        let mut expected = 0;
        for place in positions {
            index.insert(place);
            expected += u64::from(cursor.acknowledges(&Position { topic: String::new(), place }));
        }
        assert_eq!(index.count_acknowledged(cursor), expected);
    }

    proptest! {
        #[test]
        fn kafka_counts_agree_with_the_cursor(
            offsets in vec((0..3_i32, 0..9_i64), 0..30),
            below in 0..9_i64,
            ranges in vec((0..9_i64, 0..9_i64), 0..4),
        ) {
            let positions = offsets
                .iter()
                .map(|&(partition, offset)| LogCoordinates::Offset { partition, offset });
            assert_agrees(&Cursor::Committed(vec![(2, below), (0, 4)]), positions.clone());
            let share_state = SharePartitionState { partition: 1, below, ranges };
            assert_agrees(&Cursor::Shared(vec![share_state]), positions);
        }

        #[test]
        fn pulsar_counts_agree_with_the_cursor(
            entries in vec((0..4_u64, 0..9_i64), 0..30),
            mark_delete in (0..4_u64, -1..9_i64),
            acked_ranges in vec(((0..4_u64, -1..9_i64), (0..4_u64, -1..9_i64)), 0..4),
        ) {
            let positions = entries
                .iter()
                .map(|&(ledger, entry)| LogCoordinates::Entry { ledger, entry, batch: None });
            assert_agrees(&Cursor::MarkDelete { mark_delete, acked_ranges }, positions);
        }
    }
}
