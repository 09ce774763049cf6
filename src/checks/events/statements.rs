//! Check `statements`: bounds the number of SQL statements that consumers send through the proxy.
//! Statements of the runner and of other workers do not count.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::is_consumer;
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{EventSet, EvidenceSource, Role};

/// Counts the SQL statements of all consumers, including those that begin and end transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StatementsSpec {
    /// The expected number of statements.
    pub count: Bound,
}

impl Check for StatementsSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("{} for the whole workload", self.count.describe("SQL statement"));
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Wire);
        let sent_by_consumer: BTreeMap<&Process, u64> = history
            .events()
            .filter_map(|event| match event {
                Event::Statements { process, sent } if is_consumer(history, process) => {
                    Some((process, *sent))
                }
                _ => None,
            })
            .collect();
        if sent_by_consumer.is_empty() {
            return tally.finish_undecided("the consumers' SQL statements were not counted");
        }
        // A partial count could be within the bound although the full count is not.
        for event in history.events() {
            if let Event::WorkerStarted { process, role: Role::Consumer, .. } = event
                && !sent_by_consumer.contains_key(process)
            {
                tally.mark_check_undecided(format!(
                    "the SQL statements of {process} were not counted"
                ));
            }
        }
        let total: u64 = sent_by_consumer.into_values().sum();
        let events = history.event_ids(EventSet::All);
        for event in &events {
            tally.count_item();
            // The count belongs to the whole workload, so all events fail together.
            if !self.count.allows(total) {
                tally.fail_event(event);
            }
        }
        let workload = format_count(events.len() as u64, "event");
        tally.finish(format!("{} for {workload}", format_count(total, "statement")))
    }
}
