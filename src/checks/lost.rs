//! Check `lost`, of hazard scenarios: events that are gone for a destination by configuration.
//! Accounts by event and destination come in; events that are accounted for after all come out.
//! It must never call an event lost that was perhaps never published, or could still come again.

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
        let accounts = match accounts(history, scope) {
            Ok(accounts) => accounts,
            Err(why) => return tally.unknown(why),
        };
        let set = history.ids(self.of);
        let mut lost = Vec::new();
        for ((event, destination), account) in accounts {
            if !set.contains(&event) {
                continue;
            }
            tally.examined();
            match account.fate {
                Fate::Lost(_) => lost.push(event),
                Fate::Accounted => {
                    let kept: Vec<_> = account.dispositions.iter().map(wire_name).collect();
                    tally.broken_because(
                        &event,
                        format!("{} effects for `{destination}`", kept.join(", ")),
                    );
                }
                Fate::MayExist => tally.undecided(&event, "possibly never published"),
                Fate::Undecided(why) => tally.undecided(&event, why),
            }
        }
        let mut finding = tally.decide(format!("lost: {}", named(&lost)));
        if finding.result == FindingResult::Holds {
            finding.events = set;
        }
        finding
    }
}
