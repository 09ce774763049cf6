//! Lets a service repeat an ACK that a fault has lost. A consumer may leave that to its next offset
//! commit or cumulative ACK, but the event after the fault reaches only one partition of one topic.

use super::{consumption, position_of_event, quiescence};
use crate::checks::completion::decision::Decision;
use crate::checks::completion::rules::acks::Recovery;
use crate::host::env::EnvError;
use crate::names::event_id::event_id;
use crate::names::{Cause, Role, TopicRole};
use crate::run::faults::injection::Injection;
use crate::run::faults::target::{Probes, Processes};
use crate::run::faults::terminate;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::supervisor::note_decision;
use crate::run::unit::workload;
use crate::suite::definition::model::PhaseEndCondition;

/// No fault of a suite can have this id.
const RESTART_ID: &str = "restart to repeat a lost ACK";

/// Restarts the consumers of a group with a backlog once, if they lack nothing but older ACKs.
pub(super) async fn restart_if_only_acks_remain(context: &UnitContext, group: &str) {
    if context.progress().is_triggered(RESTART_ID) || !may_have_uncovered_ack(context) {
        return;
    }
    let decision = read_recovery(context, group).await.decide();
    note_decision(context.supervisor(), &context.recorder, &decision);
    if matches!(decision, Decision::Restart(_))
        && context.progress().mark_triggered(RESTART_ID)
        && let Err(error) = restart_consumers(context).await
    {
        abort(context, Cause::RunnerError, RESTART_ID, error.to_string());
    }
}

fn may_have_uncovered_ack(context: &UnitContext) -> bool {
    let unit = &context.unit;
    let [.., recovery, last] = unit.phases.as_slice() else { return false };
    let has_several_logs = unit.topology.partitions > 1 || workload::event_topics(unit).len() > 1;
    let is_producer = |name| unit.workers.get(name).is_some_and(|spec| spec.role == Role::Producer);
    has_several_logs
        && unit.chaos().is_none()
        && recovery.until == PhaseEndCondition::FaultsDone
        && last.start.iter().any(is_producer)
        && context.progress().has_phase_begun(&last.name)
}

async fn read_recovery(context: &UnitContext, group: &str) -> Recovery {
    let counts = context.progress().event_counts();
    let consumers = context.services().running_consumers();
    let mut recovery = Recovery {
        acknowledges_individually: consumption::acknowledges_individually(context, &consumers),
        has_received_all: counts.received >= counts.confirmed,
        is_idle: quiescence::is_idle(context),
        ..Recovery::default()
    };
    recovery.has_acknowledged_last_event =
        recovery.may_need_restart() && is_last_event_acknowledged(context, group).await;
    recovery.has_written_all = recovery.has_acknowledged_last_event
        && quiescence::has_written_all(context, &context.fault_free_runs()).await;
    recovery
}

async fn is_last_event_acknowledged(context: &UnitContext, group: &str) -> bool {
    let last_event = event_id(context.unit.workload.events);
    let Some(position) = position_of_event(context, &last_event).await else { return false };
    let cursor = context.broker.cursor(&context.names, TopicRole::Source, group).await;
    cursor.is_ok_and(|cursor| cursor.acknowledges(&position))
}

/// All stop first, so that no session of an old member delays the new ones.
async fn restart_consumers(context: &UnitContext) -> Result<(), EnvError> {
    let injection = Injection::new(RESTART_ID, context);
    let consumers = context.services().running_consumers();
    context.record_sockets(RESTART_ID);
    for consumer in &consumers {
        terminate::signal(injection, consumer)?;
    }
    for consumer in &consumers {
        terminate::reap(injection, consumer).await?;
    }
    for consumer in &consumers {
        context.restart(consumer).await?;
    }
    Ok(())
}
