//! Workers that use the worker protocol: they get their settings in a `start` message, and report
//! each publish, failpoint and ACK.

pub(crate) mod messages;
pub(crate) mod start_message;

use std::collections::BTreeMap;

use async_trait::async_trait;

use crate::evidence::event::{FailpointHit, Process};
use crate::evidence::secrets::resolve_references;
use crate::host::env::EnvError;
use crate::host::wait::PollOutcome;
use crate::names::event_id::event_id;
use crate::names::{Position, TopicRole};
use crate::run::faults::triggers::chaos;
use crate::run::unit::context::UnitContext;
use crate::run::unit::subject::{Subject, register, spawn};
use crate::run::unit::waiting::{all_processes_have, backlog_is_empty};
use crate::run::unit::{activity, feed};
use crate::run::worker::protocol::{ToWorker, message_limit};
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::workload::PublishAttribute;
use crate::suite::definition::workload_subset::includes_repeat_publishes;

pub(crate) struct ProtocolWorker<'a>(pub &'a UnitContext);

#[async_trait]
impl Subject for ProtocolWorker<'_> {
    async fn prepare(&self) -> Result<(), EnvError> {
        let unit = &self.0.unit;
        // A service waits for the slot itself, and a long workload never rests.
        if unit.services().next().is_none() && !feed::is_streamed(unit) {
            activity::wait_for_start_slot(self.0).await;
        }
        Ok(())
    }

    async fn start_process(
        &self,
        worker: &str,
        spec: &WorkerSpec,
        process: Process,
    ) -> Result<(), EnvError> {
        let context = self.0;
        let mut start = Box::new(start_message::build(context, worker, spec, &process));
        for value in start.options.values_mut() {
            *value = resolve_references(value)
                .map_err(|error| EnvError::new(format!("worker {worker}"), error))?;
        }
        let program = context.worker_build(spec).program.clone();
        let message_limit = message_limit(&context.unit.limits);
        let spawned = spawn(context, spec, &process, program, Some(message_limit)).await?;
        // It is registered before it gets its work, so that each of its messages can be answered.
        let started = register(context, spawned);
        if feed::streams_to(context, spec) {
            started.send(&ToWorker::StartStreamed(start));
            context.progress().feed.add_producer(started);
        } else {
            started.send(&ToWorker::Start(start));
        }
        Ok(())
    }

    fn reports_progress(&self) -> bool {
        true
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        self.0.progress().acknowledged_by(process)
    }

    async fn position(&self, handling: &FailpointHit) -> Option<Position> {
        handling.position.clone()
    }

    fn is_assigned(&self, worker: &str) -> PollOutcome<()> {
        let context = self.0;
        let progress = context.progress();
        // Members of a share group have no partitions of their own.
        let spec = context.unit.workers.get(worker);
        let is_share_group = spec.is_some_and(|spec| context.unit.topology.uses_share_group(spec));
        if context.unit.broker.semantics().assigns_partitions && !is_share_group {
            all_processes_have(context, worker, "partitions", |process| {
                progress.has_partitions(process)
            })
        } else {
            all_processes_have(context, worker, "subscription", |process| {
                progress.is_ready(process)
            })
        }
    }

    fn has_published(&self) -> PollOutcome<()> {
        let context = self.0;
        let state_check = context.unit.state_check();
        // Chaos may make publishes fail, which every check but `state` allows for.
        if state_check.is_none() && chaos::has_published(context) {
            return PollOutcome::Done(());
        }
        let last_ordinal = context.progress().feed.last_ordinal(&context.unit);
        let withheld = state_check.and_then(|check| check.withheld);
        let skips_event = withheld.is_some_and(|ordinal| ordinal <= last_ordinal);
        let planned = last_ordinal as usize - usize::from(skips_event);
        let confirmed = context.progress().confirmed_events();
        if confirmed < planned {
            return PollOutcome::NotYet(format!(
                "{confirmed} of {planned} publishes are acknowledged"
            ));
        }
        // A copy that arrived after the topic had drained would count as backlog.
        if context.progress().feed.has_sent_duplicates() && !chaos::has_published(context) {
            return PollOutcome::NotYet(String::from("the producer has not exited"));
        }
        match unpublished_duplicate(context) {
            Some(event) => {
                PollOutcome::NotYet(format!("the second publish of {event} is not acknowledged"))
            }
            None => PollOutcome::Done(()),
        }
    }

    async fn has_consumed(&self, destination: &str, group: &str) -> PollOutcome<()> {
        backlog_is_empty(self.0, TopicRole::Source, destination, group).await
    }

    async fn has_consumed_retries(&self, destination: &str, group: &str) -> PollOutcome<()> {
        backlog_is_empty(self.0, TopicRole::Retry, destination, group).await
    }

    async fn has_redriven(&self) -> PollOutcome<()> {
        backlog_is_empty(self.0, TopicRole::DeadLetter, "redriver", &self.0.names.redriver).await
    }
}

/// An event that a started producer has yet to publish again.
fn unpublished_duplicate(context: &UnitContext) -> Option<String> {
    // Copies precede the next event, so only that of the last can still be missing.
    let last = context.unit.workload.events;
    if context.unit.workload.has(last, PublishAttribute::Copied)
        && context.progress().confirmations(&event_id(last)) < 2
    {
        return Some(event_id(last));
    }
    let is_publisher = |spec: &WorkerSpec| {
        spec.role.has_workload() && includes_repeat_publishes(spec.publishes.as_ref())
    };
    let mut workers = context.unit.workers.iter();
    if !workers.any(|(name, spec)| is_publisher(spec) && context.was_started(name)) {
        return None;
    }
    let mut repeats_by_ordinal = BTreeMap::<u32, u32>::new();
    for repeat in &context.unit.workload.again {
        *repeats_by_ordinal.entry(repeat.event).or_default() += 1;
    }
    repeats_by_ordinal.into_iter().find_map(|(ordinal, repeats)| {
        let event = event_id(ordinal);
        (context.progress().confirmations(&event) <= repeats).then_some(event)
    })
}
