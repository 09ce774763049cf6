//! The `swap` fault: upgrades or rolls back a server on the same data.

use async_trait::async_trait;

use super::Injector;
use super::downtime::{self, Outage, READY_TIMEOUT, record_version};
use super::injection::Injection;
use super::target::{Outcome, ServerControl, Target};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::cut::{NetworkFault, ServerRole};
pub(crate) use crate::checks::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeSide};
use crate::evidence::event::{FaultStage, FollowUp};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::pulsar_node::PulsarNode;
use crate::names::{TopicRole, serialized_name};
use crate::servers::pool::probe_error::ProbeError;

#[async_trait]
impl Injector for SwapSpec {
    async fn during_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        if self.in_phase != phase || unit.is_halted() || !self.reaches_trigger(injection).await {
            return Ok(());
        }
        let path = unit.upgrade_path().ok_or_else(|| {
            injection.error("the plan has no upgrade path: add one under `paths` in the pins file")
        })?;
        injection.record_trigger(None);
        unit.record_sockets(&self.id);
        for (index, server) in self.servers_in_order(unit).into_iter().enumerate() {
            if index > 0 {
                unit.pause_between_nodes().await;
            }
            self.change_version(injection, server, path).await?;
        }
        // The next read must not find the topic between two owners.
        if let Some(cluster) = unit.cluster() {
            cluster.await_recovery(&unit.names().source).await?;
        }
        unit.let_settle().await;
        for step in &self.then {
            if let Err(reason) = follow_up(injection, *step).await? {
                injection.record_action(&serialized_name(step), Err(reason));
                break;
            }
            unit.let_settle().await;
        }
        Ok(())
    }
}

impl SwapSpec {
    /// Pulsar's upgrade guide takes the bookies before the brokers, and leaves ZooKeeper as it is.
    /// A rollback reverses that, so a broker is never newer than a bookie.
    fn servers_in_order<'a>(&self, unit: &'a dyn Target) -> Vec<&'a dyn ServerControl> {
        let (ServerRole::Broker, Some(cluster)) = (self.target, unit.cluster()) else {
            return unit.all_nodes(self.target);
        };
        let mut nodes = cluster.nodes();
        nodes.remove(&PulsarNode::ZOOKEEPER);
        match self.to {
            UpgradeSide::New => nodes.into_values().collect(),
            UpgradeSide::Old => nodes.into_values().rev().collect(),
        }
    }

    async fn reaches_trigger(&self, injection: Injection<'_>) -> bool {
        match self.at {
            Some(_) => downtime::reaches_frame(injection).await,
            None => injection.reaches_midpoint().await,
        }
    }

    /// If the new version rejects the data, the previous one is started again.
    async fn change_version(
        &self,
        injection: Injection<'_>,
        server: &dyn ServerControl,
        path: &ServerUpgradePath,
    ) -> Result<(), EnvError> {
        let downtime = injection.duration(self.down_for)?;
        record_version(injection, server).await?;
        let is_database = self.target == ServerRole::Database;
        if is_database {
            // The database's own limit does not keep a superuser from writing after the dump.
            injection.unit.cut(self.target, None, NetworkFault::Refused);
        }
        let dump = server.write_down().await?;
        let outage = Outage::begin(injection, server, self.how).await?;
        if self.at.is_some() {
            injection.unit.release_frame(&self.id);
        }
        let response = outage.probe_during(wait::sleep_until(outage.since + downtime)).await;
        let pin = path.version(self.to);
        outage.end_as(pin, response).await?;
        let mut ready = server.ready(READY_TIMEOUT).await;
        match (&ready, &dump) {
            (Ok(()), Some(dump)) => {
                server.take_in(dump).await?;
                injection.record(FaultStage::Restored { bytes: dump.len() as u64 });
            }
            (Err(error), _) if !server.state().await?.running => {
                injection.record(FaultStage::Refused {
                    pin: pin.to_owned(),
                    now: server.state().await?,
                    error: error.detail.clone(),
                });
                outage.end_as(path.version(self.to.other()), Err(ProbeError::NotSent)).await?;
                ready = server.ready(READY_TIMEOUT).await;
                if ready.is_ok() && dump.is_some() {
                    // The old files are intact, so workers only need to be let in again.
                    server.take_in("").await?;
                }
            }
            _ => {}
        }
        if is_database {
            injection.unit.heal(self.target, None);
        }
        let down_ms = outage.since.elapsed().as_millis();
        if ready.is_ok() {
            record_version(injection, server).await?;
        }
        injection.record_healing(ready.clone().map(|()| {
            format!("the readiness probe succeeded {down_ms} ms after the server went down")
        }));
        // Without this server, the later steps would only wait for their time limits.
        ready
    }
}

/// Records the beginning of a step, and its end unless it fails.
async fn follow_up(injection: Injection<'_>, step: FollowUp) -> Result<Outcome, EnvError> {
    let unit = injection.unit;
    let caught_up = if step == FollowUp::RestartServices { unit.catch_up().await } else { Ok(()) };
    injection.record(FaultStage::FollowUp { step });
    let outcome = match (step, caught_up) {
        (_, Err(reason)) => Err(reason),
        (FollowUp::RestartServices, Ok(())) => unit.restart_services(injection.id).await?,
        (FollowUp::RaiseFeatures, Ok(())) => {
            let action = AdminAction::RaiseFeatures;
            let raised = unit.broker().administer(unit.names(), TopicRole::Source, action).await;
            // A patch release has nothing to raise.
            raised.map(|response| response.text).map_err(|error| error.to_string())
        }
    };
    if outcome.is_ok() {
        injection.record_healing(outcome.clone());
    }
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::spec::duration::DurationSpec;
    use crate::checks::spec::restart::ShutdownMode;
    use crate::run::faults::fake::FakeUnit;

    fn swap(to: UpgradeSide) -> SwapSpec {
        SwapSpec {
            id: String::from("upgrade"),
            target: ServerRole::Database,
            to,
            how: ShutdownMode::Stopped,
            in_phase: String::from("flow"),
            at: None,
            down_for: DurationSpec::Ms(1),
            expects: None,
            then: Vec::new(),
        }
    }

    #[tokio::test]
    async fn the_version_is_recorded_before_and_after_an_upgrade() {
        let unit = FakeUnit::new(&[], &[]);
        swap(UpgradeSide::New).during_phase("publish", &unit).await.expect("nothing");
        assert!(unit.calls().is_empty());
        swap(UpgradeSide::New).during_phase("flow", &unit).await.expect("a receipt");
        let expected = "attest, cut, state, down Stopped, ask, back as 2, probe, heal, attest";
        assert_eq!(unit.calls().join(", "), expected);
    }

    #[tokio::test]
    async fn the_services_catch_up_before_their_restart() {
        let unit = FakeUnit::new(&[], &[]);
        let spec = SwapSpec { then: vec![FollowUp::RestartServices], ..swap(UpgradeSide::New) };
        spec.during_phase("flow", &unit).await.expect("a receipt");
        let calls = unit.calls().join(", ");
        assert!(calls.ends_with("attest, catch up, restart services"), "{calls}");
    }

    #[tokio::test]
    async fn the_brokers_of_a_cluster_are_replaced_one_at_a_time() {
        let unit = FakeUnit::new(&[], &[]);
        let rolling = SwapSpec { target: ServerRole::Broker, ..swap(UpgradeSide::Old) };
        rolling.during_phase("flow", &unit).await.expect("a receipt");
        let per_broker = ["attest", "state", "down Stopped", "ask", "back as 1", "probe", "attest"];
        assert_eq!(unit.calls(), [per_broker, per_broker].concat());
    }
}
