//! Outages of a server: its container is stopped, killed or paused, and comes back as it was.
//! A running container comes in; the engine's word on each change comes out.
//! It must never make a new container: the volume, the ports and the log belong to the old one.

use std::time::{Duration, Instant};

use bollard::errors::Error;
use bollard::query_parameters::{
    KillContainerOptionsBuilder, StartContainerOptions, StopContainerOptionsBuilder,
};

use super::ServerContainer;
use crate::env::EnvError;
use crate::evidence::event::ContainerState;
use crate::wait::{self, Seen};

/// Seconds that a server has to finish after it was asked to stop; then the engine kills it.
const STOP_S: i32 = 60;
/// How long the engine may take to show what it has done.
const SHOWN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(10);

impl ServerContainer {
    /// Asks it to stop, with the signal of its image, and waits for its end.
    ///
    /// # Errors
    /// When the engine refuses, or goes on to show it as running.
    pub async fn stop(&self) -> Result<ContainerState, EnvError> {
        let options = StopContainerOptionsBuilder::new().t(STOP_S).build();
        let answer = self.engine.docker.stop_container(self.id(), Some(options)).await;
        self.becomes("stopped", answer, |state| !state.running).await
    }

    /// Ends it by SIGKILL.
    ///
    /// # Errors
    /// When the engine refuses, or goes on to show it as running.
    pub async fn kill(&self) -> Result<ContainerState, EnvError> {
        let options = KillContainerOptionsBuilder::new().signal("SIGKILL").build();
        let answer = self.engine.docker.kill_container(self.id(), Some(options)).await;
        self.becomes("killed", answer, |state| !state.running).await
    }

    /// Freezes all of its processes; its connections stay open.
    ///
    /// # Errors
    /// When the engine refuses, or does not show it as paused.
    pub async fn pause(&self) -> Result<ContainerState, EnvError> {
        let answer = self.engine.docker.pause_container(self.id()).await;
        self.becomes("paused", answer, |state| state.paused).await
    }

    /// Lets them go on.
    ///
    /// # Errors
    /// When the engine refuses, or still shows it as paused.
    pub async fn unpause(&self) -> Result<ContainerState, EnvError> {
        let answer = self.engine.docker.unpause_container(self.id()).await;
        self.becomes("unpaused", answer, |state| state.running && !state.paused).await
    }

    /// Starts it again after its end.
    ///
    /// # Errors
    /// When the engine refuses (its ports may be taken by now), or does not show it as running.
    pub async fn start(&self) -> Result<ContainerState, EnvError> {
        let answer = self.engine.docker.start_container(self.id(), None::<StartContainerOptions>);
        self.becomes("started", answer.await, |state| state.running).await
    }

    async fn becomes(
        &self,
        what: &str,
        answer: Result<(), Error>,
        is: impl Fn(&ContainerState) -> bool,
    ) -> Result<ContainerState, EnvError> {
        let what = format!("the {} container to be {what}", self.spec.kind);
        answer.map_err(|e| EnvError::new(format!("Docker rejected the request for {what}"), e))?;
        wait::until(&what, Instant::now() + SHOWN, LOOK_EVERY, || async {
            match self.state().await {
                Ok(state) if is(&state) => Seen::Done(state),
                Ok(state) => Seen::NotYet(format!("{state:?}")),
                Err(error) => Seen::NotYet(error.to_string()),
            }
        })
        .await
        .map_err(|e| EnvError::new("container state", e))
    }
}
