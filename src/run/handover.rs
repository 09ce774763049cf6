//! Moves a service's work to another instance without waiting for its session or ACK timeout.

use std::time::{Duration, Instant};

use super::staff::{broker_url, start_process};
use super::stage::Stage;
use crate::brokers::kafka::members;
use crate::env::EnvError;
use crate::evidence::event::{Event, FaultStage, FaultStep, Process};
use crate::faults::cut::{HowCut, Server};
use crate::faults::ground::Ground;
use crate::names::{BrokerKind, TopicRole};
use crate::wait::{self, Seen};

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a second instance may make no progress, for example behind a lock in another service.
const STANDSTILL: Duration = Duration::from_secs(10);

/// Empties the Kafka groups that a worker has joined. If that fails, their sessions expire.
pub(super) async fn evict(stage: &Stage, worker: &str) {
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

/// While a frame of `slow` is held, gives its unacknowledged messages to a second instance.
pub(super) async fn hand_over(
    stage: &Stage,
    fault: &str,
    slow: &Process,
    event: &str,
) -> Result<(), EnvError> {
    let (name, began) = (stage.spec_name(slow), Instant::now());
    stage.board.programs.retire(slow);
    // Pulsar redelivers when a connection closes. A Kafka member must not rejoin meanwhile.
    let assigns = stage.unit.broker.semantics().assigns_partitions;
    stage.cut(Server::Broker, Some(slow), if assigns { HowCut::Silent } else { HowCut::HalfOpen });
    evict(stage, name).await;
    let worker = format!("{name}-{}", stage.processes_of(name) + 1);
    start_process(stage, name, Process { worker, incarnation: 1 }).await?;
    let destination = stage.spec(slow).and_then(|spec| spec.destination.as_ref());
    let group = destination.and_then(|own| stage.names.destinations.get(own)).cloned();
    let (group, position) =
        (group.unwrap_or_default(), super::program::position(stage, event).await);
    let is_redelivered = || !stage.board.received_after(event, slow).is_empty();
    let outcome = wait::until("a handover", stage.deadline(), LOOK_EVERY, || async {
        let cursor = stage.broker.cursor(&stage.names, TopicRole::Source, &group).await;
        if cursor.is_ok_and(|cursor| position.iter().any(|at| cursor.acknowledges(at))) {
            Seen::Done("acknowledged it")
        } else if is_redelivered() && stage.ledger.has_lock_wait().await.unwrap_or(false) {
            Seen::Done("waited for a database lock")
        } else if stage.board.halted().is_some()
            || is_redelivered() && stage.board.programs.idle_for() > STANDSTILL
        {
            Seen::Done("made no further progress")
        } else {
            Seen::NotYet(format!("{event} is unacknowledged"))
        }
    });
    let outcome = outcome.await.ok().filter(|_| is_redelivered());
    let until = match outcome {
        Some(outcome) => format!("a second instance received {event} and {outcome}"),
        None => format!("{event} was not redelivered to a second instance"),
    };
    let held_us = wait::millis(began.elapsed()) * 1000;
    let held =
        FaultStage::Held { process: slow.clone(), held_us, until, reached: outcome.is_some() };
    stage.recorder.record(Event::Fault(FaultStep { fault: fault.to_owned(), stage: held }));
    stage.mend(Server::Broker, Some(slow));
    Ok(())
}
