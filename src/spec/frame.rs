//! The `frame` fault: an action on one protocol frame.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::time::Time;
use super::{EventRef, PointTrigger};
use crate::names::{ID_PATTERN, Point, ServerKind};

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
