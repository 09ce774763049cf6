//! Check `outbox_status`: which statuses the outbox row of each event has passed, and how often it
//! could not be published.
//! The committed trail of the rows comes in; events with another way come out.
//! It must never count what a relay says, only what it has committed.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{final_reads_done, outbox_rows};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade, RowStatus, wire_name};

/// Checks the status sequence of each event's outbox row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutboxStatusSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected statuses in order. Consecutive repeats count once.
    #[schemars(length(min = 1))]
    pub passes: Vec<RowStatus>,
    /// The expected number of failed publish attempts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<Bound>,
}

impl Check for OutboxStatusSpec {
    fn name(&self) -> &'static str {
        "outbox_status"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let mut expected =
            format!("outbox rows (set `{}`) with status sequence {}", self.of, way(&self.passes));
        if let Some(failures) = self.failures {
            expected += &format!(", and {}", failures.of("failure"));
        }
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the outbox audit table was not fully read");
        }
        let rows = outbox_rows(history);
        for event in history.ids(self.of) {
            let Some(steps) = rows.get(event.as_str()) else {
                tally.undecided(&event, "it has no outbox row");
                continue;
            };
            tally.examined();
            let mut passed: Vec<RowStatus> = steps.iter().map(|step| step.status).collect();
            let failed =
                |status: &&RowStatus| matches!(status, RowStatus::Failed | RowStatus::Dead);
            let failures = passed.iter().filter(failed).count() as u64;
            passed.dedup();
            if passed != self.passes {
                tally.broken_because(&event, way(&passed));
            } else if self.failures.is_some_and(|bound| !bound.admits(failures)) {
                tally.broken_because(&event, counted(failures, "failure"));
            }
        }
        tally.decide(format!("{} in the outbox audit table", counted(rows.len() as u64, "row")))
    }
}

fn way(statuses: &[RowStatus]) -> String {
    statuses.iter().map(wire_name).collect::<Vec<_>>().join(", ")
}
