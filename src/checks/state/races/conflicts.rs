//! Recognises a service's reaction to a conflict, which no serial run has, and which it may record.
//! In a race, the events do not notice each other, and so send only their usual statements.

use std::collections::BTreeSet;

use super::noise::Comparer;
use super::sharing::polls;
use super::{checkpoints, commits, state_after};
use crate::checks::state::attempts::has_fault;
use crate::checks::state::diff::rows;
use crate::checks::state::failed_requests::sent_requests;
use crate::checks::state::footprints;
use crate::checks::state::questions::Question;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::evidence::event::table::Table;
use crate::names::interaction::{Dependency, Operation};

/// Whether the service repeated a statement, and neither a fault nor a redelivery explains that.
/// Takes a run without holds, and its two references.
pub(in crate::checks::state) fn has_conflict(histories: [&History; 3]) -> bool {
    let [run, first, second] = histories;
    let is_disturbed = has_fault(run);
    // A fault can make one instance repeat a whole batch. The burst shows conflicts of its threads.
    if is_disturbed && !commits::have_several_writers(run) {
        return false;
    }
    let affected = run.affected_events();
    statements(run).any(|sent| {
        let serial = [first, second]
            .map(|history| statements(history).find(|one| one.interaction == sent.interaction));
        let [Some(usual), Some(repeated)] = serial else { return false };
        if !usual.has_ids {
            // The number of polls differs between any two runs.
            let is_further = usual.requests == repeated.requests && sent.requests > usual.requests;
            return is_further
                && !is_disturbed
                && run.planned_events().all(|one| count_redeliveries(histories, &one.event) == 0);
        }
        let counts = usual.requests_by_event.values().chain(repeated.requests_by_event.values());
        let Some(&most) = counts.max() else { return false };
        sent.requests_by_event.iter().any(|(event, &count)| {
            count > most
                && !affected.contains_key(event)
                && count as usize > most as usize * (1 + count_redeliveries(histories, event))
        })
    })
}

fn statements(history: &History) -> impl Iterator<Item = &ObservedInteraction> {
    history.events().filter_map(|event| {
        let Event::Interacted(observed) = event else { return None };
        let is_statement = observed.interaction.dependency == Dependency::Database
            && matches!(observed.interaction.operation, Operation::Read | Operation::Write);
        is_statement.then_some(observed)
    })
}

/// How many more messages or requests had this event in a run than in its first reference.
pub(in crate::checks::state) fn count_redeliveries(histories: [&History; 3], event: &str) -> usize {
    let count = |history: &History| {
        let requests = sent_requests(history).filter(|request| request.event == event);
        history.delivery_times(event).len() + requests.count()
    };
    count(histories[0]).saturating_sub(count(histories[1]).max(1))
}

/// `None` if anything else differs from the witness after this step.
pub(super) fn questions(
    comparer: &Comparer<'_>,
    witness: &History,
    step: usize,
) -> Option<BTreeSet<Question>> {
    let histories = comparer.histories();
    let [history, first, second] = histories;
    let checkpoint = checkpoints(history).get(step).copied()?;
    if !checkpoint.is_overlapped() || !has_further_statement(checkpoint, [first, second]) {
        return None;
    }
    let actual = state_after(history, step);
    let mut questions: BTreeSet<Question> = BTreeSet::new();
    for versions in comparer.readable_versions(&actual, &state_after(witness, step)) {
        let serial = rows_of_all_steps(witness, &versions[0].label());
        questions.extend(comparer.spec.conflict_questions(&versions, serial, histories)?);
    }
    questions.retain(|question| !comparer.spec.has_answered(question));
    (!questions.is_empty()).then_some(questions)
}

/// Whether an event sent a statement more often than any event does in a serial run.
fn has_further_statement(step: &Checkpoint, references: [&History; 2]) -> bool {
    let polls = polls(references.into_iter());
    step.statements.iter().any(|sent| {
        let (_, text) = sent;
        let count = step.statements.iter().filter(|other| *other == sent).count();
        let mut serial = references.into_iter().flat_map(footprints::of);
        let is_usual = serial.any(|footprint| {
            footprint.statements.iter().filter(|one| one.text == *text).count() >= count
        });
        !is_usual && !polls.contains(text)
    })
}

fn rows_of_all_steps(witness: &History, label: &str) -> Table {
    let tables = checkpoints(witness).into_iter().flat_map(|step| &step.tables);
    let versions = tables.filter(|table| table.label() == label);
    Table { rows: Some(versions.flat_map(rows).cloned().collect()), ..Table::default() }
}
