//! Check `progress`: the given events have their effect while a fault is active. A worker's report
//! gives the time of an effect, and the audit table must confirm it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{is_consumer, writers_of};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::{EventSet, Grade, ID_PATTERN, Point};

/// Requires these events to have their effect while a fault is still active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgressSpec {
    /// The events to check.
    pub of: EventSet,
    /// The id of the active fault.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub during: String,
    /// The worker whose effects count, if there are several consumer groups or subscriptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: Option<String>,
}

impl Check for ProgressSpec {
    fn name(&self) -> &'static str {
        "progress"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let by = self.worker.as_ref().map(|worker| format!(" by {worker}")).unwrap_or_default();
        let expected = format!(
            "an effect for each event (set `{}`){by} during fault {}",
            self.of, self.during
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Claimed);
        if scope.destinations.len() > 1 && self.worker.is_none() {
            return tally
                .unknown("worker reports do not distinguish between groups or subscriptions");
        }
        let Some((from_seq, to_seq)) = self.window(history) else {
            return tally.unknown(format!("the start or end of fault {} is missing", self.during));
        };
        let is_audited = |event: &str, process: &Process| {
            writers_of(history, event).contains(&process.to_string())
        };
        let mut effects = 0;
        for event in history.ids(self.of) {
            match self.first_effect(history, &event) {
                Some((seq, _)) if seq < from_seq => {
                    tally.undecided(&event, format!("its effect predates fault {}", self.during));
                }
                Some((seq, process)) if seq < to_seq && !is_audited(&event, process) => {
                    tally.undecided(&event, "the reported effect is not in the database");
                }
                Some((seq, _)) if seq < to_seq => {
                    tally.examined();
                    effects += 1;
                }
                _ => {
                    tally.examined();
                    tally.broken_because(&event, "no effect before the fault ended");
                }
            }
        }
        tally.decide(format!("{} while the fault was active", counted(effects, "effect")))
    }
}

impl ProgressSpec {
    /// The sequence numbers of the records that start and end the fault.
    fn window(&self, history: &History) -> Option<(u64, u64)> {
        use FaultStage::{Cut, Gathered, Healed, Held, ServerBack, Slowed, Triggered, Withheld};
        let mut from_seq = None;
        for record in history.records() {
            let Event::Fault(step) = &record.event else { continue };
            if step.fault != self.during {
                continue;
            }
            match (&step.stage, from_seq) {
                (Triggered { .. } | Withheld { absent: true, .. }, None) => {
                    from_seq = Some(record.seq);
                }
                (
                    Cut { .. }
                    | Slowed { .. }
                    | Held { .. }
                    | Gathered { .. }
                    | ServerBack { .. }
                    | Healed { .. },
                    Some(from_seq),
                ) => return Some((from_seq, record.seq)),
                _ => {}
            }
        }
        None
    }

    /// The sequence number and process of the first report of the event's effect by a consumer.
    fn first_effect<'h>(&self, history: &'h History, event: &str) -> Option<(u64, &'h Process)> {
        let is_selected = |process| {
            is_consumer(history, process)
                && self.worker.as_ref().is_none_or(|worker| process.is_of(worker))
        };
        history.about(event).find_map(|record| match &record.event {
            Event::ClaimAt(at) if at.point == Point::EffectCommitted && at.event == event => {
                is_selected(&at.process).then_some((record.seq, &at.process))
            }
            _ => None,
        })
    }
}
