//! The `lost` check, for scenarios that demonstrate an unsafe configuration: it passes if the
//! selected events were published and then lost.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{Fate, accounts};
use super::finding::{Tally, named};
use super::{Check, Finding, FindingResult, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade, wire_name};

/// Requires these events to be lost: no database effect, no dead letter and no pending redelivery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LostSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for LostSpec {
    fn name(&self) -> &'static str {
        "lost"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("each event (set `{}`) lost: no effect and no redelivery", self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        let event_accounts = match accounts(history, scope) {
            Ok(event_accounts) => event_accounts,
            Err(reason) => return tally.unknown(reason),
        };
        let selected = history.ids(self.of);
        let mut lost = Vec::new();
        for ((event, destination), account) in event_accounts {
            if !selected.contains(&event) {
                continue;
            }
            tally.examined();
            match account.fate {
                Fate::Lost(_) => lost.push(event),
                Fate::Accounted => {
                    let states: Vec<_> = account.dispositions.iter().map(wire_name).collect();
                    let reason = format!("{} effects for `{destination}`", states.join(", "));
                    tally.broken_because(&event, reason);
                }
                Fate::MayExist => tally.undecided(&event, "possibly never published"),
                Fate::Undecided(reason) => tally.undecided(&event, reason),
            }
        }
        let mut finding = tally.decide(format!("lost: {}", named(&lost)));
        if finding.result == FindingResult::Holds {
            finding.events = selected;
        }
        finding
    }
}
