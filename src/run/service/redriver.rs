//! Runs the user's redrive command as an operator would. The command chooses the group or
//! subscription with which it reads the DLQ, so the runner learns that from its requests.

use std::collections::BTreeSet;

use super::consumption::Activity;
use super::handover;
use crate::checks::completion::limits::CRASH_LOOP_EXITS;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::event::{Exit, Process};
use crate::host::wait::PollOutcome;
use crate::names::{Cause, Role, TopicRole};
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::subject;
use crate::servers::brokers::{BrokerError, UnitNames};
use crate::servers::proxy::{FrameInjection, ProxyAction};
use crate::wire::Frame;

/// Marks a paused `Subscribe` request. No fault can have this id.
pub(crate) const SUBSCRIBE_PAUSE: &str = "<subscribe>";
/// Runs in a row that get the same dead letters, after which the redriver is not run again. A fault
/// can spoil the first, and the third shows that the second acknowledged nothing either.
const FUTILE_RUNS_MAX: usize = CRASH_LOOP_EXITS;

/// The groups or subscriptions that the redriver has requested.
pub(crate) fn groups(context: &UnitContext) -> Vec<String> {
    let redrivers = context.services().workers_in_role(Role::Redriver);
    redrivers.flat_map(|name| context.supervisor().requested_groups(name)).collect()
}

/// The redriver's processes, each instance's in the order of their start.
fn runs(context: &UnitContext) -> Vec<Process> {
    let started = context.supervisor().started();
    started.filter(|process| context.services().has_role(process, Role::Redriver)).collect()
}

fn has_read_dlq(context: &UnitContext) -> bool {
    runs(context).iter().any(|process| context.progress().has_deliveries(process))
}

/// Pauses a Pulsar redriver's request to subscribe, for [`create_subscriptions`]. That ends with
/// its first delivery: a subscription that it has dropped or renamed must stay lost.
pub(crate) fn pause_subscribe(
    context: &UnitContext,
    process: &Process,
    frame: &Frame,
) -> Option<FrameInjection> {
    let is_first_subscribe = frame.kind == "Subscribe"
        && context.unit.state_check().is_some()
        && context.services().has_role(process, Role::Redriver)
        && !has_read_dlq(context);
    is_first_subscribe
        .then(|| FrameInjection { fault: SUBSCRIBE_PAUSE.to_owned(), does: ProxyAction::Pause })
}

/// In production the redriver's subscription is older than the dead letters. One that its client
/// created now would start behind them.
pub(crate) async fn create_subscriptions(context: &UnitContext) {
    for redriver in groups(context) {
        let names = UnitNames { redriver, ..context.names.clone() };
        let resource = WithheldResource::DeadLetterSubscription;
        if let Err(error) = context.broker.create(&names, &context.unit.topology, resource).await {
            abort(context, Cause::Environment, "provision", error.to_string());
        }
    }
}

/// The redriver's groups whose names are not specific to this unit.
fn fixed_groups(context: &UnitContext) -> Vec<String> {
    let prefix = context.name_prefix();
    groups(context).into_iter().filter(|group| !group.contains(&prefix)).collect()
}

/// Whether other units would use the same group. `None` if the redriver did not get that far.
pub(crate) fn has_fixed_group(context: &UnitContext) -> Option<bool> {
    let is_fixed = !fixed_groups(context).is_empty();
    (is_fixed || has_read_dlq(context)).then_some(is_fixed)
}

/// Spares the next redriver the session timeout of a killed one. `run::execute::admission` lets
/// only one unit at a time use such a group.
pub(super) async fn evict_fixed_groups(context: &UnitContext) {
    for group in fixed_groups(context) {
        handover::evict_group(context, group).await;
    }
}

/// Whether the redrive is over. Runs the redriver again if it has exited with code 0 and left dead
/// letters unacknowledged. After any other exit, the supervisor or the fault restarts it.
pub(super) async fn poll_until_redriven(context: &UnitContext) -> PollOutcome<()> {
    // This comes first, so that the backlog includes the last ACK of that run.
    let finished = finished_run(context);
    let backlog = match dlq_backlog(context).await {
        Ok(0) => return PollOutcome::Done(()),
        Ok(backlog) => backlog,
        // A redriver may delete its subscription when it is done.
        Err(_) if finished.is_some() && is_unsubscribed(context).await => {
            return PollOutcome::Done(());
        }
        Err(error) => return PollOutcome::NotYet(error.to_string()),
    };
    if let Some(process) = finished {
        if !may_get_further(context, &process) {
            return PollOutcome::Done(());
        }
        let next = Process { incarnation: process.incarnation + 1, ..process.clone() };
        let name = context.worker_name(&process);
        if let Err(error) = subject::start_process(context, name, next).await {
            abort(context, Cause::Environment, &error.what, error.detail);
        }
    }
    PollOutcome::NotYet(format!("redriver has a backlog of {backlog} messages"))
}

/// The latest run of an instance that exited by itself with code 0, once no other one runs.
fn finished_run(context: &UnitContext) -> Option<Process> {
    let progress = context.progress();
    let runs = runs(context);
    if runs.iter().any(|process| progress.exit_status(process).is_none()) {
        return None;
    }
    let instances = runs.chunk_by(|earlier, later| earlier.worker == later.worker);
    let mut latest_runs = instances.filter_map(<[Process]>::last);
    latest_runs.find(|run| context.services().own_exit(run) == Some(Exit::Code(0))).cloned()
}

/// The smallest backlog of the redriver's groups, because some may be for other topics.
async fn dlq_backlog(context: &UnitContext) -> Result<u64, BrokerError> {
    let mut groups = groups(context);
    if groups.is_empty() {
        groups.push(context.names.redriver.clone());
    }
    let mut backlogs = Vec::new();
    for group in &groups {
        backlogs.push(context.broker.backlog(&context.names, TopicRole::DeadLetter, group).await);
    }
    let errors_last = |backlog: &Result<u64, BrokerError>| *backlog.as_ref().unwrap_or(&u64::MAX);
    backlogs.into_iter().min_by_key(errors_last).unwrap_or(Ok(0))
}

async fn is_unsubscribed(context: &UnitContext) -> bool {
    let counts = context.broker.counts(&context.names, TopicRole::DeadLetter).await;
    let Ok(counts) = counts else { return false };
    context.unit.broker.semantics().needs_subscription
        && !groups(context).iter().any(|group| counts.subscriptions.contains(group))
}

/// Whether another run could redrive more than the `finished` one did.
fn may_get_further(context: &UnitContext, finished: &Process) -> bool {
    let progress = context.progress();
    let name = context.worker_name(finished);
    let tracks_position = !groups(context).is_empty()
        && context.supervisor().consumption.has_seen(name, Activity::Acknowledges);
    let was_disturbed = context.unit.faults.iter().any(|fault| progress.is_triggered(fault.id()));
    // A redriver that acknowledges nothing by design always leaves a backlog.
    if !tracks_position && !was_disturbed && progress.has_deliveries(finished) {
        return false;
    }
    let mut events_by_run: Vec<BTreeSet<String>> = Vec::new();
    for process in runs(context) {
        let is_clean_exit = progress.exit_status(&process) == Some(Exit::Code(0));
        if is_clean_exit && process.worker == finished.worker {
            let deliveries = progress.delivered_to(&process);
            events_by_run.push(deliveries.into_iter().map(|hit| hit.event).collect());
        }
    }
    !is_futile(&events_by_run)
}

fn is_futile<T: PartialEq>(events_by_run: &[T]) -> bool {
    let latest = events_by_run.last_chunk::<FUTILE_RUNS_MAX>();
    latest.is_some_and(|runs| runs.iter().all(|events| *events == runs[0]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redriver_runs_again_until_it_gets_no_further() {
        assert!(!is_futile(&[1..10, 1..10]));
        assert!(!is_futile(&[1..10, 1..10, 5..10]));
        assert!(is_futile(&[1..10, 5..10, 5..10, 5..10]));
    }
}
