//! Evaluates the conditions that end a phase (`until`).

use std::time::Instant;

use super::context::UnitContext;
use super::subject;
use super::supervisor_state::SupervisorState;
use super::waiting::{self, has_exited};
use crate::checks::completion::limits::BACKGROUND_WORK;
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::{EventRef, FaultSpec};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::{Role, TopicRole};
use crate::plan::Unit;
use crate::run::service::api::sender;
use crate::run::service::quiescence;
use crate::run::worker::outbox;
use crate::suite::definition::model::{PhaseEndCondition, WorkerSpec, WorkloadSubset};
use crate::suite::definition::outbox::applications;

/// Waits for a phase's condition. One that stays unmet is recorded, and left to the verdict.
pub(crate) async fn wait_for(context: &UnitContext, phase: &str, condition: &PhaseEndCondition) {
    let started = Instant::now();
    let poll = || async {
        // This future is large, and without the box every caller would copy it on the stack.
        let outcome = Box::pin(evaluate(context, condition, started)).await;
        both(outcome, is_ready_for_replay(&context.unit, context.supervisor(), phase))
    };
    let explain = |waited| subject::of_role(context, Role::Consumer).explain_timeout(waited);
    waiting::record_wait(context, phase, condition, poll, explain).await;
}

/// A real replay comes long after the events, when a timer may have purged their ids.
fn is_ready_for_replay(unit: &Unit, supervisor: &SupervisorState, phase: &str) -> PollOutcome<()> {
    let is_next_rewind = |fault: &FaultSpec| match fault {
        FaultSpec::Admin(spec) => spec.action == AdminAction::Rewind && spec.after == phase,
        _ => false,
    };
    let must_wait =
        unit.faults.iter().any(is_next_rewind) && quiescence::awaits_timer(unit, supervisor);
    PollOutcome::when(!must_wait, || String::from("the service has not come to rest"))
}

async fn evaluate(
    context: &UnitContext,
    condition: &PhaseEndCondition,
    started: Instant,
) -> PollOutcome<()> {
    match condition {
        PhaseEndCondition::Drained => after_faults(context, drained(context)).await,
        PhaseEndCondition::DeadLettered => dead_lettered(context).await,
        PhaseEndCondition::DeadLetterRefused => dlq_publish_failed(context).await,
        PhaseEndCondition::Redriven => after_faults(context, redriven(context)).await,
        PhaseEndCondition::Acknowledged(topic) => {
            after_faults(context, acknowledged(context, *topic)).await
        }
        PhaseEndCondition::Assigned(worker) => {
            subject::of_worker(context, worker).is_assigned(worker)
        }
        PhaseEndCondition::Forgotten(destination) => forgotten(context, destination).await,
        PhaseEndCondition::Exited(worker) => {
            let has_ended =
                both(has_exited(context, worker), sender::has_finished(context, Some(worker)));
            both(has_restarted(context, worker), has_ended)
        }
        PhaseEndCondition::Relayed(application) => {
            both(has_restarted(context, application), relayed(context, application).await)
        }
        PhaseEndCondition::AfterMs(ms) => {
            // A planned wait is not a stall.
            context.deadline.note_progress();
            let is_long = u128::from(*ms) > BACKGROUND_WORK.as_millis();
            if is_long && context.unit.state_check().is_some() {
                context.progress().supervisor.note_long_wait();
            }
            let elapsed = started.elapsed().as_millis();
            PollOutcome::when(elapsed >= u128::from(*ms), || {
                format!("{elapsed} of {ms} ms have passed")
            })
        }
        PhaseEndCondition::FaultsDone => faults_done_or_drained(context).await,
        PhaseEndCondition::Triggered(fault) => {
            PollOutcome::when(context.progress().is_triggered(fault), || {
                format!("{fault} has not been triggered")
            })
        }
    }
}

/// Asks the servers only when no fault is pending, because each request costs them CPU time.
async fn after_faults(
    context: &UnitContext,
    condition: impl Future<Output = PollOutcome<()>>,
) -> PollOutcome<()> {
    match faults_done(context) {
        PollOutcome::Done(()) => condition.await,
        pending => pending,
    }
}

fn both(first: PollOutcome<()>, second: PollOutcome<()>) -> PollOutcome<()> {
    match (first, second) {
        (PollOutcome::NotYet(first), PollOutcome::NotYet(second)) => {
            PollOutcome::NotYet(format!("{first}; {second}"))
        }
        (PollOutcome::Done(()), outcome) | (outcome, PollOutcome::Done(())) => outcome,
    }
}

/// Whether only a later phase publishes the event at which the fault aims.
fn awaits_later_producer(context: &UnitContext, fault: &FaultSpec) -> bool {
    let event = match fault.failpoint().map(|trigger| trigger.event) {
        Some(EventRef::Ordinal(event)) => Some(event),
        _ => fault.target_event(),
    };
    let Some(event) = event else { return false };
    let is_later = |name: &String, spec: &WorkerSpec| {
        matches!(&spec.publishes, Some(WorkloadSubset::Events(events)) if events.contains(&event))
            && !context.was_started(name)
    };
    !context.progress().is_triggered(fault.id())
        && context.unit.workers.iter().any(|(name, spec)| is_later(name, spec))
}

/// A request without an event id may be a heartbeat or a poll, which is rarer than the settle time.
fn may_target_timer(fault: &FaultSpec) -> bool {
    let Some(fault) = fault.as_interaction() else { return false };
    !fault.at_restart && (fault.without_id || fault.event.is_none())
}

/// Whether the faults that started workers can trigger have finished.
fn faults_done(context: &UnitContext) -> PollOutcome<()> {
    let progress = context.progress();
    // Apart from its timers, an idle consumer sends nothing that could still trigger a fault.
    let is_idle = subject::of_role(context, Role::Consumer).is_idle();
    let may_timer_fire = context.supervisor().status().standstill <= BACKGROUND_WORK;
    let may_trigger = |fault: &FaultSpec| !is_idle || may_timer_fire && may_target_timer(fault);
    let pending: Vec<&str> = context
        .unit
        .faults
        .iter()
        .filter(|fault| fault.triggering_worker().is_some_and(|worker| context.was_started(worker)))
        .filter(|fault| !awaits_later_producer(context, fault))
        .filter(|fault| progress.is_triggered(fault.id()) || may_trigger(fault))
        .map(|fault| fault.id())
        .filter(|id| !progress.is_fault_finished(id))
        .collect();
    PollOutcome::when(pending.is_empty(), || {
        format!("faults still pending: {}", pending.join(", "))
    })
}

/// A slow service can seem idle before the ACK that triggers a fault, so it must also be drained.
async fn faults_done_or_drained(context: &UnitContext) -> PollOutcome<()> {
    let progress = context.progress();
    let is_untriggered = |fault: &FaultSpec| {
        let worker = fault.triggering_worker();
        worker.is_some_and(|worker| context.was_started(worker))
            && !progress.is_triggered(fault.id())
    };
    match faults_done(context) {
        PollOutcome::Done(()) if context.unit.faults.iter().any(is_untriggered) => {
            acknowledged(context, TopicRole::Source).await
        }
        outcome => outcome,
    }
}

async fn dlq_publish_failed(context: &UnitContext) -> PollOutcome<()> {
    let consumer = subject::of_role(context, Role::Consumer);
    // A service reports no publishes. One that has given up on the DLQ has drained the source.
    let has_failed = context.progress().has_dlq_publish_failed()
        || consumer.has_attempted_dlq_publish()
        || !consumer.reports_progress() && matches!(drained(context).await, PollOutcome::Done(()));
    PollOutcome::when(has_failed, || "no DLQ publish has been rejected")
}

/// Whether every fault that has ended a process of this worker has also restarted it.
fn has_restarted(context: &UnitContext, worker: &str) -> PollOutcome<()> {
    let progress = context.progress();
    for fault in &context.unit.faults {
        let id = fault.id();
        let restarts_it = fault.restarted_worker() == Some(worker);
        if restarts_it && progress.is_triggered(id) && !progress.is_fault_finished(id) {
            return PollOutcome::NotYet(format!("{worker} has not yet restarted after {id}"));
        }
    }
    PollOutcome::Done(())
}

/// Whether everything is published, and no group or subscription has a backlog.
async fn drained(context: &UnitContext) -> PollOutcome<()> {
    match published(context).await {
        PollOutcome::Done(()) => acknowledged(context, TopicRole::Source).await,
        not_yet => not_yet,
    }
}

/// Whether the broker has acknowledged every publish. An application may reject an event or crash
/// on it, so its outbox counts instead of the workload.
async fn published(context: &UnitContext) -> PollOutcome<()> {
    if applications(&context.unit.workers).next().is_some() {
        return outbox::all_published(context).await;
    }
    if context.unit.takes_requests() {
        return sender::has_finished(context, None);
    }
    subject::of_role(context, Role::Producer).has_published()
}

async fn relayed(context: &UnitContext, application: &str) -> PollOutcome<()> {
    match outbox::is_published(context, application).await {
        PollOutcome::Done(()) => acknowledged(context, TopicRole::Source).await,
        not_yet => not_yet,
    }
}

async fn redriven(context: &UnitContext) -> PollOutcome<()> {
    match acknowledged(context, TopicRole::DeadLetter).await {
        PollOutcome::Done(()) => drained(context).await,
        not_yet => not_yet,
    }
}

/// Whether every reader of a topic has acknowledged all of its messages.
async fn acknowledged(context: &UnitContext, topic: TopicRole) -> PollOutcome<()> {
    if topic == TopicRole::DeadLetter {
        return subject::of_role(context, Role::Redriver).has_redriven().await;
    }
    let consumer = subject::of_role(context, Role::Consumer);
    for (destination, group) in &context.names.destinations {
        if let PollOutcome::NotYet(observation) = consumer.has_consumed(destination, group).await {
            return PollOutcome::NotYet(observation);
        }
    }
    // The retry topic comes last: a client publishes to it before it acknowledges the source.
    match context.retry_destination() {
        Some((destination, group)) => consumer.has_consumed_retries(&destination, &group).await,
        None => PollOutcome::Done(()),
    }
}

/// Whether the broker no longer has a group's committed offsets or a subscription's cursor.
async fn forgotten(context: &UnitContext, destination: &str) -> PollOutcome<()> {
    let Some(group) = context.names.destinations.get(destination) else {
        return PollOutcome::NotYet(format!(
            "`{destination}` is not listed in `topology.destinations`"
        ));
    };
    match context.broker.cursor(&context.names, TopicRole::Source, group).await {
        Ok(cursor) if cursor.has_no_state() => PollOutcome::Done(()),
        Ok(_) => PollOutcome::NotYet(format!(
            "the broker still has a committed offset or cursor for {destination}"
        )),
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}

/// Whether the DLQ has as many messages as there are poison events, and the source is drained.
async fn dead_lettered(context: &UnitContext) -> PollOutcome<()> {
    let last_ordinal = context.progress().feed.last_ordinal(&context.unit);
    let poison = context.unit.workload.poison.iter();
    let expected = poison.filter(|ordinal| **ordinal <= last_ordinal).count() as u64;
    match context.broker.counts(&context.names, TopicRole::DeadLetter).await {
        Ok(counts) if counts.messages_in.unwrap_or(0) >= expected => drained(context).await,
        Ok(counts) => PollOutcome::NotYet(match counts.messages_in {
            Some(count) => format!("{count} of {expected} dead letters"),
            None => format!("no DLQ message count is available, expected {expected}"),
        }),
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}

/// Waits for an empty backlog if the scenario requires one. Fails if the unit is halted.
pub(crate) async fn wait_for_backlog(context: &UnitContext) -> Result<String, EnvError> {
    if let Some(reason) = context.progress().halt_reason() {
        return Err(EnvError::new("the scenario was stopped early", reason));
    }
    if !context.unit.scope.drained {
        return Ok(String::from("the scenario does not require an empty backlog"));
    }
    let poll = || async {
        if let Some(reason) = context.progress().halt_reason() {
            return PollOutcome::Done(Err(EnvError::new("stopped early", reason)));
        }
        match drained(context).await {
            PollOutcome::Done(()) => PollOutcome::Done(Ok(String::from("drained"))),
            PollOutcome::NotYet(observation) => PollOutcome::NotYet(observation),
        }
    };
    wait::until("the backlog to drain", context.deadline.clone(), context.poll_interval(), poll)
        .await
        .map_err(|timeout| EnvError::new("settle", timeout))?
}
