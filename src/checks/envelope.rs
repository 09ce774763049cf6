//! Check `envelope`: what a message carries around its payload, and that the payload is itself.
//! Messages of the source topic come in; those with another payload or property come out.
//! It must never examine a message that no read has seen.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::carried::{Answer, Carried, Origins};
use super::finding::{Tally, counted, named};
use super::observed::source_entries;
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade};

/// Requires each message to carry the workload's payload byte for byte. Double-encoded JSON does
/// not match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EnvelopeSpec {
    /// The events to check.
    pub of: EventSet,
    /// The properties (headers) that each message must carry, with their required values.
    pub carries: BTreeMap<String, Carried>,
}

impl Check for EnvelopeSpec {
    fn name(&self) -> &'static str {
        "envelope"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let properties = named(self.carries.keys());
        let expected = format!(
            "messages (set `{}`) with the original payload and properties: {properties}",
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let origins = Origins::of(history, scope);
        let set = history.ids(self.of);
        let mut read = 0;
        for planned in history.planned().filter(|planned| set.contains(&planned.event)) {
            let event = planned.event.as_str();
            let mut seen = false;
            for message in source_entries(history, event) {
                seen = true;
                if message.payload_sha256 != planned.payload_sha256 {
                    let bytes = message.payload_bytes;
                    tally.broken_because(event, format!("payload differs ({bytes} bytes)"));
                }
                for (name, must) in &self.carries {
                    match origins.answer(name, must, message, planned) {
                        Answer::Right => {}
                        Answer::Wrong(why) => tally.broken_because(event, why),
                        Answer::Unknown(why) => tally.undecided(event, why),
                    }
                }
            }
            match seen {
                true => {
                    tally.examined();
                    read += 1;
                }
                false => tally.undecided(event, "its message was not found in the source topic"),
            }
        }
        tally.decide(format!("read the messages of {}", counted(read, "event")))
    }
}
