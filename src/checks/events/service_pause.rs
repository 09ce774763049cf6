//! Measures how long a service made no progress in one step of an upgrade.

use std::ops::Range;

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::trace::TracedAction;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ServicePause {
    pub(crate) wait: LongestWait,
    /// How often it exited by itself, and was started again.
    pub(crate) restarts: u64,
}

/// From the moment that an event could be published, to the service's first work on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LongestWait {
    NoEvent,
    Ms(u64),
    Endless,
}

impl ServicePause {
    /// `records` are the sequence numbers of the step. `None` if the workload was not paced.
    pub(crate) fn measure(history: &History, records: Range<u64>) -> Option<Self> {
        history.events().find(|event| matches!(event, Event::Released { .. }))?;
        let mut pause = Self { wait: LongestWait::NoEvent, restarts: 0 };
        for record in history.records().iter().filter(|record| records.contains(&record.seq)) {
            match &record.event {
                Event::ServiceExited { .. } => pause.restarts += 1,
                Event::Released { event } => {
                    let wait = first_work_us(history, event)
                        .map_or(LongestWait::Endless, |at_us| {
                            LongestWait::Ms(at_us.saturating_sub(record.at_us) / 1000)
                        });
                    pause.wait = pause.wait.max(wait);
                }
                _ => {}
            }
        }
        Some(pause)
    }
}

/// Its first commit or publish. An event that the service skips counts when it is delivered, if the
/// service does anything after that: a client library can go on fetching for a dead consumer.
fn first_work_us(history: &History, id: &str) -> Option<u64> {
    let deliveries = history.records().iter().filter_map(|record| match &record.event {
        Event::Delivered { process, event } if event == id => Some((record.at_us, process)),
        _ => None,
    });
    let (delivered_us, _) = deliveries.clone().next()?;
    let work = history.traced_steps().filter(|step| {
        step.event == id
            && matches!(step.action, TracedAction::Commit | TracedAction::Publish)
            && deliveries.clone().any(|(_, receiver)| *receiver == step.process)
    });
    let goes_on = history.traced_steps().any(|step| step.first_us >= delivered_us);
    work.map(|step| step.first_us).min().or(goes_on.then_some(delivered_us))
}
