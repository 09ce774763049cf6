//! The `restart` fault: takes a server down during a phase, and brings it back on the same data.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use futures_util::future::try_join_all;

use super::Injector;
use super::cluster::NodeLoss;
use super::downtime::{self, READY_TIMEOUT};
use super::injection::{Injection, POLL_INTERVAL, last_for};
use super::target::{ServerControl, Target};
use crate::checks::spec::restart::{RestartSpec, RestartTarget, ShutdownMode, Takedown};
use crate::evidence::event::FaultStage;
use crate::host::env::EnvError;
use crate::host::wait;
use crate::servers::brokers::kafka::leadership::Leadership;

/// Longer than `replica.fetch.wait.max.ms` (500 ms). After this time, a paused follower has no open
/// fetch that could still replicate a message.
const LAST_REPLICA_FETCH: Duration = Duration::from_millis(750);

#[async_trait]
impl Injector for RestartSpec {
    /// A loss of power must not drop the set-up, without which a server may not start again.
    async fn on_start(&self, unit: &dyn Target) -> Result<(), EnvError> {
        if self.last_in_sync {
            let injection = Injection::new(&self.id, unit);
            let shortened = leadership(injection)?.keep_two_replicas(&unit.names().source).await;
            shortened.map_err(|error| injection.error(error))?;
        }
        if self.how == Takedown::PowerLoss {
            for node in unit.all_nodes(self.target.server()) {
                node.sync_disk().await?;
            }
        }
        Ok(())
    }

    async fn before_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        if self.in_phase != phase || self.alone_for.is_none() {
            return Ok(());
        }
        self.pause_followers(Injection::new(&self.id, unit)).await?;
        last_for(LAST_REPLICA_FETCH).await;
        Ok(())
    }

    async fn during_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        if self.in_phase != phase || !self.reaches_trigger(injection).await? {
            return Ok(());
        }
        let downtime = injection.duration(self.down_for)?;
        injection.record_trigger(None);
        unit.record_sockets(&self.id);
        let Some((cluster, role)) = unit.cluster().zip(self.target.node_role()) else {
            return self.restart_server(injection, downtime).await;
        };
        let count = self.count.unwrap_or(1);
        let loss = NodeLoss { injection, cluster, role, count, how: self.how };
        let active = async {
            self.release_frame(unit);
            last_for(downtime).await;
        };
        loss.inject(active).await?;
        injection.record_healing(cluster.await_recovery(&unit.names().source).await);
        Ok(())
    }
}

impl RestartSpec {
    async fn restart_server(
        &self,
        injection: Injection<'_>,
        downtime: Duration,
    ) -> Result<(), EnvError> {
        let servers = self.servers(injection).await?;
        if self.last_in_sync {
            self.pause_followers(injection).await?;
            let source = &injection.unit.names().source;
            let shrunk = leadership(injection)?.wait_for_lone_replica(source).await;
            if let Err(error) = shrunk {
                self.resume_followers(injection).await?;
                return Err(injection.error(error));
            }
            injection
                .record_action("selection", Ok(String::from("it was the last in-sync replica")));
        }
        let mut resumed = Ok(());
        let active = async {
            self.release_frame(injection.unit);
            if self.freezes_followers() {
                resumed = self.resume_followers(injection).await;
            }
            last_for(downtime).await;
        };
        downtime::take_down_together(injection, &servers, self.how, active).await?;
        resumed?;
        // A running container does not prove that the server works.
        let started = Instant::now();
        let ready = match injection.unit.cluster().filter(|_| servers.len() > 1) {
            Some(cluster) => cluster.await_recovery(&injection.unit.names().source).await.map(drop),
            None => {
                let probes = servers.iter().map(|server| server.ready(READY_TIMEOUT));
                try_join_all(Vec::from_iter(probes)).await.map(drop)
            }
        };
        let took_ms = started.elapsed().as_millis();
        injection.record_healing(
            ready.map(|()| format!("the readiness probe succeeded {took_ms} ms later")),
        );
        Ok(())
    }

    async fn servers<'a>(
        &self,
        injection: Injection<'a>,
    ) -> Result<Vec<&'a dyn ServerControl>, EnvError> {
        let mut nodes = injection.unit.all_nodes(self.target.server());
        match self.target {
            RestartTarget::AllNodes => {}
            RestartTarget::Coordinator => {
                let (coordinator, evidence) = injection.unit.find_coordinator().await?;
                injection.record_action("selection", Ok(evidence));
                nodes = vec![coordinator];
            }
            _ => nodes.truncate(self.count.unwrap_or(1) as usize),
        }
        Ok(nodes)
    }

    fn release_frame(&self, unit: &dyn Target) {
        if self.at.is_some() {
            unit.release_frame(&self.id);
        }
    }

    async fn reaches_trigger(&self, injection: Injection<'_>) -> Result<bool, EnvError> {
        if self.at.is_some() {
            return Ok(downtime::reaches_frame(injection).await);
        }
        let Some(alone_for) = self.alone_for else { return Ok(injection.reaches_midpoint().await) };
        let deadline = Instant::now() + injection.duration(alone_for)?;
        let is_published = || injection.unit.events_reached() >= injection.unit.workload_events();
        // A leader that needs its followers acknowledges nothing, and goes down at the deadline.
        wait::is_met_by(deadline, POLL_INTERVAL, is_published).await;
        Ok(true)
    }

    /// The brokers that are paused while the leader runs alone.
    fn followers<'a>(&self, unit: &'a dyn Target) -> Vec<&'a dyn ServerControl> {
        let mut followers = unit.followers();
        if self.last_in_sync {
            followers.truncate(1);
        }
        followers
    }

    async fn pause_followers(&self, injection: Injection<'_>) -> Result<(), EnvError> {
        for follower in self.followers(injection.unit) {
            follower.take_down(ShutdownMode::Paused).await?;
        }
        self.record_followers(injection).await
    }

    /// Marks the events that only the leader has as affected, and resumes the followers without it.
    async fn resume_followers(&self, injection: Injection<'_>) -> Result<(), EnvError> {
        if self.alone_for.is_some() {
            for event in injection.unit.published_in_phase() {
                injection.record_trigger(Some(event));
            }
        }
        self.record_followers(injection).await?;
        for follower in self.followers(injection.unit) {
            follower.bring_back(ShutdownMode::Paused).await?;
        }
        Ok(())
    }

    async fn record_followers(&self, injection: Injection<'_>) -> Result<(), EnvError> {
        let mut followers = Vec::new();
        for follower in self.followers(injection.unit) {
            followers.push(follower.state().await?);
        }
        injection.record(FaultStage::FollowersFrozen { followers });
        Ok(())
    }
}

fn leadership(injection: Injection<'_>) -> Result<Leadership, EnvError> {
    injection.unit.leadership().ok_or_else(|| injection.error("this is not a Kafka cluster"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::checks::spec::duration::DurationSpec;
    use crate::checks::spec::frame::{FrameSelector, FrameTrigger};
    use crate::names::ServerKind;
    use crate::run::faults::fake::FakeUnit;

    fn restart(how: Takedown, alone_for: Option<DurationSpec>) -> RestartSpec {
        RestartSpec {
            id: String::from("outage"),
            target: RestartTarget::Broker,
            count: None,
            how,
            in_phase: String::from("flow"),
            at: None,
            down_for: DurationSpec::Ms(1),
            alone_for,
            last_in_sync: false,
        }
    }

    #[tokio::test]
    async fn the_leader_goes_down_before_its_followers_are_resumed() {
        let unit = FakeUnit::new(&[], &[]);
        let restart = restart(Takedown::Killed, Some(DurationSpec::Ms(1)));
        restart.before_phase("publish", &unit).await.expect("nothing");
        assert!(unit.calls().is_empty());
        restart.before_phase("flow", &unit).await.expect("frozen");
        assert_eq!(unit.calls(), ["down Paused", "state"]);
        restart.during_phase("flow", &unit).await.expect("a receipt");
        let calls = ["state", "down Killed", "ask", "state", "back Paused", "back Killed", "probe"];
        assert_eq!(unit.calls()[2..], calls);
    }

    #[tokio::test]
    async fn a_disk_is_synced_at_the_start_and_cut_after_the_kill() {
        let unit = FakeUnit::new(&[], &[]);
        let restart =
            RestartSpec { target: RestartTarget::Database, ..restart(Takedown::PowerLoss, None) };
        restart.on_start(&unit).await.expect("synced");
        restart.during_phase("flow", &unit).await.expect("a receipt");
        let calls = ["sync", "state", "down Killed", "state", "cut", "ask", "back Killed", "probe"];
        assert_eq!(unit.calls(), calls);
    }

    #[tokio::test]
    async fn a_paused_server_is_unpaused_and_probed_for_readiness() {
        let unit = FakeUnit::new(&[], &[]);
        let restart = restart(Takedown::Paused, None);
        restart.during_phase("publish", &unit).await.expect("nothing");
        assert!(unit.calls().is_empty());
        restart.during_phase("flow", &unit).await.expect("a receipt");
        assert_eq!(unit.calls(), ["state", "down Paused", "ask", "back Paused", "probe"]);
    }

    #[tokio::test]
    async fn a_frame_waits_until_its_server_is_down() {
        let unit = FakeUnit::new(&[], &[]);
        let at = FrameTrigger {
            worker: String::from("producer"),
            frame: BTreeMap::from([(ServerKind::Pulsar, String::from("SendReceipt"))]),
            which: FrameSelector::Event(1),
        };
        let restart = RestartSpec { at: Some(at), ..restart(Takedown::Killed, None) };
        let hold = downtime::hold_frame(Injection::new(&restart.id, &unit));
        let (restarted, ()) = tokio::join!(restart.during_phase("flow", &unit), hold);
        restarted.expect("a receipt");
        let expected = ["state", "down Killed", "ask", "release", "back Killed", "probe"];
        assert_eq!(unit.calls(), expected);
    }
}
