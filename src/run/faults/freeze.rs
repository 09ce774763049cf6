//! The `freeze` fault: suspends a whole process with SIGSTOP, and resumes it later.

use std::time::Instant;

use async_trait::async_trait;

use super::injection::Injection;
use super::target::{Outcome, Target};
use super::{Injector, stall};
pub(crate) use crate::checks::spec::freeze::FreezeSpec;
use crate::evidence::event::{FailpointHit, FaultStage, ProbeTiming, Process};
use crate::host::env::EnvError;

/// The states of the processes after SIGCONT, or why they are not running.
pub(crate) type Thawed = Result<String, EnvError>;

/// Suspends the process while `frozen` runs. It is thawed even if `frozen` fails.
pub(crate) async fn inject(
    injection: Injection<'_>,
    process: &Process,
    frozen: impl Future<Output = Result<Outcome, EnvError>>,
) -> Result<Thawed, EnvError> {
    let states = injection.unit.freeze(process).await;
    injection.record(FaultStage::Frozen {
        process: process.clone(),
        stopped: states.is_ok(),
        proof: states.unwrap_or_else(|error| error.to_string()),
    });
    let started = Instant::now();
    let outcome = frozen.await;
    let duration = started.elapsed();
    let thawed = injection.unit.thaw(process).await;
    injection.record_hold(process, duration, outcome?);
    Ok(thawed)
}

#[async_trait]
impl Injector for FreezeSpec {
    async fn on_failpoint(&self, paused: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        let before = injection.record_failpoint(&self.when, paused).await?;
        let frozen = stall::wait_for_end(injection, &self.until, paused, &before);
        let thawed = inject(injection, &paused.process, frozen).await?;
        injection.record_healing(thawed);
        injection.record_probe(ProbeTiming::After, paused).await?;
        unit.resume(paused);
        Ok(())
    }
}
