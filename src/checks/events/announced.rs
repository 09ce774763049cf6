//! The `announced` check: an event must be published if and only if the application committed its
//! order. This detects dual writes and broken outboxes.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{
    application_commits, audited_changes, committed_entries, final_reads_done, outbox_transitions,
};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::ReadKind;
use crate::names::{EventSet, EvidenceSource, TopicRole};

/// Requires committed orders and published messages to match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnnouncedSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for AnnouncedSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!(
            "each event (set `{}`) to be published if and only if its order was committed, with \
             any outbox row in the same transaction",
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history)
            || history.log_entries(TopicRole::Source, ReadKind::Final).is_none()
        {
            return tally.finish_undecided(Missing::FinalReads);
        }
        let orders = application_commits(history);
        if orders.is_empty() {
            return tally.finish_undecided("the application committed no orders");
        }
        let outbox = outbox_transitions(history);
        // An acknowledged message may have been trimmed, so an effect also proves the publish.
        let with_effect = audited_changes(history).into_keys().map(|(event, _)| event);
        let in_log =
            committed_entries(history, TopicRole::Source).filter_map(|entry| entry.event.clone());
        let observed: BTreeSet<String> = in_log.chain(with_effect).collect();
        let producer_acks = history.published_positions();
        let mut committed = 0;
        let mut uncommitted = 0;
        for event in history.event_ids(self.of) {
            tally.count_item();
            let is_observed = observed.contains(&event);
            let is_published = is_observed || producer_acks.contains_key(&event);
            if is_published && !is_observed {
                tally.limit_grade(EvidenceSource::Claimed);
            }
            let Some(transactions) = orders.get(event.as_str()) else {
                if is_published {
                    tally.fail_with_reason(&event, "published without a committed order");
                } else {
                    uncommitted += 1;
                }
                continue;
            };
            committed += 1;
            let outbox_insert = outbox.get(event.as_str()).and_then(|steps| steps.first());
            if !is_published {
                tally.fail_with_reason(&event, "order committed but never published");
            } else if outbox_insert.is_some_and(|step| !transactions.contains(&step.transaction)) {
                tally.fail_with_reason(&event, "order and outbox row committed separately");
            }
        }
        let committed = format_count(committed, "order");
        tally.finish(format!("{committed} committed, {uncommitted} not committed"))
    }
}
