//! Buffers the latest frames between a unit and its broker, and selects those around each fault for
//! the history. The buffer is bounded and drops old frames, so it never blocks a connection.

use std::collections::{BTreeSet, VecDeque};

use parking_lot::Mutex;

use crate::evidence::event::ObservedFrame;
use crate::evidence::recorder::RecordedTrigger;

/// The limit on event ids in the buffered frames. One frame can have thousands.
const MAX_BUFFERED_EVENTS: usize = 30_000;
/// Frames that are selected on each side of a trigger.
const NEAREST: usize = 5;
/// The same for frames with the event that triggered the fault, however far away they are.
const WITH_EVENT: usize = 5;
/// Frames that are selected for a unit, however many faults it has.
const MAX_SELECTED: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct FrameBuffer(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    frames: VecDeque<ObservedFrame>,
    event_count: usize,
    /// The time of the last frame that was dropped.
    dropped_us: u64,
}

impl FrameBuffer {
    /// Sets the frame's `seen_us` under the lock, so that the frames stay sorted by time.
    pub(crate) fn push(&self, now_us: impl Fn() -> u64, frame: ObservedFrame) {
        let mut state = self.0.lock();
        state.event_count += frame.events.len();
        state.frames.push_back(ObservedFrame { seen_us: now_us(), ..frame });
        while state.event_count > MAX_BUFFERED_EVENTS
            && let Some(oldest) = state.frames.pop_front()
        {
            state.event_count -= oldest.events.len();
            state.dropped_us = oldest.seen_us;
        }
    }

    /// The frames around these triggers, in the order in which they were seen.
    pub(crate) fn around_triggers(&self, triggers: &[RecordedTrigger]) -> Vec<ObservedFrame> {
        let mut state = self.0.lock();
        let too_old = triggers.partition_point(|trigger| trigger.at_us < state.dropped_us);
        select(state.frames.make_contiguous(), &triggers[too_old..])
    }
}

fn select(frames: &[ObservedFrame], triggers: &[RecordedTrigger]) -> Vec<ObservedFrame> {
    let mut selected = BTreeSet::new();
    for RecordedTrigger { at_us, event } in triggers {
        let split = frames.partition_point(|frame| frame.seen_us <= *at_us);
        selected.extend(split.saturating_sub(NEAREST)..(split + NEAREST).min(frames.len()));
        let Some(event) = event else { continue };
        let has_event = |index: &usize| frames[*index].events.contains(event);
        selected.extend((0..split).rev().filter(has_event).take(WITH_EVENT));
        selected.extend((split..frames.len()).filter(has_event).take(WITH_EVENT));
    }
    selected.into_iter().take(MAX_SELECTED).map(|index| frames[index].clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::Process;

    fn frames(events: &[&str]) -> Vec<ObservedFrame> {
        let process = Process { worker: "consumer".into(), incarnation: 1 };
        let frame = |(seen_us, event): (u64, &&str)| ObservedFrame {
            seen_us,
            process: process.clone(),
            to_server: false,
            frame: "Message".into(),
            events: vec![(*event).to_owned()],
            bytes: 1,
        };
        (0..).zip(events).map(frame).collect()
    }

    fn selected_times(frames: &[ObservedFrame], at_us: u64, event: Option<&str>) -> Vec<u64> {
        let trigger = RecordedTrigger { at_us, event: event.map(str::to_owned) };
        select(frames, &[trigger]).iter().map(|frame| frame.seen_us).collect()
    }

    #[test]
    fn the_nearest_frames_and_distant_ones_with_the_event_are_selected() {
        let mut events = vec!["other"; 40];
        events[2] = "affected";
        events[39] = "affected";
        let frames = frames(&events);
        let nearest: Vec<u64> = (16..26).collect();
        assert_eq!(selected_times(&frames, 20, None), nearest);
        let with_event = [vec![2], nearest, vec![39]].concat();
        assert_eq!(selected_times(&frames, 20, Some("affected")), with_event);
        assert_eq!(selected_times(&frames, 99, None), [35, 36, 37, 38, 39]);
        assert_eq!(selected_times(&[], 1, Some("affected")), [0; 0]);
    }
}
