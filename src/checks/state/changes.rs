//! Lists the rows in which a run differs from its fault-free runs, as data for reports. The verdict
//! comes from `StateSpec::compare`, which makes the same comparison.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::ignored::IgnoreReason;
use super::{StateSpec, order};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Decision, Finish};
use crate::evidence::event::table::TableKind;

/// How the final state of a run differs from that of its fault-free runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct StateChanges {
    /// Every table that a run wrote to and that is not ignored, even if it has no changes.
    pub(crate) tables: Vec<TableChanges>,
    /// The tables and columns that were not compared.
    pub(crate) ignored: Vec<(String, IgnoreReason)>,
    /// The columns that were compared with a tolerance.
    pub(crate) timed: Vec<String>,
    /// The events that are in the DLQ only in this run.
    pub(crate) dead_lettered: BTreeSet<String>,
    /// The judged tables that differ in a way that another legal delivery order explains.
    pub(crate) order_dependent: Vec<String>,
    /// Writes were missing, and the service still queried its database at the end.
    pub(crate) was_still_polling: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct TableChanges {
    pub(crate) name: String,
    pub(crate) kind: TableKind,
    /// Whether a change fails the check.
    pub(crate) is_judged: bool,
    pub(crate) is_written_without_faults: bool,
    /// Whether the run wrote to it less or more often than both fault-free runs.
    pub(crate) writes: Ordering,
    pub(crate) rows: Vec<RowChange>,
}

impl TableChanges {
    pub(crate) fn differs_only_in_values(&self) -> bool {
        self.rows.iter().all(|row| matches!(row, RowChange::Value { .. }))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RowChange {
    /// A row is missing, unexpected or duplicated.
    Count {
        /// Its compared values, each as `column=value`.
        fields: Vec<String>,
        /// The events whose ids it contains, or else the one that wrote it in the serial run.
        events: BTreeSet<String>,
        expected: usize,
        actual: usize,
        /// For an unexpected row, how it differs from the most similar expected one.
        differing: Vec<FieldChange>,
    },
    /// One column of the row with this key has another value.
    Value {
        key: String,
        column: String,
        expected: String,
        actual: String,
        /// The event whose amount equals the difference between the two numbers.
        off_by_event: Option<String>,
        /// The events that wrote the row in the serial run.
        owners: BTreeSet<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldChange {
    pub(crate) column: String,
    pub(crate) expected: String,
    pub(crate) actual: String,
}

impl StateSpec {
    /// Takes the same histories as [`Self::compare`]. A table that cannot be compared, or that
    /// another legal delivery order explains, has no changes.
    pub(crate) fn changes(
        &self,
        history: &History,
        references: [&History; 2],
        is_ordered: bool,
    ) -> StateChanges {
        let diverted = self.diverted(history, references[0]);
        let is_polling = |event: &Event| matches!(event, Event::StillPolling { .. });
        let has_passed_due_time = |event: &Event| {
            matches!(event, Event::Decided(Decision::Finished(Finish::DueTimePassed { .. })))
        };
        let mut changes = StateChanges {
            dead_lettered: &diverted | &self.redriven(history),
            was_still_polling: history.events().any(is_polling)
                && !history.events().any(has_passed_due_time),
            ..StateChanges::default()
        };
        let histories = [history, references[0], references[1]];
        let is_ordered = order::is_same_order(histories, is_ordered);
        for versions in self.written_tables(histories) {
            let [table, first, second] = &versions;
            if self.ignores(first) {
                changes.ignored.push((first.label(), IgnoreReason::Requested));
                continue;
            }
            let comparison = self.witnessed_comparison(&versions, histories);
            let is_judged = self.judges(first);
            let is_written_without_faults = first.writes > 0 || second.writes > 0;
            if is_judged && is_written_without_faults {
                changes.ignored.extend(self.with_reasons(comparison.ignored, &versions));
                changes.timed.extend(comparison.timed);
            }
            let mut differences = comparison.differences.unwrap_or_default();
            if !is_ordered && self.may_be_reordering(table, first, &differences) {
                changes.order_dependent.extend(is_judged.then(|| first.label()));
                differences.clear();
            }
            let rows = Vec::from_iter(differences.into_iter().map(|one| one.change));
            let writes = if self.learned.batching.varies_writes(first) || self.is_table_topic(first)
            {
                direction_of_sums(&rows)
            } else {
                compare_with_both(table.writes, [first.writes, second.writes])
            };
            changes.tables.push(TableChanges {
                name: first.label(),
                kind: first.kind,
                is_judged,
                is_written_without_faults,
                writes,
                rows,
            });
        }
        changes
    }
}

/// `Equal` unless the count is below both references, or above both.
fn compare_with_both(count: u64, references: [u64; 2]) -> Ordering {
    let [first, second] = references.map(|reference| count.cmp(&reference));
    if first == second { first } else { Ordering::Equal }
}

/// Where writes cannot be counted, a sum that is too high or low suggests an extra or missing one.
pub(crate) fn direction_of_sums(changes: &[RowChange]) -> Ordering {
    let direction = |change: &RowChange| match change {
        RowChange::Value { expected, actual, .. } => {
            Some(actual.parse::<i64>().ok()?.cmp(&expected.parse::<i64>().ok()?))
        }
        RowChange::Count { .. } => None,
    };
    changes.iter().find_map(direction).unwrap_or(Ordering::Equal)
}
