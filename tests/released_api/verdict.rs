//! The released types and signatures of `verdict`.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::checks::Finding;
use ackproof::evidence::History;
use ackproof::names::{BrokerKind, Cause, Grade, Level, Outcome, ServerKind};
use ackproof::plan::{Cell, ClientPin, CrashPoint, LeftOut, Plan};
use ackproof::suite::change::Defect;
use ackproof::suite::deviations::Occurs;
use ackproof::suite::manifest::Lack;
use ackproof::verdict;
use ackproof::verdict::course::{Balance, Course, Moment, MomentKind};
use ackproof::verdict::crash_map::{CrashMap, CrashRow, Harm, Window};
use ackproof::verdict::shown::Shown;
use ackproof::verdict::{
    Ages, CellReport, ControlReport, Counts, ExpectationReport, FaultReport, Graded, HistoryRef,
    Host, KnownReport, KnownStatus, Marks, RateReport, RunInfo, RunRecord, RunReport, ServerRun,
    Summary, UnitRun, WorkerRun,
};

structs! {
    Ages {
        retry_ms: Option<u64>, dlq_ms: Option<u64>, ack_latency_ms: Option<u64>,
        unconfirmed_ms: Option<u64>, undelivered_ms: Option<u64>, recovery_ms: Option<u64>
    };
    CellReport {
        id: String, scenario: String, title: String, about: String, property: String,
        values: BTreeMap<String, String>, clauses: Vec<String>, level: Level, broker: BrokerKind,
        server_pin: String, server_attested: Option<String>, database_pin: String,
        database_attested: Option<String>, client: ClientPin, client_attested: Option<String>,
        worker: String, pattern: String, dead_letter_mode: Option<String>, only_control: bool,
        outcome: Outcome, cause: Option<Cause>, reason: String, hazard_shown: Option<String>,
        unsupported: Option<Lack>, marks: Marks, duration_ms: u64, counts: Counts, ages: Ages,
        faults: Vec<FaultReport>, findings: Vec<Finding>, controls: Vec<ControlReport>,
        known: Vec<KnownReport>, expectations: Vec<ExpectationReport>, rate: Option<RateReport>,
        waits: Vec<(String, u64)>, histories: Vec<HistoryRef>, course: Course, reproduce: String
    };
    ControlReport {
        id: String, defect: Defect, caught: bool, caught_by: String, reason: String,
        finding: Option<Finding>, history: String
    };
    Counts {
        published: Option<Graded>, confirmed: Option<Graded>, unknown: Option<Graded>,
        deliveries: Option<Graded>, effects: Option<Graded>, duplicates: Option<Graded>,
        conflicts: Option<Graded>, dead_letters_ever: Option<Graded>,
        dead_letters_unresolved: Option<Graded>, backlog: Option<Graded>, lost: Option<Graded>,
        unresolved: Option<Graded>
    };
    ExpectationReport { check: String, of: String, versions: String };
    FaultReport {
        id: String, kind: String, trigger: String, target: String, landed: bool, receipt: String,
        healed: Option<bool>
    };
    Graded { value: u64, grade: Grade };
    HistoryRef { unit: String, path: String, sha256: String };
    Host { os: String, kernel: String, cpus: u32, memory_mb: u64, engine: String };
    KnownReport {
        check: String, of: String, versions: String, version: String, reason: String, url: String,
        expires: String, occurs: Occurs, status: KnownStatus
    };
    Marks { lost: BTreeSet<String>, doubled: BTreeSet<String>, reordered: BTreeSet<String> };
    RateReport {
        runs: u32, held: u32, broken: u32, at_least: u32, proven_per_mille: u32, shown: String
    };
    RunInfo {
        id: String, started: String, ackproof: String, command: Vec<String>, seed: u64,
        profile: String, host: Host, duration_ms: u64, cancelled: bool,
        stopped_after: Option<String>, strict: bool, left_out: Vec<LeftOut>, suite_hash: String,
        root_hash: String, servers: Vec<ServerRun>, workers: Vec<WorkerRun>
    };
    RunRecord {
        version: u32, id: String, started: String, ackproof: String, command: Vec<String>,
        host: Host, duration_ms: u64, cancelled: bool, stopped_after: Option<String>, strict: bool,
        servers: Vec<ServerRun>, workers: Vec<WorkerRun>, plan_sha256: String,
        units: BTreeMap<String, UnitRun>
    };
    RunReport {
        version: u32, run: RunInfo, cells: Vec<CellReport>, summary: Summary,
        crash_map: Option<CrashMap>
    };
    ServerRun {
        kind: ServerKind, pin: String, image: String, digest: String, source: String, boot_ms: u64
    };
    Summary {
        cells: u64, pass: u64, fail: u64, inconclusive: u64, known: u64, unsupported: u64,
        controls: u64, controls_caught: u64
    };
    UnitRun {
        history: String, sha256: String, started_ms: u64, duration_ms: u64,
        waits: Vec<(String, u64)>
    };
    WorkerRun { name: String, build_ms: u64, units_ms: u64, peak_kib: Option<u64> };
    Balance { destination: String, published: u64, parts: Vec<(String, Graded)> };
    Course {
        lanes: Vec<String>, moments: Vec<Moment>, frames: Vec<Moment>, told: Vec<String>,
        untold: u64, attempts: BTreeMap<u64, u64>, balances: Vec<Balance>
    };
    Moment {
        at_us: u64, kind: MomentKind, lane: Option<usize>, to: Option<usize>, events: Vec<String>,
        words: String
    };
    CrashMap { rows: Vec<CrashRow>, windows: Vec<Window> };
    CrashRow { cell: String, point: CrashPoint, outcome: Outcome, harms: BTreeSet<Harm> };
    Window { harm: Harm, from: CrashPoint, to: CrashPoint, least_us: u64, most_us: u64 };
    Shown {
        deliveries: String, redelivery_counts: String, first_gap_ms: String, dead_letters: String,
        letter_properties_added: String, letter_properties_lost: String, errors: Vec<String>
    };
}

enums! {
    KnownStatus { Shown, Expired, NotShown, Undecided }
    MomentKind { Phase, Claim, Seen, Frame, Fault, Heal, End }
    Harm { Lost, DuplicateEffect, Conflict, Stuck, DuplicateDelivery }
}

constants! {
    verdict::REPORT_VERSION: u32;
}

functions! {
    RunReport::exit_code(&RunReport) -> u8;
    RunReport::counts_as_broken(&RunReport, Outcome) -> bool;
    Window::opens(&Window) -> String;
    Window::closes(&Window) -> String;
    Shown::of(&History) -> Shown;
    Shown::texts(&Shown) -> [(&'static str, String); 7];
    verdict::command::quoted(&str) -> String;
    verdict::command::unchosen(&[String]) -> Vec<String>;
    verdict::fails(&Plan, &Cell, &RunRecord, &BTreeMap<String, Result<History, String>>) -> bool;
    verdict::judge(
        &Plan, &RunRecord, &BTreeMap<String, Result<History, String>>, &str
    ) -> RunReport;
}
