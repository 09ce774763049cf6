//! Ends the wait for a service's backlog once more time would add no evidence.

use std::time::Duration;

use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::limits::{
    BACKGROUND_WORK, CRASH_LOOP_EXITS, DEADLINE_SHARE, NACK_DELAY, POISON_LOOP, REACTION,
    RETRY_ATTEMPTS, RETRY_LOOP, SLOWNESS_FACTOR, UNKNOWN_TIMER,
};
use crate::checks::completion::tracker::{Retries, Status};
use crate::evidence::event::decision::Stall;

/// A service may count its attempts, and set an event aside after the last.
const PROVING_EXITS: usize = RETRY_ATTEMPTS + 1;

/// A unit with a backlog, which no later phase and no end of a fault can help.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Situation {
    pub(crate) deadline: Duration,
    /// A stop shows a risk, as at a bad message.
    pub(crate) may_stop: bool,
    /// That risk fails the scenario, so the stop needs as much proof as any other stall.
    pub(crate) stop_fails: bool,
    pub(crate) is_first_reference: bool,
    pub(crate) is_self_managed: bool,
    pub(crate) is_starting: bool,
    /// A fault without a known end may explain exits.
    pub(crate) has_unfinished_fault: bool,
    /// The client may be delaying a nack, which the proxy cannot see.
    pub(crate) may_hold_nack: bool,
    /// Set if the workload has a poison message.
    pub(crate) poison: Option<Retries>,
}

impl Situation {
    /// Whether the deadline must wait to see if the retries of the poison message end.
    pub(crate) fn awaits_last_retry(&self) -> bool {
        let is_retried = |poison: Retries| poison.redeliveries + poison.requests > RETRY_ATTEMPTS;
        self.is_first_reference && self.poison.is_some_and(is_retried)
    }

    /// A service is expected to retry a poison message for a while, so that needs more proof.
    fn is_looping(&self, status: &Status) -> bool {
        match self.poison {
            Some(poison) => poison.redeliveries >= POISON_LOOP || poison.requests >= RETRY_LOOP,
            None => status.looping_redeliveries.is_some(),
        }
    }
}

/// The pause that neither an unknown timer nor a slow handler explains.
pub(crate) fn proof_time(slowest_step: Duration, deadline: Duration) -> Duration {
    UNKNOWN_TIMER.max(slowest_step * SLOWNESS_FACTOR).max(deadline / DEADLINE_SHARE)
}

/// How long the deadline must leave a service with a backlog, so that a stall can be proven.
pub(crate) fn longest_wait(status: &Status, deadline: Duration) -> Duration {
    proof_time(status.slowest_step, deadline) + REACTION
}

pub(crate) fn decide(status: &Status, situation: &Situation) -> Decision {
    if let Some(stall) = crash_loop(status, situation) {
        return Decision::Stalled(stall);
    }
    // Other rules decide what the pauses of these mean.
    let may_never_acknowledge =
        situation.is_self_managed || situation.is_first_reference && !situation.is_looping(status);
    if situation.is_starting || may_never_acknowledge && !situation.may_stop {
        return Decision::Wait(Wait::Backlog);
    }
    let pause = pause_of(status);
    let quiet_ms = pause.as_millis() as u64;
    let slow_step = status.slowest_step * SLOWNESS_FACTOR;
    let may_be_redelivered =
        situation.may_hold_nack && status.looping_redeliveries.is_none() && pause <= NACK_DELAY;
    let is_proven =
        pause > proof_time(status.slowest_step, situation.deadline) && !may_be_redelivered;
    let has_stopped =
        if situation.stop_fails { is_proven } else { pause > BACKGROUND_WORK.max(slow_step) };
    // Redeliveries of a bad message alone harm no event, so they are not reported as a loop.
    if situation.may_stop && has_stopped {
        Decision::Stalled(Stall::AtBadMessage { quiet_ms })
    } else if is_proven {
        Decision::Stalled(redelivery_loop(status).unwrap_or(Stall::Pause { quiet_ms }))
    } else if pause > REACTION {
        Decision::Wait(Wait::ProofOfStall)
    } else {
        Decision::Wait(Wait::Backlog)
    }
}

/// The loop that a service is in. It is a stall once it has lasted, or reached the delivery cap.
pub(crate) fn redelivery_loop(status: &Status) -> Option<Stall> {
    let redeliveries = status.looping_redeliveries?;
    Some(Stall::RedeliveryLoop { quiet_ms: pause_of(status).as_millis() as u64, redeliveries })
}

fn pause_of(status: &Status) -> Duration {
    status.standstill.min(status.unchanged)
}

fn crash_loop(status: &Status, situation: &Situation) -> Option<Stall> {
    let is_lasting = status.exits >= PROVING_EXITS && status.unchanged >= BACKGROUND_WORK;
    let needs_no_proof = situation.may_stop && !situation.stop_fails;
    if is_lasting || needs_no_proof && status.exits >= CRASH_LOOP_EXITS {
        return Some(Stall::CrashLoop { exits: status.exits });
    }
    // Without ACKs, the position is unknown.
    let are_exits_unexplained = !situation.is_self_managed && !situation.has_unfinished_fault;
    // A write before each exit may be the count of attempts, or the same work once more.
    let is_repeating = are_exits_unexplained && status.exits_in_place >= 2 * PROVING_EXITS;
    is_repeating.then_some(Stall::RepeatingCrashLoop { exits: status.exits_in_place })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::observation::Observation;
    use crate::checks::completion::simulation::{Simulation, seconds};

    fn scenario() -> Situation {
        Situation { deadline: seconds(180), ..Situation::default() }
    }

    /// Repeats a step until the service has stalled.
    fn stall_of(
        mut service: Simulation,
        situation: Situation,
        step: fn(&mut Simulation),
    ) -> Option<Stall> {
        (0..300).find_map(|_| {
            step(&mut service);
            match decide(&service.status(), &situation) {
                Decision::Stalled(stall) => Some(stall),
                _ => None,
            }
        })
    }

    fn stall(situation: Situation, step: fn(&mut Simulation)) -> Option<Stall> {
        stall_of(Simulation::with_delivery(), situation, step)
    }

    fn rest(service: &mut Simulation) {
        service.rest(1);
    }

    #[test]
    fn a_possible_nack_lengthens_a_pause_but_no_loop_and_no_stop_at_a_bad_message() {
        let nacked = Situation { may_hold_nack: true, ..scenario() };
        assert_eq!(stall(nacked, rest), Some(Stall::Pause { quiet_ms: 86_000 }));
        let looping = Stall::RedeliveryLoop { quiet_ms: 71_000, redeliveries: 71 };
        assert_eq!(stall(nacked, |service| service.spin_on_redeliveries(1)), Some(looping));
        let bad = Situation { may_stop: true, ..nacked };
        assert_eq!(stall(bad, rest), Some(Stall::AtBadMessage { quiet_ms: 21_000 }));
    }

    #[test]
    fn a_stall_outlasts_a_backoff_a_slow_step_and_a_third_of_the_deadline() {
        assert_eq!(stall(scenario(), rest), Some(Stall::Pause { quiet_ms: 71_000 }));
        let patient = Situation { deadline: seconds(600), ..scenario() };
        assert_eq!(stall(patient, rest), Some(Stall::Pause { quiet_ms: 201_000 }));
        let mut slow = Simulation::with_delivery();
        slow.rest(30);
        slow.write();
        let mut flushing = Simulation::with_delivery();
        flushing.observe(Observation::FootprintPause(seconds(30)));
        for service in [slow, flushing] {
            assert_eq!(
                stall_of(service, scenario(), rest),
                Some(Stall::Pause { quiet_ms: 91_000 })
            );
        }
    }

    #[test]
    fn a_service_that_computes_starves_or_starts_has_not_stalled() {
        assert_eq!(stall(scenario(), |service| service.run(1, 100, 0)), None);
        assert_eq!(stall(scenario(), |service| service.run(1, 0, 1)), None);
        assert_eq!(stall(Situation { is_starting: true, ..scenario() }, rest), None);
    }

    #[test]
    fn the_first_fault_free_run_may_pause_but_not_loop() {
        let first = Situation { is_first_reference: true, ..scenario() };
        assert_eq!(stall(first, rest), None);
        let looping = Stall::RedeliveryLoop { quiet_ms: 71_000, redeliveries: 71 };
        assert_eq!(stall(first, |service| service.spin_on_redeliveries(1)), Some(looping));
        assert!(looping.to_string().contains("the same events again and again"));
    }

    #[test]
    fn the_first_fault_free_run_may_retry_a_poison_message_only_so_often() {
        let retried = |redeliveries, requests| Situation {
            is_first_reference: true,
            poison: Some(Retries { redeliveries, requests }),
            ..scenario()
        };
        assert_eq!(stall(retried(16, 3), |service| service.spin_on_redeliveries(1)), None);
        assert!(retried(16, 3).awaits_last_retry() && !retried(0, 2).awaits_last_retry());
        assert!(stall(retried(20, 0), rest).is_some());
        assert!(stall(retried(0, 50), rest).is_some());
    }

    #[test]
    fn a_stop_at_a_bad_message_needs_proof_only_if_it_fails() {
        let crash = |service: &mut Simulation| {
            service.rest(5);
            service.crash();
        };
        let bad = Situation { may_stop: true, ..scenario() };
        assert_eq!(stall(bad, rest), Some(Stall::AtBadMessage { quiet_ms: 21_000 }));
        assert_eq!(stall(bad, crash), Some(Stall::CrashLoop { exits: 3 }));
        assert_eq!(stall(scenario(), crash), Some(Stall::CrashLoop { exits: 6 }));
        let failing = Situation { stop_fails: true, ..bad };
        assert_eq!(stall(failing, rest), Some(Stall::AtBadMessage { quiet_ms: 71_000 }));
        assert_eq!(stall(failing, crash), Some(Stall::CrashLoop { exits: 6 }));
    }

    #[test]
    fn writes_excuse_only_so_many_crashes_at_one_position() {
        let write_and_crash = |service: &mut Simulation| {
            service.write();
            service.crash();
        };
        let repeating = Stall::RepeatingCrashLoop { exits: 12 };
        assert_eq!(stall(scenario(), write_and_crash), Some(repeating));
        assert_eq!(stall(Situation { is_self_managed: true, ..scenario() }, write_and_crash), None);
    }
}
