//! The `conserved` check: for every consumer group or subscription, no published event is lost,
//! processed twice or left in two contradictory states.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{Account, Fate, shared_accounts};
use super::finding::{Tally, counted, named};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{Grade, wire_name};

/// Requires every event to be accounted for in every consumer group or subscription, with none
/// lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConservedSpec {}

impl Check for ConservedSpec {
    fn name(&self) -> &'static str {
        "conserved"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = if scope.drained {
            "every published event accounted for exactly once per group or subscription"
        } else {
            "every published event accounted for, with at most 1 effect, per group or subscription"
        };
        let mut tally = Tally::new(self.name(), expected.to_owned(), Grade::Ledger);
        let accounts = match shared_accounts(history, scope) {
            Ok(accounts) => accounts,
            Err(reason) => return tally.unknown(reason),
        };
        let mut totals = Totals::default();
        for ((event, destination), account) in accounts.iter() {
            totals.add(event, account);
            if account.fate == Fate::MayExist {
                continue;
            }
            tally.examined();
            if account.effects > 1 {
                let reason = format!("{} effects for `{destination}`", account.effects);
                tally.broken_because(event, reason);
            }
            match (&account.fate, account.illegal_overlap(scope)) {
                (Fate::Lost(reason), _) => {
                    tally.broken_because(event, format!("lost for `{destination}`: {reason}"));
                }
                (Fate::Undecided(reason), _) => tally.undecided(event, reason),
                (_, Some((first, second))) => {
                    let first = wire_name(&first);
                    let second = wire_name(&second);
                    let reason = format!("both `{first}` and `{second}` for `{destination}`");
                    tally.broken_because(event, reason);
                }
                _ => {}
            }
        }
        tally.decide(totals.summary())
    }
}

#[derive(Default)]
struct Totals {
    by_disposition: BTreeMap<String, u64>,
    unsent: u64,
    lost: BTreeSet<String>,
}

impl Totals {
    fn add(&mut self, event: &str, account: &Account) {
        for disposition in &account.dispositions {
            *self.by_disposition.entry(wire_name(disposition)).or_default() += 1;
        }
        match account.fate {
            Fate::MayExist => self.unsent += 1,
            Fate::Lost(_) => {
                self.lost.insert(event.to_owned());
            }
            Fate::Accounted | Fate::Undecided(_) => {}
        }
    }

    fn summary(&self) -> String {
        let mut parts: Vec<String> = self
            .by_disposition
            .iter()
            .map(|(disposition, events)| format!("{events} `{disposition}`"))
            .collect();
        if self.unsent > 0 {
            parts.push(format!("{} possibly never published", counted(self.unsent, "event")));
        }
        parts.push(format!("lost: {}", named(&self.lost)));
        parts.join(", ")
    }
}
