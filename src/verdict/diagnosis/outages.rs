//! The causes that lie in how a client finds its way back to a broker: it stays with a former
//! leader, or it never reconnects after a long outage.

use std::collections::BTreeSet;

use super::cause::{CauseKind, LikelyCause};
use super::step::Step;
use super::trace::Trace;
use crate::checks::completion::limits::REACTION;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::ServerRole;
use crate::evidence::event::{Event, FaultStage};
use crate::names::interaction::{Dependency, Interaction, Operation};

/// A correct client can get a few refusals while a leader changes, but they end with the change.
const LASTING_REFUSALS: u64 = 10;
/// No client with a backoff gets this many, however long the change takes.
const FLOOD_OF_REFUSALS: u64 = 1000;
/// After a shorter outage, the service's handling of the error is the likelier cause.
const LONG_OUTAGE_MS: u64 = 60_000;

/// A long outage of the broker.
struct Outage<'a> {
    /// The request that it interrupted.
    request: &'a Interaction,
    end_us: u64,
}

pub(super) fn of_stall(
    faults: &[FaultSpec],
    trace: &Trace<'_>,
    event: Option<&str>,
) -> Option<LikelyCause> {
    stale_leader(trace, event.unwrap_or_default())
        .or_else(|| Outage::find(faults, trace)?.never_reconnects(trace, event?))
}

/// A loss during an outage shows nothing about the time after it, so a later event must be lost.
pub(super) fn of_loss(
    faults: &[FaultSpec],
    trace: &Trace<'_>,
    lost: &BTreeSet<String>,
) -> Option<LikelyCause> {
    stale_leader(trace, lost.first().map_or("", String::as_str)).or_else(|| {
        let outage = Outage::find(faults, trace)?;
        let is_later = |event: &&String| {
            trace.steps(event).first().is_some_and(|step| step.first_us > outage.end_us)
        };
        outage.never_reconnects(trace, lost.iter().find(is_later)?)
    })
}

fn stale_leader(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    let history = trace.history;
    let last_fault = history.global_records().rfind(|one| matches!(one.event, Event::Fault(_)))?;
    let settled_us = last_fault.at_us + REACTION.as_micros() as u64;
    let shown = history.misdirected_requests().filter(|requests| {
        requests.count >= FLOOD_OF_REFUSALS
            || requests.count >= LASTING_REFUSALS && requests.last_us > settled_us
    });
    let misdirected = Some(shown.max_by_key(|requests| requests.count)?.clone());
    Some(LikelyCause { misdirected, ..LikelyCause::new(CauseKind::StaleLeader, trace, event) })
}

impl<'a> Outage<'a> {
    fn find(faults: &'a [FaultSpec], trace: &Trace<'_>) -> Option<Self> {
        let mut interactions = faults.iter().filter_map(FaultSpec::as_interaction);
        let fault =
            interactions.find(|one| one.unreachable_server() == Some(ServerRole::Broker))?;
        let end = trace.history.global_records().find(|record| {
            let Event::Fault(step) = &record.event else { return false };
            let FaultStage::OutageEnded { lasted_ms } = step.stage else { return false };
            step.fault == fault.id && lasted_ms > LONG_OUTAGE_MS
        })?;
        Some(Self { request: &fault.at, end_us: end.at_us })
    }

    /// The process has outlived the outage, and no request like the interrupted one has followed.
    fn never_reconnects(&self, trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
        let Self { request, end_us } = *self;
        let has_resumed = trace.history.interactions().any(|observed| {
            let other = &observed.interaction;
            other.worker == request.worker
                && other.dependency == Dependency::Broker
                && other.operation == request.operation
                && observed.last_us > end_us
        });
        let own_steps =
            || trace.all_steps().filter(|step| step.process.belongs_to(&request.worker));
        // A producer can stay disconnected while the consumer beside it works.
        let has_consumed = request.operation != Operation::Publish
            && own_steps().any(|step| step.is_work() && step.last_us > end_us);
        let fails_in_store =
            |step: &Step| step.uses_store() && step.error_kind().is_some() && step.last_us > end_us;
        let earlier_steps = own_steps().filter(|step| step.first_us < end_us);
        let last = earlier_steps.max_by_key(|step| step.first_us)?;
        let is_shown = !has_resumed
            && !has_consumed
            && !trace.steps(event).iter().any(fails_in_store)
            && trace.exit(&last.process).is_none();
        is_shown
            .then(|| LikelyCause::new(CauseKind::NeverReconnects, trace, event).related_to(last))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::evidence::History;

    const EVENT: &str = "e-0007";
    const END_US: u64 = 70_000_000;

    fn process() -> Value {
        json!({"worker": "relay", "incarnation": 1})
    }

    fn publish() -> Value {
        json!({"worker": "relay", "dependency": "broker", "operation": "publish"})
    }

    /// The causes of a stall at the event and of its loss, if these records follow an outage.
    fn causes(lasted_ms: u64, later: &[Value]) -> [Option<CauseKind>; 2] {
        let outage = json!({"id": "f", "at": publish(), "action": "outage", "error": "disconnect"});
        let faults = [FaultSpec::Interaction(serde_json::from_value(outage).expect("a fault"))];
        let ended = json!({"outage_ended": {"lasted_ms": lasted_ms}});
        let mut records = vec![
            (1, json!({"delivered": {"process": process(), "event": EVENT}})),
            (END_US, json!({"fault": {"fault": "f", "stage": ended}})),
        ];
        records.extend(later.iter().map(|record| (2 * END_US, record.clone())));
        let history = History::from_timed(records);
        let trace = Trace::new(&history, &["relay"], &faults);
        let lost = BTreeSet::from([EVENT.to_owned()]);
        let causes = [of_stall(&faults, &trace, Some(EVENT)), of_loss(&faults, &trace, &lost)];
        causes.map(|cause| cause.map(|cause| cause.kind))
    }

    #[test]
    fn a_process_never_reconnects_if_it_outlives_a_long_outage_and_stays_silent() {
        assert_eq!(causes(65_000, &[]), [Some(CauseKind::NeverReconnects), None]);
        assert_eq!(causes(10_000, &[]), [None, None]);
        let resumed = json!({"interacted": {"interaction": publish(), "requests": 8,
            "has_ids": true, "requests_by_event": {}, "first_times_us": [],
            "last_us": END_US + 1}});
        assert_eq!(causes(65_000, &[resumed]), [None, None]);
    }

    #[test]
    fn a_leader_is_stale_after_a_flood_of_refusals_or_if_they_outlast_the_fault() {
        for (count, last_us, is_stale) in [
            (4000, END_US, true),
            (30, 2 * END_US, true),
            (30, END_US, false),
            (2, 2 * END_US, false),
        ] {
            let refusals = json!({"misdirected": {"process": process(), "method": "Produce",
                "error": "NOT_LEADER_OR_FOLLOWER", "count": count, "first_us": 1,
                "last_us": last_us}});
            assert_eq!(causes(1, &[refusals]), [is_stale.then_some(CauseKind::StaleLeader); 2]);
        }
    }
}
