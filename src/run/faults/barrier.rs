//! The `barrier` fault: pauses several handlers with the same event, then releases them together.

use std::collections::BTreeSet;
use std::time::Instant;

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
pub(crate) use crate::checks::spec::barrier::BarrierSpec;
use crate::evidence::event::{FailpointHit, FaultStage, ProbeTiming, Process};
use crate::host::env::EnvError;
use crate::host::wait::{PollOutcome, micros};

#[async_trait]
impl Injector for BarrierSpec {
    async fn on_failpoint(&self, first: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        injection.record_failpoint(&self.when, first).await?;
        let started = Instant::now();
        let expected: u32 = self.workers().into_iter().map(|name| unit.process_count(name)).sum();
        let condition = format!("{expected} processes at {} with {}", self.when.point, first.event);
        let arrivals = injection.wait_for(&condition, || async {
            match self.arrivals(first, unit).await {
                Ok(arrivals) if arrivals.count() >= expected as usize => {
                    PollOutcome::Done(arrivals)
                }
                Ok(arrivals) => {
                    PollOutcome::NotYet(format!("{} of {expected} have arrived", arrivals.count()))
                }
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        });
        let arrivals = arrivals.await;
        let probe = injection.record_probe(ProbeTiming::After, first).await;
        // The handlers are released even if the barrier is incomplete or the probe failed.
        let held_us = micros(started.elapsed());
        let paused = unit.close_barrier(&self.id);
        injection.record(FaultStage::Gathered {
            point: self.when.point,
            held: paused.iter().map(|handler| handler.process.clone()).collect(),
            complete: arrivals.is_ok(),
            waiting: arrivals.into_iter().flat_map(|arrivals| arrivals.blocked).collect(),
            wanted: expected,
            held_us,
        });
        for handler in &paused {
            unit.resume(handler);
        }
        probe.map(drop)
    }
}

/// The processes that have reached a barrier.
struct Arrivals {
    paused: BTreeSet<Process>,
    /// These cannot reach the failpoint, because they wait for a lock of a paused process.
    blocked: BTreeSet<Process>,
}

impl Arrivals {
    fn count(&self) -> usize {
        self.paused.len() + self.blocked.len()
    }
}

impl BarrierSpec {
    async fn arrivals(
        &self,
        first: &FailpointHit,
        unit: &dyn Target,
    ) -> Result<Arrivals, EnvError> {
        let lock_waits = unit.record_lock_waits(first).await?;
        let paused: BTreeSet<Process> =
            unit.paused_at_barrier(&self.id).into_iter().map(|handler| handler.process).collect();
        let blocked = lock_waits
            .into_iter()
            .filter(|pair| paused.contains(&pair.blocker) && !paused.contains(&pair.waiter))
            .map(|pair| pair.waiter)
            .filter(|waiter| unit.has_received(waiter, &first.event))
            .filter(|waiter| self.includes(unit.worker_name(waiter)))
            .collect();
        Ok(Arrivals { paused, blocked })
    }
}
