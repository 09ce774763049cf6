//! Decides when a serial run may publish its next event.
//!
//! The first event with a write is watched for the whole settle time. A later one is finished soon
//! after it has had the writes that all earlier ones had.
//!
//! Only the service's own timers use up the budget. A busy machine slows the servers and the runner
//! too, and must not change how many events run alone.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::checks::completion::limits::{
    BACKGROUND_WORK, BRIEF_REST, DEFAULT_SETTLE, PAUSE_PERCENT, SERIAL_BUDGET, SERIAL_EVENTS,
    SERIAL_SILENCE, SHORT_REACTION,
};
use crate::checks::completion::tracker::Status;

/// By table, the number of writes since an event was published. No entry is zero.
pub(crate) type Writes = BTreeMap<String, u64>;

/// What the service has done since the latest publish.
#[derive(Debug, Clone, Default)]
pub(crate) struct Step {
    pub(crate) is_delivered: bool,
    pub(crate) is_acknowledged: bool,
    pub(crate) writes: Writes,
    /// Since the delivery or the latest write, without the waits for a CPU.
    pub(crate) quiet: Duration,
    /// The part of `quiet` in which the service did not compute.
    pub(crate) rested: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    Wait,
    PublishOne,
    /// The event may be unfinished, but the time for single events is over.
    PublishAll,
}

/// Whether a run that gets its events in groups may get the next group. Requests without an event
/// id do not show that the service has reached the end of the previous one.
pub(crate) fn is_group_done(status: &Status, has_reached_last: bool) -> bool {
    let rest = if status.work.is_some() { SHORT_REACTION } else { BRIEF_REST };
    has_reached_last || status.standstill > rest.max(status.footprint_pause)
}

/// What the earlier events of a serial run have shown.
#[derive(Debug, Clone)]
pub(crate) struct Pacer {
    settle_time: Duration,
    /// The writes that every event with a write had.
    usual: Option<Writes>,
    are_alike: bool,
    longest_pause: Duration,
    steps: usize,
    /// The current event, at the previous decision.
    previous: Step,
    /// How long the current event has waited for the service's timers.
    timer_waits: Duration,
    /// The part of the budget that the finished events have used.
    spent: Duration,
}

impl Pacer {
    pub(crate) fn new(settle_time: Duration) -> Self {
        Self {
            settle_time,
            usual: None,
            are_alike: true,
            longest_pause: Duration::ZERO,
            steps: 0,
            previous: Step::default(),
            timer_waits: Duration::ZERO,
            spent: Duration::ZERO,
        }
    }

    /// Allows for this pause within an event from now on.
    pub(crate) fn allow_pause(&mut self, pause: Duration) {
        self.longest_pause = self.longest_pause.max(pause);
    }

    /// Learns from a finished event of this run or of an earlier one.
    pub(crate) fn learn(&mut self, writes: &Writes, longest_pause: Duration) {
        self.allow_pause(longest_pause);
        if writes.is_empty() {
            self.are_alike = false;
            return;
        }
        let usual = self.usual.get_or_insert_with(|| writes.clone());
        self.are_alike &= usual == writes;
        usual.retain(|table, count| {
            *count = writes.get(table).copied().unwrap_or(0).min(*count);
            *count > 0
        });
    }

    /// Whether a write after this pause would lengthen the rest, and is late enough to be a
    /// timer's. The pauses of one timer differ a little.
    pub(crate) fn is_late(&self, pause: Duration) -> bool {
        let is_prompt = pause <= self.settle_time.min(DEFAULT_SETTLE);
        let is_known = pause <= self.longest_pause + BRIEF_REST;
        !is_prompt && !is_known && pause * PAUSE_PERCENT / 100 > self.settle_time
    }

    /// Whether every event has had the same writes.
    pub(crate) fn are_alike(&self) -> bool {
        self.are_alike && self.usual.is_some()
    }

    /// Call it after each look at the service. `step_time` is the time since the latest publish.
    pub(crate) fn decide(&mut self, step: &Step, step_time: Duration) -> Next {
        self.note_timer_wait(step);
        if !self.is_finished(step) {
            // An event that has begun to write gets as long again, so that its footprint is whole.
            let limit = if step.writes.is_empty() { SERIAL_BUDGET } else { SERIAL_BUDGET * 2 };
            return if step_time > limit { Next::PublishAll } else { Next::Wait };
        }
        self.steps += 1;
        self.previous = Step::default();
        let timer_waits = std::mem::take(&mut self.timer_waits);
        // Only a timer of an earlier event makes the last rest longer than the settle time.
        let longer_rest = step.rested.min(self.allowed_pause()).saturating_sub(self.settle_time);
        self.spent += timer_waits + longer_rest;
        let has_room = self.steps < SERIAL_EVENTS && self.spent + timer_waits <= SERIAL_BUDGET;
        if has_room { Next::PublishOne } else { Next::PublishAll }
    }

    /// A pause counts up to the last look that saw no change, because a look can itself be slow.
    fn note_timer_wait(&mut self, step: &Step) {
        let previous = std::mem::replace(&mut self.previous, step.clone());
        let has_changed =
            step.writes != previous.writes || step.is_delivered != previous.is_delivered;
        // The first delivery waits for the producer to start and for the group to form.
        let is_starting = self.steps == 0 && !previous.is_delivered;
        // A service that spins never rests.
        let pause = previous.rested.max(previous.quiet / 2);
        if has_changed && !is_starting && pause > SHORT_REACTION {
            self.timer_waits += pause;
        }
    }

    fn allowed_pause(&self) -> Duration {
        self.longest_pause * PAUSE_PERCENT / 100
    }

    fn rest_without_usual_writes(&self, step: &Step) -> Duration {
        let is_skipped = step.writes.is_empty() && step.is_acknowledged && !self.are_alike;
        // An event may have come just before its timer fired, so the period can be much longer.
        let may_have_timer = self.longest_pause > BRIEF_REST;
        if is_skipped {
            BRIEF_REST
        } else if self.are_alike && may_have_timer {
            self.settle_time.max(BACKGROUND_WORK)
        } else {
            self.settle_time
        }
    }

    fn is_finished(&self, step: &Step) -> bool {
        if !step.is_delivered {
            return false;
        }
        // A service that spins never rests.
        let has_rested = |time: Duration| step.rested >= time || step.quiet >= time * 2;
        let pause = self.allowed_pause();
        let Some(usual) = &self.usual else {
            if !step.writes.is_empty() {
                return has_rested(self.settle_time);
            }
            // Without an ACK, the service may be waiting for a timer or a full batch.
            let time = if self.steps == 0 { self.settle_time } else { BRIEF_REST };
            return step.is_acknowledged && has_rested(time);
        };
        let has_usual = |(table, count): (&String, &u64)| step.writes.get(table) >= Some(count);
        if step.writes.is_empty() || !usual.iter().all(has_usual) {
            return has_rested(pause.max(self.rest_without_usual_writes(step)));
        }
        // More writes may follow the usual ones, unless there have never been any others.
        let may_write_more = !self.are_alike || step.writes != *usual;
        step.quiet >= if may_write_more { pause.max(SERIAL_SILENCE) } else { SERIAL_SILENCE }
    }
}

#[cfg(test)]
mod tests {
    use super::Next::{PublishAll, PublishOne, Wait};
    use super::*;
    use crate::checks::completion::observation::Observation;
    use crate::checks::completion::simulation::{Simulation, seconds};
    use crate::evidence::event::Process;

    const SETTLE: Duration = Duration::from_secs(6);

    fn writes(counts: &[(&str, u64)]) -> Writes {
        counts.iter().map(|(table, count)| ((*table).to_owned(), *count)).collect()
    }

    fn step(counts: &[(&str, u64)], quiet_ms: u64) -> Step {
        let quiet = Duration::from_millis(quiet_ms);
        let writes = writes(counts);
        Step { is_delivered: true, is_acknowledged: false, writes, quiet, rested: quiet }
    }

    /// For an event that took `work_s` until its last write, at the start of the run.
    fn decide(pacer: &Pacer, step: &Step, work_s: u64) -> Next {
        let mut pacer = pacer.clone();
        let work = Duration::from_secs(work_s);
        let waiting = Step { is_delivered: true, quiet: work, rested: work, ..Step::default() };
        assert_eq!(pacer.decide(&waiting, work), Wait);
        pacer.decide(step, work + step.quiet)
    }

    /// The first delivery takes 20 s, and the runner needs 4 s to read each write.
    fn events_alone_under_load(pause_ms: u64) -> usize {
        let mut pacer = Pacer::new(SETTLE);
        let undelivered = Step { is_delivered: false, ..step(&[], 20_000) };
        assert_eq!(pacer.decide(&undelivered, undelivered.quiet), Wait);
        let paused = step(&[], pause_ms);
        let written = step(&[("orders", 1)], 6000);
        let step_time = paused.quiet + Duration::from_secs(4) + written.quiet;
        loop {
            assert_eq!(pacer.decide(&paused, paused.quiet), Wait);
            if pacer.decide(&written, step_time) != PublishOne {
                return pacer.steps;
            }
            pacer.learn(&written.writes, paused.quiet);
        }
    }

    #[test]
    fn only_the_timers_of_the_service_use_up_the_budget() {
        assert_eq!(events_alone_under_load(2000), SERIAL_EVENTS);
        assert_eq!(events_alone_under_load(5000), 6);
    }

    #[test]
    fn only_the_first_event_waits_for_the_settle_time() {
        let mut pacer = Pacer::new(SETTLE);
        assert_eq!(decide(&pacer, &step(&[("jobs", 1)], 5000), 0), Wait);
        assert_eq!(decide(&pacer, &step(&[("jobs", 2)], 6000), 0), PublishOne);
        pacer.learn(&writes(&[("jobs", 2)]), Duration::from_secs(1));
        assert_eq!(decide(&pacer, &step(&[("jobs", 2)], 100), 0), PublishOne);
        assert_eq!(decide(&pacer, &step(&[("jobs", 1)], 5000), 0), Wait);
        assert!(pacer.are_alike());
    }

    #[test]
    fn a_timer_is_awaited_once_for_longer_than_it_has_taken() {
        let mut pacer = Pacer::new(SETTLE);
        pacer.learn(&writes(&[("outbox", 2), ("out", 1)]), Duration::from_secs(2));
        assert_eq!(decide(&pacer, &step(&[("outbox", 1)], 19_000), 0), Wait);
        assert_eq!(decide(&pacer, &step(&[("outbox", 1)], 20_000), 0), PublishOne);
        pacer.learn(&writes(&[("outbox", 1)]), Duration::ZERO);
        assert_eq!(decide(&pacer, &step(&[("refusals", 1)], 6000), 0), PublishOne);
    }

    #[test]
    fn each_write_that_would_lengthen_the_rest_of_a_slow_service_is_late() {
        for (settle_s, longest_pause_s, pause_s, is_late) in [
            (6, 2, 5, false),
            (6, 2, 7, true),
            (2, 2, 5, true),
            (6, 14, 15, false),
            (6, 14, 20, true),
            (24, 0, 16, false),
            (24, 0, 22, true),
        ] {
            let mut pacer = Pacer::new(seconds(settle_s));
            pacer.learn(&writes(&[("orders", 1)]), seconds(longest_pause_s));
            assert_eq!(pacer.is_late(seconds(pause_s)), is_late, "{pause_s} s in {pacer:?}");
        }
    }

    #[test]
    fn a_prompt_service_is_not_awaited() {
        let usual = writes(&[("orders", 1), ("mails", 1)]);
        let lacking = step(&[("orders", 1)], 6000);
        let mut pacer = Pacer::new(SETTLE);
        pacer.learn(&usual, BRIEF_REST);
        assert_eq!(decide(&pacer, &lacking, 0), PublishOne);
        pacer.learn(&usual, Duration::from_secs(2));
        assert_eq!(decide(&pacer, &lacking, 0), Wait);
    }

    #[test]
    fn unlike_events_get_their_longest_pause() {
        let mut pacer = Pacer::new(SETTLE);
        pacer.learn(&writes(&[("orders", 1), ("mails", 1)]), Duration::from_secs(2));
        pacer.learn(&writes(&[("orders", 1)]), Duration::ZERO);
        assert!(!pacer.are_alike());
        assert_eq!(decide(&pacer, &step(&[("orders", 1)], 2900), 0), Wait);
        assert_eq!(decide(&pacer, &step(&[("orders", 1)], 3000), 0), PublishOne);
    }

    #[test]
    fn a_slow_flush_gets_one_event_alone_and_a_full_batch_none() {
        let pacer = Pacer::new(SETTLE);
        assert_eq!(decide(&pacer, &step(&[], 19_000), 0), Wait);
        assert_eq!(decide(&pacer, &step(&[("totals", 1)], 6000), 20), PublishAll);
        assert_eq!(decide(&pacer, &step(&[], 31_000), 0), PublishAll);
    }

    #[test]
    fn a_group_lasts_while_the_service_reaches_new_events() {
        let mut service = Simulation::with_delivery();
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        for event in ["e-0001", "e-0002", "e-0003"] {
            service.rest(1);
            assert!(!is_group_done(&service.status(), false));
            let events = [String::from(event)];
            service.observe(Observation::Request { process: &process, events: &events });
        }
        assert!(is_group_done(&service.status(), true));
        service.rest(2);
        assert!(is_group_done(&service.status(), false));
    }

    #[test]
    fn an_event_without_a_write_ends_with_its_ack() {
        let acknowledged = Step { is_acknowledged: true, ..step(&[], 6000) };
        assert_eq!(decide(&Pacer::new(SETTLE), &acknowledged, 0), PublishOne);
    }
}
