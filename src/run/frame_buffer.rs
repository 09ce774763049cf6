//! Messages that passed the link to the broker, and the choice of those around a unit's faults.
//! Frames come in with their time, the triggers at the end; the few that lie around them come out.
//! It must never keep more than a bounded number of them, nor hold a connection up.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use crate::evidence::event::ObservedFrame;
use crate::evidence::recorder::RecordedTrigger;

/// Event ids in the frames that are kept while the unit runs. One frame can have thousands.
const KEPT: usize = 30_000;
/// Frames that are told before a trigger, and as many behind it.
const AROUND: usize = 5;
/// The same for frames about the event that triggered the fault, however far away they are.
const ABOUT: usize = 5;
/// Frames that are told of a unit, however many faults it has.
const TOLD: usize = 64;

/// What was read on the links of a unit.
#[derive(Debug, Default)]
pub struct Frames(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    frames: VecDeque<ObservedFrame>,
    events: usize,
    /// The time of the last frame that was dropped.
    dropped_us: u64,
}

impl Frames {
    /// Keeps a frame that was read now; `seen_us` is set here, so that their order is that of time.
    pub fn keep(&self, now_us: impl Fn() -> u64, frame: ObservedFrame) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.events += frame.events.len();
        kept.frames.push_back(ObservedFrame { seen_us: now_us(), ..frame });
        while kept.events > KEPT
            && let Some(oldest) = kept.frames.pop_front()
        {
            kept.events -= oldest.events.len();
            kept.dropped_us = oldest.seen_us;
        }
    }

    /// Those around these triggers, in their order.
    pub fn around(&self, triggers: &[RecordedTrigger]) -> Vec<ObservedFrame> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let too_old = triggers.partition_point(|trigger| trigger.at_us < kept.dropped_us);
        around(kept.frames.make_contiguous(), &triggers[too_old..])
    }
}

fn around(frames: &[ObservedFrame], triggers: &[RecordedTrigger]) -> Vec<ObservedFrame> {
    let mut chosen = BTreeSet::new();
    for RecordedTrigger { at_us, event } in triggers {
        let at = frames.partition_point(|frame| frame.seen_us <= *at_us);
        chosen.extend(at.saturating_sub(AROUND)..(at + AROUND).min(frames.len()));
        let Some(event) = event else { continue };
        let is_about = |index: &usize| frames[*index].events.contains(event);
        chosen.extend((0..at).rev().filter(is_about).take(ABOUT));
        chosen.extend((at..frames.len()).filter(is_about).take(ABOUT));
    }
    chosen.into_iter().take(TOLD).map(|index| frames[index].clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::Process;

    fn frames(events: &[&str]) -> Vec<ObservedFrame> {
        let process = Process { worker: "consumer".into(), incarnation: 1 };
        let frame = |(at, event): (u64, &&str)| ObservedFrame {
            seen_us: at,
            process: process.clone(),
            to_server: false,
            frame: "Message".into(),
            events: vec![(*event).to_owned()],
            bytes: 1,
        };
        (0..).zip(events).map(frame).collect()
    }

    fn times(frames: &[ObservedFrame], at_us: u64, event: Option<&str>) -> Vec<u64> {
        let trigger = RecordedTrigger { at_us, event: event.map(str::to_owned) };
        around(frames, &[trigger]).iter().map(|frame| frame.seen_us).collect()
    }

    #[test]
    fn the_nearest_are_told_and_those_about_the_event_however_far() {
        let mut events = vec!["other"; 40];
        (events[2], events[39]) = ("struck", "struck");
        let frames = frames(&events);
        let near: Vec<u64> = (16..26).collect();
        assert_eq!(times(&frames, 20, None), near);
        assert_eq!(times(&frames, 20, Some("struck")), [vec![2], near, vec![39]].concat());
        assert_eq!(times(&frames, 99, None), [35, 36, 37, 38, 39]);
        assert_eq!(times(&[], 1, Some("struck")), [0; 0]);
    }
}
