//! Turns the records of a history into timeline entries for the selected events. Every fault gets
//! an entry, and what a worker reported is marked as self-reported.

use std::collections::{BTreeMap, BTreeSet};

use super::TimelineEntryKind::{Claim, End, Fault, Frame, Heal, Phase, Seen};
use super::{MAX_EVENTS, TimelineEntry, TimelineEntryKind, describe_dispositions};
use crate::checks::events::disposition::{EventAccounts, EventFate};
use crate::checks::format_count;
use crate::checks::spec::kill::SIGKILL;
use crate::checks::spec::terminate::signal_name;
use crate::evidence::History;
use crate::evidence::event::{
    CallResult, Event, Exit, FailpointHit, FaultProbe, FaultStage, ObservedFrame, ProbeTiming,
    Process, SettleStep,
};
use crate::names::{CallOutcome, Failpoint, Operation, Role, serialized_name};

const BROKER: &str = "broker";
const DATABASE: &str = "database";
/// The limit for frames and faults together.
const MAX_FRAME_ENTRIES: usize = 32;

/// The names of the participants, and what they did with these events.
pub(super) fn participants_and_entries(
    history: &History,
    events: &[String],
    accounts: &EventAccounts,
) -> (Vec<String>, Vec<TimelineEntry>) {
    let mut builder = TimelineBuilder::new(history, events);
    for record in history.records() {
        builder.at_us = record.at_us;
        builder.add_record(&record.event, accounts);
    }
    (builder.participants(), builder.entries)
}

#[derive(Default)]
pub(super) struct TimelineBuilder<'a> {
    selected: BTreeSet<&'a str>,
    /// The workers that are drawn before the broker.
    publishers: Vec<String>,
    /// The workers that are drawn between the broker and the database.
    receivers: Vec<String>,
    redrivers: BTreeSet<&'a str>,
    /// The deliveries of each event so far.
    attempts: BTreeMap<&'a str, u32>,
    /// The time of the current record.
    at_us: u64,
    entries: Vec<TimelineEntry>,
}

impl<'a> TimelineBuilder<'a> {
    pub(super) fn new(history: &'a History, events: &'a [String]) -> Self {
        let selected = events.iter().map(String::as_str).collect();
        let mut builder = Self { selected, ..Self::default() };
        for event in history.events() {
            let Event::WorkerStarted { process, role, .. } = event else { continue };
            if *role == Role::Redriver {
                builder.redrivers.insert(&process.worker);
            }
            let workers =
                if role.publishes() { &mut builder.publishers } else { &mut builder.receivers };
            if !workers.contains(&process.worker) {
                workers.push(process.worker.clone());
            }
        }
        builder
    }

    pub(super) fn participants(&self) -> Vec<String> {
        let mut participants = self.publishers.clone();
        participants.push(BROKER.to_owned());
        participants.extend_from_slice(&self.receivers);
        participants.push(DATABASE.to_owned());
        participants
    }

    /// The entries for one record, for a caller that puts them in order itself.
    pub(super) fn entries_for(
        &mut self,
        at_us: u64,
        event: &'a Event,
        accounts: &EventAccounts,
    ) -> Vec<TimelineEntry> {
        self.at_us = at_us;
        self.add_record(event, accounts);
        std::mem::take(&mut self.entries)
    }

    pub(super) fn broker_index(&self) -> usize {
        self.publishers.len()
    }

    pub(super) fn database_index(&self) -> usize {
        self.broker_index() + 1 + self.receivers.len()
    }

    pub(super) fn worker_index(&self, process: &Process) -> Option<usize> {
        let index_in = |workers: &[String]| workers.iter().position(|name| *name == process.worker);
        index_in(&self.publishers)
            .or_else(|| index_in(&self.receivers).map(|index| self.broker_index() + 1 + index))
    }

    /// Adds an entry, or only its events to the previous entry if nothing else differs.
    fn push(
        &mut self,
        kind: TimelineEntryKind,
        (from, to): (Option<usize>, Option<usize>),
        events: &[&str],
        text: String,
    ) {
        let mut events: Vec<String> = events.iter().map(|event| (*event).to_owned()).collect();
        if let Some(last) = self.entries.last_mut()
            && !events.is_empty()
            && (last.kind, last.from, last.to) == (kind, from, to)
            && last.words == text
        {
            events.retain(|event| !last.events.contains(event));
            last.events.extend(events);
            return;
        }
        self.entries.push(TimelineEntry { at_us: self.at_us, kind, from, to, events, words: text });
    }

    /// Adds an entry that concerns the whole unit.
    fn push_global(&mut self, kind: TimelineEntryKind, text: String) {
        self.push(kind, (None, None), &[], text);
    }

    fn add_record(&mut self, event: &'a Event, accounts: &EventAccounts) {
        match event {
            Event::Phase { name } => self.push_global(Phase, format!("phase {name}")),
            Event::WorkerStarted { process, .. } => self.add_process_change(process, "starts"),
            // Only a fault sends SIGKILL, and the fault's stage already has an entry.
            Event::WorkerExited {
                exit: Exit::Signal(SIGKILL),
                signalled_by_us: Some(SIGKILL),
                ..
            } => {}
            Event::WorkerExited { process, exit, .. } => {
                self.add_process_change(process, &describe_exit(*exit));
            }
            Event::WorkerMisbehaved { process, what: violation, .. } => {
                self.add_process_change(process, violation);
            }
            Event::ClaimAt(hit) if self.selected.contains(hit.event.as_str()) => {
                self.add_failpoint(hit);
            }
            Event::ClaimResult(result) if self.selected.contains(result.event.as_str()) => {
                self.add_call_result(result);
            }
            Event::Delivered { process, event } if self.selected.contains(event.as_str()) => {
                let ends = (Some(self.broker_index()), self.worker_index(process));
                let text = self.count_delivery(process, event);
                self.push(Frame, ends, &[event], text);
            }
            Event::Probe(probe) => self.add_probe(probe),
            Event::Fault(step) => self.add_fault_stage(&step.fault, &step.stage),
            Event::Blocked { event, waiter, blocker } if self.selected.contains(event.as_str()) => {
                let ends = (self.worker_index(waiter), Some(self.database_index()));
                let text = format!("{waiter} waits for a row locked by {blocker}");
                self.push(Seen, ends, &[event], text);
            }
            Event::Redriven { events } => {
                self.push_global(Seen, format!("{} redriven from the DLQ", events.join(", ")));
            }
            Event::CapReached { deliveries, cap } => {
                let text = format!("stopped after {deliveries} deliveries (limit {cap})");
                self.push_global(Seen, text);
            }
            Event::DiskFull { server, line } => {
                self.push_global(Seen, format!("{server} is out of disk space: {line}"));
            }
            Event::Trouble { place, detail, .. } => {
                self.push_global(Seen, format!("{place}: {detail}"));
            }
            Event::Settle { step: SettleStep::Heal, .. } => {
                self.push_global(Phase, "settle".to_owned());
            }
            Event::Settle { step: SettleStep::FinalReads, done: true, .. } => {
                self.add_final_states(accounts);
            }
            _ => {}
        }
    }

    fn add_process_change(&mut self, process: &Process, change: &str) {
        let ends = (self.worker_index(process), None);
        self.push(Seen, ends, &[], format!("{process} {change}"));
    }

    /// Counts a delivery, and returns its description.
    fn count_delivery(&mut self, process: &Process, event: &'a str) -> String {
        let attempt = self.attempts.entry(event).or_default();
        *attempt += 1;
        format!("{process} receives it, attempt {attempt}")
    }

    fn add_failpoint(&mut self, hit: &'a FailpointHit) {
        let worker = self.worker_index(&hit.process);
        if hit.point == Failpoint::Received {
            let mut text = if self.redrivers.contains(hit.process.worker.as_str()) {
                format!("{} receives the dead letter", hit.process)
            } else {
                self.count_delivery(&hit.process, &hit.event)
            };
            if let Some(count) = hit.redelivery_count {
                text.push_str(&format!(", redelivery count {count}"));
            }
            self.push(Claim, (Some(self.broker_index()), worker), &[&hit.event], text);
        }
        if hit.held {
            let text = format!("{} is held at {}", hit.process, hit.point);
            self.push(Seen, (worker, None), &[&hit.event], text);
        }
    }

    fn add_call_result(&mut self, result: &CallResult) {
        let (action, infinitive) = match result.operation {
            Operation::Publish => ("publishes", "publish"),
            Operation::Ack => ("acknowledges", "acknowledge"),
            Operation::Nack => ("nacks it", "nack it"),
            Operation::DeadLetter => ("publishes a dead letter", "publish a dead letter"),
            Operation::Redrive => ("redrives it", "redrive it"),
            Operation::Effect => ("commits the effect", "handle it"),
        };
        let process = &result.process;
        let error = result.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        let text = match result.outcome {
            CallOutcome::Ok => format!("{process} {action}"),
            CallOutcome::Duplicate => format!("{process} skips it as a duplicate"),
            CallOutcome::Superseded => format!("{process} skips it as superseded"),
            CallOutcome::Rejected => format!("{process} records a rejection"),
            CallOutcome::Conflict => format!("{process} quarantines it as an id conflict"),
            CallOutcome::Error => format!("{process} fails to {infinitive}{error}"),
            CallOutcome::Unknown => format!("{process} {action}, outcome unknown{error}"),
        };
        let to = match (result.operation, result.outcome) {
            // A handler that fails has not reached the database.
            (Operation::Effect, CallOutcome::Error) => None,
            (Operation::Effect, _) => Some(self.database_index()),
            _ => Some(self.broker_index()),
        };
        self.push(Claim, (self.worker_index(process), to), &[&result.event], text);
    }

    fn add_probe(&mut self, probe: &FaultProbe) {
        let ack_state = match probe.acked {
            Some(true) => ", acknowledged",
            Some(false) => ", not acknowledged",
            None => "",
        };
        let when = match probe.when {
            ProbeTiming::Before => "before the fault",
            ProbeTiming::After => "after the fault",
        };
        let text = format!("state {when}: {}{ack_state}", format_count(probe.effects, "effect"));
        let ends = (Some(self.database_index()), Some(self.broker_index()));
        self.push(Seen, ends, &[&probe.event], text);
    }

    fn add_fault_stage(&mut self, fault_id: &str, stage: &FaultStage) {
        let (process, events): (Option<&Process>, Vec<&str>) = match stage {
            FaultStage::Triggered { process, event, .. } => {
                (process.as_ref(), event.as_deref().into_iter().collect())
            }
            FaultStage::FrameInjected { process, events, .. } => {
                (Some(process), events.iter().map(String::as_str).take(MAX_EVENTS).collect())
            }
            FaultStage::Killed { process, .. }
            | FaultStage::Signalled { process, .. }
            | FaultStage::Frozen { process, .. }
            | FaultStage::Held { process, .. } => (Some(process), Vec::new()),
            FaultStage::Republished { event, .. } => (None, vec![event.as_str()]),
            _ => (None, Vec::new()),
        };
        let from = process.and_then(|process| self.worker_index(process));
        let kind = if matches!(stage, FaultStage::Healed { .. }) { Heal } else { Fault };
        let text = format!("{}: {}", fault_label(fault_id), describe_stage(stage));
        self.push(kind, (from, None), &events, text);
    }

    fn add_final_states(&mut self, accounts: &EventAccounts) {
        for ((event, destination), account) in accounts {
            if !self.selected.contains(event.as_str()) {
                continue;
            }
            let state = match account.fate {
                EventFate::Accounted => describe_dispositions(account),
                EventFate::MayExist => "possibly never published".to_owned(),
                EventFate::Lost(reason) => format!("lost: {reason}"),
                EventFate::Undecided(reason) => format!("undecided: {reason}"),
            };
            let duplicates = match account.effects {
                0 | 1 => String::new(),
                effects => format!(", {effects} effects"),
            };
            let text = format!("final state for `{destination}`: {state}{duplicates}");
            self.push(End, (None, None), &[event], text);
        }
    }
}

/// Generated scenarios give their fault the id `fault`, which is not worth repeating.
pub(super) fn fault_label(id: &str) -> String {
    if id == "fault" { String::from("fault") } else { format!("fault `{id}`") }
}

fn describe_stage(stage: &FaultStage) -> String {
    match stage {
        FaultStage::Triggered { point, .. } => {
            let at_failpoint = point.map(|point| format!(" at {point}"));
            format!("triggered{}", at_failpoint.unwrap_or_default())
        }
        FaultStage::Killed { process, exit, .. } => format!("{process} {}", describe_exit(*exit)),
        FaultStage::OutageEnded { lasted_ms } => format!("the outage ends after {lasted_ms} ms"),
        FaultStage::StillRetrying { attempts } => format!("{attempts} attempts have failed"),
        FaultStage::Republished { event, .. } => format!("{event} is published again"),
        FaultStage::Signalled { process, signal } => {
            format!("{process} gets {}", signal_name(*signal))
        }
        FaultStage::Frozen { process, proof, .. } => format!("{process} is frozen: {proof}"),
        FaultStage::Held { process, held_us, until, .. } => {
            format!("{process} was held for {} ms, until {until}", held_us / 1000)
        }
        FaultStage::Gathered { point, held, waiting, held_us, .. } => format!(
            "{} at {point}, {} waiting for a lock, released after {} ms",
            held.len(),
            waiting.len(),
            held_us / 1000
        ),
        FaultStage::Withheld { piece, proof, .. } => format!("{piece} is withheld: {proof}"),
        FaultStage::Administered { action, answer, .. } => format!("{action}: {answer}"),
        FaultStage::FrameInjected { process, frame, passed, bytes, .. } => {
            format!("frame {frame} of {process}, {bytes} bytes, copies forwarded: {passed}")
        }
        FaultStage::Cut { connections, lasted_ms } => {
            format!("{} disrupted for {lasted_ms} ms", format_count(*connections, "connection"))
        }
        FaultStage::Slowed { connections, bytes, lasted_ms } => {
            let connections = format_count(*connections, "connection");
            format!("{connections} throttled for {lasted_ms} ms, {bytes} bytes forwarded")
        }
        FaultStage::FollowersFrozen { followers } => {
            format!("{} frozen", format_count(followers.len() as u64, "other broker"))
        }
        FaultStage::ServerDown { then, .. } => format!("the {} server is down", then.server),
        FaultStage::PowerCut { .. } => String::from("its disk loses power"),
        FaultStage::ServerBack { now, down_ms, .. } => {
            format!("the {} server is back after {down_ms} ms", now.server)
        }
        FaultStage::Attested { version, .. } => format!("the server version is {version}"),
        FaultStage::FollowUp { step } => format!("{} begins", serialized_name(step)),
        FaultStage::Restored { bytes } => format!("restored from a dump of {bytes} bytes"),
        FaultStage::Refused { pin, error: message, .. } => {
            format!("{pin} rejected the data: {message}")
        }
        FaultStage::Healed { proof, .. } => format!("healed: {proof}"),
    }
}

pub(super) fn describe_exit(exit: Exit) -> String {
    match exit {
        Exit::Code(code) => format!("exits with code {code}"),
        Exit::Signal(signal) => format!("is killed by signal {signal}"),
    }
}

/// The frames and the faults of `timeline` in time order, with equal consecutive frames merged.
/// Empty if no frame was recorded. An entry shows that the proxy read a frame, not that it arrived.
pub(super) fn frame_entries(
    history: &History,
    participants: &[String],
    timeline: &[TimelineEntry],
) -> Vec<TimelineEntry> {
    let frames = history.events().filter_map(|event| match event {
        Event::FrameSeen(frame) => Some(frame_entry(frame, participants)),
        _ => None,
    });
    let mut entries: Vec<TimelineEntry> = frames.collect();
    if entries.is_empty() {
        return entries;
    }
    entries.extend(timeline.iter().filter(|entry| matches!(entry.kind, Fault | Heal)).cloned());
    entries.sort_by_key(|entry| entry.at_us);
    let mut merged: Vec<TimelineEntry> = Vec::new();
    for entry in entries {
        match merged.last_mut() {
            Some(last) if last.kind == Frame && last.words == entry.words => {
                last.events.extend(entry.events);
            }
            _ => merged.push(entry),
        }
    }
    merged.truncate(MAX_FRAME_ENTRIES);
    merged
}

fn frame_entry(frame: &ObservedFrame, participants: &[String]) -> TimelineEntry {
    let ObservedFrame { seen_us, process, to_server, frame, events, .. } = frame;
    let worker = participants.iter().position(|name| *name == process.worker);
    let broker = participants.iter().position(|name| name == BROKER);
    let (from, to, direction) =
        if *to_server { (worker, broker, "sends") } else { (broker, worker, "receives") };
    TimelineEntry {
        at_us: *seen_us,
        kind: Frame,
        from,
        to,
        events: events.clone(),
        words: format!("{process} {direction} {frame}"),
    }
}
