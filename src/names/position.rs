//! The position of a message in a broker's log, and its spelling.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A message's position: `topic/partition@offset` or `topic/ledger:entry[:batch]`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// Physical topic name, without a scheme or partition suffix.
    pub topic: String,
    /// The position within the topic.
    pub(crate) place: LogCoordinates,
}

/// A Kafka partition and offset, or a Pulsar message id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum LogCoordinates {
    Offset { partition: i32, offset: i64 },
    Entry { ledger: u64, entry: i64, batch: Option<i32> },
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.place {
            LogCoordinates::Offset { partition, offset } => {
                write!(f, "{}/{partition}@{offset}", self.topic)
            }
            LogCoordinates::Entry { ledger, entry, batch: None } => {
                write!(f, "{}/{ledger}:{entry}", self.topic)
            }
            LogCoordinates::Entry { ledger, entry, batch: Some(batch) } => {
                write!(f, "{}/{ledger}:{entry}:{batch}", self.topic)
            }
        }
    }
}

/// A malformed position. A worker that sends one violates the protocol.
#[derive(Debug, thiserror::Error)]
#[error("invalid position '{0}': expected topic/partition@offset or topic/ledger:entry[:batch]")]
pub struct ParsePositionError(String);

impl FromStr for Position {
    type Err = ParsePositionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || ParsePositionError(text.chars().take(120).collect());
        let (topic, coordinates) = text.rsplit_once('/').ok_or_else(invalid)?;
        let place = parse_coordinates(coordinates).ok_or_else(invalid)?;
        Ok(Self { topic: topic.to_owned(), place })
    }
}

fn parse_coordinates(text: &str) -> Option<LogCoordinates> {
    if let Some((partition, offset)) = text.split_once('@') {
        return Some(LogCoordinates::Offset {
            partition: partition.parse().ok()?,
            offset: offset.parse().ok()?,
        });
    }
    let mut parts = text.split(':');
    let ledger = parts.next()?.parse().ok()?;
    let entry = parts.next()?.parse().ok()?;
    let batch = parts.next().map(str::parse).transpose().ok()?;
    parts.next().is_none().then_some(LogCoordinates::Entry { ledger, entry, batch })
}

impl Serialize for Position {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Position {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_survive_a_round_trip() {
        for text in ["u-1-orders/0@42", "public/default/orders/7:0", "a/b/7:1:3"] {
            let position: Position = text.parse().expect("a position");
            assert_eq!(position.to_string(), text);
        }
    }

    #[test]
    fn malformed_positions_are_rejected() {
        for text in ["", "orders", "orders/x@1", "orders/1", "orders/1:2:3:4"] {
            assert!(text.parse::<Position>().is_err(), "{text}");
        }
    }
}
