//! Finds a table in which a service may park the events that it gives up. Only a new run can use
//! the answer, because the runner must redrive them.

use std::collections::BTreeSet;

use super::attempts::has_fault;
use super::changes::RowChange;
use super::questions::Question;
use super::rows;
use super::rules::{Case, OpenTable};
use crate::evidence::event::table::{TableKind, events_in};

/// Asks about the table that has a row for every lost event, but none for them without faults.
pub(super) fn questions(case: &Case<'_>) -> Option<BTreeSet<Question>> {
    let Case { spec, open_tables, .. } = case;
    let histories = case.facts.finished?.histories;
    let history = histories.run;
    if !has_fault(history) && spec.bad_message_before.is_none() {
        return None;
    }
    let bad_events = spec.bad_events(history);
    let affected = history.affected_events();
    let mut candidates = spec.written_tables(histories);
    candidates.retain(|[table, first, second]| {
        let mut parked = &events_in([table].into_iter()) - &events_in([first, second].into_iter());
        parked.retain(|event| !bad_events.contains(*event));
        // An outbox or a job queue also keeps the row of an event that is stuck.
        let is_queue = first.writes > rows(first).len() as u64;
        // A second debit can get a later event refused, in a table that also has usual rows.
        let has_only_others =
            !affected.is_empty() && parked.iter().all(|event| !affected.contains_key(*event));
        let may_be_refusal = first.writes > 0 && has_only_others;
        let mut others =
            open_tables.iter().filter(|other| other.versions[0].label() != table.label());
        table.kind == TableKind::Database
            && !is_queue
            && !may_be_refusal
            && !parked.is_empty()
            && others.any(lacks_work)
            && open_tables.iter().all(|open| lacks_only(open, &parked))
    });
    // A log of errors names the same events, but once for each attempt.
    let [shortest, ..] = candidates.iter().min_by_key(|[table, ..]| rows(table).len())?;
    Some(BTreeSet::from([Question::DeadLetterTable(shortest.label())]))
}

fn lacks_work(open: &OpenTable<'_>) -> bool {
    let [table, reference, _] = open.versions;
    open.differences.iter().any(|difference| match &difference.change {
        RowChange::Count { expected, actual, .. } => actual < expected,
        RowChange::Value { .. } => table.writes < reference.writes,
    })
}

/// A missing event can also change the values of later ones, as in a running total.
fn lacks_only(open: &OpenTable<'_>, parked: &BTreeSet<&String>) -> bool {
    let [table, reference, _] = open.versions;
    let has_further_writes = table.kind == TableKind::Database && table.writes > reference.writes;
    open.differences.iter().all(|difference| match &difference.change {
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
    use crate::checks::service::StateSpec;
    use crate::evidence::History;
    use crate::evidence::event::Table;
    use crate::names::setting_names::SettingNames;

    /// The run must fail unless there are questions.
    pub(in crate::checks::service) fn ask(run: &History, serial: &History) -> Vec<Question> {
        let (finding, attribution) =
            StateSpec::default().compare(run, [serial; 2], true, SettingNames::FLAGS);
        let questions = Vec::from_iter(attribution.open_questions);
        let expected = if questions.is_empty() { Violated } else { Indeterminate };
        assert_eq!(finding.result, expected);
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
