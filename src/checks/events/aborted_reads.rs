//! Finds records of aborted transactions that reached a consumer.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::queries::{committed_entries, entries_including_aborted, reported_deliveries};
use crate::evidence::History;
use crate::evidence::event::ReadKind;
use crate::names::{Position, TopicRole};

/// For each affected event, the position of an aborted record that was processed.
pub(crate) fn aborted_reads(history: &History) -> BTreeMap<&str, &Position> {
    let mut aborted = entries_including_aborted(history, TopicRole::Source)
        .filter(|entry| entry.aborted)
        .peekable();
    if aborted.peek().is_none() {
        return BTreeMap::new();
    }
    let deliveries = reported_deliveries(history);
    let committed = || committed_entries(history, TopicRole::Source);
    let committed_positions: BTreeSet<_> = committed().map(|entry| &entry.position).collect();
    let committed_events: BTreeSet<_> =
        committed().filter_map(|entry| entry.event.as_deref()).collect();
    let events_with_effect: BTreeSet<_> =
        history.audit_rows(ReadKind::Final).map(|row| &*row.event).collect();
    let mut reads = BTreeMap::new();
    // A log read during an open transaction marks its records as aborted, even if it commits later.
    for entry in aborted.filter(|entry| !committed_positions.contains(&entry.position)) {
        let Some(event) = entry.event.as_deref() else { continue };
        let mut event_deliveries = deliveries.get(event).into_iter().flatten();
        let was_delivered =
            event_deliveries.any(|delivery| delivery.at.position.as_ref() == Some(&entry.position));
        // An unmodified consumer reports no positions, but an effect can still prove the read.
        let has_uncommitted_effect =
            events_with_effect.contains(event) && !committed_events.contains(event);
        if was_delivered || has_uncommitted_effect {
            reads.insert(event, &entry.position);
        }
    }
    reads
}
