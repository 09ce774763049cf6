//! The entries for what a service did with an event: the steps that the proxy saw, and the tables
//! that its commits wrote according to the audit table.

use std::collections::{BTreeMap, BTreeSet};

use super::{ServiceTimeline, Step};
use crate::checks::format_count;
use crate::checks::service::failed_requests::{may_follow_message, request_in_flight};
use crate::evidence::History;
use crate::evidence::event::http::HttpCall;
use crate::evidence::event::trace::TracedAction::{
    Ack, Commit, Nack, OffsetCommit, Publish, Rollback, SqlError, Statement,
};
use crate::evidence::event::trace::{RequestTarget, describe_error_code};
use crate::evidence::event::{CommittedWrite, Event, Process, TracedStep};
use crate::verdict::timeline::TimelineEntry;
use crate::verdict::timeline::entries::TimelineBuilder;

/// How late the time of a write can be on a busy machine.
const CLOCK_ERROR_US: u64 = 100_000;
/// Statements that follow each other within this time share an entry.
const BURST_US: u64 = 1_000_000;

pub(super) fn of_event<'a>(history: &'a History, event: &str) -> Vec<&'a TracedStep> {
    history.records_for_event(event).filter_map(|record| as_step(&record.event)).collect()
}

fn as_step(event: &Event) -> Option<&TracedStep> {
    if let Event::Traced(step) = event { Some(step) } else { None }
}

fn writes_of<'a>(history: &'a History, event: &str) -> Vec<&'a CommittedWrite> {
    let writes = history.records_for_event(event).filter_map(|record| match &record.event {
        Event::Committed(write) => Some(write),
        _ => None,
    });
    writes.collect()
}

pub(super) fn traced(
    timeline: &ServiceTimeline<'_>,
    builder: &TimelineBuilder<'_>,
    faults: &[TimelineEntry],
) -> Vec<Step> {
    let (history, event) = (timeline.history, timeline.event);
    let all_steps: Vec<&TracedStep> = history.events().filter_map(as_step).collect();
    let mut steps = of_event(history, event);
    steps.retain(|step| timeline.is_service(&step.process));

    let is_heartbeat = |write: &CommittedWrite| {
        write.commands_and_tables().all(|(_, table)| timeline.check_in_tables.contains(table))
    };
    let mut writes_without_id = writes_of(history, "");
    writes_without_id.retain(|write| !is_heartbeat(write));

    let mut entries = Vec::new();
    let mut write_by_step: BTreeMap<usize, &CommittedWrite> = BTreeMap::new();
    for write in writes_of(history, event).into_iter().chain(writes_without_id) {
        match commit_index(&steps, write) {
            Some(index) if !write_by_step.contains_key(&index) => {
                write_by_step.insert(index, write);
            }
            _ if write.event == *event || may_belong_to(event, write, history, &all_steps) => {
                entries.push(write_step(write, builder));
            }
            _ => {}
        }
    }
    for (index, step) in steps.iter().enumerate().filter(|(_, step)| !has_details(step, history)) {
        let write = write_by_step.get(&index).copied();
        let ends = ends_of(step, builder);
        for (at_us, text) in describe_step(step, write, faults) {
            let entry = Step::work(at_us, Some(&step.process), &text, event, ends);
            // The number of repetitions varies between any two runs.
            entries.push(Step { is_work: at_us == step.first_us, ..entry });
        }
    }
    entries
}

/// Whether the history also has the step's statements or topics, which are then shown instead.
fn has_details(step: &TracedStep, history: &History) -> bool {
    history.traced_requests().any(|request| {
        let is_same_kind = matches!(
            (&step.action, &request.target),
            (Statement, RequestTarget::Statement(_)) | (Publish, RequestTarget::Topic(_))
        );
        is_same_kind
            && request.process == step.process
            && request.times_by_event.contains_key(&step.event)
    })
}

/// The first commit and the first publish for a later event of the same key, if the event has its
/// own after that. Nothing else in the timeline of one event shows a reordering.
pub(super) fn overtakers(
    timeline: &ServiceTimeline<'_>,
    builder: &TimelineBuilder<'_>,
) -> Vec<Step> {
    let history = timeline.history;
    let mut planned = history.planned_events();
    let Some(own) = planned.find(|one| one.event == *timeline.event) else { return Vec::new() };
    let successors = planned.filter(|later| later.key == own.key);
    let later_steps = Vec::from_iter(successors.flat_map(|later| of_event(history, &later.event)));
    let own_steps = of_event(history, timeline.event);
    let stages = BTreeSet::from_iter(own_steps.iter().map(|step| timeline.stage(&step.process)));
    let kinds = stages
        .into_iter()
        .flat_map(|stage| [(stage, Commit, "commits"), (stage, Publish, "publishes")]);
    let overtakers = kinds.filter_map(|(stage, action, verb)| {
        let has_action = |step: &&&TracedStep| {
            step.action == action
                && timeline.is_service(&step.process)
                && timeline.stage(&step.process) == stage
        };
        let own_us = own_steps.iter().filter(has_action).map(|step| step.last_us).max()?;
        let first = later_steps.iter().filter(has_action).min_by_key(|step| step.first_us)?;
        let text = format!("{verb} {}, a later event of the same key", first.event);
        let ends = ends_of(first, builder);
        let step = Step::work(first.first_us, Some(&first.process), &text, &first.event, ends);
        // Before a mere repetition, the later event is in its right place.
        let is_work = own_steps.iter().filter(has_action).all(|own| own.first_us > first.first_us);
        (first.first_us < own_us).then_some(Step { is_work, ..step })
    });
    overtakers.collect()
}

fn is_writer(process: &Process, write: &CommittedWrite) -> bool {
    write.process.as_ref().is_none_or(|writer| writer == process)
}

/// The step that confirmed a write: the commit that follows the last statement before it.
fn commit_index(steps: &[&TracedStep], write: &CommittedWrite) -> Option<usize> {
    let statement_index = steps.iter().rposition(|step| {
        step.action == Statement
            && step.first_us <= write.committed_us
            && is_writer(&step.process, write)
    })?;
    let end_index = (statement_index..steps.len()).find(|index| {
        let step = steps[*index];
        matches!(step.action, Commit | Rollback | SqlError(_)) && is_writer(&step.process, write)
    })?;
    let end = steps[end_index];
    // A later write without an event id is more likely to be the next transaction.
    let tolerance_us = if write.event.is_empty() { 0 } else { CLOCK_ERROR_US };
    let is_in_time = write.committed_us <= end.first_us.saturating_add(tolerance_us);
    (end.action == Commit && is_in_time).then_some(end_index)
}

/// Whether a write without an event id can be work for this event. Its process must have received
/// the event, and either handle it just before or after the write, or never get to it.
fn may_belong_to(
    event: &str,
    write: &CommittedWrite,
    history: &History,
    all_steps: &[&TracedStep],
) -> bool {
    if !all_steps.is_empty()
        && let Some(process) = &write.process
        && let Some(requested) = request_in_flight(history, process, write.committed_us)
        && !may_follow_message(history, write)
    {
        return requested == event;
    }
    let was_received = history.records_for_event(event).any(|record| {
        let Event::Delivered { process, .. } = &record.event else { return false };
        record.at_us <= write.committed_us && is_writer(process, write)
    });
    // In a workload that is too large to trace, every later write would qualify.
    if !was_received || all_steps.is_empty() {
        return false;
    }
    let writer_steps = all_steps.iter().filter(|step| is_writer(&step.process, write));
    let times = writer_steps.clone().map(|step| step.first_us);
    let previous_us = times.clone().filter(|at_us| *at_us <= write.committed_us).max();
    let next_us = times.filter(|at_us| *at_us > write.committed_us).min();
    let event_times: Vec<u64> =
        writer_steps.filter(|step| step.event == event).map(|step| step.first_us).collect();
    if event_times.is_empty() {
        return next_us.is_none();
    }
    previous_us.into_iter().chain(next_us).any(|at_us| event_times.contains(&at_us))
}

/// The step for a write whose commit was not traced.
fn write_step(write: &CommittedWrite, builder: &TimelineBuilder<'_>) -> Step {
    let writer = write.process.as_ref();
    let from = writer.and_then(|process| builder.worker_index(process));
    let ends = (from, Some(builder.database_index()));
    let step = Step::work(write.committed_us, writer, &describe_write(write), &write.event, ends);
    if write.event.is_empty() { step.without_id() } else { step }
}

pub(super) fn call_step(
    timeline: &ServiceTimeline<'_>,
    call: &HttpCall,
    at_us: u64,
    builder: &TimelineBuilder<'_>,
) -> Step {
    let HttpCall { process, endpoint, method, status, .. } = call;
    let effect = if call.is_effect { "an effect" } else { "no new effect" };
    let text = format!("sends HTTP {method} to {endpoint}: status {status}, {effect}");
    let from = process.as_ref().and_then(|process| builder.worker_index(process));
    let mut step = Step::work(at_us, process.as_ref(), &text, timeline.event, (from, None));
    let has_request_step = timeline
        .history
        .traced_requests()
        .any(|request| Some(&request.process) == process.as_ref());
    if has_request_step {
        step.process = None;
        step.entry.words = format!("{endpoint} handles the {method}: status {status}, {effect}");
    }
    step
}

fn describe_write(write: &CommittedWrite) -> String {
    format!("commits {}", write.changes.join(", "))
}

/// The time and the text of a step, and then those of its repetitions.
fn describe_step(
    step: &TracedStep,
    write: Option<&CommittedWrite>,
    faults: &[TimelineEntry],
) -> Vec<(u64, String)> {
    let period = step.first_us..step.last_us;
    let is_burst = step.last_us.saturating_sub(step.first_us) < BURST_US
        && !faults.iter().any(|fault| period.contains(&fault.at_us));
    let text = match (&step.action, write) {
        (Statement, _) if is_burst => {
            let statements = format_count(step.count, "statement");
            return vec![(step.first_us, format!("sends {statements}"))];
        }
        (Statement, _) => String::from("sends 1 statement"),
        (Commit, Some(write)) => describe_write(write),
        (Commit, None) => String::from("commits, with no write recorded for it"),
        (Rollback, _) => String::from("rolls back"),
        (SqlError(code), _) => {
            format!("fails with {}{}", describe_error_code(code), error_name(code))
        }
        (Publish, _) => String::from("sends a message with it"),
        (OffsetCommit, _) => String::from("sends an offset commit"),
        (Ack, _) => String::from("sends an ACK"),
        (Nack, _) => String::from("asks for a redelivery"),
    };
    if step.count < 2 {
        return vec![(step.first_us, text)];
    }
    let repeats = format_count(step.count - 1, "more time");
    let repeat_text = match step.action {
        Statement => format!("sends {}", format_count(step.count - 1, "more statement")),
        Commit => format!("commits {repeats}"),
        SqlError(_) => format!("fails {repeats}"),
        _ => format!("{text} {repeats}"),
    };
    vec![(step.first_us, text), (step.last_us, repeat_text)]
}

/// The names of common errors, in brackets.
fn error_name(code: &str) -> &'static str {
    match code {
        "1205" => " (lock wait timeout)",
        "1290" => " (read-only server)",
        "23000" => " (constraint violation)",
        "23505" => " (unique violation)",
        "25006" => " (read-only transaction)",
        "25P02" => " (transaction is aborted)",
        "40001" => " (serialization failure)",
        "40P01" => " (deadlock)",
        "42P01" | "42S02" => " (undefined table)",
        "57014" => " (statement timeout or cancellation)",
        _ => "",
    }
}

fn ends_of(step: &TracedStep, builder: &TimelineBuilder<'_>) -> (Option<usize>, Option<usize>) {
    let worker = builder.worker_index(&step.process);
    let database = Some(builder.database_index());
    match step.action {
        Statement | Commit | Rollback => (worker, database),
        SqlError(_) => (database, worker),
        Publish | OffsetCommit | Ack | Nack => (worker, Some(builder.broker_index())),
    }
}
