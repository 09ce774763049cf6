//! Check `recovery`: after a fault, consumers resume acknowledging within a time limit.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::offsets::ahead;
use super::windows::{Window, windows};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, Record, SettleStep};
use crate::names::{Grade, Role};
use crate::spec::time::Time;

/// Limits the time from the end of a fault until each group or subscription acknowledges a message
/// or has no backlog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoverySpec {
    /// The longest acceptable recovery time.
    pub within: Time,
}

/// How one group or subscription recovered from one fault. Sampling gives only bounds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recovery {
    pub(crate) fault: String,
    destination: String,
    /// How long it was seen to make no progress, without pauses of the runner.
    stalled_ms: u64,
    /// `None` if another fault or the end of the phase came first.
    pub(crate) within_ms: Option<u64>,
}

impl Check for RecoverySpec {
    fn name(&self) -> &'static str {
        "recovery"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("acknowledgments resume within {} of each fault's end", self.within);
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let Some(limit_ms) = self.within.ms(scope.ack_timeout_ms) else {
            return tally.unknown("the consumers have no ack timeout; use a fixed duration");
        };
        let (mut measured, mut longest_ms) = (0, 0);
        for Recovery { fault, destination, stalled_ms, within_ms } in recoveries(history.records())
        {
            let subject = format!("after `{fault}`, `{destination}`");
            match within_ms {
                _ if stalled_ms > limit_ms => {
                    tally.breach(format!("{subject} acknowledged nothing for {stalled_ms} ms"));
                }
                Some(ms) if ms > limit_ms => {
                    tally.doubt(format!("{subject} took between {stalled_ms} and {ms} ms"));
                }
                Some(_) => {}
                None => continue,
            }
            tally.examined();
            measured += 1;
            longest_ms = within_ms.unwrap_or(stalled_ms).max(longest_ms);
        }
        tally.decide(format!("{} measured, longest {longest_ms} ms", counted(measured, "recovery")))
    }
}

/// The recoveries in each fault-free period. Of overlapping faults, only the last to end has one.
pub(crate) fn recoveries(records: &[Record]) -> Vec<Recovery> {
    let windows = windows(records);
    let mut consumers = BTreeSet::new();
    let mut attended: Vec<&Record> = Vec::new();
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
            attended.push(record);
        }
    }
    let gaps = records.iter().filter_map(|record| match record.event {
        Event::Gap { gap_us, ended_us } => Some((ended_us, gap_us)),
        _ => None,
    });
    let gaps: BTreeMap<u64, u64> = gaps.collect();
    let (mut all, mut latest) = (Vec::new(), None::<&Window>);
    for (index, window) in windows.iter().enumerate() {
        let last = latest.filter(|latest| latest.to_us > window.to_us).unwrap_or(window);
        latest = Some(last);
        let next_us = windows.get(index + 1).map_or(u64::MAX, |next| next.from_us);
        let after = &attended[attended.partition_point(|record| record.at_us < last.to_us)..];
        let quiet = &after[..after.partition_point(|record| record.at_us < next_us)];
        all.extend(measure(&last.fault, quiet, &gaps));
    }
    all
}

/// Progress is relative to the first sample: an earlier one would count ACKs from before the fault.
fn measure(fault: &str, quiet: &[&Record], gaps: &BTreeMap<u64, u64>) -> Vec<Recovery> {
    let mut open: BTreeMap<&str, (Recovery, u64, &Cursor)> = BTreeMap::new();
    for record in quiet {
        let Event::Sampled { destination, cursor, backlog, .. } = &record.event else {
            // The next phase may run other consumers.
            if matches!(record.event, Event::Phase { .. }) && !open.is_empty() {
                break;
            }
            continue;
        };
        let (recovery, first_us, last_cursor) = open.entry(destination).or_insert_with(|| {
            let (fault, destination) = (fault.to_owned(), destination.clone());
            let recovery = Recovery { fault, destination, ..Recovery::default() };
            (recovery, record.at_us, cursor)
        });
        if recovery.within_ms.is_some() {
            continue;
        }
        if *backlog == 0 || cursor != *last_cursor && ahead(last_cursor, cursor).is_none() {
            recovery.within_ms = Some((record.at_us - quiet[0].at_us) / 1000);
        } else {
            let pauses = gaps.range(*first_us..).map_while(|(ended_us, gap_us)| {
                // A pause can be noticed only after the sample that it delayed.
                record.at_us.min(*ended_us).checked_sub(ended_us.saturating_sub(*gap_us))
            });
            recovery.stalled_ms = pauses.fold(record.at_us - *first_us, u64::saturating_sub) / 1000;
            *last_cursor = cursor;
        }
    }
    open.into_values().map(|(recovery, ..)| recovery).collect()
}
