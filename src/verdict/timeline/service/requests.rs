//! The steps for the statements, publishes and HTTP requests that a service sent for an event.

use std::collections::BTreeMap;

use super::{ServiceTimeline, Step, steps};
use crate::checks::service::failed_requests::{request_in_flight, sent_requests};
use crate::evidence::History;
use crate::evidence::event::trace::{RequestTarget, TracedAction, TracedRequest};
use crate::evidence::event::{Event, Process};
use crate::verdict::timeline::entries::TimelineBuilder;

pub(super) fn steps(timeline: &ServiceTimeline<'_>, builder: &TimelineBuilder<'_>) -> Vec<Step> {
    let (history, event) = (timeline.history, timeline.event.as_str());
    let mut errors = steps::of_event(history, event);
    errors.retain(|step| matches!(step.action, TracedAction::SqlError(_)));
    let mut work_by_process = BTreeMap::new();
    let mut steps = Vec::new();
    // A large workload has none, and nor has a history of an earlier release.
    for request in history.traced_requests() {
        let process = &request.process;
        // The count of a repeated error stands for the statements between its repetitions.
        let is_retry = |at_us: u64| {
            let mut own_errors = errors.iter().filter(|error| error.process == *process);
            matches!(request.target, RequestTarget::Statement(_))
                && own_errors.any(|error| (error.first_us..error.last_us).contains(&at_us))
        };
        let step_at = |at_us: u64| (!is_retry(at_us)).then(|| step(request, at_us, event, builder));
        let own_times = request.times_by_event.get(event).into_iter().flatten();
        steps.extend(own_times.copied().filter_map(step_at));
        let table = request.written_table.as_ref();
        let is_heartbeat = table.is_some_and(|table| timeline.check_in_tables.contains(table));
        // If other requests of this kind have ids, those without one found no work.
        if request.times_by_event.is_empty() && !is_heartbeat {
            let work =
                work_by_process.entry(process).or_insert_with(|| Work::of(history, process, event));
            let mut near_times = work.times_near_event(&request.times_without_id);
            if sent_requests(history).any(|sent| sent.process == *process) {
                let requested = |at_us: u64| request_in_flight(history, process, at_us);
                near_times.retain(|at_us| requested(*at_us).is_none());
                let times = request.times_without_id.iter().copied();
                near_times.extend(times.filter(|at_us| requested(*at_us) == Some(event)));
            }
            steps.extend(near_times.into_iter().filter_map(step_at).map(Step::without_id));
        }
    }
    steps
}

/// The requests that carried the event to an API, and their responses.
pub(super) fn api_steps(
    history: &History,
    event: &str,
    builder: &TimelineBuilder<'_>,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for record in history.global_records() {
        let Event::RequestSent(sent) = &record.event else { continue };
        if sent.event != event {
            continue;
        }
        let response = match sent.status {
            Some(status) => format!("responds with status {status}"),
            None => String::from("does not respond"),
        };
        let ends = (builder.worker_index(&sent.process), None);
        let process = Some(&sent.process);
        steps.push(Step::work(sent.sent_us, process, "receives the request", event, ends));
        steps.push(Step::work(record.at_us, process, &response, event, ends));
    }
    steps
}

fn step(request: &TracedRequest, at_us: u64, event: &str, builder: &TimelineBuilder<'_>) -> Step {
    let broker = Some(builder.broker_index());
    let mut remark = String::new();
    let (action, target, to) = match &request.target {
        RequestTarget::Statement(sql) => ("sends", sql.as_str(), Some(builder.database_index())),
        RequestTarget::Topic(topic) => ("publishes to", topic.as_str(), broker),
        RequestTarget::BrokerCommit => ("sends the commit of its Kafka transaction", "", broker),
        RequestTarget::Route { endpoint, route, has_idempotency_key } => {
            let key = if *has_idempotency_key { ", with an idempotency key" } else { "" };
            remark = format!(" to {endpoint}{key}");
            ("sends", route.as_str(), None)
        }
    };
    let ends = (builder.worker_index(&request.process), to);
    let step = Step::work(at_us, Some(&request.process), action, event, ends);
    Step { target: target.to_owned(), remark, ..step }
}

/// When one process worked on the event and on others. That places its requests without an id.
#[derive(Default)]
struct Work {
    /// By the time of each request with an id: whether it was for the event.
    is_for_event: BTreeMap<u64, bool>,
    first_delivery_us: Option<u64>,
    /// The first delivery of the event.
    received_us: Option<u64>,
}

impl Work {
    fn of(history: &History, process: &Process, event: &str) -> Self {
        let mut work = Self::default();
        for request in history.traced_requests().filter(|request| request.process == *process) {
            for (id, times) in &request.times_by_event {
                for at_us in times {
                    *work.is_for_event.entry(*at_us).or_default() |= id == event;
                }
            }
        }
        let has_ids = !work.is_for_event.is_empty();
        for record in history.records() {
            match &record.event {
                Event::Delivered { process: receiver, event: id } if receiver == process => {
                    work.first_delivery_us.get_or_insert(record.at_us);
                    work.received_us = work.received_us.or((id == event).then_some(record.at_us));
                }
                // Only its ACKs then tell the events apart.
                Event::Traced(step) if !has_ids && step.process == *process => {
                    *work.is_for_event.entry(step.first_us).or_default() |= step.event == event;
                }
                _ => {}
            }
        }
        work
    }

    /// The times of one kind of request that are next to the work on the event. The first event
    /// shows whether a handler sends that kind before or after the requests with an id.
    fn times_near_event(&self, times: &[u64]) -> Vec<u64> {
        let first_id_us = self.is_for_event.keys().next().copied().unwrap_or(u64::MAX);
        let before_first_id = self.first_delivery_us.unwrap_or(0)..first_id_us;
        let comes_first = times.iter().any(|at_us| before_first_id.contains(at_us));
        let mut by_neighbour = BTreeMap::new();
        for &at_us in times.iter().filter(|at_us| Some(**at_us) >= self.received_us) {
            if comes_first {
                if let Some((next_us, true)) = self.is_for_event.range(at_us..).next() {
                    by_neighbour.insert(next_us, at_us);
                }
            } else if let Some((last_us, true)) = self.is_for_event.range(..at_us).next_back() {
                by_neighbour.entry(last_us).or_insert(at_us);
            }
        }
        by_neighbour.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_without_an_id_stays_on_its_side_of_the_event() {
        let work = Work {
            is_for_event: [(20, false), (40, true), (60, false)].into(),
            first_delivery_us: Some(10),
            received_us: Some(10),
        };
        assert_eq!(work.times_near_event(&[15, 35, 55]), [35]);
        assert_eq!(work.times_near_event(&[25, 45, 65]), [45]);
        assert!(work.times_near_event(&[25, 65]).is_empty(), "the event skipped it");
        assert!(work.times_near_event(&[5]).is_empty(), "it belongs to the start-up");
    }
}
