//! Confirms that all processes of a barrier handled the same event at the same time. The database
//! has to agree with what the workers reported.

use std::collections::BTreeSet;

use super::trigger::{self, FiredTrigger};
use super::{Receipt, Stages, Unconfirmed};
use crate::checks::format_count;
use crate::checks::queries::reports_at;
use crate::checks::spec::barrier::BarrierSpec;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::Failpoint;

pub(super) fn confirm(spec: &BarrierSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let workers: Vec<&str> = spec.workers().into_iter().collect();
    let fired = trigger::at_failpoint_of_any(&workers, &spec.when, stages, history)?;
    let point = spec.when.point;
    let event = fired.event;
    let gathered = stages.iter().find(|(_, stage)| matches!(stage, FaultStage::Gathered { .. }));
    let Some((release_seq, FaultStage::Gathered { held, waiting, wanted, held_us, complete, .. })) =
        gathered.copied()
    else {
        return Err(missing!("no barrier formed at {point} for {event}"));
    };
    let held_ms = held_us / 1000;
    let arrived: BTreeSet<&Process> = held.iter().chain(waiting).collect();
    let arrived_names = join_names(&arrived);
    if !complete || arrived.len() < 2 || arrived.len() < *wanted as usize {
        let shortfall = format!("{} of {wanted} reached {point} with {event}", arrived.len());
        return Err(mismatch!("{shortfall} in {held_ms} ms: {arrived_names}"));
    }
    for process in &arrived {
        if !workers.iter().any(|worker| process.belongs_to(worker)) {
            let names = workers.join(", ");
            return Err(mismatch!("{process} is not one of the barrier's workers: {names}"));
        }
    }
    let barrier = Barrier { spec, fired, release_seq, history };
    if let Some(process) = held.iter().find(|process| !barrier.was_held(process)) {
        return Err(mismatch!("{process} was not held at {point} with {event}"));
    }
    if let Some(process) = waiting.iter().find(|process| !barrier.was_blocked(process, held)) {
        return Err(mismatch!("the database did not show {process} blocked by a held process"));
    }
    barrier.check_effects()?;
    let state = if waiting.is_empty() {
        format!("all held at {point}")
    } else {
        format!("{} waiting for the lock", join_names(&waiting.iter().collect()))
    };
    Ok(format!(
        "{arrived_names} handled {event} concurrently, {state}; released after {held_ms} ms"
    ))
}

fn join_names(processes: &BTreeSet<&Process>) -> String {
    let names: Vec<String> = processes.iter().map(ToString::to_string).collect();
    names.join(" and ")
}

/// A barrier, from its trigger until it released its processes.
struct Barrier<'a> {
    spec: &'a BarrierSpec,
    fired: FiredTrigger<'a>,
    release_seq: u64,
    history: &'a History,
}

impl<'a> Barrier<'a> {
    fn events_while_closed(&self) -> impl DoubleEndedIterator<Item = &'a Event> {
        let closed = self.fired.seq + 1..self.release_seq;
        let records = self.history.records().iter();
        records.filter(move |record| closed.contains(&record.seq)).map(|record| &record.event)
    }

    /// Whether the process reported being held. The first one does so before the trigger's record.
    fn was_held(&self, process: &Process) -> bool {
        let mut reports = reports_at(self.history, self.fired.event, self.spec.when.point);
        reports.any(|(record, hit)| {
            record.seq < self.release_seq && hit.held && hit.process == *process
        })
    }

    /// Whether the database showed the process waiting for a lock of a held one.
    fn was_blocked(&self, process: &Process, held: &[Process]) -> bool {
        self.events_while_closed().any(|event| {
            matches!(event, Event::Blocked { event: event_id, waiter, blocker }
                if event_id == self.fired.event && waiter == process && held.contains(blocker))
        })
    }

    /// The last probe before the release must show an effect exactly if the commit is past.
    fn check_effects(&self) -> Result<(), Unconfirmed> {
        let event_id = self.fired.event;
        let last_probe = self.events_while_closed().rev().find_map(|event| match event {
            Event::Probe(probe) if probe.fault == self.spec.id && probe.event == event_id => {
                Some(probe)
            }
            _ => None,
        });
        let Some(probe) = last_probe else {
            return Err(missing!("the state of {event_id} was not read during the barrier"));
        };
        let is_before_commit = matches!(
            self.spec.when.point,
            Failpoint::Received | Failpoint::BeforeEffect | Failpoint::InTransaction
        );
        if is_before_commit && probe.effects > 0 {
            let effects = format_count(probe.effects, "effect");
            return Err(mismatch!("the database already had {effects} for {event_id}"));
        }
        if !is_before_commit && probe.effects == 0 {
            return Err(mismatch!("the database had no effect for {event_id}"));
        }
        Ok(())
    }
}
