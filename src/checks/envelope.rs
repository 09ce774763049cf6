//! The `envelope` check: each message that the runner reads from the source topic must have the
//! workload's payload and the required properties (headers).

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::carried::{Carried, FieldCheck, PropertyVerifier};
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
        let verifier = PropertyVerifier::new(history, scope);
        let selected = history.ids(self.of);
        let mut events_read = 0;
        for planned in history.planned().filter(|planned| selected.contains(&planned.event)) {
            let event = planned.event.as_str();
            let copies = source_entries(history, event);
            if copies.is_empty() {
                tally.undecided(event, "its message was not found in the source topic");
                continue;
            }
            tally.examined();
            events_read += 1;
            for copy in copies {
                if copy.payload_sha256 != planned.payload_sha256 {
                    let bytes = copy.payload_bytes;
                    tally.broken_because(event, format!("payload differs ({bytes} bytes)"));
                }
                for (name, required) in &self.carries {
                    match verifier.verify(name, required, copy, planned) {
                        FieldCheck::Passed => {}
                        FieldCheck::Failed(reason) => tally.broken_because(event, reason),
                        FieldCheck::Undecided(reason) => tally.undecided(event, reason),
                    }
                }
            }
        }
        tally.decide(format!("read the messages of {}", counted(events_read, "event")))
    }
}
