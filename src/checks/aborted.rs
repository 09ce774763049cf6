//! Finds records of aborted transactions that reached a consumer.

use std::collections::{BTreeMap, BTreeSet};

use super::observed::{entries, handed_over, written};
use crate::evidence::History;
use crate::evidence::event::ReadWhy;
use crate::names::{Position, TopicRole};

/// By event: the position of an aborted record that was processed.
pub(crate) fn aborted_reads(history: &History) -> BTreeMap<&str, &Position> {
    let mut aborted = written(history, TopicRole::Source).filter(|entry| entry.aborted).peekable();
    if aborted.peek().is_none() {
        return BTreeMap::new();
    }
    let deliveries = handed_over(history);
    let committed = || entries(history, TopicRole::Source);
    // A read during an open transaction cannot tell it from an aborted one.
    let positions: BTreeSet<_> = committed().map(|entry| &entry.position).collect();
    let events: BTreeSet<_> = committed().filter_map(|entry| entry.event.as_deref()).collect();
    let effects: BTreeSet<_> = history.audit(ReadWhy::Final).map(|row| &*row.event).collect();
    let read = aborted.filter(|entry| !positions.contains(&entry.position)).filter_map(|entry| {
        let event = entry.event.as_deref()?;
        let mut received = deliveries.get(event).into_iter().flatten();
        // A program reports no positions, but an effect without a committed record shows the read.
        let was_read = received.any(|own| own.at.position.as_ref() == Some(&entry.position))
            || effects.contains(event) && !events.contains(event);
        was_read.then_some((event, &entry.position))
    });
    read.collect()
}
