//! Check `statements`: what the handling of the workload cost the database, counted on the wire.
//! Statements that passed the consumers' links come in; more of them than expected come out.
//! It must never count what the runner asks, nor statements of other workers.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::is_consumer;
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{EventSet, Grade, Role};

/// Counts the SQL statements of all consumers, including those that begin and end transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StatementsSpec {
    /// The expected number of statements.
    pub count: Bound,
}

impl Check for StatementsSpec {
    fn name(&self) -> &'static str {
        "statements"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("{} for the whole workload", self.count.of("SQL statement"));
        let mut tally = Tally::new(self.name(), expected, Grade::Wire);
        let sent: BTreeMap<&Process, u64> = history
            .events()
            .filter_map(|event| match event {
                Event::Statements { process, sent } if is_consumer(history, process) => {
                    Some((process, *sent))
                }
                _ => None,
            })
            .collect();
        if sent.is_empty() {
            return tally.unknown("the consumers' SQL statements were not counted");
        }
        // A part of them could be few enough where all are too many.
        for event in history.events() {
            if let Event::WorkerStarted { process, role: Role::Consumer, .. } = event
                && !sent.contains_key(process)
            {
                tally.doubt(format!("the SQL statements of {process} were not counted"));
            }
        }
        let sent: u64 = sent.into_values().sum();
        let events = history.ids(EventSet::All);
        for event in &events {
            tally.examined();
            // The cost is that of all of them.
            if !self.count.admits(sent) {
                tally.broken(event);
            }
        }
        let of = counted(events.len() as u64, "event");
        tally.decide(format!("{} for {of}", counted(sent, "statement")))
    }
}
