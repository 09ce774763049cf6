//! Gives each table or column that a comparison leaves out its one reason.

use std::collections::BTreeSet;
use std::fmt;

use super::StateSpec;
use super::diff::{ColumnMask, rows};
use super::metadata::is_delivery_metadata;
use super::questions::Question;
use crate::evidence::event::table::{Table, is_within};
use crate::evidence::secrets::is_generated;

/// The likeliest to hide a bug come first. Of several for one column, the first counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IgnoreReason {
    Unstable,
    Batching,
    Conflicts,
    Requested,
    OtherMessages,
    Delivery,
    Time,
    Generated,
}

impl fmt::Display for IgnoreReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unstable => "different in two serial runs, by order or by chance",
            Self::Batching => "different in a burst, by batching or by order",
            Self::Conflicts => "different in a burst, and assumed to record conflicts",
            Self::Requested => "in `--ignore`",
            Self::OtherMessages => "named like an offset or a count of errors",
            Self::Delivery => "delivery metadata, which a retry may change",
            Self::Time => "times that are unset or irregular without faults",
            Self::Generated => "new values in every run",
        })
    }
}

impl StateSpec {
    /// Whether the user has left out this column, or the JSON document that has it.
    pub(super) fn ignores_column(&self, table: &Table, column: &str) -> bool {
        let mut ignored = self.ignore.iter().filter_map(|name| table.resolve_selector(name));
        ignored.any(|parent| is_within(column, &parent))
    }

    /// Takes the names that the comparison of a table has ignored, and adds those of batching.
    pub(super) fn with_reasons(
        &self,
        names: Vec<String>,
        versions: &[Table; 3],
    ) -> Vec<(String, IgnoreReason)> {
        let [_, first, second] = versions;
        let mask = ColumnMask::of(first, second, &[]);
        let prefix = format!("{}.", first.label());
        let mut ignored = Vec::new();
        for name in names {
            let column = name.strip_prefix(prefix.as_str()).unwrap_or(&name);
            let question = Question::AttemptColumn(name.clone());
            let reason = if self.learned.conflicts.contains(&question) {
                IgnoreReason::Conflicts
            } else if self.ignores_column(first, column) {
                IgnoreReason::Requested
            } else if is_delivery_metadata(first.kind, column) {
                IgnoreReason::Delivery
            } else if first.clocks.iter().any(|clock| clock == column) {
                IgnoreReason::Time
            } else if !mask.covers(column) {
                IgnoreReason::OtherMessages
            } else if has_new_values([first, second], column) {
                IgnoreReason::Generated
            } else {
                IgnoreReason::Unstable
            };
            ignored.push((name, reason));
        }
        let batched = self.learned.batching.left_out_of(first);
        ignored.extend(batched.into_iter().map(|name| (name, IgnoreReason::Batching)));
        ignored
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
