//! The `http` fault: what happens to a request, and to the process that waits for its response.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::injection::{Injection, last_for};
use super::kill;
use super::target::{Outcome, Target};
use crate::checks::spec::http::{HttpAction, HttpFaultSpec};
use crate::evidence::event::{FaultStage, Process};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::event_id::event_id;
use crate::servers::effects::http::Call;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// A batch or a bulk request can have thousands of events; a receipt names this many.
pub(crate) const EVENTS_PER_RECEIPT: usize = 100;

impl HttpFaultSpec {
    /// Runs from the trigger until the process is back at work.
    pub(crate) async fn on_call(
        &self,
        process: &Process,
        call: Call,
        unit: &dyn Target,
    ) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        let event = self.event.map(event_id).or_else(|| call.events().into_iter().next());
        injection.record_request(process, event);
        let lasts = self.lasts.map(|time| injection.duration(time)).transpose()?;
        inject(injection, self.action, lasts, process, call).await?;
        injection.record_healing(Ok::<_, EnvError>(String::from("the endpoint responds again")));
        if self.action.kills() { unit.restart(process).await } else { Ok(()) }
    }
}

/// Injects the fault and records its stages. The caller restarts a process that was killed.
pub(crate) async fn inject(
    injection: Injection<'_>,
    action: HttpAction,
    lasts: Option<Duration>,
    process: &Process,
    call: Call,
) -> Result<(), EnvError> {
    if action.applies_request() {
        call.apply().await?;
    }
    injection.record(FaultStage::FrameInjected {
        process: process.clone(),
        frame: call.label(),
        id: None,
        bytes: call.body_bytes(),
        events: call.events().into_iter().take(EVENTS_PER_RECEIPT).collect(),
        passed: u32::from(action.applies_request()),
    });
    if let Some(status) = action.error_status() {
        reject(injection, status, lasts, call).await;
    } else if action.kills() {
        last_for(lasts.unwrap_or_default()).await;
        kill::unless_exited(injection, process).await?;
        // Only now, so that the process cannot react to the closed connection.
        call.disconnect();
    } else if action == HttpAction::Timeout {
        withhold_response(injection, lasts.unwrap_or(DEFAULT_TIMEOUT), process, call).await;
    } else {
        let closed = String::from("the connection was closed without a response");
        injection.record_action("disconnect", if_noticed(call.disconnect(), closed));
    }
    // The fault's duration was not a stall.
    injection.unit.deadline().note_progress();
    Ok(())
}

fn if_noticed(was_waiting: bool, receipt: String) -> Outcome {
    if was_waiting { Ok(receipt) } else { Err(String::from("the client had already disconnected")) }
}

async fn reject(injection: Injection<'_>, status: u16, lasts: Option<Duration>, call: Call) {
    let endpoint = Arc::clone(&call.endpoint);
    let started = Instant::now();
    // Before the response, so that no quick retry gets through.
    if lasts.is_some() {
        endpoint.begin_outage(status);
    }
    let outcome = if_noticed(call.reject(status), format!("it got status {status}"));
    injection.record_action("error response", outcome);
    if let Some(duration) = lasts {
        last_for(duration).await;
        endpoint.end_outage(status);
        injection.record(FaultStage::OutageEnded { lasted_ms: wait::millis(started.elapsed()) });
    }
}

async fn withhold_response(
    injection: Injection<'_>,
    longest: Duration,
    process: &Process,
    mut call: Call,
) {
    let started = Instant::now();
    let end = tokio::select! {
        () = call.wait_until_abandoned() => "the client gave up",
        () = last_for(longest) => "the endpoint closed the connection",
    };
    call.disconnect();
    injection.record_hold(process, started.elapsed(), Ok(end.to_owned()));
}
