//! Builds the timeline of a unit with a service. It follows one event, and sorts the entries by
//! when they happened, because several kinds of record are written later.

mod faults;
mod steps;

use std::collections::BTreeSet;

use super::TimelineEntryKind::{End, Seen};
use super::entries::TimelineBuilder;
use super::{TimelineEntry, keep_near_events};
use crate::checks::disposition::EventAccounts;
use crate::checks::{Finding, FindingResult, format_count, format_ids};
use crate::evidence::History;
use crate::evidence::event::trace::TracedAction;
use crate::evidence::event::{
    Event, FaultStage, FaultStep, ProbeTiming, Process, ReadKind, Record, SettleStep,
};
use crate::names::Operation;
use crate::names::event_id::event_id;
use crate::plan::Unit;
use crate::verdict::EventAnomalies;

/// The event to follow: a lost or duplicated one, else one that a check names, else one that a
/// fault affected. Among those, it prefers the event that a fault was aimed at.
pub(super) fn featured_event(
    unit: &Unit,
    history: &History,
    findings: &[Finding],
    marks: &EventAnomalies,
) -> Option<String> {
    let failed = findings.iter().filter(|finding| finding.result == FindingResult::Violated);
    let affected = history.affected_events();
    let groups: [Vec<&String>; 3] = [
        marks.lost.iter().chain(&marks.doubled).collect(),
        failed.flat_map(|finding| &finding.events).collect(),
        affected.keys().collect(),
    ];
    let candidates = groups.into_iter().find(|group| !group.is_empty())?;
    let ordinals = unit.scope.faults.iter().filter_map(|fault| fault.target_event());
    let targets: Vec<String> = ordinals.map(event_id).collect();
    let rank = |event: &&String| (!targets.contains(*event), !affected.contains_key(*event));
    candidates.into_iter().min_by_key(rank).cloned()
}

pub(super) struct ServiceTimeline<'a> {
    pub unit: &'a Unit,
    pub history: &'a History,
    pub event: &'a String,
    pub findings: &'a [Finding],
    pub marks: &'a EventAnomalies,
}

impl<'a> ServiceTimeline<'a> {
    /// The names of the participants, and what they did with the event.
    pub(super) fn lanes_and_entries(
        &self,
        accounts: &EventAccounts,
    ) -> (Vec<String>, Vec<TimelineEntry>) {
        let events = std::slice::from_ref(self.event);
        let mut builder = TimelineBuilder::new(self.history, events);
        let fault_entries = faults::entries(self.unit, self.history, &mut builder);
        let mut entries = steps::entries(self, &builder, &fault_entries);
        entries.extend(self.record_entries(&mut builder, accounts));
        entries.extend(fault_entries);
        entries.sort_by_key(|entry| entry.at_us);
        let final_states: Vec<_> = entries.extract_if(.., |entry| entry.kind == End).collect();
        let mut entries = fold_repeats(&entries);
        if self.unit.chaos().is_some() {
            entries = keep_near_events(events, entries);
        }
        entries.extend(final_states);
        (builder.lanes(), entries)
    }

    fn is_service(&self, process: &Process) -> bool {
        let mut workers = self.unit.workers.iter();
        workers.any(|(name, spec)| spec.program.is_some() && process.belongs_to(name))
    }

    /// The entries for everything except faults and the steps of the services.
    fn record_entries(
        &self,
        builder: &mut TimelineBuilder<'a>,
        accounts: &EventAccounts,
    ) -> Vec<TimelineEntry> {
        let killed = killed_processes(self.history);
        let mut is_cleaning_up = false;
        let mut is_published = false;
        let mut entries = Vec::new();
        for record in self.history.records() {
            let mut at_us = record.at_us;
            match &record.event {
                Event::Fault(_) | Event::Settle { step: SettleStep::Heal, .. } => continue,
                Event::Settle { step: SettleStep::Expected, .. } => is_cleaning_up = true,
                Event::Phase { .. } if self.unit.phases.len() == 1 => continue,
                Event::WorkerStarted { process, .. } if !self.is_service(process) => continue,
                Event::WorkerExited { process, .. }
                    if is_cleaning_up || killed.contains(process) || !self.is_service(process) =>
                {
                    continue;
                }
                Event::Probe(probe)
                    if probe.when == ProbeTiming::Before || probe.event != *self.event =>
                {
                    continue;
                }
                Event::ClaimResult(result)
                    if result.operation == Operation::Publish && result.event == *self.event =>
                {
                    at_us = self.publish_time(&result.process, at_us, is_published);
                    is_published = true;
                }
                Event::HttpCall(call) if call.events.contains(self.event) => {
                    entries.push(steps::call_entry(call, self.event, at_us, builder));
                }
                Event::Evicted { .. } if !is_cleaning_up => {
                    entries.push(eviction_entry(at_us, builder));
                }
                Event::Settle { step: SettleStep::FinalReads, done: true, .. }
                    if accounts.is_empty() =>
                {
                    entries.extend(self.final_state(record));
                }
                _ => {}
            }
            entries.extend(builder.entries_for(at_us, &record.event, accounts));
        }
        entries
    }

    /// When the reference producer sent a message. Its report can arrive after the delivery.
    fn publish_time(&self, producer: &Process, reported_us: u64, is_repeat: bool) -> u64 {
        let sends = steps::of_event(self.history, self.event)
            .into_iter()
            .filter(|step| step.action == TracedAction::Publish && step.process == *producer);
        let send_times = sends.flat_map(|step| [step.first_us, step.last_us]);
        let sent_us = send_times.filter(|sent_us| *sent_us <= reported_us).max();
        let sent_us = sent_us.unwrap_or(reported_us);
        match self.history.delivery_times(self.event).first() {
            Some(delivered_us) if !is_repeat => sent_us.min(delivered_us.saturating_sub(1)),
            _ => sent_us,
        }
    }

    /// The result of the `state` check for the event, and the processes that wrote its rows.
    fn final_state(&self, final_reads: &Record) -> Option<TimelineEntry> {
        let finding = self.findings.iter().find(|finding| finding.check == "state")?;
        let state = match finding.result {
            FindingResult::Holds => "as without faults",
            FindingResult::Indeterminate => "undecided",
            FindingResult::Violated if self.marks.lost.contains(self.event) => "lost",
            FindingResult::Violated if self.marks.doubled.contains(self.event) => "processed twice",
            FindingResult::Violated => "the rows differ from those without faults",
        };
        let mut words = format!("final state: {state}");
        let rows = self.history.audit_rows(ReadKind::Final).filter(|row| row.event == *self.event);
        let writers: BTreeSet<&String> = rows.map(|row| &row.application).collect();
        if !writers.is_empty() {
            words += &format!("; written by {}", format_ids(writers));
        }
        let events = vec![self.event.clone()];
        let at_us = final_reads.at_us;
        Some(TimelineEntry { at_us, kind: End, lane: None, to: None, events, words })
    }
}

/// The processes whose exit is already a stage of a fault.
fn killed_processes(history: &History) -> BTreeSet<&Process> {
    let killed = history.global_events().filter_map(|event| match event {
        Event::Fault(FaultStep { stage: FaultStage::Killed { process, .. }, .. }) => Some(process),
        _ => None,
    });
    killed.collect()
}

fn eviction_entry(at_us: u64, builder: &TimelineBuilder<'_>) -> TimelineEntry {
    TimelineEntry {
        at_us,
        kind: Seen,
        lane: Some(builder.broker_lane()),
        to: None,
        events: Vec::new(),
        words: String::from("the runner forces a rebalance"),
    }
}

/// Replaces three or more equal entries in a row with the first one and a count.
fn fold_repeats(entries: &[TimelineEntry]) -> Vec<TimelineEntry> {
    let mut folded = Vec::new();
    for run in entries.chunk_by(|left, right| without_attempt(left) == without_attempt(right)) {
        let [first, _, .., last] = run else {
            folded.extend_from_slice(run);
            continue;
        };
        let repeats = format_count(run.len() as u64 - 1, "more time");
        let words = format!("{} ({repeats})", without_attempt(last));
        folded.extend([first.clone(), TimelineEntry { words, ..last.clone() }]);
    }
    folded
}

/// An entry's description, without the number that makes each delivery different.
fn without_attempt(entry: &TimelineEntry) -> &str {
    entry.words.split_once(", attempt ").map_or(entry.words.as_str(), |(start, _)| start)
}
