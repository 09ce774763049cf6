//! Moments of a history for people: who did what to whom, about the events that are told.
//! Records, events and their accounts come in; lanes and moments come out, alike ones as one.
//! It must never leave out a fault, nor show a worker's claim as something that was seen.

use std::collections::{BTreeMap, BTreeSet};

use super::{Moment, MomentKind, places};
use crate::checks::counted;
use crate::checks::disposition::Fate;
use crate::evidence::History;
use crate::evidence::event::{
    At, CallResult, Event, Exit, FaultStage, Probe, ProbeWhen, Process, SettleStep,
};
use crate::names::{CallOutcome, Operation, Point, Role};
use crate::verdict::numbers::Accounts;
use crate::verdict::receipts::SIGKILL;

pub(super) const BROKER: &str = "broker";
const DATABASE: &str = "database";

/// Lanes by name, and what they did with these events.
pub(super) fn moments(
    history: &History,
    told: &[String],
    accounts: &Accounts,
) -> (Vec<String>, Vec<Moment>) {
    let mut teller = Teller::of(history, told, accounts);
    for record in history.records() {
        teller.at_us = record.at_us;
        teller.hear(&record.event);
    }
    let Teller { workers_before, workers_after, moments, .. } = teller;
    let lanes = workers_before.into_iter().chain([BROKER.to_owned()]);
    let lanes = lanes.chain(workers_after).chain([DATABASE.to_owned()]);
    (lanes.collect(), moments)
}

struct Teller<'a> {
    told: BTreeSet<&'a str>,
    accounts: &'a Accounts,
    /// Workers that publish.
    workers_before: Vec<String>,
    workers_after: Vec<String>,
    /// Handings-over of each event so far.
    attempts: BTreeMap<&'a str, u32>,
    redrivers: BTreeSet<&'a str>,
    at_us: u64,
    moments: Vec<Moment>,
}

impl<'a> Teller<'a> {
    fn of(history: &'a History, told: &'a [String], accounts: &'a Accounts) -> Self {
        let mut teller = Self {
            told: told.iter().map(String::as_str).collect(),
            accounts,
            workers_before: Vec::new(),
            workers_after: Vec::new(),
            attempts: BTreeMap::new(),
            redrivers: BTreeSet::new(),
            at_us: 0,
            moments: Vec::new(),
        };
        for event in history.events() {
            let Event::WorkerStarted { process, role, .. } = event else { continue };
            if *role == Role::Redriver {
                teller.redrivers.insert(&process.worker);
            }
            let side = match role.publishes() {
                true => &mut teller.workers_before,
                false => &mut teller.workers_after,
            };
            if !side.contains(&process.worker) {
                side.push(process.worker.clone());
            }
        }
        teller
    }

    fn broker(&self) -> usize {
        self.workers_before.len()
    }

    fn database(&self) -> usize {
        self.broker() + 1 + self.workers_after.len()
    }

    fn worker(&self, process: &Process) -> Option<usize> {
        let at = |side: &[String]| side.iter().position(|worker| *worker == process.worker);
        at(&self.workers_before)
            .or_else(|| at(&self.workers_after).map(|index| self.broker() + 1 + index))
    }

    /// Adds a moment, or its events to the one before it where nothing else differs.
    fn tell(
        &mut self,
        kind: MomentKind,
        (lane, to): (Option<usize>, Option<usize>),
        events: &[&str],
        words: String,
    ) {
        let events: Vec<String> = events.iter().map(|event| (*event).to_owned()).collect();
        if let Some(last) = self.moments.last_mut()
            && !events.is_empty()
            && (last.kind, last.lane, last.to) == (kind, lane, to)
            && last.words == words
        {
            let new = events.into_iter().filter(|event| !last.events.contains(event));
            let new: Vec<String> = new.collect();
            last.events.extend(new);
            return;
        }
        self.moments.push(Moment { at_us: self.at_us, kind, lane, to, events, words });
    }

    fn hear(&mut self, event: &'a Event) {
        match event {
            Event::Phase { name } => {
                self.tell(MomentKind::Phase, (None, None), &[], format!("phase {name}"));
            }
            Event::WorkerStarted { process, .. } => self.process(process, "starts".to_owned()),
            // Only a fault sends it, and its own stage tells of it.
            Event::WorkerExited { exit: Exit::Signal(SIGKILL), signalled_by_us, .. }
                if *signalled_by_us == Some(SIGKILL) => {}
            Event::WorkerExited { process, exit, .. } => self.process(process, ended(*exit)),
            Event::WorkerMisbehaved { process, what, .. } => self.process(process, what.clone()),
            Event::ClaimAt(at) if self.told.contains(at.event.as_str()) => self.at(at),
            Event::ClaimResult(result) if self.told.contains(result.event.as_str()) => {
                self.result(result);
            }
            Event::Delivered { process, event } if self.told.contains(event.as_str()) => {
                let lanes = (Some(self.broker()), self.worker(process));
                let words = self.received(process, event);
                self.tell(MomentKind::Frame, lanes, &[event], words);
            }
            Event::Probe(probe) => self.probe(probe),
            Event::Fault(step) => self.fault(&step.fault, &step.stage),
            Event::Blocked { event, waiter, blocker } if self.told.contains(event.as_str()) => {
                let lanes = (self.worker(waiter), Some(self.database()));
                let words = format!("{waiter} waits for a row locked by {blocker}");
                self.tell(MomentKind::Seen, lanes, &[event], words);
            }
            Event::CapReached { deliveries, cap } => {
                let words = format!("stopped after {deliveries} deliveries (limit {cap})");
                self.tell(MomentKind::Seen, (None, None), &[], words);
            }
            Event::DiskFull { server, line } => {
                let words = format!("{server} is out of disk space: {line}");
                self.tell(MomentKind::Seen, (None, None), &[], words);
            }
            Event::Trouble { place, detail, .. } => {
                self.tell(MomentKind::Seen, (None, None), &[], format!("{place}: {detail}"));
            }
            Event::Settle { step: SettleStep::Heal, .. } => {
                self.tell(MomentKind::Phase, (None, None), &[], "settle".to_owned());
            }
            Event::Settle { step: SettleStep::FinalReads, done: true, .. } => self.end(),
            _ => {}
        }
    }

    fn process(&mut self, process: &Process, words: String) {
        let lanes = (self.worker(process), None);
        self.tell(MomentKind::Seen, lanes, &[], format!("{process} {words}"));
    }

    fn received(&mut self, process: &Process, event: &'a str) -> String {
        let attempt = self.attempts.entry(event).or_default();
        *attempt += 1;
        format!("{process} receives it, attempt {attempt}")
    }

    fn at(&mut self, at: &'a At) {
        let Process { worker, .. } = &at.process;
        let lane = self.worker(&at.process);
        if at.point == Point::Received {
            let mut words = match self.redrivers.contains(worker.as_str()) {
                true => format!("{} receives the dead letter", at.process),
                false => self.received(&at.process, &at.event),
            };
            if let Some(count) = at.redelivery_count {
                words.push_str(&format!(", redelivery count {count}"));
            }
            self.tell(MomentKind::Claim, (Some(self.broker()), lane), &[&at.event], words);
        }
        if at.held {
            let words = format!("{} is held at {}", at.process, at.point);
            self.tell(MomentKind::Seen, (lane, None), &[&at.event], words);
        }
    }

    fn result(&mut self, result: &'a CallResult) {
        let (does, cannot, to) = match result.operation {
            Operation::Publish => ("publishes", "publish", self.broker()),
            Operation::Ack => ("acknowledges", "acknowledge", self.broker()),
            Operation::Nack => ("nacks it", "nack it", self.broker()),
            Operation::DeadLetter => {
                ("publishes a dead letter", "publish a dead letter", self.broker())
            }
            Operation::Redrive => ("redrives it", "redrive it", self.broker()),
            Operation::Effect => ("commits the effect", "handle it", self.database()),
        };
        let process = &result.process;
        let words = match result.outcome {
            CallOutcome::Ok => format!("{process} {does}"),
            CallOutcome::Duplicate => format!("{process} skips it as a duplicate"),
            CallOutcome::Superseded => format!("{process} skips it as superseded"),
            CallOutcome::Rejected => format!("{process} records a rejection"),
            CallOutcome::Conflict => format!("{process} quarantines it as an id conflict"),
            CallOutcome::Error => format!("{process} fails to {cannot}{}", because(result)),
            CallOutcome::Unknown => {
                format!("{process} {does}, outcome unknown{}", because(result))
            }
        };
        // A handler that fails has not come as far as the database.
        let is_failure =
            (result.operation, result.outcome) == (Operation::Effect, CallOutcome::Error);
        let lanes = (self.worker(process), (!is_failure).then_some(to));
        self.tell(MomentKind::Claim, lanes, &[&result.event], words);
    }

    fn probe(&mut self, probe: &'a Probe) {
        let effects = match probe.effects {
            1 => "1 effect".to_owned(),
            n => format!("{n} effects"),
        };
        let acked = match probe.acked {
            Some(true) => ", acknowledged",
            Some(false) => ", not acknowledged",
            None => "",
        };
        let when = match probe.when {
            ProbeWhen::Before => "before the fault",
            ProbeWhen::After => "after the fault",
        };
        let words = format!("state {when}: {effects}{acked}");
        let lanes = (Some(self.database()), Some(self.broker()));
        self.tell(MomentKind::Seen, lanes, &[&probe.event], words);
    }

    fn fault(&mut self, fault: &str, stage: &'a FaultStage) {
        let (mut kind, mut lane, mut events) = (MomentKind::Fault, None, Vec::new());
        let words = match stage {
            FaultStage::Triggered { process, point, event } => {
                lane = process.as_ref().and_then(|process| self.worker(process));
                events.extend(event.as_deref());
                let at = point.map(|point| format!(" at {point}"));
                format!("triggered{}", at.unwrap_or_default())
            }
            FaultStage::Killed { process, exit, .. } => {
                lane = self.worker(process);
                format!("{process} {}", ended(*exit))
            }
            FaultStage::Signalled { process, signal } => format!("{process} gets signal {signal}"),
            FaultStage::Frozen { process, proof, .. } => {
                lane = self.worker(process);
                format!("{process} is frozen: {proof}")
            }
            FaultStage::Held { process, held_us, until, .. } => {
                lane = self.worker(process);
                format!("{process} was held for {} ms, until {until}", held_us / 1000)
            }
            FaultStage::Gathered { point, held, waiting, held_us, .. } => {
                let (held, waiting) = (held.len(), waiting.len());
                let ms = held_us / 1000;
                format!("{held} at {point}, {waiting} waiting for a lock, released after {ms} ms")
            }
            FaultStage::Withheld { piece, proof, .. } => format!("{piece} is withheld: {proof}"),
            FaultStage::Administered { action, answer, .. } => format!("{action}: {answer}"),
            FaultStage::FrameStruck { process, frame, events: about, passed, bytes, .. } => {
                lane = self.worker(process);
                events.extend(about.iter().map(String::as_str).take(super::TOLD));
                format!("frame {frame} of {process}, {bytes} bytes, copies forwarded: {passed}")
            }
            FaultStage::Cut { connections, lasted_ms } => {
                format!("{} disrupted for {lasted_ms} ms", counted(*connections, "connection"))
            }
            FaultStage::Slowed { connections, bytes, lasted_ms } => {
                format!(
                    "{} throttled for {lasted_ms} ms, {bytes} bytes forwarded",
                    counted(*connections, "connection")
                )
            }
            FaultStage::FollowersFrozen { followers } => {
                format!("{} frozen", counted(followers.len() as u64, "other broker"))
            }
            FaultStage::ServerDown { then, .. } => format!("the {} server is down", then.server),
            FaultStage::ServerBack { now, down_ms, .. } => {
                format!("the {} server is back after {down_ms} ms", now.server)
            }
            FaultStage::Attested { version, .. } => format!("the server version is {version}"),
            FaultStage::Restored { bytes } => format!("restored from a dump of {bytes} bytes"),
            FaultStage::Refused { pin, said, .. } => format!("{pin} rejected the data: {said}"),
            FaultStage::Healed { proof, .. } => {
                kind = MomentKind::Heal;
                format!("healed: {proof}")
            }
        };
        self.tell(kind, (lane, None), &events, format!("fault `{fault}`: {words}"));
    }

    fn end(&mut self) {
        let accounts = self.accounts;
        for ((event, destination), account) in accounts {
            if !self.told.contains(event.as_str()) {
                continue;
            }
            let what = match account.fate {
                Fate::Accounted => places(account),
                Fate::MayExist => "possibly never published".to_owned(),
                Fate::Lost(why) => format!("lost: {why}"),
                Fate::Undecided(why) => format!("undecided: {why}"),
            };
            let twice = match account.effects {
                0 | 1 => String::new(),
                n => format!(", {n} effects"),
            };
            let words = format!("final state for `{destination}`: {what}{twice}");
            self.tell(MomentKind::End, (None, None), &[event], words);
        }
    }
}

fn because(result: &CallResult) -> String {
    result.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default()
}

fn ended(exit: Exit) -> String {
    match exit {
        Exit::Code(code) => format!("exits with code {code}"),
        Exit::Signal(signal) => format!("is killed by signal {signal}"),
    }
}
