//! The state of one `disrupt` step: which requests it affects, and how. It has no clock.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::checks::spec::interaction::{Action, RequestFault};
use crate::checks::spec::script::Step;
use crate::evidence::event::script::ScriptRecord;
use crate::names::{BrokerKind, serialized_name};
use crate::servers::proxy::ProxyAction;
use crate::wire::catalog::{self, ErrorKind};
use crate::wire::operation::Exchange;
use crate::wire::{Frame, possible_error};

const DEFAULT_DURATION_MS: u32 = 1000;
/// A client can retry thousands of times. Later requests are recorded only if they show a new
/// method or event.
const RECORDED_REQUESTS: u32 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Armed,
    Active,
    /// The fault holds and affects no more requests, but the proxy may still be at work on one.
    Released,
}

/// What a fault does to one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::run::script) struct Handling {
    pub action: Action,
    pub error: Option<ErrorKind>,
    pub proxy_action: ProxyAction,
}

pub(super) struct Disruption {
    pub fault: RequestFault,
    pub stage: Stage,
    pub duration: Duration,
    /// The affected requests for which the proxy has given no receipt yet.
    pub pending_receipts: u32,
    broker: BrokerKind,
    is_optional: bool,
    requests_to_skip: u32,
    /// How many more requests have to overtake a late one.
    requests_to_overtake: Option<u32>,
    affected_requests: u32,
    recorded_methods: BTreeSet<&'static str>,
    recorded_events: BTreeSet<String>,
    has_receipt: bool,
}

impl Disruption {
    pub(crate) fn new(broker: BrokerKind, step: &Step) -> Option<Self> {
        let fault = step.fault.clone()?;
        let duration_ms =
            if fault.action.needs_duration() { step.ms.unwrap_or(DEFAULT_DURATION_MS) } else { 0 };
        Some(Self {
            stage: Stage::Armed,
            duration: Duration::from_millis(duration_ms.into()),
            pending_receipts: 0,
            broker,
            is_optional: step.optional,
            requests_to_skip: step.skip.unwrap_or(0),
            requests_to_overtake: step.count.filter(|_| fault.action == Action::DeliverLate),
            affected_requests: 0,
            recorded_methods: BTreeSet::new(),
            recorded_events: BTreeSet::new(),
            has_receipt: false,
            fault,
        })
    }

    /// Counts a frame, and returns how to handle it if it is this fault's turn.
    pub(crate) fn select(&mut self, frame: &Frame, exchange: Exchange) -> Option<Handling> {
        let action = self.fault.action;
        let takes_requests = self.stage == Stage::Armed
            || self.stage == Stage::Active && action == Action::LastingError;
        if !takes_requests || !action.applies_at(exchange.side) {
            return None;
        }
        let is_named = self.fault.method.is_empty() || self.fault.method == exchange.method;
        let error = match &self.fault.error {
            _ if !is_named => Some(self.accompanying_error(frame)?),
            Some(name) => Some(possible_error(frame, name)?),
            None => None,
        };
        if self.requests_to_skip > 0 {
            self.requests_to_skip -= 1;
            return None;
        }
        let error_response = error.map(|error| ProxyAction::NamedError(error.name));
        let proxy_action = ProxyAction::for_interaction(action, exchange.side, error_response);
        Some(Handling { action, error, proxy_action })
    }

    fn accompanying_error(&self, frame: &Frame) -> Option<ErrorKind> {
        let name = self.fault.error.as_ref().filter(|_| self.fault.action.keeps_failing())?;
        let lasting_error = catalog::request(self.broker, &self.fault.method)?.error(name)?;
        lasting_error.comes_with.iter().find_map(|name| possible_error(frame, name))
    }

    /// Notes that the proxy is about to act on a request. Returns its record, if it gets one.
    pub(crate) fn affect(
        &mut self,
        id: u32,
        method: &'static str,
        events: &[String],
        handling: Handling,
    ) -> Option<ScriptRecord> {
        self.stage = Stage::Active;
        self.pending_receipts += 1;
        self.affected_requests += 1;
        let mut is_new = self.recorded_methods.insert(method);
        for event in events {
            is_new |= self.recorded_events.insert(event.clone());
        }
        let is_retriable = match (handling.error, self.broker) {
            (Some(error), _) => error.is_retriable,
            (None, BrokerKind::Kafka) => true,
            // The broker keeps the old connection's clients, and may refuse new ones as busy.
            (None, BrokerKind::Pulsar) => handling.action != Action::DeliverLate,
        };
        (is_new || self.affected_requests <= RECORDED_REQUESTS).then(|| ScriptRecord::Disrupted {
            id,
            method: method.to_owned(),
            events: events.to_vec(),
            is_retriable,
        })
    }

    /// The broker has accepted a publish or an ACK.
    pub(crate) fn note_progress(&mut self) {
        if let (Stage::Active, Some(remaining)) = (self.stage, &mut self.requests_to_overtake) {
            *remaining = remaining.saturating_sub(1);
            if *remaining == 0 {
                self.stage = Stage::Released;
            }
        }
    }

    pub(crate) fn note_receipt(&mut self, copies: u32) {
        self.pending_receipts = self.pending_receipts.saturating_sub(1);
        self.has_receipt |= copies > 0 || self.fault.action != Action::DeliverLate;
    }

    /// No receipt comes from a connection that is reset. A late request has left its connection.
    pub(crate) fn note_reset(&mut self) {
        if self.fault.action != Action::DeliverLate {
            self.pending_receipts = 0;
        }
    }

    /// Why the script cannot pass, once the fault has ended.
    pub(crate) fn unconfirmed_reason(&self) -> Option<String> {
        let RequestFault { method, action, error } = &self.fault;
        let request = if method.is_empty() { "request" } else { method.as_str() };
        match (self.stage, error) {
            _ if self.is_optional || self.has_receipt => None,
            (Stage::Armed, Some(error)) => {
                Some(format!("the proxy saw no {request} that could get {error}"))
            }
            (Stage::Armed, None) => {
                Some(format!("the proxy saw no {request} for `{}`", serialized_name(action)))
            }
            (_, Some(error)) => Some(format!("the client did not get {error}")),
            _ if *action == Action::DeliverLate => {
                Some(format!("the late {request} did not reach the broker"))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::wire::operation::Side::{self, Request, Response};
    use crate::wire::operation::Status;

    /// Version 0, with no body.
    const HEARTBEAT: &[u8] = &[0, 0, 0, 10, 0, 12, 0, 0, 0, 0, 0, 1, 0, 0];
    /// Version 1, with no topics.
    const LIST_OFFSETS: &[u8] =
        &[0, 0, 0, 18, 0, 2, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    fn armed(mut step: Value) -> Disruption {
        step["do"] = json!("disrupt");
        Disruption::new(BrokerKind::Kafka, &serde_json::from_value(step).unwrap()).unwrap()
    }

    fn offer(fault: &mut Disruption, method: &'static str, side: Side) -> Option<ProxyAction> {
        let bytes = if method == "ListOffsets" { LIST_OFFSETS } else { HEARTBEAT }.to_vec();
        let frame = Frame { kind: format!("{method}{side:?}"), id: None, events: vec![], bytes };
        let handling = fault.select(&frame, Exchange { method, side, status: Status::Unknown })?;
        fault.affect(1, method, &[], handling);
        Some(handling.proxy_action)
    }

    #[test]
    fn a_fault_fires_once_after_the_skipped_requests() {
        let mut fault =
            armed(json!({"fault": {"method": "EndTxn", "action": "timeout"}, "skip": 1}));
        assert_eq!(offer(&mut fault, "Heartbeat", Response), None);
        assert_eq!(offer(&mut fault, "EndTxn", Request), None);
        let actions = [(); 3].map(|()| offer(&mut fault, "EndTxn", Response));
        assert_eq!(actions, [None, Some(ProxyAction::HoldAndSever), None]);
    }

    #[test]
    fn a_lasting_error_repeats_until_it_is_released_and_needs_a_receipt() {
        let mut fault =
            armed(json!({"fault": {"action": "lasting_error", "error": "NOT_COORDINATOR"}}));
        assert_eq!(offer(&mut fault, "ListOffsets", Request), None);
        let actions = [(); 2].map(|()| offer(&mut fault, "Heartbeat", Request));
        assert_eq!(actions, [Some(ProxyAction::NamedError("NOT_COORDINATOR")); 2]);
        fault.stage = Stage::Released;
        assert_eq!(offer(&mut fault, "Heartbeat", Request), None);
        assert!(fault.unconfirmed_reason().is_some());
        fault.note_receipt(0);
        assert_eq!(fault.unconfirmed_reason(), None);
    }

    #[test]
    fn a_topic_that_stays_leaderless_serves_no_requests() {
        let not_leader = ProxyAction::NamedError("NOT_LEADER_OR_FOLLOWER");
        for (action, expected) in [("lasting_error", Some(not_leader)), ("error", None)] {
            let spec =
                json!({"method": "Metadata", "action": action, "error": "LEADER_NOT_AVAILABLE"});
            let mut fault = armed(json!({"fault": spec}));
            assert_eq!(offer(&mut fault, "Heartbeat", Request), None);
            assert_eq!(offer(&mut fault, "ListOffsets", Request), expected);
        }
    }

    #[test]
    fn a_late_request_is_released_once_others_have_overtaken_it() {
        let mut fault = armed(json!({"fault": {"action": "deliver_late"}, "count": 2}));
        fault.note_progress();
        assert_eq!(offer(&mut fault, "EndTxn", Request), Some(ProxyAction::DeliverLate));
        for expected in [Stage::Active, Stage::Released] {
            fault.note_progress();
            assert_eq!(fault.stage, expected);
        }
        fault.note_receipt(0);
        assert!(fault.unconfirmed_reason().is_some());
    }

    #[test]
    fn a_fault_that_never_fired_is_unconfirmed_unless_it_is_optional() {
        for is_optional in [false, true] {
            let fault = armed(json!({"fault": {"action": "delay"}, "optional": is_optional}));
            assert_eq!(fault.unconfirmed_reason().is_none(), is_optional);
        }
    }
}
