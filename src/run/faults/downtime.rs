//! Takes a server down and brings it back, for `restart`, `swap`, schedules and scripts.

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::{join_all, try_join_all};

use super::injection::Injection;
use super::target::ServerControl;
use crate::checks::spec::restart::{ShutdownMode, Takedown};
use crate::evidence::event::{ContainerState, FaultStage};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::servers::pool::probe_error::ProbeError;

/// The time for a server to become ready again, unless its boot deadline is longer. It does not
/// depend on the unit's deadline, because later units need the same server.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(120);

/// The response to a probe during an outage. A confirmed outage has none.
type ProbeResponse = Result<String, ProbeError>;

/// Records the evidence of one injection.
pub(crate) trait StageLog: Copy {
    fn record(self, stage: FaultStage);
}

impl StageLog for Injection<'_> {
    fn record(self, stage: FaultStage) {
        Injection::record(self, stage);
    }
}

/// A server that a fault has taken down.
pub(crate) struct Outage<'a, Log> {
    log: Log,
    server: &'a dyn ServerControl,
    how: ShutdownMode,
    pub since: Instant,
}

impl<'a, Log: StageLog> Outage<'a, Log> {
    /// Takes the server down, and records its state before and after.
    pub(crate) async fn begin(
        log: Log,
        server: &'a dyn ServerControl,
        how: ShutdownMode,
    ) -> Result<Self, EnvError> {
        let before = server.state().await?;
        let then = server.take_down(how).await?;
        let since = Instant::now();
        log.record(FaultStage::ServerDown { before, then });
        Ok(Self { log, server, how, since })
    }

    /// Sends one request to the server while `downtime` runs to its end.
    pub(crate) async fn probe_during(&self, downtime: impl Future<Output = ()>) -> ProbeResponse {
        let mut downtime = pin!(downtime);
        let response = tokio::select! {
            biased;
            response = self.server.ask() => response,
            () = &mut downtime => return Err(ProbeError::NoResponse),
        };
        downtime.await;
        response
    }

    /// Starts the same container again. It may not be ready yet.
    pub(crate) async fn end(&self, response: ProbeResponse) -> Result<(), EnvError> {
        let state = self.server.bring_back(self.how).await?;
        self.record_end(state, response);
        Ok(())
    }

    /// Starts another version of the server on the same data.
    pub(crate) async fn end_as(&self, pin: &str, response: ProbeResponse) -> Result<(), EnvError> {
        let state = self.server.come_back_as(pin).await?;
        self.record_end(state, response);
        Ok(())
    }

    fn record_end(&self, now: ContainerState, response: ProbeResponse) {
        self.log.record(FaultStage::ServerBack {
            now,
            down_ms: wait::millis(self.since.elapsed()),
            answered: response.is_ok(),
            probe_result: response.unwrap_or_else(|error| error.to_string()),
        });
    }
}

/// Takes several servers down at once, and starts them again in order when `downtime` has ended.
pub(super) async fn take_down_together(
    injection: Injection<'_>,
    servers: &[&dyn ServerControl],
    how: Takedown,
    downtime: impl Future<Output = ()>,
) -> Result<(), EnvError> {
    let mode = how.shutdown().ok_or_else(|| injection.error("this is not a cluster"))?;
    let begin = servers.iter().map(|server| Outage::begin(injection, *server, mode));
    let outages = try_join_all(Vec::from_iter(begin)).await?;
    if how == Takedown::PowerLoss {
        for server in servers {
            let node = server.state().await?.node;
            let dropped_canary = server.cut_power().await?;
            injection.record(FaultStage::PowerCut { node, dropped_canary });
        }
    }
    let downtime = downtime.shared();
    let probes = outages.iter().map(|outage| outage.probe_during(downtime.clone()));
    let responses = join_all(Vec::from_iter(probes)).await;
    for (outage, response) in outages.iter().zip(responses) {
        outage.end(response).await?;
    }
    Ok(())
}

/// Records and returns the version that the server reports.
pub(crate) async fn record_version(
    log: impl StageLog,
    server: &dyn ServerControl,
) -> Result<String, EnvError> {
    let reported = server.attested().await?;
    let version = reported.version;
    log.record(FaultStage::Attested { version: version.clone(), artifact: reported.artifact });
    Ok(version)
}

/// Waits until the proxy holds the frame that triggers an outage.
pub(super) async fn reaches_frame(injection: Injection<'_>) -> bool {
    injection.is_met(|| injection.unit.is_frame_held(injection.id)).await
}

/// Holds that frame until the server is down.
pub(super) async fn hold_frame(injection: Injection<'_>) {
    // After a timeout, the history has no receipt of an outage.
    injection.is_met(|| !injection.unit.is_frame_held(injection.id)).await;
}
