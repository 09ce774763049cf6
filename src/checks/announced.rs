//! Check `announced`: what an application has committed is published, and nothing else is.
//! Committed orders and outbox rows, the log and the effects come in; orders that nobody hears of,
//! and messages that nobody ordered, come out.
//! It must never take a message for missing that was acknowledged and trimmed.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{changes, entries, final_reads_done, ordered, outbox_rows};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::ReadWhy;
use crate::names::{EventSet, Grade, TopicRole};

/// Requires committed orders and published messages to match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnnouncedSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for AnnouncedSpec {
    fn name(&self) -> &'static str {
        "announced"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!(
            "each event (set `{}`) to be published if and only if its order was committed, with \
             any outbox row in the same transaction",
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) || history.log(TopicRole::Source, ReadWhy::Final).is_none() {
            return tally.unknown("the final reads did not complete");
        }
        let ordered = ordered(history);
        if ordered.is_empty() {
            return tally.unknown("the application committed no orders");
        }
        let rows = outbox_rows(history);
        let effects = changes(history).into_keys().map(|(event, _)| event);
        let read = entries(history, TopicRole::Source).filter_map(|entry| entry.event.clone());
        let seen: BTreeSet<String> = read.chain(effects).collect();
        let confirmed = history.confirmed();
        let (mut orders, mut refused) = (0, 0);
        for event in history.ids(self.of) {
            tally.examined();
            let is_seen = seen.contains(&event);
            if !is_seen && confirmed.contains_key(&event) {
                tally.rests_on(Grade::Claimed);
            }
            match (ordered.get(event.as_str()), is_seen || confirmed.contains_key(&event)) {
                (None, false) => refused += 1,
                (None, true) => tally.broken_because(&event, "published without a committed order"),
                (Some(_), false) => {
                    orders += 1;
                    tally.broken_because(&event, "order committed but never published");
                }
                (Some(transactions), true) => {
                    orders += 1;
                    let row = rows.get(event.as_str()).and_then(|row| row.first());
                    if row.is_some_and(|first| !transactions.contains(&first.transaction)) {
                        tally.broken_because(&event, "order and outbox row committed separately");
                    }
                }
            }
        }
        tally.decide(format!("{} committed, {refused} not committed", counted(orders, "order")))
    }
}
