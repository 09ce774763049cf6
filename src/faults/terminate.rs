//! Sends SIGTERM to a worker, and SIGKILL when its grace period ends.

use async_trait::async_trait;

use super::ground::Ground;
use super::kill::{AfterKill, SIGKILL};
use super::{Fault, record, record_look, record_trigger};
use crate::env::EnvError;
use crate::evidence::event::{At, FaultStage, ProbeWhen, Process};
use crate::names::Point;
use crate::spec::terminate::{GRACE, SIGTERM, TerminateSpec};

#[async_trait]
impl Fault for TerminateSpec {
    async fn strike(&self, held: &At, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.when.point == Point::AckVisible {
            super::kill::ack_visible(&self.id, held, ground).await?;
        }
        record_trigger(ground, &self.id, &self.when, held).await?;
        signal(&self.id, &held.process, ground)?;
        ground.proceed(held);
        reap(&self.id, &held.process, ground).await?;
        record_look(ground, &self.id, ProbeWhen::After, held).await?;
        match self.then {
            AfterKill::Restart => ground.start_again(&held.process).await,
            AfterKill::StayDead => Ok(()),
        }
    }
}

/// Sends SIGTERM and records it.
pub(crate) fn signal(fault: &str, process: &Process, ground: &dyn Ground) -> Result<(), EnvError> {
    ground.terminate(process)?;
    record(ground, fault, FaultStage::Signalled { process: process.clone(), signal: SIGTERM });
    Ok(())
}

/// Waits for the process to exit, and records the last signal that it needed.
pub(crate) async fn reap(
    fault: &str,
    process: &Process,
    ground: &dyn Ground,
) -> Result<(), EnvError> {
    let (signal, exit) = match ground.exit_within(process, GRACE).await {
        Some(exit) => (SIGTERM, exit),
        None => (SIGKILL, ground.kill(process).await?),
    };
    record(ground, fault, FaultStage::Killed { process: process.clone(), signal, exit });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::scripted::{Scripted, held, when};

    #[tokio::test]
    async fn a_worker_that_ignores_sigterm_is_killed_after_the_grace_period() {
        let ground = Scripted::of(&[("e-1", &[(1, false)])], &[]);
        let (when, then) = (when(Point::BeforeAck), AfterKill::Restart);
        let spec = TerminateSpec { id: String::from("stop"), when, then };
        spec.strike(&held(Point::BeforeAck, "e-1"), &ground).await.expect("a receipt");
        let look = "look e-1: 1, false";
        let expected = [look, "terminate", "proceed", "wait 30 s", "kill", look, "start again"];
        assert_eq!(ground.calls(), expected);
    }
}
