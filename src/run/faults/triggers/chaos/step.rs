//! Runs one step of a schedule: calls the fault's injector, keeps it active and heals it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::scheduler::ScheduledStep;
use super::{to_duration, wait_at_most};
use crate::checks::spec::chaos::{DEFAULT_OUTAGE_S, Step, StepFrame, StepKind};
use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::evidence::event::{FaultStage, Process};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::event_id::event_id;
use crate::names::{ServerKind, serialized_name};
use crate::run::faults::injection::Injection;
use crate::run::faults::target::{Progress, Proxy};
use crate::run::faults::triggers::announce;
use crate::run::faults::{cut, freeze, kill, terminate};
use crate::run::service::handover;
use crate::run::unit::context::UnitContext;
use crate::run::unit::subject;

const RECENT_EVENTS: usize = 200;
const DEFAULT_DURATION: Duration = Duration::from_secs(2);
/// How long a step waits for a reaction that confirms it.
const REACTION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the proxy may take to act on a released frame whose connection is still open.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(2);

/// The proof that a fault is over. An error makes the unit inconclusive.
pub(super) type Healing = Result<String, EnvError>;

/// A step between its trigger and its healing.
pub(super) struct ActiveStep {
    pub context: Arc<UnitContext>,
    pub id: String,
    pub step: Step,
    /// The first event of its frame.
    event: Option<String>,
}

/// Runs a step in the background. `frame` is the receipt of the frame that triggered it.
pub(super) fn start(
    context: &Arc<UnitContext>,
    entry: ScheduledStep,
    process: Option<Process>,
    frame: Option<FaultStage>,
) {
    let event = match &frame {
        Some(FaultStage::FrameInjected { events, .. }) => events.first().cloned(),
        _ => None,
    };
    let step = ActiveStep { context: Arc::clone(context), id: entry.id, step: entry.step, event };
    step.injection().record_trigger(step.event.clone());
    if let Some(frame) = frame {
        step.injection().record(frame);
    }
    announce(context, &step.id);
    context.spawn(|_| async move {
        let healing = step.run(process.as_ref()).await;
        if let Err(error) = &healing {
            step.context.progress().halt(format!("fault {} was not healed: {error}", step.id));
        }
        step.injection().record_healing(healing);
    });
}

/// Finishes the step, even when the unit is aborted, so that no connection keeps waiting for the
/// step.
impl Drop for ActiveStep {
    fn drop(&mut self) {
        self.release_frame();
        let mut state = self.context.progress().chaos.lock();
        state.awaiting_request.remove(&self.id);
        state.scheduler.finish(&self.id);
    }
}

impl ActiveStep {
    async fn run(&self, process: Option<&Process>) -> Healing {
        if let Some(process) = process {
            self.context.wait_until_registered(process).await;
        }
        if self.step.at == Some(StepFrame::AfterAck) && self.wait_for_proxy().await != Some(1) {
            return self.record_not_injected("the connection closed before the ACK was forwarded");
        }
        if let Some((cluster, role)) =
            self.context.server.cluster().zip(self.step.fault.lost_role())
        {
            return self.lose_node(cluster, role).await;
        }
        let target = || process.ok_or_else(|| EnvError::new(&self.id, "no target process"));
        match self.step.fault {
            StepKind::Kill | StepKind::Terminate | StepKind::ScaleDown => {
                self.stop_and_restart(target()?).await
            }
            StepKind::Freeze => self.freeze(target()?).await,
            StepKind::Stall => self.stall(target()?).await,
            StepKind::DropFrame | StepKind::DelayFrame => self.hold_frame(target()?).await,
            StepKind::ScaleUp => self.scale_up().await,
            StepKind::Cut => self.cut(process).await,
            StepKind::Outage => self.cut(None).await,
            StepKind::Duplicate => self.publish_duplicate().await,
            StepKind::BrokerRestart | StepKind::LeaderLoss => self.restart_broker().await,
            StepKind::DatabaseRestart => self.restart_database().await,
            StepKind::Unload => self.unload().await,
            StepKind::MoveTopic => self.move_topic().await,
            StepKind::Http => self.disrupt_call().await,
            StepKind::Partition => self.partition().await,
            // Every other kind is an action of the proxy on a request.
            _ => self.fail_request().await,
        }
    }

    pub(crate) fn injection(&self) -> Injection<'_> {
        Injection::new(&self.id, self.context.as_ref())
    }

    /// Ends a step that could not be injected, for example because of another fault.
    pub(crate) fn record_not_injected(&self, reason: &str) -> Healing {
        self.injection().record_action("not injected", Err(reason.to_owned()));
        Ok(String::from("nothing to heal"))
    }

    /// Lets the proxy continue with the frame that triggered the step.
    pub(crate) fn release_frame(&self) {
        let released = &self.context.progress().chaos.released;
        released.send_if_modified(|step_ids| step_ids.insert(self.id.clone()));
    }

    /// Keeps the fault active for its duration, or until the schedule ends.
    pub(crate) async fn stay_active(&self) -> Duration {
        let default = match self.step.fault {
            StepKind::Kill | StepKind::Terminate => Duration::ZERO,
            StepKind::Outage => Duration::from_secs(DEFAULT_OUTAGE_S),
            _ => DEFAULT_DURATION,
        };
        let started = Instant::now();
        tokio::select! {
            () = wait::sleep_until(started + to_duration(self.step.lasts).unwrap_or(default)) => {}
            () = self.context.progress().chaos.ended() => {}
        }
        started.elapsed()
    }

    pub(crate) async fn wait_for_reaction(&self, has_reacted: impl Fn() -> bool) -> bool {
        let chaos = &self.context.progress().chaos;
        wait_at_most(REACTION_TIMEOUT, || has_reacted() || chaos.has_ended()).await;
        has_reacted()
    }

    /// How many copies of its frame the proxy forwarded; `None` if the connection closed first.
    async fn wait_for_proxy(&self) -> Option<u32> {
        let copies = || match self.context.progress().chaos.lock().trigger_receipts.get(&self.id) {
            Some(FaultStage::FrameInjected { passed, .. }) => Some(*passed),
            _ => None,
        };
        wait_at_most(FORWARD_TIMEOUT, || copies().is_some()).await;
        copies()
    }

    async fn stop(&self, process: &Process) -> Result<(), EnvError> {
        if self.step.fault == StepKind::Kill {
            kill::inject(self.injection(), process).await?;
        } else {
            terminate::signal(self.injection(), process)?;
            self.release_frame();
            terminate::reap(self.injection(), process).await?;
        }
        self.release_frame();
        // A service's session timeout is usually 45 s, and it may not have left its group.
        handover::evict(&self.context, self.context.worker_name(process)).await;
        Ok(())
    }

    pub(crate) async fn start_process(&self, process: &Process) -> Healing {
        // The lock excludes a restart by the supervisor, and a database outage.
        let _supervised = self.context.progress().supervisor.supervised.lock().await;
        if self.context.started_process(process).is_none() {
            let name = self.context.worker_name(process);
            subject::start_process(&self.context, name, process.clone()).await?;
        }
        Ok(format!("{process} was started"))
    }

    async fn stop_and_restart(&self, process: &Process) -> Healing {
        if let Err(error) = self.stop(process).await {
            // Another fault may have made it exit first.
            self.context.wait_for_exit(process, Instant::now() + REACTION_TIMEOUT).await?;
            self.record_not_injected(&error.to_string())?;
        }
        self.stay_active().await;
        let next = Process { incarnation: process.incarnation + 1, ..process.clone() };
        self.start_process(&next).await
    }

    async fn scale_up(&self) -> Healing {
        let progress = self.context.progress();
        let name = self.context.unit.chaos().map_or("", |spec| &spec.worker);
        let number = self.context.process_count(name) + progress.chaos.next_instance();
        let process = Process { worker: format!("{name}-{number}"), incarnation: 1 };
        progress.chaos.lock().scheduler.reserve(&self.id, &process);
        progress.supervisor.retire(&process);
        self.start_process(&process).await?;
        self.release_frame();
        let has_exited = || progress.exit_status(&process).is_some();
        self.wait_for_reaction(|| progress.is_ready(&process) || has_exited()).await;
        let outcome = if progress.is_ready(&process) {
            Ok(format!("{process} subscribed"))
        } else {
            Err(format!("{process} did not subscribe"))
        };
        self.injection().record_action("scale up", outcome);
        self.stay_active().await;
        if self.stop(&process).await.is_err() {
            self.context.wait_for_exit(&process, Instant::now() + REACTION_TIMEOUT).await?;
        }
        Ok(format!("{process} has exited"))
    }

    async fn freeze(&self, process: &Process) -> Healing {
        // The frame stays held, as if the process had stopped just before it.
        let frozen = async {
            self.stay_active().await;
            Ok(Ok(String::from("the fault was healed")))
        };
        let thawed = freeze::inject(self.injection(), process, frozen).await?;
        thawed.or_else(|error| {
            let exit = self.context.progress().exit_status(process).ok_or(error)?;
            Ok(format!("{process} exited with {exit}"))
        })
    }

    async fn stall(&self, slow: &Process) -> Healing {
        let context = &self.context;
        let progress = context.progress();
        let started = Instant::now();
        let is_peer = |process: &Process| context.worker_name(process) == context.worker_name(slow);
        let is_redelivered =
            |event: &String| progress.later_receivers(event, slow).iter().any(is_peer);
        let mut held: Vec<String> = self.event.iter().cloned().collect();
        if held.is_empty() {
            // The frame names no event, so any recent delivery to the process may be the one.
            held.extend(
                (1..=progress.feed.planned_count()).rev().take(RECENT_EVENTS).map(event_id),
            );
            held.retain(|event| progress.has_received(slow, event) && !is_redelivered(event));
        }
        handover::disconnect(context, slow);
        let destination = context.worker_spec(slow).and_then(|spec| spec.destination.as_ref());
        if let Some(group) = destination.and_then(|name| context.names.destinations.get(name)) {
            handover::evict_group(context, group.clone()).await;
        }
        let outcome = if self.wait_for_reaction(|| held.iter().any(is_redelivered)).await {
            Ok(String::from("after a redelivery to another process"))
        } else {
            Err(String::from("the wait for a redelivery ended"))
        };
        self.stay_active().await;
        self.injection().record_hold(slow, started.elapsed(), outcome);
        context.heal(ServerRole::Broker, Some(slow));
        self.release_frame();
        self.wait_for_proxy().await;
        Ok(String::from("the frame was released"))
    }

    async fn hold_frame(&self, process: &Process) -> Healing {
        let held_for = self.stay_active().await;
        self.release_frame();
        let outcome = match (self.step.fault, self.wait_for_proxy().await) {
            (StepKind::DropFrame, Some(0)) => Ok("it was discarded and its connection reset"),
            (StepKind::DelayFrame, Some(1)) => Ok("it was forwarded"),
            _ => Err("its connection was closed or blocked"),
        };
        let outcome = outcome.map(String::from).map_err(String::from);
        self.injection().record_hold(process, held_for, outcome);
        Ok(String::from("the frame was released"))
    }

    async fn cut(&self, process: Option<&Process>) -> Healing {
        let how = self.step.cut.unwrap_or(NetworkFault::Refused);
        let active = async {
            self.release_frame();
            self.stay_active().await;
        };
        cut::inject(self.injection(), self.step.link(), process, how, active).await;
        Ok(String::from("the proxy forwards traffic again"))
    }

    async fn fail_request(&self) -> Healing {
        let Some(action) = self.step.frame_action() else {
            return self.record_not_injected("the step names no error");
        };
        let context = &self.context;
        let chaos = &context.progress().chaos;
        // Only a client that reconnects sends a lookup.
        let needs_reconnect = action.fails_requests(ServerKind::Pulsar, "LookupTopic");
        if needs_reconnect {
            let disrupted = context.traffic(ServerRole::Broker).met;
            context.cut(ServerRole::Broker, None, NetworkFault::Refused);
            self.wait_for_reaction(|| context.traffic(ServerRole::Broker).met > disrupted).await;
        }
        chaos.lock().awaiting_request.insert(self.id.clone(), self.step.clone());
        if needs_reconnect {
            context.heal(ServerRole::Broker, None);
        }
        self.release_frame();
        let receipt = || chaos.lock().request_receipts.get(&self.id).cloned();
        self.wait_for_reaction(|| receipt().is_some()).await;
        let Some(receipt) = receipt() else {
            let error = action.error_name().unwrap_or_default();
            return self.record_not_injected(&format!("no request could be answered with {error}"));
        };
        self.injection().record(receipt);
        if self.step.lasts.is_some() {
            let lasted_ms = wait::millis(self.stay_active().await);
            self.injection().record(FaultStage::OutageEnded { lasted_ms });
        }
        Ok(format!("later requests reach the {}", serialized_name(&self.step.link())))
    }
}
