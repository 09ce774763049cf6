//! Says why a scenario of `try` did not pass, in the terms of its options. The reason of its cell
//! is in those of the generated suite, which the user has not written.

use crate::checks::events::drained::is_past_end;
use crate::checks::service::expectations;
use crate::checks::service::incomparable::Incomparable;
use crate::checks::service::races::overlap::Undecided;
use crate::checks::{Finding, FindingResult, format_count, format_ids};
use crate::evidence::event::decision::GiveUp;
use crate::names::Cause;
use crate::names::identity::TRY_PROPERTY;
use crate::names::setup_failure::SetupFailure;
use crate::reports::wording;
use crate::verdict::CellReport;
use crate::verdict::grounds::Ground;
use crate::verdict::notes::CellNotes;

const UNJUDGED: &str = "the result cannot be judged";
const RUN_ALONE: &str = "run the scenario alone; if that ends the same, read its log in the report";
const CHECK_MACHINE: &str = "run `ackproof doctor`; if it finds nothing, try a lower --jobs";
const CORRECT_SERVICE: &str = "correct the service or its options; the report has its log";
const CORRECT_SETUP: &str = "correct what failed, or lower --jobs if a request timed out";
const USE_PROXIES: &str = "connect only to the addresses that ackproof passes, such as $BROKER";
const COMPARE_EFFECTS: &str =
    "check that --ignore and --effects keep the events' effects, and that no event is skipped";
const RAISE_TIMEOUT: &str = "raise --timeout if the service is only slow; the report has its log";
const CORRECT_QUERY: &str = "correct the --expect query, and try it on your own database";
const CHECK_WITH_EXPECT: &str =
    "add the table to --ignore, and check what must hold in any order with --expect";

/// What happened, why, and what to do about it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Explanation {
    pub headline: &'static str,
    pub reason: String,
    pub next_step: String,
}

fn notes_of(cell: &CellReport) -> Option<&CellNotes> {
    (cell.property == TRY_PROPERTY).then_some(&cell.notes)
}

/// For an inconclusive cell.
pub(super) fn explain(cell: &CellReport) -> Explanation {
    let usual_step = wording::next_step_for_cell(cell).unwrap_or_default();
    let located = notes_of(cell).and_then(|notes| notes.ground.as_ref());
    let is_fault_free = located.is_some_and(|located| located.is_fault_free);
    let ground = located.map(|located| &located.ground);
    let cause = if let Some(Ground::Other(cause, _)) = ground { Some(*cause) } else { cell.cause };
    let (headline, next_step) = match (ground, cause) {
        (Some(Ground::WrongClient), _) => {
            ("the clients that ran are not those of the dependency files", usual_step)
        }
        (None, _) => ("the evidence allows no verdict", usual_step),
        _ if cell.notes.setup_failure.is_some() => ("the test could not be set up", usual_step),
        (Some(Ground::UnusableService(_)), _) => ("the service cannot be tested", CORRECT_SERVICE),
        (Some(Ground::ProxyBypass(_)), _) => ("faults cannot reach the service", USE_PROXIES),
        (Some(Ground::UnnoticedLoss(_)), _) => ("a lost event would go unnoticed", COMPARE_EFFECTS),
        (_, Some(Cause::FaultNotLanded)) => ("the fault was not confirmed", RUN_ALONE),
        (_, Some(Cause::Deadline)) => ("the service did not finish in time", RAISE_TIMEOUT),
        (Some(Ground::UndecidedState(obstacle)), _) => (UNJUDGED, step_for_undecided(obstacle)),
        (Some(Ground::UndecidedCheck(finding)), _) if finding.check == expectations::CHECK => {
            (UNJUDGED, CORRECT_QUERY)
        }
        (Some(Ground::UndecidedCheck(_)), _) => (UNJUDGED, RUN_ALONE),
        (Some(Ground::Stall(_) | Ground::FailedCheck(_)), _) if is_fault_free => {
            ("the service does not work even without faults", CORRECT_SERVICE)
        }
        (Some(Ground::Stall(_) | Ground::FailedCheck(_)), _) => {
            ("a failure may or may not be new", "run the scenario without --against to see it")
        }
        (_, Some(Cause::Environment)) if cell.server_attested.is_none() => {
            ("the servers could not be set up", CHECK_MACHINE)
        }
        (_, Some(Cause::Environment)) => ("a server or a command failed", CORRECT_SETUP),
        (_, Some(cause @ (Cause::Oom | Cause::WrongVersion | Cause::Toolchain))) => {
            ("the test could not run here", wording::next_step_for_cause(cause))
        }
        _ => ("ackproof could not complete the test", RUN_ALONE),
    };
    let reason = brief_reason(cell).unwrap_or_else(|| cell.reason.clone());
    Explanation { headline, reason, next_step: next_step.to_owned() }
}

fn step_for_undecided(obstacle: &Undecided) -> &'static str {
    match obstacle {
        Undecided::Incomparable(reason) => step_for_incomparable(reason),
        Undecided::Unfinished => RAISE_TIMEOUT,
        Undecided::Random(_) | Undecided::SplitWitness => CHECK_WITH_EXPECT,
        Undecided::Asks(_) => "add the lines in the reason to the service file",
        Undecided::Lacks(_) | Undecided::NeverHeld | Undecided::NeverOverlapped => RUN_ALONE,
    }
}

fn step_for_incomparable(reason: &Incomparable) -> &'static str {
    match reason {
        Incomparable::Unread | Incomparable::Witness(_) | Incomparable::OpenRequest(_) => RUN_ALONE,
        Incomparable::GaveUp(GiveUp::FailedStarts { .. }) | Incomparable::UnusableReference(_) => {
            CORRECT_SERVICE
        }
        Incomparable::GaveUp(GiveUp::DistantDueTime { .. }) | Incomparable::PendingJob { .. } => {
            "shorten the service's timer or lease for the test, or set --settle above it"
        }
        Incomparable::Unfinished(_) | Incomparable::GaveUp(_) => RAISE_TIMEOUT,
        Incomparable::UnusableProbe(_) => "correct the --probe or --reset command",
        Incomparable::TooLarge { .. } => "lower --volume, or add the table to --ignore",
        Incomparable::Seeded { .. } => "seed fewer rows, and the same ones in every run",
        Incomparable::Unstable { .. } => "add the columns or tables that vary to --ignore",
        Incomparable::UnstableAtScale { .. } => {
            "look for an unlocked read of that column; if it may vary, add it to --ignore"
        }
        Incomparable::Interleaved(_) | Incomparable::OrderDependent { .. } => CHECK_WITH_EXPECT,
        Incomparable::AwaitsRedrive { .. } => "pass the command that empties the DLQ as --redrive",
        Incomparable::UnprovenSource { .. } => COMPARE_EFFECTS,
    }
}

pub(super) fn brief_reason(cell: &CellReport) -> Option<String> {
    let notes = notes_of(cell)?;
    let reason = match &notes.ground.as_ref()?.ground {
        _ if cell.notes.setup_failure == Some(SetupFailure::TransactionDenied) => {
            String::from("the scenario publishes in transactions, which the cluster's ACLs deny")
        }
        Ground::UnusableService(text) | Ground::Stall(text) | Ground::Other(_, text) => {
            text.clone()
        }
        Ground::WrongClient => return None,
        Ground::UndecidedState(obstacle) => obstacle.to_string(),
        Ground::FailedCheck(finding)
        | Ground::UndecidedCheck(finding)
        | Ground::ProxyBypass(finding)
        | Ground::UnnoticedLoss(finding) => describe(finding),
    };
    Some(match notes.old_version {
        Some(comparison) => format!("{comparison}: {reason}"),
        None => reason,
    })
}

/// A failure in a few words, while the run continues. Its diagnosis follows at the end.
pub(crate) fn live_finding(cell: &CellReport) -> Option<String> {
    let failed = cell.findings.iter().filter(|one| one.result == FindingResult::Violated);
    // Events in a backlog are missing from the state too, but are not lost.
    let finding = failed.min_by_key(|one| one.check == "state")?;
    Some(if finding.check != "state" {
        describe(finding)
    } else if !cell.anomalies.lost.is_empty() {
        format!("{} lost", format_ids(&cell.anomalies.lost))
    } else if !cell.anomalies.duplicated.is_empty() {
        format!("{} processed twice", format_ids(&cell.anomalies.duplicated))
    } else {
        String::from("the final state differs")
    })
}

/// The checks of the broker's state name positions and destinations. The others name tables.
fn describe(finding: &Finding) -> String {
    let events = format_count(finding.events.len() as u64, "event");
    match (finding.check.as_str(), finding.result) {
        _ if is_past_end(finding) => String::from("offsets committed past the end of the topic"),
        ("drained", FindingResult::Violated) => format!("{events} not acknowledged"),
        ("settled", FindingResult::Violated) => format!("{events} changed after the final read"),
        ("drained" | "settled", _) => String::from("the service was not seen to finish its work"),
        _ => finding.observed.clone(),
    }
}
