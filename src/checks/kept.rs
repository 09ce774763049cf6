//! What a dead letter keeps of its message beside payload and properties: key and event time.
//! A letter and the reads of the source topic come in; right, wrong or unknown comes out.
//! It must never take a time for right that nobody read at the source.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::carried::Answer;
use super::observed::source_entries;
use crate::evidence::History;
use crate::evidence::event::{LogEntry, PlannedEvent};
use crate::names::wire_name;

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
        f.pad(&wire_name(self))
    }
}

impl Kept {
    /// Whether the letter has it as one of the publications of its event had it.
    pub(super) fn answer(
        self,
        history: &History,
        planned: &PlannedEvent,
        letter: &LogEntry,
    ) -> Answer {
        let source = || source_entries(history, &planned.event).into_iter();
        match self {
            Self::Key => {
                let is_planned = letter.key.as_deref() == Some(&planned.key);
                if is_planned || source().any(|entry| entry.key == letter.key) {
                    return Answer::Right;
                }
                let key = letter.key.as_deref().map_or("none".to_owned(), |key| format!("'{key}'"));
                Answer::Wrong(format!("its key is {key}, expected '{}'", planned.key))
            }
            Self::EventTime => {
                let times: Vec<i64> = source().filter_map(|entry| entry.event_time_ms).collect();
                match (letter.event_time_ms, times.first()) {
                    (_, None) => {
                        Answer::Unknown(String::from("no event time was read from the source"))
                    }
                    (None, Some(_)) => Answer::Wrong(String::from("it has no event time")),
                    (Some(time), Some(_)) if times.contains(&time) => Answer::Right,
                    (Some(time), Some(first)) => {
                        let late = time.saturating_sub(*first);
                        Answer::Wrong(format!("its event time differs by {late} ms"))
                    }
                }
            }
        }
    }
}
