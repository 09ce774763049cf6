//! The `envelope` check: each message that the runner reads from the source topic must have the
//! workload's payload and the required properties (headers).

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::required_properties::{Carried, FieldCheck, PropertyVerifier};
use crate::checks::finding::{Tally, format_count, format_ids};
use crate::checks::queries::source_entries;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource};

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
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let properties = format_ids(self.carries.keys());
        let expected = format!(
            "messages (set `{}`) with the original payload and properties: {properties}",
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let verifier = PropertyVerifier::new(history, scope);
        let selected = history.event_ids(self.of);
        for planned in history.planned_events().filter(|planned| selected.contains(&planned.event))
        {
            let event = planned.event.as_str();
            let copies = source_entries(history, event);
            if copies.is_empty() {
                tally.mark_undecided(event, "its message was not found in the source topic");
                continue;
            }
            tally.count_item();
            for copy in copies {
                if copy.payload_sha256 != planned.payload_sha256 {
                    let bytes = copy.payload_bytes;
                    tally.fail_with_reason(event, format!("payload differs ({bytes} bytes)"));
                }
                for (name, required) in &self.carries {
                    match verifier.verify(name, required, copy, planned) {
                        FieldCheck::Passed => {}
                        FieldCheck::Failed(reason) => tally.fail_with_reason(event, reason),
                        FieldCheck::Undecided(reason) => tally.mark_undecided(event, reason),
                    }
                }
            }
        }
        let events_read = format_count(tally.item_count(), "event");
        tally.finish(format!("read the messages of {events_read}"))
    }
}
