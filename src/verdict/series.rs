//! Measures throughput, backlog and latency over time, in one streaming pass over a history.

use std::collections::BTreeMap;
use std::path::Path;

use crate::checks::events::recovery::{Recovery, measure_recoveries};
use crate::checks::fault_windows::{FaultWindow, fault_windows};
use crate::evidence::HistoryError;
use crate::evidence::event::{Event, Record, SettleStep};
use crate::evidence::store::scan_records;
use crate::names::event_id::ordinal_of;
use crate::names::{CallOutcome, Failpoint, Operation};

/// The most points on a line of a plot.
const MAX_POINTS: u64 = 240;
/// About this many events are sampled for the publish rate and the latency.
const SAMPLED_EVENTS: u64 = 10_000;
const SECOND_US: u64 = 1_000_000;

/// One value per interval; `None` where nothing was measured.
pub(crate) type IntervalValues = Vec<Option<u64>>;

/// The measurements of one unit.
#[derive(Debug)]
pub(crate) struct TimeSeries {
    pub(crate) start_us: u64,
    pub(crate) interval_s: u64,
    /// One in this many events was sampled.
    pub(crate) stride: u64,
    pub(crate) published_per_s: IntervalValues,
    pub(crate) effects_per_s: IntervalValues,
    pub(crate) backlog: IntervalValues,
    pub(crate) median_ms: IntervalValues,
    pub(crate) max_ms: IntervalValues,
    pub(crate) faults: Vec<FaultWindow>,
    pub(crate) recoveries: Vec<Recovery>,
}

/// Reads a history of about this many events. `None` if it is unreadable or has no samples.
pub(crate) fn read(path: &Path, events: u64) -> Option<TimeSeries> {
    // The stride is odd, so that it does not pick one key out of an even number of keys.
    let mut sampler = Sampler { stride: (events / SAMPLED_EVENTS) | 1, ..Sampler::default() };
    // `Err(None)` ends the scan early without an error.
    let result = scan_records::<Option<HistoryError>>(path, |line| {
        // The final reads follow. They are half of the file, and add nothing to a plot.
        if line.kind == "backends" {
            return Err(None);
        }
        let is_sampled = |id| {
            matches!(line.kind, "claim_at" | "claim_result" | "delivered")
                && ordinal_of(id)
                    .is_some_and(|ordinal| u64::from(ordinal).is_multiple_of(sampler.stride))
        };
        if line.event.is_none_or(is_sampled) {
            sampler.add(line.parse()?);
        }
        Ok(())
    });
    if let Err(Some(_)) = result { None } else { sampler.finish() }
}

#[derive(Default)]
struct Sampler {
    stride: u64,
    /// By event, the time of its first confirmed publish.
    published_us: BTreeMap<String, u64>,
    /// By event, the time of its first delivery.
    delivered_us: BTreeMap<String, u64>,
    /// Faults, samples and other records that belong to no event.
    global: Vec<Record>,
}

impl Sampler {
    fn add(&mut self, record: Record) {
        let (times, event) = match &record.event {
            Event::ClaimResult(call)
                if call.operation == Operation::Publish && call.outcome == CallOutcome::Ok =>
            {
                (&mut self.published_us, &call.event)
            }
            Event::ClaimAt(hit) if hit.point == Failpoint::Received => {
                (&mut self.delivered_us, &hit.event)
            }
            Event::Delivered { event, .. } => (&mut self.delivered_us, event),
            Event::ClaimAt(_) | Event::ClaimResult(_) | Event::Table(_) => return,
            _ => return self.global.push(record),
        };
        times.entry(event.clone()).or_insert(record.at_us);
    }

    /// The start of the first phase, and the time of the last sample before the workers stopped.
    fn time_range_us(&self) -> Option<(u64, u64)> {
        let first_phase =
            self.global.iter().find(|record| matches!(record.event, Event::Phase { .. }))?;
        let while_running = self.global.iter().take_while(|record| {
            !matches!(record.event, Event::Settle { step: SettleStep::StopWorkers, .. })
        });
        let samples = while_running.filter(|record| {
            matches!(record.event, Event::Sampled { .. } | Event::Progressed { .. })
        });
        Some((first_phase.at_us, samples.last()?.at_us))
    }

    fn finish(self) -> Option<TimeSeries> {
        let (start_us, end_us) = self.time_range_us()?;
        let span_us = end_us.checked_sub(start_us)?;
        let interval_s = span_us / (MAX_POINTS * SECOND_US) + 1;
        let interval_of = |at_us: u64| {
            (at_us.saturating_sub(start_us).min(span_us) / (interval_s * SECOND_US)) as usize
        };
        let intervals = interval_of(end_us) + 1;
        let mut published = vec![0; intervals];
        let mut latencies_ms = vec![Vec::new(); intervals];
        for (event, published_us) in &self.published_us {
            published[interval_of(*published_us)] += self.stride;
            if let Some(delivered_us) = self.delivered_us.get(event) {
                let latency_ms = delivered_us.saturating_sub(*published_us) / 1000;
                latencies_ms[interval_of(*delivered_us)].push(latency_ms);
            }
        }
        latencies_ms.iter_mut().for_each(|samples| samples.sort_unstable());
        let mut new_effects = vec![0; intervals];
        let mut total_effects = 0;
        let mut backlog: IntervalValues = vec![None; intervals];
        for record in &self.global {
            let interval = interval_of(record.at_us);
            match record.event {
                Event::Progressed { effects, .. } if effects > total_effects => {
                    new_effects[interval] += effects - total_effects;
                    total_effects = effects;
                }
                Event::Sampled { backlog: messages, .. } => {
                    backlog[interval] = backlog[interval].max(Some(messages));
                }
                _ => {}
            }
        }
        let per_second = |counts: Vec<u64>| -> IntervalValues {
            counts.iter().map(|count| Some(count.div_ceil(interval_s))).collect()
        };
        let medians = latencies_ms.iter().map(|samples| samples.get(samples.len() / 2).copied());
        Some(TimeSeries {
            start_us,
            interval_s,
            stride: self.stride,
            published_per_s: per_second(published),
            effects_per_s: per_second(new_effects),
            backlog,
            median_ms: medians.collect(),
            max_ms: latencies_ms.iter().map(|samples| samples.last().copied()).collect(),
            faults: fault_windows(&self.global),
            recoveries: measure_recoveries(&self.global),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_long_run_keeps_its_rates_in_a_bounded_series() {
        let mut sampler = Sampler { stride: 361, ..Sampler::default() };
        sampler.add(Record { seq: 0, at_us: 0, event: Event::Phase { name: "handle".into() } });
        for second in 1..=86_400 {
            let event = Event::Progressed { effects: second * 50, acknowledged: 0 };
            sampler.add(Record { seq: second, at_us: second * SECOND_US, event });
        }
        for (event, second) in [("a", 400), ("b", 401), ("c", 409)] {
            sampler.published_us.insert(event.into(), 399 * SECOND_US);
            sampler.delivered_us.insert(event.into(), second * SECOND_US);
        }
        let series = sampler.finish().expect("a series");
        assert_eq!((series.interval_s, series.backlog.len()), (361, 240));
        assert_eq!((series.published_per_s[1], series.effects_per_s[1]), (Some(3), Some(50)));
        assert_eq!(series.median_ms[..2], [None, Some(2000)]);
        assert_eq!(series.max_ms[1], Some(10_000));
    }
}
