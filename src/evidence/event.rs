//! The closed vocabulary of a history: one `Record` a line, each with the runner's monotonic time.
//! What the runner saw, read or was told comes in; a stable JSON form that `judge` reads comes out.
//! It must never hold a judgement: whether something is good or bad is for `checks` and `verdict`.

mod fault;
mod process;
mod read;
pub(crate) mod table;

use serde::{Deserialize, Serialize};

pub use self::fault::{FaultStage, FaultStep, Probe, ProbeWhen};
pub use self::process::{Exit, Process};
pub use self::read::{AuditRow, LogEntry, ReadWhy, TopicCounts};
pub use self::table::Table;
use super::cursor::Cursor;
use crate::names::{
    CallOutcome, Cause, Operation, Point, Position, Properties, Role, RowStatus, ServerKind,
    TopicRole,
};

/// Shorter gaps of the runner have no record of their own, in microseconds.
pub const GAP_US: u64 = 50_000;

/// Version of the history format; a reader refuses any other.
pub const HISTORY_VERSION: u32 = 1;

/// One line of a history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    /// Position in this history, from 0, without gaps.
    pub seq: u64,
    /// Microseconds of the runner's monotonic clock since the run started.
    pub at_us: u64,
    pub event: Event,
}

/// Everything that a history can hold. `claim_*` come from a worker, the rest from outside of it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Event {
    /// First line: what this history is about.
    Unit {
        version: u32,
        unit: String,
        run: String,
        seed: u64,
        /// When this record was written, in milliseconds of the runner's clock since 1970.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        began_ms: Option<i64>,
    },
    /// A version as answered by the server, or by the client library that a worker loaded.
    Attested(Attested),
    /// One event of the workload, before anything was published.
    Planned(PlannedEvent),
    /// A second publication of one under its id, which can have another payload or key.
    PlannedAgain(PlannedEvent),
    /// The workload was ended early, after this many planned events.
    WorkloadEnded {
        events: u32,
    },
    /// Phases follow each other; a phase lasts until the next one.
    Phase {
        name: String,
    },
    /// A condition that the runner waited for, met or not.
    Waited {
        what: String,
        waited_us: u64,
        met: bool,
        last_seen: String,
    },

    WorkerStarted {
        process: Process,
        pid: u32,
        role: Role,
        pattern: String,
    },
    /// The kernel's wait status, and the signal that the runner had sent, if any.
    WorkerExited {
        process: Process,
        exit: Exit,
        signalled_by_us: Option<i32>,
    },
    /// A protocol worker was killed because it was still running this long after SIGTERM.
    StopIgnored {
        process: Process,
        waited_s: u64,
    },
    /// The worker broke the protocol, or died before it was ready.
    WorkerMisbehaved {
        process: Process,
        what: String,
        log_tail: String,
    },

    ClaimOptions {
        process: Process,
        effective: Properties,
    },
    ClaimReady {
        process: Process,
    },
    ClaimRebalance {
        process: Process,
        change: String,
        partitions: Vec<String>,
    },
    ClaimAt(At),
    ClaimResult(CallResult),
    ClaimProgress {
        process: Process,
        redrive: String,
        done: u64,
        stage: String,
    },
    ClaimBye {
        process: Process,
        reason: String,
        error: Option<String>,
    },

    /// A program asks for messages on its link: it has its subscription, or partitions.
    Subscribed {
        process: Process,
    },
    /// A Kafka coordinator admitted a program to its group.
    Joined {
        process: Process,
    },
    /// Without faults, the programs of this destination acknowledge nothing. They keep their
    /// offsets elsewhere, or read without a group.
    SelfManaged {
        destination: String,
    },
    /// A message with this event went over its link to a program, which says nothing itself.
    Delivered {
        process: Process,
        event: String,
    },
    /// Programs have written more effects or acknowledged more messages since the last sample.
    Progressed {
        effects: u64,
        acknowledged: u64,
    },
    /// The TCP ports on which the unit's programs listen.
    Listening {
        ports: Vec<u16>,
    },
    /// The runner removed members from a Kafka group before their sessions expired.
    Evicted {
        group: String,
        members: u32,
    },
    /// Writes were missing, and the service kept querying its database without making them.
    StillPolling {
        quiet_s: u64,
    },
    /// Part of the final state of a service.
    Table(Table),
    /// A program exited by itself, with the end of its output.
    ProgramExited {
        process: Process,
        exit: Exit,
        output: String,
    },

    /// What the runner itself read about one event while a worker was held, or after its death.
    Probe(Probe),
    /// A step in the life of one fault; only receipts, no opinion.
    Fault(FaultStep),
    /// Backends of two workers in one event at once, as the database names them.
    Blocked {
        event: String,
        waiter: Process,
        blocker: Process,
    },

    /// A row of the runner-owned audit table, in its own order.
    AuditRow(AuditRow),
    InboxRow {
        event: String,
        destination: String,
        fingerprint: String,
        /// The answer that the handling stored; none in a row that nobody finished.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        result: Option<String>,
    },
    /// End of a complete read of the audit trail when this phase had ended: the rows before it
    /// (`during`) are those of that moment.
    AuditRead {
        after: String,
        rows: u64,
    },
    /// Replaces the teardown read of the audit table, which had the rows of the final read.
    AuditUnchanged {
        rows: u64,
    },
    QuarantineRow {
        event: String,
        destination: String,
        fingerprint: String,
    },
    /// The domain said no to an event, and wrote that down.
    RejectionRow {
        event: String,
        destination: String,
        reason: String,
    },
    /// What the events of one key come to, where they are summed up.
    TotalRow {
        destination: String,
        entity: String,
        amount: i64,
    },
    /// The provider was asked to charge for an event. It charged unless it knew the key, and nobody
    /// heard its answer where it was to be silent.
    ChargeAsked {
        event: String,
        key: Option<String>,
        charged: bool,
        answered: bool,
    },
    /// Pages that the database read to say whether an event was handled, and how many rows the log
    /// of all handlings had by then.
    LookedUp {
        event: String,
        destination: String,
        pages: u64,
        log_rows: u64,
    },
    /// A frame of a worker passed its link, where its exchanges are recorded: with the events of
    /// the workload that it is about.
    FramePassed {
        process: Process,
        server: ServerKind,
        frame: String,
        events: Vec<String>,
    },
    /// Statements of a worker that passed its link to the database.
    Statements {
        process: Process,
        sent: u64,
    },
    /// Recorded at the end, with its own time.
    FrameSeen(FrameSeen),
    /// What an entity comes to in the read model of snapshots.
    SnapshotRow {
        destination: String,
        entity: String,
        version: i64,
        amount: i64,
    },
    /// What a reconciliation lists as found and corrected.
    DriftRow {
        destination: String,
        entity: String,
        found: i64,
        corrected: i64,
    },
    RedriveRow {
        redrive: String,
        event: String,
        /// When it was recorded, in microseconds of the database's clock since 1970.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at_us: Option<i64>,
    },

    /// An application has committed its own change for an event; by the runner-owned trigger.
    Ordered {
        event: String,
        transaction: i64,
    },
    /// An outbox row was committed, or its status changed; in the order of the same trail.
    OutboxRow {
        /// The application that it belongs to.
        outbox: String,
        event: String,
        status: RowStatus,
        transaction: i64,
    },

    /// One message that the broker still holds, read by the observer.
    LogEntry(LogEntry),
    /// End of a complete read of a topic's log; without it the entries before are only a part.
    LogRead {
        topic: TopicRole,
        why: ReadWhy,
        entries: u64,
    },
    /// What the broker says of the settings that the scenario has made for its topics.
    Settings {
        values: Properties,
    },
    /// Where a destination stands in a topic, as the broker answers.
    Stands {
        topic: TopicRole,
        destination: String,
        why: ReadWhy,
        cursor: Cursor,
    },
    /// A periodic read of the source topic during a chaos schedule. Counts are of distinct events.
    Sampled {
        destination: String,
        cursor: Cursor,
        backlog: u64,
        published: u64,
        received: u64,
    },
    /// A signal ended a chaos schedule early; the unit then settled as usual.
    Interrupted {},
    /// Counts that the broker keeps of a topic.
    TopicCounts(TopicCounts),

    /// Whose sockets went where, by the kernel's tables.
    Sockets {
        why: String,
        process: Process,
        through_links: u32,
        direct: Vec<String>,
    },
    /// Database backends of this unit that are still there.
    Backends {
        left: u32,
    },
    /// One of the five steps of settle, done or not.
    Settle {
        step: SettleStep,
        done: bool,
        detail: String,
    },
    /// State of a server's container as the engine gives it.
    Container(ContainerState),
    /// A server's own words, from its log, that its disk is full.
    DiskFull {
        server: ServerKind,
        line: String,
    },
    /// The delivery cap was reached; the unit was stopped there.
    CapReached {
        deliveries: u64,
        cap: u64,
    },
    /// A stretch in which the runner itself did not run as it should have, of [`GAP_US`] or more.
    Gap {
        gap_us: u64,
        ended_us: u64,
    },
    /// Sum of the health track over this unit.
    Health {
        largest_gap_us: u64,
        load_1m: f64,
        steal_ticks: u64,
    },
    /// The runner could not find something out; the evidence is not complete.
    Trouble {
        cause: Cause,
        place: String,
        detail: String,
    },
    /// Last line; without it the history is a torso.
    Sealed {
        records: u64,
    },
}

/// A version and who said it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attested {
    pub subject: AttestedSubject,
    /// What the plan asked for.
    pub pin: String,
    /// What answered.
    pub version: String,
    pub grade: crate::names::Grade,
    /// Image id, jar name and hash, artifact hash: whatever names the bytes.
    pub artifact: Option<String>,
    /// A further answer that makes the version plausible (Kafka's API versions).
    pub plausibility: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AttestedSubject {
    Server(ServerKind),
    /// The client library inside this worker process.
    Client {
        process: Process,
        library: String,
    },
}

/// One event of the workload as the plan made it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedEvent {
    pub event: String,
    pub key: String,
    pub payload_sha256: String,
    pub properties: Properties,
    pub poison: bool,
    /// Whether the workload marks it, for whatever the story tells of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked: bool,
    /// What it adds to its key; unknown where the payload is no order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<i64>,
}

/// A message of the broker's protocol that was read on its link around a fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FrameSeen {
    pub seen_us: u64,
    pub process: Process,
    pub to_server: bool,
    pub frame: String,
    /// Events of the workload that it is about.
    pub events: Vec<String>,
    pub bytes: u64,
}

/// A worker says that it is at a point.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct At {
    pub process: Process,
    pub point: Point,
    pub event: String,
    /// The worker's own ordinal of the handing-over of this event, from 1, per incarnation.
    pub delivery: u32,
    pub redelivery_count: Option<u32>,
    pub position: Option<Position>,
    pub fingerprint: Option<String>,
    /// Suspended there until the runner lets it go on.
    pub held: bool,
}

/// A worker says how a call of its client or database ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CallResult {
    pub process: Process,
    pub operation: Operation,
    pub event: String,
    pub outcome: CallOutcome,
    pub delivery: Option<u32>,
    pub position: Option<Position>,
    pub error: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SettleStep {
    Heal,
    Expected,
    StopWorkers,
    NoBackend,
    FinalReads,
}

/// What the engine says of a server's container.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ContainerState {
    pub server: ServerKind,
    /// Which broker of a cluster it is, from 1; none where it is alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<u32>,
    pub running: bool,
    /// All of its processes are frozen; it counts as running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    pub oom_killed: bool,
    pub started_at: String,
    pub exit_code: Option<i64>,
}
