//! The `stall` fault: keeps a handler paused at a failpoint until a condition is met.

use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::Injector;
use super::injection::{Injection, last_for};
use super::target::{Outcome, Target};
pub(crate) use crate::checks::spec::stall::{StallEnd, StallSpec};
use crate::evidence::event::{FailpointHit, FaultProbe, ProbeTiming};
use crate::host::env::EnvError;
use crate::host::wait::{PollOutcome, WaitError};

#[async_trait]
impl Injector for StallSpec {
    async fn on_failpoint(&self, paused: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        let before = injection.record_failpoint(&self.when, paused).await?;
        let started = Instant::now();
        let outcome = wait_for_end(injection, &self.until, paused, &before).await?;
        let duration = started.elapsed();
        injection.record_probe(ProbeTiming::After, paused).await?;
        injection.record_hold(&paused.process, duration, outcome);
        unit.resume(paused);
        Ok(())
    }
}

/// Waits for the condition that ends a stall or freeze. `before` is the probe at its start.
pub(super) async fn wait_for_end(
    injection: Injection<'_>,
    end: &StallEnd,
    paused: &FailpointHit,
    before: &FaultProbe,
) -> Result<Outcome, EnvError> {
    let outcome = match end {
        StallEnd::ReceivedElsewhere => redelivery(injection, paused, before).await,
        StallEnd::AnotherAtWork => {
            let effects = injection.unit.count_effects().await?;
            concurrent_handler(injection, paused, effects).await
        }
        StallEnd::PercentOfAckTimeout(percent) => {
            let timeout_ms = injection.unit.ack_timeout_ms().ok_or_else(|| {
                injection.error(
                    "`percent_of_ack_timeout` needs an ACK timeout: set `ack_timeout_ms` \
                     (Pulsar) or `max.poll.interval.ms` (Kafka)",
                )
            })?;
            Ok(elapse(timeout_ms * u64::from(*percent) / 100, "of the ACK timeout").await)
        }
        StallEnd::AfterMs(ms) => Ok(elapse(u64::from(*ms), "in total").await),
        StallEnd::Phase(phase) => phase_start(injection, phase).await,
    };
    Ok(outcome.map_err(|timeout| timeout.to_string()))
}

/// Waits until another process has the event. Before the commit, the database must show that too:
/// the process waits for the paused transaction, or has committed an effect of its own.
async fn redelivery(
    injection: Injection<'_>,
    paused: &FailpointHit,
    before: &FaultProbe,
) -> Result<String, WaitError> {
    let unit = injection.unit;
    let condition = format!("another worker to receive {}", paused.event);
    let received = injection.wait_for(&condition, || async {
        PollOutcome::when(unit.is_redelivered(paused), || "no other worker has received it")
    });
    received.await?;
    if !paused.point.is_before_commit() {
        return Ok(String::from(
            "another worker received the event after the paused worker committed",
        ));
    }
    let condition = format!("another worker to process {} in the database", paused.event);
    let new_effects = || async {
        let probe = unit.probe(injection.id, ProbeTiming::After, paused).await?;
        let has_effect = probe.effects > before.effects;
        Ok(has_effect.then(|| String::from("another worker committed an effect")))
    };
    injection.wait_for(&condition, || database_activity(unit, paused, new_effects())).await
}

/// The paused process commits nothing, so any new effect is from another one.
async fn concurrent_handler(
    injection: Injection<'_>,
    paused: &FailpointHit,
    effects_before: u64,
) -> Result<String, WaitError> {
    let unit = injection.unit;
    let condition = format!("another worker to run concurrently with {}", paused.process);
    let new_effects = || async {
        let added = unit.count_effects().await?.saturating_sub(effects_before);
        Ok((added > 0).then(|| format!("other workers committed {added} effects")))
    };
    injection.wait_for(&condition, || database_activity(unit, paused, new_effects())).await
}

/// Checks whether another process waits for a lock of the paused one, or has new effects.
async fn database_activity(
    unit: &dyn Target,
    paused: &FailpointHit,
    new_effects: impl Future<Output = Result<Option<String>, EnvError>>,
) -> PollOutcome<String> {
    let activity = match unit.record_lock_waits(paused).await {
        Ok(waits) if waits.iter().any(|pair| pair.blocker == paused.process) => {
            Ok(Some(String::from("another worker was blocked by the paused worker")))
        }
        Ok(_) => new_effects.await,
        Err(error) => Err(error),
    };
    match activity {
        Ok(Some(description)) => PollOutcome::Done(description),
        Ok(None) => PollOutcome::NotYet(String::from("neither a blocked backend nor a new effect")),
        Err(error) => PollOutcome::NotYet(error.to_string()),
    }
}

async fn phase_start(injection: Injection<'_>, phase: &str) -> Result<String, WaitError> {
    let condition = format!("phase {phase} to begin");
    let begun = injection.wait_for(&condition, || async {
        PollOutcome::when(
            injection.unit.has_phase_begun(phase),
            || "an earlier phase is still running",
        )
    });
    begun.await.map(|()| format!("phase {phase} had begun"))
}

async fn elapse(ms: u64, qualifier: &str) -> String {
    last_for(Duration::from_millis(ms)).await;
    format!("{ms} ms {qualifier} had elapsed")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::spec::freeze::FreezeSpec;
    use crate::names::Failpoint;
    use crate::run::faults::fake::{FakeUnit, ProbeResult, failpoint, paused};

    /// The calls of a fault that is triggered at a failpoint, given the results of its probes.
    async fn calls(point: Failpoint, probes: &[ProbeResult], fault: &dyn Injector) -> Vec<String> {
        let unit = FakeUnit::new(&[("e-1", probes)], &[]);
        fault.on_failpoint(&paused(point, "e-1"), &unit).await.expect("a receipt");
        unit.calls()
    }

    fn stall_until_redelivery(point: Failpoint) -> StallSpec {
        let until = StallEnd::ReceivedElsewhere;
        StallSpec { id: String::from("stall"), when: failpoint(point), until }
    }

    #[tokio::test]
    async fn an_effect_from_before_the_pause_does_not_end_it() {
        let stall = stall_until_redelivery(Failpoint::InTransaction);
        let StallSpec { id, when, until } = stall.clone();
        let freeze = FreezeSpec { id, when, until };
        let probes = [(1, false), (1, false), (1, false), (2, false)];
        let last_calls = ["probe e-1: 2, false", "probe e-1: 2, false", "resume"];
        for (fault, earlier_calls) in [(&stall as &dyn Injector, 3), (&freeze, 4)] {
            let calls = calls(Failpoint::InTransaction, &probes, fault).await;
            let calls: Vec<_> = calls.iter().filter(|call| *call != "thaw").collect();
            assert_eq!(calls[earlier_calls..], last_calls, "{calls:?}");
        }
    }

    /// The effect is committed, so a worker that deduplicates the event adds none.
    #[tokio::test]
    async fn after_the_commit_a_redelivery_alone_ends_the_stall() {
        let stall = stall_until_redelivery(Failpoint::BeforeAck);
        let calls = calls(Failpoint::BeforeAck, &[(1, false)], &stall).await;
        assert_eq!(calls, ["probe e-1: 1, false", "probe e-1: 1, false", "resume"]);
    }
}
