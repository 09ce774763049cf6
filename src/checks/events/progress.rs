//! Check `progress`: the given events have their effect while a fault is active. A worker's report
//! gives the time of an effect, and the audit table must confirm it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::outages::confirmed_event;
use crate::checks::fault_windows::stages_of;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{is_consumer, reports_at, writers_of};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{FaultStage, Process};
use crate::names::{EventSet, EvidenceSource, Failpoint, ID_PATTERN};

/// Requires these events to have their effect while a fault is still active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgressSpec {
    /// The events to check.
    pub of: EventSet,
    /// The id of the active fault.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) during: String,
    /// The worker whose effects count, if there are several consumer groups or subscriptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: Option<String>,
}

impl Check for ProgressSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let by = self.worker.as_ref().map(|worker| format!(" by {worker}")).unwrap_or_default();
        let expected = format!(
            "an effect for each event (set `{}`){by} during fault {}",
            self.of, self.during
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Claimed);
        if scope.destinations.len() > 1 && self.worker.is_none() {
            return tally.finish_undecided(Missing::GroupOfReports);
        }
        let Some(window) = self.window(history) else {
            return tally
                .finish_undecided(format!("the start or end of fault {} is missing", self.during));
        };
        let is_audited = |event: &str, process: &Process| {
            writers_of(history, event).contains(&process.to_string())
        };
        let mut effects = 0;
        for event in history.event_ids(self.of) {
            match self.first_effect(history, &event) {
                Some((seq, _)) if seq < window.from_seq => {
                    tally.mark_undecided(
                        &event,
                        format!("its effect predates fault {}", self.during),
                    );
                }
                Some((seq, process)) if seq < window.to_seq && !is_audited(&event, process) => {
                    tally.mark_undecided(&event, "the reported effect is not in the database");
                }
                Some((seq, _)) if seq < window.to_seq => {
                    tally.count_item();
                    effects += 1;
                }
                _ if window.is_missed_by_publish(history, &event) => {
                    tally.mark_undecided(&event, "it was published after the fault ended");
                }
                _ => {
                    tally.count_item();
                    tally.fail_with_reason(&event, "no effect before the fault ended");
                }
            }
        }
        tally.finish(format!("{} while the fault was active", format_count(effects, "effect")))
    }
}

/// The records between which a fault is active.
struct FaultWindow {
    from_seq: u64,
    to_seq: u64,
    /// The fault held one worker. Unlike a network fault, it does not delay the producers.
    is_hold: bool,
}

impl FaultWindow {
    /// Whether the event's first confirmed publish came too late, and not because of the fault.
    fn is_missed_by_publish(&self, history: &History, event: &str) -> bool {
        if !self.is_hold {
            return false;
        }
        let mut records = history.records_for_event(event);
        let confirmation = records.find(|record| confirmed_event(&record.event).is_some());
        confirmation.is_some_and(|record| record.seq > self.to_seq)
    }
}

impl ProgressSpec {
    fn window(&self, history: &History) -> Option<FaultWindow> {
        use FaultStage::{Cut, Gathered, Healed, Held, ServerBack, Slowed, Triggered, Withheld};
        let mut stages = stages_of(history, &self.during).into_iter();
        let (from_seq, _) = stages
            .find(|(_, stage)| matches!(stage, Triggered { .. } | Withheld { absent: true, .. }))?;
        let (to_seq, end) = stages.find(|(_, stage)| {
            let is_released = matches!(stage, Held { .. } | Gathered { .. });
            is_released
                || matches!(stage, Cut { .. } | Slowed { .. } | ServerBack { .. } | Healed { .. })
        })?;
        Some(FaultWindow { from_seq, to_seq, is_hold: matches!(end, Held { .. }) })
    }

    /// The sequence number and process of the first report of the event's effect by a consumer.
    fn first_effect<'h>(&self, history: &'h History, event: &str) -> Option<(u64, &'h Process)> {
        let is_selected = |process| {
            is_consumer(history, process)
                && self.worker.as_ref().is_none_or(|worker| process.belongs_to(worker))
        };
        reports_at(history, event, Failpoint::EffectCommitted).find_map(|(record, hit)| {
            is_selected(&hit.process).then_some((record.seq, &hit.process))
        })
    }
}
