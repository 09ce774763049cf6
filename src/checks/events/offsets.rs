//! Check `offsets`: a committed offset or cursor does not move backwards.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::fault_windows::{FaultWindow, fault_windows};
use crate::checks::finding::{Tally, format_count};
use crate::checks::spec::FaultSpec;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, ReadKind, SettleStep};
use crate::names::{EvidenceSource, LogCoordinates, Position, TopicRole};

/// How long after a fault a retried commit can still arrive: Kafka's default request timeout.
const LATE_COMMIT_US: u64 = 30_000_000;

/// Requires committed offsets and cursors to move only forwards, as sampled from the broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OffsetsSpec {
    /// Also fail on a move that a fault explains: a delayed Kafka commit, or a Pulsar cursor that
    /// the broker reloaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict: bool,
}

/// A cursor and the time at which it was recorded.
type Sample<'a> = (u64, &'a Cursor);

impl Check for OffsetsSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let unless = if self.strict { "" } else { " further than a fault explains" };
        let expected = format!("no committed offset or cursor moves backwards{unless}");
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let faults = with_frame_delays(fault_windows(history.records()), scope);
        let mut explained = 0;
        for (destination, samples) in samples_by_destination(history) {
            for (&(earlier_us, earlier), &(later_us, later)) in samples.iter().zip(&samples[1..]) {
                tally.count_item();
                let Some(position) = lost_ack(earlier, later) else { continue };
                let since_us = earlier_us.saturating_sub(LATE_COMMIT_US);
                let recent_faults = faults
                    .iter()
                    .filter(|fault| fault.from_us <= later_us && since_us <= fault.to_us);
                if !self.strict && is_explained(recent_faults, &samples, later) {
                    explained += 1;
                } else {
                    tally.fail_check(format!(
                        "`{destination}` no longer acknowledges {position} after {} ms",
                        later_us / 1000
                    ));
                }
            }
        }
        let compared = format_count(tally.item_count(), "sample");
        tally.finish(format!(
            "{compared} compared, {} explained by faults",
            format_count(explained, "backward move")
        ))
    }
}

/// Extends the window of each delayed frame backwards, because it is recorded when the delay ends.
fn with_frame_delays(mut windows: Vec<FaultWindow>, scope: &Scope) -> Vec<FaultWindow> {
    for fault in &scope.faults {
        if let FaultSpec::Frame(spec) = fault
            && let Some(delay) = spec.delay(scope.ack_timeout_ms)
            && let Some(window) = windows.iter_mut().find(|window| window.fault == spec.id)
        {
            window.from_us = window.from_us.saturating_sub(delay.as_micros() as u64);
        }
    }
    windows
}

/// Reads at the end of a phase are left out: they run concurrently with the sampler.
fn samples_by_destination(history: &History) -> BTreeMap<&str, Vec<Sample<'_>>> {
    let mut samples: BTreeMap<&str, Vec<Sample<'_>>> = BTreeMap::new();
    let mut workers_stopped = false;
    for record in history.records() {
        let (destination, cursor) = match &record.event {
            Event::Sampled { destination, cursor, .. } if !workers_stopped => (destination, cursor),
            Event::Stands {
                topic: TopicRole::Source,
                why: ReadKind::Final,
                destination,
                cursor,
            } => (destination, cursor),
            Event::Settle { step: SettleStep::StopWorkers, .. } => {
                workers_stopped = true;
                continue;
            }
            _ => continue,
        };
        // A group is also absent while the broker loads it.
        if !cursor.has_no_state() {
            samples.entry(destination).or_default().push((record.at_us, cursor));
        }
    }
    samples
}

/// Whether one of the faults explains the backward move to `cursor`.
fn is_explained<'a>(
    mut recent_faults: impl Iterator<Item = &'a FaultWindow>,
    samples: &[Sample<'_>],
    cursor: &Cursor,
) -> bool {
    if matches!(cursor, Cursor::MarkDelete { .. }) {
        // Pulsar persists cursors lazily, but a late ACK never moves one back.
        return recent_faults.any(|fault| fault.may_reload_broker);
    }
    // Kafka keeps the last commit to arrive. A delayed one is no older than its fault.
    recent_faults.any(|fault| {
        let before_fault = &samples[..samples.partition_point(|(at_us, _)| *at_us < fault.from_us)];
        before_fault.last().is_none_or(|(_, floor)| lost_ack(floor, cursor).is_none())
    })
}

/// Describes a message up to which `earlier` has acknowledged a partition, and `later` has not.
pub(crate) fn lost_ack(earlier: &Cursor, later: &Cursor) -> Option<String> {
    let offset_before = |partition, next: i64| {
        (next > 0).then(|| LogCoordinates::Offset { partition, offset: next - 1 })
    };
    let last_acked: Vec<LogCoordinates> = match earlier {
        Cursor::Committed(offsets) => {
            offsets.iter().filter_map(|&(partition, next)| offset_before(partition, next)).collect()
        }
        Cursor::Shared(partitions) => {
            partitions.iter().filter_map(|done| offset_before(done.partition, done.below)).collect()
        }
        Cursor::MarkDelete { mark_delete, acked_ranges } => {
            // A partitioned topic has one range from the start of each ledger instead.
            let prefixes = acked_ranges.iter().filter(|(from, _)| from.1 < 0 && mark_delete.1 < 0);
            let ends = prefixes.map(|(_, to)| to).chain([mark_delete]);
            let ends = ends.filter(|(_, entry)| (0..i64::MAX).contains(entry));
            ends.map(|&(ledger, entry)| LogCoordinates::Entry { ledger, entry, batch: None })
                .collect()
        }
        Cursor::Absent => Vec::new(),
    };
    let is_lost =
        |&place: &LogCoordinates| !later.acknowledges(&Position { topic: String::new(), place });
    Some(match last_acked.into_iter().find(is_lost)? {
        LogCoordinates::Offset { partition, offset } => {
            format!("offset {offset} of partition {partition}")
        }
        LogCoordinates::Entry { ledger, entry, .. } => format!("entry {ledger}:{entry}"),
    })
}
