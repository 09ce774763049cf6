//! Waits for a condition of a phase, and holds the observations that several conditions share.

use std::time::{Duration, Instant};

use super::context::{UnitContext, abort};
use crate::evidence::event::{Event, Process};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::{Cause, TopicRole};
use crate::servers::brokers::BrokerError;
use crate::suite::definition::model::PhaseEndCondition;

/// The time for a worker to send `hello`, not counting its waits for a CPU.
const HELLO_TIMEOUT: Duration = Duration::from_secs(30);
const LOCAL_CONDITION_INTERVAL: Duration = Duration::from_millis(20);

/// Whether the runner can decide a condition without a request to a server.
fn is_local(condition: &PhaseEndCondition) -> bool {
    use PhaseEndCondition::{AfterMs, Assigned, Exited, FaultsDone, Triggered};
    matches!(condition, AfterMs(_) | Assigned(_) | Exited(_) | FaultsDone | Triggered(_))
}

/// Polls until the condition is met or the unit is halted, and records the wait. At the deadline it
/// calls `on_timeout`, and the scenario continues.
pub(crate) async fn record_wait<F: Future<Output = PollOutcome<()>>>(
    context: &UnitContext,
    phase: &str,
    condition: &PhaseEndCondition,
    poll: impl Fn() -> F,
    on_timeout: impl FnOnce(Duration),
) {
    let label = format!("phase {phase}: {condition:?}");
    let started = Instant::now();
    let interval =
        if is_local(condition) { LOCAL_CONDITION_INTERVAL } else { context.poll_interval() };
    let outcome = wait::until(&label, context.deadline.clone(), interval, || async {
        let starved = context.supervisor().status().time.starved;
        let starved = starved.min(HELLO_TIMEOUT * wait::MAX_DEADLINE_FACTOR);
        if let Some(process) = context.progress().overdue_hello(HELLO_TIMEOUT + starved) {
            let seconds = HELLO_TIMEOUT.as_secs();
            let detail = format!("{process} did not send `hello` within {seconds} s");
            abort(context, Cause::RunnerError, "worker protocol", detail);
        }
        if let Some(reason) = context.progress().halt_reason() {
            return PollOutcome::Done(Err(reason));
        }
        match poll().await {
            PollOutcome::Done(()) => PollOutcome::Done(Ok(())),
            PollOutcome::NotYet(observation) => PollOutcome::NotYet(observation),
        }
    })
    .await;
    let waited_us = wait::micros(started.elapsed());
    let (met, last_seen) = match outcome {
        Ok(Ok(())) => (true, String::from("met")),
        Ok(Err(halt_reason)) => (false, halt_reason),
        Err(timeout) => {
            on_timeout(timeout.waited);
            (false, timeout.last_seen)
        }
    };
    context.recorder.record(Event::Waited { what: label, waited_us, met, last_seen });
}

/// Waits for work after the last phase. A halt ends the wait with an error.
pub(crate) async fn settle<F: Future<Output = PollOutcome<()>>>(
    context: &UnitContext,
    condition: &str,
    poll: impl Fn() -> F,
) -> Result<(), EnvError> {
    let halt_reason = || context.progress().halt_reason();
    let is_over =
        || async { if halt_reason().is_some() { PollOutcome::Done(()) } else { poll().await } };
    let waited = wait::until(condition, context.deadline.clone(), context.poll_interval(), is_over);
    waited.await.map_err(|timeout| EnvError::new("settle", timeout))?;
    halt_reason().map_or(Ok(()), |reason| Err(EnvError::new("stopped early", reason)))
}

/// Whether a group has acknowledged everything in a topic. `label` names it in the observation.
pub(crate) async fn backlog_is_empty(
    context: &UnitContext,
    topic: TopicRole,
    label: &str,
    group: &str,
) -> PollOutcome<()> {
    is_empty(label, context.broker.backlog(&context.names, topic, group).await)
}

pub(crate) fn is_empty(label: &str, backlog: Result<u64, BrokerError>) -> PollOutcome<()> {
    match backlog {
        Ok(0) => PollOutcome::Done(()),
        Ok(backlog) => PollOutcome::NotYet(format!("{label} has a backlog of {backlog} messages")),
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}

/// Whether every running process of a worker has the named resource.
pub(crate) fn all_processes_have(
    context: &UnitContext,
    worker: &str,
    resource: &str,
    has_resource: impl Fn(&Process) -> bool,
) -> PollOutcome<()> {
    if context.progress().supervisor.is_restarting(worker) {
        return PollOutcome::NotYet(format!("{worker} is being restarted"));
    }
    let mut lacking = context.running_instances(worker);
    lacking.retain(|process| !has_resource(process));
    PollOutcome::when(lacking.is_empty(), || format!("{} without {resource}", listed(&lacking)))
}

pub(crate) fn has_exited(context: &UnitContext, worker: &str) -> PollOutcome<()> {
    let running = context.running_instances(worker);
    PollOutcome::when(running.is_empty(), || format!("{} is still running", listed(&running)))
}

fn listed(processes: &[Process]) -> String {
    processes.iter().map(Process::to_string).collect::<Vec<_>>().join(", ")
}
