//! Cut: a unit's connections to a server end, fall silent or are slow for a time, then are whole.
//! A held worker or a phase comes in; how many connections were met, and their return, go out.
//! It must never touch another unit's connections, nor call a link healed that stays silent.

use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::ground::Ground;
use super::{Fault, length, middle, record, record_trigger};
use crate::env::{EnvError, Traffic};
use crate::evidence::event::{At, FaultStage, Process};
use crate::names::wire_name;
pub use crate::spec::cut::{Begin, CutSpec, HowCut, Pace, Server};
use crate::wait::{self, Seen};

const LOOK_EVERY: Duration = Duration::from_millis(10);

#[async_trait]
impl Fault for CutSpec {
    async fn strike(&self, held: &At, ground: &dyn Ground) -> Result<(), EnvError> {
        if let Begin::At(when) = &self.begins {
            record_trigger(ground, &self.id, when, held).await?;
        }
        let process = Some(&held.process);
        let earlier = ground.traffic(self.link);
        ground.cut(self.link, process, self.how);
        // It goes on while its connections are gone: that is the story.
        ground.proceed(held);
        self.last_and_heal(process, earlier, ground).await
    }

    async fn phase_runs(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        let is_it = matches!(&self.begins, Begin::InPhase(name) if name == phase);
        if !is_it || !middle(&self.id, ground).await {
            return Ok(());
        }
        record(ground, &self.id, FaultStage::Triggered { process: None, point: None, event: None });
        ground.sample_sockets(&self.id);
        let earlier = ground.traffic(self.link);
        ground.cut(self.link, None, self.how);
        self.last_and_heal(None, earlier, ground).await
    }
}

impl CutSpec {
    /// `earlier` is what was seen before the link was cut.
    async fn last_and_heal(
        &self,
        process: Option<&Process>,
        earlier: Traffic,
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let (began, lasts) = (Instant::now(), length(&self.id, self.lasts, ground)?);
        wait::late((began + lasts).min(ground.deadline().at())).await;
        let lasted_ms = wait::millis(began.elapsed());
        let before = ground.traffic(self.link);
        ground.mend(self.link, process);
        let connections = before.met - earlier.met;
        let stage = match self.how {
            HowCut::Slow(_) => {
                let bytes = before.slowed - earlier.slowed;
                FaultStage::Slowed { connections, bytes, lasted_ms }
            }
            _ => FaultStage::Cut { connections, lasted_ms },
        };
        record(ground, &self.id, stage);
        let what = format!("traffic from the {} to resume", wire_name(&self.link));
        let heard = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
            match ground.traffic(self.link).to_workers - before.to_workers {
                0 => Seen::NotYet(String::from("no bytes received")),
                bytes => Seen::Done(bytes),
            }
        });
        let (proof, verified) = match heard.await {
            Ok(bytes) => (format!("traffic resumed: {bytes} bytes passed through the proxy"), true),
            Err(error) => (error.to_string(), false),
        };
        record(ground, &self.id, FaultStage::Healed { proof, verified });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::scripted::{Scripted, held, when};
    use crate::names::Point;
    use crate::spec::time::Time;

    fn spec(begins: Begin) -> CutSpec {
        let (link, how, lasts) = (Server::Broker, HowCut::Refused, Time::Ms(1));
        CutSpec { id: String::from("cut"), link, how, begins, lasts }
    }

    #[tokio::test]
    async fn the_handler_goes_on_while_its_links_are_cut() {
        let ground = Scripted::of(&[("e-1", &[(0, false)])], &[]);
        let cut = spec(Begin::At(when(Point::InTransaction)));
        cut.strike(&held(Point::InTransaction, "e-1"), &ground).await.expect("a receipt");
        assert_eq!(ground.calls(), ["look e-1: 0, false", "cut", "proceed", "mend"]);
    }

    #[tokio::test]
    async fn a_cut_in_a_phase_is_in_that_phase_alone() {
        let ground = Scripted::of(&[], &[]);
        let cut = spec(Begin::InPhase(String::from("flow")));
        cut.phase_runs("publish", &ground).await.expect("nothing");
        assert!(ground.calls().is_empty());
        cut.phase_runs("flow", &ground).await.expect("a receipt");
        assert_eq!(ground.calls(), ["cut", "mend"]);
    }
}
