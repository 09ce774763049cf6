//! Finds the columns that may only store an offset, which each copy of a message moves on. A count
//! that takes the copy for a new event moves alike, so this gives questions and never a pass.

use std::collections::BTreeSet;

use super::changes::RowChange;
use super::metadata::contains_any;
use super::questions::{Question, would_pass_with};
use super::rules::Case;
use crate::checks::completion::limits::OFFSET_WORDS;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};

fn count_copies(history: &History) -> u64 {
    let is_copy = |event: &&Event| match event {
        Event::Fault(step) => matches!(step.stage, FaultStage::Republished { .. }),
        other => matches!(other, Event::PlannedAgain(_)),
    };
    history.events().filter(is_copy).count() as u64
}

/// Each changed column, with its expected and its actual value.
fn changed_values(change: &RowChange) -> Vec<[&String; 3]> {
    match change {
        RowChange::Value { column, expected, actual, .. } => vec![[column, expected, actual]],
        RowChange::Count { differing, .. } => {
            differing.iter().map(|field| [&field.column, &field.expected, &field.actual]).collect()
        }
    }
}

fn increase(expected: &str, actual: &str) -> Option<u64> {
    actual.parse::<u64>().ok()?.checked_sub(expected.parse().ok()?)
}

pub(super) fn questions(case: &Case<'_>) -> Option<BTreeSet<Question>> {
    let history = case.facts.finished?.histories.run;
    let possible_moves = 1..=count_copies(history);
    let label = case.expected().label();
    let mut questions = BTreeSet::new();
    for difference in &case.table.differences {
        for [column, expected, actual] in changed_values(&difference.change) {
            let has_moved = increase(expected, actual).is_some_and(|n| possible_moves.contains(&n));
            if has_moved && contains_any(column, &[OFFSET_WORDS]) {
                questions.insert(Question::OffsetColumn(format!("{label}.{column}")));
            }
        }
    }
    would_pass_with(&questions, case).then_some(questions)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{history_from, planned_seventh_event, table};
    use super::super::undeclared_dlq::tests::ask;
    use super::*;

    #[test]
    fn only_an_offset_that_a_copy_has_moved_is_a_question() {
        let Event::Planned(planned) = planned_seventh_event() else { unreachable!() };
        for (offsets, payments, copies, is_asked) in [
            ("p=0 next_offset=11 n=10", "o=e-7", 1, true),
            ("p=0 next_offset=11 n=10", "o=e-7", 0, false),
            ("p=0 next_offset=211 n=10", "o=e-7", 1, false),
            ("p=0 next_offset=9 n=10", "o=e-7", 1, false),
            ("p=0 next_offset=11 n=11", "o=e-7", 1, false),
            ("p=0 next_offset=11 n=10", "o=e-7,o=e-7", 1, false),
        ] {
            let usual = [table("t", "p=0 next_offset=10 n=10"), table("payments", "o=e-7")];
            let tables = [table("t", offsets), table("payments", payments)];
            let run =
                history_from(&tables, None, &vec![Event::PlannedAgain(planned.clone()); copies]);
            let expected = is_asked.then(|| Question::OffsetColumn(String::from("t.next_offset")));
            let questions = ask(&run, &history_from(&usual, None, &[]));
            assert_eq!(questions, Vec::from_iter(expected), "{offsets}, {payments}");
        }
    }
}
