//! Frame: one message of a protocol is struck on the wire between one worker and a server.
//! Frames of that worker's links come in; which of them is struck, and how, goes out.
//! It must never strike a frame of another worker, nor one that only looks like the one it wants.

use std::time::Instant;

use async_trait::async_trait;

use super::ground::Ground;
use super::kill::SIGKILL;
use super::{Fault, LOOK_EVERY, record, record_look, terminate};
use crate::env::EnvError;
use crate::evidence::event::{At, FaultStage, ProbeWhen, Process};
pub use crate::spec::frame::{AfterFrame, FrameAction, FrameSpec, FrameTrigger, Since, Which};
use crate::wait::{self, Seen};

#[async_trait]
impl Fault for FrameSpec {
    async fn frame_held(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        if self.action == FrameAction::Terminate {
            return terminate::signal(&self.id, process, ground);
        }
        if let Some(time) = self.held_for {
            wait::late(Instant::now() + super::length(&self.id, time, ground)?).await;
        }
        // Whose ACK is under way, if it is one, has not come back.
        let events = if ground.speaks(process) { &[] } else { events };
        self.kill(process, events, ground).await
    }

    async fn frame_struck(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let Some(then) = self.then else { return Ok(()) };
        if self.action == FrameAction::Terminate {
            terminate::reap(&self.id, process, ground).await?;
        } else if !self.action.holds() {
            self.kill(process, events, ground).await?;
        }
        match then {
            AfterFrame::Restart => ground.start_again(process).await,
            AfterFrame::StayDead => Ok(()),
        }
    }
}

impl FrameSpec {
    /// Ends the worker, with a look before and after at the event that it has in hand, and at
    /// others whose ACK was in the frame: some clients gather them.
    async fn kill(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        if !self.action.parts() {
            self.hear_out(process, events, ground).await;
        }
        let mut seen = ground.acknowledged_by(process);
        seen.retain(|at| events.contains(&at.event));
        // Its ACK is on its way, or came back: it has nothing else in hand until it dies.
        let held = ground.last_at(process);
        let held = held.filter(|held| seen.iter().all(|at| at.event != held.event));
        seen.extend(held);
        for held in &seen {
            record_look(ground, &self.id, ProbeWhen::Before, held).await?;
        }
        let exit = ground.kill(process).await?;
        let killed = FaultStage::Killed { process: process.clone(), signal: SIGKILL, exit };
        record(ground, &self.id, killed);
        for held in &seen {
            record_look(ground, &self.id, ProbeWhen::After, held).await?;
        }
        Ok(())
    }

    /// A frame may come by before the runner has read what its worker said of the events in it: who
    /// handles events is killed only when that is heard, or nobody would know where to look.
    async fn hear_out(&self, process: &Process, events: &[String], ground: &dyn Ground) {
        let handles = |at: At| ground.has_received(process, &at.event);
        if !ground.last_at(process).is_some_and(handles) {
            return;
        }
        let what = format!("the worker to report its events for fault {}", self.id);
        // Where it never comes, the looks say what is known.
        let _ = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
            match events.iter().find(|event| !ground.has_received(process, event)) {
                Some(event) => Seen::NotYet(format!("{event} has not been reported")),
                None => Seen::Done(()),
            }
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::faults::scripted::{Scripted, held};
    use crate::names::{Point, ServerKind};

    fn spec(action: FrameAction, then: Option<AfterFrame>) -> FrameSpec {
        FrameSpec {
            id: String::from("ack"),
            worker: String::from("consumer"),
            frame: BTreeMap::from([(ServerKind::Pulsar, String::from("Ack"))]),
            which: Which::Event(1),
            action,
            held_for: None,
            then,
        }
    }

    #[tokio::test]
    async fn a_held_frame_outlives_its_worker() {
        let ground = Scripted::of(&[("e-1", &[(1, false), (1, false)])], &["e-1"]);
        let spec = spec(FrameAction::Hold, Some(AfterFrame::Restart));
        let process = held(Point::AckReturned, "e-1").process;
        let look = "look e-1: 1, false";
        spec.frame_held(&process, &[], &ground).await.expect("a receipt");
        assert_eq!(ground.calls(), [look, "kill", look]);
        spec.frame_struck(&process, &[], &ground).await.expect("a receipt");
        assert_eq!(ground.calls(), [look, "kill", look, "start again"]);
    }

    #[tokio::test]
    async fn a_worker_is_looked_at_before_and_after_it_dies_over_its_ack() {
        let ground = Scripted::of(&[("e-1", &[(1, false)])], &["e-1"]);
        let spec = |then| spec(FrameAction::Drop, then);
        let process = held(Point::AckReturned, "e-1").process;
        spec(None).frame_struck(&process, &[], &ground).await.expect("nothing");
        assert!(ground.calls().is_empty());
        let restart = spec(Some(AfterFrame::Restart));
        restart.frame_struck(&process, &[], &ground).await.expect("a receipt");
        let look = "look e-1: 1, false";
        assert_eq!(ground.calls(), [look, "kill", look, "start again"]);
        let dead = spec(Some(AfterFrame::StayDead));
        dead.frame_struck(&process, &[], &ground).await.expect("a receipt");
        assert_eq!(ground.calls()[4..], [look, "kill", look]);
    }

    #[tokio::test]
    async fn every_event_of_a_gathered_ack_is_looked_at() {
        let open = [(1, false)];
        let events = [("e-1", &open[..]), ("e-2", &open), ("e-3", &open)];
        let ground = Scripted::of(&events, &["e-1", "e-2", "e-3"]);
        let process = held(Point::AckReturned, "e-3").process;
        let gathered = ["e-2", "e-3"].map(String::from);
        let dead = spec(FrameAction::Drop, Some(AfterFrame::StayDead));
        dead.frame_struck(&process, &gathered, &ground).await.expect("a receipt");
        let looks = ["look e-2: 1, false", "look e-3: 1, false"];
        assert_eq!(ground.calls(), [&looks[..], &["kill"], &looks].concat());
    }

    #[tokio::test]
    async fn a_worker_is_heard_out_before_it_dies() {
        let open = [(1, false)];
        let ground = Scripted::of(&[("e-1", &open), ("e-2", &open)], &["e-1", "e-2"]).late("e-1");
        let process = held(Point::AckReturned, "e-2").process;
        let dead = spec(FrameAction::Drop, Some(AfterFrame::StayDead));
        dead.frame_struck(&process, &[String::from("e-1")], &ground).await.expect("a receipt");
        let looks = ["look e-1: 1, false", "look e-2: 1, false"];
        assert_eq!(ground.calls(), [&["nothing of e-1"], &looks[..], &["kill"], &looks].concat());
    }
}
