//! Publishes again the events that a fault sent to a service's DLQ, as an operator would. The final
//! state then shows whether they were set aside whole, or half applied.

use super::pipeline::copies;
use super::topics::error_paths::observed_dlqs;
use crate::checks::service::dead_letters::diverted_events;
use crate::evidence::event::{Event, Process};
use crate::host::env::EnvError;
use crate::names::Role;
use crate::names::event_id::ordinal_of;
use crate::run::faults::target::Target;
use crate::run::unit::context::UnitContext;
use crate::run::unit::subject::{self, Subject};
use crate::run::unit::{references, waiting};
use crate::servers::effects;
use crate::suite::definition::model::{WorkerSpec, WorkloadSubset};

/// Returns whether there were any, once the services have acknowledged them.
pub(super) async fn republish_dead_letters(
    context: &UnitContext,
    service: &dyn Subject,
) -> Result<bool, EnvError> {
    let unit = &context.unit;
    let Some(check) = unit.state_check() else { return Ok(false) };
    let has_dlq = unit.topology.dead_letter.is_some()
        || !check.dead_letter_tables.is_empty()
        || !unit.further_dlqs().is_empty()
        || !observed_dlqs(context).is_empty();
    // The user's own producer may refuse to publish an event twice.
    let is_reference_producer =
        |spec: &WorkerSpec| spec.role == Role::Producer && spec.program.is_none();
    let producer = unit.workers.iter().find(|(_, spec)| is_reference_producer(spec));
    let producer = producer.filter(|_| !unit.takes_requests());
    if !has_dlq || unit.faults.is_empty() || producer.is_none() && unit.subscriptions().is_empty() {
        return Ok(false);
    }
    references::wait_for_end(&context.unit, context.progress(), &context.deadline).await;
    let references = context.fault_free_runs();
    let Some(reference) = references.first() else { return Ok(false) };
    let mut tables = effects::snapshot(&context.effect_sources(), check).await?;
    super::api::attribution::add_to_rows(&context.unit, context.supervisor(), &mut tables);
    let events: Vec<String> = diverted_events(tables.iter(), reference).into_iter().collect();
    if events.is_empty() {
        return Ok(false);
    }
    let copied = Vec::from_iter(copies::redrive(context, &events).await?);
    let Some((name, spec)) = producer else {
        if !copied.is_empty() {
            context.recorder.record(Event::Redriven { events: copied });
        }
        return Ok(true);
    };

    let ordinals = events.iter().filter_map(|event| ordinal_of(event)).collect();
    let count_publishes = || events.iter().map(|event| context.progress().confirmations(event));
    let publishes_before: Vec<_> = count_publishes().collect();
    context.recorder.record(Event::Redriven { events: events.clone() });
    let spec = WorkerSpec { publishes: Some(WorkloadSubset::Events(ordinals)), ..spec.clone() };
    let process = Process { worker: name.clone(), incarnation: context.next_incarnation(name, 1) };
    subject::of_worker(context, name).start_process(name, &spec, process.clone()).await?;
    context.wait_for_exit(&process, context.deadline().at()).await?;
    if count_publishes().zip(publishes_before).any(|(after, before)| after == before) {
        return Err(EnvError::new("redrive", "the broker did not acknowledge every dead letter"));
    }
    context.deadline.note_progress();
    context.supervisor().note_progress();
    for (destination, group) in &context.names.destinations {
        let condition = "the redriven events to be acknowledged";
        let is_consumed = || async { service.has_consumed(destination, group).await };
        waiting::settle(context, condition, is_consumed).await?;
    }
    Ok(true)
}
