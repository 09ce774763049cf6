//! The checks, one per file, and the types that they share. A check is a pure function from a
//! unit's recorded history to a [`Finding`]: it uses no broker, clock or other check's result.
//!
//! Use `History::records_for_event`, `global_records` and `cached` instead of a scan for each
//! event. A check gets the whole history unless `verdict::facts` lets it work on slices.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::caveat::Caveat;
// `checks!` finds each check in the module with its YAML name.
use self::{events::*, service as state};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::swap::ServerUpgradePath;
use crate::evidence::History;
use crate::evidence::event::Process;
use crate::names::{EvidenceSource, Role, ServerKind};

mod bound;
pub(crate) mod caveat;
pub(crate) mod completion;
pub(crate) mod events;
pub(crate) mod fault_windows;
mod finding;
mod missing;
pub(crate) mod queries;
mod runner_stalls;
pub(crate) mod script;
pub(crate) mod service;
pub(crate) mod spec;
#[cfg(test)]
mod tests;

pub use bound::Bound;
pub(crate) use finding::{format_count, format_fault, format_ids, merge_slices, source_label};
pub(crate) use missing::{Missing, applicable};

/// The result of applying one check to a history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Finding {
    /// The check's name in YAML.
    pub check: String,
    pub result: FindingResult,
    /// The number of items checked. A check with none does not pass.
    pub examined: u64,
    /// The expectation, as a sentence.
    pub expected: String,
    /// The observation, as a sentence with counts.
    pub observed: String,
    /// All failed events or, if none failed, all undecided ones. When an expected loss is
    /// observed, the lost events.
    pub events: BTreeSet<String>,
    /// The weakest evidence source that the check used.
    pub grade: EvidenceSource,
    #[serde(skip)]
    pub(crate) extent: Extent,
    /// The limits of its evidence, which `observed` also states.
    #[serde(skip)]
    pub(crate) caveats: Vec<Caveat>,
}

impl Finding {
    pub(crate) fn add_caveat(&mut self, caveat: Caveat) {
        self.observed.push_str(&caveat.to_clause());
        self.caveats.push(caveat);
    }
}

/// The result of a check.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum FindingResult {
    /// The check failed.
    Violated,
    /// The history has too little evidence to decide.
    Indeterminate,
    /// The check passed for every item checked.
    Holds,
}

/// How far a check got.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Extent {
    #[default]
    AllItems,
    /// The check found nothing to examine or to report.
    NoItems,
    /// The check lacked the evidence to examine all of its items.
    EndedEarly,
}

/// The name of a check in YAML. The lists of checks implement it, with the name of each file.
pub(crate) trait Named {
    fn name(&self) -> &'static str;
}

/// A pure rule: a history gives the same finding during the run and when it is loaded later.
pub(crate) trait Check: Named {
    fn examine(&self, history: &History, scope: &Scope) -> Finding;
}

/// The parts of a unit's plan that checks need in addition to the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scope {
    /// The consumer groups or subscriptions of the source topic. Each must process every event.
    pub destinations: BTreeSet<String>,
    /// The redriver's group or subscription on the DLQ.
    pub redriver: Option<String>,
    /// The consumers' ack timeout, if one is configured.
    pub ack_timeout_ms: Option<u64>,
    /// Whether the scenario expects every message to be acknowledged at the end.
    pub drained: bool,
    /// The planned faults, each of which needs a receipt.
    pub faults: Vec<FaultSpec>,
    /// The versions that the servers and clients must report.
    pub pins: Vec<Pin>,
    /// The upgrade path, if a fault changes a server's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<ServerUpgradePath>,
    /// More deliveries than this, in total, count as a hot loop.
    pub delivery_cap: u64,
}

/// The required version of a server or client library.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pin {
    pub subject: PinSubject,
    /// A full version, or a major version (`17`) that matches all of its releases.
    pub version: String,
}

/// The server or library that a pin applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum PinSubject {
    Server(ServerKind),
    /// The client library of all workers that have no more specific pin.
    Client(String),
    /// The producers' client library, if it differs from the other workers'.
    Producer(String),
    /// The client library of a worker whose version is pinned separately.
    Worker {
        name: String,
        library: String,
    },
}

impl PinSubject {
    /// Whether `name`, as given to `--pin`, refers to this server or library.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.component_name() == name
    }

    pub(crate) fn component_name(&self) -> String {
        match self {
            Self::Server(server) => server.to_string(),
            _ => self.library().cloned().unwrap_or_default(),
        }
    }

    /// The client library's name, or `None` for a server.
    pub(crate) fn library(&self) -> Option<&String> {
        match self {
            Self::Server(_) => None,
            Self::Client(library) | Self::Producer(library) | Self::Worker { library, .. } => {
                Some(library)
            }
        }
    }
}

impl Pin {
    /// The most specific client pin that applies to a worker process.
    pub(crate) fn for_process<'a>(
        pins: &'a [Self],
        process: &Process,
        role: Option<Role>,
    ) -> Option<&'a Self> {
        let worker_pin = pins.iter().find(|pin| match &pin.subject {
            PinSubject::Worker { name, .. } => process.belongs_to(name),
            _ => false,
        });
        let publishes = role.is_some_and(Role::publishes);
        let producer_pin =
            pins.iter().find(|pin| publishes && matches!(pin.subject, PinSubject::Producer(_)));
        let client_pin = pins.iter().find(|pin| matches!(pin.subject, PinSubject::Client(_)));
        worker_pin.or(producer_pin).or(client_pin)
    }
}

impl fmt::Display for PinSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(kind) => write!(f, "server {kind}"),
            Self::Client(library) => write!(f, "client {library}"),
            Self::Producer(library) => write!(f, "producer {library}"),
            Self::Worker { name, library } => write!(f, "client {library} of {name}"),
        }
    }
}

macro_rules! name_after_files {
    ($($file:ident::$rule:ident),+) => {
        $(impl Named for $file::$rule {
            fn name(&self) -> &'static str {
                stringify!($file)
            }
        })+
    };
}

/// Generates `CheckSpec`, `CHECKS` and the dispatch to each check from one list.
macro_rules! checks {
    ($($(#[$($about:tt)+])+ $file:ident: $variant:ident($spec:ident),)+) => {
        /// A check that a scenario applies.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "snake_case")]
        #[allow(clippy::large_enum_variant, reason = "a unit has only a few checks")]
        pub enum CheckSpec {
            $($(#[$($about)+])+ $variant($file::$spec),)+
        }

        /// Names of the checks that a scenario can ask for, as YAML and `caught_by` spell them.
        pub const CHECKS: &[&str] = &[$(stringify!($file),)+];

        name_after_files!($($file::$spec),+);

        impl CheckSpec {
            fn check(&self) -> &dyn Check {
                match self {
                    $(Self::$variant(spec) => spec,)+
                }
            }
        }
    };
}

// To add a check, add an entry here and a file with the check's YAML name.
checks! {
    /// Counts the effects in the audit table, per event and consumer group or subscription.
    effects: Effects(EffectsSpec),
    /// Counts the deliveries per event, cross-checked against the broker.
    deliveries: Deliveries(DeliveriesSpec),
    /// No backlog remains: every consumer group or subscription has acknowledged every message that
    /// the broker accepted.
    drained: Drained(DrainedSpec),
    /// No event is lost: each is accounted for in every consumer group or subscription.
    conserved: Conserved(ConservedSpec),
    /// Checks the DLQ: event ids, number of copies and byte-for-byte contents.
    dead_letters: DeadLetters(DeadLettersSpec),
    /// Expected loss: dead letters were published but not retained.
    unretained: Unretained(UnretainedSpec),
    /// Expected loss: events have no effect or dead letter and will not be redelivered.
    lost: Lost(LostSpec),
    /// The database shows that two processes handled the same event concurrently.
    overlap: Overlap(OverlapSpec),
    /// The committed offset or cursor does not pass these events while a fault is active.
    not_advanced: NotAdvanced(NotAdvancedSpec),
    /// Every redriven dead letter is recorded, and redrive progress survives an interruption.
    redrive_known: RedriveKnown(RedriveKnownSpec),
    /// Each event is handled within the ack timeout, with a margin.
    within_limit: WithinLimit(WithinLimitSpec),
    /// Counts the copies of each event that the runner reads back from a topic.
    messages: Messages(MessagesSpec),
    /// Counts the publishes that the producer reported as acknowledged.
    confirmed: Confirmed(ConfirmedSpec),
    /// Counts the messages per event that the broker shows as acknowledged at the end.
    acknowledged: Acknowledged(AcknowledgedSpec),
    /// The result of each event can be looked up by its id.
    answers: Answers(AnswersSpec),
    /// The running balance of each key never falls below a minimum.
    balance: Balance(BalanceSpec),
    /// Bounds the report's metrics: deliveries, effects, dead letters, durations and unresolved
    /// events.
    numbers: Numbers(NumbersSpec),
    /// Every key in a read model matches its latest effect.
    agrees: Agrees(AgreesSpec),
    /// Reconciliation reports drift for the keys of these events and no others.
    reconciled: Reconciled(ReconciledSpec),
    /// Checks the redelivery counts that the client passes to the handler.
    redelivery_counts: RedeliveryCounts(RedeliveryCountsSpec),
    /// Bounds the time between deliveries of an event.
    gaps: Gaps(GapsSpec),
    /// Acknowledged messages are not redelivered.
    not_redelivered: NotRedelivered(NotRedeliveredSpec),
    /// Events with the same key are processed in publish order.
    order: Order(OrderSpec),
    /// An event is published if and only if the application committed it.
    announced: Announced(AnnouncedSpec),
    /// Checks the status sequence of each outbox row.
    outbox_status: OutboxStatus(OutboxStatusSpec),
    /// Messages carry the required properties (headers) and the workload's payload.
    envelope: Envelope(EnvelopeSpec),
    /// Limited stock is never oversold, and no request is rejected while stock remains.
    issued: Issued(IssuedSpec),
    /// Counts the charges per event at a payment provider outside the database.
    charges: Charges(ChargesSpec),
    /// Each key's aggregated total equals the sum of its events.
    sums: Sums(SumsSpec),
    /// Counts the SQL statements that consumers send, as a measure of cost.
    statements: Statements(StatementsSpec),
    /// These events have their effect while a fault is active.
    progress: Progress(ProgressSpec),
    /// The cost of a deduplication lookup does not increase as the log grows.
    lookups: Lookups(LookupsSpec),
    /// Each version accepts or rejects another version's data, as the upgrade path declares.
    takes_over: TakesOver(TakesOverSpec),
    /// The broker's stored state is the same before and after a fault.
    survives: Survives(SurvivesSpec),
    /// A worker exits with a fatal error, because it is refused or decides that it cannot continue.
    gives_up: GivesUp(GivesUpSpec),
    /// The final state of an unmodified service equals that of a fault-free run.
    state: State(StateSpec),
    /// Consumers have no aborted or phantom reads.
    reads: Reads(ReadsSpec),
    /// Committed offsets and cursors do not move backwards.
    offsets: Offsets(OffsetsSpec),
    /// Acknowledgments resume within a time limit after each fault.
    recovery: Recovery(RecoverySpec),
    /// The traffic shows a batch, chunks, compression or a rebalance, or the run is inconclusive.
    exercised: Exercised(ExercisedSpec),
    /// Steady traffic runs through every step of an upgrade, and its delays stay within limits.
    load: Load(LoadSpec),
}

/// The names of all checks, followed by the always-on ones. A control's `caught_by` must be one.
pub fn check_names() -> Vec<&'static str> {
    let always_on = AlwaysOn::ALL.iter().map(|check| check.name());
    CHECKS.iter().copied().chain(always_on).collect()
}

impl CheckSpec {
    /// The check's name in YAML.
    pub fn name(&self) -> &'static str {
        self.check().name()
    }

    /// Applies the check to a history.
    pub fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.check().examine(history, scope)
    }

    /// The additional evidence that the runner must record for this check.
    pub(crate) fn extra_evidence(&self) -> Option<ExtraEvidence<'_>> {
        match self {
            Self::Effects(spec) => spec.after.as_deref().map(ExtraEvidence::AuditAfter),
            Self::Answers(_) => Some(ExtraEvidence::Inbox),
            Self::Lookups(_) => Some(ExtraEvidence::Lookups),
            Self::Statements(_) => Some(ExtraEvidence::Statements),
            Self::Survives(_) => Some(ExtraEvidence::Settings),
            Self::Offsets(_) | Self::Recovery(_) => Some(ExtraEvidence::Samples),
            Self::GivesUp(spec) => Some(ExtraEvidence::End(&spec.worker)),
            Self::Exercised(spec) => Some(spec.extra_evidence()),
            _ => None,
        }
    }
}

/// Evidence that the runner records only if a check requires it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExtraEvidence<'a> {
    /// The audit table at the end of the named phase.
    AuditAfter(&'a str),
    /// The database cost of looking up an event, at the end of each phase.
    Lookups,
    /// The SQL statements that pass through the database proxy.
    Statements,
    /// The broker settings that the scenario made, at the end of each phase.
    Settings,
    /// The named worker's fatal exit, which the runner would otherwise treat as an error.
    End(&'a str),
    /// Each group's offsets and backlog, at short intervals.
    Samples,
    /// Every inbox row, even of a large workload.
    Inbox,
    /// The batches that producers send.
    Batches,
    /// The events that Kafka consumers fetch.
    Fetches,
}

/// Checks that apply to every unit, without being listed in the scenario.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AlwaysOn {
    /// Every message that the broker acknowledged to a producer is readable, with its payload and
    /// key.
    Published,
    /// The database and the broker's ACK state did not change after the final reads.
    Settled,
    /// No worker bypassed the runner's TCP proxies to reach a server.
    LinksOnly,
    /// The delivery cap was not reached.
    HotLoop,
}

name_after_files!(published::Published, settled::Settled, links_only::LinksOnly, hot_loop::HotLoop);

impl AlwaysOn {
    /// All always-on checks, in report order.
    pub const ALL: [Self; 4] = [Self::Published, Self::Settled, Self::LinksOnly, Self::HotLoop];

    fn check(self) -> &'static dyn Check {
        match self {
            Self::Published => &events::published::Published,
            Self::Settled => &events::settled::Settled,
            Self::LinksOnly => &events::links_only::LinksOnly,
            Self::HotLoop => &events::hot_loop::HotLoop,
        }
    }

    /// The check's name in YAML and in reports.
    pub fn name(self) -> &'static str {
        self.check().name()
    }

    /// Applies the check to a history.
    pub fn examine(self, history: &History, scope: &Scope) -> Finding {
        self.check().examine(history, scope)
    }
}
