//! The exchange about one event: the frames that a worker and its servers have sent, in turns.
//! The history of a recording comes in; what each side asked, and when it was answered, comes out.
//! It must never take a heartbeat for a part of it: `wire` lists what is background.

use std::collections::BTreeMap;

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{ServerKind, goes_by};
use crate::wire::{Handling, answer_to, is_acknowledgment, is_background};

/// A frame that answers no other one, with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Turn {
    pub server: ServerKind,
    pub frame: String,
    /// Which of the frames with that name since the event was handed over, from 1.
    pub nth: u32,
    /// Microseconds since the event was handed over.
    pub at_us: u64,
    pub answer: Option<Answer>,
}

/// The frame that ends a turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub frame: String,
    pub nth: u32,
    pub at_us: u64,
}

/// The turns from the delivery of the event, which is the first one, to the last request that
/// mentions it or commits.
pub fn exchange(history: &History, event: &str) -> Vec<Turn> {
    let mut turns: Vec<Turn> = Vec::new();
    let mut numbers: BTreeMap<(ServerKind, &str), u32> = BTreeMap::new();
    let (mut handling, mut began_us, mut needed) = (Handling::default(), None, 0);
    for record in history.records() {
        let Event::FramePassed { server, frame, events, .. } = &record.event else { continue };
        if !handling.includes(event, *server, frame, events) {
            continue;
        }
        let is_first = began_us.is_none();
        let at_us = record.at_us - *began_us.get_or_insert(record.at_us);
        if !is_first && is_background(*server, frame) && !is_acknowledgment(*server, frame) {
            continue;
        }
        // A fault counts every frame that answers to its name.
        *numbers.entry((*server, frame)).or_default() += 1;
        let named = numbers.iter().filter(|((of, kind), _)| of == server && goes_by(kind, frame));
        let nth = named.map(|(_, number)| number).sum();
        let is_answered = |turn: &&mut Turn| {
            turn.server == *server
                && turn.answer.is_none()
                && answer_to(*server, &turn.frame).as_ref() == Some(frame)
        };
        let frame = frame.clone();
        if let Some(turn) = turns.iter_mut().find(is_answered) {
            turn.answer = Some(Answer { frame, nth, at_us });
        } else if !is_covered(&frame, &turns) {
            if !events.is_empty() || goes_by(&frame, "Commit") {
                needed = turns.len() + 1;
            }
            turns.push(Turn { server: *server, frame, nth, at_us, answer: None });
        } else if goes_by(&frame, "Commit") {
            needed = turns.len();
        }
    }
    turns.truncate(needed);
    turns
}

/// Whether the crash points of an earlier turn cover this frame too: a further response to one
/// query, or a Sync that was sent together with its statement.
fn is_covered(frame: &str, turns: &[Turn]) -> bool {
    let last = turns.iter().rfind(|turn| turn.server == ServerKind::Postgres);
    frame.ends_with("Complete")
        || frame == "Sync+Commit" && last.is_some_and(|turn| turn.answer.is_none())
}
