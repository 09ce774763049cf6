//! What the two serial runs show about one table: the columns that are compared exactly, those that
//! are compared as times, and the reason why each of the others is left out.

use std::collections::BTreeSet;

use super::diff::{self, Difference};
use super::incomparable::Incomparable;
use super::mask::ColumnMask;
use super::metadata::{contains_any, is_delivery_metadata};
use super::questions::Question;
use super::timed_columns::{self, Snapshot};
use super::times::{RunPeriod, SLACK_MS};
use super::{StateSpec, rows};
use crate::checks::completion::limits::{BOOKKEEPING_WORDS, OFFSET_WORDS};
use crate::evidence::History;
use crate::evidence::event::table::{Table, is_within};
use crate::evidence::secrets::is_generated;

/// When a run and its two references took place. Without all three, times are left out.
pub(super) type Periods = [Option<RunPeriod>; 3];

pub(super) struct Baseline {
    mask: ColumnMask,
    /// The masked columns that hold times, and are compared with a tolerance.
    timed: Vec<String>,
    /// The columns that are masked in this scenario only, in lower case.
    displaced: BTreeSet<String>,
}

impl Baseline {
    /// The run's version of the table only supplies the names of its columns.
    pub(super) fn learn(spec: &StateSpec, versions: &[Table; 3], periods: Periods) -> Self {
        let [_, first, second] = versions;
        let mut displaced = BTreeSet::new();
        if let Some((words, _)) = spec.displaced_words() {
            let columns = versions.iter().flat_map(rows).flat_map(|row| row.values.keys());
            let named = columns.filter(|column| contains_any(column, &[words]));
            displaced.extend(named.map(|column| column.to_lowercase()));
        }
        let mut ignore = spec.ignore.clone();
        ignore.extend(displaced.iter().map(|column| format!("{}.{column}", first.label())));
        let mask = ColumnMask::of(first, second, &ignore);
        let mut timed = Vec::new();
        if let Some([_, first, second]) = snapshots(versions, periods) {
            let comparable = timed_columns::comparable(&mask, [first, second]);
            timed.extend(comparable.into_iter().map(str::to_owned));
        }
        Self { mask, timed, displaced }
    }

    /// Takes each column with whether it must still be set.
    pub(super) fn leave_out(&mut self, columns: &[(&str, bool)]) {
        for (column, must_be_set) in columns {
            self.mask.add(column, *must_be_set);
        }
    }

    /// Every difference of the run's version, or why the references do not agree on a state.
    pub(super) fn differences(
        &self,
        versions: &[Table; 3],
        periods: Periods,
        workload: &History,
    ) -> Result<Vec<Difference>, Incomparable> {
        let mut differences = diff::differences(&self.mask, versions, workload)?;
        if let Some([run, first, _]) = snapshots(versions, periods) {
            for column in &self.timed {
                let times = [run, first];
                differences
                    .extend(timed_columns::shifted_times(&self.mask, column, times, SLACK_MS));
            }
        }
        // Reports list only the first differences, and a history discloses no more than those.
        differences.sort_by_key(|difference| difference.change.shown_digests().next().is_some());
        Ok(differences)
    }

    /// As `table.column`.
    pub(super) fn timed_columns(&self, table: &Table) -> Vec<String> {
        self.timed.iter().map(|column| format!("{}.{column}", table.label())).collect()
    }

    /// The masked columns that are no times, as `table.column`.
    pub(super) fn ignored_columns(
        &self,
        spec: &StateSpec,
        [actual, first, second]: &[Table; 3],
    ) -> Vec<(String, IgnoreReason)> {
        let mut columns = BTreeSet::from_iter(self.mask.columns());
        columns.retain(|column| !self.timed.contains(column));
        // The fault-free runs do not show a header that only a retry adds.
        let actual_columns = rows(actual).iter().flat_map(|row| row.values.keys());
        columns.extend(actual_columns.filter(|column| is_delivery_metadata(actual.kind, column)));
        let mut ignored = Vec::new();
        for column in columns {
            let mut name = format!("{}.{column}", first.label());
            let reason = if spec.learned.conflicts.contains(&Question::AttemptColumn(name.clone()))
            {
                IgnoreReason::Conflicts
            } else if spec.ignores_column(first, column) {
                IgnoreReason::Requested
            } else if is_delivery_metadata(first.kind, column) {
                IgnoreReason::Delivery
            } else if let Some((_, scenarios)) = spec.displaced_words()
                && self.displaced.contains(column)
            {
                // Reports list ignored columns for the whole run, whose other scenarios compare it.
                name = format!("{name} {scenarios}");
                IgnoreReason::OtherMessages
            } else if first.clocks.contains(column) {
                IgnoreReason::Time
            } else if has_new_values([first, second], column) {
                IgnoreReason::Generated
            } else {
                IgnoreReason::Unstable
            };
            ignored.push((name, reason));
        }
        ignored
    }
}

fn snapshots(versions: &[Table; 3], periods: Periods) -> Option<[Snapshot<'_>; 3]> {
    let snapshot =
        |index: usize| Some(Snapshot { table: &versions[index], period: periods[index]? });
    Some([snapshot(0)?, snapshot(1)?, snapshot(2)?])
}

/// The likeliest to hide a bug come first. Of several for one column, the first counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum IgnoreReason {
    #[error("different in two serial runs, by order or by chance")]
    Unstable,
    #[error("different in a burst, by batching or by order")]
    Batching,
    #[error("different in a burst, and assumed to record conflicts")]
    Conflicts,
    #[error("in `--ignore`")]
    Requested,
    #[error("named like an offset or a count of errors")]
    OtherMessages,
    #[error("delivery metadata, which a retry may change")]
    Delivery,
    #[error("times that are unset or irregular without faults")]
    Time,
    #[error("new values in every run")]
    Generated,
}

impl StateSpec {
    /// Whether the user has left out this column, or the JSON document that has it.
    pub(super) fn ignores_column(&self, table: &Table, column: &str) -> bool {
        let mut ignored = self.ignore.iter().filter_map(|name| table.resolve_selector(name));
        ignored.any(|parent| is_within(column, &parent))
    }

    /// Further messages move the events to other offsets than they have without faults, and a
    /// service may count its bad messages. Returns the words that name such columns, and how a
    /// report calls these scenarios.
    fn displaced_words(&self) -> Option<(&'static str, &'static str)> {
        if self.bad_message_before.is_some() {
            Some((BOOKKEEPING_WORDS, "after a bad message"))
        } else {
            self.has_other_offsets.then_some((OFFSET_WORDS, "in other traffic"))
        }
    }
}

/// A single value or a key of the workload, such as the last customer, may only show the order.
fn has_new_values(references: [&Table; 2], column: &str) -> bool {
    let [first, second] = references.map(|table| {
        BTreeSet::from_iter(rows(table).iter().filter_map(|row| row.values.get(column)))
    });
    let is_key = references[0].primary_key.iter().any(|key| key == column);
    let is_from_workload = first.iter().any(|value| is_generated(value));
    // The ranges of a sequence overlap in a large volume.
    let are_new = first.is_disjoint(&second) || is_key && first != second;
    are_new && !is_from_workload && (is_key || first.len() > 1)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{history_from, table};
    use super::*;

    #[test]
    fn a_generated_id_and_a_result_have_different_reasons() {
        let [first, second] = [
            "id=1 o=e-1 won=t n=1,id=2 o=e-2 won=f n=1",
            "id=8 o=e-1 won=f n=1,id=9 o=e-2 won=t n=1",
        ]
        .map(|rows| history_from(&[table("t", rows)], None, &[]));
        let spec = StateSpec { ignore: vec![String::from("t.n")], ..StateSpec::default() };
        let expected = [
            (String::from("t.id"), IgnoreReason::Generated),
            (String::from("t.n"), IgnoreReason::Requested),
            (String::from("t.won"), IgnoreReason::Unstable),
        ];
        assert_eq!(spec.changes(&first, [&first, &second], true).ignored, expected);
    }

    #[test]
    fn an_assumed_answer_is_not_the_users() {
        let run = history_from(&[table("t", "o=e-1 n=1")], None, &[]);
        let questions = BTreeSet::from([Question::AttemptColumn(String::from("t.n"))]);
        let mut spec = StateSpec::default().with_answers(&questions);
        spec.learned.conflicts = questions;
        let expected = [(String::from("t.n"), IgnoreReason::Conflicts)];
        assert_eq!(spec.changes(&run, [&run; 2], true).ignored, expected);
    }
}
