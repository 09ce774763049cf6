//! Finds the event at which a service is stuck, and the service's last error.

use std::collections::BTreeSet;

use super::cause::{CauseKind, LikelyCause};
use super::servers::{crashes_after_change, stops_after_failover};
use super::step::{ErrorKind, Step};
use super::trace::Trace;
use crate::checks::service::liveness::{self, Defect};
use crate::checks::{AlwaysOn, Finding, FindingResult};
use crate::evidence::event::{Event, Process};
use crate::names::interaction::Operation;

const ERROR_WORDS: [&str; 6] = ["error", "exception", "fail", "fatal", "panic", "refused"];
const QUIET_LEVELS: [&str; 2] = ["debug", "info"];
const MAX_LINE_CHARS: usize = 300;
/// A fault explains a second attempt, but not a third.
const LOOP_ATTEMPTS: u64 = 3;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Stall {
    /// The first event that is not done.
    pub(crate) event: Option<String>,
    /// The process that had it last, or else the last one that had any.
    pub(crate) process: Option<Process>,
    pub(crate) deliveries: usize,
    /// The last request for the event that failed.
    pub(crate) failure: Option<Step>,
    /// The last line of the service's output that looks like an error.
    pub(crate) last_error: Option<String>,
}

impl Stall {
    pub(super) fn find(trace: &Trace<'_>, findings: &[Finding]) -> Self {
        // Another instance has finished its events.
        if let Some(process) = dead_instance(trace) {
            return Self { process: Some(process), ..Self::default() };
        }
        let event = first_stuck_event(trace, findings);
        let steps = event.map(|event| trace.steps(event)).unwrap_or_default();
        let last_step = steps.last().or_else(|| trace.all_steps().max_by_key(|step| step.last_us));
        let last_output = trace.history.global_events().rev().find_map(|event| match event {
            Event::ServiceExited { process, output, .. } => {
                let had_event = steps.iter().any(|step| step.process == *process);
                (had_event || steps.is_empty()).then_some(output)
            }
            _ => None,
        });
        let last_error =
            last_output.and_then(|output| error_line(output).or(output.lines().next_back()));
        let failures = steps.iter().filter(|step| step.error_kind().is_some());
        Self {
            event: event.map(str::to_owned),
            process: last_step.map(|step| step.process.clone()),
            deliveries: steps.iter().filter(|step| step.is(Operation::Deliver)).count(),
            failure: failures.max_by_key(|step| step.last_us).cloned(),
            last_error: last_error.map(shorten),
        }
    }

    /// Takes the last error from the log of `process`. A history has output only after an exit.
    pub(crate) fn read_log(&mut self, log: &str) {
        if let Some(line) = error_line(log) {
            self.last_error = Some(shorten(line));
        }
    }

    pub(super) fn cause(&self, trace: &Trace<'_>) -> Option<LikelyCause> {
        let Some(event) = self.event.as_deref() else { return dies_in_rebalance(trace) };
        self.after_error(trace)
            .or_else(|| endless_retry(trace, event))
            .or_else(|| stops_after_rebalance(trace, event))
            .or_else(|| stops_after_failover(trace, event))
            .or_else(|| never_acknowledged(trace, event))
            .or_else(|| crashes_after_change(trace))
            .or_else(|| {
                let is_shown = liveness::defect(trace.history)? == Defect::NeverAcknowledges;
                is_shown.then(|| LikelyCause::new(CauseKind::NeverAcknowledged, trace, event))
            })
    }

    fn after_error(&self, trace: &Trace<'_>) -> Option<LikelyCause> {
        let Some(failure) = self.failure.as_ref().filter(|step| step.is_work()) else {
            return skipped_after_error(trace, self.event.as_deref()?);
        };
        let steps = trace.steps(&failure.event);
        let mut later = steps.iter().filter(|step| step.first_us > failure.last_us);
        if later.clone().any(|step| step.has_effect() || step.is(Operation::Acknowledge)) {
            return None;
        }
        let is_running = trace.exit(&failure.process).is_none();
        let kind = match failure.error_kind()? {
            ErrorKind::Conflict => CauseKind::of_conflict(steps.iter().any(Step::has_effect)),
            ErrorKind::Aborted => CauseKind::MissingRollback,
            ErrorKind::Other if is_running && failure.count == 1 && !later.any(Step::is_work) => {
                CauseKind::NoRetry
            }
            ErrorKind::Other => return None,
        };
        Some(LikelyCause::new(kind, trace, &failure.event))
    }
}

fn dead_instance(trace: &Trace<'_>) -> Option<Process> {
    let Defect::DeadInstance { instances } = liveness::defect(trace.history)? else { return None };
    instances.into_iter().next()
}

/// Shown with the last event that the instance has worked on.
fn dies_in_rebalance(trace: &Trace<'_>) -> Option<LikelyCause> {
    let instance = dead_instance(trace)?;
    let steps = trace.all_steps().filter(|step| step.process == instance && step.is_work());
    let last = steps.max_by_key(|step| step.last_us)?;
    Some(LikelyCause::new(CauseKind::StopsAfterRebalance, trace, &last.event))
}

/// A running process has got over the error of another event, but never began this one.
fn skipped_after_error(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    let delivery = trace.steps(event).last().filter(|step| step.is(Operation::Deliver))?;
    let failure = trace.failure_after(delivery)?;
    let failed_steps = trace.steps(&failure.event);
    let has_recovered = failed_steps
        .iter()
        .any(|step| step.is(Operation::Acknowledge) && step.last_us > failure.last_us);
    // The absence of work shows nothing if the service's requests have no event ids.
    let is_shown = has_recovered && failure.has_id && trace.exit(&delivery.process).is_none();
    is_shown
        .then(|| LikelyCause::new(CauseKind::SkippedAfterError, trace, event).related_to(failure))
}

/// The poison message is attempted again and again, and never passed on although it could be.
fn endless_retry(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    let steps = trace.steps(event);
    let deliveries = steps.iter().filter(|step| step.is(Operation::Deliver)).count() as u64;
    let failures: u64 = steps.iter().filter(|step| step.is_failure()).map(|step| step.count).sum();
    let gives_up =
        |step: &Step| matches!(step.operation, Operation::Publish | Operation::Acknowledge);
    let is_shown = trace.planned(event)?.poison
        && deliveries.max(failures) >= LOOP_ATTEMPTS
        && trace.absent.is_empty()
        && !steps.iter().any(gives_up);
    is_shown.then(|| LikelyCause::new(CauseKind::EndlessRetry, trace, event))
}

/// A consumer that still runs had fetched before it was removed from its group, but not since.
fn stops_after_rebalance(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    // The clean-up also evicts a consumer, if it had to kill it.
    let records = trace.history.records_during_work();
    let eviction = records.filter(|record| matches!(record.event, Event::Evicted { .. })).last()?;
    let deliveries = trace.all_steps().filter(|step| step.is(Operation::Deliver));
    let last = deliveries.max_by_key(|step| step.first_us)?;
    let has_failed = trace.steps(event).iter().any(Step::is_failure);
    let is_shown =
        last.first_us < eviction.at_us && trace.exit(&last.process).is_none() && !has_failed;
    is_shown
        .then(|| LikelyCause::new(CauseKind::StopsAfterRebalance, trace, event).related_to(last))
}

/// The process that finished the event has since gone on to a later one, without an ACK for it.
fn never_acknowledged(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    let steps = trace.steps(event);
    let finish = steps.iter().rfind(|step| step.is_work()).filter(|step| !step.is_blocked())?;
    let has_ack = steps.iter().any(|step| step.operation == Operation::Acknowledge);
    let later = trace.all_steps().find(|step| {
        (step.is(Operation::Acknowledge) || step.has_effect())
            && step.process == finish.process
            && step.first_us >= finish.last_us
            && trace.is_behind(&step.event, event)
    })?;
    let is_running = trace.exit(&finish.process).is_none();
    (steps.iter().any(Step::has_effect) && !has_ack && (is_running || !later.has_effect()))
        .then(|| LikelyCause::new(CauseKind::NeverAcknowledged, trace, event).related_to(later))
}

/// An event that failed or was begun comes before those that only wait in the same backlog.
fn first_stuck_event<'a>(trace: &'a Trace<'_>, findings: &[Finding]) -> Option<&'a str> {
    let failed = findings.iter().filter(|finding| {
        let is_about_progress = ["drained", AlwaysOn::HotLoop.name()].contains(&&*finding.check);
        is_about_progress && finding.result == FindingResult::Violated
    });
    let named: BTreeSet<&str> =
        failed.flat_map(|finding| &finding.events).map(String::as_str).collect();
    let has_requests = trace.all_steps().any(|step| step.operation != Operation::Deliver);
    let is_stuck = |event: &&str| {
        if !named.is_empty() || !has_requests {
            return named.contains(event);
        }
        let last = trace.steps(event).iter().rfind(|step| !step.is_work());
        last.is_none_or(|step| !step.is(Operation::Acknowledge))
    };
    trace.events().filter(is_stuck).min_by_key(|event| {
        let steps = trace.steps(event);
        let has_failed = steps.iter().any(|step| step.error_kind().is_some());
        let last_work = steps.iter().rfind(|step| step.is_work());
        let is_committed = last_work.is_some_and(|step| step.operation == Operation::Commit);
        (!has_failed, is_committed)
    })
}

/// Leaves out indented lines, which are the frames of a stack trace, and whatever follows a quiet
/// log level, such as the name of the topic `payment.failed`.
fn error_line(output: &str) -> Option<&str> {
    output.lines().rfind(|line| {
        let lower_case = line.to_lowercase();
        let words = lower_case.split(|one: char| !one.is_alphanumeric() && one != '_');
        let mut loud_words = words.take_while(|word| !QUIET_LEVELS.contains(word));
        !line.starts_with(char::is_whitespace)
            && loud_words.any(|word| ERROR_WORDS.iter().any(|error| word.contains(error)))
    })
}

fn shorten(line: &str) -> String {
    line.chars().take(MAX_LINE_CHARS).collect()
}
