//! Unavailability: how long nothing was confirmed or handed over while a server was down, and how
//! soon something was again. Records with their times come in; the longest stretches come out.
//! It must never count time in which nobody was at work, or nothing was there to be handed over.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::numbers::longer;
use super::observed::other_roles;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process, Record};
use crate::names::{CallOutcome, Operation, Point, Role};

/// Longest stretches around outages of servers, in milliseconds; absent where there was none, or
/// where nothing of the kind came afterwards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Unavailable {
    /// Between two confirmed publications, from when a server went down until it was ready again.
    pub unconfirmed_ms: Option<u64>,
    /// Between two handings-over to consumers meanwhile.
    pub undelivered_ms: Option<u64>,
    /// From a server that is ready again to the next confirmation or handing-over.
    pub recovery_ms: Option<u64>,
}

/// One kind of success, and who could have it. Clients may go on for a while from what they hold.
#[derive(Default)]
struct Successes<'a> {
    /// Without anybody at work nothing is missed.
    at_work: BTreeSet<&'a Process>,
    /// The last one, or since when somebody has waited for the first.
    last_us: Option<u64>,
    outage: Outage,
    longest_ms: Option<u64>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Outage {
    #[default]
    None,
    Stands,
    /// The next success is the first one after it.
    Over,
}

impl<'a> Successes<'a> {
    fn begins(&mut self, who: &'a Process, at_us: u64) {
        if self.at_work.is_empty() {
            self.last_us = Some(at_us);
            // Whoever comes when the server is back has not missed it.
            if self.outage == Outage::Over {
                self.outage = Outage::None;
            }
        }
        self.at_work.insert(who);
    }

    fn ends(&mut self, who: &Process) {
        if self.at_work.remove(who) && self.at_work.is_empty() {
            self.last_us = None;
        }
    }

    fn is_ready(&mut self) {
        if self.outage == Outage::Stands {
            self.outage = Outage::Over;
        }
    }

    /// Takes note of a success that was possible from a certain time on, and gives the time since
    /// which it was waited for.
    fn comes(&mut self, at_us: u64, possible_us: Option<u64>) -> Option<u64> {
        let since_us = self.last_us.replace(at_us).max(possible_us);
        if self.outage != Outage::None {
            longer(&mut self.longest_ms, since_us, at_us);
        }
        if self.outage == Outage::Over {
            self.outage = Outage::None;
        }
        since_us
    }
}

/// The longest stretches of a history.
pub fn unavailable(history: &History) -> Unavailable {
    around_outages(history, successes(history))
}

/// A confirmed publish, or a delivery to a consumer.
pub(crate) struct Success {
    seq: u64,
    at_us: u64,
    /// For a delivery, since when it was possible. The publish can be reported later or not at all.
    possible_us: Option<u64>,
    is_delivery: bool,
}

/// The successes of a history; none unless a server was down.
pub(crate) fn successes(history: &History) -> Vec<Success> {
    let is_outage = |event: &Event| match event {
        Event::Fault(step) => matches!(step.stage, FaultStage::ServerDown { .. }),
        _ => false,
    };
    if !history.global_events().any(is_outage) {
        return Vec::new();
    }
    let (mut there_us, others) = (FxHashMap::default(), other_roles(history));
    for record in history.records() {
        if let Some(event) = confirmed(&record.event) {
            there_us.entry(event).or_insert(record.at_us);
        }
    }
    let success = |record: &Record| {
        let (seq, at_us) = (record.seq, record.at_us);
        let (possible_us, is_delivery) = match &record.event {
            Event::ClaimAt(at) if at.point == Point::Received && !others.contains(&at.process) => {
                (there_us.get(at.event.as_str()).map(|there| at_us.min(*there)), true)
            }
            other if confirmed(other).is_some() => (None, false),
            _ => return None,
        };
        Some(Success { seq, at_us, possible_us, is_delivery })
    };
    history.records().iter().filter_map(success).collect()
}

/// The same as [`unavailable`], from the global records and the successes of all slices.
pub(crate) fn around_outages(history: &History, mut successes: Vec<Success>) -> Unavailable {
    successes.sort_unstable_by_key(|success| success.seq);
    let (mut course, mut global) = (Course::default(), history.global().peekable());
    for Success { seq, at_us, possible_us, is_delivery } in successes {
        while let Some(record) = global.next_if(|record| record.seq < seq) {
            course.take(&record.event, record.at_us);
        }
        let side = if is_delivery { &mut course.delivered } else { &mut course.confirmed };
        let since_us = side.comes(at_us, possible_us);
        course.recovers(since_us, at_us);
    }
    Unavailable {
        unconfirmed_ms: course.confirmed.longest_ms,
        undelivered_ms: course.delivered.longest_ms,
        recovery_ms: course.recovery_ms,
    }
}

/// The event whose publication the broker has confirmed.
fn confirmed(event: &Event) -> Option<&str> {
    match event {
        Event::ClaimResult(result)
            if (result.operation, result.outcome) == (Operation::Publish, CallOutcome::Ok) =>
        {
            Some(&result.event)
        }
        _ => None,
    }
}

#[derive(Default)]
struct Course<'a> {
    confirmed: Successes<'a>,
    delivered: Successes<'a>,
    /// When a server was ready again after which nothing has succeeded yet.
    ready_us: Option<u64>,
    recovery_ms: Option<u64>,
}

impl<'a> Course<'a> {
    fn take(&mut self, event: &'a Event, at_us: u64) {
        match event {
            Event::Fault(step) => self.server(&step.stage, at_us),
            Event::WorkerStarted { process, role, .. } => self.begins(process, *role, at_us),
            Event::WorkerExited { process, .. } => {
                self.confirmed.ends(process);
                self.delivered.ends(process);
            }
            _ => {}
        }
    }

    fn begins(&mut self, process: &'a Process, role: Role, at_us: u64) {
        if self.confirmed.at_work.is_empty() && self.delivered.at_work.is_empty() {
            self.ready_us = None;
        }
        match role {
            Role::Consumer => self.delivered.begins(process, at_us),
            Role::Producer | Role::Application | Role::Relay => {
                self.confirmed.begins(process, at_us);
            }
            Role::Redriver | Role::Reconciler => {}
        }
    }

    fn server(&mut self, stage: &FaultStage, at_us: u64) {
        match stage {
            FaultStage::ServerDown { .. } => {
                self.confirmed.outage = Outage::Stands;
                self.delivered.outage = Outage::Stands;
                self.ready_us = None;
            }
            FaultStage::Healed { verified: true, .. } => {
                if self.delivered.outage == Outage::Stands {
                    self.ready_us = Some(at_us);
                }
                self.confirmed.is_ready();
                self.delivered.is_ready();
            }
            _ => {}
        }
    }

    fn recovers(&mut self, since_us: Option<u64>, at_us: u64) {
        if let Some(ready_us) = self.ready_us.take() {
            longer(&mut self.recovery_ms, since_us.max(Some(ready_us)), at_us);
        }
    }
}
