//! Throughput, backlog and latency over time, from one streaming pass over a history.

use std::collections::BTreeMap;
use std::path::Path;

use crate::checks::recovery::{Recovery, recoveries};
use crate::checks::windows::{Window, windows};
use crate::evidence::HistoryError;
use crate::evidence::event::{Event, Record, SettleStep};
use crate::evidence::store::scan;
use crate::names::event_id::ordinal_of;
use crate::names::{CallOutcome, Operation, Point};

/// The most points on a line.
const POINTS: u64 = 240;
/// About this many events are followed for the publish rate and the latency.
const FOLLOWED: u64 = 10_000;
const SECOND_US: u64 = 1_000_000;

/// One value per interval; `None` where nothing was measured.
pub(crate) type Values = Vec<Option<u64>>;

/// The measurements of one unit.
#[derive(Debug)]
pub(crate) struct Series {
    pub(crate) start_us: u64,
    pub(crate) interval_s: u64,
    /// One in this many events was followed.
    pub(crate) stride: u64,
    pub(crate) published_per_s: Values,
    pub(crate) effects_per_s: Values,
    pub(crate) backlog: Values,
    pub(crate) median_ms: Values,
    pub(crate) max_ms: Values,
    pub(crate) faults: Vec<Window>,
    pub(crate) recoveries: Vec<Recovery>,
}

/// Reads a history of about this many events. `None` if it is unreadable or has no samples.
pub(crate) fn read(path: &Path, events: u64) -> Option<Series> {
    // Odd, so that it does not pick one key out of an even number.
    let mut pass = Pass { stride: (events / FOLLOWED) | 1, ..Pass::default() };
    let scanned = scan::<Option<HistoryError>>(path, |line| {
        // The final reads follow. They are half of the file, and add nothing to a plot.
        if line.kind == "backends" {
            return Err(None);
        }
        let is_followed = |id| {
            matches!(line.kind, "claim_at" | "claim_result" | "delivered")
                && ordinal_of(id).is_some_and(|n| u64::from(n).is_multiple_of(pass.stride))
        };
        if line.event.is_none_or(is_followed) {
            pass.add(line.parse()?);
        }
        Ok(())
    });
    if let Err(Some(_)) = scanned { None } else { pass.finish() }
}

#[derive(Default)]
struct Pass {
    stride: u64,
    published_us: BTreeMap<String, u64>,
    delivered_us: BTreeMap<String, u64>,
    /// Faults, samples and other records that belong to no event.
    global: Vec<Record>,
}

impl Pass {
    fn add(&mut self, record: Record) {
        let (times, event) = match &record.event {
            Event::ClaimResult(call)
                if (call.operation, call.outcome) == (Operation::Publish, CallOutcome::Ok) =>
            {
                (&mut self.published_us, &call.event)
            }
            Event::ClaimAt(at) if at.point == Point::Received => {
                (&mut self.delivered_us, &at.event)
            }
            Event::Delivered { event, .. } => (&mut self.delivered_us, event),
            Event::ClaimAt(_) | Event::ClaimResult(_) | Event::Table(_) => return,
            _ => return self.global.push(record),
        };
        times.entry(event.clone()).or_insert(record.at_us);
    }

    fn finish(self) -> Option<Series> {
        let is_sample =
            |own: &&Record| matches!(own.event, Event::Sampled { .. } | Event::Progressed { .. });
        let start_us =
            self.global.iter().find(|own| matches!(own.event, Event::Phase { .. }))?.at_us;
        let running = self.global.iter().take_while(|own| {
            !matches!(own.event, Event::Settle { step: SettleStep::StopWorkers, .. })
        });
        let span_us = running.filter(is_sample).last()?.at_us.checked_sub(start_us)?;
        let interval_s = span_us / (POINTS * SECOND_US) + 1;
        let index = |at_us: u64| {
            (at_us.saturating_sub(start_us).min(span_us) / (interval_s * SECOND_US)) as usize
        };
        let points = index(u64::MAX) + 1;
        let (mut published, mut latencies) = (vec![0; points], vec![Vec::new(); points]);
        for (event, at_us) in &self.published_us {
            published[index(*at_us)] += self.stride;
            if let Some(delivered_us) = self.delivered_us.get(event) {
                latencies[index(*delivered_us)].push(delivered_us.saturating_sub(*at_us) / 1000);
            }
        }
        latencies.iter_mut().for_each(|all| all.sort_unstable());
        let (mut written, mut total) = (vec![0; points], 0);
        let mut backlog: Values = vec![None; points];
        for record in &self.global {
            let at = index(record.at_us);
            match record.event {
                Event::Progressed { effects, .. } if effects > total => {
                    written[at] += effects - total;
                    total = effects;
                }
                Event::Sampled { backlog: left, .. } => backlog[at] = backlog[at].max(Some(left)),
                _ => {}
            }
        }
        let per_s = |counts: Vec<u64>| -> Values {
            counts.iter().map(|count| Some(count.div_ceil(interval_s))).collect()
        };
        Some(Series {
            start_us,
            interval_s,
            stride: self.stride,
            published_per_s: per_s(published),
            effects_per_s: per_s(written),
            backlog,
            median_ms: latencies.iter().map(|all| all.get(all.len() / 2).copied()).collect(),
            max_ms: latencies.iter().map(|all| all.last().copied()).collect(),
            faults: windows(&self.global),
            recoveries: recoveries(&self.global),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_long_run_keeps_its_rates_in_a_bounded_series() {
        let mut pass = Pass { stride: 361, ..Pass::default() };
        pass.add(Record { seq: 0, at_us: 0, event: Event::Phase { name: "handle".into() } });
        for second in 1..=86_400 {
            let event = Event::Progressed { effects: second * 50, acknowledged: 0 };
            pass.add(Record { seq: second, at_us: second * SECOND_US, event });
        }
        for (event, second) in [("a", 400), ("b", 401), ("c", 409)] {
            pass.published_us.insert(event.into(), 399 * SECOND_US);
            pass.delivered_us.insert(event.into(), second * SECOND_US);
        }
        let series = pass.finish().expect("a series");
        assert_eq!((series.interval_s, series.backlog.len()), (361, 240));
        assert_eq!((series.published_per_s[1], series.effects_per_s[1]), (Some(3), Some(50)));
        assert_eq!(series.median_ms[..2], [None, Some(2000)]);
        assert_eq!(series.max_ms[1], Some(10_000));
    }
}
