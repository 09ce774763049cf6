//! The `frame` fault: what happens to a process around the proxy's action on one of its frames.

use std::time::Instant;

use super::injection::{Injection, last_for};
use super::target::Target;
use super::{kill, terminate};
use crate::checks::spec::cut::ServerRole;
pub(crate) use crate::checks::spec::frame::{AfterFrame, FrameAction, FrameSpec};
use crate::evidence::event::{ProbeTiming, Process};
use crate::host::env::EnvError;
use crate::names::event_id::event_id;

impl FrameSpec {
    /// The proxy holds the fault's frame, which refers to `events`, until this returns.
    pub(super) async fn on_frame_held(
        &self,
        process: &Process,
        events: &[String],
        unit: &dyn Target,
    ) -> Result<(), EnvError> {
        let injection = Injection::new(&self.id, unit);
        match self.action {
            FrameAction::Terminate => terminate::signal(injection, process),
            FrameAction::HandOver => {
                let started = Instant::now();
                let event = event_id(self.which.event().unwrap_or(1));
                let outcome = unit.hand_over(process, &event).await?;
                injection.record_hold(process, started.elapsed(), outcome);
                unit.heal(ServerRole::Broker, Some(process));
                Ok(())
            }
            _ => {
                if let Some(time) = self.held_for {
                    last_for(injection.duration(time)?).await;
                }
                // A worker has not reported the ACKs in a frame that is still held.
                let events = if unit.reports_progress(process) { &[] } else { events };
                self.kill_between_probes(injection, process, events).await
            }
        }
    }

    /// The proxy has applied the fault's action to its frame.
    pub(super) async fn after_frame(
        &self,
        process: &Process,
        events: &[String],
        unit: &dyn Target,
    ) -> Result<(), EnvError> {
        let Some(then) = self.then else { return Ok(()) };
        let injection = Injection::new(&self.id, unit);
        if self.action == FrameAction::Terminate {
            terminate::reap(injection, process).await?;
        } else if !self.action.holds_until_kill() {
            self.kill_between_probes(injection, process, events).await?;
        }
        match then {
            AfterFrame::Restart => unit.restart(process).await,
            AfterFrame::StayDead => Ok(()),
        }
    }

    /// Kills the process, and probes its events before and after. Some clients batch ACKs, so these
    /// are the events of the frame as well as the one that it is handling.
    async fn kill_between_probes(
        &self,
        injection: Injection<'_>,
        process: &Process,
        events: &[String],
    ) -> Result<(), EnvError> {
        if !self.action.disconnects() {
            wait_for_reports(injection, process, events).await;
        }
        let mut probed = injection.unit.acknowledged_by(process);
        probed.retain(|ack| events.contains(&ack.event));
        if let Some(current) = injection.unit.last_failpoint(process)
            && probed.iter().all(|ack| ack.event != current.event)
        {
            probed.push(current);
        }
        for handling in &probed {
            injection.record_probe(ProbeTiming::Before, handling).await?;
        }
        kill::inject(injection, process).await?;
        for handling in &probed {
            injection.record_probe(ProbeTiming::After, handling).await?;
        }
        Ok(())
    }
}

/// A frame can overtake the worker's reports of its events, which give the positions to probe.
async fn wait_for_reports(injection: Injection<'_>, process: &Process, events: &[String]) {
    let unit = injection.unit;
    let is_consumer =
        unit.last_failpoint(process).is_some_and(|last| unit.has_received(process, &last.event));
    if !is_consumer {
        return;
    }
    // After a timeout, the probes record what is known.
    injection.is_met(|| events.iter().all(|event| unit.has_received(process, event))).await;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::checks::spec::frame::FrameSelector;
    use crate::names::{Failpoint, ServerKind};
    use crate::run::faults::fake::{FakeUnit, paused};

    fn spec(action: FrameAction, then: Option<AfterFrame>) -> FrameSpec {
        FrameSpec {
            id: String::from("ack"),
            worker: String::from("consumer"),
            frame: BTreeMap::from([(ServerKind::Pulsar, String::from("Ack"))]),
            which: FrameSelector::Event(1),
            action,
            held_for: None,
            then,
        }
    }

    #[tokio::test]
    async fn a_worker_is_killed_while_its_frame_is_held_and_restarted_afterwards() {
        let unit = FakeUnit::new(&[("e-1", &[(1, false), (1, false)])], &["e-1"]);
        let spec = spec(FrameAction::Hold, Some(AfterFrame::Restart));
        let process = paused(Failpoint::AckReturned, "e-1").process;
        let probe = "probe e-1: 1, false";
        spec.on_frame_held(&process, &[], &unit).await.expect("a receipt");
        assert_eq!(unit.calls(), [probe, "kill", probe]);
        spec.after_frame(&process, &[], &unit).await.expect("a receipt");
        assert_eq!(unit.calls(), [probe, "kill", probe, "restart"]);
    }

    #[tokio::test]
    async fn the_event_is_probed_before_and_after_the_kill() {
        let unit = FakeUnit::new(&[("e-1", &[(1, false)])], &["e-1"]);
        let spec = |then| spec(FrameAction::Drop, then);
        let process = paused(Failpoint::AckReturned, "e-1").process;
        spec(None).after_frame(&process, &[], &unit).await.expect("nothing");
        assert!(unit.calls().is_empty());
        let restart = spec(Some(AfterFrame::Restart));
        restart.after_frame(&process, &[], &unit).await.expect("a receipt");
        let probe = "probe e-1: 1, false";
        assert_eq!(unit.calls(), [probe, "kill", probe, "restart"]);
        let stay_dead = spec(Some(AfterFrame::StayDead));
        stay_dead.after_frame(&process, &[], &unit).await.expect("a receipt");
        assert_eq!(unit.calls()[4..], [probe, "kill", probe]);
    }

    #[tokio::test]
    async fn every_event_of_a_batched_ack_is_probed() {
        let unacked = [(1, false)];
        let events = [("e-1", &unacked[..]), ("e-2", &unacked), ("e-3", &unacked)];
        let unit = FakeUnit::new(&events, &["e-1", "e-2", "e-3"]);
        let process = paused(Failpoint::AckReturned, "e-3").process;
        let batch = ["e-2", "e-3"].map(String::from);
        let spec = spec(FrameAction::Drop, Some(AfterFrame::StayDead));
        spec.after_frame(&process, &batch, &unit).await.expect("a receipt");
        let probes = ["probe e-2: 1, false", "probe e-3: 1, false"];
        assert_eq!(unit.calls(), [&probes[..], &["kill"], &probes].concat());
    }

    #[tokio::test]
    async fn the_kill_waits_until_the_worker_has_reported_the_events_of_the_frame() {
        let unacked = [(1, false)];
        let unit = FakeUnit::new(&[("e-1", &unacked), ("e-2", &unacked)], &["e-1", "e-2"])
            .with_late_report("e-1");
        let process = paused(Failpoint::AckReturned, "e-2").process;
        let spec = spec(FrameAction::Drop, Some(AfterFrame::StayDead));
        spec.after_frame(&process, &[String::from("e-1")], &unit).await.expect("a receipt");
        let probes = ["probe e-1: 1, false", "probe e-2: 1, false"];
        assert_eq!(unit.calls(), [&["e-1 not reported"], &probes[..], &["kill"], &probes].concat());
    }
}
