//! Moves a service's work to another instance without waiting for its session or ACK timeout.

use std::time::{Duration, Instant};

use super::consumption::Activity;
use super::context::UnitContext;
use super::staff::{broker_url, start_process};
use crate::brokers::kafka::members;
use crate::env::EnvError;
use crate::evidence::event::{Event, FaultStage, FaultStep, Process};
use crate::faults::FaultSpec;
use crate::faults::cut::{HowCut, Server};
use crate::faults::frame::FrameAction;
use crate::faults::ground::Ground;
use crate::names::{BrokerKind, TopicRole};
use crate::wait::{self, Seen};

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a second instance may make no progress, for example behind a lock in another service.
const STANDSTILL: Duration = Duration::from_secs(10);

/// Empties the Kafka groups that a worker has joined. If that fails, their sessions expire.
pub(super) async fn evict(stage: &UnitContext, worker: &str) {
    if stage.unit.broker != BrokerKind::Kafka {
        return;
    }
    let is_own = |group: &String| stage.unit.has_fixed_names() || group.contains(&stage.mark);
    for group in stage.board.programs.groups(worker).into_iter().filter(is_own) {
        match members::evict(&broker_url(stage), &group).await {
            Ok(0) => {}
            Ok(members) => stage.recorder.record(Event::Evicted { group, members }),
            Err(error) => tracing::debug!(%error, group, "cannot remove group members"),
        }
    }
}

/// The worker whose messages this fault gives to a second instance.
pub(super) fn target(fault: &FaultSpec) -> Option<&str> {
    match fault {
        FaultSpec::Frame(spec) if spec.action == FrameAction::HandOver => Some(&spec.worker),
        _ => None,
    }
}

/// Starts the second instance before the first event, if the service runs DDL at start-up. Later,
/// that DDL would wait for the held transaction.
pub(super) async fn start_standby(stage: &UnitContext) -> Result<(), EnvError> {
    let consumption = &stage.board.programs.consumption;
    for worker in stage.unit.faults.iter().filter_map(target) {
        let [first] = &instances(stage, worker)[..] else { continue };
        if !consumption.has_seen(worker, Activity::MigratesAtStart) {
            continue;
        }
        // Pulsar would divide the messages between both, or refuse a second exclusive consumer.
        if !stage.unit.broker.semantics().assigns_partitions {
            stage.cut(Server::Broker, Some(first), HowCut::HalfOpen);
        }
        let second = start_instance(stage, worker).await?;
        stage.deadline.went_forward();
        // If it never starts, the handover reports that.
        let _ = wait::until("a second instance", stage.deadline(), LOOK_EVERY, || async {
            let has_started = stage.board.is_ready(&second) || consumption.has_joined(&second);
            match has_started
                || stage.board.exit_status(&second).or(stage.board.exit_status(first)).is_some()
            {
                true => Seen::Done(()),
                false => Seen::NotYet(format!("{second} has not subscribed")),
            }
        })
        .await;
        stage.deadline.went_forward();
    }
    Ok(())
}

/// The running processes of a worker.
fn instances(stage: &UnitContext, worker: &str) -> Vec<Process> {
    let running = stage.running_processes().into_iter().map(|live| live.process.clone());
    running.filter(|process| stage.worker_name(process) == worker).collect()
}

async fn start_instance(stage: &UnitContext, worker: &str) -> Result<Process, EnvError> {
    let named = |ordinal| Process { worker: format!("{worker}-{ordinal}"), incarnation: 1 };
    let mut ordinal = stage.processes_of(worker) + 1;
    while stage.started_process(&named(ordinal)).is_some() {
        ordinal += 1;
    }
    start_process(stage, worker, named(ordinal)).await?;
    Ok(named(ordinal))
}

/// While a frame of `slow` is held, gives its unacknowledged messages to a second instance.
pub(super) async fn hand_over(
    stage: &UnitContext,
    fault: &str,
    slow: &Process,
    event: &str,
) -> Result<(), EnvError> {
    let worker = stage.worker_name(slow);
    let began = Instant::now();
    stage.board.programs.retire(slow);
    // Pulsar redelivers when a connection closes. A Kafka member must not rejoin meanwhile.
    let assigns = stage.unit.broker.semantics().assigns_partitions;
    stage.cut(Server::Broker, Some(slow), if assigns { HowCut::Silent } else { HowCut::HalfOpen });
    evict(stage, worker).await;
    let mut standbys = instances(stage, worker);
    standbys.retain(|process| process != slow);
    for standby in &standbys {
        stage.mend(Server::Broker, Some(standby));
    }
    if standbys.is_empty() {
        start_instance(stage, worker).await?;
    }
    stage.board.programs.note_progress();
    let outcome = takeover(stage, slow, event, &standbys).await;
    let held = FaultStage::Held {
        process: slow.clone(),
        held_us: wait::millis(began.elapsed()) * 1000,
        reached: outcome.is_ok(),
        until: outcome.unwrap_or_else(|why| why),
    };
    stage.recorder.record(Event::Fault(FaultStep { fault: fault.to_owned(), stage: held }));
    stage.mend(Server::Broker, Some(slow));
    Ok(())
}

/// Waits until another instance has got as far with the event as it can. Returns what it did, or
/// why it did not take over.
async fn takeover(
    stage: &UnitContext,
    slow: &Process,
    event: &str,
    standbys: &[Process],
) -> Result<String, String> {
    let destination = stage.worker_spec(slow).and_then(|spec| spec.destination.as_ref());
    let group = destination.and_then(|name| stage.names.destinations.get(name));
    let group = group.cloned().unwrap_or_default();
    let position = super::program::position(stage, event).await;
    let consumption = &stage.board.programs.consumption;
    let runs_ddl = consumption.has_seen(stage.worker_name(slow), Activity::MigratesAtStart);
    let not_redelivered = || format!("{event} was not redelivered to a second instance");
    let outcome = wait::until("a handover", stage.deadline(), LOOK_EVERY, || async {
        let cursor = stage.broker.cursor(&stage.names, TopicRole::Source, &group).await;
        let is_acknowledged =
            cursor.is_ok_and(|cursor| position.iter().any(|at| cursor.acknowledges(at)));
        let receivers = stage.board.later_receivers(event, slow);
        let is_blocked = stage.ledger.has_lock_wait().await.unwrap_or(false);
        let is_idle = stage.board.programs.idle_for() > STANDSTILL;
        // A new instance can prefetch the event while its start-up waits for the lock.
        let is_starting = receivers.is_empty()
            || runs_ddl && receivers.iter().all(|receiver| !standbys.contains(receiver));
        let received = |then| Ok(format!("a second instance received {event} and {then}"));
        Seen::Done(if is_blocked && is_starting && is_idle {
            Err(String::from("the start-up of a second instance waited for the held transaction"))
        } else if receivers.is_empty() {
            if !is_acknowledged && stage.board.halt_reason().is_none() {
                return Seen::NotYet(not_redelivered());
            }
            Err(not_redelivered())
        } else if is_acknowledged {
            received("acknowledged it")
        } else if is_blocked && !is_starting {
            received("waited for a database lock")
        } else if is_idle || stage.board.halt_reason().is_some() {
            received("made no further progress")
        } else {
            return Seen::NotYet(format!("a second instance was still handling {event}"));
        })
    });
    outcome.await.unwrap_or_else(|timeout| Err(timeout.last_seen))
}
