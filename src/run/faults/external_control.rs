//! Lets a fault restart an existing cluster. It has no container, so only its responses show
//! whether a command has worked.

use std::time::{Duration, Instant};

use crate::checks::spec::restart::ShutdownMode;
use crate::evidence::event::ContainerState;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::ServerKind;
use crate::run::faults::target::ServerControl;
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::external::commands::Step;
use crate::servers::pool::node::Node;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A command may return as soon as it has sent its signal.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct ExternalControl<'a> {
    pub(crate) node: &'a Node,
    pub(crate) session: &'a ClusterSession,
}

impl ExternalControl<'_> {
    fn state_of(&self, running: bool, started_at: &str) -> ContainerState {
        ContainerState {
            server: ServerKind::from(self.session.gateway.cluster.file.broker),
            node: None,
            running,
            paused: false,
            oom_killed: false,
            started_at: started_at.to_owned(),
            exit_code: None,
        }
    }

    pub(crate) async fn state(&self) -> ContainerState {
        self.state_of(self.node.ask().await.is_ok(), "before the fault")
    }

    pub(crate) async fn take_down(&self, mode: ShutdownMode) -> Result<ContainerState, EnvError> {
        self.run(if mode == ShutdownMode::Killed { Step::Kill } else { Step::Stop }).await?;
        let poll = || async { PollOutcome::when(!self.state().await.running, || "it responds") };
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        let is_down =
            wait::until("the server to go down", deadline, POLL_INTERVAL, poll).await.is_ok();
        Ok(self.state_of(!is_down, "before the fault"))
    }

    pub(crate) async fn bring_back(&self) -> Result<ContainerState, EnvError> {
        self.run(Step::Start).await?;
        Ok(self.state_of(true, "by `commands.start`"))
    }

    /// Repeats the checks of the run's start.
    pub(crate) async fn ready(&self, timeout: Duration) -> Result<(), EnvError> {
        let poll = || async {
            // The checks create topics, which a server that is half started may leave behind.
            if let Err(error) = self.node.ask().await {
                return PollOutcome::NotYet(error.to_string());
            }
            match self.session.observer().await {
                Ok(_) => PollOutcome::Done(()),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        };
        let deadline = Instant::now() + timeout;
        let ready = wait::until("the server to be ready", deadline, POLL_INTERVAL, poll).await;
        self.session.end_outage();
        ready.map_err(|timeout| EnvError::new("restart", timeout))
    }

    /// Starts a server that an interrupted unit has left down.
    pub(crate) async fn restore(&self) {
        if !self.session.needs_start() {
            return;
        }
        let restored = async {
            self.bring_back().await?;
            self.ready(SHUTDOWN_TIMEOUT).await
        };
        if let Err(error) = restored.await {
            tracing::warn!(%error, "the cluster may still be down");
        }
    }

    async fn run(&self, step: Step) -> Result<(), EnvError> {
        self.session.run_command(step).await.map_err(|error| EnvError::new("restart", error))
    }
}

impl Node {
    pub(crate) fn external_control(&self) -> Option<ExternalControl<'_>> {
        Some(ExternalControl { node: self, session: self.session()? })
    }
}
