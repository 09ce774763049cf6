//! Starts a dependency of the service, waits until it is ready, and reads its state and its log.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ExecConfig};
use bollard::query_parameters::KillContainerOptionsBuilder;

use super::health::HealthProbe;
use super::images::Image;
use super::network::Anchor;
use super::project::Condition;
use super::stack::Stack;
use crate::evidence::secrets::{StoreLogFilter, redact_log};
use crate::host::containers::output;
use crate::host::env::EnvError;
use crate::host::env::docker::queries::inspect;
use crate::host::process::sockets::Transport;
use crate::host::wait::{self, PollOutcome};

/// Compose does not wait for a port, so a dependency that opens none is used after this time.
const PORT_TIMEOUT: Duration = Duration::from_secs(30);
/// Likewise for a presumed job that does not exit.
const JOB_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const SAVED_LOG_LINES: usize = 2000;
const QUOTED_LOG_LINES: usize = 10;

pub(crate) struct RunningDependency {
    pub name: String,
    /// The id of its container.
    pub container: String,
    pub anchor: Arc<Anchor>,
    docker: Docker,
    config: Box<ContainerCreateBody>,
    started: Instant,
}

impl RunningDependency {
    pub(super) async fn start(
        docker: &Docker,
        name: &str,
        anchor: Arc<Anchor>,
        config: ContainerCreateBody,
    ) -> Result<Self, EnvError> {
        let failed = |error: Error| {
            let context = format!("cannot start Compose service `{name}`");
            EnvError::new(context, redact_log(&error.to_string()))
        };
        let created = docker.create_container(None, config.clone()).await;
        let container = created.map_err(failed)?.id;
        docker.start_container(&container, None).await.map_err(failed)?;
        Ok(Self {
            name: name.to_owned(),
            container,
            anchor,
            docker: docker.clone(),
            config: Box::new(config),
            started: Instant::now(),
        })
    }

    /// Starts a new container with the same settings. This one must have been removed.
    pub(super) async fn start_another(&self) -> Result<Self, EnvError> {
        let config = (*self.config).clone();
        Self::start(&self.docker, &self.name, Arc::clone(&self.anchor), config).await
    }

    pub(crate) async fn is_running(&self) -> bool {
        let container = inspect(&self.docker, &self.container).await.ok();
        container.and_then(|container| container.state?.running) == Some(true)
    }

    pub(crate) async fn has_failed(&self) -> bool {
        self.exit_code().await.is_some_and(|code| code != 0)
    }

    /// Waits for the condition in `depends_on`. Without one, it waits for a port, so that the
    /// service, a probe or the runner does not come too early.
    pub(crate) async fn wait_until_ready(
        &self,
        stack: &Stack,
        image: &Image,
        deadline: Instant,
    ) -> Result<(), EnvError> {
        let service = &stack.project.services[&self.name];
        let condition = stack.condition_of(service);
        let ports = stack.project.ports_of(service);
        let probe = HealthProbe::of(service, &image.health_check, ports.clone());
        if condition == Condition::Healthy && probe.is_none() {
            return Err(self.error("must be healthy, but has no health check").await);
        }
        let is_presumed_job = stack.is_presumed_job(service);
        let started = Instant::now();
        let goal = match condition {
            Condition::Started if is_presumed_job => "it to exit",
            Condition::Started => "it to listen",
            Condition::Healthy => "its health check to pass",
            Condition::Completed => "it to exit",
        };
        let exit_code = wait::until(goal, deadline, POLL_INTERVAL, || async {
            if let Some(code) = self.exit_code().await {
                return PollOutcome::Done(Some(code));
            }
            let is_ready = match (condition, &probe) {
                (Condition::Completed, _) => false,
                (Condition::Healthy, Some(probe)) => self.passes(probe).await,
                _ if is_presumed_job => started.elapsed() > JOB_TIMEOUT,
                _ => {
                    ports.is_empty()
                        || ports.iter().any(|port| self.anchor.is_port_open(*port))
                        || started.elapsed() > PORT_TIMEOUT
                }
            };
            if is_ready { PollOutcome::Done(None) } else { PollOutcome::NotYet("running".into()) }
        });
        match exit_code.await {
            Ok(None) => Ok(()),
            Ok(Some(code)) if stack.accepts_exit(service, code) => Ok(()),
            Ok(Some(code)) => Err(self.error(&format!("exited with code {code}")).await),
            Err(timeout) => Err(self.error(&timeout.to_string()).await),
        }
    }

    /// Runs a health check that no service waits for, because it may finish the server's set-up, as
    /// the one that initiates a MongoDB replica set does. Returns it if it has yet to pass.
    pub(crate) async fn try_unawaited_check(
        &self,
        stack: &Stack,
        image: &Image,
    ) -> Option<HealthProbe> {
        let service = &stack.project.services[&self.name];
        if stack.condition_of(service) != Condition::Started {
            return None;
        }
        let probe = HealthProbe::of(service, &image.health_check, stack.project.ports_of(service))?;
        if self.passes(&probe).await { None } else { Some(probe) }
    }

    /// As under Compose, the unit goes on meanwhile, and even if the check never passes.
    pub(crate) async fn retry_check(self: Arc<Self>, probe: HealthProbe) {
        let failing_since = Instant::now();
        loop {
            let pause = probe.pause_after(failing_since.elapsed()).max(POLL_INTERVAL);
            wait::sleep_until(Instant::now() + pause).await;
            if !self.is_running().await || self.passes(&probe).await {
                return;
            }
        }
    }

    /// Fails if it has crashed, because the service must not be blamed for that.
    pub(crate) async fn check(&self, stack: &Stack) -> Result<(), EnvError> {
        let service = &stack.project.services[&self.name];
        match self.exit_code().await {
            None | Some(0) => Ok(()),
            Some(code) if stack.accepts_exit(service, code) => Ok(()),
            Some(code) => Err(self.error(&format!("exited with code {code}")).await),
        }
    }

    /// Kills the container. It is not an error if it has exited.
    pub(crate) async fn kill(&self) {
        let docker = &self.docker;
        let options = KillContainerOptionsBuilder::new().signal("SIGKILL").build();
        let _ = docker.kill_container(&self.container, Some(options)).await;
    }

    /// The end of its output, redacted.
    pub(crate) async fn log(&self) -> String {
        self.log_tail(SAVED_LOG_LINES).await
    }

    async fn log_tail(&self, line_count: usize) -> String {
        let log = output::log_tail(&self.docker, &self.container, line_count).await;
        StoreLogFilter::default().redact(&log)
    }

    async fn error(&self, problem: &str) -> EnvError {
        let output = self.log_tail(QUOTED_LOG_LINES).await;
        let detail = match output.trim() {
            "" => problem.to_owned(),
            output => format!("{problem}; its output ends with: {output}"),
        };
        EnvError::new(format!("Compose service `{}`", self.name), detail)
    }

    async fn exit_code(&self) -> Option<i64> {
        let state = inspect(&self.docker, &self.container).await.ok()?.state?;
        if state.running == Some(true) { None } else { state.exit_code }
    }

    /// Runs the check only if it is due.
    async fn passes(&self, probe: &HealthProbe) -> bool {
        let open_ports = self.anchor.reachable_ports(Transport::Tcp);
        if !probe.is_due(self.started.elapsed(), &open_ports) {
            return false;
        }
        let config = ExecConfig { cmd: Some(probe.command.clone()), ..ExecConfig::default() };
        let check = output::exec(&self.docker, &self.container, config);
        let outcome = tokio::time::timeout(probe.timeout, check).await;
        matches!(outcome, Ok(Ok((_, Some(0)))))
    }
}
