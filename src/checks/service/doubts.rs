//! The questions that remain after a comparison has passed. It takes identical messages for copies
//! and leaves out generated ids, and either can hide a bug.

use std::collections::{BTreeMap, BTreeSet};

use super::diff::{always_has_copies, changed_fields};
use super::failed_requests::sent_requests;
use super::mask::{ColumnMask, MaskedRow};
use super::questions::Question;
use super::risks::Risk;
use super::{Histories, StateSpec, has_copied_output};
use crate::evidence::event::table::{Table, TableKind};

impl StateSpec {
    /// Takes a run and its two references.
    pub(super) fn doubts(&self, histories: Histories<'_>) -> BTreeSet<Question> {
        let mut questions = BTreeSet::new();
        let follows_ids = sent_requests(histories.run).next().is_some();
        // Denying the risk declares that they are copies.
        let may_need_copies =
            has_copied_output(histories.first) && !self.denies(Risk::OutputCopies);
        if !follows_ids && !may_need_copies {
            return questions;
        }
        for versions in self.written_tables(histories) {
            let [_, first, second] = &versions;
            if !self.judges(first) || first.kind == TableKind::Dlq {
                continue;
            }
            let label = first.label();
            let mask = ColumnMask::of(first, second, &self.ignore);
            if follows_ids {
                for column in swapped_columns(&mask, &versions) {
                    questions.insert(Question::SwappedColumn(format!("{label}.{column}")));
                }
            }
            let are_extra = self.allow_extra.iter().any(|name| first.is_selected_by(name));
            if may_need_copies && !are_extra && has_fewer_copies(&mask, &versions) {
                questions.insert(Question::FewerCopies(label));
            }
        }
        questions
    }
}

fn has_fewer_copies(mask: &ColumnMask, versions: &[Table; 3]) -> bool {
    let [actual, first, second] = versions.each_ref().map(|table| mask.group(table));
    let has_fewer = actual.iter().any(|(values, messages)| {
        let usual = first.get(values).map(Vec::len).min(second.get(values).map(Vec::len));
        usual.is_some_and(|count| messages.len() < count)
    });
    has_fewer && always_has_copies([&versions[1], &versions[2]])
}

/// The columns in which an event has other values than without faults. The table as a whole has
/// the usual rows, so those are the values of another event.
fn swapped_columns(mask: &ColumnMask, versions: &[Table; 3]) -> BTreeSet<String> {
    let [actual, first, second] = versions.each_ref().map(|table| rows_by_event(mask, table));
    let mut columns = BTreeSet::new();
    for (event, expected) in &first {
        let is_stable = second.get(event) == Some(expected);
        let Some(found) = actual.get(event).filter(|_| is_stable) else { continue };
        for (gained, missing) in found.difference(expected).zip(expected.difference(found)) {
            if first.values().any(|of_event| of_event.contains(gained)) {
                columns
                    .extend(changed_fields(gained, missing).into_iter().map(|field| field.column));
            }
        }
    }
    columns
}

fn rows_by_event<'a>(
    mask: &ColumnMask,
    table: &'a Table,
) -> BTreeMap<&'a String, BTreeSet<MaskedRow<'a>>> {
    let mut by_event: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (values, group) in mask.group(table) {
        // A row with several ids may name the first event of its batch.
        let own_rows = group.into_iter().filter(|row| row.events.len() == 1);
        for event in own_rows.flat_map(|row| &row.events) {
            by_event.entry(event).or_default().insert(values.clone());
        }
    }
    by_event
}

#[cfg(test)]
mod tests {
    use super::super::message_tests::topic;
    use super::super::tests::{history_from, table};
    use super::*;
    use crate::names::setting_names::SettingNames;

    #[test]
    fn a_missing_identical_message_is_a_question_until_they_are_declared_copies() {
        let ask = |spec: &StateSpec, copies: usize| {
            let [run, serial] = [copies, 2].map(|count| {
                history_from(&[topic(TableKind::Output, &"event=e-1,".repeat(count))], None, &[])
            });
            spec.compare(&run, [&serial; 2], true, SettingNames::FLAGS).1.assumed_questions
        };
        let spec = StateSpec::default();
        assert_eq!([1, 2, 3].map(|copies| ask(&spec, copies).len()), [1, 0, 0]);
        assert!(ask(&spec.with_answers(&ask(&spec, 1)), 1).is_empty());
        assert!(ask(&StateSpec { deny: vec![Risk::OutputCopies], ..spec }, 1).is_empty());
    }

    #[test]
    fn values_must_stay_with_the_generated_id_of_their_request() {
        for (run, expected) in [("id=e n=5,id=f n=9", 0), ("id=e n=9,id=f n=5", 1)] {
            let versions = [run, "id=a n=5,id=b n=9", "id=c n=5,id=d n=9"].map(|rows| {
                let mut invoices = table("invoices", rows);
                for (row, event) in invoices.rows.iter_mut().flatten().zip(["e-1", "e-2"]) {
                    row.events.insert(event.to_owned());
                }
                invoices
            });
            let mask = ColumnMask::of(&versions[1], &versions[2], &[]);
            assert_eq!(swapped_columns(&mask, &versions).len(), expected, "{run}");
        }
    }
}
