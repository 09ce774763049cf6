//! The risks `no-timeout`, `slow-handler`, `blocking-retry` and `idle-exit`: how a service waits
//! while a fault or a gap in its traffic lasts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Assessment, Evidence};
use crate::checks::completion::limits::REACTION;
use crate::checks::service::Histories;
use crate::checks::spec::interaction::{Action, InteractionFault};
use crate::evidence::History;
use crate::evidence::event::trace::TracedAction;
use crate::evidence::event::{Event, Exit, FaultStage, Record};
use crate::names::event_id::event_id;
use crate::names::interaction::{Dependency, Operation};

/// A client that outlasts a shorter hold may well have a timeout.
const MIN_HOLD_S: u64 = REACTION.as_secs();

fn rounded_seconds(us: u64) -> u64 {
    us.saturating_add(500_000) / 1_000_000
}

pub(super) fn no_timeout(fault: &InteractionFault, history: &History) -> Option<Assessment> {
    let withholds_response = matches!(fault.action, Action::NoResponse | Action::Timeout);
    if !withholds_response || fault.at.dependency != Dependency::Http {
        return None;
    }
    history.fault_steps(&fault.id).find_map(|(_, stage)| match stage {
        FaultStage::Held { reached: true, .. } => Some(Assessment::Absent),
        FaultStage::Held { held_us, .. } => {
            let waited_s = rounded_seconds(*held_us);
            let evidence = Evidence::KeptWaiting { request: fault.at.clone(), waited_s };
            (waited_s >= MIN_HOLD_S).then_some(Assessment::Observed(evidence))
        }
        _ => None,
    })
}

pub(super) fn idle_exit(history: &History) -> Assessment {
    let exited = history.global_events().find_map(|event| match event {
        Event::ServiceExited { process, exit: Exit::Code(0), .. } => Some(process.worker.clone()),
        _ => None,
    });
    exited.map_or(Assessment::Absent, |worker| Assessment::Observed(Evidence::Exited { worker }))
}

/// Observed if the event came again after both slow attempts, as it would after any number.
pub(super) fn slow_handler(fault: &InteractionFault, history: &History) -> Option<Assessment> {
    let event = event_id(fault.event.filter(|_| fault.action == Action::Outlast)?);
    let holds_us = history.fault_steps(&fault.id).filter_map(|(_, stage)| match stage {
        FaultStage::Held { held_us, .. } => Some(*held_us),
        _ => None,
    });
    match (Vec::from_iter(holds_us).as_slice(), history.delivery_times(&event).len()) {
        ([_, held_us], 3..) => {
            let held_s = rounded_seconds(*held_us);
            Some(Assessment::Observed(Evidence::Repeated { event, held_s }))
        }
        ([_], 1) | ([_, _], _) => Some(Assessment::Absent),
        _ => None,
    }
}

/// Observed if other keys had work throughout the second half of the errors, and finished none.
pub(super) fn blocking_retry(
    fault: &InteractionFault,
    histories: Histories<'_>,
) -> Option<Assessment> {
    let Histories { run: history, first: reference, .. } = histories;
    let event = event_id(fault.event?);
    let period = failing_period(fault, &event, history)?;
    let lasted_us = period.end.saturating_sub(period.start);
    let middle_us = period.start + lasted_us / 2;
    // Requests succeed again just before the end is recorded.
    let end_us = period.end - lasted_us / 10;

    let failing_key = &history.planned_events().find(|planned| planned.event == event)?.key;
    let later_events = history.planned_events().skip_while(|planned| planned.event != event);
    let finish_times_us = finish_times(history);
    let mut waiting = BTreeSet::new();
    let mut last_progress_us = None;
    for planned in later_events.skip(1) {
        let has_other_key = planned.key.is_empty() || planned.key != *failing_key;
        let Some(&finished_us) = finish_times_us.get(planned.event.as_str()) else { continue };
        if !has_other_key || finished_us < period.start {
            continue;
        }
        if finished_us < end_us {
            last_progress_us = last_progress_us.max(Some(finished_us));
        } else if arrival_time(history, &planned.event).is_some_and(|at_us| at_us < middle_us) {
            waiting.insert(planned.event.clone());
        }
    }
    if waiting.is_empty() || last_progress_us > Some(middle_us) {
        return last_progress_us.map(|_| Assessment::Absent);
    }
    // A request without an id fails for the other events too, so they could not have finished.
    if fault.without_id {
        return None;
    }
    // A service that pauses as long without faults may only be slow.
    if longest_pause_us(reference) >= end_us.saturating_sub(middle_us) {
        return None;
    }
    let lasted_s = rounded_seconds(lasted_us);
    let request = fault.at.clone();
    Some(Assessment::Observed(Evidence::Blocked { request, event, lasted_s, waiting }))
}

/// When the requests of this event failed, unless those of another event failed with them.
fn failing_period(fault: &InteractionFault, event: &str, history: &History) -> Option<Range<u64>> {
    let is_shared = matches!(fault.at.operation, Operation::Deliver | Operation::Acknowledge);
    if fault.action != Action::LastingError || fault.then.is_some() || is_shared {
        return None;
    }
    let mut start_us = None;
    let mut end_us = None;
    for (at_us, stage) in history.fault_steps(&fault.id) {
        match stage {
            FaultStage::Triggered { .. } => start_us = start_us.or(Some(at_us)),
            FaultStage::OutageEnded { .. } => end_us = Some(at_us),
            FaultStage::FrameInjected { events, .. } if events.iter().any(|id| id != event) => {
                return None;
            }
            _ => {}
        }
    }
    Some(start_us?..end_us?)
}

/// When the event was first known to be in the topic.
fn arrival_time(history: &History, event: &str) -> Option<u64> {
    let is_arrival =
        |record: &&Record| matches!(record.event, Event::ClaimResult(_) | Event::Delivered { .. });
    history.records_for_event(event).find(is_arrival).map(|record| record.at_us)
}

/// When each event had had each kind of its effects once. A repeated effect does not move that.
fn finish_times(history: &History) -> BTreeMap<&str, u64> {
    let mut effects: Vec<(u64, &str, &str)> = Vec::new();
    for Record { at_us, event, .. } in history.records() {
        match event {
            Event::Committed(write) => {
                for change in &write.changes {
                    effects.push((write.committed_us, write.event.as_str(), change.as_str()));
                }
            }
            Event::HttpCall(call) if call.is_effect => {
                for event in &call.events {
                    effects.push((*at_us, event.as_str(), call.endpoint.as_str()));
                }
            }
            Event::Traced(step) if step.action == TracedAction::Publish => {
                effects.push((step.first_us, step.event.as_str(), step.process.worker.as_str()));
            }
            _ => {}
        }
    }
    effects.sort_unstable();
    let mut seen = BTreeSet::new();
    let mut times_us = BTreeMap::new();
    for (at_us, event, kind) in effects {
        // The producer's own publish comes before the delivery.
        let is_delivered = history.delivery_times(event).first().is_some_and(|us| *us <= at_us);
        if is_delivered && seen.insert((event, kind)) {
            times_us.insert(event, at_us);
        }
    }
    times_us
}

fn longest_pause_us(history: &History) -> u64 {
    let finish_times_us = finish_times(history);
    let arrivals_us = finish_times_us.keys().filter_map(|event| arrival_time(history, event));
    let mut times_us = Vec::from_iter(arrivals_us.min());
    times_us.extend(finish_times_us.values().copied());
    times_us.sort_unstable();
    times_us.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0)
}
