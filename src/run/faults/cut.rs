//! The `cut` fault: resets, blocks or throttles a unit's connections to a server for a time.

use std::time::Instant;

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
pub(crate) use crate::checks::spec::cut::{CutSpec, CutTrigger, NetworkFault, ServerRole};
use crate::evidence::event::{FailpointHit, FaultStage, Process};
use crate::host::env::{EnvError, TrafficCounters};
use crate::host::wait::{self, PollOutcome};
use crate::names::serialized_name;

/// Disrupts the connections of one process, or of all, while `active` runs. Returns the traffic
/// counters at the moment of healing.
pub(crate) async fn inject(
    injection: Injection<'_>,
    server: ServerRole,
    process: Option<&Process>,
    how: NetworkFault,
    active: impl Future<Output = ()>,
) -> TrafficCounters {
    let unit = injection.unit;
    let before = unit.traffic(server);
    unit.cut(server, process, how);
    let started = Instant::now();
    active.await;
    let lasted_ms = wait::millis(started.elapsed());
    let after = unit.traffic(server);
    unit.heal(server, process);
    let connections = after.met - before.met;
    injection.record(match how {
        NetworkFault::Slow(_) => {
            FaultStage::Slowed { connections, bytes: after.slowed - before.slowed, lasted_ms }
        }
        _ => FaultStage::Cut { connections, lasted_ms },
    });
    after
}

#[async_trait]
impl Injector for CutSpec {
    async fn on_failpoint(&self, paused: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        if let CutTrigger::At(trigger) = &self.begins {
            injection.record_failpoint(trigger, paused).await?;
        }
        self.inject_and_heal(injection, Some(paused)).await
    }

    async fn during_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        let is_its_phase = matches!(&self.begins, CutTrigger::InPhase(name) if name == phase);
        if !is_its_phase || !injection.reaches_midpoint().await {
            return Ok(());
        }
        injection.record_trigger(None);
        unit.record_sockets(&self.id);
        self.inject_and_heal(injection, None).await
    }
}

impl CutSpec {
    /// A paused handler is resumed as soon as its connections are disrupted.
    async fn inject_and_heal(
        &self,
        injection: Injection<'_>,
        paused: Option<&FailpointHit>,
    ) -> Result<(), EnvError> {
        let unit = injection.unit;
        let duration = injection.duration(self.lasts)?;
        let active = async {
            if let Some(paused) = paused {
                unit.resume(paused);
            }
            wait::sleep_until((Instant::now() + duration).min(unit.deadline().at())).await;
        };
        let process = paused.map(|paused| &paused.process);
        let at_healing = inject(injection, self.link, process, self.how, active).await;
        // Only traffic proves that the connections work again.
        let condition = format!("traffic from the {} to resume", serialized_name(&self.link));
        let resumed = injection.wait_for(&condition, || async {
            match unit.traffic(self.link).to_workers - at_healing.to_workers {
                0 => PollOutcome::NotYet(String::from("no bytes received")),
                bytes => PollOutcome::Done(format!(
                    "traffic resumed: {bytes} bytes passed through the proxy"
                )),
            }
        });
        injection.record_healing(resumed.await);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::spec::duration::DurationSpec;
    use crate::names::Failpoint;
    use crate::run::faults::fake::{FakeUnit, failpoint, paused};

    fn spec(begins: CutTrigger) -> CutSpec {
        CutSpec {
            id: String::from("cut"),
            link: ServerRole::Broker,
            how: NetworkFault::Refused,
            begins,
            lasts: DurationSpec::Ms(1),
        }
    }

    #[tokio::test]
    async fn the_handler_is_resumed_while_its_connections_are_cut() {
        let unit = FakeUnit::new(&[("e-1", &[(0, false)])], &[]);
        let cut = spec(CutTrigger::At(failpoint(Failpoint::InTransaction)));
        cut.on_failpoint(&paused(Failpoint::InTransaction, "e-1"), &unit).await.expect("a receipt");
        assert_eq!(unit.calls(), ["probe e-1: 0, false", "cut", "resume", "heal"]);
    }

    #[tokio::test]
    async fn a_cut_is_injected_only_in_its_phase() {
        let unit = FakeUnit::new(&[], &[]);
        let cut = spec(CutTrigger::InPhase(String::from("flow")));
        cut.during_phase("publish", &unit).await.expect("nothing");
        assert!(unit.calls().is_empty());
        cut.during_phase("flow", &unit).await.expect("a receipt");
        assert_eq!(unit.calls(), ["cut", "heal"]);
    }
}
