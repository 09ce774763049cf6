//! The plan: suites × pins × filter, resolved into cells and units with nothing optional left.
//! Validated suites, pins and the command line come in; a `Plan` comes out that a run only obeys.
//! It must never look at a server or a clock: the same input gives the same plan, byte for byte.

mod baseline;
mod build;
mod chaos;
mod clients;
mod deviation;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod external;
mod filter;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod fingerprint;
pub(crate) mod ignored_options;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod images;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod official;
mod optional;
mod reference;
mod request;
mod server_features;
mod shard;
mod slot;
mod told;
mod unit;

#[cfg(test)]
mod deviation_tests;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use crate::checks::{CheckSpec, Need, PinSubject, Scope};
use crate::names::{BrokerKind, EventSet, Level, ServerKind};
use crate::spec::FaultSpec;
use crate::spec::swap::End;
use crate::suite::change::Defect;
use crate::suite::deviations::Occurs;
use crate::suite::handler::{CRASH_CODE, FATAL_CODE};
use crate::suite::manifest::Lack;
use crate::suite::model::{Limits, Phase, Topology, WorkerSpec, Workload, is_one, one};
use crate::suite::program::ProgramSpec;
use crate::suite::versions::VersionRange;
use crate::suite::{Loaded, Problem};

pub use crate::suite::waits::ComputedWait;
pub use filter::taken;
pub use request::{Request, Subjects, idle_pins, scenarios};

/// Logical name of the redriver's subscription or group on the dead letter topic.
pub const REDRIVER: &str = "redriver";

/// Version of the plan document; a reader refuses any other.
pub const PLAN_VERSION: u32 = 2;

/// Resolves everything that was asked for.
///
/// # Errors
/// Every problem of the files, or else every problem of the request.
pub fn build(loaded: &Loaded, request: &Request) -> Result<Plan, Vec<Problem>> {
    build_with_warnings(loaded, request).map(|(plan, _)| plan)
}

/// Like [`build()`], with a warning for each option that is left out.
pub(crate) fn build_with_warnings(
    loaded: &Loaded,
    request: &Request,
) -> Result<(Plan, BTreeSet<String>), Vec<Problem>> {
    let mut plan = build::resolve(loaded, request)?;
    let manifests: Vec<_> = request.manifests.iter().chain(&request.publisher).collect();
    let warnings = ignored_options::remove(&mut plan, &manifests);
    Ok((plan, warnings))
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
    /// What `--without` took away: with an entry, the profile is only partly shown.
    pub left_out: Vec<LeftOut>,
    pub cells: Vec<Cell>,
    pub units: Vec<Unit>,
}

impl Plan {
    /// The part of a plan that gives these cells their outcomes.
    pub fn only(mut self, cells: &BTreeSet<String>) -> Self {
        self.cells.retain(|cell| cells.contains(&cell.id));
        let mut needed = BTreeSet::new();
        for cell in &self.cells {
            needed.extend(cell.subjects().cloned().chain(cell.baselines()));
            needed.extend(cell.controls.iter().map(|control| control.unit.clone()));
        }
        let states = self.units.iter().filter(|unit| needed.contains(&unit.id));
        let references = states.filter_map(Unit::state).flat_map(|own| own.references.clone());
        let mut references: BTreeSet<String> = references.collect();
        needed.append(&mut references);
        self.units.retain(|unit| needed.contains(&unit.id));
        self
    }
}

/// Cells that are missing on purpose, because something that they need is not there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeftOut {
    /// The word after `--without`.
    pub word: String,
    pub cells: Vec<String>,
}

/// One scenario on one server pin with one client: what gets an outcome.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cell {
    /// Stable id: `property/scenario@broker-pin+client-version`, with `#2` for the second time.
    pub id: String,
    /// `property/scenario`.
    pub scenario: String,
    pub title: String,
    pub about: String,
    pub property: String,
    /// Variables and axes of the scenario with their values here; empty for most.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    pub clauses: Vec<String>,
    pub level: Level,
    pub hazard: bool,
    pub broker: BrokerKind,
    pub server_pin: String,
    pub database_pin: String,
    pub client: ClientPin,
    /// Who publishes, where that is another client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub producer: Option<ClientPin>,
    /// Name of the worker manifest.
    pub worker: String,
    /// Pattern of the consumer under test.
    pub pattern: String,
    /// How dead letters are published, if they are: `client` or `application`.
    pub dead_letter_mode: Option<String>,
    /// Unit with the real worker.
    pub subject: String,
    /// The story is told more than once, and judged as a rate; not so for most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    pub controls: Vec<ControlRef>,
    /// Unit without any fault on the same server and client.
    pub baseline: String,
    /// Set where the client or broker lacks a capability; then no unit is run.
    pub unsupported: Option<Lack>,
    /// `--only-controls`: the subject is a control, so no control of its own can be asked for.
    pub only_control: bool,
    /// Deviations that may show here, by the pins.
    pub known: Vec<KnownIssue>,
    /// Which of the subject's checks are the ones for these versions.
    pub expectations: Vec<Expectation>,
    /// The moment at which its worker is struck, where the same story is told for each one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_point: Option<CrashPoint>,
}

/// A moment in the exchange between a worker and its servers about one event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashPoint {
    /// Which frame of the exchange it is about, from 1.
    pub place: u32,
    pub server: ServerKind,
    /// The frame's name in its own protocol.
    pub frame: String,
    /// Which of the frames with that name, from 1.
    pub nth: u32,
    pub moment: Moment,
    /// When that was in the recording, since the event was handed over.
    pub at_us: u64,
}

impl CrashPoint {
    /// `Execute 2`; the number is left out for the first one.
    pub fn name(&self) -> String {
        match self.nth {
            1 => self.frame.clone(),
            nth => format!("{} {nth}", self.frame),
        }
    }
}

/// On which side of a frame a worker is struck.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Moment {
    /// The frame never arrives.
    Before,
    /// It has done its work, and the worker never hears of it.
    After,
}

impl Cell {
    /// The units with the real worker, in the order of their runs.
    pub fn subjects(&self) -> impl Iterator<Item = &String> + Clone {
        let others = self.rate.iter().flat_map(|rate| &rate.others);
        std::iter::once(&self.subject).chain(others)
    }
}

/// What a story that is told several times comes to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rate {
    /// The units beside the subject that tell the same story, each with a seed of its own.
    pub others: Vec<String>,
    /// In how many of all of them every check must hold.
    pub at_least: u32,
}

/// A deviation that everybody knows about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KnownIssue {
    /// Wire name of the check that is violated.
    pub check: String,
    pub of: PinSubject,
    pub versions: VersionRange,
    pub reason: String,
    pub url: String,
    /// The last day, UTC, on which it is accepted.
    pub expires: Date,
    pub occurs: Occurs,
}

/// A check that was declared for some versions, in the place of the scenario's own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// Wire name of the check.
    pub check: String,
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

/// Another client than that of the cell, which some of its workers have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OtherClient {
    pub client: ClientPin,
    /// Name of its worker's manifest.
    pub manifest: String,
}

/// A control that a cell refers to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlRef {
    pub id: String,
    pub defect: Defect,
    pub unit: String,
    /// Wire name of the check that must fail.
    pub caught_by: String,
    /// The events on which it must fail.
    pub strikes: EventSet,
}

/// What a unit is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnitKind {
    Subject,
    Control(String),
    Baseline,
}

/// One story run once: it has one history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unit {
    /// Stable id, also the name of its history file.
    pub id: String,
    pub kind: UnitKind,
    pub broker: BrokerKind,
    pub server: ServerKey,
    pub database: ServerKey,
    pub lease: LeaseKind,
    #[serde(default, skip_serializing_if = "LeaseKind::is_shared")]
    pub database_lease: LeaseKind,
    pub worker_manifest: String,
    /// Who publishes, where that is another client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub producer: Option<OtherClient>,
    /// The version of the client before, where some workers have that.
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
    /// The worker of which every frame is recorded that says something; none for most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<String>,
}

impl Unit {
    /// The servers that it needs, broker and database, and how it holds them.
    pub fn leases(&self) -> [(ServerKey, LeaseKind); 2] {
        [(self.server.clone(), self.lease), (self.database.clone(), self.database_lease)]
    }

    /// The destination whose consumers put events off to their client's retry topic.
    pub fn puts_off(&self) -> Option<&str> {
        let mut workers = self.workers.values();
        let has_topic =
            |spec: &WorkerSpec| spec.program.as_ref().is_some_and(|own| own.retry_topic.is_some());
        workers
            .find(|spec| spec.puts_off() || has_topic(spec))
            .and_then(|spec| spec.destination.as_deref())
    }

    pub(crate) fn programs(&self) -> impl Iterator<Item = &ProgramSpec> + Clone {
        self.workers.values().filter_map(|spec| spec.program.as_ref())
    }

    #[cfg_attr(not(feature = "servers"), allow(dead_code))]
    pub(crate) fn has_fixed_names(&self) -> bool {
        self.programs().any(ProgramSpec::has_fixed_names)
    }

    /// Whether one of its checks needs this observed.
    pub fn needs(&self, what: Need<'_>) -> bool {
        self.checks.iter().any(|check| check.needs() == Some(what))
    }

    /// Whether a process of this worker may end itself with this exit code: a rule of its handler
    /// lets it crash, or a check wants it to give up.
    pub fn may_end(&self, worker: &str, code: i32) -> bool {
        match code {
            CRASH_CODE => self.workers.get(worker).is_some_and(WorkerSpec::may_crash),
            FATAL_CODE => self.needs(Need::End(worker)),
            _ => false,
        }
    }

    /// Names of the manifests whose programs it starts.
    pub fn manifests(&self) -> impl Iterator<Item = &String> {
        let others = self.producer.iter().chain(&self.earlier).map(|other| &other.manifest);
        std::iter::once(&self.worker_manifest).chain(others)
    }

    /// Name of the manifest of whoever plays a worker.
    pub fn manifest_of(&self, worker: &WorkerSpec) -> &String {
        let other = match worker.client {
            End::Old => self.earlier.as_ref(),
            End::New => self.producer.as_ref().filter(|_| worker.role.publishes()),
        };
        other.map_or(&self.worker_manifest, |other| &other.manifest)
    }
}

/// Which server a unit needs; units with the same key may share one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerKey {
    pub kind: ServerKind,
    pub pin: String,
    /// Server settings beside the fast defaults, by the server's own names.
    pub settings: BTreeMap<String, String>,
    /// Brokers that make one cluster.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    pub nodes: u32,
    /// Another version that it is given on its data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<String>,
}

impl ServerKey {
    /// The same server at each version that it will have, of which images are needed.
    pub fn versions(&self) -> impl Iterator<Item = Self> {
        let pins = std::iter::once(&self.pin).chain(&self.then);
        pins.map(|pin| Self { pin: pin.clone(), then: None, ..self.clone() })
    }
}

/// How a unit holds a server.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum LeaseKind {
    /// Among others who do nothing to it.
    #[default]
    Shared,
    /// Alone, on one that is booted for units whose faults take it down, or on a cluster: there is
    /// never a second one for others.
    Exclusive,
    /// Alone, on one that is booted for this unit: it is not what it was afterwards.
    Own,
}

impl LeaseKind {
    /// What most leases are, and plans leave out.
    fn is_shared(&self) -> bool {
        *self == Self::Shared
    }
}
