//! Check `lookups`: to ask whether an event was handled costs the same, however long the log is.
//! Pages that the database read for each question come in, at two lengths of the log at least;
//! events that have become dearer come out.
//! It must never hold where the log did not grow, nor compare times.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::Tally;
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Grade;

/// Requires that the pages read per lookup do not increase as the log of handled events grows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LookupsSpec {}

/// What one question cost at one length of the log.
#[derive(Clone, Copy)]
struct Reading {
    pages: u64,
    log_rows: u64,
}

impl Reading {
    /// The dearer one of the two, at the greater length.
    fn or(self, other: Self) -> Self {
        Self { pages: self.pages.max(other.pages), log_rows: self.log_rows.max(other.log_rows) }
    }
}

impl Check for LookupsSpec {
    fn name(&self) -> &'static str {
        "lookups"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = "no increase in pages read per lookup as the log grows".to_owned();
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        let mut readings: BTreeMap<(&str, &str), (Reading, Reading)> = BTreeMap::new();
        for event in history.events() {
            if let Event::LookedUp { event, destination, pages, log_rows } = event {
                let reading = Reading { pages: *pages, log_rows: *log_rows };
                let both = readings.entry((event, destination)).or_insert((reading, reading));
                both.1 = reading;
            }
        }
        let nothing = Reading { pages: 0, log_rows: 0 };
        let (mut first, mut last) = (nothing, nothing);
        for ((event, destination), (before, after)) in &readings {
            tally.examined();
            first = first.or(*before);
            last = last.or(*after);
            if after.pages > before.pages {
                let grown = format!("pages read rose from {} to {}", before.pages, after.pages);
                tally.broken_because(event, format!("{grown} for `{destination}`"));
            } else if after.pages == 0 {
                // Every look-up reads one at least: the database did not say how many.
                tally.undecided(event, "the database reported no page reads");
            } else if after.log_rows <= before.log_rows {
                tally.undecided(event, "the log did not grow");
            }
        }
        tally.decide(format!(
            "maximum pages per lookup: {} with {} log rows, {} with {}",
            first.pages, first.log_rows, last.pages, last.log_rows
        ))
    }
}
