//! Collects what the processes of a service do with each event, for the timeline: statements,
//! commits, errors, ACKs and publishes. It keeps no SQL, and only counts retries.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use parking_lot::Mutex;

use crate::evidence::event::Process;
use crate::evidence::event::trace::{TracedAction, TracedStep};
use crate::names::{ServerKind, kind_matches};
use crate::plan::Unit;
use crate::wire;

/// A larger workload is not traced, because that would multiply the size of its history.
const MAX_TRACED_EVENTS: u32 = 1000;
/// The default volume and the default upgrade of `try` must be traced, so that their failures have
/// a cause.
const MAX_TRACED_VOLUME: u32 = 5000;
const MAX_STEPS_PER_EVENT: usize = 40;

#[derive(Debug, Default)]
pub(crate) struct EventTrace(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    steps_by_event: BTreeMap<String, Vec<TracedStep>>,
    intercepting_faults: BTreeSet<String>,
}

pub(crate) fn is_traced(unit: &Unit) -> bool {
    let is_volume = unit.is_scaled() || unit.load_check().is_some();
    let limit = if is_volume { MAX_TRACED_VOLUME } else { MAX_TRACED_EVENTS };
    unit.services().next().is_some() && unit.workload.events <= limit
}

impl EventTrace {
    /// Reads the time under the lock, so that the steps of an event stay sorted.
    pub(crate) fn push(
        &self,
        now_us: impl Fn() -> u64,
        process: &Process,
        action: &TracedAction,
        events: &[String],
    ) {
        let mut state = self.0.lock();
        let seen_us = now_us();
        // An ACK lists an event twice if it was published twice.
        for event in BTreeSet::from_iter(events) {
            let step = TracedStep {
                event: event.clone(),
                process: process.clone(),
                action: action.clone(),
                count: 1,
                first_us: seen_us,
                last_us: seen_us,
            };
            append(state.steps_by_event.entry(event.clone()).or_default(), step);
        }
    }

    /// Notes that a fault has intercepted a frame, and returns whether that is its first.
    pub(crate) fn note_interception(&self, fault: &str) -> bool {
        self.0.lock().intercepting_faults.insert(fault.to_owned())
    }

    /// Removes all steps. Those of one event are in the order of their first frames.
    pub(crate) fn take_steps(&self) -> Vec<TracedStep> {
        mem::take(&mut self.0.lock().steps_by_event).into_values().flatten().collect()
    }
}

/// The meaning of a frame, if the timeline shows it. Deliveries have records of their own.
pub(crate) fn action_of(server: ServerKind, kind: &str) -> Option<TracedAction> {
    if server == ServerKind::Postgres {
        return match kind.split_once('+').unwrap_or((kind, "")) {
            ("Query" | "Execute" | "CopyDone", _) => Some(TracedAction::Statement),
            ("RollbackComplete", _) => Some(TracedAction::Rollback),
            ("ErrorResponse", code) => Some(TracedAction::SqlError(code.to_owned())),
            _ => kind_matches(kind, "CommitComplete").then_some(TracedAction::Commit),
        };
    }
    match kind {
        "ProduceRequest" | "Send" => Some(TracedAction::Publish),
        "OffsetCommitRequest" | "TxnOffsetCommitRequest" => Some(TracedAction::OffsetCommit),
        "RedeliverUnacknowledgedMessages" => Some(TracedAction::Nack),
        _ => wire::is_acknowledgment(server, kind).then_some(TracedAction::Ack),
    }
}

fn append(steps: &mut Vec<TracedStep>, step: TracedStep) {
    // A retry that fails in the same way only adds to the count of the first error.
    if matches!(step.action, TracedAction::SqlError(_))
        && let Some(index) = steps.iter().rposition(|earlier| !is_retry(earlier, &step.process))
        && is_same(&steps[index], &step)
    {
        steps.truncate(index + 1);
    }
    match steps.last_mut() {
        Some(last) if is_same(last, &step) => add_count(last, &step),
        _ => steps.push(step),
    }
    if steps.len() > MAX_STEPS_PER_EVENT {
        fold_middle(steps);
    }
}

/// Whether a step is one that this process takes between two failed attempts.
fn is_retry(step: &TracedStep, process: &Process) -> bool {
    let action = &step.action;
    step.process == *process
        && matches!(action, TracedAction::Statement | TracedAction::Rollback | TracedAction::Nack)
}

/// Removes the step in the middle, so that the first and the latest steps stay in order. It is
/// still counted if the first half has one like it.
fn fold_middle(steps: &mut Vec<TracedStep>) {
    let middle = steps.len() / 2;
    let removed = steps.remove(middle);
    if let Some(earlier) = steps[..middle].iter_mut().rfind(|step| is_same(step, &removed)) {
        add_count(earlier, &removed);
    }
}

fn is_same(first: &TracedStep, second: &TracedStep) -> bool {
    first.process == second.process && first.action == second.action
}

fn add_count(step: &mut TracedStep, repetition: &TracedStep) {
    step.count += repetition.count;
    step.last_us = repetition.last_us;
}

#[cfg(test)]
mod tests {
    use super::TracedAction::{Commit, OffsetCommit, Rollback, SqlError, Statement};
    use super::*;

    const FAILED_ATTEMPT: [&str; 5] =
        ["Bind", "Execute", "ErrorResponse+40P01", "Rollback", "RollbackComplete"];

    /// The steps of an event after these database frames, which are one microsecond apart.
    fn trace(kinds: &[&str]) -> Vec<TracedStep> {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let trace = EventTrace::default();
        for (seen_us, kind) in (0_u64..).zip(kinds) {
            if let Some(action) = action_of(ServerKind::Postgres, kind) {
                trace.push(|| seen_us, &process, &action, &[String::from("e-0007")]);
            }
        }
        trace.take_steps()
    }

    #[test]
    fn retries_add_to_the_count_of_the_first_error() {
        let mut kinds = FAILED_ATTEMPT.repeat(413);
        kinds.extend(["Query", "Execute", "Commit", "CommitComplete"]);
        let steps = trace(&kinds);
        let counts: Vec<_> = steps.iter().map(|step| (step.action.clone(), step.count)).collect();
        let error = SqlError(String::from("40P01"));
        let expected = [(Statement, 1), (error, 413), (Rollback, 1), (Statement, 2), (Commit, 1)];
        assert_eq!(counts, expected);
        assert_eq!((steps[1].first_us, steps[1].last_us), (2, 2062));
    }

    #[test]
    fn any_other_loop_is_bounded_and_keeps_its_counts() {
        let logged_attempt = ["Query+Commit", "ReadyForQuery+CommitComplete"];
        let steps = trace(&[&FAILED_ATTEMPT[..], &logged_attempt[..]].concat().repeat(1000));
        assert_eq!(steps.len(), MAX_STEPS_PER_EVENT);
        let commits = steps.iter().filter(|step| step.action == Commit);
        assert_eq!(commits.map(|step| step.count).sum::<u64>(), 1000);
        assert_eq!(steps.last().map(|step| step.first_us), Some(6999));
    }

    #[test]
    fn only_requests_to_the_broker_are_steps() {
        assert_eq!(action_of(ServerKind::Kafka, "OffsetCommitRequest"), Some(OffsetCommit));
        assert_eq!(action_of(ServerKind::Pulsar, "Ack"), Some(TracedAction::Ack));
        assert_eq!(action_of(ServerKind::Pulsar, "AckResponse"), None);
        assert_eq!(action_of(ServerKind::Kafka, "FetchResponse"), None);
    }
}
