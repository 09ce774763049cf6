//! Finds the rows and columns of an overlap that may only record a conflict, which no serial run
//! has. In a race, the events do not notice each other, and so send only their usual statements.

use std::collections::BTreeSet;

use super::noise::Comparer;
use super::sharing::polls;
use super::{checkpoints, state_after};
use crate::checks::state::diff::rows;
use crate::checks::state::footprints;
use crate::checks::state::questions::Question;
use crate::evidence::History;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::evidence::event::table::Table;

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
