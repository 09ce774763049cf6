//! Finds the failures that may only be unfinished work: events that wait in an undeclared DLQ
//! table, and effects that come later than a run has waited. Only a new run can use the answers.

use std::collections::BTreeSet;

use super::attempts::has_fault;
use super::changes::RowChange;
use super::diff::rows;
use super::questions::Question;
use super::{StateSpec, WrongTable};
use crate::evidence::History;
use crate::evidence::event::table::{TableKind, events_in};

impl StateSpec {
    /// Takes the tables that are `wrong` with the answers to `attempts`, and a run with its two
    /// references. The result includes those questions, and is `None` if any difference remains.
    pub(super) fn unfinished_work_questions(
        &self,
        wrong: &[WrongTable],
        histories: [&History; 3],
        attempts: &BTreeSet<Question>,
    ) -> Option<BTreeSet<Question>> {
        if self.withheld.is_some() {
            return None;
        }
        let mut questions = attempts.clone();
        if let Some(label) = self.undeclared_dlq(wrong, histories) {
            questions.remove(&Question::AttemptLog(label.clone()));
            questions.insert(Question::DeadLetterTable(label));
            return Some(questions);
        }
        questions.extend(self.late_effect_questions(wrong, histories)?);
        Some(questions)
    }

    /// The table that has a row for every lost event, but none for them without faults.
    fn undeclared_dlq(&self, wrong: &[WrongTable], histories: [&History; 3]) -> Option<String> {
        if !has_fault(histories[0]) && self.bad_message_before.is_none() {
            return None;
        }
        let bad_events = self.bad_events(histories[0]);
        let affected = histories[0].affected_events();
        let mut candidates = self.written_tables(histories);
        candidates.retain(|[table, first, second]| {
            let mut parked =
                &events_in([table].into_iter()) - &events_in([first, second].into_iter());
            parked.retain(|event| !bad_events.contains(*event));
            // An outbox or a job queue also keeps the row of an event that is stuck.
            let is_queue = first.writes > rows(first).len() as u64;
            // A second debit can get a later event refused, in a table that also has usual rows.
            let has_only_others =
                !affected.is_empty() && parked.iter().all(|event| !affected.contains_key(*event));
            let may_be_refusal = first.writes > 0 && has_only_others;
            let mut others = wrong.iter().filter(|(other, _)| other[0].label() != table.label());
            table.kind == TableKind::Database
                && !is_queue
                && !may_be_refusal
                && !parked.is_empty()
                && others.any(lacks_work)
                && wrong.iter().all(|one| lacks_only(one, &parked))
        });
        // A log of errors names the same events, but once for each attempt.
        let shortest = candidates.iter().min_by_key(|[table, ..]| rows(table).len());
        shortest.map(|[table, ..]| table.label())
    }
}

fn lacks_work(([table, reference, _], differences): &WrongTable) -> bool {
    differences.iter().any(|difference| match &difference.change {
        RowChange::Count { expected, actual, .. } => actual < expected,
        RowChange::Value { .. } => table.writes < reference.writes,
    })
}

/// A missing event can also change the values of later ones, as in a running total.
fn lacks_only(
    ([table, reference, _], differences): &WrongTable,
    parked: &BTreeSet<&String>,
) -> bool {
    let has_further_writes = table.kind == TableKind::Database && table.writes > reference.writes;
    differences.iter().all(|difference| match &difference.change {
        RowChange::Count { events, expected, actual, .. } => {
            let is_copy = *expected > 0 && actual > expected;
            !is_copy && events.iter().all(|event| parked.contains(&event))
        }
        RowChange::Value { off_by_event, .. } => {
            !has_further_writes && off_by_event.iter().all(|event| parked.contains(&event))
        }
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::attempts::tests::fault;
    use super::super::tests::{history_from, table};
    use super::*;
    use crate::checks::FindingResult::{Indeterminate, Violated};
    use crate::evidence::event::Table;
    use crate::names::setting_names::SettingNames;

    /// The run must fail unless there are questions.
    pub(in crate::checks::state) fn ask(run: &History, serial: &History) -> Vec<Question> {
        let (examination, attribution) =
            StateSpec::default().compare(run, [serial; 2], true, SettingNames::FLAGS);
        let questions = Vec::from_iter(attribution.attempt_questions);
        let expected = if questions.is_empty() { Violated } else { Indeterminate };
        assert_eq!(examination.finding.result, expected);
        questions
    }

    #[test]
    fn a_loss_is_a_question_only_if_each_event_is_parked_outside_a_queue() {
        for (payments, parked, writes, is_asked) in [
            ("o=e-1", "o=e-2", 0, true),
            ("o=e-1", "", 0, false),
            ("", "o=e-2", 0, false),
            ("o=e-1,o=e-1", "o=e-2", 0, false),
            ("o=e-1", "o=e-2", 4, false),
        ] {
            let usual = [table("payments", "o=e-1,o=e-2"), Table { writes, ..table("parked", "") }];
            let tables = [table("payments", payments), table("parked", parked)];
            let run = history_from(&tables, None, &[fault()]);
            let expected = is_asked.then(|| Question::DeadLetterTable(String::from("parked")));
            assert_eq!(ask(&run, &history_from(&usual, None, &[])), Vec::from_iter(expected));
        }
    }
}
