//! What passed the link to the broker around the faults, as the runner read it there.
//! A history with the moments that are told comes in; frames with the faults between them come out.
//! It must never show a frame as more than it is: that it was read there, and no more.

use super::{Moment, MomentKind};
use crate::evidence::History;
use crate::evidence::event::{Event, FrameSeen};

/// Frames that are told at most, with the faults between them.
const TOLD: usize = 32;

/// Frames and faults in the order of their time, alike ones that follow each other as one; nothing
/// where no frame was read.
pub(super) fn frames(history: &History, lanes: &[String], moments: &[Moment]) -> Vec<Moment> {
    let frames = history.events().filter_map(|event| match event {
        Event::FrameSeen(frame) => Some(moment(frame, lanes)),
        _ => None,
    });
    let mut frames: Vec<Moment> = frames.collect();
    if frames.is_empty() {
        return frames;
    }
    let is_fault = |moment: &&Moment| matches!(moment.kind, MomentKind::Fault | MomentKind::Heal);
    frames.extend(moments.iter().filter(is_fault).cloned());
    frames.sort_by_key(|moment| moment.at_us);
    let mut told: Vec<Moment> = Vec::new();
    for frame in frames {
        match told.last_mut() {
            Some(last) if last.kind == MomentKind::Frame && last.words == frame.words => {
                last.events.extend(frame.events);
            }
            _ => told.push(frame),
        }
    }
    told.truncate(TOLD);
    told
}

fn moment(frame: &FrameSeen, lanes: &[String]) -> Moment {
    let FrameSeen { seen_us, process, to_server, frame, events, .. } = frame;
    let lane = |name: &str| lanes.iter().position(|lane| lane == name);
    let (worker, broker) = (lane(&process.worker), lane(super::moments::BROKER));
    let ((from, to), does) = match to_server {
        true => ((worker, broker), "sends"),
        false => ((broker, worker), "receives"),
    };
    Moment {
        at_us: *seen_us,
        kind: MomentKind::Frame,
        lane: from,
        to,
        events: events.clone(),
        words: format!("{process} {does} {frame}"),
    }
}
