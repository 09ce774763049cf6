//! The `announced` check: an event must be published if and only if the application committed its
//! order. This detects dual writes and broken outboxes.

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
        let orders = ordered(history);
        if orders.is_empty() {
            return tally.unknown("the application committed no orders");
        }
        let outbox = outbox_rows(history);
        // An acknowledged message may have been trimmed, so an effect also proves the publish.
        let with_effect = changes(history).into_keys().map(|(event, _)| event);
        let in_log = entries(history, TopicRole::Source).filter_map(|entry| entry.event.clone());
        let observed: BTreeSet<String> = in_log.chain(with_effect).collect();
        let producer_acks = history.confirmed();
        let mut committed = 0;
        let mut uncommitted = 0;
        for event in history.ids(self.of) {
            tally.examined();
            let is_observed = observed.contains(&event);
            let is_published = is_observed || producer_acks.contains_key(&event);
            if is_published && !is_observed {
                tally.rests_on(Grade::Claimed);
            }
            let Some(transactions) = orders.get(event.as_str()) else {
                if is_published {
                    tally.broken_because(&event, "published without a committed order");
                } else {
                    uncommitted += 1;
                }
                continue;
            };
            committed += 1;
            let outbox_insert = outbox.get(event.as_str()).and_then(|steps| steps.first());
            if !is_published {
                tally.broken_because(&event, "order committed but never published");
            } else if outbox_insert.is_some_and(|step| !transactions.contains(&step.transaction)) {
                tally.broken_because(&event, "order and outbox row committed separately");
            }
        }
        let committed = counted(committed, "order");
        tally.decide(format!("{committed} committed, {uncommitted} not committed"))
    }
}
