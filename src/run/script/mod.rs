//! Runs a unit whose workload is a script: makes each step's calls through one worker process,
//! drains the subscription, and records everything for `checks::script`.

mod consumers;
mod drain;
mod faults;
mod hang_timer;
mod injection;
mod load;
mod messages;
mod polling;
pub(super) mod pool;
mod producer;
mod replies;
pub(super) mod servers;
mod session;
pub(super) mod shapes;
mod state;
mod steps;
mod timeouts;
mod traffic;
mod transactions;
mod watchdog;

use std::collections::BTreeSet;

use self::pool::{CallWorker, WorkerPool};
use self::servers::ScriptServers;
use self::session::{Halt, Session, Shared};
use self::traffic::Traffic;
use super::worker::hello::PlannedClient;
use crate::checks::Pin;
use crate::checks::spec::script::{Script, topic_name};
use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::names::Role;
use crate::plan::Unit;
use crate::servers::brokers::UnitNames;
use crate::servers::pool::{ClassifiedError, Server};

/// A unit with a script, and what it runs on.
pub(crate) struct ScriptUnit<'a> {
    pub(crate) unit: &'a Unit,
    pub(crate) script: &'a Script,
    pub(crate) server: &'a Server,
    pub(crate) servers: &'a ScriptServers<'a>,
    pub(crate) names: UnitNames,
    /// The capabilities that the worker's manifest lists for the broker.
    pub(crate) capabilities: &'a BTreeSet<String>,
    pub(crate) recorder: &'a Recorder,
}

impl ScriptUnit<'_> {
    pub(crate) async fn run(
        &self,
        worker: CallWorker,
        pool: &WorkerPool,
    ) -> Result<(), ClassifiedError> {
        self.recorder.record(self.server.attestation_record());
        let outcome = self.servers.within_deadline(self.provision_and_run(worker, pool)).await;
        let released = self.servers.release().await;
        outcome??;
        released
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
        problems.into_iter().next().map_or(Ok(()), Err)
    }

    async fn provision_and_run(
        &self,
        worker: CallWorker,
        pool: &WorkerPool,
    ) -> Result<(), ClassifiedError> {
        self.record_worker(&worker)?;
        let shared = Shared::new(self)?;
        self.servers.provision().await?;
        let traffic = Traffic::observe(self.server, self.unit.broker, &worker, self.recorder);
        let faults = &traffic.faults;
        let session =
            Session { unit: self, worker: &worker, faults, shared: &shared, step_index: None };
        match Box::pin(session.run()).await {
            Ok(()) => {}
            Err(Halt::Recorded) => return Ok(()),
            Err(Halt::Error(error)) => return Err(error),
        }
        let is_reusable = session.is_worker_reusable();
        // The worker's next connections belong to another script.
        drop(traffic);
        if is_reusable {
            pool.put_back(worker);
        }
        Ok(self.servers.record_logs().await?)
    }

    /// The name of the script's only consumer group or subscription.
    fn subscription(&self) -> &str {
        self.names.destinations.values().next().map_or("", String::as_str)
    }

    fn is_share_group(&self) -> bool {
        !self.names.share_groups.is_empty()
    }

    fn all_topics(&self) -> Vec<u32> {
        (1..=self.script.topic_count()).collect()
    }

    fn topic_name(&self, number: u32) -> String {
        topic_name(&self.names.source, number)
    }

    fn topic_names(&self, numbers: &[u32]) -> Vec<String> {
        numbers.iter().map(|number| self.topic_name(*number)).collect()
    }

    /// Calls and records name their topics only in a script that has several.
    fn explicit_topic_names(&self, numbers: &[u32]) -> Vec<String> {
        if self.script.topic_count() > 1 { self.topic_names(numbers) } else { Vec::new() }
    }
}
