//! Runs the faults that a script injects at the proxy, while its steps go on. The caller records
//! `Invoked`. An error in `Returned` says that the injection was not confirmed.

mod disruption;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::timeout;

pub(super) use self::disruption::Handling;
use self::disruption::{Disruption, Stage};
use crate::checks::spec::interaction::Action;
use crate::checks::spec::script::Step;
use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::evidence::event::script::ScriptRecord;
use crate::host::wait;
use crate::names::interaction::Operation;
use crate::names::{BrokerKind, Properties};
use crate::servers::proxy::{
    ConnectionScope, FrameInjection, NetworkCondition, ProxyAction, UnitConnections,
};
use crate::wire::Frame;
use crate::wire::operation::{Meaning, Side, Status};

/// How long the proxy refuses connections for a `disconnect`.
const DISCONNECT_DURATION: Duration = Duration::from_millis(100);
/// No receipt comes if a client closes its connection before it gets an error.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(5);

/// A handle to a script's faults, by the ids of their `Invoked` records.
#[derive(Clone)]
pub(super) struct RequestFaults {
    broker: BrokerKind,
    recorder: Recorder,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// Their hooks own this state.
    connections: Weak<UnitConnections>,
    disruptions: BTreeMap<u32, Disruption>,
    /// The faults during which the broker is unreachable. They can overlap.
    outages: BTreeSet<u32>,
    /// The events whose publish the proxy is to discard, until it has done so.
    events_to_lose: BTreeMap<u32, String>,
    last_end: Option<Instant>,
}

impl RequestFaults {
    pub(super) fn new(broker: BrokerKind, recorder: &Recorder) -> Self {
        Self { broker, recorder: recorder.clone(), state: watch::Sender::new(State::default()) }
    }

    pub(super) fn attach(&self, connections: &Arc<UnitConnections>) {
        self.state.send_modify(|state| state.connections = Arc::downgrade(connections));
    }

    /// Arms the fault of a `disrupt` step.
    pub(super) fn arm(&self, id: u32, step: &Step) {
        let Some(disruption) = Disruption::new(self.broker, step) else {
            return self.record_end(id, Some(String::from("the step has no `fault`")));
        };
        self.state.send_modify(|state| {
            state.disruptions.insert(id, disruption);
        });
    }

    /// A short outage that starts at once. It needs no receipt: every connection that exists is
    /// reset, and a client may have none.
    pub(super) async fn disconnect(&self, id: u32) {
        self.state.send_modify(|state| state.begin_outage(id));
        wait::sleep_until(Instant::now() + DISCONNECT_DURATION).await;
        self.state.send_modify(|state| {
            state.end_outage(id);
            state.last_end = Some(Instant::now());
            self.record_end(id, None);
        });
    }

    /// Discards the publish of an event and confirms it to the client. This negative control must
    /// excuse nothing, so it is never active and has no `Disrupted` record.
    pub(super) fn lose_publish(&self, id: u32, event: String) {
        self.state.send_modify(|state| {
            state.events_to_lose.insert(id, event);
        });
    }

    /// Ends a [`Self::lose_publish`].
    pub(super) fn disarm(&self, id: u32) {
        self.state.send_modify(|state| {
            let not_lost = state.events_to_lose.remove(&id);
            self.record_end(
                id,
                not_lost.map(|event| format!("the proxy saw no publish of {event}")),
            );
        });
    }

    /// Disarms the faults that have not fired, and waits until the others have ended.
    pub(super) async fn heal(&self) {
        self.state.send_modify(|state| {
            let unused = state.disruptions.extract_if(.., |_, fault| fault.stage == Stage::Armed);
            for (id, disruption) in unused {
                self.record_end(id, disruption.unconfirmed_reason());
            }
        });
        self.wait_while(State::is_active).await;
    }

    pub(super) fn is_active(&self) -> bool {
        self.state.borrow().is_active()
    }

    /// When a fault that had fired last ended.
    pub(super) fn last_end(&self) -> Option<Instant> {
        self.state.borrow().last_end
    }

    /// Releases all held requests, and records nothing more.
    pub(super) fn abandon(&self) {
        self.state.send_replace(State::default()).set_condition(NetworkCondition::Whole);
    }

    /// Returns the proxy's action if this is a publish that is to be lost.
    pub(super) fn loss_of(&self, publish: &Frame) -> Option<FrameInjection> {
        let mut lost = None;
        self.state.send_modify(|state| {
            let is_published = |_: &u32, event: &mut String| publish.events.contains(event);
            lost = state.events_to_lose.extract_if(.., is_published).next();
        });
        lost.map(|(id, _)| FrameInjection { fault: id.to_string(), does: ProxyAction::Forget })
    }

    /// Returns the fault that affects a frame, which it may start.
    pub(super) fn on_frame(&self, frame: &Frame, meaning: &Meaning) -> Option<(u32, Handling)> {
        if self.state.borrow().disruptions.is_empty() {
            return None;
        }
        let mut selected = None;
        self.state.send_modify(|state| selected = self.select(state, frame, meaning));
        selected
    }

    fn select(
        &self,
        state: &mut State,
        frame: &Frame,
        meaning: &Meaning,
    ) -> Option<(u32, Handling)> {
        let exchange = meaning.exchange?;
        let mut selected = None;
        // Every fault counts the frame, even if an older one takes it.
        for (id, disruption) in &mut state.disruptions {
            if is_progress(meaning) {
                disruption.note_progress();
            }
            let handling = disruption.select(frame, exchange);
            selected = selected.or(handling.map(|handling| (*id, handling)));
        }
        let (id, handling) = selected?;
        let disruption = state.disruptions.get_mut(&id)?;
        if disruption.stage == Stage::Armed {
            tokio::spawn(self.clone().end_after(id, disruption.duration));
        }
        if let Some(record) = disruption.affect(id, exchange.method, &frame.events, handling) {
            self.recorder.record(Event::Script(record));
        }
        if handling.action == Action::Outage {
            state.begin_outage(id);
        }
        selected
    }

    async fn end_after(self, id: u32, duration: Duration) {
        let _ = timeout(duration, self.wait_for_release(id)).await;
        self.state.send_modify(|state| {
            state.disruptions.entry(id).and_modify(|fault| fault.stage = Stage::Released);
            state.end_outage(id);
        });
        let receipts = self.wait_while(|state| {
            state.disruptions.get(&id).is_some_and(|fault| fault.pending_receipts > 0)
        });
        let _ = timeout(RECEIPT_TIMEOUT, receipts).await;
        // The record is written under the lock, so that it precedes the return of `heal`.
        self.state.send_modify(|state| {
            if let Some(disruption) = state.disruptions.remove(&id) {
                state.last_end = Some(Instant::now());
                self.record_end(id, disruption.unconfirmed_reason());
            }
        });
    }

    /// Returns when a request that the fault holds may go on.
    pub(super) async fn wait_for_release(&self, id: u32) {
        let is_held = |state: &State| {
            state.disruptions.get(&id).is_some_and(|fault| fault.stage == Stage::Active)
        };
        self.wait_while(is_held).await;
    }

    /// The proxy has finished with a request, and has forwarded this many copies of it.
    pub(super) fn on_receipt(&self, id: u32, copies: u32) {
        self.state.send_modify(|state| {
            state.disruptions.entry(id).and_modify(|fault| fault.note_receipt(copies));
        });
    }

    async fn wait_while(&self, condition: impl Fn(&State) -> bool) {
        // The channel cannot close, because `self` has a sender.
        let _ = self.state.subscribe().wait_for(|state| !condition(state)).await;
    }

    fn record_end(&self, id: u32, error: Option<String>) {
        let record = ScriptRecord::Returned { id, error, effective: Properties::new() };
        self.recorder.record(Event::Script(record));
    }
}

impl State {
    fn is_active(&self) -> bool {
        !self.outages.is_empty()
            || self.disruptions.values().any(|fault| fault.stage != Stage::Armed)
    }

    fn begin_outage(&mut self, id: u32) {
        self.outages.insert(id);
        self.disruptions.values_mut().for_each(Disruption::note_reset);
        self.set_condition(NetworkCondition::Refused);
    }

    fn end_outage(&mut self, id: u32) {
        if self.outages.remove(&id) && self.outages.is_empty() {
            self.set_condition(NetworkCondition::Whole);
        }
    }

    fn set_condition(&self, condition: NetworkCondition) {
        if let Some(connections) = self.connections.upgrade() {
            connections.set_condition(ConnectionScope::All, condition);
        }
    }
}

/// Whether a frame completes a publish or an ACK of events.
fn is_progress(meaning: &Meaning) -> bool {
    let has_failed =
        meaning.exchange.is_some_and(|exchange| matches!(exchange.status, Status::Failed(_)));
    let completes_write = meaning.operations.iter().any(|part| {
        let is_write = matches!(part.operation, Operation::Publish | Operation::Acknowledge);
        is_write && part.side != Side::Request && !part.events.is_empty()
    });
    completes_write && !has_failed
}
