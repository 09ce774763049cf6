//! The recorded position of a consumer group or subscription: Kafka's committed offsets, a share
//! group's state or a Pulsar cursor. Decides whether a given message is acknowledged.

use serde::{Deserialize, Serialize};

use crate::names::{LogCoordinates, Position};

/// A BookKeeper ledger id and an entry id in that ledger.
pub type EntryId = (u64, i64);

/// The acknowledgment state of one consumer group or subscription in one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Cursor {
    /// A Kafka consumer group: `(partition, next offset)` for each partition that has a commit.
    Committed(Vec<(i32, i64)>),
    /// A Pulsar subscription: everything up to and including `mark_delete` is acknowledged, and so
    /// are the later `acked_ranges`. A range excludes its start and includes its end.
    MarkDelete { mark_delete: EntryId, acked_ranges: Vec<(EntryId, EntryId)> },
    /// A Kafka share group.
    Shared(Vec<SharePartitionState>),
    /// The subscription or group does not exist.
    Absent,
}

/// The records of a partition that a share group no longer delivers: acknowledged or archived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharePartitionState {
    pub partition: i32,
    /// The start offset: all lower offsets are finished.
    pub below: i64,
    /// Finished ranges of later offsets, with both ends included.
    pub ranges: Vec<(i64, i64)>,
}

impl SharePartitionState {
    fn is_finished(&self, offset: i64) -> bool {
        offset < self.below || self.ranges.iter().any(|(from, to)| *from <= offset && offset <= *to)
    }
}

impl Cursor {
    /// Whether the broker has no state for this group or subscription.
    pub(crate) fn has_no_state(&self) -> bool {
        match self {
            Self::Committed(offsets) => offsets.is_empty(),
            Self::Shared(states) => states.is_empty(),
            Self::Absent => true,
            Self::MarkDelete { .. } => false,
        }
    }

    /// Whether the message at this position is acknowledged, so that it would not be redelivered.
    pub fn acknowledges(&self, position: &Position) -> bool {
        match (self, position.place) {
            (Self::Committed(offsets), LogCoordinates::Offset { partition, offset }) => {
                offsets.iter().any(|(id, committed)| *id == partition && offset < *committed)
            }
            (Self::Shared(states), LogCoordinates::Offset { partition, offset }) => {
                states.iter().any(|state| state.partition == partition && state.is_finished(offset))
            }
            (
                Self::MarkDelete { mark_delete, acked_ranges },
                LogCoordinates::Entry { ledger, entry, .. },
            ) => {
                let id = (ledger, entry);
                id <= *mark_delete || acked_ranges.iter().any(|(from, to)| *from < id && id <= *to)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Position {
        text.parse().expect("a position")
    }

    #[test]
    fn a_committed_offset_acknowledges_only_lower_offsets() {
        let cursor = Cursor::Committed(vec![(0, 5)]);
        assert!(cursor.acknowledges(&at("t/0@4")));
        assert!(!cursor.acknowledges(&at("t/0@5")));
        assert!(!cursor.acknowledges(&at("t/1@0")));
    }

    #[test]
    fn entries_after_the_mark_delete_position_are_acknowledged_by_range() {
        let cursor =
            Cursor::MarkDelete { mark_delete: (7, 3), acked_ranges: vec![((7, 4), (7, 6))] };
        assert!(cursor.acknowledges(&at("t/7:3")));
        assert!(!cursor.acknowledges(&at("t/7:4")));
        assert!(cursor.acknowledges(&at("t/7:5")));
        assert!(!cursor.acknowledges(&at("t/7:7")));
    }

    #[test]
    fn a_share_group_acknowledges_individual_records() {
        let state = SharePartitionState { partition: 1, below: 3, ranges: vec![(5, 6), (9, 9)] };
        let cursor = Cursor::Shared(vec![state]);
        let acknowledged = |offset: i64| cursor.acknowledges(&at(&format!("t/1@{offset}")));
        let pending: Vec<i64> = (0..11).filter(|offset| !acknowledged(*offset)).collect();
        assert_eq!(pending, [3, 4, 7, 8, 10]);
        assert!(!cursor.acknowledges(&at("t/0@0")), "another partition");
    }

    #[test]
    fn an_absent_cursor_acknowledges_nothing() {
        assert!(!Cursor::Absent.acknowledges(&at("t/0@0")));
    }
}
