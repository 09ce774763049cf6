//! Moves a service's work to another instance without waiting for its session or ACK timeout.

use std::time::Duration;

use super::consumption::Activity;
use crate::brokers::kafka::members;
use crate::env::EnvError;
use crate::evidence::event::{Event, Process};
use crate::faults::target::{Outcome, Progress, Proxy, Target};
use crate::names::{BrokerKind, TopicRole};
use crate::run::context::UnitContext;
use crate::run::subjects::start_process;
use crate::spec::FaultSpec;
use crate::spec::cut::{NetworkFault, ServerRole};
use crate::spec::frame::FrameAction;
use crate::wait::{self, PollOutcome};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a second instance may make no progress, for example behind a lock in another service.
const IDLE_LIMIT: Duration = Duration::from_secs(10);

/// Empties the Kafka groups that a service has joined.
pub(in crate::run) async fn evict(context: &UnitContext, worker: &str) {
    for group in context.progress().supervisor.requested_groups(worker) {
        let belongs_to_unit = context.unit.has_fixed_names() || group.contains(&context.mark);
        if belongs_to_unit {
            evict_group(context, group).await;
        }
    }
}

/// Removes the members of a Kafka group. If that fails, their sessions expire.
pub(in crate::run) async fn evict_group(context: &UnitContext, group: String) {
    if context.unit.broker != BrokerKind::Kafka {
        return;
    }
    match members::evict(&context.broker_url(), &group).await {
        Ok(0) => {}
        Ok(members) => context.recorder.record(Event::Evicted { group, members }),
        Err(error) => tracing::debug!(%error, group, "cannot remove group members"),
    }
}

/// Separates a process from the broker, until its connections are healed. Pulsar redelivers when a
/// connection closes, and a Kafka member must not rejoin after its eviction.
pub(in crate::run) fn disconnect(context: &UnitContext, process: &Process) {
    let has_groups = context.unit.broker.semantics().assigns_partitions;
    let how = if has_groups { NetworkFault::Silent } else { NetworkFault::HalfOpen };
    context.cut(ServerRole::Broker, Some(process), how);
}

/// The worker whose messages this fault gives to a second instance.
pub(super) fn target_worker(fault: &FaultSpec) -> Option<&str> {
    match fault {
        FaultSpec::Frame(spec) if spec.action == FrameAction::HandOver => Some(&spec.worker),
        _ => None,
    }
}

/// Starts the second instance before the first event, if the service runs DDL at start-up. Later,
/// that DDL would wait for the held transaction.
pub(super) async fn start_standby(context: &UnitContext) -> Result<(), EnvError> {
    let progress = context.progress();
    let consumption = &progress.supervisor.consumption;
    for worker in context.unit.faults.iter().filter_map(target_worker) {
        let [first] = &context.running_instances(worker)[..] else { continue };
        if !consumption.has_seen(worker, Activity::MigratesAtStart) {
            continue;
        }
        // Pulsar would divide the messages between both, or refuse a second exclusive consumer.
        if !context.unit.broker.semantics().assigns_partitions {
            context.cut(ServerRole::Broker, Some(first), NetworkFault::HalfOpen);
        }
        let second = start_instance(context, worker).await?;
        context.deadline.note_progress();
        // If it never starts, the handover reports that.
        let _ = wait::until("a second instance", context.deadline(), POLL_INTERVAL, || async {
            let has_started = progress.is_ready(&second) || consumption.has_joined(&second);
            let has_exited = |process: &Process| progress.exit_status(process).is_some();
            PollOutcome::when(has_started || has_exited(&second) || has_exited(first), || {
                format!("{second} has not subscribed")
            })
        })
        .await;
        context.deadline.note_progress();
    }
    Ok(())
}

async fn start_instance(context: &UnitContext, worker: &str) -> Result<Process, EnvError> {
    let instance = |number| Process { worker: format!("{worker}-{number}"), incarnation: 1 };
    let mut number = context.process_count(worker) + 1;
    while context.started_process(&instance(number)).is_some() {
        number += 1;
    }
    start_process(context, worker, instance(number)).await?;
    Ok(instance(number))
}

/// Gives the unacknowledged messages of `slow` to a second instance. `slow` stays disconnected.
pub(in crate::run) async fn hand_over(
    context: &UnitContext,
    slow: &Process,
    event: &str,
) -> Result<Outcome, EnvError> {
    let worker = context.worker_name(slow);
    context.progress().supervisor.retire(slow);
    disconnect(context, slow);
    evict(context, worker).await;
    let mut standbys = context.running_instances(worker);
    standbys.retain(|process| process != slow);
    for standby in &standbys {
        context.heal(ServerRole::Broker, Some(standby));
    }
    if standbys.is_empty() {
        start_instance(context, worker).await?;
    }
    context.progress().supervisor.note_progress();
    Ok(wait_for_takeover(context, slow, event, &standbys).await)
}

/// Waits until another instance has got as far with the event as it can. Returns what it did, or
/// why it did not take over.
async fn wait_for_takeover(
    context: &UnitContext,
    slow: &Process,
    event: &str,
    standbys: &[Process],
) -> Outcome {
    let progress = context.progress();
    let destination = context.worker_spec(slow).and_then(|spec| spec.destination.as_ref());
    let group = destination.and_then(|name| context.names.destinations.get(name));
    let group = group.cloned().unwrap_or_default();
    let position = super::position_of_event(context, event).await;
    let consumption = &progress.supervisor.consumption;
    let runs_ddl = consumption.has_seen(context.worker_name(slow), Activity::MigratesAtStart);
    let not_redelivered = || format!("{event} was not redelivered to a second instance");
    let outcome = wait::until("a handover", context.deadline(), POLL_INTERVAL, || async {
        let cursor = context.broker.cursor(&context.names, TopicRole::Source, &group).await;
        let is_acknowledged = match (cursor, &position) {
            (Ok(cursor), Some(position)) => cursor.acknowledges(position),
            _ => false,
        };
        let receivers = progress.later_receivers(event, slow);
        let is_blocked = context.postgres().has_lock_wait().await.unwrap_or(false);
        let is_idle = progress.supervisor.idle_for() > IDLE_LIMIT;
        // A new instance can prefetch the event while its start-up waits for the lock.
        let is_starting = receivers.is_empty()
            || runs_ddl && receivers.iter().all(|receiver| !standbys.contains(receiver));
        let received = |then| Ok(format!("a second instance received {event} and {then}"));
        PollOutcome::Done(if is_blocked && is_starting && is_idle {
            Err(String::from("the start-up of a second instance waited for the held transaction"))
        } else if receivers.is_empty() {
            if !is_acknowledged && progress.halt_reason().is_none() {
                return PollOutcome::NotYet(not_redelivered());
            }
            Err(not_redelivered())
        } else if is_acknowledged {
            received("acknowledged it")
        } else if is_blocked && !is_starting {
            received("waited for a database lock")
        } else if is_idle || progress.halt_reason().is_some() {
            received("made no further progress")
        } else {
            return PollOutcome::NotYet(format!("a second instance was still handling {event}"));
        })
    });
    outcome.await.unwrap_or_else(|timeout| Err(timeout.last_seen))
}
