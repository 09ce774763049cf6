//! Runs a unit whose workload is a script: makes each step's calls through one worker process,
//! drains the subscription, and records everything for `checks::promises`.

mod drain;
mod faults;
mod hang_timer;
pub(super) mod pool;
mod session;
mod steps;
mod traffic;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use self::pool::{CallWorker, WorkerPool};
use self::session::{Halt, Session};
use self::traffic::Traffic;
use super::hello::PlannedClient;
use super::reads;
use super::servers::{ClassifiedError, Server};
use crate::brokers::{Broker, UnitNames};
use crate::checks::Pin;
use crate::env::EnvError;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, ReadKind};
use crate::names::{Cause, Role, TopicRole};
use crate::plan::{LeaseKind, Unit};
use crate::spec::script::Script;

/// A unit with a script, and what it runs on.
pub(super) struct ScriptUnit<'a> {
    pub(super) unit: &'a Unit,
    pub(super) script: &'a Script,
    pub(super) server: &'a Server,
    pub(super) broker: &'a Arc<dyn Broker>,
    pub(super) names: UnitNames,
    /// The capabilities that the worker's manifest lists for the broker.
    pub(super) capabilities: &'a BTreeSet<String>,
    pub(super) recorder: &'a Recorder,
}

impl ScriptUnit<'_> {
    pub(super) async fn run(
        &self,
        worker: CallWorker,
        pool: &WorkerPool,
    ) -> Result<(), ClassifiedError> {
        self.recorder.record(self.server.attestation_record());
        self.record_worker(&worker)?;
        let deadline = Duration::from_secs(self.unit.limits.deadline_s.into());
        let outcome = tokio::time::timeout(deadline, self.provision_and_run(worker, pool)).await;
        let inspected = self.inspect_broker().await;
        if self.unit.lease != LeaseKind::Own
            && let Err(error) = self.broker.remove(&self.names).await
        {
            tracing::warn!(%error, unit = self.unit.id, "topic cleanup failed");
        }
        outcome.map_err(|_| ClassifiedError {
            cause: Cause::Deadline,
            error: EnvError::new("script", format!("it did not end in {} s", deadline.as_secs())),
        })??;
        inspected
    }

    fn record_worker(&self, worker: &CallWorker) -> Result<(), ClassifiedError> {
        let process = worker.process();
        self.recorder.record(Event::WorkerStarted {
            process: process.clone(),
            pid: worker.pid(),
            role: Role::Consumer,
            pattern: String::new(),
        });
        let pin = Pin::for_process(&self.unit.scope.pins, process, None);
        let planned = PlannedClient {
            broker: self.unit.broker,
            pin: pin.map(|pin| pin.version.clone()).unwrap_or_default(),
            capabilities: Some(self.capabilities),
        };
        let mut problems = Vec::new();
        worker.hello().check_and_record(self.recorder, process, &planned, |problem| {
            problems.push(problem);
        });
        first_error(problems)
    }

    async fn provision_and_run(
        &self,
        worker: CallWorker,
        pool: &WorkerPool,
    ) -> Result<(), ClassifiedError> {
        let provisioned = self.broker.provision(&self.names, &self.unit.topology).await;
        provisioned.map_err(|error| EnvError::new("provision", error))?;
        let traffic = Traffic::observe(self.server, &worker, self.recorder);
        let mut session = Session::new(self, worker, traffic);
        match session.run_script().await {
            Ok(()) => {}
            Err(Halt::Recorded) => return Ok(()),
            Err(Halt::Error(error)) => return Err(error),
        }
        if let Some(worker) = session.into_reusable_worker() {
            pool.put_back(worker);
        }
        Ok(self.record_dead_letters().await?)
    }

    async fn record_dead_letters(&self) -> Result<(), EnvError> {
        if self.script.max_deliveries.is_none() {
            return Ok(());
        }
        let broker = self.broker.as_ref();
        let topic = TopicRole::DeadLetter;
        reads::record_log(self.recorder, broker, &self.names, topic, ReadKind::Final).await
    }

    async fn inspect_broker(&self) -> Result<(), ClassifiedError> {
        let mut problems = Vec::new();
        reads::inspect_server(self.recorder, self.server, |problem| problems.push(problem)).await;
        first_error(problems)
    }

    /// The name of the script's only consumer group or subscription.
    fn subscription(&self) -> &str {
        self.names.destinations.values().next().map_or("", String::as_str)
    }
}

/// A script's unit ends with one error.
fn first_error(problems: Vec<ClassifiedError>) -> Result<(), ClassifiedError> {
    problems.into_iter().next().map_or(Ok(()), Err)
}
