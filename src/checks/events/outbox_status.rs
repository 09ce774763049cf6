//! Check `outbox_status`: each event's outbox row goes through the expected statuses. Only
//! committed statuses count, not the relay's reports.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{final_reads_done, outbox_transitions};
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource, RowStatus, serialized_name};

/// Checks the status sequence of each event's outbox row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutboxStatusSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected statuses in order. Consecutive repeats count once.
    #[schemars(length(min = 1))]
    pub(crate) passes: Vec<RowStatus>,
    /// The expected number of failed publish attempts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) failures: Option<Bound>,
}

impl Check for OutboxStatusSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let sequence = join_statuses(&self.passes);
        let mut expected =
            format!("outbox rows (set `{}`) with status sequence {sequence}", self.of);
        if let Some(failures) = self.failures {
            expected += &format!(", and {}", failures.describe("failure"));
        }
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided("the outbox audit table was not fully read");
        }
        let rows = outbox_transitions(history);
        for event in history.event_ids(self.of) {
            let Some(steps) = rows.get(event.as_str()) else {
                tally.mark_undecided(&event, "it has no outbox row");
                continue;
            };
            tally.count_item();
            let mut statuses: Vec<RowStatus> = steps.iter().map(|step| step.status).collect();
            let is_failure =
                |status: &&RowStatus| matches!(status, RowStatus::Failed | RowStatus::Dead);
            let failures = statuses.iter().filter(is_failure).count() as u64;
            statuses.dedup();
            if statuses != self.passes {
                tally.fail_with_reason(&event, join_statuses(&statuses));
            } else if self.failures.is_some_and(|bound| !bound.allows(failures)) {
                tally.fail_with_reason(&event, format_count(failures, "failure"));
            }
        }
        tally
            .finish(format!("{} in the outbox audit table", format_count(rows.len() as u64, "row")))
    }
}

fn join_statuses(statuses: &[RowStatus]) -> String {
    statuses.iter().map(serialized_name).collect::<Vec<_>>().join(", ")
}
