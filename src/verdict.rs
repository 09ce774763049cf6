//! Judges a run's histories and gives each cell an outcome. A pass needs checks that examined
//! something, confirmed faults and caught negative controls. This file defines the report types.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::clients::RunClients;
use self::crash_map::CrashMap;
use self::notes::CellNotes;
use self::timeline::Timeline;
use crate::checks::Finding;
use crate::names::{BrokerKind, Cause, EvidenceSource, Level, Outcome, ServerKind};
use crate::plan::{ClientPin, ExcludedCells};
use crate::suite::definition::control_spec::Defect;
use crate::suite::definition::deviations::DeviationFrequency;
use crate::suite::definition::manifest::MissingCapability;

pub(crate) mod against;
pub(crate) mod cell;
pub(crate) mod chance;
mod chaos;
pub(crate) mod client_behaviour;
pub(crate) mod clients;
pub(crate) mod command;
mod control;
pub(crate) mod crash_map;
mod defects;
pub(crate) mod diagnosis;
mod facts;
pub(crate) mod fault_free;
pub(crate) mod grounds;
mod hang;
mod idle_member;
mod known_issues;
pub(crate) mod liveness;
mod metrics;
pub(crate) mod notes;
pub(crate) mod notices;
mod pass_rate;
mod pending_publishes;
mod questions;
pub(crate) mod races;
mod receipts;
pub(crate) mod refusals;
pub(crate) mod repeats;
pub(crate) mod run_report;
pub(crate) mod script;
mod self_reports;
pub(crate) mod series;
mod server_config;
pub(crate) mod server_versions;
pub(crate) mod setting_changes;
mod slowness;
pub(crate) mod state;
mod sweep_coverage;
pub(crate) mod timeline;
mod timers;
mod unfired;
mod unit;
mod validity;

pub use run_report::{RunEvidence, cell_has_failed, judge};
pub(crate) use run_report::{
    failed_cells, fails_without_faults, judge_cell, judge_trials, summarize,
};

/// Version of the report document.
pub(crate) const REPORT_VERSION: u32 = 2;

/// Revision of the report wording, the verdict rules and the official scenario set. Increase it
/// when any of them changes after a release, so that `verify` still accepts earlier runs.
pub(crate) const REVISION: u32 = 8;

/// The first revision that words the same results as this one. Set it to [`REVISION`] when you
/// reword a check or a verdict.
pub(crate) const WORDING_REVISION: u32 = 7;

/// The record of the run itself (`run.json`), which is part of the evidence.
/// The file has further keys, such as `revision`. The loader reads them, and rejects unknown ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    pub version: u32,
    pub id: String,
    /// RFC 3339, UTC.
    pub started: String,
    pub ackproof: String,
    pub command: Vec<String>,
    pub host: Host,
    pub duration_ms: u64,
    /// Set when a signal ended the run early.
    pub cancelled: bool,
    /// With `--fail-fast`, the failed cell after which no unit was started.
    pub stopped_after: Option<String>,
    /// With `--strict`, a known issue that occurs counts as a failure.
    pub strict: bool,
    pub servers: Vec<ServerRun>,
    #[serde(default)]
    pub workers: Vec<WorkerRun>,
    /// SHA-256 of `plan.json`.
    pub plan_sha256: String,
    /// By unit id. A unit without an entry never started.
    pub units: BTreeMap<String, UnitRun>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Host {
    pub os: String,
    pub kernel: String,
    pub cpus: u32,
    pub memory_mb: u64,
    pub engine: String,
}

/// A server that the run started.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerRun {
    pub kind: ServerKind,
    pub pin: String,
    pub(crate) image: String,
    /// Image id or repository digest.
    pub(crate) digest: String,
    /// `local` or `upstream`.
    pub source: String,
    pub(crate) boot_ms: u64,
}

/// The time and memory that the workers of one manifest used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkerRun {
    /// The manifest's name.
    pub name: String,
    /// Close to zero if the build was cached.
    pub(crate) build_ms: u64,
    /// The sum of the durations of its units, which run in parallel.
    pub(crate) units_ms: u64,
    /// The peak resident memory of its largest process in KiB, measured when the process was
    /// stopped. `None` if none was.
    pub(crate) peak_kib: Option<u64>,
}

/// The history file and the timing of one unit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnitRun {
    /// Path of the history below the output directory.
    pub history: String,
    pub sha256: String,
    pub started_ms: u64,
    pub duration_ms: u64,
    /// What the unit waited for and for how many milliseconds, longest first.
    pub waits: Vec<(String, u64)>,
}

/// All verdicts of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunReport {
    pub version: u32,
    pub run: RunInfo,
    pub cells: Vec<CellReport>,
    pub summary: Summary,
    /// Set if the cells are the crash points of a sweep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_map: Option<CrashMap>,
    /// `report.json` has them under `service`.
    #[serde(skip)]
    pub(crate) clients: RunClients,
}

/// The facts of the whole run. `report.json` has them as `run`, in this order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunInfo {
    pub id: String,
    pub started: String,
    pub ackproof: String,
    pub command: Vec<String>,
    pub profile: String,
    pub seed: u64,
    pub(crate) host: Host,
    pub duration_ms: u64,
    pub cancelled: bool,
    /// The failed cell after which no unit was started.
    pub stopped_after: Option<String>,
    /// Known issues count as failures.
    pub strict: bool,
    /// Cells that were left out. If there are any, the run covers only a part of the profile.
    pub(crate) left_out: Vec<ExcludedCells>,
    pub suite_hash: String,
    /// SHA-256 over the paths and hashes of `plan.json`, `run.json` and all histories.
    pub root_hash: String,
    pub servers: Vec<ServerRun>,
    #[serde(default)]
    pub workers: Vec<WorkerRun>,
}

/// One cell's outcome and the evidence for it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CellReport {
    pub id: String,
    pub scenario: String,
    pub title: String,
    pub about: String,
    pub property: String,
    /// This cell's values of the scenario's variables and matrix axes. Usually empty.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    pub clauses: Vec<String>,
    pub level: Level,
    pub broker: BrokerKind,
    pub server_pin: String,
    /// The version that the broker reported.
    pub server_attested: Option<String>,
    pub database_pin: String,
    pub database_attested: Option<String>,
    pub client: ClientPin,
    pub client_attested: Option<String>,
    pub worker: String,
    pub pattern: String,
    pub dead_letter_mode: Option<String>,
    /// The subject is a deliberate defect (`--only-controls`), so it has to fail.
    pub only_control: bool,
    pub outcome: Outcome,
    /// Set exactly when the outcome is inconclusive.
    pub cause: Option<Cause>,
    /// The reason for the outcome, in one sentence.
    pub reason: String,
    /// For a hazard scenario that passed, a note such as `expected loss observed: 3 events`.
    pub hazard_shown: Option<String>,
    /// Set if a hazard scenario passes with or without its loss, as in a broker's profile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hazard_outcome: Option<HazardOutcome>,
    pub unsupported: Option<MissingCapability>,
    /// The lost, duplicated and reordered events.
    #[serde(rename = "marks")]
    pub anomalies: EventAnomalies,
    pub duration_ms: u64,
    pub counts: Counts,
    pub ages: Durations,
    pub faults: Vec<FaultReport>,
    pub findings: Vec<Finding>,
    pub controls: Vec<ControlReport>,
    /// The known issues that apply to this cell's versions.
    pub known: Vec<KnownReport>,
    /// Checks that were declared for these versions and replace the scenario's.
    pub expectations: Vec<ExpectationReport>,
    /// Set if the scenario was repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<RateReport>,
    /// The waits that the configured timers force, in milliseconds.
    pub waits: Vec<(String, u64)>,
    pub histories: Vec<HistoryRef>,
    /// The timeline of the subject's events.
    #[serde(rename = "course", default)]
    pub timeline: Timeline,
    /// The command that runs this cell again.
    pub reproduce: String,
    #[serde(skip)]
    pub(crate) notes: CellNotes,
}

/// Whether the loss that a hazard scenario expects has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HazardOutcome {
    Occurred,
    Prevented,
}

/// The results of a repeated scenario, and the pass rate that they establish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RateReport {
    pub runs: u32,
    /// Repetitions in which every check passed.
    pub held: u32,
    /// Repetitions in which a check failed. The remaining ones were inconclusive.
    pub broken: u32,
    pub at_least: u32,
    /// Lower bound of the pass rate at 95 percent confidence, in thousandths
    /// (one-sided Clopper-Pearson bound, rounded down).
    pub proven_per_mille: u32,
    /// The repetition from which the cell's counts, deliveries and findings are taken.
    pub shown: String,
}

/// The events that were lost, duplicated or reordered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EventAnomalies {
    pub lost: BTreeSet<String>,
    /// Events with more than one effect.
    #[serde(rename = "doubled")]
    pub duplicated: BTreeSet<String>,
    pub reordered: BTreeSet<String>,
}

/// A count with its evidence source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourcedCount {
    pub value: u64,
    /// The evidence source.
    pub grade: EvidenceSource,
}

/// The counts of a cell. Each measures something different, and is `None` if it was not observed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Counts {
    /// Events that were confirmed, or that the broker or the database shows.
    pub published: Option<SourcedCount>,
    /// Events whose publish the broker acknowledged.
    pub confirmed: Option<SourcedCount>,
    /// Events that may or may not have been published.
    pub unknown: Option<SourcedCount>,
    /// Deliveries to consumers' handlers.
    pub deliveries: Option<SourcedCount>,
    /// Committed database changes, over all events and destinations.
    pub effects: Option<SourcedCount>,
    /// Effects beyond the first for an event and destination.
    pub duplicates: Option<SourcedCount>,
    /// Copies that were quarantined because their fingerprint differs.
    pub conflicts: Option<SourcedCount>,
    /// Distinct events that ever had a dead letter.
    pub dead_letters_ever: Option<SourcedCount>,
    /// Distinct events whose dead letter is still unresolved.
    pub dead_letters_unresolved: Option<SourcedCount>,
    /// Events that would be redelivered, once for each destination.
    pub backlog: Option<SourcedCount>,
    /// Events that were lost, once for each destination.
    pub lost: Option<SourcedCount>,
    /// Published events without an effect, a rejection or a newer event that supersedes them, once
    /// for each destination.
    pub unresolved: Option<SourcedCount>,
}

/// Durations in milliseconds on the runner's clock. Each is `None` if it did not occur.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Durations {
    /// Longest time from the first to the last delivery of one event.
    pub retry_ms: Option<u64>,
    /// Longest time from a dead letter's publish to its redrive or, without one, to the final
    /// reads.
    pub dlq_ms: Option<u64>,
    /// Longest time from an effect's commit to the return of its ACK.
    pub ack_latency_ms: Option<u64>,
    /// Longest time between two confirmed publishes while a server was down.
    pub unconfirmed_ms: Option<u64>,
    /// Longest time between two deliveries while a server was down.
    pub undelivered_ms: Option<u64>,
    /// Longest time from a server's return to the next successful call.
    pub recovery_ms: Option<u64>,
}

/// One fault with its receipt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FaultReport {
    pub id: String,
    pub kind: String,
    pub trigger: String,
    pub target: String,
    /// Whether the injection was confirmed.
    pub landed: bool,
    /// The evidence for the injection, or the reason why it is not confirmed.
    pub receipt: String,
    /// Absent for faults that do not heal.
    pub healed: Option<bool>,
}

/// Whether a negative control was caught by the check that it names, on the affected events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlReport {
    pub id: String,
    pub defect: Defect,
    pub caught: bool,
    pub caught_by: String,
    /// Why it was caught, or why not.
    pub reason: String,
    pub finding: Option<Finding>,
    pub history: String,
}

/// A known issue that is declared for the versions of a cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KnownReport {
    /// Name of the affected check.
    pub check: String,
    /// `client pulsar`, `server kafka`.
    pub of: String,
    /// The declared version range.
    pub versions: String,
    /// The version in that range: the one reported at run time, if available.
    pub version: String,
    pub reason: String,
    pub url: String,
    /// Expiry date (UTC, inclusive). Absent if the entry only explains its failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    pub occurs: DeviationFrequency,
    pub status: KnownStatus,
}

/// Whether a known issue occurred.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum KnownStatus {
    /// The check failed, as declared.
    Shown,
    /// The check failed, and the run started after the expiry date.
    Expired,
    /// The check failed as declared, but no entry accepts that.
    Unaccepted,
    /// The check passed.
    NotShown,
    /// The evidence is inconclusive.
    Undecided,
}

/// A check that was declared for some versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectationReport {
    /// The check's YAML name.
    pub check: String,
    /// `client pulsar`, `server kafka`.
    pub of: String,
    /// The declared version range.
    pub versions: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HistoryRef {
    pub unit: String,
    pub path: String,
    pub sha256: String,
}

/// The number of cells with each outcome, and of negative controls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    pub cells: u64,
    pub pass: u64,
    pub fail: u64,
    pub inconclusive: u64,
    pub known: u64,
    pub unsupported: u64,
    pub controls: u64,
    pub controls_caught: u64,
}
