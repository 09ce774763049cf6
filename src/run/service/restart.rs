//! Restarts every service of a unit after a server has changed its version. A client sends some
//! requests only when it starts, so a running service does not show that it could start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use async_trait::async_trait;

use crate::checks::completion::limits::{NACK_DELAY, REACTION, RETRY_ATTEMPTS, UNKNOWN_TIMER};
use crate::evidence::event::{LogEntry, Process};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::event_id::ordinal_of;
use crate::names::{Cause, Position, Role, TopicRole};
use crate::run::faults::injection::Injection;
use crate::run::faults::target::{Deployment, Outcome};
use crate::run::faults::terminate;
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::supervisor::{error_output, start_successor};
use crate::servers::brokers::BrokerError;

#[async_trait]
impl Deployment for UnitContext {
    fn is_halted(&self) -> bool {
        self.progress().halt_reason().is_some()
    }

    /// A restart would cure a service that the change of version has stalled, and so hide that.
    async fn catch_up(&self) -> Result<(), String> {
        let mut backlog = Backlog::default();
        let mut least_left = usize::MAX;
        let mut since_progress = Instant::now();
        let pacer = &self.progress().pacer;
        let released = pacer.released();
        loop {
            // The source topic does not show a stalled API, relay or later service.
            let left = backlog.count(self).await.map(|left| left + pacer.lag_behind(released));
            let observation = match left {
                Ok(0) => break,
                Ok(left) => {
                    if left < least_left {
                        least_left = left;
                        since_progress = Instant::now();
                    }
                    format!("{left} messages are not handled")
                }
                Err(error) => error.to_string(),
            };
            if self.is_halted() || since_progress.elapsed() > NACK_DELAY + REACTION {
                return Err(format!("the service had not caught up: {observation}"));
            }
            self.deadline.note_progress();
            wait::sleep_until(Instant::now() + self.poll_interval()).await;
        }
        Ok(())
    }

    async fn restart_services(&self, fault: &str) -> Result<Outcome, EnvError> {
        let injection = Injection::new(fault, self);
        let instances = latest_instances(self);
        if instances.is_empty() {
            return Ok(Err(String::from("the scenario has no service")));
        }
        // The supervisor restarts an instance that has exited by itself.
        let mut stopped = instances.clone();
        stopped.retain(|process| self.progress().exit_status(process).is_none());
        for process in &stopped {
            if let Err(error) = terminate::signal(injection, process) {
                tracing::debug!(%error, %process, "the process has just exited");
            }
        }
        for process in &stopped {
            terminate::reap(injection, process).await?;
        }
        for process in &stopped {
            start_successor(self, process).await?;
        }
        Ok(wait_for_start(self, &instances).await)
    }
}

/// The messages that the source topic held at the first count.
#[derive(Default)]
struct Backlog(Option<Vec<Position>>);

impl Backlog {
    /// How many of them the consumers have left.
    async fn count(&mut self, context: &UnitContext) -> Result<usize, BrokerError> {
        if context.unit.takes_requests() {
            return Ok(0);
        }
        let names = &context.names;
        if self.0.is_none() {
            let mut log = context.broker.read_log(names, TopicRole::Source).await?;
            log.retain(|entry| !entry.aborted && !is_poison(context, entry));
            self.0 = Some(log.into_iter().map(|entry| entry.position).collect());
        }
        let positions = self.0.as_deref().unwrap_or_default();
        let consumers = context.unit.workers.values().filter(|spec| {
            spec.role == Role::Consumer && spec.program.is_some() && !spec.is_downstream()
        });
        let mut left = 0;
        for destination in consumers.filter_map(|spec| spec.destination.as_deref()) {
            let Some(group) = names.destinations.get(destination) else { continue };
            if context.supervisor().consumption.is_self_managed(destination) {
                let received = context.progress().events_received() as usize;
                left += positions.len().saturating_sub(received);
            } else {
                let cursor = context.broker.cursor(names, TopicRole::Source, group).await?;
                left += positions.iter().filter(|position| !cursor.acknowledges(position)).count();
            }
        }
        Ok(left)
    }
}

/// Its retries may take minutes.
fn is_poison(context: &UnitContext, entry: &LogEntry) -> bool {
    let ordinal = entry.event.as_deref().and_then(ordinal_of);
    ordinal.is_some_and(|ordinal| context.unit.workload.poison.contains(&ordinal))
}

/// The latest process of each instance of a service. A producer or a redriver is a job, which would
/// begin its work again.
fn latest_instances(context: &UnitContext) -> Vec<Process> {
    let mut latest = BTreeMap::new();
    for (name, spec) in &context.unit.workers {
        if spec.program.is_some() && !matches!(spec.role, Role::Producer | Role::Redriver) {
            let mut started = context.services().started(name);
            started.sort();
            latest.extend(started.into_iter().map(|process| (process.worker.clone(), process)));
        }
    }
    latest.into_values().filter(|process| !context.supervisor().is_retired(process)).collect()
}

/// Aborts the unit if a service does not start. The supervisor cannot decide that, because it
/// excuses every exit during a fault.
async fn wait_for_start(context: &UnitContext, ended: &[Process]) -> Outcome {
    let names = BTreeSet::from_iter(ended.iter().map(|process| context.worker_name(process)));
    let limit = context.services().time_limit().max(UNKNOWN_TIMER);
    let stopwatch = Stopwatch::start(context);
    for name in &names {
        loop {
            if let Some(reason) = context.progress().halt_reason() {
                return Err(reason);
            }
            let start = Start::of(context, name, ended);
            let (failure, process) = match start.state(stopwatch.unstarved(context), limit) {
                StartState::Running => break,
                StartState::Starting if stopwatch.elapsed() > limit * wait::MAX_DEADLINE_FACTOR => {
                    return Err(format!("the machine was too busy to start `{name}`"));
                }
                StartState::Starting => {
                    context.deadline.note_progress();
                    wait::sleep_until(Instant::now() + context.poll_interval()).await;
                    continue;
                }
                StartState::Crashing => {
                    (format!("exited {} times before it had subscribed", start.exits), start.exited)
                }
                StartState::Hanging => {
                    (format!("did not subscribe in {} s", limit.as_secs()), start.latest)
                }
            };
            let worker = process.and_then(|process| context.started_process(&process));
            let output = worker.map(|worker| error_output(context, &worker)).unwrap_or_default();
            let detail = format!("`{name}` {failure}; its output ends with: {output}");
            abort(context, Cause::NothingExamined, "program", detail);
            return Err(format!("`{name}` {failure}"));
        }
    }
    Ok(format!("{} stopped and started again", Vec::from_iter(names).join(", ")))
}

/// What the successors of a service's ended processes have done.
#[derive(Default)]
struct Start {
    /// An instance is ready. One is enough, because a standby never fetches.
    is_ready: bool,
    /// Whether the service is known to show when it is ready. An API or a relay may not.
    must_subscribe: bool,
    /// An instance runs that has not exited before.
    has_survivor: bool,
    /// Those of the instance that has the most.
    exits: usize,
    exited: Option<Process>,
    latest: Option<Process>,
}

#[derive(Debug, PartialEq, Eq)]
enum StartState {
    Starting,
    Running,
    Crashing,
    Hanging,
}

impl Start {
    fn of(context: &UnitContext, name: &str, ended: &[Process]) -> Self {
        let progress = context.progress();
        let started = context.services().started(name);
        let is_consumer = |process: &Process| context.role(process) == Some(Role::Consumer);
        let must_subscribe = !context.unit.takes_requests()
            && started.iter().any(|process| is_consumer(process) && progress.is_ready(process));
        let mut start = Self { must_subscribe, ..Self::default() };
        for earlier in ended {
            let is_successor = |one: &&Process| one.worker == earlier.worker && *one > earlier;
            let successors = started.iter().filter(is_successor);
            let has_exited = |one: &&Process| context.services().own_exit(one).is_some();
            let exited = successors.clone().filter(has_exited);
            let exits = exited.clone().count();
            start.is_ready |= successors.clone().any(|one| progress.is_ready(one));
            start.has_survivor |= exits == 0 && successors.clone().next().is_some();
            start.latest = start.latest.max(successors.max().cloned());
            if exits > start.exits {
                start.exits = exits;
                start.exited = exited.max().cloned();
            }
        }
        start
    }

    fn state(&self, waited: Duration, limit: Duration) -> StartState {
        let may_run_unseen = !self.must_subscribe && waited >= REACTION;
        if self.is_ready || may_run_unseen && self.has_survivor {
            StartState::Running
        } else if self.exits >= RETRY_ATTEMPTS && !self.has_survivor {
            // Beside a survivor, an instance may exit only because that one holds a lock.
            StartState::Crashing
        } else if waited < limit {
            StartState::Starting
        } else if self.must_subscribe {
            StartState::Hanging
        } else {
            StartState::Running
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_fails_only_if_no_instance_gets_ready() {
        use StartState::{Crashing, Hanging, Running, Starting};
        let consumer = || Start { must_subscribe: true, ..Start::default() };
        for (start, waited_s, expected) in [
            (Start { is_ready: true, exits: 9, ..consumer() }, 1, Running),
            (Start { exits: 4, ..consumer() }, 30, Starting),
            (Start { exits: 5, ..consumer() }, 3, Crashing),
            (Start { exits: 5, has_survivor: true, ..consumer() }, 30, Starting),
            (Start { has_survivor: true, ..consumer() }, 70, Hanging),
            (Start { has_survivor: true, ..Start::default() }, 9, Starting),
            (Start { has_survivor: true, ..Start::default() }, 10, Running),
            (Start { exits: 5, ..Start::default() }, 10, Crashing),
        ] {
            let state = start.state(Duration::from_secs(waited_s), UNKNOWN_TIMER);
            assert_eq!(state, expected, "{} exits after {waited_s} s", start.exits);
        }
    }
}
