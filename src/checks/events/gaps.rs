//! The `gaps` check: bounds the time between consecutive deliveries of an event, such as a retry
//! backoff. Times are taken when the runner receives the workers' reports.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{ReportedDelivery, reported_deliveries};
use crate::checks::runner_stalls::RunnerStalls;
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::starvation::Starvation;
use crate::names::{EventSet, EvidenceSource};

/// Sets a minimum, a maximum or both for the time between deliveries of an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GapsSpec {
    /// The events to check.
    pub of: EventSet,
    /// The gaps to measure.
    pub(crate) between: Between,
    /// The minimum gap, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) at_least_ms: Option<u64>,
    /// The maximum gap, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) at_most_ms: Option<u64>,
}

/// The deliveries of an event to compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Between {
    /// Every pair of consecutive deliveries.
    All,
    /// Only the first and second deliveries.
    FirstTwo,
}

impl Check for GapsSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut tally = Tally::new(self.name(), self.expected(), EvidenceSource::Claimed);
        if scope.destinations.len() > 1 {
            return tally.finish_undecided(Missing::GroupOfReports);
        }
        let Some(stalls) = RunnerStalls::from_history(history) else {
            return tally.finish_undecided("the runner's health was not recorded");
        };
        let starvation = Starvation::of_ready_processes(history.records());
        let deliveries_by_event = reported_deliveries(history);
        let mut gaps_us: Vec<u64> = Vec::new();
        for event in history.event_ids(self.of) {
            let Some(deliveries) = deliveries_by_event.get(event.as_str()) else { continue };
            if deliveries.len() == 1 {
                // A redelivery could still have followed, after any delay.
                tally.count_item();
                tally.mark_undecided(&event, "delivered only once");
            }
            for pair in deliveries.windows(2).take(self.between.max_gaps()) {
                tally.count_item();
                let gap_us =
                    self.check_gap(&event, &pair[0], &pair[1], &stalls, &starvation, &mut tally);
                gaps_us.push(gap_us);
            }
        }
        let gaps = format_count(gaps_us.len() as u64, "gap");
        tally.finish(match (gaps_us.iter().min(), gaps_us.iter().max()) {
            (Some(min_us), Some(max_us)) => {
                format!("{gaps} of {} to {} ms", min_us / 1000, max_us / 1000)
            }
            _ => gaps,
        })
    }
}

impl GapsSpec {
    fn expected(&self) -> String {
        let deliveries = match self.between {
            Between::All => "deliveries",
            Between::FirstTwo => "the first two deliveries",
        };
        let min = self.at_least_ms.map(|ms| format!("at least {ms} ms"));
        let max = self.at_most_ms.map(|ms| format!("at most {ms} ms"));
        let bounds: Vec<String> = min.into_iter().chain(max).collect();
        format!("{} between {deliveries} of each event (set `{}`)", bounds.join(" and "), self.of)
    }

    /// Checks one gap and returns its length in microseconds.
    fn check_gap(
        &self,
        event: &str,
        first: &ReportedDelivery<'_>,
        second: &ReportedDelivery<'_>,
        stalls: &RunnerStalls,
        starvation: &Starvation,
        tally: &mut Tally,
    ) -> u64 {
        let gap_us = second.at_us.saturating_sub(first.at_us);
        let stall_us = stalls.longest_during(first.at_us, second.at_us);
        let min_us = self.at_least_ms.map(|ms| ms.saturating_mul(1000));
        let max_us = self.at_most_ms.map(|ms| ms.saturating_mul(1000));
        // A stall of the runner can distort the measurement by up to its length.
        let is_too_close = |bound_us: u64| gap_us.abs_diff(bound_us) < stall_us;
        let shortfall_us = min_us.map_or(0, |min_us| min_us.saturating_sub(gap_us));
        let excess_us = max_us.map_or(0, |max_us| gap_us.saturating_sub(max_us));
        let is_outside = shortfall_us > 0 || excess_us > 0;
        // A gap is too short if the first delivery was reported late.
        let starved_us = if shortfall_us > 0 {
            starvation.during(first.at_us.saturating_sub(shortfall_us), first.at_us)
        } else {
            starvation.during(first.at_us, second.at_us)
        };
        let gap_ms = gap_us / 1000;
        if min_us.is_some_and(is_too_close) || max_us.is_some_and(is_too_close) {
            let stall_ms = stall_us / 1000;
            let reason = format!("gap of {gap_ms} ms, but the runner stalled for {stall_ms} ms");
            tally.mark_undecided(event, reason);
        } else if is_outside && starved_us >= shortfall_us.max(excess_us) {
            let starved_ms = starved_us / 1000;
            let reason =
                format!("gap of {gap_ms} ms, but a worker waited {starved_ms} ms for a CPU");
            tally.mark_undecided(event, reason);
        } else if is_outside {
            tally.fail_with_reason(event, format!("redelivered after {gap_ms} ms"));
        }
        gap_us
    }
}

impl Between {
    fn max_gaps(self) -> usize {
        match self {
            Self::All => usize::MAX,
            Self::FirstTwo => 1,
        }
    }
}
