//! Injects a `rolling_restart`: replaces each instance of a consumer in turn, and spreads the
//! workload over the restarts.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Instant;

use super::{backlog, handover};
use crate::checks::completion::limits::ROLLING_EVENT_INTERVAL;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::rolling_restart::RollingRestartSpec;
use crate::evidence::event::{Exit, Process};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::run::faults::injection::Injection;
use crate::run::faults::target::Processes;
use crate::run::faults::triggers::check_injection;
use crate::run::faults::{kill, terminate};
use crate::run::unit::context::UnitContext;

/// Holds most of the workload back, before any producer starts.
pub(crate) fn prepare(context: &Arc<UnitContext>) {
    let spec = context.unit.faults.iter().find_map(|fault| match fault {
        FaultSpec::RollingRestart(spec) => Some(spec.clone()),
        _ => None,
    });
    let Some(spec) = spec else { return };
    let instances = context.unit.workers.get(&spec.worker).map_or(0, |worker| worker.count);
    // One share precedes the restarts, and at least one event follows them.
    let share =
        context.unit.workload.events.saturating_sub(1) / (instances + 1 + u32::from(spec.surge));
    context.progress().feed.allow_up_to(share);
    context.spawn(move |context| async move {
        let outcome = inject(&context, &spec, share).await;
        check_injection(&context, &spec.id, outcome);
        context.progress().note_fault_finished(&spec.id);
        context.progress().feed.allow_up_to(u32::MAX);
    });
}

async fn inject(
    context: &UnitContext,
    spec: &RollingRestartSpec,
    share: u32,
) -> Result<(), EnvError> {
    let injection = Injection::new(&spec.id, context);
    if !injection.is_met(|| context.progress().events_received() > 0).await {
        return Ok(());
    }
    context.progress().mark_triggered(&spec.id);
    injection.record_trigger(None);
    for (turn, instance) in (1..).zip(context.running_instances(&spec.worker)) {
        if context.progress().feed.is_fully_sent() {
            let reason = "the producer cannot spread its events over the restarts";
            injection.record_action("restart", Err(reason.to_owned()));
            return Ok(());
        }
        let events = turn * share + 1..=(turn + 1) * share;
        if spec.surge {
            let successor = handover::start_instance(context, &spec.worker).await?;
            backlog::wait_for_share(context, |process| process.worker == successor.worker).await;
            // Both work for a while, so that the new one finds the old one's locks taken.
            publish_steadily(context, events).await;
            stop(context, spec, &instance).await?;
        } else {
            let (replaced, ()) =
                tokio::join!(restart(context, spec, &instance), publish_steadily(context, events));
            replaced?;
        }
    }
    injection.record_healing(Ok::<_, EnvError>(String::from("every instance has a successor")));
    Ok(())
}

/// Returns the process that was stopped, if the instance had one.
async fn stop(
    context: &UnitContext,
    spec: &RollingRestartSpec,
    instance: &Process,
) -> Result<Option<Process>, EnvError> {
    let injection = Injection::new(&spec.id, context);
    // It may have exited by itself, and been restarted, since the fault began.
    let mut running = context.running_instances(&spec.worker).into_iter();
    let Some(process) = running.find(|other| other.worker == instance.worker) else {
        return Ok(None);
    };
    if spec.surge {
        context.supervisor().retire(&process);
    }
    if spec.kill {
        kill::inject(injection, &process).await?;
    } else {
        terminate::signal(injection, &process)?;
        terminate::reap(injection, &process).await?;
    }
    // A member that has not left its group would keep its partitions until its session expires.
    if context.progress().exit_status(&process) != Some(Exit::Code(0)) {
        handover::evict_exited(context, &spec.worker).await;
    }
    Ok(Some(process))
}

async fn restart(
    context: &UnitContext,
    spec: &RollingRestartSpec,
    instance: &Process,
) -> Result<(), EnvError> {
    let Some(ended) = stop(context, spec, instance).await? else { return Ok(()) };
    let is_successor = |process: &Process| process.worker == ended.worker && *process > ended;
    // A standby never fetches, so it would not count as ready.
    tokio::select! {
        restarted = context.restart(&ended) => restarted?,
        () = backlog::wait_for_share(context, is_successor) => {}
    }
    context.deadline.note_progress();
    Ok(())
}

async fn publish_steadily(context: &UnitContext, events: RangeInclusive<u32>) {
    for ordinal in events {
        context.progress().feed.allow_up_to(ordinal);
        wait::sleep_until(Instant::now() + ROLLING_EVENT_INTERVAL).await;
    }
}
