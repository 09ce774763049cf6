//! Lists the frames that the proxy saw between the workers and the broker around the faults. An
//! entry means only that the proxy read the frame, not that it arrived.

use super::moments::BROKER;
use super::{Moment, MomentKind};
use crate::evidence::History;
use crate::evidence::event::{Event, FrameSeen};

/// The limit for frames and faults together.
const MAX_ENTRIES: usize = 32;

/// The frames and the faults of `timeline` in time order, with equal consecutive frames merged.
/// Empty if no frame was recorded.
pub(super) fn frame_entries(
    history: &History,
    lanes: &[String],
    timeline: &[Moment],
) -> Vec<Moment> {
    let frames = history.events().filter_map(|event| match event {
        Event::FrameSeen(frame) => Some(frame_entry(frame, lanes)),
        _ => None,
    });
    let mut entries: Vec<Moment> = frames.collect();
    if entries.is_empty() {
        return entries;
    }
    let is_fault = |entry: &&Moment| matches!(entry.kind, MomentKind::Fault | MomentKind::Heal);
    entries.extend(timeline.iter().filter(is_fault).cloned());
    entries.sort_by_key(|entry| entry.at_us);
    let mut merged: Vec<Moment> = Vec::new();
    for entry in entries {
        match merged.last_mut() {
            Some(last) if last.kind == MomentKind::Frame && last.words == entry.words => {
                last.events.extend(entry.events);
            }
            _ => merged.push(entry),
        }
    }
    merged.truncate(MAX_ENTRIES);
    merged
}

fn frame_entry(frame: &FrameSeen, lanes: &[String]) -> Moment {
    let FrameSeen { seen_us, process, to_server, frame, events, .. } = frame;
    let worker = lanes.iter().position(|lane| *lane == process.worker);
    let broker = lanes.iter().position(|lane| lane == BROKER);
    let (from, to, direction) =
        if *to_server { (worker, broker, "sends") } else { (broker, worker, "receives") };
    Moment {
        at_us: *seen_us,
        kind: MomentKind::Frame,
        lane: from,
        to,
        events: events.clone(),
        words: format!("{process} {direction} {frame}"),
    }
}
