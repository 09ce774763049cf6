//! Lists the frames that the proxy saw between the workers and the broker around the faults. An
//! entry means only that the proxy read the frame, not that it arrived.

use super::entries::BROKER;
use super::{TimelineEntry, TimelineEntryKind};
use crate::evidence::History;
use crate::evidence::event::{Event, ObservedFrame};

/// The limit for frames and faults together.
const MAX_ENTRIES: usize = 32;

/// The frames and the faults of `timeline` in time order, with equal consecutive frames merged.
/// Empty if no frame was recorded.
pub(super) fn frame_entries(
    history: &History,
    lanes: &[String],
    timeline: &[TimelineEntry],
) -> Vec<TimelineEntry> {
    let frames = history.events().filter_map(|event| match event {
        Event::FrameSeen(frame) => Some(frame_entry(frame, lanes)),
        _ => None,
    });
    let mut entries: Vec<TimelineEntry> = frames.collect();
    if entries.is_empty() {
        return entries;
    }
    let is_fault = |entry: &&TimelineEntry| {
        matches!(entry.kind, TimelineEntryKind::Fault | TimelineEntryKind::Heal)
    };
    entries.extend(timeline.iter().filter(is_fault).cloned());
    entries.sort_by_key(|entry| entry.at_us);
    let mut merged: Vec<TimelineEntry> = Vec::new();
    for entry in entries {
        match merged.last_mut() {
            Some(last) if last.kind == TimelineEntryKind::Frame && last.words == entry.words => {
                last.events.extend(entry.events);
            }
            _ => merged.push(entry),
        }
    }
    merged.truncate(MAX_ENTRIES);
    merged
}

fn frame_entry(frame: &ObservedFrame, lanes: &[String]) -> TimelineEntry {
    let ObservedFrame { seen_us, process, to_server, frame, events, .. } = frame;
    let worker = lanes.iter().position(|lane| *lane == process.worker);
    let broker = lanes.iter().position(|lane| lane == BROKER);
    let (from, to, direction) =
        if *to_server { (worker, broker, "sends") } else { (broker, worker, "receives") };
    TimelineEntry {
        at_us: *seen_us,
        kind: TimelineEntryKind::Frame,
        lane: from,
        to,
        events: events.clone(),
        words: format!("{process} {direction} {frame}"),
    }
}
