//! Extracts from a recording the requests and responses with which a worker processed one event.
//! Background traffic, such as heartbeats, is left out.

use std::collections::BTreeMap;

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{ServerKind, kind_matches};
use crate::wire::{EventFrameFilter, is_acknowledgment, is_background, response_kind_for};

/// A request or a delivery, with its response if it has one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoundTrip {
    pub server: ServerKind,
    pub frame: String,
    /// Its number among the frames with this name since the event's delivery, from 1.
    pub nth: u32,
    /// Microseconds since the event's delivery.
    pub at_us: u64,
    /// The response.
    pub answer: Option<ResponseFrame>,
}

/// The frame that responds to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseFrame {
    pub frame: String,
    pub nth: u32,
    pub at_us: u64,
}

/// The round trips from the event's delivery, which is the first, to the last request that mentions
/// the event or commits.
pub fn recorded_round_trips(history: &History, event: &str) -> Vec<RoundTrip> {
    let mut trips: Vec<RoundTrip> = Vec::new();
    let mut frame_counts: BTreeMap<(ServerKind, &str), u32> = BTreeMap::new();
    let mut handling = EventFrameFilter::default();
    let mut delivered_us = None;
    let mut relevant_len = 0;
    for record in history.records() {
        let Event::FramePassed { server, frame, events, .. } = &record.event else { continue };
        if !handling.includes(event, *server, frame, events) {
            continue;
        }
        let is_delivery = delivered_us.is_none();
        let at_us = record.at_us - *delivered_us.get_or_insert(record.at_us);
        if !is_delivery && is_background(*server, frame) && !is_acknowledgment(*server, frame) {
            continue;
        }
        // Count as a fault does: every frame that matches the name, even through an alias.
        *frame_counts.entry((*server, frame)).or_default() += 1;
        let matching = frame_counts
            .iter()
            .filter(|((peer, kind), _)| peer == server && kind_matches(kind, frame));
        let nth = matching.map(|(_, count)| count).sum();
        let awaits_frame = |trip: &&mut RoundTrip| {
            trip.server == *server
                && trip.answer.is_none()
                && response_kind_for(*server, &trip.frame).as_ref() == Some(frame)
        };
        let frame = frame.clone();
        if let Some(trip) = trips.iter_mut().find(awaits_frame) {
            trip.answer = Some(ResponseFrame { frame, nth, at_us });
        } else if !is_covered(&frame, &trips) {
            if !events.is_empty() || kind_matches(&frame, "Commit") {
                relevant_len = trips.len() + 1;
            }
            trips.push(RoundTrip { server: *server, frame, nth, at_us, answer: None });
        } else if kind_matches(&frame, "Commit") {
            relevant_len = trips.len();
        }
    }
    trips.truncate(relevant_len);
    trips
}

/// Whether the crash points of an earlier round trip cover this frame too: a further response to
/// one query, or a Sync that was sent together with its statement.
fn is_covered(frame: &str, trips: &[RoundTrip]) -> bool {
    let last_query = trips.iter().rfind(|trip| trip.server == ServerKind::Postgres);
    frame.ends_with("Complete")
        || frame == "Sync+Commit" && last_query.is_some_and(|trip| trip.answer.is_none())
}
