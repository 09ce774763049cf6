//! The record of one step of an overlap or of a witness run.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::table::Table;

/// What one or two events did, and the state that they left.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Checkpoint {
    /// Their ordinals, in the order of their publishes.
    pub(crate) events: Vec<u32>,
    /// The events that went to the second partition.
    pub(crate) in_second_partition: BTreeSet<u32>,
    /// The serial runs from which its witness runs are derived.
    pub(crate) references: Vec<String>,
    pub(crate) is_last: bool,
    pub(crate) wrote_nothing: bool,
    /// Set if the first event was held.
    pub(crate) hold: Option<Hold>,
    /// The event and the text of each statement, in the order in which the proxy read them.
    pub(crate) statements: Vec<(u32, String)>,
    /// The event of each commit that followed a write.
    pub(crate) commits: Vec<u32>,
    /// In a witness run, an event lost its turn after a read, and committed after the other event.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_split_transaction: bool,
    /// Empty in a run of which only the final state is compared.
    pub(crate) tables: Vec<Table>,
    /// The readable values that a finding shows, by their digests in other runs.
    pub(crate) disclosed: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Hold {
    /// The index of the held statement.
    pub(crate) statement: usize,
    /// The number of statements when it was released.
    pub(crate) released_after: usize,
    /// Whether the second event changed rows before the first did.
    pub(crate) is_overtaken: bool,
}

impl Checkpoint {
    /// Whether the second event sent a statement while the first was held.
    pub(crate) fn is_overlapped(&self) -> bool {
        let Some(hold) = self.hold else { return false };
        let mut during_hold = self.statements.iter().take(hold.released_after);
        during_hold.any(|(event, _)| self.events.get(1) == Some(event))
    }

    /// The events, by their first commit that changed rows.
    pub(crate) fn commit_order(&self) -> Vec<u32> {
        let mut events = self.events.clone();
        if self.hold.is_some_and(|hold| hold.is_overtaken) {
            events.reverse();
        }
        events
    }

    pub(crate) fn skips_locked_rows(&self) -> bool {
        self.statements.iter().any(|(_, sql)| sql.to_uppercase().contains("SKIP LOCKED"))
    }

    /// Whether one event committed between two commits of the other.
    pub(crate) fn is_interleaved(&self) -> bool {
        self.commits.chunk_by(u32::eq).count() > 2
    }
}
