//! Frame: one message of a protocol is struck on the wire between one worker and a server.
//! Frames of that worker's links come in; which of them is struck, and how, goes out.
//! It must never strike a frame of another worker, nor one that only looks like the one it wants.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ground::Ground;
use super::kill::SIGKILL;
use super::{EventRef, Fault, LOOK_EVERY, PointTrigger, record, record_look};
use crate::env::EnvError;
use crate::evidence::event::{At, FaultStage, ProbeWhen, Process};
use crate::names::{ID_PATTERN, Point, ServerKind};
use crate::suite::time::Time;
use crate::wait::{self, Seen};

/// Which frame on whose links is struck, and what happens to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrameSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Name of the worker in the scenario whose links are watched.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// By server: the frame's name in its own protocol, for example `SendReceipt` on Pulsar,
    /// `OffsetCommitRequest` on Kafka, `CommitComplete` on PostgreSQL.
    pub frame: BTreeMap<ServerKind, String>,
    /// Which of the frames with that name.
    pub which: Which,
    /// What happens to it.
    pub action: FrameAction,
    /// For how long it waits for a held frame before it is killed, as for a slow server; not at all
    /// if left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_for: Option<Time>,
    /// What follows for the worker, if anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<AfterFrame>,
}

/// A frame comes by on the links of a worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrameTrigger {
    /// Name of the worker in the scenario whose links are watched.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// By server: the frame's name in its own protocol, for example `SendReceipt` on Pulsar,
    /// `OffsetCommitRequest` on Kafka, `CommitComplete` on PostgreSQL.
    pub frame: BTreeMap<ServerKind, String>,
    /// Which of the frames with that name.
    pub which: Which,
}

impl FrameTrigger {
    /// What becomes of the frame over which a server goes down, as a fault of its own.
    pub fn severed(&self, fault: &str) -> FrameSpec {
        let Self { worker, frame, which } = self.clone();
        let (id, action) = (fault.to_owned(), FrameAction::Sever);
        FrameSpec { id, worker, frame, which, action, held_for: None, then: None }
    }
}

/// Which frame is struck.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Which {
    /// The first one about this event of the workload, from 1. Batches that a client encrypts do
    /// not tell their events.
    Event(#[schemars(range(min = 1))] u32),
    /// The n-th one, from 1.
    Nth(#[schemars(range(min = 1))] u32),
    /// The n-th one since the worker was handed an event: also one that does not tell of any.
    Since(Since),
    /// The n-th one that belongs to the handling of an event. Frames of other events are not
    /// counted, even if they were fetched together.
    During(Since),
    /// Each one.
    Every,
}

/// A place in the exchange about an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Since {
    /// The event of the workload, from 1.
    #[schemars(range(min = 1))]
    pub event: u32,
    /// Which of the frames, from 1.
    #[schemars(range(min = 1))]
    pub nth: u32,
}

impl Which {
    /// The event by which it is found, if there is one.
    pub fn event(self) -> Option<u32> {
        match self {
            Self::Event(event)
            | Self::Since(Since { event, .. })
            | Self::During(Since { event, .. }) => Some(event),
            Self::Nth(_) | Self::Every => None,
        }
    }
}

/// What happens to a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FrameAction {
    /// It does not arrive.
    Drop,
    /// It arrives twice.
    Duplicate,
    /// It arrives so much later, and with it everything behind it.
    Delay(Time),
    /// The connection ends in its place.
    Sever,
    /// It arrives, and the connection ends.
    SeverAfter,
    /// It waits, and all behind it, until its worker is dead (`then: restart`), and arrives then.
    /// What is for the worker itself arrives nowhere.
    Hold,
    /// It never arrives, nor does anything behind it, and its worker waits until it is killed
    /// (`then: restart`).
    Swallow,
    /// The server never gets it, and the worker is told that all went well: a server that breaks
    /// its word. Of Pulsar's frames `Send` and `Ack`, of Kafka's `ProduceRequest` and
    /// `OffsetCommitRequest`.
    Forget,
    /// The worker dies here, as far as any server can tell: neither this frame nor a later one
    /// arrives, on no connection, nor does anything for it. `then` ends the process itself.
    DieBefore,
    /// The same behind this frame, which still arrives.
    DieAfter,
}

impl FrameAction {
    /// Whether it takes the worker from all of its servers at once.
    pub fn parts(self) -> bool {
        matches!(self, Self::DieBefore | Self::DieAfter)
    }
}

/// What follows a struck frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AfterFrame {
    /// The worker is killed and starts again. Until then it is held behind the ACK of the event,
    /// so that nothing else is lost with it.
    Restart,
    /// The worker is killed at once, and nobody takes its place.
    StayDead,
}

impl FrameAction {
    /// Whether the frame waits for the end of its worker.
    pub fn holds(self) -> bool {
        matches!(self, Self::Hold | Self::Swallow)
    }
}

impl FrameSpec {
    /// The point at which the worker waits for its end, if it is to be killed.
    pub fn hold(&self) -> Option<PointTrigger> {
        // Whoever gets no answer from the database has the event in hand, whatever it does first.
        let is_stuck = self.action == FrameAction::Swallow
            && self.frame.keys().all(|server| *server == ServerKind::Postgres);
        match (self.then, self.which) {
            // Whatever it still does, nobody hears of it.
            _ if self.action.parts() => None,
            (Some(AfterFrame::Restart), Which::Event(ordinal)) if !is_stuck => Some(PointTrigger {
                worker: self.worker.clone(),
                point: Point::AckReturned,
                event: EventRef::Ordinal(ordinal),
                times: None,
            }),
            _ => None,
        }
    }

    /// How much later it arrives; nothing for other actions.
    pub fn delay(&self, ack_timeout_ms: Option<u64>) -> Option<Duration> {
        match self.action {
            FrameAction::Delay(time) => time.ms(ack_timeout_ms).map(Duration::from_millis),
            _ => None,
        }
    }
}

#[async_trait]
impl Fault for FrameSpec {
    async fn frame_held(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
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
        if !self.action.holds() {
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
        let what = format!("the worker's word on its events, for fault {}", self.id);
        // Where it never comes, the looks say what is known.
        let _ = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
            match events.iter().find(|event| !ground.has_received(process, event)) {
                Some(event) => Seen::NotYet(format!("nothing of {event}")),
                None => Seen::Done(()),
            }
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::scripted::{Scripted, held};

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
