//! Faults: one injection each, with a receipt that it landed and, where it heals, that it healed.
//! A `FaultSpec` (what YAML says) comes in; steps in the history come out; a file is one action.
//! A fault must never decide whether it landed: it records receipts, `checks` judges them.

pub mod admin;
pub mod barrier;
pub mod cut;
pub mod frame;
pub mod freeze;
pub mod ground;
pub mod kill;
pub mod restart;
#[cfg(test)]
mod scripted;
pub mod stall;
pub mod swap;
pub(crate) mod terminate;
pub mod unbuilt;
pub mod withhold;

use std::time::Duration;

use async_trait::async_trait;

use crate::env::EnvError;
use crate::evidence::event::{At, Event, FaultStage, FaultStep, Probe, ProbeWhen, Process};
use crate::spec::time::Time;
pub use crate::spec::{EventRef, FaultSpec, PointTrigger};
use crate::wait::{self, Seen};
use ground::Ground;

/// How often the middle of a phase is looked for.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// What a fault does, by the occasion on which it acts. Each occasion that a fault does not know
/// is left alone. An error means that it could not be found out whether it landed.
#[async_trait]
pub trait Fault: Send + Sync {
    /// A worker is held at the fault's point, with the fault's event; the fault lets it go on, or
    /// ends it.
    async fn strike(&self, _held: &At, _ground: &dyn Ground) -> Result<(), EnvError> {
        Ok(())
    }

    /// The topology was provisioned; nothing was started yet.
    async fn stand(&self, _ground: &dyn Ground) -> Result<(), EnvError> {
        Ok(())
    }

    /// A phase begins.
    async fn phase_begins(&self, _phase: &str, _ground: &dyn Ground) -> Result<(), EnvError> {
        Ok(())
    }

    /// The workers of a phase are started, and its end is waited for meanwhile.
    async fn phase_runs(&self, _phase: &str, _ground: &dyn Ground) -> Result<(), EnvError> {
        Ok(())
    }

    /// A frame of this process, about these events, waits on its link until this comes back.
    async fn frame_held(
        &self,
        _process: &Process,
        _events: &[String],
        _ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        Ok(())
    }

    /// A frame of this process, about these events, was struck on its link as the fault wanted.
    async fn frame_struck(
        &self,
        _process: &Process,
        _events: &[String],
        _ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        Ok(())
    }

    /// A phase has ended: its condition was met, its workers to be stopped are stopped.
    async fn phase_ended(&self, _phase: &str, _ground: &dyn Ground) -> Result<(), EnvError> {
        Ok(())
    }
}

/// Records one step in the life of a fault.
fn record(ground: &dyn Ground, fault: &str, stage: FaultStage) {
    ground.recorder().record(Event::Fault(FaultStep { fault: fault.to_owned(), stage }));
}

/// Records that a point fired a fault, whose sockets go where, and what the runner sees before it
/// does anything; gives what it saw.
async fn record_trigger(
    ground: &dyn Ground,
    fault: &str,
    when: &PointTrigger,
    held: &At,
) -> Result<Probe, EnvError> {
    record(
        ground,
        fault,
        FaultStage::Triggered {
            process: Some(held.process.clone()),
            point: Some(when.point),
            event: Some(held.event.clone()),
        },
    );
    ground.sample_sockets(fault);
    record_look(ground, fault, ProbeWhen::Before, held).await
}

/// Records the runner's own look at ledger and broker, and gives it.
async fn record_look(
    ground: &dyn Ground,
    fault: &str,
    when: ProbeWhen,
    held: &At,
) -> Result<Probe, EnvError> {
    let seen = ground.probe(fault, when, held).await?;
    ground.recorder().record(Event::Probe(seen.clone()));
    Ok(seen)
}

/// Waits for the middle of a phase, as the ground has it. `false` says that it did not come to
/// that: without a trigger in its history the fault has not landed.
async fn middle(fault: &str, ground: &dyn Ground) -> bool {
    let wanted = ground.middle_from(ground.events_passed());
    let what = format!("the phase midpoint that triggers fault {fault}");
    let reached = wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.events_passed() {
            passed if passed >= wanted => Seen::Done(()),
            passed => Seen::NotYet(format!("{passed} of {wanted} events")),
        }
    });
    reached.await.is_ok()
}

/// How long a fault lasts.
fn length(fault: &str, time: Time, ground: &dyn Ground) -> Result<Duration, EnvError> {
    let unknown = || {
        EnvError::new(
            format!("fault {fault}"),
            "the duration is relative to the ACK timeout, which is not set: set `ack_timeout_ms` \
         (Pulsar) or `max.poll.interval.ms` (Kafka)",
        )
    };
    time.ms(ground.ack_timeout_ms()).map(Duration::from_millis).ok_or_else(unknown)
}

/// `run::chaos` drives a schedule, because its steps outlive these occasions.
impl Fault for crate::spec::chaos::ChaosSpec {}

impl FaultSpec {
    /// What it does.
    pub fn action(&self) -> &dyn Fault {
        match self {
            Self::Kill(spec) => spec,
            Self::Terminate(spec) => spec,
            Self::Stall(spec) => spec,
            Self::Freeze(spec) => spec,
            Self::Barrier(spec) => spec,
            Self::Withhold(spec) => spec,
            Self::Admin(spec) => spec,
            Self::Restart(spec) => spec,
            Self::Cut(spec) => spec,
            Self::Frame(spec) => spec,
            Self::Chaos(spec) => spec,
            Self::Skew(spec) => spec,
            Self::Swap(spec) => spec,
        }
    }
}
