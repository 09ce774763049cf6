//! Records of a fault: its trigger, its injection and healing, and the state before and after it.
//! `verdict` decides from them whether the injection is confirmed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ContainerState, Exit, Process};
use crate::names::{Failpoint, Position};

/// When a probe was taken, relative to its fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProbeTiming {
    /// The worker is paused at the failpoint, and the fault has not been injected yet.
    Before,
    /// The fault is over. For a kill, the process has been reaped.
    After,
}

/// The state of one event around a fault, as the runner read it from the database and the broker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultProbe {
    /// The id of the fault.
    pub fault: String,
    pub when: ProbeTiming,
    pub event: String,
    pub destination: String,
    /// The event's committed rows: a consumer's effects, an outbox application's orders, or the
    /// outbox rows that a relay marked as published.
    pub effects: u64,
    /// Whether the broker shows the message at `position` as acknowledged. `None` if there is no
    /// position, or if the worker only publishes.
    pub acked: Option<bool>,
    pub position: Option<Position>,
    /// For a redriver, the number of distinct events that it had recorded as republished.
    pub redriven: Option<u64>,
}

/// One step of a fault's injection or healing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultStep {
    /// The id of the fault.
    pub fault: String,
    pub stage: FaultStage,
}

/// A step that follows once every node has the other version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FollowUp {
    /// Kafka: permanently raise every feature to the level of the new release.
    RaiseFeatures,
    /// Once the services have caught up, stop them with SIGTERM and start them again.
    RestartServices,
}

/// What the runner did in one step of a fault, and what it observed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum FaultStage {
    /// The fault's trigger fired. `point` is `None` unless a failpoint triggered it. All fields are
    /// `None` if the start of a phase did.
    Triggered { process: Option<Process>, point: Option<Failpoint>, event: Option<String> },
    /// A process was signalled through its pidfd, and was reaped.
    Killed { process: Process, signal: i32, exit: Exit },
    /// A process was sent SIGSTOP. `proof` is its state in the kernel, or an error.
    Frozen { process: Process, proof: String, stopped: bool },
    /// A handler was paused for `held_us`. `until` describes what ended the pause, and `reached` is
    /// false if that was not the awaited condition.
    Held { process: Process, held_us: u64, until: String, reached: bool },
    /// A barrier at a failpoint released its handlers.
    Gathered {
        point: Failpoint,
        /// The processes that were paused at the barrier.
        held: Vec<Process>,
        /// The processes that PostgreSQL showed waiting for a lock of a paused one.
        waiting: Vec<Process>,
        /// The number of handlers that the barrier waited for.
        wanted: u32,
        held_us: u64,
        /// Whether that many arrived.
        complete: bool,
    },
    /// A `piece` of the topology, such as the DLQ topic, was deliberately not created. `proof` is
    /// the broker's response, and `absent` is whether it confirms that.
    Withheld { piece: String, proof: String, absent: bool },
    /// An admin operation ran on the broker. `answer` is the response or the error.
    Administered { action: String, answer: String, took_effect: bool },
    /// The proxy injected the fault at a frame.
    #[serde(rename = "frame_struck")]
    FrameInjected {
        process: Process,
        /// The frame's kind, such as `Ack`.
        frame: String,
        /// Its correlation, request or sequence id, if it has one.
        id: Option<u64>,
        bytes: u64,
        /// The workload events that the frame concerns.
        events: Vec<String>,
        /// The number of copies that the proxy forwarded: 0 if it dropped the frame.
        passed: u32,
    },
    /// A network fault reset, refused or stalled this many connections.
    Cut { connections: u64, lasted_ms: u64 },
    /// The proxy throttled this many connections, and forwarded `bytes` at the reduced rate.
    Slowed { connections: u64, bytes: u64, lasted_ms: u64 },
    /// The containers of the paused follower brokers. Recorded before anything is published, and
    /// again when the leader is down.
    FollowersFrozen { followers: Vec<ContainerState> },
    /// A server was taken down. `before` and `then` are its container before and after that.
    ServerDown { before: ContainerState, then: ContainerState },
    /// The disk of a server that is down has lost power. `dropped_canary` is false if the
    /// kernel had already written back the oldest data that the server had not synced.
    PowerCut { node: Option<u32>, dropped_canary: bool },
    /// The server was started again.
    ServerBack {
        /// Its container after the start.
        now: ContainerState,
        down_ms: u64,
        /// The response or error for a request that the runner sent during the outage.
        #[serde(rename = "told")]
        probe_result: String,
        /// Whether that request got a response, which means that the server was not really down.
        answered: bool,
    },
    /// The version that a server reported before or after an upgrade or rollback.
    Attested { version: String, artifact: Option<String> },
    /// The new version restored a dump of this size, which was taken from the previous version.
    Restored { bytes: u64 },
    /// The version `pin` exited instead of starting on the existing data. `now` is its container,
    /// and `error` is its error message.
    Refused {
        pin: String,
        now: ContainerState,
        #[serde(rename = "said")]
        error: String,
    },
    /// This step of a `swap` begins. `Healed` ends it, or `Administered` if it fails.
    FollowUp { step: FollowUp },
    /// The fault was undone. `verified` is whether the broker, proxy or kernel confirmed that, and
    /// `proof` is the observation or the error.
    Healed { proof: String, verified: bool },
    /// A process was sent a signal that it can handle. `Killed` records its exit.
    Signalled { process: Process, signal: i32 },
    /// The proxy stopped failing the requests of an outage.
    OutageEnded { lasted_ms: u64 },
    /// The process had not given up when its error ended, after this many failed attempts.
    StillRetrying { attempts: u32 },
    /// The broker acknowledged a second publish of an event, at this position.
    Republished { event: String, position: Option<Position> },
}
