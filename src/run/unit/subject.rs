//! The programs under test, behind one trait: protocol workers, which report each step, and
//! unmodified services, which the runner only observes from outside.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

use super::context::UnitContext;
use crate::evidence::event::{Event, FailpointHit, Process};
use crate::host::env::EnvError;
use crate::host::process::spawner::ProcessSpec;
use crate::host::wait::PollOutcome;
use crate::names::{Position, Role};
use crate::plan::Unit;
use crate::run::service::Service;
use crate::run::worker::live::{LiveWorker, OutputConfig};
use crate::run::worker::subject::ProtocolWorker;
use crate::suite::definition::model::WorkerSpec;
use crate::wire::Frame;

/// One kind of program in a unit. A unit can mix them, such as a protocol producer and a service.
#[async_trait]
pub(crate) trait Subject: Send + Sync {
    // The life cycle calls these once for each kind, in this order.

    /// Sets up what the programs expect, after the unit's topics exist.
    async fn prepare(&self) -> Result<(), EnvError> {
        Ok(())
    }
    /// Starts those of a phase's workers that must be ready first, and removes them from the list.
    async fn start_early(&self, _phase: &str, _workers: &mut Vec<String>) -> Result<(), EnvError> {
        Ok(())
    }
    /// Waits for work that continues after the last ACK.
    async fn wait_until_finished(&self) -> Result<(), EnvError> {
        Ok(())
    }
    /// Frees what the next unit needs.
    async fn release(&self) {}

    // These start and observe one process.

    async fn start_process(
        &self,
        worker: &str,
        spec: &WorkerSpec,
        process: Process,
    ) -> Result<(), EnvError>;
    /// Whether its processes use the worker protocol.
    fn reports_progress(&self) -> bool;
    /// The events that a process may have acknowledged, in order.
    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit>;
    /// The broker position of the event that a process is handling.
    async fn position(&self, handling: &FailpointHit) -> Option<Position>;
    /// Whether `observe_frame` needs frames of this kind.
    fn observes(&self, _frame_kind: &str) -> bool {
        false
    }
    /// Learns from a frame that the proxy forwards.
    fn observe_frame(&self, _process: &Process, _frame: &Frame) {}

    // These decide the conditions of phases, for the workers of one role.

    /// Whether a worker is ready to receive messages.
    fn is_assigned(&self, worker: &str) -> PollOutcome<()>;
    fn has_published(&self) -> PollOutcome<()>;
    async fn has_consumed(&self, destination: &str, group: &str) -> PollOutcome<()>;
    async fn has_consumed_retries(&self, destination: &str, group: &str) -> PollOutcome<()>;
    async fn has_redriven(&self) -> PollOutcome<()>;
    /// Whether the consumers must have tried to publish to the DLQ, without reporting it.
    fn has_attempted_dlq_publish(&self) -> bool {
        false
    }
    /// Whether the consumers have been inactive for so long that no more frames are expected.
    fn is_idle(&self) -> bool {
        false
    }
    /// Aborts the unit with a better reason than the timeout of a condition, if there is one.
    fn explain_timeout(&self, _waited: Duration) {}
}

fn subject(context: &UnitContext, is_service: bool) -> Box<dyn Subject + '_> {
    if is_service { Box::new(Service::new(context)) } else { Box::new(ProtocolWorker(context)) }
}

/// The kinds of subject in a unit.
pub(crate) fn of_unit(context: &UnitContext) -> Vec<Box<dyn Subject + '_>> {
    let mut subjects = vec![subject(context, false)];
    if context.unit.services().next().is_some() {
        subjects.push(subject(context, true));
    }
    subjects
}

pub(crate) fn of_worker<'a>(context: &'a UnitContext, worker: &str) -> Box<dyn Subject + 'a> {
    subject(context, context.unit.workers.get(worker).is_some_and(|spec| spec.program.is_some()))
}

pub(crate) fn of_process<'a>(context: &'a UnitContext, process: &Process) -> Box<dyn Subject + 'a> {
    of_worker(context, context.worker_name(process))
}

/// The subject that decides for a role. It is a service if any worker in that role is one.
pub(crate) fn of_role(context: &UnitContext, role: Role) -> Box<dyn Subject + '_> {
    subject(context, context.services().workers_in_role(role).next().is_some())
}

/// Starts all processes of a worker of the scenario.
pub(crate) async fn start_worker(
    context: &UnitContext,
    name: &str,
) -> Result<Vec<Process>, EnvError> {
    let spec = find_spec(&context.unit, name)?;
    if spec.role == Role::Producer && context.unit.takes_requests() {
        crate::run::service::api::sender::start_producer(context, name);
        return Ok(Vec::new());
    }
    context.supervisor().supervised.lock().await.insert(name.to_owned());
    let mut started = Vec::new();
    for ordinal in 1..=spec.count {
        let worker = if spec.count == 1 { name.to_owned() } else { format!("{name}-{ordinal}") };
        let process = Process { worker, incarnation: context.next_incarnation(name, ordinal) };
        start_process(context, name, process.clone()).await?;
        started.push(process);
    }
    Ok(started)
}

/// Starts one process of a worker.
pub(crate) async fn start_process(
    context: &UnitContext,
    name: &str,
    process: Process,
) -> Result<(), EnvError> {
    of_worker(context, name).start_process(name, find_spec(&context.unit, name)?, process).await
}

fn find_spec<'a>(unit: &'a Unit, name: &str) -> Result<&'a WorkerSpec, EnvError> {
    unit.workers.get(name).ok_or_else(|| {
        EnvError::new(format!("worker {name}"), "not defined under `workers` in the scenario")
    })
}

/// Spawns a process and records its start. One with a `message_limit` must use the worker protocol.
pub(crate) async fn spawn(
    context: &UnitContext,
    spec: &WorkerSpec,
    process: &Process,
    program: ProcessSpec,
    message_limit: Option<u64>,
) -> Result<LiveWorker, EnvError> {
    context.supervisor().note_start_up(process);
    let log = context.stderr_path(process);
    let output = OutputConfig {
        messages: context.worker_messages.clone(),
        claims_max: message_limit,
        log: &log,
    };
    let on_spawn = |pid| {
        context.recorder.record(Event::WorkerStarted {
            process: process.clone(),
            pid,
            role: spec.role,
            pattern: spec.pattern.clone().unwrap_or_default(),
        });
        if message_limit.is_some() {
            context.progress().expect_hello(process.clone());
        }
    };
    LiveWorker::start(&context.spawner, program, process.clone(), &context.tag, output, on_spawn)
        .await
}

/// Makes a spawned process visible to faults and conditions.
pub(crate) fn register(context: &UnitContext, worker: LiveWorker) -> Arc<LiveWorker> {
    let worker = Arc::new(worker);
    let mut processes = context.lock_processes();
    processes.insert(worker.process.clone(), Arc::clone(&worker));
    context.supervisor().note_started(&worker.process);
    worker
}
