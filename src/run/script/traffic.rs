//! Records the frames between a script's worker and the broker, and injects faults at the proxy.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;

use super::pool::CallWorker;
use crate::evidence::Recorder;
use crate::evidence::event::script::{FrameKind, ScriptRecord};
use crate::evidence::event::{Event, Process};
use crate::names::ServerKind;
use crate::process::sockets::SocketOwner;
use crate::proxy::{FrameInjection, ProxyAction, ProxyHooks, UnitConnections};
use crate::run::servers::Server;
use crate::wire::Frame;
use crate::workers::live::LiveWorker;

/// The frames of Pulsar and Kafka that the promises are about.
const RECORDED_FRAMES: [(&str, FrameKind); 9] = [
    ("Send", FrameKind::Publish),
    ("SendReceipt", FrameKind::PublishResponse),
    ("Subscribe", FrameKind::Subscribe),
    ("Message", FrameKind::Dispatch),
    ("Ack", FrameKind::Ack),
    ("AckResponse", FrameKind::AckResponse),
    ("ProduceRequest", FrameKind::Publish),
    ("ProduceResponse", FrameKind::PublishResponse),
    ("OffsetCommitRequest", FrameKind::Ack),
];

/// The worker's connections, for as long as the script runs.
pub(super) struct Traffic {
    pub(super) connections: Arc<UnitConnections>,
    /// The event whose publish the proxy is to discard, until it has done so.
    event_to_lose: Arc<Mutex<Option<String>>>,
}

impl Traffic {
    pub(super) fn observe(server: &Server, worker: &CallWorker, recorder: &Recorder) -> Self {
        let event_to_lose = Arc::default();
        let hooks = Hooks {
            worker: Arc::clone(worker.live()),
            recorder: recorder.clone(),
            event_to_lose: Arc::clone(&event_to_lose),
        };
        Self { connections: server.register_unit(Box::new(hooks)), event_to_lose }
    }

    /// Replaces the event to lose, and returns the previous one if it was not lost.
    pub(super) fn set_event_to_lose(&self, event: Option<String>) -> Option<String> {
        let mut current = self.event_to_lose.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut current, event)
    }
}

struct Hooks {
    worker: Arc<LiveWorker>,
    recorder: Recorder,
    event_to_lose: Arc<Mutex<Option<String>>>,
}

#[async_trait]
impl ProxyHooks for Hooks {
    fn process_of(&self, owner: &SocketOwner) -> Option<Process> {
        self.worker.owns_socket(owner).then(|| self.worker.process.clone())
    }

    /// Intercepted frames are recorded before they are forwarded, so their order is reliable.
    fn wants(&self, _server: ServerKind) -> BTreeSet<String> {
        RECORDED_FRAMES.iter().map(|(name, _)| (*name).to_owned()).collect()
    }

    fn strike(&self, _: ServerKind, _: &Process, frame: &Frame) -> Option<FrameInjection> {
        let &(_, kind) = RECORDED_FRAMES.iter().find(|(name, _)| *name == frame.kind)?;
        let mut events = frame.events.clone();
        // A redelivered batch has an empty id for each message that is already acknowledged.
        events.retain(|event| !event.is_empty());
        if events.is_empty() && kind != FrameKind::Subscribe {
            return None;
        }
        let mut event_to_lose = self.event_to_lose.lock().unwrap_or_else(PoisonError::into_inner);
        let lost =
            event_to_lose.take_if(|event| kind == FrameKind::Publish && events.contains(event));
        self.recorder.record(Event::Script(ScriptRecord::Frame { kind, events }));
        lost.map(|event| FrameInjection { fault: event, does: ProxyAction::Forget })
    }

    fn struck(&self, _: FrameInjection, _: &Process, _: &Frame, _copies: u32) {}
}
