//! The `answers` check: the inbox must store a result under each event's id. An inbox row without
//! a result does not count.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{final_reads_done, unsent_events};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, EvidenceSource};

/// Requires a stored result under each event id, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnswersSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for AnswersSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("a stored result for each event (set `{}`)", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided("the inbox was not fully read");
        }
        let stored: BTreeSet<(&str, &str)> = history
            .events()
            .filter_map(|event| match event {
                Event::InboxRow { event, destination, result: Some(_), .. } => {
                    Some((event.as_str(), destination.as_str()))
                }
                _ => None,
            })
            .collect();
        let with_result: BTreeSet<&str> = stored.iter().map(|(event, _)| *event).collect();
        let maybe_unsent = unsent_events(history, scope);
        let mut results = 0;
        let mut unsent = 0;
        for event in history.event_ids(self.of) {
            if maybe_unsent.contains(&event) && !with_result.contains(event.as_str()) {
                unsent += 1;
                continue;
            }
            for destination in &scope.destinations {
                tally.count_item();
                if stored.contains(&(event.as_str(), destination.as_str())) {
                    results += 1;
                } else {
                    tally.fail_with_reason(&event, format!("no result for `{destination}`"));
                }
            }
        }
        let mut summary = format_count(results, "stored result");
        if unsent > 0 {
            summary =
                format!("{summary}, {} possibly never published", format_count(unsent, "event"));
        }
        tally.finish(summary)
    }
}
