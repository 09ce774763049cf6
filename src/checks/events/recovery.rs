//! Check `recovery`: after a fault, consumers resume acknowledging within a time limit.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::offsets::lost_ack;
use crate::checks::fault_windows::{FaultWindow, fault_windows};
use crate::checks::finding::{Tally, format_count};
use crate::checks::runner_stalls::recorded_stalls;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, Record, SettleStep};
use crate::evidence::starvation::Starvation;
use crate::names::{EvidenceSource, Role};

/// Limits the time from the end of a fault until each group or subscription acknowledges a message
/// or has no backlog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoverySpec {
    /// The longest acceptable recovery time.
    pub(crate) within: DurationSpec,
}

/// How one group or subscription recovered from one fault. Sampling gives only bounds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recovery {
    pub(crate) fault: String,
    destination: String,
    /// The lower bound: how long it was seen to make no progress, excluding pauses of the runner.
    stalled_ms: u64,
    /// How much of that time a worker waited for a CPU.
    starved_ms: u64,
    /// The upper bound. `None` if another fault or the end of the phase came first.
    pub(crate) within_ms: Option<u64>,
}

impl Check for RecoverySpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("acknowledgments resume within {} of each fault's end", self.within);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let Some(limit_ms) = self.within.to_millis(scope.ack_timeout_ms) else {
            return tally
                .finish_undecided("the consumers have no ack timeout; use a fixed duration");
        };
        let mut longest_ms = 0;
        for Recovery { fault, destination, stalled_ms, starved_ms, within_ms } in
            measure_recoveries(history.records())
        {
            let subject = format!("after `{fault}`, `{destination}`");
            match within_ms {
                _ if stalled_ms.saturating_sub(starved_ms) > limit_ms => {
                    tally.fail_check(format!("{subject} acknowledged nothing for {stalled_ms} ms"));
                }
                _ if stalled_ms > limit_ms => {
                    tally.mark_check_undecided(format!(
                        "{subject} acknowledged nothing for {stalled_ms} ms, but a worker waited \
                         {starved_ms} ms for a CPU"
                    ));
                }
                Some(ms) if ms > limit_ms => {
                    tally.mark_check_undecided(format!(
                        "{subject} took between {stalled_ms} and {ms} ms"
                    ));
                }
                Some(_) => {}
                None => continue,
            }
            tally.count_item();
            longest_ms = within_ms.unwrap_or(stalled_ms).max(longest_ms);
        }
        let measured = format_count(tally.item_count(), "recovery");
        tally.finish(format!("{measured} measured, longest {longest_ms} ms"))
    }
}

/// The recoveries in each fault-free period. Of overlapping faults, only the last to end has one.
pub(crate) fn measure_recoveries(records: &[Record]) -> Vec<Recovery> {
    let faults = fault_windows(records);
    let timeline = records_while_consuming(records);
    let pauses: RunnerPauses = recorded_stalls(records).collect();
    let starvation = Starvation::of_all_processes(records);
    let mut measured = Vec::new();
    let mut last_to_end: Option<&FaultWindow> = None;
    for (index, fault) in faults.iter().enumerate() {
        let last = last_to_end.filter(|earlier| earlier.to_us > fault.to_us).unwrap_or(fault);
        last_to_end = Some(last);
        let next_fault_us = faults.get(index + 1).map_or(u64::MAX, |next| next.from_us);
        let after = &timeline[timeline.partition_point(|record| record.at_us < last.to_us)..];
        let fault_free = &after[..after.partition_point(|record| record.at_us < next_fault_us)];
        measured.extend(measure(&last.fault, fault_free, &pauses, &starvation));
    }
    measured
}

/// The length of each pause of the runner by its end time, in microseconds.
type RunnerPauses = BTreeMap<u64, u64>;

/// The phase changes, and the fault steps, samples and worker changes while a consumer ran.
fn records_while_consuming(records: &[Record]) -> Vec<&Record> {
    let mut consumers = BTreeSet::new();
    let mut selected = Vec::new();
    for record in records {
        match &record.event {
            Event::WorkerStarted { process, role: Role::Consumer, .. } => {
                consumers.insert(process);
            }
            Event::WorkerExited { process, .. } => {
                consumers.remove(process);
            }
            Event::Settle { step: SettleStep::StopWorkers, .. } => break,
            Event::Fault(_) | Event::Sampled { .. } | Event::Phase { .. } => {}
            _ => continue,
        }
        // Nothing can recover while no consumer runs.
        if !consumers.is_empty() || matches!(record.event, Event::Phase { .. }) {
            selected.push(record);
        }
    }
    selected
}

/// Progress is relative to the first sample: an earlier one would count ACKs from before the fault.
fn measure(
    fault: &str,
    fault_free: &[&Record],
    pauses: &RunnerPauses,
    starvation: &Starvation,
) -> Vec<Recovery> {
    let mut by_destination: BTreeMap<&str, (Recovery, u64, &Cursor)> = BTreeMap::new();
    for record in fault_free {
        let Event::Sampled { destination, cursor, backlog, .. } = &record.event else {
            // The next phase may run other consumers.
            if matches!(record.event, Event::Phase { .. }) && !by_destination.is_empty() {
                break;
            }
            continue;
        };
        let (recovery, first_us, previous) =
            by_destination.entry(destination).or_insert_with(|| {
                let fault = fault.to_owned();
                let destination = destination.clone();
                (Recovery { fault, destination, ..Recovery::default() }, record.at_us, cursor)
            });
        if recovery.within_ms.is_some() {
            continue;
        }
        let has_advanced = cursor != *previous && lost_ack(previous, cursor).is_none();
        if *backlog == 0 || has_advanced {
            recovery.within_ms = Some((record.at_us - fault_free[0].at_us) / 1000);
        } else {
            let paused_us = pauses.range(*first_us..).map_while(|(ended_us, length_us)| {
                // A pause can be noticed only after the sample that it delayed.
                record.at_us.min(*ended_us).checked_sub(ended_us.saturating_sub(*length_us))
            });
            let elapsed_us = record.at_us - *first_us;
            recovery.stalled_ms = paused_us.fold(elapsed_us, u64::saturating_sub) / 1000;
            recovery.starved_ms = starvation.during(*first_us, record.at_us) / 1000;
            *previous = cursor;
        }
    }
    by_destination.into_values().map(|(recovery, ..)| recovery).collect()
}
