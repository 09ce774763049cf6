//! The `drained` check: no backlog may remain in the source topic, the retry topic or an outbox. It
//! compares each message with the final offsets or cursors, and does not use backlog estimates.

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
            Err(reason) => return tally.unknown(reason),
        };
        for (destination, total) in offsets_past_end(history, &cursors) {
            tally.breach(format!(
                "`{destination}` committed offsets totalling {total}, past the end of the topic"
            ));
        }
        let mut positions_by_event = history.cached(source_positions);
        // A message without an event id can be backlog too. Its position serves as its id.
        for entry in log.iter().filter(|entry| entry.event.is_none()) {
            let position = message(&entry.position);
            let id = position.to_string();
            Arc::make_mut(&mut positions_by_event).entry(id).or_default().insert(position);
        }
        let mut backlog = Vec::new();
        let self_managed: Vec<&str> = history.self_managed().collect();
        for (event, positions) in positions_by_event.iter() {
            if positions.is_empty() {
                tally.undecided(event, "the producer acknowledgment has no position");
            }
            for (destination, cursor) in &cursors {
                for position in positions {
                    tally.examined();
                    let (is_done, problem) = if self_managed.contains(destination) {
                        (was_delivered(history, event), "never fetched")
                    } else {
                        (cursor.acknowledges(position), "not acknowledged")
                    };
                    if !is_done {
                        let reason = format!("{position} {problem} by `{destination}`");
                        tally.broken_because(event, reason);
                        backlog.push(event.clone());
                    }
                }
            }
        }
        check_retry_topic(history, &mut tally, &mut backlog);
        check_outbox(history, &mut tally, &mut backlog);
        let total = positions_by_event.values().map(|positions| positions.len() as u64).sum();
        let messages = counted(total, "message");
        if !backlog.is_empty() {
            tally.decide(format!("{messages}, backlog: {}", named(&backlog)))
        } else if self_managed.is_empty() {
            tally.decide(format!("{messages}, no backlog"))
        } else {
            tally.decide(format!("{messages} delivered to a service that commits none"))
        }
    }
}

fn check_retry_topic(history: &History, tally: &mut Tally, backlog: &mut Vec<String>) {
    for (entry, destination) in put_off(history) {
        tally.examined();
        let position = message(&entry.position);
        let event = entry.event.clone().unwrap_or_else(|| position.to_string());
        let reason = format!("{position} is still in the retry topic of `{destination}`");
        tally.broken_because(&event, reason);
        backlog.push(event);
    }
}

fn check_outbox(history: &History, tally: &mut Tally, backlog: &mut Vec<String>) {
    for (event, steps) in outbox_rows(history) {
        tally.examined();
        if steps.last().is_some_and(|step| step.status.waits()) {
            tally.broken_because(event, "still waiting in the outbox");
            backlog.push(event.to_owned());
        }
    }
}

fn was_delivered(history: &History, event: &str) -> bool {
    history.about(event).any(|record| matches!(record.event, Event::Delivered { .. }))
}

/// The groups whose committed offsets add up to more than the topic ever received, with that sum.
/// Such a group would skip the next messages.
fn offsets_past_end<'a>(
    history: &History,
    cursors: &BTreeMap<&'a str, &Cursor>,
) -> Vec<(&'a str, i64)> {
    let counts = history.counts(TopicRole::Source, ReadWhy::Final);
    let Some(end) = counts.and_then(|counts| counts.messages_in) else { return Vec::new() };
    let sums = cursors.iter().filter_map(|(destination, cursor)| match cursor {
        Cursor::Committed(offsets) => {
            let sum = offsets.iter().fold(0_i64, |sum, (_, offset)| sum.saturating_add(*offset));
            Some((*destination, sum))
        }
        _ => None,
    });
    sums.filter(|(_, sum)| i64::try_from(end).is_ok_and(|end| *sum > end)).collect()
}
