//! The steps that all injectors share: waiting for a trigger, and recording evidence.

use std::time::{Duration, Instant};

use super::target::{Outcome, Target};
use crate::checks::spec::FailpointTrigger;
use crate::checks::spec::duration::DurationSpec;
use crate::evidence::event::{
    Event, FailpointHit, FaultProbe, FaultStage, FaultStep, ProbeTiming, Process,
};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome, WaitError};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);
const RUN_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How much longer than planned a hold lasts for a service that is busy or starved.
const MAX_OVERRUN: Duration = Duration::from_secs(60);

/// One injection of a fault into a unit. Its evidence is recorded under the fault's id.
#[derive(Clone, Copy)]
pub(crate) struct Injection<'a> {
    pub id: &'a str,
    pub unit: &'a dyn Target,
}

impl<'a> Injection<'a> {
    pub(crate) fn new(id: &'a str, unit: &'a dyn Target) -> Self {
        Self { id, unit }
    }

    pub(crate) fn record(self, stage: FaultStage) {
        self.unit.recorder().record(Event::Fault(FaultStep { fault: self.id.to_owned(), stage }));
    }

    /// Records a trigger that does not come from one process.
    pub(crate) fn record_trigger(self, event: Option<String>) {
        self.record(FaultStage::Triggered { process: None, point: None, event });
    }

    /// Records that a request of this process has triggered the fault.
    pub(crate) fn record_request(self, process: &Process, event: Option<String>) {
        self.record(FaultStage::Triggered { process: Some(process.clone()), point: None, event });
    }

    /// Records a failpoint trigger, and returns the state of its event before the fault.
    pub(crate) async fn record_failpoint(
        self,
        trigger: &FailpointTrigger,
        paused: &FailpointHit,
    ) -> Result<FaultProbe, EnvError> {
        self.record(FaultStage::Triggered {
            process: Some(paused.process.clone()),
            point: Some(trigger.point),
            event: Some(paused.event.clone()),
        });
        self.unit.record_sockets(self.id);
        self.record_probe(ProbeTiming::Before, paused).await
    }

    /// Reads and records an event's effects and ACK state.
    pub(crate) async fn record_probe(
        self,
        when: ProbeTiming,
        handling: &FailpointHit,
    ) -> Result<FaultProbe, EnvError> {
        let probe = self.unit.probe(self.id, when, handling).await?;
        self.unit.recorder().record(Event::Probe(probe.clone()));
        Ok(probe)
    }

    /// Records how long a process was held, and what ended that.
    pub(crate) fn record_hold(self, process: &Process, duration: Duration, outcome: Outcome) {
        self.record(FaultStage::Held {
            process: process.clone(),
            held_us: wait::micros(duration),
            reached: outcome.is_ok(),
            until: outcome.unwrap_or_else(|reason| reason),
        });
    }

    /// Records an action on a server, and whether it took effect.
    pub(crate) fn record_action(self, action: &str, outcome: Outcome) {
        self.record(FaultStage::Administered {
            action: action.to_owned(),
            took_effect: outcome.is_ok(),
            answer: outcome.unwrap_or_else(|reason| reason),
        });
    }

    /// Records the proof that the fault is over, or why there is none.
    pub(crate) fn record_healing(self, proof: Result<String, impl ToString>) {
        self.record(FaultStage::Healed {
            verified: proof.is_ok(),
            proof: proof.unwrap_or_else(|error| error.to_string()),
        });
    }

    pub(crate) fn error(self, detail: impl std::fmt::Display) -> EnvError {
        EnvError::new(format!("fault {}", self.id), detail)
    }

    /// Resolves a time that may be relative to the ACK timeout.
    pub(crate) fn duration(self, time: DurationSpec) -> Result<Duration, EnvError> {
        time.to_millis(self.unit.ack_timeout_ms()).map(Duration::from_millis).ok_or_else(|| {
            self.error(
                "the duration is relative to the ACK timeout, which is not set: set \
                 `ack_timeout_ms` (Pulsar) or `max.poll.interval.ms` (Kafka)",
            )
        })
    }

    /// Polls a condition until the unit's deadline.
    pub(crate) async fn wait_for<T, F: Future<Output = PollOutcome<T>>>(
        self,
        condition: &str,
        poll: impl FnMut() -> F,
    ) -> Result<T, WaitError> {
        wait::until(condition, self.unit.deadline(), POLL_INTERVAL, poll).await
    }

    /// Like [`Self::wait_for`], if the condition needs no request and a timeout is no error.
    pub(crate) async fn is_met(self, condition: impl Fn() -> bool) -> bool {
        wait::is_met_by(self.unit.deadline(), POLL_INTERVAL, condition).await
    }

    /// Gives the unit's processes this much time on a CPU, and lets them finish what they are
    /// computing, unless `is_over` ends the wait. Returns false if they stay busy or starved.
    pub(crate) async fn let_run(self, duration: Duration, is_over: impl Fn() -> bool) -> bool {
        let started = Instant::now();
        let starved_before = self.unit.starved_for();
        let deadline = started + duration + MAX_OVERRUN;
        let has_run = wait::is_met_by(deadline, RUN_POLL_INTERVAL, || {
            // The fault's duration is not a stall.
            self.unit.deadline().note_progress();
            let starved = self.unit.starved_for().saturating_sub(starved_before);
            let is_at_rest = started.elapsed() >= duration + starved && !self.unit.is_computing();
            duration.is_zero() || is_at_rest || is_over()
        });
        has_run.await
    }

    /// Waits for the midpoint of the current phase. Without it, the fault stays unconfirmed.
    pub(crate) async fn reaches_midpoint(self) -> bool {
        let midpoint = self.unit.phase_midpoint(self.unit.events_reached());
        self.is_met(|| self.unit.events_reached() >= midpoint).await
    }
}

/// Lets a duration pass that is part of the fault.
pub(super) async fn last_for(duration: Duration) {
    wait::sleep_until(Instant::now() + duration).await;
}
