//! Injects the server-wide steps of a cohort, and restores the server for the next units.

use std::time::{Duration, Instant};

use super::cohort::Cohort;
use crate::checks::spec::restart::ShutdownMode;
use crate::evidence::event::{Event, FaultStage, FaultStep};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::plan::server_steps::ServerWideStep;
use crate::run::faults::downtime::{Outage, READY_TIMEOUT, StageLog, record_version};
use crate::run::faults::target::ServerControl;
use crate::servers::brokers::BrokerError;
use crate::servers::brokers::kafka::leadership::{Leadership, Topics};
use crate::servers::pool::Server;
use crate::servers::pool::probe_error::ProbeError;
use crate::suite::definition::server_pin;

/// A script cannot reach its `start_broker` while one of its calls waits for the only broker.
const MAX_LONE_DOWNTIME: Duration = Duration::from_secs(20);
/// How long a broker must leave a request unanswered to count as down.
const PROBE_TIME: Duration = Duration::from_millis(500);

/// Records the evidence of one step for all members.
#[derive(Clone, Copy)]
struct StepLog<'a> {
    cohort: &'a Cohort,
    step: usize,
}

impl StageLog for StepLog<'_> {
    fn record(self, stage: FaultStage) {
        let fault = format!("server-step-{}", self.step + 1);
        self.cohort.record(&Event::Fault(FaultStep { fault, stage }));
    }
}

pub(crate) struct CohortInjector<'a> {
    server: &'a Server,
    log: StepLog<'a>,
    /// The index of the node that is down, and its outage.
    outage: Option<(usize, Outage<'a, StepLog<'a>>)>,
}

impl<'a> CohortInjector<'a> {
    pub(crate) fn new(cohort: &'a Cohort, server: &'a Server) -> Self {
        Self { server, log: StepLog { cohort, step: 0 }, outage: None }
    }

    /// Puts the coordinators on the broker that `stop_broker` takes down, so that a script does
    /// the same whichever cohorts ran before it.
    pub(crate) async fn prepare(&self) -> Result<(), EnvError> {
        let Some(cluster) = self.cluster_through(0) else { return Ok(()) };
        cluster.wait_for_transaction_coordinator().await.map_err(cluster_error)?;
        cluster.move_to_last_broker(Topics::Internal).await.map_err(cluster_error)
    }

    /// Returns when all members have left.
    pub(crate) async fn run(&mut self) {
        let cohort = self.log.cohort;
        for (index, step) in cohort.steps.iter().enumerate() {
            self.log.step = index;
            let outcome = self.wait_for_members().await;
            if !cohort.begin_step() {
                break;
            }
            cohort.end_step(match outcome {
                Ok(()) => self.inject(*step).await,
                Err(error) => Err(error),
            });
        }
        cohort.wait_until_empty().await;
    }

    /// Starts a broker that stayed down.
    pub(crate) async fn restore(&mut self) -> Result<(), EnvError> {
        self.start(None).await
    }

    /// An early start of a lone broker is within the fault that every member has recorded.
    async fn wait_for_members(&mut self) -> Result<(), EnvError> {
        let StepLog { cohort, step } = self.log;
        if self.server.nodes.len() == 1
            && tokio::time::timeout(MAX_LONE_DOWNTIME, cohort.wait_for_members(step)).await.is_err()
        {
            self.start(None).await?;
        }
        cohort.wait_for_members(step).await;
        Ok(())
    }

    async fn inject(&mut self, step: ServerWideStep) -> Result<(), EnvError> {
        match step {
            ServerWideStep::MoveCoordinator => {
                let Some(cluster) = self.cluster_through(0) else { return Ok(()) };
                cluster.rotate(Topics::Internal).await.map_err(cluster_error)
            }
            // The runner and new clients bootstrap from the first node.
            ServerWideStep::Stop(how) => self.stop(self.server.nodes.len() - 1, how).await,
            ServerWideStep::Start => self.start(None).await,
            ServerWideStep::Roll(how) => self.roll(how).await,
        }
    }

    async fn roll(&mut self, how: ShutdownMode) -> Result<(), EnvError> {
        self.start(None).await?;
        let server = self.server;
        for (index, node) in server.nodes.iter().enumerate() {
            let current_pin = node.container().spec().pin.clone();
            let new_pin = server.key.then.as_deref().filter(|pin| *pin != current_pin);
            // A paused broker keeps its ports and files.
            let must_exit = new_pin.is_some() && how == ShutdownMode::Paused;
            self.stop(index, if must_exit { ShutdownMode::Stopped } else { how }).await?;
            self.start(new_pin).await?;
        }
        Ok(())
    }

    async fn stop(&mut self, index: usize, how: ShutdownMode) -> Result<(), EnvError> {
        let node = &self.server.nodes[index];
        // The restart would hide a crash.
        if !node.state().await?.running {
            return Err(self.node_error(index, "exited before the step took it down"));
        }
        let outage = Outage::begin(self.log, node, how).await?;
        self.log.cohort.set_stopped_node(Some(index));
        let response = outage.probe_during(wait::sleep_until(Instant::now() + PROBE_TIME)).await;
        self.outage = Some((index, outage));
        if response.is_ok() {
            return Err(self.node_error(index, "still responds after it was taken down"));
        }
        let Some(cluster) = self.cluster_through(index + 1) else { return Ok(()) };
        cluster.wait_for_failover(index as i32 + 1).await.map_err(cluster_error)
    }

    /// Ends the outage, if there is one.
    async fn start(&mut self, new_pin: Option<&str>) -> Result<(), EnvError> {
        let Some((index, outage)) = self.outage.take() else { return Ok(()) };
        let node = &self.server.nodes[index];
        let response = Err(ProbeError::NoResponse);
        match new_pin {
            Some(pin) => outage.end_as(pin, response).await?,
            None => outage.end(response).await?,
        }
        node.ready(READY_TIMEOUT).await?;
        self.log.cohort.set_stopped_node(None);
        if let Some(pin) = new_pin {
            let version = record_version(self.log, node).await?;
            if !server_pin::matches(&version, pin) {
                let problem = format!("is {version} after the upgrade, but the pin is {pin}");
                return Err(self.node_error(index, &problem));
            }
        }
        // The next outage must not take the last copy of a message.
        let Some(cluster) = self.cluster_through(index + 1) else { return Ok(()) };
        cluster.restore().await.map_err(cluster_error)
    }

    /// `None` for a lone broker. The first node follows the last.
    fn cluster_through(&self, index: usize) -> Option<Leadership> {
        let nodes = &self.server.nodes;
        nodes[index % nodes.len()].leadership().filter(|_| nodes.len() > 1)
    }

    fn node_error(&self, index: usize, problem: &str) -> EnvError {
        EnvError::new(self.server.name(), format!("broker {} {problem}", index + 1))
    }
}

pub(super) fn cluster_error(error: BrokerError) -> EnvError {
    EnvError::new("cluster", error)
}
