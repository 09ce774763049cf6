//! Injects and heals one step of a schedule, and records its receipt.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::agenda::Entry;
use super::{length, within};
use crate::brokers::kafka::members;
use crate::env::EnvError;
use crate::evidence::event::{Event, FaultStage, FaultStep, Process};
use crate::faults::ground::Ground;
use crate::faults::terminate;
use crate::names::ServerKind;
use crate::names::event_id::event_id;
use crate::reports::progress::ProgressEvent;
use crate::run::context::UnitContext;
use crate::run::{handover, proxies, staff};
use crate::spec::chaos::{Aim, Kind, Step};
use crate::spec::cut::{HowCut, Server};
use crate::wait;

const RECENT_EVENTS: usize = 200;
const LASTS: Duration = Duration::from_secs(2);
/// How long a step waits for a reaction that confirms it.
const REACTION: Duration = Duration::from_secs(15);
/// How long the proxy may take to act on a released frame whose connection is still open.
const FORWARDING: Duration = Duration::from_secs(2);

/// The proof that a fault is over. An error makes the unit inconclusive.
pub(super) type Healing = Result<String, EnvError>;

pub(super) struct Injection {
    pub stage: Arc<UnitContext>,
    id: String,
    pub step: Step,
    /// The first event of its frame.
    event: Option<String>,
}

/// Runs a step beside the phase. `frame` is the receipt of the frame that triggered it.
pub(super) fn start(
    stage: &Arc<UnitContext>,
    entry: Entry,
    process: Option<Process>,
    frame: Option<FaultStage>,
) {
    let event = match &frame {
        Some(FaultStage::FrameStruck { events, .. }) => events.first().cloned(),
        _ => None,
    };
    let own = Injection { stage: Arc::clone(stage), id: entry.id, step: entry.step, event };
    own.record(FaultStage::Triggered { process: None, point: None, event: own.event.clone() });
    if let Some(frame) = frame {
        own.record(frame);
    }
    let (unit, fault) = (stage.unit.id.clone(), own.id.clone());
    let _ = stage.notices.send(ProgressEvent::FaultStruck { unit, fault });
    stage.spawn(|_| async move {
        let healing = own.run(process.as_ref()).await;
        let (verified, proof) = (healing.is_ok(), healing.unwrap_or_else(|e| e.to_string()));
        if !verified {
            own.stage.board.halt(format!("fault {} was not healed: {proof}", own.id));
        }
        own.record(FaultStage::Healed { proof, verified });
    });
}

/// Also when the unit is aborted, so that no connection keeps waiting for the step.
impl Drop for Injection {
    fn drop(&mut self) {
        self.release();
        self.stage.board.chaos.lock().agenda.finish(&self.id);
    }
}

impl Injection {
    async fn run(&self, process: Option<&Process>) -> Healing {
        if let Some(process) = process {
            proxies::registered(&self.stage, process).await;
        }
        if self.step.at == Some(Aim::AfterAck) && self.forwarded().await != Some(1) {
            return self.missed("the connection closed before the ACK was forwarded");
        }
        let target = || process.ok_or_else(|| EnvError::new(&self.id, "no target process"));
        match self.step.fault {
            Kind::Kill | Kind::Terminate | Kind::ScaleDown => self.replace(target()?).await,
            Kind::Freeze => self.freeze(target()?).await,
            Kind::Stall => self.stall(target()?).await,
            Kind::DropFrame | Kind::DelayFrame => self.hold_frame(target()?).await,
            Kind::ScaleUp => self.scale_up().await,
            Kind::Cut => self.cut(process).await,
            Kind::ErrorResponse => self.answer_with_error().await,
            Kind::BrokerRestart | Kind::LeaderLoss => self.restart_broker().await,
            Kind::DatabaseRestart => self.restart_database().await,
            Kind::Unload => self.unload().await,
            Kind::Partition => self.partition().await,
        }
    }

    pub fn record(&self, stage: FaultStage) {
        self.stage.recorder.record(Event::Fault(FaultStep { fault: self.id.clone(), stage }));
    }

    pub fn record_action(&self, action: &str, outcome: Result<String, String>) {
        let (took_effect, answer) = (outcome.is_ok(), outcome.unwrap_or_else(|why| why));
        self.record(FaultStage::Administered { action: action.to_owned(), answer, took_effect });
    }

    fn record_hold(&self, process: &Process, held: Duration, until: &str, reached: bool) {
        let (process, held_us) = (process.clone(), wait::millis(held) * 1000);
        self.record(FaultStage::Held { process, held_us, until: until.to_owned(), reached });
    }

    /// Ends a step that could not be injected, for example because of another fault.
    pub fn missed(&self, why: &str) -> Healing {
        self.record_action("not injected", Err(why.to_owned()));
        Ok(String::from("nothing to heal"))
    }

    /// Lets the proxy go on with the frame that triggered the step.
    pub fn release(&self) {
        self.stage.board.chaos.released.send_if_modified(|all| all.insert(self.id.clone()));
    }

    /// Keeps the fault active for its duration, or until the schedule ends.
    pub async fn last(&self) -> Duration {
        let is_instant = matches!(self.step.fault, Kind::Kill | Kind::Terminate);
        let usual = if is_instant { Duration::ZERO } else { LASTS };
        let began = Instant::now();
        tokio::select! {
            () = wait::late(began + length(self.step.lasts).unwrap_or(usual)) => {}
            () = self.stage.board.chaos.ended() => {}
        }
        began.elapsed()
    }

    async fn reaction(&self, is_seen: impl Fn() -> bool) -> bool {
        within(REACTION, || is_seen() || self.stage.board.chaos.has_ended()).await;
        is_seen()
    }

    fn struck(&self, is_error: bool) -> Option<FaultStage> {
        self.stage.board.chaos.lock().struck.get(&(self.id.clone(), is_error)).cloned()
    }

    /// How many copies of its frame the proxy forwarded; `None` if the connection closed first.
    async fn forwarded(&self) -> Option<u32> {
        within(FORWARDING, || self.struck(false).is_some()).await;
        let Some(FaultStage::FrameStruck { passed, .. }) = self.struck(false) else { return None };
        Some(passed)
    }

    async fn stop(&self, process: &Process) -> Result<(), EnvError> {
        let stage = self.stage.as_ref();
        if self.step.fault == Kind::Kill {
            let exit = stage.kill(process).await?;
            self.record(FaultStage::Killed { process: process.clone(), signal: 9, exit });
        } else {
            terminate::signal(&self.id, process, stage)?;
            self.release();
            terminate::reap(&self.id, process, stage).await?;
        }
        self.release();
        // A service's session timeout is usually 45 s, and it may not have left its group.
        handover::evict(stage, stage.worker_name(process)).await;
        Ok(())
    }

    async fn launch(&self, process: &Process) -> Healing {
        // The lock excludes a restart by the supervisor, and a database outage.
        let _supervised = self.stage.board.programs.supervised.lock().await;
        if self.stage.started_process(process).is_none() {
            let name = self.stage.worker_name(process);
            staff::start_process(&self.stage, name, process.clone()).await?;
        }
        Ok(format!("{process} was started"))
    }

    async fn replace(&self, process: &Process) -> Healing {
        if let Err(error) = self.stop(process).await {
            // Another fault may have made it exit first.
            self.stage.wait_for_exit(process, Instant::now() + REACTION).await?;
            self.missed(&error.to_string())?;
        }
        self.last().await;
        self.launch(&Process { incarnation: process.incarnation + 1, ..process.clone() }).await
    }

    async fn scale_up(&self) -> Healing {
        let (stage, board) = (&self.stage, &self.stage.board);
        let name = stage.unit.chaos().map_or("", |spec| &spec.worker);
        let number = stage.processes_of(name) + board.chaos.next_instance();
        let process = Process { worker: format!("{name}-{number}"), incarnation: 1 };
        board.chaos.lock().agenda.reserve(&self.id, &process);
        board.programs.retire(&process);
        self.launch(&process).await?;
        let has_exited = || board.exit_status(&process).is_some();
        self.release();
        self.reaction(|| board.is_ready(&process) || has_exited()).await;
        let outcome = match board.is_ready(&process) {
            true => Ok(format!("{process} subscribed")),
            false => Err(format!("{process} did not subscribe")),
        };
        self.record_action("scale up", outcome);
        self.last().await;
        if self.stop(&process).await.is_err() {
            stage.wait_for_exit(&process, Instant::now() + REACTION).await?;
        }
        Ok(format!("{process} has exited"))
    }

    async fn freeze(&self, process: &Process) -> Healing {
        let frozen = self.stage.freeze(process).await;
        let (stopped, proof) = (frozen.is_ok(), frozen.unwrap_or_else(|e| e.to_string()));
        self.record(FaultStage::Frozen { process: process.clone(), proof, stopped });
        // The frame stays held, as if the process had stopped just before it.
        let held = self.last().await;
        self.record_hold(process, held, "the fault was healed", stopped);
        self.stage.thaw(process).await.or_else(|error| {
            let exit = self.stage.board.exit_status(process).ok_or(error)?;
            Ok(format!("{process} exited with {exit}"))
        })
    }

    async fn stall(&self, slow: &Process) -> Healing {
        let (stage, began) = (&self.stage, Instant::now());
        let is_peer = |other: &Process| stage.worker_name(other) == stage.worker_name(slow);
        let is_moved =
            |event: &String| stage.board.later_receivers(event, slow).iter().any(is_peer);
        let mut held: Vec<String> = self.event.iter().cloned().collect();
        if held.is_empty() {
            // The frame names no event, so any recent delivery to the process may be the one.
            let recent = (1..=stage.board.feed.planned()).rev().take(RECENT_EVENTS).map(event_id);
            held.extend(recent.filter(|own| stage.board.has_received(slow, own) && !is_moved(own)));
        }
        // Pulsar redelivers when a connection closes. A Kafka member must not rejoin meanwhile.
        let assigns = stage.unit.broker.semantics().assigns_partitions;
        let how = if assigns { HowCut::Silent } else { HowCut::HalfOpen };
        stage.cut(Server::Broker, Some(slow), how);
        let destination = stage.worker_spec(slow).and_then(|spec| spec.destination.as_ref());
        let group = destination.and_then(|own| stage.names.destinations.get(own));
        if let Some(group) = group.filter(|_| assigns)
            && let Ok(members @ 1..) = members::evict(&staff::broker_url(stage), group).await
        {
            stage.recorder.record(Event::Evicted { group: group.clone(), members });
        }
        let reached = self.reaction(|| held.iter().any(is_moved)).await;
        self.last().await;
        let until = match reached {
            true => "after a redelivery to another process",
            false => "the wait for a redelivery ended",
        };
        self.record_hold(slow, began.elapsed(), until, reached);
        stage.mend(Server::Broker, Some(slow));
        self.release();
        self.forwarded().await;
        Ok(String::from("the frame was released"))
    }

    async fn hold_frame(&self, process: &Process) -> Healing {
        let held = self.last().await;
        self.release();
        let (until, reached) = match (self.step.fault, self.forwarded().await) {
            (Kind::DropFrame, Some(0)) => ("it was discarded and its connection reset", true),
            (Kind::DelayFrame, Some(1)) => ("it was forwarded", true),
            _ => ("its connection was closed or blocked", false),
        };
        self.record_hold(process, held, until, reached);
        Ok(String::from("the frame was released"))
    }

    async fn cut(&self, process: Option<&Process>) -> Healing {
        let (link, how) = (self.step.link(), self.step.cut.unwrap_or(HowCut::Refused));
        let earlier = self.stage.traffic(link);
        self.stage.cut(link, process, how);
        self.release();
        let lasted_ms = wait::millis(self.last().await);
        let later = self.stage.traffic(link);
        self.stage.mend(link, process);
        let (connections, bytes) = (later.met - earlier.met, later.slowed - earlier.slowed);
        self.record(match how {
            HowCut::Slow(_) => FaultStage::Slowed { connections, bytes, lasted_ms },
            _ => FaultStage::Cut { connections, lasted_ms },
        });
        Ok(String::from("the proxy forwards traffic again"))
    }

    async fn answer_with_error(&self) -> Healing {
        let Some(error) = self.step.error else { return self.missed("the step names no error") };
        let stage = &self.stage;
        // Only a client that reconnects sends these requests.
        if error.server() == ServerKind::Pulsar && error.requests().contains(&"LookupTopic") {
            let earlier = stage.traffic(Server::Broker).met;
            stage.cut(Server::Broker, None, HowCut::Refused);
            self.reaction(|| stage.traffic(Server::Broker).met > earlier).await;
        }
        stage.board.chaos.lock().error = Some((self.id.clone(), error));
        stage.mend(Server::Broker, None);
        self.release();
        self.reaction(|| self.struck(true).is_some()).await;
        stage.board.chaos.lock().error = None;
        let Some(receipt) = self.struck(true) else {
            return self.missed(&format!("no request could be answered with {error}"));
        };
        self.record(receipt);
        Ok(String::from("later requests reach the broker"))
    }
}
