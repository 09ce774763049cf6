//! Recognises a service's reaction to a conflict, which no serial run has, and which it may record.
//! In a race, the events do not notice each other, and so send only their usual statements.

use std::collections::BTreeSet;

use super::noise::Comparer;
use super::sharing::polls;
use super::{checkpoints, commits, retries, state_after};
use crate::checks::service::Histories;
use crate::checks::service::attempts::has_fault;
use crate::checks::service::failed_requests::sent_requests;
use crate::checks::service::questions::Question;
use crate::checks::service::{footprints, rows};
use crate::evidence::History;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::evidence::event::table::Table;
use crate::names::event_id::event_id;
use crate::names::interaction::{Dependency, Operation};

/// A statement that was sent more often than in a serial run.
pub(in crate::checks::service) struct Repetition {
    /// `None` if the statement names no event. The counts are then those of whole runs.
    event: Option<String>,
    count: usize,
    usual_count: usize,
}

/// Whether neither a fault nor a redelivery explains one of a run's repetitions. Its two references
/// follow the run.
pub(in crate::checks::service) fn has_conflict(
    histories: Histories<'_>,
    repetitions: &[Repetition],
) -> bool {
    let run = histories.run;
    let is_undisturbed = !has_fault(run)
        && run.planned_events().all(|one| count_redeliveries(histories, &one.event) == 0);
    let do_counts_suffice = !may_repeat_batches(run);
    let affected = run.affected_events();
    repetitions.iter().any(|repetition| {
        let Some(event) = &repetition.event else { return is_undisturbed };
        let deliveries = 1 + count_redeliveries(histories, event);
        let is_unexplained = do_counts_suffice
            && !affected.contains_key(event)
            && repetition.count > repetition.usual_count * deliveries;
        is_unexplained || retries::is_retried(histories, event)
    })
}

/// A fault can make one instance repeat a whole batch without a redelivery.
fn may_repeat_batches(run: &History) -> bool {
    has_fault(run) && !commits::have_several_writers(run)
}

/// In a run with a conflict: whether a row of these events may have counted a duplicate instead.
pub(in crate::checks::service) fn may_count_duplicate(
    histories: Histories<'_>,
    versions: &[Table; 3],
    owners: &BTreeSet<String>,
) -> bool {
    let Histories { run, first, second } = histories;
    let is_redelivered = owners.iter().any(|event| count_redeliveries(histories, event) > 0);
    if !is_redelivered && !may_repeat_batches(run) {
        return false;
    }
    let has_further_writes = versions[0].writes > versions[1].writes;
    let may_be_duplicated = |event: &String| {
        retries::has_further_commit(histories, event)
            || has_further_writes && retries::has_copies(run, event)
    };
    !owners.iter().any(|event| retries::is_retried(histories, event))
        || owners.iter().any(may_be_duplicated)
        || commits::compare_unnamed(run, &[first, second], &versions[1].label()).is_gt()
}

pub(in crate::checks::service) fn repetitions_in_run(histories: Histories<'_>) -> Vec<Repetition> {
    let Histories { run, first, second } = histories;
    let mut repetitions = Vec::new();
    for sent in statements(run) {
        let serial = [first, second]
            .map(|history| statements(history).find(|one| one.interaction == sent.interaction));
        let [Some(usual), Some(repeated)] = serial else { continue };
        let mut note = |event: Option<&String>, count: u32, usual_count: u32| {
            let [count, usual_count] = [count as usize, usual_count as usize];
            if count > usual_count {
                repetitions.push(Repetition { event: event.cloned(), count, usual_count });
            }
        };
        if usual.has_ids {
            let counts =
                usual.requests_by_event.values().chain(repeated.requests_by_event.values());
            let Some(&most) = counts.max() else { continue };
            for (event, count) in &sent.requests_by_event {
                note(Some(event), *count, most);
            }
        } else if usual.requests == repeated.requests {
            // It is no poll, because the number of those differs between any two runs.
            note(None, sent.requests, usual.requests);
        }
    }
    repetitions
}

/// A step of an overlap also knows the event of a statement without an id.
fn repetitions_in_step(step: &Checkpoint, references: [&History; 2]) -> Vec<Repetition> {
    let polls = polls(references.into_iter());
    let mut repetitions = Vec::new();
    for sent in BTreeSet::from_iter(&step.statements) {
        let (ordinal, text) = sent;
        let count = step.statements.iter().filter(|other| *other == sent).count();
        let serial = references.into_iter().flat_map(footprints::of);
        let counts =
            serial.map(|usual| usual.statements.iter().filter(|one| one.text == *text).count());
        let usual_count = counts.max().unwrap_or(0);
        if count > usual_count && !polls.contains(text) {
            repetitions.push(Repetition { event: Some(event_id(*ordinal)), count, usual_count });
        }
    }
    repetitions
}

fn statements(history: &History) -> impl Iterator<Item = &ObservedInteraction> {
    history.interactions().filter(|observed| {
        observed.interaction.dependency == Dependency::Database
            && matches!(observed.interaction.operation, Operation::Read | Operation::Write)
    })
}

/// How many more messages or requests had this event in a run than in its first reference.
fn count_redeliveries(histories: Histories<'_>, event: &str) -> usize {
    let count = |history: &History| {
        let requests = sent_requests(history).filter(|request| request.event == event);
        history.delivery_times(event).len() + requests.count()
    };
    count(histories.run).saturating_sub(count(histories.first).max(1))
}

/// `None` if anything else differs from the witness after this step.
pub(super) fn questions(
    comparer: &Comparer<'_>,
    witness: &History,
    step: usize,
) -> Option<BTreeSet<Question>> {
    let histories = comparer.histories();
    let Histories { run: history, first, second } = histories;
    let checkpoint = checkpoints(history).get(step).copied()?;
    let repetitions = repetitions_in_step(checkpoint, [first, second]);
    if !checkpoint.is_overlapped() || !has_conflict(histories, &repetitions) {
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

fn rows_of_all_steps(witness: &History, label: &str) -> Table {
    let tables = checkpoints(witness).into_iter().flat_map(|step| &step.tables);
    let versions = tables.filter(|table| table.label() == label);
    Table { rows: Some(versions.flat_map(rows).cloned().collect()), ..Table::default() }
}
