//! Divides the workload among the processes of an outbox application, and detects when its outbox
//! has been published completely.

use crate::evidence::event::Process;
use crate::host::wait::PollOutcome;
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::waiting::has_exited;
use crate::run::worker::protocol::WorkItem;
use crate::suite::definition::outbox::{applications, outbox_owner};

/// The items for one process of an application, assigned round-robin. A restarted process continues
/// after the item that its predecessor was handling, so a request that a crash cut short is never
/// repeated.
pub(crate) fn assigned_items(
    unit: &Unit,
    progress: &UnitProgress,
    application: &str,
    process: &Process,
    workload: Vec<WorkItem>,
) -> Vec<WorkItem> {
    let instances = unit.workers.get(application).map_or(1, |spec| spec.count as usize);
    let suffix = process.worker.strip_prefix(application).and_then(|rest| rest.strip_prefix('-'));
    let ordinal = suffix.and_then(|suffix| suffix.parse().ok()).unwrap_or(1_usize);
    let assigned = workload.into_iter().skip(ordinal - 1).step_by(instances.max(1));
    for incarnation in (1..process.incarnation).rev() {
        let predecessor = Process { worker: process.worker.clone(), incarnation };
        if let Some(last_hit) = progress.last_failpoint(&predecessor) {
            return assigned.skip_while(|item| item.event != last_hit.event).skip(1).collect();
        }
    }
    assigned.collect()
}

/// The application whose outbox a worker uses.
pub(crate) fn owner<'a>(unit: &'a Unit, worker: &'a str) -> Option<&'a str> {
    let workers = &unit.workers;
    outbox_owner(worker, workers.get(worker)?, applications(workers))
}

/// Whether every application that was started has exited, and has no pending outbox rows.
pub(crate) async fn all_published(context: &UnitContext) -> PollOutcome<()> {
    for application in applications(&context.unit.workers) {
        if context.was_started(application)
            && let PollOutcome::NotYet(observation) = is_published(context, application).await
        {
            return PollOutcome::NotYet(observation);
        }
    }
    PollOutcome::Done(())
}

pub(crate) async fn is_published(context: &UnitContext, application: &str) -> PollOutcome<()> {
    if let PollOutcome::NotYet(observation) = has_exited(context, application) {
        return PollOutcome::NotYet(observation);
    }
    let outbox = owner(&context.unit, application).unwrap_or(application);
    match context.postgres().count_pending_rows(outbox).await {
        Ok(0) => PollOutcome::Done(()),
        Ok(count) => {
            PollOutcome::NotYet(format!("{count} rows are pending in the outbox of {outbox}"))
        }
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}
