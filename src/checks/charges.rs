//! Check `charges`: how often somebody outside of the database was made to charge for each event.
//! The provider's own books come in; events outside the bound come out.
//! It must never count a request that was answered with an earlier charge.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted, spread};
use super::observed::{final_reads_done, publications};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, Grade};

/// Counts the charges per event at the payment provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChargesSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected number of charges per event.
    pub count: Bound,
}

impl Check for ChargesSpec {
    fn name(&self) -> &'static str {
        "charges"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("{} per event (set `{}`)", self.count.of("charge"), self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Wire);
        if !final_reads_done(history) {
            return tally.unknown("the final reads did not complete, so charges may be missing");
        }
        let (mut made, mut requests) = (BTreeMap::<&str, u64>::new(), 0);
        for event in history.events() {
            if let Event::ChargeAsked { event, charged, .. } = event {
                requests += 1;
                *made.entry(event).or_default() += u64::from(*charged);
            }
        }
        let publications = publications(history);
        let (mut by_count, mut may_exist) = (BTreeMap::new(), 0);
        for event in history.ids(self.of) {
            let made = made.get(event.as_str()).copied().unwrap_or(0);
            if made == 0 && publications.get(&event).is_some_and(|own| own.may_be_unsent(scope)) {
                may_exist += 1;
                continue;
            }
            tally.examined();
            *by_count.entry(made).or_default() += 1;
            if !self.count.admits(made) {
                tally.broken_because(&event, format!("charged {}", counted(made, "time")));
            }
        }
        tally.decide(format!(
            "{}; {}",
            counted(requests, "request"),
            spread(&by_count, "charge", may_exist)
        ))
    }
}
