//! Verifies the fields that the `keeps` key of `dead_letters` requires a dead letter to preserve:
//! the message key and the event time.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::required_properties::FieldCheck;
use crate::checks::queries::source_entries;
use crate::evidence::History;
use crate::evidence::event::{LogEntry, PlannedEvent};
use crate::names::serialized_name;

/// A message field that a dead letter can preserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Kept {
    /// The message key.
    Key,
    /// The time set by the producer: the Pulsar event time or the Kafka record timestamp.
    EventTime,
}

impl fmt::Display for Kept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&serialized_name(self))
    }
}

impl Kept {
    /// Checks that the dead letter has the same value as some source message of its event.
    pub(crate) fn verify(
        self,
        history: &History,
        planned: &PlannedEvent,
        dead_letter: &LogEntry,
    ) -> FieldCheck {
        let originals = source_entries(history, &planned.event);
        match self {
            Self::Key => {
                let is_planned = dead_letter.key.as_deref() == Some(&planned.key);
                if is_planned || originals.iter().any(|entry| entry.key == dead_letter.key) {
                    return FieldCheck::Passed;
                }
                let key = dead_letter.key.as_deref();
                let actual = key.map_or("none".to_owned(), |key| format!("'{key}'"));
                FieldCheck::Failed(format!("its key is {actual}, expected '{}'", planned.key))
            }
            Self::EventTime => {
                let source_times: Vec<i64> =
                    originals.iter().filter_map(|entry| entry.event_time_ms).collect();
                let Some(&first_time) = source_times.first() else {
                    let reason = String::from("no event time was read from the source");
                    return FieldCheck::Undecided(reason);
                };
                match dead_letter.event_time_ms {
                    None => FieldCheck::Failed(String::from("it has no event time")),
                    Some(time) if source_times.contains(&time) => FieldCheck::Passed,
                    Some(time) => {
                        let difference = time.saturating_sub(first_time);
                        FieldCheck::Failed(format!("its event time differs by {difference} ms"))
                    }
                }
            }
        }
    }
}
