//! The released types and signatures of `evidence` and `saved`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Instant;

use ackproof::evidence::cursor::{Cursor, Done, EntryId};
use ackproof::evidence::event::{
    At, Attested, AttestedSubject, AuditRow, CallResult, ContainerState, Event, Exit, FaultStage,
    FaultStep, FrameSeen, LogEntry, PlannedEvent, Probe, ProbeWhen, Process, ReadWhy, Record,
    SettleStep, Table, TopicCounts,
};
use ackproof::evidence::recorder::Triggered;
use ackproof::evidence::{History, HistoryError, Recorder};
use ackproof::names::{
    CallOutcome, Cause, EventSet, Grade, Operation, Point, Position, Properties, Role, RowStatus,
    ServerKind, TopicRole,
};
use ackproof::plan::Plan;
use ackproof::saved::{Evidence, EvidenceError};
use ackproof::verdict::{RunRecord, RunReport};
use ackproof::{evidence, saved};
use regex::Regex;
use serde_json::Value;

structs! {
    Done { partition: i32, below: i64, ranges: Vec<(i64, i64)> };
    At {
        process: Process, point: Point, event: String, delivery: u32, redelivery_count: Option<u32>,
        position: Option<Position>, fingerprint: Option<String>, held: bool
    };
    Attested {
        subject: AttestedSubject, pin: String, version: String, grade: Grade,
        artifact: Option<String>, plausibility: Option<String>
    };
    AuditRow {
        audit_seq: i64, operation: String, transaction: i64, backend_pid: i32, application: String,
        event: String, destination: String, values: String, why: ReadWhy
    };
    CallResult {
        process: Process, operation: Operation, event: String, outcome: CallOutcome,
        delivery: Option<u32>, position: Option<Position>, error: Option<String>
    };
    ContainerState {
        server: ServerKind, node: Option<u32>, running: bool, paused: bool, oom_killed: bool,
        started_at: String, exit_code: Option<i64>
    };
    FaultStep { fault: String, stage: FaultStage };
    FrameSeen {
        seen_us: u64, process: Process, to_server: bool, frame: String, events: Vec<String>,
        bytes: u64
    };
    LogEntry {
        topic: TopicRole, why: ReadWhy, position: Position, event: Option<String>,
        key: Option<String>, event_time_ms: Option<i64>, payload_sha256: String, payload_bytes: u64,
        properties: Properties, aborted: bool
    };
    PlannedEvent {
        event: String, key: String, payload_sha256: String, properties: Properties, poison: bool,
        marked: bool, amount: Option<i64>
    };
    Probe {
        fault: String, when: ProbeWhen, event: String, destination: String, effects: u64,
        acked: Option<bool>, position: Option<Position>, redriven: Option<u64>
    };
    Process { worker: String, incarnation: u32 };
    Record { seq: u64, at_us: u64, event: Event };
    TopicCounts {
        topic: TopicRole, why: ReadWhy, exists: bool, messages_in: Option<u64>,
        retained: Option<u64>, subscriptions: Vec<String>, messages_out: Option<u64>
    };
    Triggered { at_us: u64, event: Option<String> };
    Evidence {
        plan: Plan, run: RunRecord, histories: BTreeMap<String, Result<History, String>>,
        root_hash: String
    };
}

enums! {
    HistoryError {
        Unreadable { path: String, source: io::Error },
        Malformed { line: usize, source: serde_json::Error },
        Gap { line: usize, found: u64, expected: u64 }, Backwards { line: usize },
        ForeignVersion { found: u32 }, NotSealed
    }
    Cursor {
        Committed(Vec<(i32, i64)>),
        MarkDelete { mark_delete: EntryId, acked_ranges: Vec<(EntryId, EntryId)> },
        Shared(Vec<Done>), Absent
    }
    AttestedSubject { Server(ServerKind), Client { process: Process, library: String } }
    Exit { Code(i32), Signal(i32) }
    ProbeWhen { Before, After }
    ReadWhy { During, Final, Teardown }
    SettleStep { Heal, Expected, StopWorkers, NoBackend, FinalReads }
}

open_enums! {
    Event {
        Unit { version: u32, unit: String, run: String, seed: u64, began_ms: Option<i64> },
        Attested(Attested), Planned(PlannedEvent), PlannedAgain(PlannedEvent),
        WorkloadEnded { events: u32 }, Phase { name: String },
        Waited { what: String, waited_us: u64, met: bool, last_seen: String },
        WorkerStarted { process: Process, pid: u32, role: Role, pattern: String },
        WorkerExited { process: Process, exit: Exit, signalled_by_us: Option<i32> },
        WorkerMisbehaved { process: Process, what: String, log_tail: String },
        ClaimOptions { process: Process, effective: Properties }, ClaimReady { process: Process },
        ClaimRebalance { process: Process, change: String, partitions: Vec<String> }, ClaimAt(At),
        ClaimResult(CallResult),
        ClaimProgress { process: Process, redrive: String, done: u64, stage: String },
        ClaimBye { process: Process, reason: String, error: Option<String> },
        Subscribed { process: Process }, Delivered { process: Process, event: String },
        Progressed { effects: u64, acknowledged: u64 }, Listening { ports: Vec<u16> },
        Evicted { group: String, members: u32 }, Table(Table),
        ProgramExited { process: Process, exit: Exit, output: String }, Probe(Probe),
        Fault(FaultStep), Blocked { event: String, waiter: Process, blocker: Process },
        AuditRow(AuditRow),
        InboxRow {
            event: String, destination: String, fingerprint: String, result: Option<String>
        },
        AuditRead { after: String, rows: u64 }, AuditUnchanged { rows: u64 },
        QuarantineRow { event: String, destination: String, fingerprint: String },
        RejectionRow { event: String, destination: String, reason: String },
        TotalRow { destination: String, entity: String, amount: i64 },
        ChargeAsked { event: String, key: Option<String>, charged: bool, answered: bool },
        LookedUp { event: String, destination: String, pages: u64, log_rows: u64 },
        FramePassed { process: Process, server: ServerKind, frame: String, events: Vec<String> },
        Statements { process: Process, sent: u64 }, FrameSeen(FrameSeen),
        SnapshotRow { destination: String, entity: String, version: i64, amount: i64 },
        DriftRow { destination: String, entity: String, found: i64, corrected: i64 },
        RedriveRow { redrive: String, event: String, at_us: Option<i64> },
        Ordered { event: String, transaction: i64 },
        OutboxRow { outbox: String, event: String, status: RowStatus, transaction: i64 },
        LogEntry(LogEntry), LogRead { topic: TopicRole, why: ReadWhy, entries: u64 },
        Settings { values: Properties },
        Stands { topic: TopicRole, destination: String, why: ReadWhy, cursor: Cursor },
        Sampled {
            destination: String, cursor: Cursor, backlog: u64, published: u64, received: u64
        },
        Interrupted {}, TopicCounts(TopicCounts),
        Sockets { why: String, process: Process, through_links: u32, direct: Vec<String> },
        Backends { left: u32 }, Settle { step: SettleStep, done: bool, detail: String },
        Container(ContainerState), DiskFull { server: ServerKind, line: String },
        CapReached { deliveries: u64, cap: u64 }, Gap { gap_us: u64, ended_us: u64 },
        Health { largest_gap_us: u64, load_1m: f64, steal_ticks: u64 },
        Trouble { cause: Cause, place: String, detail: String }, Sealed { records: u64 }
    }
    FaultStage {
        Triggered { process: Option<Process>, point: Option<Point>, event: Option<String> },
        Killed { process: Process, signal: i32, exit: Exit },
        Frozen { process: Process, proof: String, stopped: bool },
        Held { process: Process, held_us: u64, until: String, reached: bool },
        Gathered {
            point: Point, held: Vec<Process>, waiting: Vec<Process>, wanted: u32, held_us: u64,
            complete: bool
        },
        Withheld { piece: String, proof: String, absent: bool },
        Administered { action: String, answer: String, took_effect: bool },
        FrameStruck {
            process: Process, frame: String, id: Option<u64>, bytes: u64, events: Vec<String>,
            passed: u32
        },
        Cut { connections: u64, lasted_ms: u64 },
        Slowed { connections: u64, bytes: u64, lasted_ms: u64 },
        FollowersFrozen { followers: Vec<ContainerState> },
        ServerDown { before: ContainerState, then: ContainerState },
        ServerBack { now: ContainerState, down_ms: u64, told: String, answered: bool },
        Attested { version: String, artifact: Option<String> }, Restored { bytes: u64 },
        Refused { pin: String, now: ContainerState, said: String },
        Healed { proof: String, verified: bool }, Signalled { process: Process, signal: i32 }
    }
}

aliases! {
    EntryId = (u64, i64);
}

constants! {
    evidence::event::GAP_US: u64;
    evidence::event::HISTORY_VERSION: u32;
    saved::PLAN: &str;
    saved::RUN: &str;
    saved::RUN_VERSION: u32;
}

functions! {
    History::read(&Path) -> Result<History, HistoryError>;
    History::parse(&str) -> Result<History, HistoryError>;
    History::records(&History) -> &[Record];
    History::ids(&History, EventSet) -> BTreeSet<String>;
    History::struck(&History) -> BTreeMap<String, Vec<String>>;
    History::deliveries(&History) -> BTreeMap<String, u64>;
    History::effects(&History, &str) -> BTreeMap<String, u64>;
    History::log(&History, TopicRole, ReadWhy) -> Option<Vec<&LogEntry>>;
    History::cursor(&History, TopicRole, &str, ReadWhy) -> Option<&Cursor>;
    History::counts(&History, TopicRole, ReadWhy) -> Option<&TopicCounts>;
    History::confirmed(&History) -> BTreeMap<String, Vec<Position>>;
    Recorder::create(&Path, Instant) -> io::Result<Recorder>;
    Recorder::now_us(&Recorder) -> u64;
    Recorder::path(&Recorder) -> &Path;
    Recorder::record(&Recorder, Event);
    Recorder::triggered(&Recorder) -> Vec<Triggered>;
    Recorder::seal(&Recorder) -> io::Result<()>;
    Cursor::is_blank(&Cursor) -> bool;
    Cursor::acknowledges(&Cursor, &Position) -> bool;
    Process::is_of(&Process, &str) -> bool;
    evidence::root_hash(&[(String, String)]) -> String;
    evidence::seal::sha256_of(&[u8]) -> String;
    evidence::secrets::hide(&str) -> Cow<str>;
    evidence::secrets::hide_also(Vec<Regex>);
    evidence::secrets::patterns(&str) -> Result<Vec<Regex>, Vec<String>>;
    evidence::secrets::without_own(&Value) -> Option<Value>;
    evidence::sha256_of_file(&Path) -> io::Result<String>;
    saved::gather(&Path) -> Result<Evidence, EvidenceError>;
    saved::judge(&Path) -> Result<RunReport, EvidenceError>;
    saved::plan(&Path) -> Result<Plan, EvidenceError>;
    saved::record(&Path) -> Result<RunRecord, EvidenceError>;
    saved::versioned(&Path, u32) -> Result<u8, EvidenceError>;
}

iterators! {
    History::events(&History) -> &Event;
    History::planned(&History) -> &PlannedEvent;
    History::claims_at(&History, Point) -> &At;
    History::results(&History, Operation) -> &CallResult;
    History::byes(&History, &Process) -> (&str, Option<&str>);
    History::audit(&History, ReadWhy) -> &AuditRow;
    History::fault_steps(&History, &str) -> (u64, &FaultStage);
    History::processes(&History) -> &Process;
}
