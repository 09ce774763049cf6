//! The `outage` fault: ends a period of failing requests, after interrupting the process if the
//! fault says so. The proxy fails the requests until the fault releases them.

use std::time::{Duration, Instant};

use super::injection::{Injection, last_for};
use super::target::Target;
use super::{kill, terminate};
use crate::checks::spec::cut::ServerRole;
use crate::checks::spec::outage::{Interruption, OutageSpec};
use crate::evidence::event::{FaultStage, ProbeTiming, Process};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::event_id::event_id;

const ACK_POLL_INTERVAL: Duration = Duration::from_millis(200);

impl OutageSpec {
    /// Runs from the first failed request until the process is back at work.
    pub(super) async fn after_frame(
        &self,
        process: &Process,
        unit: &dyn Target,
    ) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        let outage = ActiveOutage {
            injection,
            process,
            event: self.at.which.event(),
            unreachable: self.unreachable_server().map(|server| (server, None)),
            duration: injection.duration(self.lasts)?,
            min_attempts: 0,
            since: Instant::now(),
        };
        outage.run(self.then).await
    }
}

/// An outage between its first failure and its end.
pub(super) struct ActiveOutage<'a> {
    pub injection: Injection<'a>,
    /// The process whose request failed first.
    pub process: &'a Process,
    pub event: Option<u32>,
    /// The server that refuses the connections of one process, or of all.
    pub unreachable: Option<(ServerRole, Option<&'a Process>)>,
    pub duration: Duration,
    /// With fewer failed attempts, the outage lasts up to twice as long.
    pub min_attempts: u64,
    pub since: Instant,
}

impl ActiveOutage<'_> {
    pub(super) async fn run(&self, then: Option<Interruption>) -> Result<(), EnvError> {
        match then {
            None => {
                self.run_its_course().await;
                Ok(())
            }
            Some(Interruption::Terminate) => self.terminate().await,
            Some(Interruption::Kill) => self.kill().await,
            Some(Interruption::Rebalance) => self.rebalance().await,
        }
    }

    async fn run_its_course(&self) {
        last_for(self.duration).await;
        self.injection.let_run(self.duration, || self.has_exhausted_retries()).await;
        self.end();
    }

    /// A process that has exited has given up. One that still fails in the second half has not.
    pub(super) async fn run_until_exit(&self) {
        let Injection { id, unit } = self.injection;
        let has_exited = || unit.has_exited(self.process);
        self.wait_at_most(self.duration / 2, has_exited).await;
        let early_attempts = unit.failed_requests(id);
        self.wait_at_most(self.duration / 2, has_exited).await;
        let attempts = unit.failed_requests(id);
        self.end();
        if attempts > early_attempts && !has_exited() {
            self.injection.record(FaultStage::StillRetrying { attempts });
        }
    }

    /// A service that retries without a pause never rests, so only the clock counts.
    async fn wait_at_most(&self, time: Duration, is_over: impl Fn() -> bool) {
        wait::is_met_by(Instant::now() + time, ACK_POLL_INTERVAL, || {
            self.injection.unit.deadline().note_progress();
            is_over()
        })
        .await;
    }

    /// Whether a slow or starved service has had its attempts, or has given the event up.
    fn has_exhausted_retries(&self) -> bool {
        let Injection { id, unit } = self.injection;
        let refused_connections =
            self.unreachable.map_or(0, |(server, _)| unit.traffic(server).met);
        u64::from(unit.failed_requests(id)) + refused_connections >= self.min_attempts
            || self.event.is_some_and(|event| unit.has_sent_ack(self.process, &event_id(event)))
    }

    fn end(&self) {
        let injection = self.injection;
        injection.unit.release_frame(injection.id);
        if let Some((server, process)) = self.unreachable {
            injection.unit.heal(server, process);
        }
        // The outage was not a stall.
        injection.unit.deadline().note_progress();
        let lasted_ms = wait::millis(self.since.elapsed());
        injection.record(FaultStage::OutageEnded { lasted_ms });
    }

    async fn terminate(&self) -> Result<(), EnvError> {
        let Self { injection, process, duration, .. } = *self;
        let signalled = terminate::signal(injection, process);
        if signalled.is_ok() {
            injection.unit.exit_within(process, duration).await;
        }
        self.end();
        match signalled {
            Ok(()) => terminate::reap(injection, process).await?,
            Err(error) => kill::accept_own_exit(injection, process, error).await?,
        }
        injection.unit.restart(process).await
    }

    async fn kill(&self) -> Result<(), EnvError> {
        let Self { injection, process, .. } = *self;
        self.wait_for_ack_or_exit().await;
        let killed = kill::inject(injection, process).await;
        self.end();
        if let Err(error) = killed {
            kill::accept_own_exit(injection, process, error).await?;
        }
        injection.unit.restart(process).await
    }

    async fn rebalance(&self) -> Result<(), EnvError> {
        let Self { injection, process, .. } = *self;
        let outcome = injection.unit.rebalance(process).await?;
        injection.record_action("rebalance", outcome);
        self.run_its_course().await;
        injection.unit.heal(ServerRole::Broker, Some(process));
        Ok(())
    }

    /// A kill does most harm when the failing event is acknowledged, so that it exists only in the
    /// memory of the process.
    async fn wait_for_ack_or_exit(&self) {
        let Self { injection, process, .. } = *self;
        let unit = injection.unit;
        let event = event_id(self.event.unwrap_or(1));
        let delivery = unit.acknowledged_by(process).into_iter().find(|hit| hit.event == event);
        let deadline = self.since + self.duration;
        let waited = wait::until("an early ACK", deadline, ACK_POLL_INTERVAL, || async {
            let has_exited = unit.exit_within(process, Duration::ZERO).await.is_some();
            let mut is_acknowledged = false;
            if let Some(delivery) = &delivery {
                let probe = unit.probe(injection.id, ProbeTiming::Before, delivery).await;
                is_acknowledged = probe.is_ok_and(|probe| probe.acked == Some(true));
            }
            PollOutcome::when(has_exited || is_acknowledged, || "the event is unacknowledged")
        });
        // A correct consumer that retries reaches the timeout.
        let _ = waited.await;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::names::Failpoint;
    use crate::run::faults::fake::{FakeUnit, paused};

    async fn calls(action: &str, then: Option<&str>) -> Vec<String> {
        let at = json!({"worker": "consumer", "frame": {"postgres": "Sql"}, "which": {"event": 1}});
        let spec = json!({"id": "f", "at": at, "action": action, "lasts": "1 ms", "then": then});
        let spec: OutageSpec = serde_json::from_value(spec).expect("a fault");
        let unit = FakeUnit::new(&[], &[]);
        let process = paused(Failpoint::Received, "e-0001").process;
        spec.after_frame(&process, &unit).await.expect("a receipt");
        unit.calls().into_iter().filter(|call| !call.starts_with("wait")).collect()
    }

    #[tokio::test]
    async fn a_process_is_interrupted_during_the_outage_and_restarted_after_it() {
        assert_eq!(calls("sever", None).await, ["release", "heal"]);
        assert_eq!(calls("refuse", Some("kill")).await, ["kill", "release", "restart"]);
        let ignores_sigterm = ["terminate", "release", "kill", "restart"];
        assert_eq!(calls("refuse", Some("terminate")).await, ignores_sigterm);
        assert_eq!(calls("refuse", Some("rebalance")).await, ["rebalance", "release", "heal"]);
    }
}
