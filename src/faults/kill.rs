//! Kill: a signal through the pidfd of a worker that is held at a point, bracketed by two reads.
//! A held worker comes in; a dead one and a bracket receipt (read, kill, reap, read) come out.
//! It must never signal a worker that is not held, nor report a death that it did not reap.

use std::time::Duration;

use async_trait::async_trait;

use super::ground::Ground;
use super::{Fault, record, record_look, record_trigger};
use crate::env::EnvError;
use crate::evidence::event::{At, FaultStage, ProbeWhen};
use crate::names::Point;
pub use crate::spec::kill::{AfterKill, EarlierAcks, KillSpec};
use crate::wait::{self, Seen};

/// Signal number of SIGKILL on every Linux architecture.
pub(super) const SIGKILL: i32 = 9;
/// How often the broker is asked whether it shows the ACK.
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[async_trait]
impl Fault for KillSpec {
    async fn strike(&self, held: &At, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.earlier_acks == Some(EarlierAcks::Visible) {
            for earlier in ground.acknowledged_by(&held.process) {
                ack_visible(&self.id, &earlier, ground).await?;
            }
        }
        if self.when.point == Point::AckVisible {
            ack_visible(&self.id, held, ground).await?;
        }
        record_trigger(ground, &self.id, &self.when, held).await?;
        let exit = ground.kill(&held.process).await?;
        let process = held.process.clone();
        record(ground, &self.id, FaultStage::Killed { process, signal: SIGKILL, exit });
        record_look(ground, &self.id, ProbeWhen::After, held).await?;
        match self.then {
            AfterKill::Restart => ground.start_again(&held.process).await,
            AfterKill::StayDead => Ok(()),
        }
    }
}

/// The gate `ack_visible`: the worker stays at `ack_returned` until the broker shows its ACK.
pub(super) async fn ack_visible(
    fault: &str,
    held: &At,
    ground: &dyn Ground,
) -> Result<(), EnvError> {
    let what = format!("the broker to show the ACK of {}", held.event);
    wait::until(&what, ground.deadline(), LOOK_EVERY, || async {
        match ground.probe(fault, ProbeWhen::Before, held).await {
            Ok(probe) if probe.acked == Some(true) => Seen::Done(()),
            Ok(probe) if probe.acked.is_none() => Seen::NotYet(String::from("ACK state unknown")),
            Ok(_) => Seen::NotYet(String::from("not acknowledged")),
            Err(error) => Seen::NotYet(error.to_string()),
        }
    })
    .await
    .map_err(|e| EnvError::new(format!("fault {fault}"), e))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::scripted::{Scripted, held, when};

    async fn calls(earlier_acks: Option<EarlierAcks>) -> Vec<String> {
        let ground = Scripted::of(
            &[
                ("e-1", &[(1, false), (1, true)]),
                ("e-2", &[(1, false), (1, false), (1, true)]),
                ("e-3", &[(1, false)]),
            ],
            &["e-1", "e-2"],
        );
        let (when, then) = (when(Point::BeforeAck), AfterKill::StayDead);
        let spec = KillSpec { id: String::from("kill"), when, then, earlier_acks };
        spec.strike(&held(Point::BeforeAck, "e-3"), &ground).await.expect("a receipt");
        ground.calls()
    }

    #[tokio::test]
    async fn a_kill_waits_until_the_broker_shows_what_was_acknowledged_before() {
        let seen = ["look e-1: 1, false", "look e-1: 1, true"];
        let seen = [&seen[..], &["look e-2: 1, false"; 2], &["look e-2: 1, true"]].concat();
        let bracket = ["look e-3: 1, false", "kill", "look e-3: 1, false"];
        assert_eq!(calls(Some(EarlierAcks::Visible)).await, [&seen[..], &bracket].concat());
        assert_eq!(calls(None).await, bracket);
    }
}
