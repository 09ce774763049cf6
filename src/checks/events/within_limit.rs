//! Check `within_limit`: each delivery of an event is acknowledged within the ack timeout.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::Tally;
use crate::checks::queries::{is_consumer, reports_at};
use crate::checks::runner_stalls::RunnerStalls;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource, Failpoint};

/// Requires each of these events to be handled within the ack timeout.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WithinLimitSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for WithinLimitSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("each event (set `{}`) handled within the ack timeout", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Claimed);
        let Some(limit_ms) = scope.ack_timeout_ms else {
            return tally.finish_undecided("no ack timeout is configured");
        };
        let Some(runner_pauses) = RunnerStalls::from_history(history) else {
            return tally.finish_undecided("the runner's health was not recorded");
        };
        let limit_us = limit_ms.saturating_mul(1000);
        let mut longest_us = 0;
        for event in history.event_ids(self.of) {
            let handlings = handlings(history, &event);
            if handlings.is_empty() {
                tally.mark_undecided(&event, "never delivered to a handler");
            }
            for Handling { from_us, to_us } in handlings {
                let Some(to_us) = to_us else {
                    tally.mark_undecided(&event, "its ACK call never returned");
                    continue;
                };
                tally.count_item();
                let elapsed_us = to_us.saturating_sub(from_us);
                longest_us = longest_us.max(elapsed_us);
                // The runner timestamps the reports, so its pauses are the measurement error.
                let pause_us = runner_pauses.longest_during(from_us, to_us);
                if elapsed_us.abs_diff(limit_us) < pause_us {
                    let pause_ms = pause_us / 1000;
                    tally.mark_undecided(&event, format!("the runner stalled for {pause_ms} ms"));
                } else if elapsed_us >= limit_us {
                    tally.fail_with_reason(&event, format!("took {} ms", elapsed_us / 1000));
                }
            }
        }
        tally.finish(format!(
            "longest handling time {} ms, timeout {limit_ms} ms",
            longest_us / 1000
        ))
    }
}

/// The time from a delivery until its ACK call returned.
struct Handling {
    from_us: u64,
    to_us: Option<u64>,
}

fn handlings(history: &History, event: &str) -> Vec<Handling> {
    reports_at(history, event, Failpoint::Received)
        .filter(|(_, received)| is_consumer(history, &received.process))
        .map(|(start, received)| {
            let ack = reports_at(history, event, Failpoint::AckReturned).find(|(end, ack)| {
                end.at_us >= start.at_us
                    && ack.process == received.process
                    && ack.delivery == received.delivery
            });
            Handling { from_us: start.at_us, to_us: ack.map(|(end, _)| end.at_us) }
        })
        .collect()
}
