//! Builds the timeline of a unit with a service. It follows one event, and sorts the entries by
//! when they happened, because several kinds of record are written later.

mod faults;
mod requests;
mod step;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::step::Step;
use super::TimelineEntryKind::{End, Phase, Seen};
use super::entries::{TimelineBuilder, describe_exit};
use super::{TimelineEntry, entry, keep_near};
use crate::checks::events::disposition::EventAccounts;
use crate::checks::service::expectations;
use crate::checks::{Finding, FindingResult, format_count, format_ids};
use crate::evidence::History;
use crate::evidence::event::trace::TracedAction;
use crate::evidence::event::{
    Event, FaultStage, ProbeTiming, Process, ReadKind, Record, SettleStep,
};
use crate::names::Operation;
use crate::names::event_id::event_id;
use crate::plan::Unit;
use crate::verdict::EventAnomalies;

/// Steps are compared in quadratic time, and a crash loop only repeats them.
const MAX_STEPS: usize = 60;

/// The event to follow: a lost or duplicated one, else one that a check names, else one that a
/// fault affected. Among those, it prefers the event that a fault was aimed at.
pub(super) fn featured_event(
    unit: &Unit,
    history: &History,
    findings: &[Finding],
    anomalies: &EventAnomalies,
) -> Option<String> {
    let failed = findings.iter().filter(|finding| finding.result == FindingResult::Violated);
    let affected = history.affected_events();
    let groups: [Vec<&String>; 3] = [
        anomalies.lost.iter().chain(&anomalies.duplicated).collect(),
        failed.flat_map(|finding| &finding.events).collect(),
        affected.keys().collect(),
    ];
    let candidates = groups.into_iter().find(|group| !group.is_empty())?;
    let ordinals = unit.scope.faults.iter().filter_map(|fault| fault.target_event());
    let targets: Vec<String> = ordinals.map(event_id).collect();
    let rank = |event: &&String| (!targets.contains(*event), !affected.contains_key(*event));
    candidates.into_iter().min_by_key(rank).cloned()
}

pub(crate) struct ServiceTimeline<'a> {
    pub unit: &'a Unit,
    pub history: &'a History,
    pub event: &'a String,
    pub findings: &'a [Finding],
    pub anomalies: &'a EventAnomalies,
    /// Writes to these tables that name no event are heartbeats, and are left out.
    pub check_in_tables: &'a BTreeSet<String>,
}

impl<'a> ServiceTimeline<'a> {
    /// The names of the participants, and what they did with the event.
    pub(super) fn participants_and_entries(
        &self,
        accounts: &EventAccounts,
    ) -> (Vec<String>, Vec<TimelineEntry>) {
        let mut builder = TimelineBuilder::new(self.history, std::slice::from_ref(self.event));
        let steps = self.all_steps(&mut builder, accounts);
        (builder.participants(), steps.into_iter().map(Step::into_entry).collect())
    }

    /// The steps in the order of their times, without the middle of a long list.
    pub(crate) fn steps(&self) -> Vec<Step> {
        let mut builder = TimelineBuilder::new(self.history, std::slice::from_ref(self.event));
        let mut steps = self.all_steps(&mut builder, &EventAccounts::new());
        if steps.len() > MAX_STEPS {
            let middle = MAX_STEPS * 2 / 3..steps.len() - MAX_STEPS / 3;
            let words = format!("{} omitted", format_count(middle.len() as u64, "step"));
            let placeholder =
                Step::from(entry(steps[middle.start].entry.at_us, Phase, None, words));
            steps.splice(middle, [placeholder]);
        }
        steps
    }

    fn all_steps(&self, builder: &mut TimelineBuilder<'a>, accounts: &EventAccounts) -> Vec<Step> {
        let fault_entries = faults::entries(self.unit, self.history, builder);
        let mut steps = requests::steps(self, builder);
        steps.extend(requests::api_steps(self.history, self.event, builder));
        steps.extend(steps::traced(self, builder, &fault_entries));
        steps.extend(steps::overtakers(self, builder));
        steps.extend(self.record_steps(builder, accounts));
        steps.extend(fault_entries.into_iter().map(Step::from));
        steps.sort_by_key(|step| step.entry.at_us);
        let final_states: Vec<_> = steps.extract_if(.., |step| step.entry.kind == End).collect();
        let mut steps = step::fold_repeats(&steps);
        if self.unit.chaos().is_some() {
            steps = keep_near(&steps, |step| step.entry.events.contains(self.event));
        }
        steps.extend(final_states);
        steps
    }

    fn is_service(&self, process: &Process) -> bool {
        crate::verdict::validity::is_service(self.unit, process)
    }

    /// In a pipeline, the service of a process. Each has its own attempts and order of events.
    fn stage(&self, process: &Process) -> Option<&'a str> {
        let mut workers = self.unit.workers.keys().map(String::as_str);
        workers.find(|name| process.belongs_to(name)).filter(|_| self.unit.is_pipeline())
    }

    /// The steps for everything except faults and the traced requests of the services.
    fn record_steps(
        &self,
        builder: &mut TimelineBuilder<'a>,
        accounts: &EventAccounts,
    ) -> Vec<Step> {
        let killed = killed_processes(self.history);
        let mut is_cleaning_up = false;
        let mut is_published = false;
        let mut deliveries_by_service: BTreeMap<Option<&str>, u32> = BTreeMap::new();
        let mut steps = Vec::new();
        for record in self.history.records() {
            let at_us = record.at_us;
            let mut add_entries = |at_us: u64| {
                let entries = builder.entries_for(at_us, &record.event, accounts);
                steps.extend(entries.into_iter().map(Step::from));
            };
            match &record.event {
                Event::Fault(_) | Event::Settle { step: SettleStep::Heal, .. } => {}
                Event::Settle { step: SettleStep::Expected, .. } => is_cleaning_up = true,
                // The phases of a generated scenario mean nothing to its reader.
                Event::Phase { .. }
                    if self.unit.phases.len() == 1 || self.unit.state_check().is_some() => {}
                Event::WorkerStarted { process, .. } if self.is_service(process) => {
                    steps.push(process_step(at_us, process, String::from("starts"), builder));
                }
                Event::WorkerExited { process, exit, .. }
                    if !is_cleaning_up && !killed.contains(process) && self.is_service(process) =>
                {
                    steps.push(process_step(at_us, process, describe_exit(*exit), builder));
                }
                Event::WorkerStarted { .. } | Event::WorkerExited { .. } => {}
                Event::Delivered { process, event } if event == self.event => {
                    let deliveries = deliveries_by_service.entry(self.stage(process)).or_default();
                    *deliveries += 1;
                    let ends = (Some(builder.broker_index()), builder.worker_index(process));
                    let step = Step::work(at_us, Some(process), "receives it", event, ends);
                    steps.push(Step { remark: format!(", attempt {deliveries}"), ..step });
                }
                Event::Probe(probe)
                    if probe.when == ProbeTiming::Before || probe.event != *self.event => {}
                Event::ClaimResult(result)
                    if result.operation == Operation::Publish && result.event == *self.event =>
                {
                    add_entries(self.publish_time(&result.process, at_us, is_published));
                    is_published = true;
                }
                Event::HttpCall(call) if call.events.contains(self.event) => {
                    steps.push(steps::call_step(self, call, at_us, builder));
                }
                Event::Evicted { .. } if !is_cleaning_up => {
                    let words = String::from("the runner forces a rebalance");
                    steps.push(entry(at_us, Seen, Some(builder.broker_index()), words).into());
                }
                Event::Settle { step: SettleStep::FinalReads, done: true, .. }
                    if accounts.is_empty() =>
                {
                    steps.extend(self.final_state(record).map(Step::from));
                }
                _ => add_entries(at_us),
            }
        }
        steps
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
        let is_unexpected = |finding: &Finding| {
            finding.check == expectations::CHECK && finding.result == FindingResult::Violated
        };
        let state = match finding.result {
            FindingResult::Holds if self.findings.iter().any(is_unexpected) => {
                "an `--expect` query returns rows"
            }
            // The check also accepts an event that is still pending, or in the DLQ.
            FindingResult::Holds => "no wrong effect",
            FindingResult::Indeterminate => "undecided",
            FindingResult::Violated if self.anomalies.lost.contains(self.event) => "lost",
            FindingResult::Violated if self.anomalies.duplicated.contains(self.event) => {
                "processed twice"
            }
            FindingResult::Violated => "the rows differ from those without faults",
        };
        let mut words = format!("final state: {state}");
        let rows = self.history.audit_rows(ReadKind::Final).filter(|row| row.event == *self.event);
        let writers: BTreeSet<&String> = rows.map(|row| &row.application).collect();
        if !writers.is_empty() {
            words += &format!("; written by {}", format_ids(writers));
        }
        let events = vec![self.event.clone()];
        Some(TimelineEntry { events, ..entry(final_reads.at_us, End, None, words) })
    }
}

/// The processes whose exit is already a stage of a fault.
fn killed_processes(history: &History) -> BTreeSet<&Process> {
    let killed = history.all_fault_steps().filter_map(|step| match &step.stage {
        FaultStage::Killed { process, .. } => Some(process),
        _ => None,
    });
    killed.collect()
}

fn process_step(
    at_us: u64,
    process: &Process,
    change: String,
    builder: &TimelineBuilder<'_>,
) -> Step {
    let step = Step::from(entry(at_us, Seen, builder.worker_index(process), change));
    Step { process: Some(process.clone()), ..step }
}
