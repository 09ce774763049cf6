//! Check `drained`: nothing is left to deliver.
//! The final log of the source topic, each destination's position and the outboxes come in; events
//! that are not acknowledged, or wait to be published, come out.
//! It must never take an estimate of a backlog for a backlog of none.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted, named};
use super::observed::{
    final_cursors, final_reads_done, message, outbox_rows, put_off, source_positions,
};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::{Grade, TopicRole};

/// Requires every message to be acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrainedSpec {}

impl Check for DrainedSpec {
    fn name(&self) -> &'static str {
        "drained"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from("every message acknowledged by every group or subscription");
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        if !final_reads_done(history) {
            return tally.unknown("the final reads did not complete");
        }
        let Some(log) = history.log(TopicRole::Source, ReadWhy::Final) else {
            return tally.unknown("the source topic was not fully read");
        };
        let cursors = match final_cursors(history, &scope.destinations) {
            Ok(cursors) => cursors,
            Err(why) => return tally.unknown(why),
        };
        for (destination, next) in beyond_the_end(history, &cursors) {
            tally.breach(format!(
                "`{destination}` committed offsets totalling {next}, past the end of the topic"
            ));
        }
        let mut positions = history.cached(source_positions);
        for entry in log.iter().filter(|entry| entry.event.is_none()) {
            // A message without an event id is named by its position: it can be left over as well.
            let position = message(&entry.position);
            Arc::make_mut(&mut positions).entry(position.to_string()).or_default().insert(position);
        }
        let mut left = Vec::new();
        let self_managed: Vec<&str> = history.self_managed().collect();
        for (event, positions) in positions.iter() {
            if positions.is_empty() {
                tally.undecided(event, "the producer acknowledgment has no position");
            }
            for (destination, cursor) in &cursors {
                for position in positions {
                    tally.examined();
                    let (is_done, missing) = match self_managed.contains(destination) {
                        true => (was_delivered(history, event), "never fetched"),
                        false => (cursor.acknowledges(position), "not acknowledged"),
                    };
                    if !is_done {
                        let why = format!("{position} {missing} by `{destination}`");
                        tally.broken_because(event, why);
                        left.push(event.clone());
                    }
                }
            }
        }
        for (entry, destination) in put_off(history) {
            tally.examined();
            let position = message(&entry.position);
            let event = entry.event.clone().unwrap_or_else(|| position.to_string());
            tally.broken_because(
                &event,
                format!("{position} is still in the retry topic of `{destination}`"),
            );
            left.push(event);
        }
        for (event, row) in outbox_rows(history) {
            tally.examined();
            if row.last().is_some_and(|last| last.status.waits()) {
                tally.broken_because(event, "still waiting in the outbox");
                left.push(event.to_owned());
            }
        }
        let messages = counted(positions.values().map(|p| p.len() as u64).sum(), "message");
        match left.is_empty() {
            true if self_managed.is_empty() => tally.decide(format!("{messages}, no backlog")),
            true => tally.decide(format!("{messages} delivered to a service that commits none")),
            false => tally.decide(format!("{messages}, backlog: {}", named(&left))),
        }
    }
}

fn was_delivered(history: &History, event: &str) -> bool {
    history.about(event).any(|record| matches!(record.event, Event::Delivered { .. }))
}

/// Destinations whose committed offsets are beyond what the topic has ever held: what is published
/// next would be passed over.
fn beyond_the_end<'a>(
    history: &History,
    cursors: &BTreeMap<&'a str, &Cursor>,
) -> Vec<(&'a str, i64)> {
    let counts = history.counts(TopicRole::Source, ReadWhy::Final);
    let Some(end) = counts.and_then(|counts| counts.messages_in) else { return Vec::new() };
    let sums = cursors.iter().filter_map(|(destination, cursor)| match cursor {
        Cursor::Committed(next) => {
            let sum = next.iter().fold(0_i64, |sum, (_, next)| sum.saturating_add(*next));
            Some((*destination, sum))
        }
        _ => None,
    });
    sums.filter(|(_, sum)| i64::try_from(end).is_ok_and(|end| *sum > end)).collect()
}
