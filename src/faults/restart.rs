//! Restart: a server goes down in a phase or over a frame, and comes back on its own data.
//! A running phase comes in; what engine and observer saw of the server meanwhile goes out.
//! It must never call a server healed because its container runs: its readiness probe decides.

use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::frame::FrameTrigger;
use super::ground::{Ground, ServerControl};
use super::{Fault, LOOK_EVERY, length, middle, record};
use crate::env::EnvError;
use crate::evidence::event::{ContainerState, FaultStage, Process};
pub use crate::spec::restart::{HowDown, RestartSpec};
use crate::wait::{self, Seen};

/// Time in which a server has to answer its readiness probe again, whatever is left of the unit's
/// own: who comes after it finds no other server.
pub(crate) const READY: Duration = Duration::from_secs(120);

/// Time in which a broker answers its followers, also with nothing (`replica.fetch.wait.max.ms` is
/// 500 ms). After that they have asked for nothing that could still reach them.
const ANSWERED: Duration = Duration::from_millis(750);

#[async_trait]
impl Fault for RestartSpec {
    async fn phase_begins(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.in_phase != phase || self.alone_for.is_none() {
            return Ok(());
        }
        for follower in ground.followers() {
            follower.take_down(HowDown::Paused).await?;
        }
        wait::late(Instant::now() + ANSWERED).await;
        self.record_followers(ground).await
    }

    async fn phase_runs(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.in_phase != phase || !self.is_due(ground).await? {
            return Ok(());
        }
        let lasts = length(&self.id, self.down_for, ground)?;
        record(ground, &self.id, FaultStage::Triggered { process: None, point: None, event: None });
        ground.sample_sockets(&self.id);
        let machine = ground.machine(self.target);
        let before = machine.state().await?;
        let then = machine.take_down(self.how).await?;
        let down =
            went_down(&self.id, self.at.as_ref(), FaultStage::ServerDown { before, then }, ground);
        if self.alone_for.is_some() {
            self.thaw_followers(ground).await?;
        }
        let answer = unanswered(machine, down + lasts).await;
        let now = machine.bring_back(self.how).await?;
        came_back(&self.id, now, down, answer, ground);
        let started = Instant::now();
        let (proof, verified) = match machine.ready(READY).await {
            Ok(()) => (
                format!("the readiness probe succeeded {} ms later", started.elapsed().as_millis()),
                true,
            ),
            Err(error) => (error.to_string(), false),
        };
        record(ground, &self.id, FaultStage::Healed { proof, verified });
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

/// Holds the frame over which a server goes down until it is down.
pub(super) async fn until_down(fault: &str, ground: &dyn Ground) {
    let what = format!("fault {fault} to take the server down");
    // Where it never is, the history has no receipt of that.
    let _ = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.is_frame_held(fault) {
            true => Seen::NotYet(String::from("the server is still up")),
            false => Seen::Done(()),
        }
    })
    .await;
}

/// Waits until the frame over which a server goes down is held on its link.
pub(super) async fn meets_frame(fault: &str, ground: &dyn Ground) -> bool {
    let what = format!("the frame that triggers fault {fault}");
    let held = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.is_frame_held(fault) {
            true => Seen::Done(()),
            false => Seen::NotYet(String::from("no matching frame")),
        }
    });
    held.await.is_ok()
}

/// Records that a server is down, and lets go of the frame over which that was to happen; gives
/// the moment.
pub(super) fn went_down(
    fault: &str,
    over: Option<&FrameTrigger>,
    stage: FaultStage,
    ground: &dyn Ground,
) -> Instant {
    let down = Instant::now();
    record(ground, fault, stage);
    if over.is_some() {
        ground.release_frame(fault);
    }
    down
}

/// Records that its container runs again, and what the observer was told when it asked meanwhile.
pub(super) fn came_back(
    fault: &str,
    now: ContainerState,
    down: Instant,
    answer: Result<String, String>,
    ground: &dyn Ground,
) {
    let (down_ms, answered) = (wait::millis(down.elapsed()), answer.is_ok());
    let told = answer.unwrap_or_else(|why| why);
    record(ground, fault, FaultStage::ServerBack { now, down_ms, told, answered });
}

/// Leaves a server down until then, and gives what the observer is told when it asks meanwhile.
pub(super) async fn unanswered(
    machine: &dyn ServerControl,
    end: Instant,
) -> Result<String, String> {
    let answer = tokio::select! {
        biased;
        answer = machine.ask() => answer,
        () = wait::late(end) => Err(String::from("no response")),
    };
    wait::late(end).await;
    answer
}

impl RestartSpec {
    /// Waits until the server is to go down; `false` says that it did not come to that.
    async fn is_due(&self, ground: &dyn Ground) -> Result<bool, EnvError> {
        if self.at.is_some() {
            return Ok(meets_frame(&self.id, ground).await);
        }
        let Some(alone_for) = self.alone_for else { return Ok(middle(&self.id, ground).await) };
        let end = Instant::now() + length(&self.id, alone_for, ground)?;
        let what = format!("the broker to acknowledge every publish before fault {}", self.id);
        // Where the broker needs the others to confirm anything, the time decides.
        let _ = wait::until(&what, end, LOOK_EVERY, || async {
            match ground.events_passed() {
                passed if passed >= ground.events() => Seen::Done(()),
                passed => Seen::NotYet(format!("{passed} events")),
            }
        })
        .await;
        Ok(true)
    }

    /// Strikes what the broker alone had confirmed, and lets the others go on without it.
    async fn thaw_followers(&self, ground: &dyn Ground) -> Result<(), EnvError> {
        for event in ground.confirmed_in_phase() {
            let event = Some(event);
            record(ground, &self.id, FaultStage::Triggered { process: None, point: None, event });
        }
        self.record_followers(ground).await?;
        for follower in ground.followers() {
            follower.bring_back(HowDown::Paused).await?;
        }
        Ok(())
    }

    async fn record_followers(&self, ground: &dyn Ground) -> Result<(), EnvError> {
        let mut followers = Vec::new();
        for follower in ground.followers() {
            followers.push(follower.state().await?);
        }
        record(ground, &self.id, FaultStage::FollowersFrozen { followers });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::faults::frame::Which;
    use crate::faults::scripted::{Scripted, held};
    use crate::names::{Point, ServerKind};
    use crate::spec::cut::Server;
    use crate::spec::time::Time;

    fn restart(how: HowDown, alone_for: Option<Time>) -> RestartSpec {
        let (id, in_phase) = (String::from("outage"), String::from("flow"));
        let (target, down_for) = (Server::Broker, Time::Ms(1));
        RestartSpec { id, target, how, in_phase, at: None, down_for, alone_for }
    }

    #[tokio::test]
    async fn a_leader_goes_down_before_the_others_go_on() {
        let ground = Scripted::of(&[], &[]);
        let restart = restart(HowDown::Killed, Some(Time::Ms(1)));
        restart.phase_begins("publish", &ground).await.expect("nothing");
        assert!(ground.calls().is_empty());
        restart.phase_begins("flow", &ground).await.expect("frozen");
        assert_eq!(ground.calls(), ["down Paused", "state"]);
        restart.phase_runs("flow", &ground).await.expect("a receipt");
        let then = ["state", "down Killed", "state", "back Paused", "ask", "back Killed", "probe"];
        assert_eq!(ground.calls()[2..], then);
    }

    #[tokio::test]
    async fn a_server_comes_back_as_it_went_and_is_probed() {
        let ground = Scripted::of(&[], &[]);
        let restart = restart(HowDown::Paused, None);
        restart.phase_runs("publish", &ground).await.expect("nothing");
        assert!(ground.calls().is_empty());
        restart.phase_runs("flow", &ground).await.expect("a receipt");
        assert_eq!(ground.calls(), ["state", "down Paused", "ask", "back Paused", "probe"]);
    }

    #[tokio::test]
    async fn a_frame_waits_until_its_server_is_down() {
        let ground = Scripted::of(&[], &[]);
        let at = FrameTrigger {
            worker: String::from("producer"),
            frame: BTreeMap::from([(ServerKind::Pulsar, String::from("SendReceipt"))]),
            which: Which::Event(1),
        };
        let restart = RestartSpec { at: Some(at), ..restart(HowDown::Killed, None) };
        let process = held(Point::Received, "e-1").process;
        let waits = restart.frame_held(&process, &[], &ground);
        let (down, gone) = tokio::join!(restart.phase_runs("flow", &ground), waits);
        down.and(gone).expect("a receipt");
        let then = ["state", "down Killed", "release", "ask", "back Killed", "probe"];
        assert_eq!(ground.calls(), then);
    }
}
