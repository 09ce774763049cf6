//! Confirms that a handler was held with its event until the scenario's `until` condition was met.

use super::Unconfirmed::{Failed, NoEffect};
use super::trigger::{self, FiredTrigger};
use super::{Receipt, Stages};
use crate::checks::Scope;
use crate::checks::spec::stall::{StallEnd, StallSpec};
use crate::evidence::History;
use crate::evidence::event::{Event, FailpointHit, FaultStage, Process};

/// The record that ends a hold of a handler, a process or a frame.
pub(super) struct Hold<'a> {
    release_seq: u64,
    pub process: &'a Process,
    pub held_us: u64,
    /// What ended the hold.
    pub until: &'a str,
    /// Whether that is what the fault waited for.
    pub is_complete: bool,
}

pub(super) fn holds<'a>(stages: &Stages<'a>) -> Vec<Hold<'a>> {
    let holds = stages.iter().filter_map(|&(release_seq, stage)| match stage {
        FaultStage::Held { process, held_us, until, reached } => {
            Some(Hold { release_seq, process, held_us: *held_us, until, is_complete: *reached })
        }
        _ => None,
    });
    holds.collect()
}

pub(super) fn confirm(
    spec: &StallSpec,
    stages: &Stages<'_>,
    history: &History,
    scope: &Scope,
) -> Receipt {
    let fired = trigger::at_failpoint(&spec.when, stages, history)?;
    let receipt = confirm_hold(&spec.until, fired, stages, history, scope)?;
    // Being held is self-reported, and a handler that reaches another failpoint was not.
    match progress_while_held(fired, stages, history) {
        Some(hit) => Err(mismatch!(
            "{} reported being held with {}, but continued to {} of {}",
            fired.process,
            fired.event,
            hit.point,
            hit.event
        )),
        None => Ok(receipt),
    }
}

/// A chaos step holds a frame instead of a handler.
pub(super) fn confirm_step(stages: &Stages<'_>) -> Receipt {
    let hold = holds(stages).into_iter().next().ok_or(NoEffect)?;
    let held = format!("the frame was held for {} ms, until {}", hold.held_us / 1000, hold.until);
    if hold.is_complete { Ok(held) } else { Err(Failed(held)) }
}

/// The first failpoint that the held handler reported between the trigger and its release.
fn progress_while_held<'a>(
    fired: FiredTrigger<'_>,
    stages: &Stages<'_>,
    history: &'a History,
) -> Option<&'a FailpointHit> {
    let mut releases = holds(stages).into_iter().map(|hold| hold.release_seq);
    let release_seq = releases.find(|seq| *seq > fired.seq).unwrap_or(u64::MAX);
    // Concurrent handlers of the process continue with other deliveries.
    let is_concurrent = history.events().any(|event| {
        matches!(event, Event::ClaimOptions { process, effective }
            if process == fired.process && effective.contains_key("handler_threads"))
    });
    let mut held_delivery = None;
    for record in history.records().iter().take_while(|record| record.seq < release_seq) {
        let Event::ClaimAt(hit) = &record.event else { continue };
        if hit.process != *fired.process {
            continue;
        }
        let is_same_event = hit.event == fired.event;
        if record.seq < fired.seq {
            if hit.held && is_same_event {
                held_delivery = Some(hit.delivery);
            }
        } else if !is_concurrent || (is_same_event && held_delivery == Some(hit.delivery)) {
            return Some(hit);
        }
    }
    None
}

/// Confirms that the process that fired the trigger was held until `end`.
pub(super) fn confirm_hold(
    end: &StallEnd,
    fired: FiredTrigger<'_>,
    stages: &Stages<'_>,
    history: &History,
    scope: &Scope,
) -> Receipt {
    let FiredTrigger { process, event, .. } = fired;
    let Some(hold) = holds(stages).into_iter().find(|hold| hold.process == process) else {
        return Err(missing!("{process} was not held with {event}"));
    };
    let held = format!("{process} held {event} for {} ms", hold.held_us / 1000);
    if !hold.is_complete {
        return Err(mismatch!("{held}, but `until` was never met"));
    }
    let is_during_hold = |seq: u64| fired.seq < seq && seq < hold.release_seq;
    match end {
        StallEnd::ReceivedElsewhere => {
            let mut deliveries = trigger::deliveries_to_others(fired, history);
            if let Some((_, receiver)) = deliveries.find(|(seq, _)| is_during_hold(*seq)) {
                return Ok(format!("{held}, until {receiver} received it"));
            }
            // The other process may have received the event before the trigger. A lock wait is
            // better evidence than its report anyway.
            match lock_waiters(fired, history).find(|(seq, _)| is_during_hold(*seq)) {
                Some((_, waiter)) => {
                    Ok(format!("{held}, while {waiter} waited for it in the database"))
                }
                None => Err(mismatch!("no other process received {event} while {process} held it")),
            }
        }
        StallEnd::AnotherAtWork => Ok(format!("{held}; then: {}", hold.until)),
        StallEnd::PercentOfAckTimeout(percent) => {
            let limit_ms = scope.ack_timeout_ms.ok_or("no ack timeout is configured")?;
            if hold.held_us.saturating_mul(100)
                < limit_ms.saturating_mul(1000 * u64::from(*percent))
            {
                return Err(mismatch!("{held}, less than {percent}% of {limit_ms} ms"));
            }
            Ok(format!("{held}, {percent}% of {limit_ms} ms"))
        }
        StallEnd::AfterMs(minimum_ms) => {
            if hold.held_us < u64::from(*minimum_ms).saturating_mul(1000) {
                return Err(mismatch!("{held}, less than {minimum_ms} ms"));
            }
            Ok(format!("{held} (minimum {minimum_ms} ms)"))
        }
        StallEnd::Phase(phase) => {
            let has_begun = history.records().iter().any(|record| {
                is_during_hold(record.seq)
                    && matches!(&record.event, Event::Phase { name } if name == phase)
            });
            if !has_begun {
                return Err(mismatch!("phase {phase} did not begin while {process} held {event}"));
            }
            Ok(format!("{held}, into phase {phase}"))
        }
    }
}

/// The processes that the database showed waiting for the held one, with the sequence numbers of
/// the records.
fn lock_waiters<'a>(
    fired: FiredTrigger<'a>,
    history: &'a History,
) -> impl Iterator<Item = (u64, &'a Process)> {
    history.records().iter().filter_map(move |record| match &record.event {
        Event::Blocked { event, waiter, blocker }
            if event == fired.event && blocker == fired.process && waiter != blocker =>
        {
            Some((record.seq, waiter))
        }
        _ => None,
    })
}
