//! The `conserved` check: for every consumer group or subscription, no published event is lost,
//! processed twice or left in two contradictory states.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{EventAccount, EventFate, cached_accounts};
use crate::checks::finding::{Tally, format_count, format_ids};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::names::{EvidenceSource, serialized_name};

/// Requires every event to be accounted for in every consumer group or subscription, with none
/// lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConservedSpec {}

impl Check for ConservedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = if scope.drained {
            "every published event accounted for exactly once per group or subscription"
        } else {
            "every published event accounted for, with at most 1 effect, per group or subscription"
        };
        let mut tally = Tally::new(self.name(), expected.to_owned(), EvidenceSource::Database);
        let accounts = match cached_accounts(history, scope) {
            Ok(accounts) => accounts,
            Err(reason) => return tally.finish_undecided(reason),
        };
        let mut totals = Totals::default();
        for ((event, destination), account) in accounts.iter() {
            totals.add(event, account);
            if account.fate == EventFate::MayExist {
                continue;
            }
            tally.count_item();
            if account.effects > 1 {
                let reason = format!("{} effects for `{destination}`", account.effects);
                tally.fail_with_reason(event, reason);
            }
            match (&account.fate, account.illegal_overlap(scope)) {
                (EventFate::Lost(reason), _) => {
                    tally.fail_with_reason(event, format!("lost for `{destination}`: {reason}"));
                }
                (EventFate::Undecided(reason), _) => tally.mark_undecided(event, reason),
                (_, Some((first, second))) => {
                    let first = serialized_name(&first);
                    let second = serialized_name(&second);
                    let reason = format!("both `{first}` and `{second}` for `{destination}`");
                    tally.fail_with_reason(event, reason);
                }
                _ => {}
            }
        }
        tally.finish(totals.summary())
    }
}

#[derive(Default)]
struct Totals {
    by_disposition: BTreeMap<String, u64>,
    unsent: u64,
    lost: BTreeSet<String>,
}

impl Totals {
    fn add(&mut self, event: &str, account: &EventAccount) {
        for disposition in &account.dispositions {
            *self.by_disposition.entry(serialized_name(disposition)).or_default() += 1;
        }
        match account.fate {
            EventFate::MayExist => self.unsent += 1,
            EventFate::Lost(_) => {
                self.lost.insert(event.to_owned());
            }
            EventFate::Accounted | EventFate::Undecided(_) => {}
        }
    }

    fn summary(&self) -> String {
        let mut parts: Vec<String> = self
            .by_disposition
            .iter()
            .map(|(disposition, events)| format!("{events} `{disposition}`"))
            .collect();
        if self.unsent > 0 {
            parts.push(format!("{} possibly never published", format_count(self.unsent, "event")));
        }
        parts.push(format!("lost: {}", format_ids(&self.lost)));
        parts.join(", ")
    }
}
