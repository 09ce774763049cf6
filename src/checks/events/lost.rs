//! The `lost` check, for scenarios that demonstrate an unsafe configuration: it passes if the
//! selected events were published and then lost.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{EventFate, cached_accounts};
use crate::checks::finding::{Tally, format_ids};
use crate::checks::{Check, Finding, FindingResult, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource, serialized_name};

/// Requires these events to be lost: no database effect, no dead letter and no pending redelivery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LostSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for LostSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("each event (set `{}`) lost: no effect and no redelivery", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        let event_accounts = match cached_accounts(history, scope) {
            Ok(event_accounts) => event_accounts,
            Err(reason) => return tally.finish_undecided(reason),
        };
        let selected = history.event_ids(self.of);
        let mut lost = Vec::new();
        for ((event, destination), account) in event_accounts.iter() {
            if !selected.contains(event) {
                continue;
            }
            tally.count_item();
            match account.fate {
                EventFate::Lost(_) => lost.push(event),
                EventFate::Accounted => {
                    let states: Vec<_> = account.dispositions.iter().map(serialized_name).collect();
                    let reason = format!("not lost for `{destination}`: {}", states.join(", "));
                    tally.fail_with_reason(event, reason);
                }
                EventFate::MayExist => tally.mark_undecided(event, "possibly never published"),
                EventFate::Undecided(reason) => tally.mark_undecided(event, reason),
            }
        }
        let mut finding = tally.finish(format!("lost: {}", format_ids(lost)));
        if finding.result == FindingResult::Holds {
            finding.events = selected;
        }
        finding
    }
}
