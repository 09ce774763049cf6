//! Runs a unit whose workload is a script: makes each step's calls through one worker process,
//! drains the subscription, and records everything for `checks::promises`.

mod drain;
mod faults;
pub(super) mod pool;
mod session;
mod steps;
mod traffic;

use std::sync::Arc;
use std::time::Duration;

use self::pool::{CallWorker, WorkerPool};
use self::session::{Halt, Session};
use self::traffic::Traffic;
use super::reads;
use super::servers::{ClassifiedError, Server};
use crate::brokers::{Broker, UnitNames};
use crate::checks::Pin;
use crate::env::EnvError;
use crate::evidence::Recorder;
use crate::evidence::event::{AttestedComponent, AttestedVersion, Event, LogEntry, ReadKind};
use crate::names::{Cause, EvidenceSource, Role, TopicRole};
use crate::plan::{LeaseKind, Unit};
use crate::spec::script::Script;

/// A unit with a script, and what it runs on.
pub(super) struct ScriptUnit<'a> {
    pub(super) unit: &'a Unit,
    pub(super) script: &'a Script,
    pub(super) server: &'a Server,
    pub(super) broker: &'a Arc<dyn Broker>,
    pub(super) names: UnitNames,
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
        Ok(inspected?)
    }

    fn record_worker(&self, worker: &CallWorker) -> Result<(), ClassifiedError> {
        let process = worker.process().clone();
        let client = worker.client();
        let pin = Pin::for_process(&self.unit.scope.pins, &process, None);
        let pin = pin.map(|pin| pin.version.clone()).unwrap_or_default();
        self.recorder.record(Event::WorkerStarted {
            process: process.clone(),
            pid: worker.pid(),
            role: Role::Consumer,
            pattern: String::new(),
        });
        self.recorder.record(Event::Attested(AttestedVersion {
            subject: AttestedComponent::Client { process, library: client.library.clone() },
            pin: pin.clone(),
            version: client.version.clone(),
            grade: EvidenceSource::Claimed,
            artifact: None,
            plausibility: client.native.clone(),
        }));
        if client.version == pin {
            return Ok(());
        }
        let detail = format!("loaded {} {}, but the pin is {pin}", client.library, client.version);
        Err(ClassifiedError { cause: Cause::WrongVersion, error: EnvError::new("client", detail) })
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
        let topic = TopicRole::DeadLetter;
        let log = self.broker.read_log(&self.names, topic).await;
        let log = log.map_err(|error| EnvError::new("final read", error))?;
        let entries = log.len() as u64;
        for entry in log {
            self.recorder.record(Event::LogEntry(LogEntry { why: ReadKind::Final, ..entry }));
        }
        self.recorder.record(Event::LogRead { topic, why: ReadKind::Final, entries });
        Ok(())
    }

    async fn inspect_broker(&self) -> Result<(), EnvError> {
        for node in self.server.nodes.iter().filter(|node| node.session().is_none()) {
            reads::record_full_disk(self.recorder, node).await?;
            self.recorder.record(Event::Container(node.container().state().await?));
        }
        Ok(())
    }

    /// The name of the script's only consumer group or subscription.
    fn subscription(&self) -> &str {
        self.names.destinations.values().next().map_or("", String::as_str)
    }
}
