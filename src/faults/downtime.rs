//! Takes a server down and brings it back, for `restart`, `swap` and the outages of a schedule.

use std::pin::pin;
use std::time::{Duration, Instant};

use super::injection::Injection;
use super::target::ServerControl;
use crate::env::EnvError;
use crate::evidence::event::{ContainerState, FaultStage};
use crate::spec::restart::ShutdownMode;
use crate::wait::{self, PollOutcome};

/// The time for a server to become ready again. It does not depend on the unit's deadline, because
/// later units need the same server.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(120);

/// The response to a probe during an outage. A confirmed outage has none.
type ProbeResponse = Result<String, String>;

/// A server that a fault has taken down.
pub(crate) struct Outage<'a> {
    injection: Injection<'a>,
    server: &'a dyn ServerControl,
    how: ShutdownMode,
    pub since: Instant,
}

impl<'a> Outage<'a> {
    /// Takes the server down, and records its state before and after.
    pub async fn begin(
        injection: Injection<'a>,
        server: &'a dyn ServerControl,
        how: ShutdownMode,
    ) -> Result<Self, EnvError> {
        let before = server.state().await?;
        let then = server.take_down(how).await?;
        let since = Instant::now();
        injection.record(FaultStage::ServerDown { before, then });
        Ok(Self { injection, server, how, since })
    }

    /// Sends one request to the server while `downtime` runs to its end.
    pub async fn probe_during(&self, downtime: impl Future<Output = ()>) -> ProbeResponse {
        let mut downtime = pin!(downtime);
        let response = tokio::select! {
            biased;
            response = self.server.ask() => response,
            () = &mut downtime => return Err(String::from("no response")),
        };
        downtime.await;
        response
    }

    /// Starts the same container again. It may not be ready yet.
    pub async fn end(&self, response: ProbeResponse) -> Result<(), EnvError> {
        let state = self.server.bring_back(self.how).await?;
        self.record_end(state, response);
        Ok(())
    }

    /// Starts another version of the server on the same data.
    pub async fn end_as(&self, pin: &str, response: ProbeResponse) -> Result<(), EnvError> {
        let state = self.server.come_back_as(pin).await?;
        self.record_end(state, response);
        Ok(())
    }

    fn record_end(&self, now: ContainerState, response: ProbeResponse) {
        self.injection.record(FaultStage::ServerBack {
            now,
            down_ms: wait::millis(self.since.elapsed()),
            answered: response.is_ok(),
            told: response.unwrap_or_else(|reason| reason),
        });
    }
}

/// Waits until the proxy holds the frame that triggers an outage.
pub(super) async fn reaches_frame(injection: Injection<'_>) -> bool {
    let condition = format!("the frame that triggers fault {}", injection.id);
    let held = injection.wait_for(&condition, || async {
        PollOutcome::when(injection.unit.is_frame_held(injection.id), || "no matching frame")
    });
    held.await.is_ok()
}

/// Holds that frame until the server is down.
pub(super) async fn hold_frame(injection: Injection<'_>) {
    let condition = format!("fault {} to take the server down", injection.id);
    let released = injection.wait_for(&condition, || async {
        PollOutcome::when(!injection.unit.is_frame_held(injection.id), || "the server is still up")
    });
    // After a timeout, the history has no receipt of an outage.
    let _ = released.await;
}
