//! The `kill` fault: sends SIGKILL to a process, and probes its event before and after.

use std::time::Duration;

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
pub(crate) use crate::checks::spec::kill::EarlierAcks;
use crate::checks::spec::kill::SIGKILL;
pub(crate) use crate::checks::spec::kill::{AfterKill, KillSpec};
use crate::checks::spec::terminate::GRACE;
use crate::evidence::event::{FailpointHit, FaultStage, ProbeTiming, Process};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::Failpoint;

const ACK_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Kills the process, and records its exit status.
pub(crate) async fn inject(injection: Injection<'_>, process: &Process) -> Result<(), EnvError> {
    let exit = injection.unit.kill(process).await?;
    injection.record(FaultStage::Killed { process: process.clone(), signal: SIGKILL, exit });
    Ok(())
}

/// A process may exit when its hanging request times out, which leaves nothing to kill. Returns
/// whether the restart is up to the fault.
pub(super) async fn unless_exited(
    injection: Injection<'_>,
    process: &Process,
) -> Result<bool, EnvError> {
    if injection.unit.has_exited(process) {
        injection.record_action("kill", Ok(format!("{process} had exited by itself")));
        return Ok(false);
    }
    if let Err(error) = inject(injection, process).await {
        accept_own_exit(injection, process, error).await?;
    }
    Ok(true)
}

/// Records that a signal failed only because the process had exited.
pub(super) async fn accept_own_exit(
    injection: Injection<'_>,
    process: &Process,
    signal_error: EnvError,
) -> Result<(), EnvError> {
    let exit = injection.unit.exit_within(process, GRACE).await.ok_or(signal_error)?;
    injection.record_action("interrupt", Ok(format!("{process} had exited with {exit}")));
    Ok(())
}

#[async_trait]
impl Injector for KillSpec {
    async fn on_failpoint(&self, paused: &FailpointHit, unit: &dyn Target) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        if self.earlier_acks == Some(EarlierAcks::Visible) {
            for earlier in unit.acknowledged_by(&paused.process) {
                wait_for_ack(injection, &earlier).await?;
            }
        }
        if self.when.point == Failpoint::AckVisible {
            wait_for_ack(injection, paused).await?;
        }
        injection.record_failpoint(&self.when, paused).await?;
        inject(injection, &paused.process).await?;
        injection.record_probe(ProbeTiming::After, paused).await?;
        match self.then {
            AfterKill::Restart => unit.restart(&paused.process).await,
            AfterKill::StayDead => Ok(()),
        }
    }
}

/// Waits until the broker shows an ACK. For the failpoint `ack_visible`, the worker stays paused at
/// `ack_returned` meanwhile.
pub(super) async fn wait_for_ack(
    injection: Injection<'_>,
    ack: &FailpointHit,
) -> Result<(), EnvError> {
    let unit = injection.unit;
    let condition = format!("the broker to show the ACK of {}", ack.event);
    let visible = wait::until(&condition, unit.deadline(), ACK_POLL_INTERVAL, || async {
        match unit.probe(injection.id, ProbeTiming::Before, ack).await.map(|probe| probe.acked) {
            Ok(Some(true)) => PollOutcome::Done(()),
            Ok(Some(false)) => PollOutcome::NotYet(String::from("not acknowledged")),
            Ok(None) => PollOutcome::NotYet(String::from("ACK state unknown")),
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    });
    visible.await.map_err(|error| injection.error(error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::faults::fake::{FakeUnit, failpoint, paused};

    async fn calls(earlier_acks: Option<EarlierAcks>) -> Vec<String> {
        let unit = FakeUnit::new(
            &[
                ("e-1", &[(1, false), (1, true)]),
                ("e-2", &[(1, false), (1, false), (1, true)]),
                ("e-3", &[(1, false)]),
            ],
            &["e-1", "e-2"],
        );
        let when = failpoint(Failpoint::BeforeAck);
        let spec =
            KillSpec { id: String::from("kill"), when, then: AfterKill::StayDead, earlier_acks };
        spec.on_failpoint(&paused(Failpoint::BeforeAck, "e-3"), &unit).await.expect("a receipt");
        unit.calls()
    }

    #[tokio::test]
    async fn a_kill_can_wait_until_the_broker_shows_earlier_acks() {
        let waiting = [
            "probe e-1: 1, false",
            "probe e-1: 1, true",
            "probe e-2: 1, false",
            "probe e-2: 1, false",
            "probe e-2: 1, true",
        ];
        let killing = ["probe e-3: 1, false", "kill", "probe e-3: 1, false"];
        assert_eq!(calls(Some(EarlierAcks::Visible)).await, [&waiting[..], &killing].concat());
        assert_eq!(calls(None).await, killing);
    }
}
