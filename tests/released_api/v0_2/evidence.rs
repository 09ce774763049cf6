//! The types and signatures that 0.2.0 added to `evidence` and `saved`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{
    AuditRow, CallResult, CommittedWrite, Event, FailpointHit, FaultStage, LogEntry, PlannedEvent,
    Process, ReadKind, TopicCounts, TracedStep,
};
use ackproof::evidence::recorder::RecordedTrigger;
use ackproof::evidence::{History, Recorder};
use ackproof::names::{EventSet, Failpoint, Operation, Position, TopicRole};
use ackproof::plan::Plan;
use ackproof::saved::{Evidence, EvidenceError};
use ackproof::verdict::RunRecord;
use ackproof::{evidence, saved};
use regex::Regex;
use serde_json::Value;

open_enums! {
    Event {
        StopIgnored { process: Process, waited_s: u64 }, Joined { process: Process },
        OrderedSubscription { process: Process, is_exclusive: bool },
        SelfManaged { destination: String }, HttpCall(_), StillPolling { quiet_s: u64 },
        SetUp { writes: u64 }, Redriven { events: Vec<String> }, Traced(TracedStep),
        Committed(CommittedWrite), Intercepted { fault: String }, Script(_),
        BatchSent { process: Process, events: Vec<String>, compressed: bool, chunk: bool },
        Fetched { process: Process, destination: String, events: Vec<String> }
    }
    FaultStage {
        OutageEnded { lasted_ms: u64 }, Republished { event: String, position: Option<Position> }
    }
}

constants! {
    evidence::event::MIN_GAP_US: u64;
    saved::PLAN_FILE: &str;
    saved::RUN_FILE: &str;
}

functions! {
    History::event_ids(&History, EventSet) -> BTreeSet<String>;
    History::affected_events(&History) -> BTreeMap<String, Vec<String>>;
    History::delivery_counts(&History) -> BTreeMap<String, u64>;
    History::effect_counts(&History, &str) -> BTreeMap<String, u64>;
    History::log_entries(&History, TopicRole, ReadKind) -> Option<Vec<&LogEntry>>;
    History::topic_counts(&History, TopicRole, ReadKind) -> Option<&TopicCounts>;
    History::published_positions(&History) -> BTreeMap<String, Vec<Position>>;
    Recorder::triggers(&Recorder) -> Vec<RecordedTrigger>;
    Cursor::has_no_state(&Cursor) -> bool;
    Process::belongs_to(&Process, &str) -> bool;
    evidence::hashing::root_hash(&[(String, String)]) -> String;
    evidence::hashing::sha256_of(&[u8]) -> String;
    evidence::hashing::sha256_of_file(&Path) -> io::Result<String>;
    evidence::seal::root_hash(&[(String, String)]) -> String;
    evidence::seal::sha256_of_file(&Path) -> io::Result<String>;
    evidence::secrets::parse_patterns(&str) -> Result<Vec<Regex>, Vec<String>>;
    evidence::secrets::redact(&str) -> Cow<str>;
    evidence::secrets::redact_document(&Value) -> Option<Value>;
    evidence::secrets::set_user_patterns(Vec<Regex>);
    saved::read_evidence(&Path) -> Result<Evidence, EvidenceError>;
    saved::read_plan(&Path) -> Result<Plan, EvidenceError>;
    saved::read_run_record(&Path) -> Result<RunRecord, EvidenceError>;
    saved::read_versioned(&Path, u32) -> Result<u8, EvidenceError>;
}

iterators! {
    History::planned_events(&History) -> &PlannedEvent;
    History::failpoint_hits(&History, Failpoint) -> &FailpointHit;
    History::call_results(&History, Operation) -> &CallResult;
    History::bye_messages(&History, &Process) -> (&str, Option<&str>);
    History::audit_rows(&History, ReadKind) -> &AuditRow;
}
