//! Connects a unit to the proxies in front of its servers: identifies its connections, and passes
//! their frames to the triggers and the subjects.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use async_trait::async_trait;

use super::context::UnitContext;
use super::frame_buffer::Frames;
use super::subjects::{self, service};
use super::triggers::{chaos, frame};
use super::{servers, workload};
use crate::checks::ExtraEvidence;
use crate::env::TrafficCounters;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, ObservedFrame, Process};
use crate::faults::target::Progress;
use crate::names::{Role, ServerKind};
use crate::process::sockets::SocketOwner;
use crate::proxy::{
    ConnectionScope, FrameInjection, NetworkCondition, ProxyHooks, RateLimit, UnitConnections,
};
use crate::spec::FaultSpec;
use crate::spec::cut::{NetworkFault, ServerRole};
use crate::wire::{self, Direction, Frame, FrameSummary, Resource};

/// The unit's lanes on the links to its two servers.
#[derive(Debug)]
pub struct UnitProxies {
    broker: Arc<UnitConnections>,
    database: Arc<UnitConnections>,
    frames: Frames,
}

impl UnitProxies {
    /// Takes a lane on both links, if there are faults to be seen there, or a check needs one.
    pub fn open(context: &Arc<UnitContext>) {
        let has_program = context.unit.workers.values().any(|spec| spec.program.is_some());
        let is_followed = has_program
            || context.unit.records.is_some()
            || context.unit.needs_evidence(ExtraEvidence::Statements);
        if is_followed || !context.unit.faults.is_empty() {
            let lane =
                |server: &servers::Server| server.lane(Box::new(Wire(Arc::downgrade(context))));
            let (broker, database) = (lane(&context.server), lane(&context.database));
            let _ = context.lanes.set(Self { broker, database, frames: Frames::default() });
        }
    }

    /// Writes down what passed around the faults.
    pub fn record_frames(&self, recorder: &Recorder) {
        for frame in self.frames.around(&recorder.triggers()) {
            recorder.record(Event::FrameSeen(frame));
        }
    }

    fn of(&self, link: ServerRole) -> &UnitConnections {
        match link {
            ServerRole::Broker => &self.broker,
            ServerRole::Database => &self.database,
        }
    }

    /// Puts the connections of one process, or of all, into the condition of a cut.
    pub fn cut(&self, link: ServerRole, process: Option<&Process>, how: NetworkFault) {
        let condition = match how {
            NetworkFault::Refused => NetworkCondition::Refused,
            NetworkFault::Silent => NetworkCondition::Silent,
            NetworkFault::SilentToServer => NetworkCondition::SilentTo(Direction::ToServer),
            NetworkFault::SilentToWorker => NetworkCondition::SilentTo(Direction::ToWorker),
            NetworkFault::HalfOpen => NetworkCondition::HalfOpen,
            NetworkFault::Slow(pace) => NetworkCondition::Slow(RateLimit {
                bytes: pace.bytes_per_s,
                piece: pace.piece_bytes,
            }),
        };
        self.of(link).set_condition(whose(process), condition);
    }

    /// Makes them whole again.
    pub fn heal(&self, link: ServerRole, process: Option<&Process>) {
        self.of(link).set_condition(whose(process), NetworkCondition::Whole);
    }

    /// Takes a process from its servers: to them it is dead.
    pub(super) fn disconnect(&self, process: &Process) {
        for lane in [&self.broker, &self.database] {
            lane.set_condition(ConnectionScope::Of(process.clone()), NetworkCondition::Parted);
        }
    }

    /// Lets its connections go, now that it is dead to itself.
    pub(super) fn close_connections(&self, process: &Process) {
        for lane in [&self.broker, &self.database] {
            lane.set_condition(ConnectionScope::Of(process.clone()), NetworkCondition::Whole);
        }
    }

    /// What was seen of the unit's connections to a server.
    pub fn traffic(&self, link: ServerRole) -> TrafficCounters {
        self.of(link).traffic()
    }
}

/// Whether a frame is a statement for the database.
fn is_statement(kind: &str) -> bool {
    let message = kind.split('+').next();
    matches!(message, Some("Begin" | "Commit" | "Execute" | "Query" | "Rollback"))
}

/// A program can connect before its start has returned, so it is identified by its mark.
fn marked_program(context: &UnitContext, holder: &SocketOwner) -> Option<Process> {
    let own = holder.mark.as_ref()?.strip_prefix(&context.mark)?.strip_prefix('/')?;
    let (worker, incarnation) = own.rsplit_once('/')?;
    let process = Process { worker: worker.to_owned(), incarnation: incarnation.parse().ok()? };
    (!context.reports_progress(&process) && process.belongs_to(context.worker_name(&process)))
        .then_some(process)
}

fn whose(process: Option<&Process>) -> ConnectionScope {
    process.cloned().map_or(ConnectionScope::All, ConnectionScope::Of)
}

/// The unit behind its lanes. It does not keep the unit alive.
struct Wire(Weak<UnitContext>);

#[async_trait]
impl ProxyHooks for Wire {
    fn process_of(&self, holder: &SocketOwner) -> Option<Process> {
        let context = self.0.upgrade()?;
        let live =
            context.running_processes().into_iter().find(|worker| worker.owns_socket(holder));
        let process =
            live.map(|own| own.process.clone()).or_else(|| marked_program(&context, holder))?;
        if !context.reports_progress(&process) && context.role(&process) != Some(Role::Consumer) {
            service::note_ready(&context, &process);
        }
        Some(process)
    }

    fn wants(&self, server: ServerKind) -> BTreeSet<String> {
        let Some(context) = self.0.upgrade() else { return BTreeSet::new() };
        let unit = &context.unit;
        let mut kinds = frame::wanted_kinds(&context, server);
        // A service that still sends statements may have work pending.
        let counts_statements = server == ServerKind::Postgres
            && (unit.needs_evidence(ExtraEvidence::Statements) || unit.state_check().is_some());
        let subjects = subjects::of_unit(&context);
        kinds.extend(wire::frame_kinds(server).into_iter().filter(|kind| {
            unit.records.is_some()
                || counts_statements && is_statement(kind)
                || unit.chaos().is_some_and(|spec| chaos::frames::wants(spec, server, kind))
                || subjects.iter().any(|subject| subject.observes(kind))
        }));
        kinds
    }

    fn asked_for(&self, process: &Process, resource: Resource) {
        if let Some(context) = self.0.upgrade().filter(|context| !context.reports_progress(process))
        {
            context.progress().programs.note_asked(context.worker_name(process), resource);
        }
    }

    fn watches(&self, server: ServerKind) -> bool {
        let has_faults = |context: Arc<UnitContext>| !context.unit.faults.is_empty();
        server != ServerKind::Postgres && self.0.upgrade().is_some_and(has_faults)
    }

    fn saw(
        &self,
        server: ServerKind,
        process: &Process,
        way: Direction,
        frames: Vec<FrameSummary>,
    ) {
        let Some(context) = self.0.upgrade().filter(|_| server != ServerKind::Postgres) else {
            return;
        };
        let Some(UnitProxies { frames: kept, .. }) = context.proxies() else { return };
        for FrameSummary { kind, mut events, bytes } in frames {
            events.retain(|event| workload::is_planned(event, context.unit.workload.events));
            if events.is_empty() {
                continue;
            }
            let (process, bytes, seen_us) = (process.clone(), bytes as u64, 0);
            let to_server = way == Direction::ToServer;
            let frame = ObservedFrame { seen_us, process, to_server, frame: kind, events, bytes };
            kept.keep(|| context.recorder.now_us(), frame);
        }
    }

    fn strike(
        &self,
        server: ServerKind,
        process: &Process,
        frame: &Frame,
    ) -> Option<FrameInjection> {
        let context = self.0.upgrade()?;
        if server == ServerKind::Postgres && is_statement(&frame.kind) {
            context.progress().note_statement(process);
        }
        if let Some(action) = chaos::frames::strike(&context, server, process, frame) {
            return Some(action);
        }
        if context.unit.records.as_deref() == Some(context.worker_name(process)) {
            record_passed(&context, server, process, frame);
        }
        let action = frame::on_frame(&context, server, process, frame);
        if action.is_none() {
            subjects::of_process(&context, process).observe_frame(process, frame);
        }
        action
    }

    async fn hold(&self, action: &FrameInjection, process: &Process, frame: &Frame) {
        let Some(context) = self.0.upgrade() else { return };
        match fault_of(&context, action) {
            Some(fault) => frame::on_held(&context, fault, process, frame).await,
            None => chaos::frames::hold(&context, action).await,
        }
    }

    fn struck(&self, action: FrameInjection, process: &Process, frame: &Frame, copies: u32) {
        let Some(context) = self.0.upgrade() else { return };
        match fault_of(&context, &action) {
            Some(fault) => {
                frame::on_applied(&context, fault.clone(), process.clone(), frame, copies)
            }
            None => chaos::frames::struck(&context, action, process, frame, copies),
        }
    }
}

/// The suite fault that asked for an action, or `None` for a step of a chaos schedule.
fn fault_of<'a>(context: &'a UnitContext, strike: &FrameInjection) -> Option<&'a FaultSpec> {
    context.unit.faults.iter().find(|fault| fault.id() == strike.fault)
}

/// A frame that goes on, unless it is background and hands over nothing.
fn record_passed(context: &UnitContext, server: ServerKind, process: &Process, frame: &Frame) {
    let events = context.planned_events(frame);
    if events.is_empty() && wire::is_background(server, &frame.kind) {
        return;
    }
    let (process, frame) = (process.clone(), frame.kind.clone());
    context.recorder.record(Event::FramePassed { process, server, frame, events });
}
