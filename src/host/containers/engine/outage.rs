//! Stops, kills, pauses and restarts a server's container. Each method waits until the engine shows
//! the new state. The container is reused, so it keeps its volume, ports and log.

use std::time::{Duration, Instant};

use bollard::errors::Error;
use bollard::query_parameters::{KillContainerOptionsBuilder, StopContainerOptionsBuilder};

use super::ServerContainer;
use crate::evidence::event::ContainerState;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};

/// How long a server has to shut down before the engine kills it.
const STOP_GRACE_S: i32 = 60;
const STATE_CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl ServerContainer {
    /// Stops the server gracefully, with the stop signal of its image.
    pub(crate) async fn stop(&self) -> Result<ContainerState, EnvError> {
        let options = StopContainerOptionsBuilder::new().t(STOP_GRACE_S).build();
        let response = self.engine.docker.stop_container(self.id(), Some(options)).await;
        self.await_state("stopped", response, |state| !state.running).await
    }

    /// Sends SIGKILL.
    pub(crate) async fn kill(&self) -> Result<ContainerState, EnvError> {
        let options = KillContainerOptionsBuilder::new().signal("SIGKILL").build();
        let response = self.engine.docker.kill_container(self.id(), Some(options)).await;
        self.await_state("killed", response, |state| !state.running).await
    }

    /// Freezes all of the container's processes. Its connections stay open.
    pub(crate) async fn pause(&self) -> Result<ContainerState, EnvError> {
        let response = self.engine.docker.pause_container(self.id()).await;
        self.await_state("paused", response, |state| state.paused).await
    }

    pub(crate) async fn unpause(&self) -> Result<ContainerState, EnvError> {
        let response = self.engine.docker.unpause_container(self.id()).await;
        self.await_state("unpaused", response, |state| state.running && !state.paused).await
    }

    /// Starts a stopped container again. This fails if another program has taken one of its ports.
    pub(crate) async fn start(&self) -> Result<ContainerState, EnvError> {
        let response = self.engine.docker.start_container(self.id(), None).await;
        self.await_state("started", response, |state| state.running).await
    }

    async fn await_state<T>(
        &self,
        state_name: &str,
        response: Result<T, Error>,
        is_reached: impl Fn(&ContainerState) -> bool,
    ) -> Result<ContainerState, EnvError> {
        let goal = format!("the {} container to be {state_name}", self.spec.kind);
        response
            .map_err(|e| EnvError::new(format!("Docker rejected the request for {goal}"), e))?;
        wait::until(&goal, Instant::now() + STATE_CHANGE_TIMEOUT, POLL_INTERVAL, || async {
            match self.state().await {
                Ok(state) if is_reached(&state) => PollOutcome::Done(state),
                Ok(state) => PollOutcome::NotYet(format!("{state:?}")),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        })
        .await
        .map_err(|e| EnvError::new("container state", e))
    }
}
