//! The released types and signatures of `reports`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::io::{Stdout, Write};
use std::path::Path;

use ackproof::checks::FindingResult;
use ackproof::names::{BrokerKind, Cause, Grade, Level, Outcome};
use ackproof::reports;
use ackproof::reports::conformance::{
    Conformance, Evidence, Implementation, LevelCounts, LevelResult, Shown as ConformanceShown,
    Tested,
};
use ackproof::reports::console::Style;
use ackproof::reports::diff::{
    Aspect, Basis, Budget, Budgets, Cell, Change, Diff, Difference, Number, Pin, Report, Run, Side,
    Terms, Transition, Verdict,
};
use ackproof::reports::divergence::{Divergence, Row, Scenario};
use ackproof::reports::html::Logs;
use ackproof::reports::json::{
    BrokerPart, CellPart, ClientPart, ControlPart, DatabasePart, Document, FindingPart,
    LeftOutPart, RunPart, WaitPart, WorkerPart,
};
use ackproof::reports::logs::LogTail;
use ackproof::reports::progress::{Progress, ProgressEvent, UnitEnding};
use ackproof::suite::change::Defect;
use ackproof::suite::manifest::Lack;
use ackproof::verdict::crash_map::CrashMap;
use ackproof::verdict::shown::Shown;
use ackproof::verdict::{
    Ages, Counts, ExpectationReport, FaultReport, HistoryRef, Host, KnownReport, Marks, RateReport,
    RunReport, ServerRun, Summary, WorkerRun,
};

structs! {
    Conformance {
        version: u32, implementation: Implementation, run: Tested,
        versions: BTreeMap<String, BTreeSet<String>>, contract: u32, clauses: BTreeSet<String>,
        levels: BTreeMap<Level, ConformanceShown>, hazards: BTreeMap<String, String>,
        known: Vec<KnownReport>, rates: BTreeMap<String, RateReport>, evidence: Evidence
    };
    Evidence { root_hash: String, histories: BTreeMap<String, String> };
    Implementation {
        organization: String, project: String, url: String, version: String, contact: String
    };
    LevelCounts { passed: usize, failed: usize, skipped: usize, unsupported: usize };
    ConformanceShown {
        result: LevelResult, counts: LevelCounts, passed: BTreeSet<String>,
        failed: BTreeMap<String, String>, skipped: BTreeMap<String, String>,
        unsupported: BTreeMap<String, String>
    };
    Tested {
        ackproof: String, started: String, profile: String, partial: Vec<String>, seed: u64,
        suite_hash: String, plan_sha256: String, reproduce: String
    };
    Change {
        transition: Transition, verdict: Verdict, property: String, old: Option<Side>,
        new: Option<Side>, violated: Vec<FindingPart>, numbers: Vec<Number>
    };
    Diff {
        version: u32, verdict: Verdict, old: Run, new: Run, differs_in: Vec<Difference>,
        summary: BTreeMap<Transition, usize>, cells: Vec<Change>
    };
    Difference { what: Aspect, old: String, new: String, is_accepted: bool };
    Number { name: String, old: Option<u64>, new: Option<u64>, beyond: Option<String> };
    Pin { name: String, version: String };
    Report { run: Run, cells: Vec<Cell> };
    Run {
        id: String, started: String, ackproof: String, profile: String, seed: u64,
        suite_hash: String, root_hash: String
    };
    Side {
        cell: String, server: Pin, client: Pin, database: Pin, outcome: Outcome,
        cause: Option<Cause>, reason: String, reproduce: String
    };
    Terms { budgets: Budgets, accepted: BTreeSet<Aspect> };
    Divergence { version: u32, scenarios: Vec<Scenario> };
    Row {
        cell: String, client: String, server: String, run: String, outcome: Outcome, shown: Shown
    };
    Scenario { scenario: String, broker: String, differs_in: Vec<&'static str>, rows: Vec<Row> };
    BrokerPart { name: BrokerKind, pin: String, attested: Option<String>, digest: Option<String> };
    CellPart {
        id: String, scenario: String, title: String, about: String, property: String,
        values: BTreeMap<String, String>, clauses: Vec<String>, level: Level, broker: BrokerPart,
        database: DatabasePart, client: ClientPart, worker: WorkerPart, outcome: Outcome,
        cause: Option<Cause>, reason: String, hazard_shown: Option<String>,
        unsupported: Option<Lack>, marks: Marks, duration_ms: u64, counts: Counts, ages: Ages,
        faults: Vec<FaultReport>, findings: Vec<FindingPart>, controls: Vec<ControlPart>,
        known: Vec<KnownReport>, expectations: Vec<ExpectationReport>, rate: Option<RateReport>,
        waits: Vec<WaitPart>, histories: Vec<HistoryRef>, reproduce: String
    };
    ClientPart { family: String, pin: String, attested: Option<String> };
    ControlPart {
        name: String, kind: Defect, caught: bool, caught_by: String, reason: String,
        finding: Option<FindingPart>, history: String
    };
    DatabasePart { pin: String, attested: Option<String>, digest: Option<String> };
    Document {
        version: u32, run: RunPart, cells: Vec<CellPart>, summary: Summary,
        crash_map: Option<CrashMap>
    };
    FindingPart {
        check: String, outcome: FindingResult, examined: u64, expected: String, observed: String,
        events: BTreeSet<String>, grade: Grade
    };
    LeftOutPart { word: String, cells: Vec<String> };
    RunPart {
        id: String, started: String, ackproof: String, command: Vec<String>, profile: String,
        seed: u64, host: Host, duration_ms: u64, cancelled: bool, stopped_after: Option<String>,
        strict: bool, left_out: Vec<LeftOutPart>, suite_hash: String, root_hash: String,
        servers: Vec<ServerRun>, workers: Vec<WorkerRun>
    };
    WaitPart { what: String, ms: u64 };
    WorkerPart { name: String, pattern: String, dead_letter_mode: Option<String> };
    LogTail { path: String, text: String };
}

public_fields! {
    Budget { number: String };
    Cell {
        id: String, scenario: String, property: String, broker: _, client: _, database: _,
        outcome: Outcome, cause: Option<Cause>, reason: String, findings: Vec<FindingPart>,
        reproduce: String
    };
}

enums! {
    LevelResult { Success, Partial, Failure }
    Style { Plain, Coloured }
    Aspect { Suites, Profile, Seed, Missing }
    Transition {
        Regressed, NewlyInconclusive, Vanished, NewlyUnsupported, Appeared, Fixed, StableFail,
        Undecided, StablePass
    }
    Verdict { Regression, NotComparable, NoRegression }
    UnitEnding { Recorded, Trouble(String), Cancelled }
}

open_enums! {
    ProgressEvent {
        PlanReady { cells: usize, units: usize }, WorkerBuilding { worker: String },
        WorkerBuilt { worker: String, took_ms: u64 }, ServerStarting { server: String },
        ServerReady { server: String, took_ms: u64 },
        ServerFailed { server: String, detail: String },
        UnitStarted { unit: String, ordinal: usize, of: usize },
        UnitPhase { unit: String, phase: String }, FaultStruck { unit: String, fault: String },
        UnitEnded { unit: String, ending: UnitEnding, took_ms: u64 }, CleaningUp,
        Note { text: String }, UnitStatus { unit: String, status: _ }
    }
}

aliases! {
    Basis = [(Aspect, String); 3];
    Logs = BTreeMap<String, Vec<LogTail>>;
}

constants! {
    reports::JSON: &str;
    reports::JUNIT: &str;
    reports::PAGE: &str;
    reports::SUMMARY: &str;
    reports::conformance::CONFORMANCE: &str;
    reports::conformance::CONFORMANCE_VERSION: u32;
    reports::diff::DIFF_VERSION: u32;
    reports::divergence::DIVERGENCE_VERSION: u32;
}

functions! {
    Conformance::of(&RunReport, &str, Implementation) -> Conformance;
    Implementation::check(&Implementation) -> Result<(), String>;
    Style::of(&Stdout) -> Style;
    Budgets::with(&[Budget]) -> Budgets;
    Cell::number(&Cell, &str) -> Option<u64>;
    Cell::variant(&Cell) -> &str;
    Diff::text(&Diff, Style) -> String;
    Diff::markdown(&Diff) -> String;
    Diff::junit(&Diff) -> io::Result<String>;
    Diff::of(&Report, &Report, &Terms) -> Diff;
    Difference::sentence(&Difference) -> String;
    Run::differs_from(&Run, Basis, &BTreeSet<Aspect>) -> Vec<Difference>;
    Divergence::of(Vec<(String, String, Row)>) -> Divergence;
    Divergence::markdown(&Divergence) -> String;
    Divergence::text(&Divergence) -> String;
    Progress::on_stderr() -> Progress;
    Progress::quiet() -> Progress;
    Progress::lines_to(Box<dyn Write + Send>) -> Progress;
    Progress::tell(&Progress, &ProgressEvent);
    Progress::finish(&Progress);
    ProgressEvent::line(&ProgressEvent) -> String;
    reports::conformance::side_by_side(&[Conformance]) -> String;
    reports::console::render(&RunReport, &Path, Style) -> String;
    reports::html::render(&RunReport, &Logs) -> String;
    reports::json::document(&RunReport) -> Document;
    reports::json::render(&RunReport) -> io::Result<String>;
    reports::json::text(&String) -> io::Result<String>;
    reports::junit::render(&RunReport) -> io::Result<String>;
    reports::logs::tails(&Path, &RunReport) -> BTreeMap<String, Vec<LogTail>>;
    reports::markdown::render(&RunReport) -> String;
    reports::write_all(&Path, &RunReport) -> io::Result<()>;
    reports::write_atomically(&Path, &str, &str) -> io::Result<()>;
}

iterators! {
    Cell::numbers(&Cell) -> (&String, Option<u64>);
    reports::files() -> &'static str;
}
