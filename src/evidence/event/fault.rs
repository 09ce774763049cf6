//! What a history says of a fault: its trigger, what was seen before and after, what it did.
//! The runner's own looks and acts come in; stages, each of which proves something, come out.
//! It must never say whether the fault landed: `verdict` decides that.

use serde::{Deserialize, Serialize};

use super::{ContainerState, Exit, Process};
use crate::names::{Point, Position};

/// When, in the life of a fault, the runner looked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProbeWhen {
    /// The worker is held at the point; nothing was done yet.
    Before,
    /// The fault is done (for a kill: after the wait status).
    After,
}

/// One look at ledger and broker for one event.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Probe {
    pub fault: String,
    pub when: ProbeWhen,
    pub event: String,
    pub destination: String,
    /// What the runner's own connection sees committed of this event: effect rows of the
    /// destination; for an application its orders, for a relay the rows marked as published.
    pub effects: u64,
    /// Whether the broker shows the message at `position` as acknowledged.
    pub acked: Option<bool>,
    pub position: Option<Position>,
    /// Distinct events that the redriver had recorded as republished.
    pub redriven: Option<u64>,
}

/// A step of a fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultStep {
    pub fault: String,
    pub stage: FaultStage,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum FaultStage {
    /// The trigger fired: this worker, this point, this event (no point: a phase began).
    Triggered { process: Option<Process>, point: Option<Point>, event: Option<String> },
    /// A process was ended through its pidfd and reaped.
    Killed { process: Process, signal: i32, exit: Exit },
    /// A process was told to stop, and the kernel's word on whether it did.
    Frozen { process: Process, proof: String, stopped: bool },
    /// A handler was held at its point, and for how long.
    Held { process: Process, held_us: u64, until: String, reached: bool },
    /// Handlers came together at a barrier: who was held there, and whom the database showed
    /// waiting for one of them, when all were let go.
    Gathered {
        point: Point,
        held: Vec<Process>,
        waiting: Vec<Process>,
        wanted: u32,
        held_us: u64,
        complete: bool,
    },
    /// A piece of topology is not there, as the broker answers.
    Withheld { piece: String, proof: String, absent: bool },
    /// An administrative action was answered by the broker.
    Administered { action: String, answer: String, took_effect: bool },
    /// A frame of a worker was struck: its events are those of the workload that it is about, and
    /// it has gone on so many times.
    FrameStruck {
        process: Process,
        frame: String,
        id: Option<u64>,
        bytes: u64,
        events: Vec<String>,
        passed: u32,
    },
    /// Connections were cut, and so many of them were met.
    Cut { connections: u64, lasted_ms: u64 },
    /// A link was slow: connections that had to say something, and what passed all the same.
    Slowed { connections: u64, bytes: u64, lasted_ms: u64 },
    /// The brokers that follow were frozen, as the engine showed it: before anything was published,
    /// and once more when the one that leads was down.
    FollowersFrozen { followers: Vec<ContainerState> },
    /// A server was taken down: its container before, and as the engine showed it then.
    ServerDown { before: ContainerState, then: ContainerState },
    /// It was brought back after so long. What the observer was told when it asked the server
    /// meanwhile, and whether that was an answer.
    ServerBack { now: ContainerState, down_ms: u64, told: String, answered: bool },
    /// A server said which version it is, before it went down for another one or since it is back.
    Attested { version: String, artifact: Option<String> },
    /// It has taken in what the version before had written down of its data: so many bytes.
    Restored { bytes: u64 },
    /// A version did not go on with the data that it was given: it ended, and said this.
    Refused { pin: String, now: ContainerState, said: String },
    /// What the fault had changed is back, as the broker or the kernel shows.
    Healed { proof: String, verified: bool },
    /// A process was sent a signal that it can handle. `Killed` records its exit.
    Signalled { process: Process, signal: i32 },
}
