//! The `terminate` fault: sends SIGTERM to a process, and SIGKILL when its grace period ends.

use async_trait::async_trait;

use super::injection::Injection;
use super::target::Target;
use super::{Injector, kill};
use crate::checks::spec::kill::AfterKill;
use crate::checks::spec::terminate::{GRACE, TerminateSpec};
use crate::evidence::event::{FailpointHit, FaultStage, ProbeTiming, Process};
use crate::host::env::EnvError;
use crate::names::Failpoint;

/// Sends SIGTERM, or a Compose service's own stop signal. The trigger then releases the process, so
/// that it can shut down.
pub(crate) fn signal(injection: Injection<'_>, process: &Process) -> Result<(), EnvError> {
    injection.unit.terminate(process)?;
    let signal = injection.unit.stop_signal(process);
    injection.record(FaultStage::Signalled { process: process.clone(), signal });
    Ok(())
}

/// Waits for the process to exit, and records the last signal that it needed.
pub(crate) async fn reap(injection: Injection<'_>, process: &Process) -> Result<(), EnvError> {
    let Some(exit) = injection.unit.exit_within(process, GRACE).await else {
        return kill::inject(injection, process).await;
    };
    let signal = injection.unit.stop_signal(process);
    injection.record(FaultStage::Killed { process: process.clone(), signal, exit });
    Ok(())
}

#[async_trait]
impl Injector for TerminateSpec {
    async fn on_failpoint(&self, paused: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        if self.when.point == Failpoint::AckVisible {
            kill::wait_for_ack(injection, paused).await?;
        }
        injection.record_failpoint(&self.when, paused).await?;
        signal(injection, &paused.process)?;
        unit.resume(paused);
        reap(injection, &paused.process).await?;
        injection.record_probe(ProbeTiming::After, paused).await?;
        match self.then {
            AfterKill::Restart => unit.restart(&paused.process).await,
            AfterKill::StayDead => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::faults::fake::{FakeUnit, failpoint, paused};

    #[tokio::test]
    async fn a_worker_that_ignores_sigterm_is_killed_after_the_grace_period() {
        let unit = FakeUnit::new(&[("e-1", &[(1, false)])], &[]);
        let when = failpoint(Failpoint::BeforeAck);
        let spec = TerminateSpec { id: String::from("stop"), when, then: AfterKill::Restart };
        spec.on_failpoint(&paused(Failpoint::BeforeAck, "e-1"), &unit).await.expect("a receipt");
        let probe = "probe e-1: 1, false";
        let expected = [probe, "terminate", "resume", "wait 30 s", "kill", probe, "restart"];
        assert_eq!(unit.calls(), expected);
    }
}
