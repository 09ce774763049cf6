//! Records the state of the database and the broker at the end of a phase.

use super::context::UnitContext;
use super::{settle, workload};
use crate::checks::Need;
use crate::env::EnvError;
use crate::evidence::event::{Event, ReadWhy};
use crate::faults::FaultSpec;
use crate::names::TopicRole;
use crate::suite::model::Phase;

/// The audit trail at the end of a phase, if a check looks at that moment.
pub(super) async fn record_audit(stage: &UnitContext, phase: &str) -> Result<(), EnvError> {
    if !stage.unit.needs(Need::AuditAfter(phase)) {
        return Ok(());
    }
    let rows = settle::read_audit(stage, ReadWhy::During).await?.len() as u64;
    stage.recorder.record(Event::AuditRead { after: phase.to_owned(), rows });
    Ok(())
}

/// What the broker shows at this moment: where everybody stands, what the topics hold.
pub(super) async fn record_reads(stage: &UnitContext, phase: &Phase) -> Result<(), EnvError> {
    // A topic that is compacted need not keep everything, and the broker has to say that it is.
    let is_compared = stage.unit.needs(Need::Settings) || stage.unit.topology.is_compacted();
    if is_compared {
        let values = stage.broker.settings(&stage.names, &stage.unit.topology).await;
        let values = values.map_err(|e| EnvError::new("read", e))?;
        stage.recorder.record(Event::Settings { values });
    }
    // The final read follows the last phase, and finds the same log unless something deletes it.
    let is_redundant = workload::is_large(&stage.unit)
        && stage.unit.phases.last().is_some_and(|last| last.name == phase.name)
        && !is_compared
        && !stage.unit.faults.iter().any(|fault| matches!(fault, FaultSpec::Admin(_)));
    for topic in stage.topics() {
        if is_redundant && topic == TopicRole::Source {
            settle::read_summary(stage, topic, ReadWhy::During).await?;
        } else {
            settle::read_topic(stage, topic, ReadWhy::During).await?;
        }
    }
    Ok(())
}

/// What it costs by now to ask whether each event was handled, if a check compares that.
pub(super) async fn record_lookups(stage: &UnitContext) -> Result<(), EnvError> {
    if !stage.unit.needs(Need::Lookups) {
        return Ok(());
    }
    for destination in stage.names.destinations.keys() {
        for event in (1..=stage.unit.workload.events).map(workload::event_id) {
            let (pages, log_rows) = stage.ledger.look_up(&event, destination).await?;
            let destination = destination.clone();
            stage.recorder.record(Event::LookedUp { event, destination, pages, log_rows });
        }
    }
    Ok(())
}
