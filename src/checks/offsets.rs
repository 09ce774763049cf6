//! Check `offsets`: a committed offset or cursor does not move backwards.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::windows::{Window, windows};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, ReadWhy, SettleStep};
use crate::names::{Grade, Place, Position, TopicRole};
use crate::spec::FaultSpec;

/// How long after a fault a retried commit can still arrive: Kafka's default request timeout.
const AFTERMATH_US: u64 = 30_000_000;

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
    fn name(&self) -> &'static str {
        "offsets"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let unless = if self.strict { "" } else { " further than a fault explains" };
        let expected = format!("no committed offset or cursor moves backwards{unless}");
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let windows = with_delays(windows(history.records()), scope);
        let (mut compared, mut allowed) = (0, 0);
        for (destination, samples) in samples(history) {
            for (&(before_us, before), &(now_us, now)) in samples.iter().zip(&samples[1..]) {
                tally.examined();
                compared += 1;
                let recent = windows.iter().filter(|window| {
                    window.from_us <= now_us
                        && before_us.saturating_sub(AFTERMATH_US) <= window.to_us
                });
                match ahead(before, now) {
                    None => {}
                    Some(_) if !self.strict && is_explained(recent, &samples, now) => allowed += 1,
                    Some(place) => tally.breach(format!(
                        "`{destination}` no longer acknowledges {place} after {} ms",
                        now_us / 1000
                    )),
                }
            }
        }
        tally.decide(format!(
            "{} compared, {} explained by faults",
            counted(compared, "sample"),
            counted(allowed, "backward move")
        ))
    }
}

/// A delayed frame is recorded when the delay ends.
fn with_delays(mut windows: Vec<Window>, scope: &Scope) -> Vec<Window> {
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
fn samples(history: &History) -> BTreeMap<&str, Vec<Sample<'_>>> {
    let mut samples: BTreeMap<&str, Vec<Sample<'_>>> = BTreeMap::new();
    let mut has_stopped = false;
    for record in history.records() {
        let (destination, cursor) = match &record.event {
            Event::Sampled { destination, cursor, .. } if !has_stopped => (destination, cursor),
            Event::Stands {
                topic: TopicRole::Source,
                why: ReadWhy::Final,
                destination,
                cursor,
            } => (destination, cursor),
            other => {
                has_stopped |= matches!(other, Event::Settle { step: SettleStep::StopWorkers, .. });
                continue;
            }
        };
        // A group is also absent while the broker loads it.
        if !cursor.is_blank() {
            samples.entry(destination).or_default().push((record.at_us, cursor));
        }
    }
    samples
}

fn is_explained<'a>(
    mut recent: impl Iterator<Item = &'a Window>,
    samples: &[Sample<'_>],
    now: &Cursor,
) -> bool {
    if matches!(now, Cursor::MarkDelete { .. }) {
        // Pulsar persists cursors lazily, but a late ACK never moves one back.
        return recent.any(|window| window.reloads);
    }
    // Kafka keeps the last commit to arrive. A delayed one is no older than its fault.
    recent.any(|window| {
        let earlier = &samples[..samples.partition_point(|(at_us, _)| *at_us < window.from_us)];
        earlier.last().is_none_or(|(_, floor)| ahead(floor, now).is_none())
    })
}

/// Describes a message up to which `cursor` has acknowledged a partition, and `other` has not.
pub(super) fn ahead(cursor: &Cursor, other: &Cursor) -> Option<String> {
    let below =
        |partition, next: i64| (next > 0).then(|| Place::Offset { partition, offset: next - 1 });
    let tips: Vec<Place> = match cursor {
        Cursor::Committed(all) => all.iter().filter_map(|own| below(own.0, own.1)).collect(),
        Cursor::Shared(all) => {
            all.iter().filter_map(|own| below(own.partition, own.below)).collect()
        }
        Cursor::MarkDelete { mark_delete, acked_ranges } => {
            // A partitioned topic has one range from the start of each ledger instead.
            let prefixes = acked_ranges.iter().filter(|(from, _)| from.1 < 0 && mark_delete.1 < 0);
            let ends = prefixes.map(|(_, to)| to).chain([mark_delete]);
            let ends = ends.filter(|(_, entry)| (0..i64::MAX).contains(entry));
            ends.map(|&(ledger, entry)| Place::Entry { ledger, entry, batch: None }).collect()
        }
        Cursor::Absent => Vec::new(),
    };
    let is_ahead = |&place: &Place| !other.acknowledges(&Position { topic: String::new(), place });
    Some(match tips.into_iter().find(is_ahead)? {
        Place::Offset { partition, offset } => format!("offset {offset} of partition {partition}"),
        Place::Entry { ledger, entry, .. } => format!("entry {ledger}:{entry}"),
    })
}
