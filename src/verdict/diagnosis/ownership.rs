//! Finds the event of a step that has no event id, from the steps around it.

use std::collections::{BTreeMap, BTreeSet};

use super::step::Step;
use super::trace::Trace;
use crate::checks::service::footprints;
use crate::evidence::event::Process;
use crate::names::interaction::Operation;

/// Where the work without an id is in the footprints of a serial run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pattern {
    Unknown,
    /// After the event's first request with an id, as for a child row.
    Follows,
    /// Before that request.
    Precedes,
}

impl Pattern {
    pub(super) fn of(serial: &Trace<'_>) -> Self {
        let mut patterns = Vec::new();
        for footprint in footprints::of(serial.history) {
            let work =
                Vec::from_iter(serial.steps(&footprint.event).iter().filter(|s| s.is_work()));
            let first_named = work.iter().position(|step| step.has_id);
            for (index, _) in work.iter().enumerate().filter(|(_, step)| !step.has_id) {
                patterns.push(match first_named {
                    None => Self::Unknown,
                    Some(first) if first < index => Self::Follows,
                    Some(_) => Self::Precedes,
                });
            }
        }
        patterns.dedup();
        if let [only] = patterns[..] { only } else { Self::Unknown }
    }
}

/// The requests that have an event id, by process and time.
pub(super) struct Neighbours<'a> {
    requests: BTreeMap<&'a Process, BTreeMap<u64, Vec<&'a Step>>>,
    steps: &'a [Step],
    pattern: Pattern,
}

impl<'a> Neighbours<'a> {
    pub(super) fn of(steps: &'a [Step], pattern: Pattern) -> Self {
        let mut requests: BTreeMap<_, BTreeMap<u64, Vec<&Step>>> = BTreeMap::new();
        for step in steps {
            if step.event.is_empty() || step.operation == Operation::Deliver {
                continue;
            }
            for at_us in BTreeSet::from([step.first_us, step.last_us]) {
                requests.entry(&step.process).or_default().entry(at_us).or_default().push(step);
            }
        }
        Self { requests, steps, pattern }
    }

    /// The event of a step without an id.
    pub(super) fn event_in_progress(&self, step: &Step) -> Option<&'a str> {
        let requests = self.requests.get(&step.process).filter(|_| step.is_work())?;
        let mut earlier = requests.range(..step.first_us).rev().map(|(_, steps)| steps);
        let mut later = requests.range(step.first_us..).map(|(_, steps)| steps);
        // An automatic commit can come between any two statements.
        let is_work = |steps: &&Vec<&Step>| steps.iter().any(|step| step.is_work());
        match self.pattern {
            Pattern::Follows => only_event(earlier.find(is_work)?),
            Pattern::Precedes => only_event(later.find(is_work)?),
            Pattern::Unknown => {
                let Some(following) = later.next() else {
                    return self.next_in_turn(&step.process, requests);
                };
                let &[next] = following.as_slice() else { return None };
                let previous = earlier.next().and_then(|steps| steps.first());
                let continues = previous.is_some_and(|previous| previous.event == next.event);
                // After other work, the ACK of a new event does not finish that event.
                let finishes = !next.is_work() && previous.is_none_or(|one| !one.is_work());
                (continues || finishes).then_some(next.event.as_str())
            }
        }
    }

    /// The event after the last ACK of a process that has only acknowledged its events, singly and
    /// in the order of their delivery.
    fn next_in_turn(
        &self,
        process: &Process,
        requests: &BTreeMap<u64, Vec<&Step>>,
    ) -> Option<&'a str> {
        let is_delivery = |step: &&Step| step.process == *process && step.is(Operation::Deliver);
        let mut deliveries = self.steps.iter().filter(is_delivery);
        let is_in_turn = requests.values().all(|steps| {
            let &[ack] = steps.as_slice() else { return false };
            ack.is(Operation::Acknowledge)
                && deliveries.next().is_some_and(|delivery| delivery.event == ack.event)
        });
        deliveries.next().filter(|_| is_in_turn).map(|delivery| delivery.event.as_str())
    }
}

fn only_event<'a>(steps: &[&'a Step]) -> Option<&'a str> {
    let (first, others) = steps.split_first()?;
    others.iter().all(|other| other.event == first.event).then_some(first.event.as_str())
}
