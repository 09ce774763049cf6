//! Finds what a comparison cannot show: problems of the fault-free run itself that lose no event.
//! They never change a verdict.

use std::collections::BTreeSet;
use std::fmt;

use super::batching::{Batching, Dependence};
use super::dead_letters::dlq_events;
use super::kinds::kinds;
use super::recorded_tables;
use crate::checks::{format_count, format_ids};
use crate::evidence::History;
use crate::evidence::event::trace::{TracedAction, describe_error_code};
use crate::evidence::event::{Event, Exit, Process};
use crate::names::EventSet;

/// Correct services provoke these: a unique violation, a serialization failure, a deadlock, a
/// lock that is taken, and any statement after one of them.
const ROUTINE_SQL_STATES: [&str; 6] = ["23505", "23000", "40001", "40P01", "55P03", "25P02"];
/// Likewise "not found" and "already exists".
const ROUTINE_STATUSES: [u16; 2] = [404, 409];

kinds! {
    enum WarningKind {
        Crash => "crash",
        RefusedRequest => "refused-request",
        UnfinishedWork => "unfinished-work",
        ChangedBody => "changed-body",
        Batching => "batching",
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Warning {
    Crashed { process: Process, exit: Exit, exits: usize },
    Refused { refusals: BTreeSet<Refusal>, events: BTreeSet<String> },
    DeadLettered(BTreeSet<String>),
    ChangedBody { endpoint: String, events: BTreeSet<String> },
    Batching(Vec<(String, Dependence)>),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("{}", describe_error_code(.state))]
    Sql { state: String },
    #[error("status {status} from `{endpoint}`")]
    Http { endpoint: String, status: u16 },
}

impl Refusal {
    pub(super) fn is_routine(&self) -> bool {
        matches!(self, Self::Sql { state } if ROUTINE_SQL_STATES.contains(&state.as_str()))
    }
}

pub(crate) fn of_fault_free_run(history: &History) -> Vec<Warning> {
    let warnings = [crashes(history), refusals(history), dead_letters(history)];
    warnings.into_iter().flatten().collect()
}

pub(crate) fn of_batching(batching: &Batching) -> Option<Warning> {
    (!batching.dependences.is_empty()).then(|| Warning::Batching(batching.dependences.clone()))
}

fn describe_dependence((table, dependence): &(String, Dependence)) -> String {
    match dependence {
        Dependence::Columns(names) => format!("{table} without {}", format_ids(names)),
        Dependence::Totals(names) => format!("only the sums of {} in {table}", format_ids(names)),
        Dependence::LatestPerKey => format!("only the latest message of each key in {table}"),
        Dependence::Snapshots(key) => format!("only the last snapshot of each {key} in {table}"),
        Dependence::Rows => format!("nothing in {table}"),
    }
}

/// For an older plan, in which this is no risk.
pub(crate) fn changed_body(history: &History) -> Option<Warning> {
    let call = history.http_calls().find(|call| call.changes_body)?;
    let events = call.events.iter().cloned().collect();
    Some(Warning::ChangedBody { endpoint: call.endpoint.clone(), events })
}

/// An exit of a service's process with a signal, or with a code other than 0.
pub(super) struct Crash<'a> {
    pub(super) at_us: u64,
    process: &'a Process,
    exit: Exit,
}

/// The crashes after the first delivery. A process may exit at start-up because another one has not
/// yet created its tables.
pub(super) fn crashes_at_work(history: &History) -> impl Iterator<Item = Crash<'_>> {
    let records = history.records().iter();
    let at_work = records.skip_while(|record| !matches!(record.event, Event::Delivered { .. }));
    at_work.filter_map(|record| match &record.event {
        Event::ServiceExited { process, exit, .. } if *exit != Exit::Code(0) => {
            Some(Crash { at_us: record.at_us, process, exit: *exit })
        }
        _ => None,
    })
}

fn crashes(history: &History) -> Option<Warning> {
    let mut crashes = crashes_at_work(history);
    let Crash { process, exit, .. } = crashes.next()?;
    Some(Warning::Crashed { process: process.clone(), exit, exits: 1 + crashes.count() })
}

pub(super) fn refusals(history: &History) -> Option<Warning> {
    let mut refused: Vec<(Refusal, &[String])> = Vec::new();
    for event in history.events() {
        match event {
            Event::Traced(step) => {
                if let TracedAction::SqlError(state) = &step.action
                    && !ROUTINE_SQL_STATES.contains(&state.as_str())
                {
                    let refusal = Refusal::Sql { state: state.clone() };
                    refused.push((refusal, std::slice::from_ref(&step.event)));
                }
            }
            Event::HttpCall(call) if is_refusal(&call.method, call.status) => {
                let refusal =
                    Refusal::Http { endpoint: call.endpoint.clone(), status: call.status };
                refused.push((refusal, call.events.as_slice()));
            }
            _ => {}
        }
    }
    // A poison message is meant to be refused, and takes the rest of its batch with it.
    let poison = history.event_ids(EventSet::Poison);
    let of_poison = refused.iter().filter(|(_, ids)| ids.iter().any(|id| poison.contains(id)));
    let intended: BTreeSet<Refusal> = of_poison.map(|(refusal, _)| refusal.clone()).collect();
    refused.retain(|(refusal, _)| !intended.contains(refusal));
    let events = refused.iter().flat_map(|(_, ids)| ids.iter().cloned()).collect();
    let refusals: BTreeSet<Refusal> = refused.into_iter().map(|(refusal, _)| refusal).collect();
    (!refusals.is_empty()).then_some(Warning::Refused { refusals, events })
}

pub(super) fn is_refusal(method: &str, status: u16) -> bool {
    let is_unknown_route = method == "POST" && status == 404;
    is_unknown_route || status >= 400 && !ROUTINE_STATUSES.contains(&status)
}

fn dead_letters(history: &History) -> Option<Warning> {
    let events = &dlq_events(recorded_tables(history)) & &history.event_ids(EventSet::Healthy);
    (!events.is_empty()).then_some(Warning::DeadLettered(events))
}

impl Warning {
    pub(crate) fn kind(&self) -> WarningKind {
        match self {
            Self::Crashed { .. } => WarningKind::Crash,
            Self::Refused { .. } => WarningKind::RefusedRequest,
            Self::DeadLettered(_) => WarningKind::UnfinishedWork,
            Self::ChangedBody { .. } => WarningKind::ChangedBody,
            Self::Batching(_) => WarningKind::Batching,
        }
    }

    pub(crate) fn events(&self) -> BTreeSet<String> {
        match self {
            Self::Crashed { .. } | Self::Batching(_) => BTreeSet::new(),
            Self::Refused { events, .. }
            | Self::ChangedBody { events, .. }
            | Self::DeadLettered(events) => events.clone(),
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crashed { process, exit, exits } => {
                let times = format_count(*exits as u64, "time");
                write!(f, "without faults, the service crashed {times}: {process} with {exit}")
            }
            Self::Refused { refusals, events } => {
                let errors: Vec<String> = refusals.iter().map(ToString::to_string).collect();
                write!(f, "without faults, requests failed with {}", errors.join(", "))?;
                if events.is_empty() { Ok(()) } else { write!(f, ", for {}", format_ids(events)) }
            }
            Self::DeadLettered(events) => {
                write!(f, "without faults, {} went to the DLQ", format_ids(events))
            }
            Self::Batching(dependences) => {
                let parts = Vec::from_iter(dependences.iter().map(describe_dependence));
                let cause = "the state depends on batching or on the order across keys";
                write!(f, "{cause}, so the comparison uses {}", parts.join(", and "))
            }
            Self::ChangedBody { endpoint, .. } => write!(
                f,
                "a request to `{endpoint}` repeated an idempotency key with another body, which \
                 real APIs reject; send the same body in every attempt"
            ),
        }
    }
}
