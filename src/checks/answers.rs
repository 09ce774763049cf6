//! Check `answers`: what became of an event can be asked for by its id.
//! Inbox rows of the final read come in; events without a stored result come out.
//! It must never take an inbox row without a result for an answer, nor ask for one of an event that
//! may not exist.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{final_reads_done, publications};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, Grade};

/// Requires a stored result under each event id, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnswersSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for AnswersSpec {
    fn name(&self) -> &'static str {
        "answers"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("a stored result for each event (set `{}`)", self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the inbox was not fully read");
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
        let with_answer: BTreeSet<&str> = stored.iter().map(|(event, _)| *event).collect();
        let publications = publications(history);
        let (mut answered, mut may_exist) = (0, 0);
        for event in history.ids(self.of) {
            // Nobody knows whether there was anything to answer for.
            let is_answered = with_answer.contains(event.as_str());
            if publications.get(&event).is_some_and(|own| own.may_be_unsent(scope)) && !is_answered
            {
                may_exist += 1;
                continue;
            }
            for destination in &scope.destinations {
                tally.examined();
                match stored.contains(&(event.as_str(), destination.as_str())) {
                    true => answered += 1,
                    false => tally.broken_because(&event, format!("no result for `{destination}`")),
                }
            }
        }
        let answers = counted(answered, "stored result");
        tally.decide(match may_exist {
            0 => answers,
            _ => format!("{answers}, {} possibly never published", counted(may_exist, "event")),
        })
    }
}
