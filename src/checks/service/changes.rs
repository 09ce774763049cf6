//! Lists the rows in which a run differs from its fault-free runs, as data for reports. They come
//! from the same comparison as the verdict.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::baseline::IgnoreReason;
use super::comparison::{Comparison, RunComparison};
use super::incomparable::Incomparable;
use super::rules::{Rule, RuledDifference, Ruling};
use super::{Histories, StateSpec};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Decision, Finish};
use crate::evidence::event::table::TableKind;
use crate::evidence::secrets::digests_in;
use crate::names::setting_names::SettingNames;

/// How the final state of a run differs from that of its fault-free runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct StateChanges {
    /// Every table that a run wrote to and that is not ignored, even if it has no changes.
    pub(crate) tables: Vec<TableChanges>,
    /// The differences of the judged tables that a rule has matched.
    pub(crate) ruled: Vec<RuledChange>,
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
    /// The run did not wait for a timer.
    pub(crate) ends_at_repeated_row: bool,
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

#[derive(Debug, Clone)]
pub(crate) struct RuledChange {
    pub(crate) table: String,
    pub(crate) kind: TableKind,
    pub(crate) rule: &'static Rule,
    pub(crate) change: RowChange,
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

impl RowChange {
    /// The values that a finding shows of it.
    pub(super) fn shown_values(&self) -> Vec<&String> {
        match self {
            Self::Count { fields, .. } => fields.iter().collect(),
            Self::Value { key, column, expected, actual, .. } => {
                vec![column, key, actual, expected]
            }
        }
    }

    /// The shown values that are concealed.
    pub(super) fn shown_digests(&self) -> impl Iterator<Item = &str> {
        self.shown_values().into_iter().flat_map(|value| digests_in(value))
    }
}

impl StateSpec {
    /// Takes the same histories as [`Self::compare`].
    pub(crate) fn changes(
        &self,
        history: &History,
        [first, second]: [&History; 2],
        is_ordered: bool,
    ) -> StateChanges {
        let comparison = self.compare_run(
            Histories::new(history, [first, second]),
            is_ordered,
            SettingNames::KEYS,
        );
        let RunComparison { run, tables, ignored_tables } = comparison;
        let is_polling = |event: &Event| matches!(event, Event::StillPolling { .. });
        let is_overdue = |event: &Event| {
            let Event::Decided(Decision::Finished(reason)) = event else { return false };
            matches!(reason, Finish::DueTimePassed { .. } | Finish::LeaseExpired { .. })
        };
        let mut changes = StateChanges {
            dead_lettered: &run.dead_lettered | &self.redriven(history),
            was_still_polling: history.events().any(is_polling)
                && !history.events().any(is_overdue),
            ends_at_repeated_row: history.ends_at_repeated_row(),
            ignored: ignored_tables
                .into_iter()
                .map(|name| (name, IgnoreReason::Requested))
                .collect(),
            ..StateChanges::default()
        };
        for comparison in &tables {
            let table = self.table_changes(comparison);
            if table.is_judged && table.is_written_without_faults {
                changes.ignored.extend(comparison.ignored(self));
                changes.timed.extend(comparison.timed());
            }
            if table.is_judged {
                changes.add_rulings(&table, &comparison.differences);
            }
            changes.tables.push(table);
        }
        changes
    }

    /// A table has no changed rows if it cannot be compared, or if rules explain them.
    pub(super) fn table_changes(&self, comparison: &Comparison<'_>) -> TableChanges {
        let [table, first, second] = &*comparison.versions;
        let has_expected_row = |ruled: &&RuledDifference| match &ruled.ruling {
            Ruling::Undecided(reason) => !reason.lacks_expected_rows(),
            _ => true,
        };
        let shown = comparison.unexplained().filter(has_expected_row);
        let rows = Vec::from_iter(shown.map(|ruled| ruled.difference.change.clone()));
        let writes = if self.learned.batching.varies_writes(first) || self.is_table_topic(first) {
            direction_of_sums(&rows)
        } else {
            compare_with_both(table.writes, [first.writes, second.writes])
        };
        TableChanges {
            name: first.label(),
            kind: first.kind,
            is_judged: self.judges(first),
            is_written_without_faults: first.writes > 0 || second.writes > 0,
            writes,
            rows,
        }
    }
}

impl StateChanges {
    fn add_rulings(&mut self, table: &TableChanges, differences: &[RuledDifference]) {
        for RuledDifference { difference, rule, .. } in differences {
            let Some(rule) = *rule else { continue };
            let change = difference.change.clone();
            self.ruled.push(RuledChange {
                table: table.name.clone(),
                kind: table.kind,
                rule,
                change,
            });
        }
        let is_order_dependent = |ruled: &RuledDifference| {
            matches!(ruled.ruling, Ruling::Undecided(Incomparable::OrderDependent { .. }))
        };
        if differences.iter().any(is_order_dependent) {
            self.order_dependent.push(table.name.clone());
        }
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
