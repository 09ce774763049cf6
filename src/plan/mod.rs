//! Expands suites, version pins and command-line options into a `Plan`: the cells that get a
//! verdict, and the units that run for them. Planning uses no server and no clock, so the same
//! input gives the same plan, byte for byte.

pub(crate) mod attempts;
pub(crate) mod baseline;
pub(crate) mod build;
mod candidates;
mod chaos;
mod client_choice;
mod clients;
pub(crate) mod conformance;
pub(crate) mod crash;
pub(crate) mod declared_clients;
mod deviation;
pub(crate) mod durability;
pub(crate) mod external;
mod filter;
pub(crate) mod fingerprint;
pub(crate) mod gap;
pub(crate) mod ignored_options;
pub(crate) mod images;
mod live_run;
pub(crate) mod needed_properties;
pub(crate) mod official;
mod optional_capabilities;
mod pipeline;
mod reference;
mod rejected_options;
mod request;
mod reuse;
mod role;
mod saved_form;
mod script;
mod selection;
pub(crate) mod server_config;
mod server_features;
pub(crate) mod server_key;
pub(crate) mod server_steps;
pub(crate) mod shard;
pub(crate) mod share_groups;
mod size;
pub(crate) mod trial;
mod unit;
mod unsent;
mod witness;

#[cfg(test)]
mod deviation_tests;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;

pub(crate) use build::build_with_warnings;
pub(crate) use filter::matching_cell_ids;
use jiff::civil::Date;
pub(crate) use reference::SERVICE_DELIVERIES;
pub use request::Request;
pub(crate) use request::{SubjectMode, profile_scenario_ids, unused_pin_overrides};
pub use role::{PairMember, UnitRole};
use serde::{Deserialize, Serialize};
pub use server_key::ServerKey;

use self::declared_clients::DeclaredClients;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::script::Action;
use crate::checks::spec::swap::UpgradeSide;
use crate::checks::{CheckSpec, ExtraEvidence, PinSubject, Scope};
use crate::names::identity::{ReferenceKind, Trial};
use crate::names::{BrokerKind, EventSet, Level, ServerKind};
use crate::suite::definition::control_spec::Defect;
use crate::suite::definition::deviations::DeviationFrequency;
use crate::suite::definition::handler::{CRASH_EXIT_CODE, FATAL_EXIT_CODE};
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::model::{Limits, Phase, Topology, WorkerSpec, Workload};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::version_range::VersionRange;
pub use crate::suite::definition::waits::ComputedWait;
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::{LoadedFiles, Problem, validate};

/// Logical name of the redriver's subscription or group on the dead letter topic.
pub(crate) const REDRIVER: &str = "redriver";

/// Format version of `plan.json`. Readers reject any other version.
pub const PLAN_VERSION: u32 = 2;

/// Builds the plan for a request.
///
/// # Errors
/// Returns all problems in the suite files or, if there are none, all problems in the request.
pub(crate) fn build(loaded: &LoadedFiles, request: &Request) -> Result<Plan, Vec<Problem>> {
    fail_on_errors(validate(loaded))?;
    build_with_warnings(loaded, request).map(|(plan, _)| plan)
}

/// Everything that a run will do.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    pub version: u32,
    /// SHA-256 over the suite files that were used, in the order of their paths.
    pub suite_hash: String,
    pub seed: u64,
    pub profile: String,
    /// The cells excluded by `--without`. If there are any, the profile is only partly covered.
    pub left_out: Vec<ExcludedCells>,
    /// Set under `try --against`, if the checkouts name different versions of a client.
    #[serde(default, skip_serializing_if = "DeclaredClients::is_empty")]
    pub declared_clients: DeclaredClients,
    #[serde(deserialize_with = "saved_form::read_cells")]
    pub cells: Vec<Cell>,
    #[serde(deserialize_with = "saved_form::read_units")]
    #[serde(serialize_with = "saved_form::write_units")]
    pub units: Vec<Unit>,
}

impl Plan {
    /// Keeps only the cells with these ids, and the units that they need.
    pub(crate) fn keep_cells(mut self, cell_ids: &BTreeSet<String>) -> Self {
        self.cells.retain(|cell| cell_ids.contains(&cell.id));
        self.without_unused_units()
    }

    pub(crate) fn unit(&self, id: &str) -> Option<&Unit> {
        self.units.iter().find(|unit| unit.id == id)
    }

    pub(crate) fn without_unused_units(mut self) -> Self {
        let mut needed = BTreeSet::from_iter(self.cells.iter().flat_map(Cell::unit_ids));
        let subjects = self.units.iter().filter(|unit| needed.contains(&unit.id));
        needed.extend(Vec::from_iter(subjects.flat_map(Unit::required_overlaps).cloned()));
        let cell_units = self.units.iter().filter(|unit| needed.contains(&unit.id));
        let references: Vec<String> = cell_units.flat_map(Unit::predecessor_ids).collect();
        needed.extend(references);
        self.units.retain(|unit| needed.contains(&unit.id));
        self
    }
}

/// The cells that one `--without` value excluded from the plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExcludedCells {
    /// The value of `--without`.
    pub word: String,
    pub cells: Vec<String>,
}

/// One scenario with one broker version and one client version. It has one outcome.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cell {
    /// Stable id: `property/scenario@broker-pin+client-version`, with `#2` for repetition 2.
    pub id: String,
    /// `property/scenario`.
    pub scenario: String,
    pub title: String,
    pub about: String,
    pub property: String,
    /// The values of the scenario's variables and matrix axes, if it has any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    pub clauses: Vec<String>,
    pub level: Level,
    pub hazard: bool,
    /// The settings that would prevent a hazard's loss under the user's server configuration. If
    /// there are any, that loss is a failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prevented_by: Vec<String>,
    pub broker: BrokerKind,
    pub server_pin: String,
    /// Empty for a script, which uses no database.
    pub database_pin: String,
    pub client: ClientPin,
    /// The producer's client, if its library differs from `client`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub producer: Option<ClientPin>,
    /// Name of the worker manifest.
    pub worker: String,
    /// Pattern of the consumer under test.
    pub pattern: String,
    /// How dead letters are published, if they are: `client` or `application`.
    pub dead_letter_mode: Option<String>,
    /// Id of the unit that runs the consumer under test.
    pub subject: String,
    /// Set if the scenario runs several times and is judged by the number of runs that pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<RepeatedRuns>,
    pub controls: Vec<ControlRef>,
    /// Id of the fault-free unit with the same server and client.
    pub baseline: String,
    /// Set if `baseline` is the first serial run of a service, which further runs accompany.
    #[serde(skip)]
    pub reference_kind: Option<ReferenceKind>,
    /// The capability that the client or broker lacks. An unsupported cell has no units.
    pub unsupported: Option<MissingCapability>,
    /// With `--only-controls`, the subject is a negative control and has no controls itself.
    pub only_control: bool,
    /// Known issues that may occur with the pinned versions.
    pub known: Vec<KnownIssue>,
    /// The subject's checks that are specific to the pinned versions.
    pub expectations: Vec<Expectation>,
    /// In a crash-point sweep, the point at which this cell injects its fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_point: Option<CrashPoint>,
    /// The version of the service that it runs under `try --against`. Otherwise `New`.
    #[serde(skip)]
    pub trial: Trial,
    /// Set in the further trials of `try --against`. A plan without such a cell has not repeated
    /// the scenarios that differ only in their findings, so only its outcomes are compared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub compares_findings: bool,
    /// Under `try --upgrade`, the first serial run on the new version, if `baseline` has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_new_version: Option<String>,
}

/// A point in the traffic between a worker and its servers while it handles one event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashPoint {
    /// The frame's 1-based position in that traffic.
    pub place: u32,
    pub server: ServerKind,
    /// The frame's name in the server's wire protocol.
    pub frame: String,
    /// The 1-based position among the frames with that name.
    pub nth: u32,
    /// Whether the fault comes before or after the frame.
    pub moment: FrameSide,
    /// Microseconds since the event's delivery, in the recorded run.
    pub at_us: u64,
}

impl CrashPoint {
    /// For example `Execute 2`. The first frame with a name has no number.
    pub fn name(&self) -> String {
        match self.nth {
            1 => self.frame.clone(),
            nth => format!("{} {nth}", self.frame),
        }
    }
}

/// Whether a fault is injected before or after a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FrameSide {
    /// The frame never arrives.
    Before,
    /// The frame takes effect, but the worker never gets the response.
    After,
}

impl Cell {
    /// Its units remain in the plan until [`Plan::without_unused_units`].
    fn mark_unsupported(&mut self, lack: MissingCapability) {
        self.unsupported = Some(lack);
        self.subject.clear();
        self.baseline.clear();
        self.reference_kind = None;
        self.controls.clear();
        self.known.clear();
        self.expectations.clear();
        self.rate = None;
    }

    /// Ids of the units that run the consumer under test, in the order of their runs.
    pub(crate) fn subject_ids(&self) -> impl Iterator<Item = &String> + Clone {
        let others = self.rate.iter().flat_map(|rate| &rate.others);
        std::iter::once(&self.subject).chain(others)
    }
}

/// The further runs of a scenario with `repeat`, and how many runs must pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepeatedRuns {
    /// Ids of the units that repeat the subject, each with a different seed.
    pub others: Vec<String>,
    /// The number of runs, including the subject, in which every check must pass.
    pub at_least: u32,
}

/// A publicly reported bug that makes a check fail with some client or server versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KnownIssue {
    /// YAML name of the check that fails.
    pub check: String,
    /// The client or server that `versions` refers to.
    pub of: PinSubject,
    pub versions: VersionRange,
    pub reason: String,
    pub url: String,
    /// The last day, UTC, on which it is accepted. Without one, it only explains its failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Date>,
    pub occurs: DeviationFrequency,
}

/// A check from `expect_for`, which replaces the scenario's check for some versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// YAML name of the check.
    pub check: String,
    /// The client or server that `versions` refers to.
    pub of: PinSubject,
    pub versions: VersionRange,
}

/// The client library that a cell's workers use.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPin {
    pub library: String,
    pub version: String,
}

/// A client that some workers use instead of the cell's client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OtherClient {
    pub client: ClientPin,
    /// Name of its worker's manifest.
    pub(crate) manifest: String,
}

/// A cell's negative control.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlRef {
    pub id: String,
    pub defect: Defect,
    pub unit: String,
    /// YAML name of the check that must fail.
    pub caught_by: String,
    /// The events on which it must fail.
    #[serde(rename = "strikes")]
    pub fails_on: EventSet,
}

/// One execution of a scenario, a negative control or a baseline. It has one history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unit {
    /// Stable id, also the name of its history file.
    pub id: String,
    #[serde(rename = "kind")]
    pub role: UnitRole,
    pub broker: BrokerKind,
    pub server: ServerKey,
    pub database: ServerKey,
    pub lease: LeaseKind,
    #[serde(default, skip_serializing_if = "LeaseKind::is_shared")]
    pub database_lease: LeaseKind,
    pub worker_manifest: String,
    /// The producer's client, if its library differs from the consumer's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub producer: Option<OtherClient>,
    /// The older client version, which workers with `client: old` use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier: Option<OtherClient>,
    pub seed: u64,
    pub topology: Topology,
    pub workload: Workload,
    pub workers: BTreeMap<String, WorkerSpec>,
    pub phases: Vec<Phase>,
    pub faults: Vec<FaultSpec>,
    pub checks: Vec<CheckSpec>,
    pub limits: Limits,
    pub scope: Scope,
    pub waits: Vec<ComputedWait>,
    /// The worker whose protocol frames are recorded, to derive crash points from them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<String>,
    /// The factor by which its timers were lengthened, so that an existing cluster accepts them.
    #[serde(skip)]
    pub timer_factor: Option<NonZeroU64>,
}

impl Unit {
    /// The broker and the database that the unit needs, each with its kind of lease.
    pub(crate) fn leases(&self) -> [(ServerKey, LeaseKind); 2] {
        [(self.server.clone(), self.lease), (self.database.clone(), self.database_lease)]
    }

    /// The subscription whose consumers send events to their client's retry topic.
    pub(crate) fn retry_topic_destination(&self) -> Option<&str> {
        if self.script().is_some_and(|script| script.uses(Action::Retry)) {
            return self.topology.destinations.keys().next().map(String::as_str);
        }
        let uses_retry_topic = |worker: &&WorkerSpec| {
            worker.uses_retry_topic()
                || worker.program.as_ref().is_some_and(|service| service.retry_topic.is_some())
        };
        self.workers.values().find(uses_retry_topic)?.destination.as_deref()
    }

    pub(crate) fn services(&self) -> impl Iterator<Item = &ServiceSpec> + Clone {
        self.workers.values().filter_map(|worker| worker.program.as_ref())
    }

    pub(crate) fn has_fixed_names(&self) -> bool {
        self.services().any(ServiceSpec::has_fixed_names) || self.is_pipeline()
    }

    /// Whether one of the unit's checks needs this evidence.
    pub(crate) fn needs_evidence(&self, evidence: ExtraEvidence<'_>) -> bool {
        self.checks.iter().any(|check| check.extra_evidence() == Some(evidence))
    }

    /// Whether a process of this worker may exit with this code: a handler rule makes it crash,
    /// or a check expects it to give up.
    pub(crate) fn may_exit_with(&self, worker: &str, code: i32) -> bool {
        match code {
            CRASH_EXIT_CODE => self.workers.get(worker).is_some_and(WorkerSpec::may_crash),
            FATAL_EXIT_CODE => self.needs_evidence(ExtraEvidence::End(worker)),
            _ => false,
        }
    }

    /// Names of the worker manifests that the unit uses.
    pub(crate) fn manifest_names(&self) -> impl Iterator<Item = &String> {
        let others = self.producer.iter().chain(&self.earlier).map(|other| &other.manifest);
        std::iter::once(&self.worker_manifest).chain(others)
    }

    /// Name of the manifest that provides this worker.
    pub(crate) fn manifest_name_for(&self, worker: &WorkerSpec) -> &String {
        let other = match worker.client {
            UpgradeSide::Old => self.earlier.as_ref(),
            UpgradeSide::New => self.producer.as_ref().filter(|_| worker.role.publishes()),
        };
        other.map_or(&self.worker_manifest, |other| &other.manifest)
    }
}

/// Whether a unit shares a server with other units.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum LeaseKind {
    /// Shared with other units. Scripts that disturb the server take turns on it in cohorts.
    #[default]
    Shared,
    /// Units take turns on one server: their faults take it down, or it is a cluster. A second
    /// such server is never started.
    Exclusive,
    /// A server is started for this unit alone, because the unit changes it permanently.
    Own,
}

impl LeaseKind {
    fn is_shared(&self) -> bool {
        *self == Self::Shared
    }
}
