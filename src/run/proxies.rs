//! The links of a unit while it runs: whose a connection is, what faults do to it and its frames.
//! Frames of the unit's workers come in; strikes and their receipts come out.
//! It must never hold a connection up that no fault of the unit wants.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use async_trait::async_trait;

use super::chaos::proxy;
use super::context::{LOOK_EVERY, UnitContext};
use super::frame_buffer::Frames;
use super::servers::Server;
use super::{consumption, handover, nemesis, workload};
use crate::checks::Need;
use crate::env::Traffic;
use crate::env::link::{Condition, Does, Lane, Owner, Pace, Strike, Whose};
use crate::env::sockets::Holder;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, FaultStage, FaultStep, FrameSeen, Process};
use crate::faults::FaultSpec;
use crate::faults::cut::{HowCut, Server as Behind};
use crate::faults::frame::{FrameAction, Since, Which};
use crate::faults::ground::Ground;
use crate::names::{ACK, Cause, Role, ServerKind, goes_by};
use crate::reports::progress::ProgressEvent;
use crate::wait::{self, Seen};
use crate::wire::{self, Frame, Glimpse, Resource, Way};

/// The unit's lanes on the links to its two servers.
#[derive(Debug)]
pub struct UnitProxies {
    broker: Arc<Lane>,
    database: Arc<Lane>,
    frames: Frames,
}

impl UnitProxies {
    /// Takes a lane on both links, if there are faults to be seen there, or a check needs one.
    pub fn open(stage: &Arc<UnitContext>) {
        let has_program = stage.unit.workers.values().any(|spec| spec.program.is_some());
        let is_followed =
            has_program || stage.unit.records.is_some() || stage.unit.needs(Need::Statements);
        if is_followed || !stage.unit.faults.is_empty() {
            let lane = |server: &Server| server.lane(Box::new(Wire(Arc::downgrade(stage))));
            let (broker, database) = (lane(&stage.server), lane(&stage.database));
            let _ = stage.lanes.set(Self { broker, database, frames: Frames::default() });
        }
    }

    /// Writes down what passed around the faults.
    pub fn record_frames(&self, recorder: &Recorder) {
        for frame in self.frames.around(&recorder.triggered()) {
            recorder.record(Event::FrameSeen(frame));
        }
    }

    fn of(&self, link: Behind) -> &Lane {
        match link {
            Behind::Broker => &self.broker,
            Behind::Database => &self.database,
        }
    }

    /// Puts the connections of one process, or of all, into the condition of a cut.
    pub fn cut(&self, link: Behind, process: Option<&Process>, how: HowCut) {
        let condition = match how {
            HowCut::Refused => Condition::Refused,
            HowCut::Silent => Condition::Silent,
            HowCut::SilentToServer => Condition::SilentTo(Way::ToServer),
            HowCut::SilentToWorker => Condition::SilentTo(Way::ToWorker),
            HowCut::HalfOpen => Condition::HalfOpen,
            HowCut::Slow(pace) => {
                Condition::Slow(Pace { bytes: pace.bytes_per_s, piece: pace.piece_bytes })
            }
        };
        self.of(link).set(whose(process), condition);
    }

    /// Makes them whole again.
    pub fn heal(&self, link: Behind, process: Option<&Process>) {
        self.of(link).set(whose(process), Condition::Whole);
    }

    /// Takes a process from its servers: to them it is dead.
    fn part(&self, process: &Process) {
        for lane in [&self.broker, &self.database] {
            lane.set(Whose::Of(process.clone()), Condition::Parted);
        }
    }

    /// Lets its connections go, now that it is dead to itself.
    fn bury(&self, process: &Process) {
        for lane in [&self.broker, &self.database] {
            lane.set(Whose::Of(process.clone()), Condition::Whole);
        }
    }

    /// What was seen of the unit's connections to a server.
    pub fn traffic(&self, link: Behind) -> Traffic {
        self.of(link).traffic()
    }
}

/// Whether a frame is a statement for the database.
fn is_statement(kind: &str) -> bool {
    let message = kind.split('+').next();
    matches!(message, Some("Begin" | "Commit" | "Execute" | "Query" | "Rollback"))
}

/// Whether a frame asks for messages, which needs a subscription or a partition.
fn is_fetch(kind: &str) -> bool {
    matches!(kind, "FetchRequest" | "ShareFetchRequest" | "Flow")
}

/// What a frame that goes on tells of a program.
fn tells(stage: &UnitContext, process: &Process, frame: &Frame) {
    consumption::observe(stage, process, frame);
    if is_fetch(&frame.kind) {
        note_ready(stage, process);
    }
    if wire::is_delivery(&frame.kind) {
        for event in planned(stage, frame) {
            if !stage.board.has_received(process, &event) {
                stage.board.programs.note_progress();
            }
            let seen = Event::Delivered { process: process.clone(), event: event.clone() };
            stage.recorder.record(seen);
            nemesis::delivered(stage, process.clone(), &event);
        }
    }
}

fn note_ready(stage: &UnitContext, process: &Process) {
    if !stage.board.is_ready(process) {
        stage.recorder.record(Event::Subscribed { process: process.clone() });
        stage.board.note_ready(process.clone());
        stage.deadline.went_forward();
    }
}

/// A program can connect before its start has returned, so it is identified by its mark.
fn marked_program(stage: &UnitContext, holder: &Holder) -> Option<Process> {
    let own = holder.mark.as_ref()?.strip_prefix(&stage.mark)?.strip_prefix('/')?;
    let (worker, incarnation) = own.rsplit_once('/')?;
    let process = Process { worker: worker.to_owned(), incarnation: incarnation.parse().ok()? };
    (!stage.speaks(&process) && process.is_of(stage.worker_name(&process))).then_some(process)
}

/// Waits until a process that has sent a frame can be signalled.
pub(super) async fn registered(stage: &UnitContext, process: &Process) {
    // If it never can, the fault reports that.
    let _ = wait::until("the start of a program", stage.deadline(), LOOK_EVERY, || async {
        stage.started_process(process).map_or(Seen::NotYet(String::new()), |_| Seen::Done(()))
    })
    .await;
}

fn whose(process: Option<&Process>) -> Whose {
    process.cloned().map_or(Whose::All, Whose::Of)
}

/// The unit behind its lanes. It does not keep the unit alive.
struct Wire(Weak<UnitContext>);

#[async_trait]
impl Owner for Wire {
    fn process_of(&self, holder: &Holder) -> Option<Process> {
        let stage = self.0.upgrade()?;
        let live = stage.running_processes().into_iter().find(|worker| worker.has(holder));
        let process =
            live.map(|own| own.process.clone()).or_else(|| marked_program(&stage, holder))?;
        if !stage.speaks(&process) && stage.role(&process) != Some(Role::Consumer) {
            note_ready(&stage, &process);
        }
        Some(process)
    }

    fn wants(&self, server: ServerKind) -> BTreeSet<String> {
        let Some(stage) = self.0.upgrade() else { return BTreeSet::new() };
        let follows = |fault: &FaultSpec| {
            matches!(fault.awaited_frame(), Some((_, Which::Since(_) | Which::During(_))))
                || parts(fault)
                || handover::target(fault).is_some()
        };
        if stage.unit.records.is_some() || stage.unit.faults.iter().any(follows) {
            // The beginning of an exchange is to be seen, and nothing may pass at its end.
            return wire::kinds(server).into_iter().collect();
        }
        let struck = stage.unit.faults.iter().filter_map(|fault| {
            let (names, _) = fault.awaited_frame()?;
            names.get(&server)
        });
        let kinds = |name: &String| {
            let name = name.clone();
            wire::kinds(server).into_iter().filter(move |kind| goes_by(kind, &name))
        };
        // A service that still sends statements may have work pending.
        let counts = server == ServerKind::Postgres
            && (stage.unit.needs(Need::Statements) || stage.unit.state().is_some());
        let has_program = stage.unit.workers.values().any(|spec| spec.program.is_some());
        let observed = wire::kinds(server).into_iter().filter(|kind| {
            counts && is_statement(kind)
                || stage.unit.chaos().is_some_and(|spec| proxy::wants(spec, server, kind))
                || has_program
                    && (is_fetch(kind) || wire::is_delivery(kind) || consumption::wants(kind))
        });
        struck.flat_map(kinds).chain(observed).collect()
    }

    fn asked_for(&self, process: &Process, resource: Resource) {
        if let Some(stage) = self.0.upgrade().filter(|stage| !stage.speaks(process)) {
            stage.board.programs.note_asked(stage.worker_name(process), resource);
        }
    }

    fn watches(&self, server: ServerKind) -> bool {
        let has_faults = |stage: Arc<UnitContext>| !stage.unit.faults.is_empty();
        server != ServerKind::Postgres && self.0.upgrade().is_some_and(has_faults)
    }

    fn saw(&self, server: ServerKind, process: &Process, way: Way, frames: Vec<Glimpse>) {
        let Some(stage) = self.0.upgrade().filter(|_| server != ServerKind::Postgres) else {
            return;
        };
        let Some(UnitProxies { frames: kept, .. }) = stage.lanes.get() else { return };
        for Glimpse { kind, mut events, bytes } in frames {
            events.retain(|event| workload::is_planned(event, stage.unit.workload.events));
            if events.is_empty() {
                continue;
            }
            let (process, bytes, seen_us) = (process.clone(), bytes as u64, 0);
            let to_server = way == Way::ToServer;
            let frame = FrameSeen { seen_us, process, to_server, frame: kind, events, bytes };
            kept.keep(|| stage.recorder.now_us(), frame);
        }
    }

    fn strike(&self, server: ServerKind, from: &Process, frame: &Frame) -> Option<Strike> {
        let stage = self.0.upgrade()?;
        if server == ServerKind::Postgres && is_statement(&frame.kind) {
            stage.board.note_statement(from);
        }
        if let Some(strike) = proxy::strike(&stage, server, from, frame) {
            return Some(strike);
        }
        let worker = stage.worker_name(from);
        if stage.unit.records.as_deref() == Some(worker) {
            record_passed(&stage, server, from, frame);
        }
        let faults = stage.unit.faults.iter().filter(|fault| fault.awaited() == Some(worker));
        // Each of them counts every frame, also those over which another one strikes.
        let due: Vec<_> = faults.filter(|fault| is_due(&stage, fault, server, frame)).collect();
        let Some(due) = due.into_iter().find(|fault| fires(&stage, fault)) else {
            if !stage.speaks(from) {
                tells(&stage, from, frame);
            }
            return None;
        };
        // Now, while the connection is there: a process may end with what this frame tells it.
        if !stage.board.is_fault_finished(due.id()) {
            stage.sample_sockets(due.id());
        }
        stage.board.note_affected_process(due.id(), from);
        let does = does(due, stage.unit.scope.ack_timeout_ms);
        Some(Strike { fault: due.id().to_owned(), does })
    }

    async fn hold(&self, strike: &Strike, process: &Process, frame: &Frame) {
        let Some(stage) = self.0.upgrade() else { return };
        let Some(fault) = fault_of(&stage, strike) else {
            return proxy::hold(&stage, strike).await;
        };
        registered(&stage, process).await;
        let held = match fault {
            FaultSpec::Frame(spec) if spec.action == FrameAction::HandOver => {
                let event = workload::event_id(spec.which.event().unwrap_or(1));
                handover::hand_over(&stage, &spec.id, process, &event).await
            }
            _ => fault.action().frame_held(process, &frame.events, stage.as_ref()).await,
        };
        if let Err(error) = held {
            nemesis::trouble(&stage, Cause::RunnerError, fault.id(), error.to_string());
        }
    }

    fn struck(&self, strike: Strike, process: &Process, frame: &Frame, passed: u32) {
        let Some(stage) = self.0.upgrade() else { return };
        if fault_of(&stage, &strike).is_none() {
            return proxy::struck(&stage, strike, process, frame, passed);
        }
        let is_parted = matches!(strike.does, Does::PartBefore | Does::PartAfter);
        let lanes = is_parted.then(|| stage.lanes.get()).flatten();
        lanes.iter().for_each(|lanes| lanes.part(process));
        let events = planned(&stage, frame);
        record(&stage, &strike.fault, process, frame, &events, passed);
        if !stage.speaks(process) {
            (0..passed).for_each(|_| tells(&stage, process, frame));
        }
        // Whoever is handed events over this frame may never hear of them.
        let hands_over = wire::is_delivery(&frame.kind);
        let events = if hands_over { Vec::new() } else { events };
        let process = process.clone();
        stage.spawn(|stage| async move {
            let Some(fault) = fault_of(&stage, &strike) else { return };
            registered(&stage, &process).await;
            let follows = fault.action().frame_struck(&process, &events, stage.as_ref());
            if let Err(error) = follows.await {
                nemesis::trouble(&stage, Cause::RunnerError, fault.id(), error.to_string());
            }
            if let Some(lanes) = stage.lanes.get().filter(|_| is_parted) {
                lanes.bury(&process);
            }
            if !stage.board.is_fault_finished(fault.id()) {
                let (unit, id) = (stage.unit.id.clone(), fault.id().to_owned());
                let _ = stage.notices.send(ProgressEvent::FaultStruck { unit, fault: id });
                stage.board.note_fault_finished(fault.id());
            }
        });
    }
}

fn fault_of<'a>(stage: &'a UnitContext, strike: &Strike) -> Option<&'a FaultSpec> {
    stage.unit.faults.iter().find(|fault| fault.id() == strike.fault)
}

/// What the link does to the frame that a fault has waited for.
fn does(fault: &FaultSpec, ack_timeout_ms: Option<u64>) -> Does {
    // Any other fault takes the server with it.
    let FaultSpec::Frame(spec) = fault else { return Does::HoldAndSever };
    match spec.action {
        FrameAction::Drop => Does::Drop,
        FrameAction::Duplicate => Does::Duplicate,
        FrameAction::Delay(_) => Does::Delay(spec.delay(ack_timeout_ms).unwrap_or_default()),
        FrameAction::Sever => Does::SeverBefore,
        FrameAction::SeverAfter => Does::SeverAfter,
        FrameAction::Hold => Does::Hold,
        FrameAction::Swallow => Does::HoldAndSever,
        FrameAction::Terminate | FrameAction::HandOver => Does::Pause,
        FrameAction::Forget => Does::Forget,
        FrameAction::Error(error) => Does::Error(error),
        FrameAction::DieBefore => Does::PartBefore,
        FrameAction::DieAfter => Does::PartAfter,
    }
}

fn parts(fault: &FaultSpec) -> bool {
    matches!(fault, FaultSpec::Frame(spec) if spec.action.parts())
}

/// Whether the fault strikes now, and not over an earlier frame.
fn fires(stage: &UnitContext, fault: &FaultSpec) -> bool {
    let is_first = stage.board.mark_triggered(fault.id());
    is_first || matches!(fault.awaited_frame(), Some((_, Which::Every)))
}

/// Whether this is a frame that the fault waits for.
fn is_due(stage: &UnitContext, fault: &FaultSpec, server: ServerKind, frame: &Frame) -> bool {
    let Some((names, which)) = fault.awaited_frame() else { return false };
    let id = fault.id();
    let is_about = |ordinal| frame.events.contains(&workload::event_id(ordinal));
    if let Which::Since(Since { event, .. }) = which
        && is_about(event)
    {
        stage.board.start_counting_frames(id);
    }
    if let Which::During(Since { event, .. }) = which {
        let (event, events) = (workload::event_id(event), planned(stage, frame));
        if !stage.board.filter_frame(id, |own| own.includes(&event, server, &frame.kind, &events)) {
            return false;
        }
    }
    // A share fetch or a repeated offset commit may acknowledge nothing.
    let is_alias = frame.kind != ACK && names.get(&server).is_some_and(|name| name == ACK);
    if is_alias && frame.events.is_empty() {
        return false;
    }
    let is_early = fault.goes_down().is_some_and(|(phase, _)| !stage.board.has_phase_begun(phase));
    if !names.get(&server).is_some_and(|name| goes_by(&frame.kind, name)) || is_early {
        return false;
    }
    if matches!(fault, FaultSpec::Frame(spec) if !spec.action.applies_to(frame)) {
        return false;
    }
    match which {
        Which::Event(ordinal) => is_about(ordinal),
        Which::Since(Since { nth, .. }) => {
            stage.board.is_counting_frames(id) && stage.board.count_arrival(id) >= nth
        }
        Which::Nth(n) | Which::During(Since { nth: n, .. }) => stage.board.count_arrival(id) >= n,
        Which::Every => true,
    }
}

/// The events of the workload that a frame is about.
fn planned(stage: &UnitContext, frame: &Frame) -> Vec<String> {
    let is_planned = |event: &&String| workload::is_planned(event, stage.unit.workload.events);
    frame.events.iter().filter(is_planned).cloned().collect()
}

/// A frame that goes on, unless it is background and hands over nothing.
fn record_passed(stage: &UnitContext, server: ServerKind, process: &Process, frame: &Frame) {
    let events = planned(stage, frame);
    if events.is_empty() && wire::is_background(server, &frame.kind) {
        return;
    }
    let (process, frame) = (process.clone(), frame.kind.clone());
    stage.recorder.record(Event::FramePassed { process, server, frame, events });
}

/// One trigger for each event of the workload that the frame is about, and its receipt.
fn record(
    stage: &UnitContext,
    fault: &str,
    process: &Process,
    frame: &Frame,
    events: &[String],
    passed: u32,
) {
    let step = |stage| Event::Fault(FaultStep { fault: fault.to_owned(), stage });
    let triggered = |event: Option<String>| {
        step(FaultStage::Triggered { process: Some(process.clone()), point: None, event })
    };
    if events.is_empty() {
        stage.recorder.record(triggered(None));
    }
    for event in events {
        stage.recorder.record(triggered(Some(event.clone())));
    }
    stage.recorder.record(step(FaultStage::FrameStruck {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events: events.to_vec(),
        passed,
    }));
}
