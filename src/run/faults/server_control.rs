//! Lets faults stop, restart, upgrade and probe a node. The probes bypass the proxy, so they show
//! the state of the server and not that of the workers' connections.

use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::cluster_control::await_session_end;
use crate::checks::spec::restart::ShutdownMode;
use crate::evidence::event::ContainerState;
use crate::host::env::EnvError;
use crate::host::env::settings::BOOT_DEADLINE;
use crate::run::faults::target::ServerControl;
use crate::servers::brokers::Attestation;
use crate::servers::effects::postgres::dump;
use crate::servers::pool::node::{Node, ObserverClient};
use crate::servers::pool::probe_error::ProbeError;

#[async_trait]
impl ServerControl for Node {
    async fn state(&self) -> Result<ContainerState, EnvError> {
        match self.external_control() {
            Some(external) => Ok(external.state().await),
            None => self.container().state().await,
        }
    }

    async fn take_down(&self, mode: ShutdownMode) -> Result<ContainerState, EnvError> {
        if let Some(external) = self.external_control() {
            return external.take_down(mode).await;
        }
        if let Some((cluster, node)) = self.pulsar_cluster() {
            cluster.avoid(node);
        }
        match mode {
            ShutdownMode::Stopped => self.container().stop().await,
            ShutdownMode::Killed => self.container().kill().await,
            ShutdownMode::Paused => self.container().pause().await,
        }
    }

    async fn bring_back(&self, mode: ShutdownMode) -> Result<ContainerState, EnvError> {
        if let Some(external) = self.external_control() {
            return external.bring_back().await;
        }
        match mode {
            ShutdownMode::Stopped | ShutdownMode::Killed => {
                await_session_end(self).await?;
                self.container().start().await
            }
            ShutdownMode::Paused => self.container().unpause().await,
        }
    }

    async fn sync_disk(&self) -> Result<(), EnvError> {
        self.first_container().disk()?.sync().await
    }

    async fn cut_power(&self) -> Result<bool, EnvError> {
        self.first_container().disk()?.cut_power().await
    }

    async fn come_back_as(&self, pin: &str) -> Result<ContainerState, EnvError> {
        await_session_end(self).await?;
        self.replace_with_version(pin).await?;
        self.container().state().await
    }

    async fn write_down(&self) -> Result<Option<String>, EnvError> {
        let ObserverClient::Database(database) = &self.port else { return Ok(None) };
        database.disconnect_workers().await?;
        self.container().exec(&dump::dump_command()).await.map(Some)
    }

    async fn take_in(&self, data: &str) -> Result<(), EnvError> {
        match &self.port {
            ObserverClient::Database(database) if data.is_empty() => {
                database.restore_dump(data).await
            }
            ObserverClient::Database(database) => {
                database.restore_dump(data).await?;
                self.container().exec(&dump::restore_services_command()).await.map(drop)
            }
            ObserverClient::Broker(_) => Ok(()),
        }
    }

    async fn attested(&self) -> Result<Attestation, EnvError> {
        let attested = self.attest().await?;
        // An upgrade ends this version before the final reads. The report says if none responded.
        if let Err(error) = self.learn_settings().await {
            tracing::debug!(%error, "cannot read the broker's settings");
        }
        Ok(Attestation { artifact: self.append_image_digest(attested.artifact), ..attested })
    }

    async fn ask(&self) -> Result<String, ProbeError> {
        if let Some((cluster, node)) = self.pulsar_cluster() {
            return Ok(cluster.ask(node).await?);
        }
        match &self.port {
            ObserverClient::Broker(broker) => Ok(broker.ask().await?),
            ObserverClient::Database(database) => Ok(database.version().await?),
        }
    }

    /// A server that may take longer to boot may take as long to come back.
    async fn ready(&self, timeout: Duration) -> Result<(), EnvError> {
        let timeout = timeout.max(self.boot_deadline());
        if let Some(external) = self.external_control() {
            return external.ready(timeout).await;
        }
        let started = Instant::now();
        let outcome = self.wait_until_ready(timeout).await;
        if outcome.is_err() && started.elapsed() >= timeout {
            // The unit's later reads fail too, and their errors come first in its result.
            let seconds = timeout.as_secs();
            tracing::warn!(
                "a server was not ready {seconds} s after a fault: raise {BOOT_DEADLINE}"
            );
        }
        outcome
    }
}
