//! Schemas from which `ackproof explain` describes the keywords of reports, the worker protocol and
//! the glossary. They are never serialised: see `reports::json` and `run::worker::protocol` for
//! that.
#![expect(dead_code, reason = "only the schemas of these types are used")]

use schemars::JsonSchema;

use crate::checks::{AlwaysOn, FindingResult};
use crate::names::{CallOutcome, Cause, EvidenceSource, Operation, Outcome};

/// Keys and values of `report.json`.
#[derive(Debug, JsonSchema)]
#[schemars(rename = "ReportWords")]
pub(crate) struct ReportKeywords {
    /// The result of each planned cell.
    pub cells: Vec<Cell>,
}

/// One cell: a scenario with the versions that it was run on.
#[derive(Debug, JsonSchema)]
pub(crate) struct Cell {
    /// The cell's outcome. Values are listed from worst to best.
    pub outcome: Outcome,
    /// Why it is inconclusive.
    #[serde(default)]
    pub cause: Option<Cause>,
    /// The results of the scenario's checks and of the checks that always run.
    pub findings: Vec<Finding>,
}

/// The result of one check.
#[derive(Debug, JsonSchema)]
pub(crate) struct Finding {
    /// The name of a scenario check, or of a check that always runs.
    pub check: AlwaysOn,
    /// The result of the check.
    pub outcome: FindingResult,
    /// The number of items checked. A check cannot pass on zero items.
    pub examined: u64,
    /// The weakest evidence source that the result relies on.
    pub grade: EvidenceSource,
}

/// Keys and values of the worker protocol.
#[derive(Debug, JsonSchema)]
#[schemars(rename = "ProtocolWords")]
pub(crate) struct ProtocolKeywords {
    /// The self-reported result of one client or database call by a worker.
    pub result: CallResult,
}

/// A result reported by a worker.
#[derive(Debug, JsonSchema)]
pub(crate) struct CallResult {
    /// The operation that the worker called.
    pub operation: Operation,
    /// The result of the call.
    pub outcome: CallOutcome,
}

/// The glossary.
#[derive(Debug, JsonSchema)]
#[schemars(rename = "Texts")]
pub(crate) struct Glossary {
    /// A glossary term used in the manual, plans and reports.
    pub(crate) term: Term,
}

/// Terms used in the manual, plans and reports.
#[derive(Debug, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Term {
    /// The `kind: suite` files in a directory, with their pins and profiles.
    Suite,
    /// One test in a suite: topology, workload, workers, phases, faults and checks.
    Scenario,
    /// A scenario on one server version with one client version; it has one outcome.
    Cell,
    /// One execution: a cell's subject, one of its negative controls, or a baseline. Each has its
    /// own topology and history.
    Unit,
    /// The unit that runs a cell's scenario as written, with the worker under test.
    Subject,
    /// A fault-free unit on the same server and client. If it fails, a failure of the cell cannot
    /// be attributed to the fault. Also the earlier report passed to `--baseline`.
    Baseline,
    /// A negative control: the scenario with a deliberate defect. A named check must fail on the
    /// affected events; otherwise the cell is inconclusive.
    Control,
    /// Confirmation that a fault was injected at the intended place and time. It comes from the
    /// database or broker, not only from the worker.
    Receipt,
    /// The saved plan, run record and histories of a run, covered by one root hash.
    Evidence,
    /// The log of all observations of one unit, one per line, in recording order.
    History,
    /// The final state of an event for one consumer group or subscription: processed, in the DLQ,
    /// or in the backlog.
    Disposition,
    /// The result of one check on one unit (passed, failed or undecided), with the number of items
    /// checked.
    Finding,
    /// The number of repetitions of a scenario that passed, with a lower bound for its pass rate.
    Rate,
    /// A named set of versions.
    Pins,
    /// A run that omits some cells of its profile.
    Partial,
    /// The TCP proxy that carries all connections between a worker and a server.
    Link,
    /// The effects database: tables that a worker writes and a trigger audits.
    Ledger,
    /// The part of the runner that reads broker and database state without consuming messages.
    Observer,
    /// The fully resolved cells and units of a run, saved as `plan.json`.
    Plan,
    /// An older name for a scenario as one unit runs it, from the first phase to the final reads.
    Story,
    /// A cell's outcome and its reason, derived from findings, receipts and negative controls.
    Verdict,
    /// The injection of a fault was confirmed by a receipt.
    Landed,
    /// Recovery from a fault was observed.
    Healed,
    /// A negative control made its named check fail on exactly the affected events.
    Caught,
    /// A version was reported by the server or client itself, or read from its files.
    Attested,
    /// A dead letter: a message in the dead letter queue (DLQ), awaiting a redrive.
    Letter,
    /// One delivery of an event to a handler, numbered from 1.
    Attempt,
    /// Unacknowledged messages that a consumer group or subscription will still receive.
    Backlog,
    /// A message was delivered, and the consumer has neither acknowledged nor nacked it.
    InFlight,
    /// An event was processed more than once by the same consumer group or subscription.
    Doubled,
    /// An event was delivered or processed after a later event with the same key.
    Reordered,
    /// A delay caused by a configured timer, regardless of machine speed.
    Wait,
    /// SHA-256 over the paths and hashes of the plan, run record and histories. Store it separately
    /// to detect later changes to them.
    RootHash,
    /// A worker's `worker.yaml`: its build steps, client libraries and their capabilities.
    Manifest,
    /// The delivery guarantees that scenarios test, each with a clause id such as `ACK-3`.
    Contract,
}
