//! Swap: a server goes down in a phase, and another version of it comes back on the same data.
//! A running phase and the path of versions come in; what the servers said of themselves goes out.
//! It must never leave a server down: where a version refuses the data, the one before it is back.

use std::time::Instant;

use async_trait::async_trait;

use super::cut::Server;
use super::ground::{Ground, ServerControl};
use super::restart::{READY, came_back, meets_frame, unanswered, until_down, went_down};
use super::{Fault, length, middle, record};
use crate::env::EnvError;
use crate::evidence::event::{FaultStage, Process};
pub use crate::spec::swap::{End, Ending, PathSpec, SwapSpec};

#[async_trait]
impl Fault for SwapSpec {
    async fn phase_runs(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.in_phase != phase || !self.is_due(ground).await {
            return Ok(());
        }
        let unknown = || {
            EnvError::new(
                format!("fault {}", self.id),
                "the plan has no upgrade path: add one under `paths` in the pins file",
            )
        };
        let path = ground.path().ok_or_else(unknown)?;
        record(ground, &self.id, FaultStage::Triggered { process: None, point: None, event: None });
        ground.sample_sockets(&self.id);
        let followers = match self.target {
            Server::Broker => ground.followers(),
            Server::Database => Vec::new(),
        };
        for machine in std::iter::once(ground.machine(self.target)).chain(followers) {
            self.exchange(machine, path, ground).await?;
        }
        Ok(())
    }

    async fn frame_held(
        &self,
        _process: &Process,
        _events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        until_down(&self.id, ground).await;
        Ok(())
    }
}

impl SwapSpec {
    /// Waits until the server is to go down; `false` says that it did not come to that.
    async fn is_due(&self, ground: &dyn Ground) -> bool {
        match self.at {
            Some(_) => meets_frame(&self.id, ground).await,
            None => middle(&self.id, ground).await,
        }
    }

    async fn exchange(
        &self,
        machine: &dyn ServerControl,
        path: &PathSpec,
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let lasts = length(&self.id, self.down_for, ground)?;
        let before = machine.state().await?;
        self.attest(machine, ground).await?;
        let data = machine.write_down().await?;
        let then = machine.take_down(self.how).await?;
        let down =
            went_down(&self.id, self.at.as_ref(), FaultStage::ServerDown { before, then }, ground);
        let answer = unanswered(machine, down + lasts).await;
        let pin = path.version(self.to);
        let now = machine.come_back_as(pin).await?;
        came_back(&self.id, now, down, answer, ground);
        let ready = match (machine.ready(READY).await, &data) {
            (Ok(()), Some(data)) => {
                machine.take_in(data).await?;
                record(ground, &self.id, FaultStage::Restored { bytes: data.len() as u64 });
                Ok(())
            }
            (Err(error), _) if !machine.state().await?.running => {
                let refused = FaultStage::Refused {
                    pin: pin.to_owned(),
                    now: machine.state().await?,
                    said: error.detail,
                };
                record(ground, &self.id, refused);
                self.go_back(machine, path, down, ground).await?;
                let ready = machine.ready(READY).await;
                if ready.is_ok() && data.is_some() {
                    // Its own files are there, and closed to workers.
                    machine.take_in("").await?;
                }
                ready
            }
            (ready, _) => ready,
        };
        let down_ms = down.elapsed().as_millis();
        let (proof, verified) = match ready {
            Ok(()) => {
                self.attest(machine, ground).await?;
                (
                    format!(
                        "the readiness probe succeeded {down_ms} ms after the server went down"
                    ),
                    true,
                )
            }
            Err(error) => (error.to_string(), false),
        };
        record(ground, &self.id, FaultStage::Healed { proof, verified });
        Ok(())
    }

    /// Starts the version again that it was before.
    async fn go_back(
        &self,
        machine: &dyn ServerControl,
        path: &PathSpec,
        down: Instant,
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let before = if self.to == End::New { End::Old } else { End::New };
        let now = machine.come_back_as(path.version(before)).await?;
        came_back(&self.id, now, down, Err(String::new()), ground);
        Ok(())
    }

    /// Records which version answers.
    async fn attest(
        &self,
        machine: &dyn ServerControl,
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let attested = machine.attested().await?;
        let (version, artifact) = (attested.version, attested.artifact);
        record(ground, &self.id, FaultStage::Attested { version, artifact });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::scripted::Scripted;
    use crate::spec::restart::HowDown;
    use crate::spec::time::Time;

    fn swap(to: End) -> SwapSpec {
        SwapSpec {
            id: String::from("upgrade"),
            target: Server::Database,
            to,
            how: HowDown::Stopped,
            in_phase: String::from("flow"),
            at: None,
            down_for: Time::Ms(1),
            expects: None,
        }
    }

    #[tokio::test]
    async fn a_server_says_who_it_is_before_it_goes_and_when_it_is_back() {
        let ground = Scripted::of(&[], &[]);
        swap(End::New).phase_runs("publish", &ground).await.expect("nothing");
        assert!(ground.calls().is_empty());
        swap(End::New).phase_runs("flow", &ground).await.expect("a receipt");
        let then = ["state", "attest", "down Stopped", "ask", "back as 2", "probe", "attest"];
        assert_eq!(ground.calls(), then);
    }

    #[tokio::test]
    async fn of_a_cluster_one_broker_goes_after_the_other() {
        let ground = Scripted::of(&[], &[]);
        let rolling = SwapSpec { target: Server::Broker, ..swap(End::Old) };
        rolling.phase_runs("flow", &ground).await.expect("a receipt");
        let calls = ground.calls();
        let each = ["state", "attest", "down Stopped", "ask", "back as 1", "probe", "attest"];
        assert_eq!(calls, [each, each].concat());
    }
}
