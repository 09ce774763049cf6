//! Selects, from all of a worker's frames, those that belong to the processing of one event.
//! A sweep's recording and its faults use the same filter, so they count the same frames however
//! the events were batched.

use std::collections::BTreeSet;

use super::{is_acknowledgment, is_delivery};
use crate::names::{ServerKind, kind_matches};

#[derive(Debug, Default)]
pub(crate) struct EventFrameFilter {
    has_begun: bool,
    /// Whether an earlier event was seen, which may still be in progress.
    follows_others: bool,
    /// Whether frames that mention no event belong to this one.
    is_current: bool,
    has_reached_database: bool,
    /// Database frame kinds whose latest frame mentioned the event.
    mentioning_kinds: BTreeSet<String>,
    /// Acknowledgment frame kinds that have covered the event.
    acknowledged_kinds: BTreeSet<String>,
}

impl EventFrameFilter {
    /// Whether the worker's next frame, which mentions `events`, is part of processing `event`.
    pub(crate) fn includes(
        &mut self,
        event: &str,
        server: ServerKind,
        kind: &str,
        events: &[String],
    ) -> bool {
        let mentions_event = events.iter().any(|mentioned| mentioned == event);
        if !self.has_begun {
            self.follows_others |= events.first().is_some_and(|first| first != event);
            self.has_begun = mentions_event;
            self.is_current = !self.follows_others;
            if !mentions_event || is_delivery(kind) {
                return mentions_event;
            }
        }
        if is_delivery(kind) {
            return false;
        }
        if server != ServerKind::Postgres {
            if mentions_event && !self.has_reached_database {
                self.is_current = true;
            }
            // Clients repeat offset commits on a timer; only the first is the event's ACK.
            if is_acknowledgment(server, &kind.replace("Response", "Request")) {
                return mentions_event && self.acknowledged_kinds.insert(kind.to_owned());
            }
        }
        if events.is_empty() {
            return self.is_current;
        }
        if server != ServerKind::Postgres {
            return mentions_event;
        }
        self.has_reached_database |= mentions_event;
        self.is_current = mentions_event;
        if !mentions_event {
            self.mentioning_kinds.remove(kind);
            return false;
        }
        // A statement lists every event of its transaction so far: skip those of later events.
        let is_first = self.mentioning_kinds.insert(kind.to_owned());
        let commits = kind_matches(kind, "Commit") || kind_matches(kind, "CommitComplete");
        is_first || commits || events.last().is_some_and(|last| last == event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The frames of event 2, from frames written as `Kind:events`.
    fn included(frames: &str) -> String {
        let mut filter = EventFrameFilter::default();
        let included = frames.split_whitespace().filter(|frame| {
            let (kind, events) = frame.split_once(':').unwrap_or((frame, ""));
            let events: Vec<_> = events.chars().map(String::from).collect();
            let is_kafka = kind.ends_with("Request") || kind.ends_with("Response");
            let server = if is_kafka { ServerKind::Kafka } else { ServerKind::Postgres };
            filter.includes("2", server, kind, &events)
        });
        included.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn other_events_of_a_fetch_are_skipped() {
        let frames = "FetchResponse:123 Begin Execute:1 Commit:1 OffsetCommitRequest:1 Begin \
            Execute:2 Commit:2 FetchResponse:4 Begin Execute:2 Commit:2 Execute:3 Commit:3 \
            OffsetCommitRequest:23 Begin OffsetCommitRequest:23";
        let expected = "FetchResponse:123 Execute:2 Commit:2 Begin Execute:2 Commit:2 \
            OffsetCommitRequest:23";
        assert_eq!(included(frames), expected);
    }

    #[test]
    fn a_batch_transaction_counts_its_commit_and_the_events_own_statements() {
        let frames =
            "FetchResponse:123 Begin Execute:1 Execute:12 Execute:12 Execute:123 Commit:123";
        assert_eq!(included(frames), "FetchResponse:123 Execute:12 Execute:12 Commit:123");
    }
}
