//! Records when a fault-free run waited for a server, the runner or a service's start. A busy
//! machine prolongs those delays, and the service then seems to rest as if it had a timer.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use parking_lot::Mutex;

use super::is_fetch;
use crate::checks::completion::clock::Span;
use crate::evidence::event::Process;
use crate::run::faults::target::Progress;
use crate::run::unit::context::UnitContext;
use crate::run::unit::supervisor_state::elapsed;
use crate::wire::Frame;
use crate::wire::operation::{Meaning, Side};

/// Stands for the method of every SQL request.
const STATEMENT: &str = "statement";

#[derive(Debug, Default)]
pub(crate) struct Delays(Mutex<State>);

/// Its times are on the supervisor's clock.
#[derive(Debug, Default)]
struct State {
    /// In order, and without overlaps.
    periods: Vec<Range<Duration>>,
    /// By process and method, when the latest request without a response was sent.
    requests: BTreeMap<(Process, &'static str), Duration>,
    /// How long the runner's last two reads of the tables took.
    latest_reads: [Duration; 2],
}

impl State {
    /// No earlier period ends after this one.
    fn add(&mut self, mut period: Range<Duration>) {
        while let Some(earlier) = self.periods.pop_if(|earlier| earlier.end >= period.start) {
            period.start = period.start.min(earlier.start);
        }
        self.periods.push(period);
    }

    /// A wait counts only when it ends, because some requests get no response.
    fn note_frame(&mut self, now: Duration, process: &Process, kind: &str, meaning: &Meaning) {
        // An idle consumer always has a fetch waiting.
        let with_broker = meaning.exchange.filter(|_| !is_fetch(kind));
        let with_broker = with_broker.map(|exchange| (exchange.method, exchange.side));
        // A statement without an event may be a poll that never pauses.
        let statement = meaning.operations.iter().find(|operation| !operation.events.is_empty());
        let statement = statement.filter(|_| meaning.exchange.is_none());
        let with_database = statement.map(|operation| (STATEMENT, operation.side));
        let Some((method, side)) = with_broker.or(with_database) else { return };
        let key = (process.clone(), method);
        if side == Side::Request {
            self.requests.insert(key, now);
        } else if side == Side::Response
            && let Some(sent) = self.requests.remove(&key)
        {
            self.add(sent..now);
        }
    }

    /// The write can have come at any time in the read that found it, or in the one before.
    fn own_pause(&self, now: Duration, pause: Span) -> Span {
        let reading: Duration = self.latest_reads.iter().sum();
        let start = now.saturating_sub(pause.elapsed);
        let end = now.saturating_sub(reading);
        let overlap =
            |period: &Range<Duration>| period.end.min(end).saturating_sub(period.start.max(start));
        let recent = self.periods.iter().rev().take_while(|period| period.end > start);
        let delay = reading + recent.map(overlap).sum::<Duration>();
        Span {
            elapsed: pause.elapsed,
            unstarved: pause.unstarved.saturating_sub(delay),
            rested: pause.rested.saturating_sub(delay),
        }
    }
}

impl Delays {
    pub(super) fn note_read(&self, length: Duration) {
        let reads = &mut self.0.lock().latest_reads;
        *reads = [reads[1], length];
    }

    /// Removes the delays from a pause that a write has just ended. Its elapsed time stays, because
    /// a timer also runs during them.
    pub(super) fn own_pause(&self, pause: Span) -> Span {
        self.0.lock().own_pause(elapsed(), pause)
    }
}

/// Only these runs learn a service's timers.
pub(crate) fn is_measured(context: &UnitContext) -> bool {
    context.unit.is_serial() || context.unit.is_burst()
}

pub(crate) fn note_frame(
    context: &UnitContext,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) {
    if is_measured(context) && !context.reports_progress(process) {
        let mut state = context.supervisor().delays.0.lock();
        state.note_frame(elapsed(), process, &frame.kind, meaning);
    }
}

/// Takes the `length` of a CPU sample that ends now, and the `lateness` with which the runner took
/// it. The proxy was as late.
pub(crate) fn note_sample(context: &UnitContext, length: Duration, lateness: Duration) {
    if !is_measured(context) {
        return;
    }
    let delay = if context.services().is_recovering() { length } else { lateness };
    let mut state = context.supervisor().delays.0.lock();
    let now = elapsed();
    state.add(now.saturating_sub(delay)..now);
}

#[cfg(test)]
mod tests {
    use super::Side::{Request, Response};
    use super::*;
    use crate::names::interaction::Operation;
    use crate::wire::operation::{Exchange, FrameOperation, Status};

    const PAUSE: Duration = Duration::from_secs(12);

    /// `INSERT` names an event and `SELECT` does not. Any other method is Kafka's.
    fn meaning_of(method: &'static str, side: Side) -> Meaning {
        let events = match method {
            "INSERT" => vec![String::from("e-0001")],
            "SELECT" => Vec::new(),
            _ => {
                let exchange = Some(Exchange { method, side, status: Status::Unknown });
                return Meaning { exchange, ..Meaning::default() };
            }
        };
        let (object, method) = (String::from("jobs"), method.to_owned());
        let write = FrameOperation::new(Operation::Write, side, &events);
        let operation = FrameOperation { object, method, ..write };
        Meaning { operations: vec![operation], ..Meaning::default() }
    }

    /// Each frame has its second first.
    fn after_frames(frames: &[(u64, &'static str, Side)]) -> State {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let mut state = State::default();
        for &(at_s, method, side) in frames {
            let kind = format!("{method}{side:?}");
            state.note_frame(Duration::from_secs(at_s), &process, &kind, &meaning_of(method, side));
        }
        state
    }

    /// Of a pause from second 10 to second 22.
    fn own_rest_s(state: &State) -> u64 {
        let pause = Span { elapsed: PAUSE, unstarved: PAUSE, rested: PAUSE };
        state.own_pause(Duration::from_secs(22), pause).rested.as_secs()
    }

    #[test]
    fn the_wait_for_a_response_is_no_timer() {
        for method in ["JoinGroup", "Produce", "INSERT"] {
            let state = after_frames(&[(5, method, Request), (21, method, Response)]);
            assert_eq!(own_rest_s(&state), 1, "{method}");
        }
    }

    #[test]
    fn polls_and_requests_without_a_response_leave_a_timer_whole() {
        for (sent, answered) in [("Fetch", "Fetch"), ("SELECT", "SELECT"), ("Produce", "Heartbeat")]
        {
            let state = after_frames(&[(10, sent, Request), (22, answered, Response)]);
            assert_eq!(own_rest_s(&state), 12, "{sent}");
        }
    }

    #[test]
    fn delays_that_overlap_count_once() {
        let state = after_frames(&[
            (11, "Metadata", Request),
            (12, "Heartbeat", Request),
            (14, "Heartbeat", Response),
            (16, "Metadata", Response),
        ]);
        assert_eq!(own_rest_s(&state), 7);
    }

    #[test]
    fn a_slow_read_of_the_tables_is_no_timer() {
        let latest_reads = [5, 6].map(Duration::from_secs);
        assert_eq!(own_rest_s(&State { latest_reads, ..State::default() }), 1);
    }
}
