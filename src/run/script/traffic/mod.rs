//! Records the frames between a script's worker and the brokers, and offers each to the faults.

mod summary;

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use async_trait::async_trait;
use parking_lot::Mutex;

use self::summary::TrafficSummary;
use super::faults::RequestFaults;
use super::pool::CallWorker;
use crate::evidence::Recorder;
use crate::evidence::event::script::{FrameKind, ScriptRecord};
use crate::evidence::event::{Event, Process};
use crate::host::process::sockets::SocketOwner;
use crate::names::{BrokerKind, ServerKind};
use crate::run::worker::live::LiveWorker;
use crate::servers::pool::Server;
use crate::servers::proxy::{FrameInjection, ProxyHooks, UnitConnections};
use crate::wire::operation::{Meaning, Status};
use crate::wire::{self, Frame};

/// The worker's connections to every broker, for as long as the script runs. Dropping it records
/// their summary, however the script has ended.
pub(super) struct Traffic {
    pub(super) faults: RequestFaults,
    broker: BrokerKind,
    hooks: Arc<Hooks>,
    /// The proxies call the hooks only while this exists.
    _connections: Arc<UnitConnections>,
}

impl Traffic {
    pub(super) fn observe(
        server: &Server,
        broker: BrokerKind,
        worker: &CallWorker,
        recorder: &Recorder,
    ) -> Self {
        let faults = RequestFaults::new(broker, recorder);
        let hooks = Arc::new(Hooks {
            worker: Arc::clone(worker.live()),
            recorder: recorder.clone(),
            faults: faults.clone(),
            summary: Mutex::default(),
        });
        let connections = server.register_unit(Box::new(Arc::downgrade(&hooks)));
        let weak_hooks = Arc::downgrade(&hooks);
        connections.set_frame_hook(Box::new(move |_, _, frame, meaning| {
            weak_hooks.upgrade()?.on_frame(frame, meaning)
        }));
        faults.attach(&connections);
        Self { faults, broker, hooks, _connections: connections }
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.faults.abandon();
        let record = self.hooks.summary.lock().to_record(self.broker);
        self.hooks.recorder.record(Event::Script(record));
    }
}

struct Hooks {
    worker: Arc<LiveWorker>,
    recorder: Recorder,
    faults: RequestFaults,
    summary: Mutex<TrafficSummary>,
}

impl Hooks {
    fn on_frame(&self, frame: &Frame, meaning: &Meaning) -> Option<FrameInjection> {
        let kind = recorded_kind(frame, meaning);
        if let Some(kind) = kind {
            let events = frame.events.clone();
            self.recorder.record(Event::Script(ScriptRecord::Frame { kind, events }));
        }
        let exchange = meaning.exchange?;
        if kind == Some(FrameKind::Publish)
            && let Some(loss) = self.faults.loss_of(frame)
        {
            self.summary.lock().add(exchange, None);
            return Some(loss);
        }
        let selected = self.faults.on_frame(frame, meaning);
        self.summary.lock().add(exchange, selected.map(|(_, handling)| handling));
        let (id, handling) = selected?;
        Some(FrameInjection { fault: id.to_string(), does: handling.proxy_action })
    }
}

/// Returns `None` for a frame that no promise is about.
fn recorded_kind(frame: &Frame, meaning: &Meaning) -> Option<FrameKind> {
    let is_success = meaning.exchange.is_some_and(|exchange| exchange.status == Status::Succeeded);
    match frame.kind.as_str() {
        "Subscribe" => Some(FrameKind::Subscribe),
        _ if frame.events.is_empty() => None,
        "Send" | "ProduceRequest" => Some(FrameKind::Publish),
        "SendReceipt" | "ProduceResponse" => Some(FrameKind::PublishResponse),
        "Message" => Some(FrameKind::Dispatch),
        "Ack" | "OffsetCommitRequest" => Some(FrameKind::Ack),
        "AckResponse" if is_success => Some(FrameKind::AckResponse),
        _ => None,
    }
}

/// A connection can outlive its script, which must not then claim the new connections of a reused
/// worker.
#[async_trait]
impl ProxyHooks for Weak<Hooks> {
    fn process_of(&self, owner: &SocketOwner) -> Option<Process> {
        let hooks = self.upgrade()?;
        hooks.worker.owns_socket(owner).then(|| hooks.worker.process.clone())
    }

    /// Intercepted frames are recorded before they are forwarded, so their order is reliable.
    fn wants(&self, server: ServerKind) -> BTreeSet<String> {
        wire::frame_kinds(server).into_iter().collect()
    }

    async fn hold(&self, injection: &FrameInjection, _: &Process, _: &Frame) {
        let faults = self.upgrade().map(|hooks| hooks.faults.clone());
        if let (Some(faults), Ok(id)) = (faults, injection.fault.parse()) {
            faults.wait_for_release(id).await;
        }
    }

    fn injected(&self, injection: FrameInjection, _: &Process, _: &Frame, copies: u32) {
        if let (Some(hooks), Ok(id)) = (self.upgrade(), injection.fault.parse()) {
            hooks.faults.on_receipt(id, copies);
        }
    }
}
