//! Finds the crash loop of a group member without a partition. It leaves no event unfinished,
//! because another member does the work.

use std::collections::BTreeSet;

use super::liveness::{UnfinishedWork, WorkState};
use crate::checks::completion::limits::CRASH_LOOP_EXITS;
use crate::evidence::History;
use crate::evidence::event::{Event, Exit};
use crate::plan::Unit;

pub(super) fn crash_loop(unit: &Unit, history: &History) -> Option<UnfinishedWork> {
    let reason = describe_crashes(unit.worker_with_idle_member()?, history.events())?;
    let state = WorkState::CrashLoop;
    Some(UnfinishedWork { events: BTreeSet::new(), state, reason, quiet_ms: 0 })
}

/// An exit before the join can be a clash with the other instance, such as over a port or a file.
fn describe_crashes<'a>(worker: &str, events: impl Iterator<Item = &'a Event>) -> Option<String> {
    let mut members = Vec::new();
    let mut crashes = Vec::new();
    for event in events {
        match event {
            Event::Delivered { .. } => break,
            Event::Joined { process } if process.belongs_to(worker) => members.push(process),
            Event::ServiceExited { process, exit, output }
                if *exit != Exit::Code(0) && members.contains(&process) =>
            {
                crashes.push((exit, output));
            }
            _ => {}
        }
    }
    let times = crashes.len();
    let (exit, output) = crashes.last().filter(|_| times >= CRASH_LOOP_EXITS)?;
    Some(format!(
        "crash loop: `{worker}` exited {times} times after joining a group with more members than \
         partitions, last with {exit}; its output ends with: {output}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::Process;

    #[test]
    fn only_repeated_crashes_between_the_join_and_the_first_event_count() {
        let to_event = |letter: char| {
            let process = Process { worker: String::from("consumer-2"), incarnation: 1 };
            let exit = if letter == '0' { Exit::Code(0) } else { Exit::Code(1) };
            match letter {
                'j' => Event::Joined { process },
                'd' => Event::Delivered { process, event: String::from("e-0001") },
                _ => Event::ServiceExited { process, exit, output: String::new() },
            }
        };
        for (letters, expected) in
            [("j1j1j1d", true), ("j1j1jd1", false), ("j0j0j0d", false), ("111jd", false)]
        {
            let events = Vec::from_iter(letters.chars().map(to_event));
            let reason = describe_crashes("consumer", events.iter());
            assert_eq!(reason.is_some(), expected, "{letters}");
        }
    }
}
