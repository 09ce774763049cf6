//! Finds the event behind a missing write whose row has the id of another event: a payment that
//! names its order, or the `DELETE` of an earlier event's row.

use super::case::Case;
use super::cause::LikelyCause;
use super::loss;
use super::step::{ChangeKind, Step};
use super::trace::Trace;
use crate::checks::service::footprints;
use crate::names::interaction::Operation;

/// The other event during which the serial run made the missing write.
pub(super) fn writer<'a>(case: &Case<'_>, serial: &Trace<'a>) -> Option<&'a str> {
    let done = case.steps.iter().filter(|step| case.changes_a_target(step)).count();
    let missing = case.usual.iter().filter(|step| case.changes_a_target(step)).nth(done)?;
    let writer = footprints::event_at(serial.history, missing.first_us)?;
    // A write that each event has under its own id may just have been late.
    let is_common = serial.steps(writer).iter().any(|step| step.status == missing.status);
    let deletes = missing.changes().iter().any(|change| change.kind == ChangeKind::Delete);
    (writer != case.event && (deletes || !is_common)).then_some(writer)
}

/// Applies the rules for a loss to `writer`, including its work under the id of the case.
pub(super) fn cause(case: &Case<'_>, serial: &Trace<'_>, writer: &str) -> Option<LikelyCause> {
    let is_by_writer =
        |step: &Step| footprints::event_at(serial.history, step.first_us) == Some(writer);
    let (mut usual, foreign): (Vec<Step>, Vec<Step>) = serial
        .steps(writer)
        .iter()
        .cloned()
        .partition(|step| !step.is_work() || is_by_writer(step));
    usual.extend(case.usual.iter().filter(|step| step.is_work() && is_by_writer(step)).cloned());

    // The writer's part begins after as many effects as in the serial run.
    let usual_effects = case.usual.iter().filter(|step| step.has_effect());
    let mut work = case.steps.iter().filter(|step| step.is_work());
    for _ in usual_effects.take_while(|step| !is_by_writer(step)) {
        work.find(|step| step.has_effect())?;
    }
    let mut steps = case.trace.steps(writer).to_vec();
    steps.retain(|step| !step.has_effect() || foreign.iter().all(|one| one.status != step.status));
    steps.extend(work.skip_while(|step| step.is(Operation::Commit)).cloned());
    for list in [&mut steps, &mut usual] {
        list.sort_by_key(|step| step.first_us);
    }
    let cause = loss::cause(&Case {
        trace: case.trace,
        event: writer,
        steps: &steps,
        usual: &usual,
        rows: case.rows.clone(),
        targets: case.targets.clone(),
    })?;
    Some(LikelyCause { steps, ..cause })
}
