//! Decides what a backlog in a topic between two services means. Its messages need not have event
//! ids, so the evidence is about their consumer as a whole.

use std::cmp::Reverse;
use std::time::Duration;

use super::{Activity, Backlog, BacklogEntry, WorkState};
use crate::checks::completion::rules::stall::proof_time;
use crate::evidence::History;

pub(super) fn backlog(history: &History, activity: &Activity<'_>, deadline_s: u32) -> Backlog {
    let mut backlog = Backlog { quiet_ms: activity.quiet_ms, ..Backlog::default() };
    for consumed in history.consumed_inputs() {
        let Some(head) = consumed.backlog.first() else { continue };
        let (state, reason) = classify(
            activity,
            &consumed.worker,
            &format!("{head} in {}", consumed.topic),
            deadline_s,
        );
        let position = Reverse((u64::MAX, (head.clone(), consumed.worker.clone())));
        backlog.events.extend(consumed.backlog.iter().cloned());
        backlog.worst = backlog.worst.max(Some(BacklogEntry { state, position, reason }));
    }
    backlog
}

fn classify(
    activity: &Activity<'_>,
    worker: &str,
    message: &str,
    deadline_s: u32,
) -> (WorkState, String) {
    if let Some(reason) = activity.crash_loop(worker, message, |_| true) {
        return (WorkState::CrashLoop, reason);
    }
    let quiet_s = activity.quiet_ms / 1000;
    let slowest_step = Duration::from_millis(activity.slowest_step_ms.unwrap_or(0));
    let proof = proof_time(slowest_step, Duration::from_secs(deadline_s.into()));
    if activity.stall.is_none() && Duration::from_millis(activity.quiet_ms) <= proof {
        let reason = format!("`{worker}` had left {message} for only {quiet_s} s");
        return (WorkState::Advancing, reason);
    }
    match activity.ready.iter().find(|process| process.belongs_to(worker)) {
        Some(process) => (WorkState::Stalled, activity.describe_stall(process, message)),
        None => (WorkState::NotDue, format!("`{worker}` was not running")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::{Exit, Process};

    #[test]
    fn only_a_long_pause_or_the_crashes_of_the_consumer_itself_count_against_it() {
        let shipping = Process { worker: String::from("shipping"), incarnation: 1 };
        let paused =
            |quiet_ms| Activity { quiet_ms, ready: [&shipping].into(), ..Activity::default() };
        let crashing = || Activity { exits: vec![(&shipping, Exit::Code(1), ""); 3], ..paused(0) };
        let slow = Activity { slowest_step_ms: Some(30_000), ..paused(72_000) };
        for (activity, worker, state) in [
            (paused(72_000), "shipping", WorkState::Stalled),
            (paused(72_000), "archive", WorkState::NotDue),
            (paused(65_000), "shipping", WorkState::Advancing),
            (slow, "shipping", WorkState::Advancing),
            (crashing(), "shipping", WorkState::CrashLoop),
            (crashing(), "archive", WorkState::Advancing),
        ] {
            let (found, reason) = classify(&activity, worker, "e-0007 in invoices", 180);
            assert_eq!(found, state, "{reason}");
            assert!(reason.contains(worker), "{reason}");
        }
    }
}
