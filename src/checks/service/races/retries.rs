//! Tells a retry after a conflict from a repetition that a fault or a redelivery caused. Both send
//! a statement again, so this needs the order of the requests, and not only their number.

use std::ops::Range;

use super::commits::commits;
use crate::checks::service::Histories;
use crate::evidence::History;
use crate::evidence::event::trace::{RequestTarget, TracedAction, TracedRequest};
use crate::evidence::event::{Event, Process};

/// Whether a process repeated a statement on its way to the event's commit, and the event still
/// took effect only once.
pub(super) fn is_retried(histories: Histories<'_>, event: &str) -> bool {
    let Histories { run, first, second } = histories;
    let Some(committed_us) = commit_times(run, event).into_iter().max() else { return false };
    if has_further_commit(histories, event) {
        return false;
    }
    statements(run).any(|request| {
        let serial = statements(first).chain(statements(second));
        let same = serial.filter(|other| other.target == request.target);
        let usual = same.flat_map(|other| other.times_by_event.values()).map(Vec::len).max();
        let mut times_us = request.times_by_event.get(event).cloned().unwrap_or_default();
        times_us.retain(|time_us| *time_us < committed_us);
        let (Some(usual), Some(&last_us)) = (usual, times_us.last()) else { return false };
        let restart_us = latest_restart_us(run, event, last_us);
        times_us.retain(|time_us| *time_us >= restart_us);
        if times_us.len() <= usual {
            return false;
        }
        let has_other_cause = has_fault_during(run, times_us[0]..last_us) || has_copies(run, event);
        !has_other_cause || is_overtaken(run, event, restart_us..last_us)
    })
}

pub(super) fn has_further_commit(histories: Histories<'_>, event: &str) -> bool {
    let [actual, first, second] = histories.all().map(|history| commit_times(history, event).len());
    actual > first.max(second)
}

/// Whether one process got the event twice, so that one batch can contain both messages.
pub(super) fn has_copies(run: &History, event: &str) -> bool {
    let mut receivers: Vec<&Process> = Vec::new();
    for record in run.records_for_event(event) {
        let Event::Delivered { process, .. } = &record.event else { continue };
        if receivers.contains(&process) {
            return true;
        }
        receivers.push(process);
    }
    false
}

fn statements(history: &History) -> impl Iterator<Item = &TracedRequest> {
    history
        .traced_requests()
        .filter(|request| matches!(request.target, RequestTarget::Statement(_)))
}

fn commit_times(history: &History, event: &str) -> Vec<u64> {
    let times_us = history.records_for_event(event).filter_map(|record| match &record.event {
        Event::Committed(write) => Some(write.committed_us),
        _ => None,
    });
    times_us.collect()
}

/// The work on an event starts again with each delivery, and after an injected error.
fn latest_restart_us(run: &History, event: &str, before_us: u64) -> u64 {
    let mut times_us = run.delivery_times(event);
    for record in run.records_for_event(event) {
        if let Event::Traced(step) = &record.event
            && matches!(step.action, TracedAction::SqlError(_))
            && run.affected_events().contains_key(event)
        {
            times_us.push(step.last_us);
        }
    }
    times_us.into_iter().filter(|time_us| *time_us < before_us).max().unwrap_or(0)
}

fn has_fault_during(run: &History, period_us: Range<u64>) -> bool {
    let mut faults = run.global_records().filter(|record| matches!(record.event, Event::Fault(_)));
    faults.any(|record| period_us.contains(&record.at_us))
}

/// Whether another event committed in this period, after the first statement of this one.
fn is_overtaken(run: &History, event: &str, period_us: Range<u64>) -> bool {
    let sent = statements(run).filter_map(|request| request.times_by_event.get(event));
    let began_us = sent.flatten().copied().filter(|time_us| period_us.contains(time_us)).min();
    let at_work_us = began_us.unwrap_or(period_us.end)..period_us.end;
    commits(run).iter().any(|write| {
        !write.event.is_empty() && write.event != event && at_work_us.contains(&write.committed_us)
    })
}
