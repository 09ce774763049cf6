//! Applications and their outboxes while a unit runs: who is asked for what, and what still waits.
//! A context comes in; requests of a process, and whether all that was ordered is out, come out.
//! It must never ask twice for an event: what a death has cut short stays undone.

use super::context::UnitContext;
use super::waiting::has_exited;
use crate::evidence::event::Process;
use crate::suite::outbox::{applications, outbox_owner};
use crate::wait::PollOutcome;
use crate::workers::protocol::WorkItem;

/// The part of the workload that one process of an application is asked for: the processes take
/// turns, and a new incarnation goes on behind what the last one had in hand.
pub(super) fn requests(
    context: &UnitContext,
    name: &str,
    process: &Process,
    all: Vec<WorkItem>,
) -> Vec<WorkItem> {
    let count = context.unit.workers.get(name).map_or(1, |spec| spec.count as usize);
    let ordinal = process.worker.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
    let ordinal = ordinal.and_then(|rest| rest.parse().ok()).unwrap_or(1_usize);
    let own = all.into_iter().skip(ordinal - 1).step_by(count.max(1));
    let earlier = |incarnation| Process { worker: process.worker.clone(), incarnation };
    let mut earlier = (1..process.incarnation).rev().map(earlier);
    match earlier.find_map(|process| context.progress().last_failpoint(&process)) {
        Some(last) => own.skip_while(|item| item.event != last.event).skip(1).collect(),
        None => own.collect(),
    }
}

/// The outbox that a worker of the scenario is at.
pub(super) fn of<'a>(context: &'a UnitContext, name: &'a str) -> Option<&'a str> {
    let workers = &context.unit.workers;
    outbox_owner(name, workers.get(name)?, applications(workers))
}

/// Every application that was started has come to its end, and no row of an outbox waits.
pub(super) async fn published(context: &UnitContext) -> PollOutcome<()> {
    for application in applications(&context.unit.workers) {
        if context.was_started(application)
            && let PollOutcome::NotYet(seen) = published_of(context, application).await
        {
            return PollOutcome::NotYet(seen);
        }
    }
    PollOutcome::Done(())
}

/// The same of one application.
pub(super) async fn published_of(context: &UnitContext, application: &str) -> PollOutcome<()> {
    if let PollOutcome::NotYet(seen) = has_exited(context, application) {
        return PollOutcome::NotYet(seen);
    }
    let outbox = of(context, application).unwrap_or(application);
    match context.postgres().count_pending_rows(outbox).await {
        Ok(0) => PollOutcome::Done(()),
        Ok(waiting) => {
            PollOutcome::NotYet(format!("{waiting} rows are pending in the outbox of {outbox}"))
        }
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}
