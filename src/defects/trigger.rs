//! The incidents that set off a defect, and whether a history has one.

use serde::Deserialize;

use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::ServerRole;
use crate::checks::spec::interaction::{Action, InteractionFault, RequestError};
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::evidence::event::trace::TracedAction;
use crate::names::ServerKind;
use crate::names::client_setting::{ClientSetting, TrafficFact};
use crate::names::interaction::{Dependency, Operation};

/// Something that must have happened in a scenario before a defect can be its cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Trigger {
    Nack,
    BrokerRestart,
    /// Includes a restart of the broker.
    ConnectionLoss,
    FailedPublish,
    /// A publish has reached the broker, but its response was lost.
    UnconfirmedPublish,
    /// The commit of a transaction has reached the broker after its retry.
    LateCommit,
    /// `NOT_COORDINATOR` at `OffsetFetch`.
    MisdirectedOffsetFetch,
}

/// The run of a failed scenario.
#[derive(Clone, Copy)]
pub(crate) struct FailedRun<'a> {
    pub(crate) history: &'a History,
    pub(crate) faults: &'a [FaultSpec],
    /// The affected event, if the history shows one.
    pub(crate) event: Option<&'a str>,
}

impl Trigger {
    /// A clause that can follow "after".
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            Self::Nack => "a request for a redelivery",
            Self::BrokerRestart => "a restart of the broker",
            Self::ConnectionLoss => "the loss of a connection to the broker",
            Self::FailedPublish => "a failed publish",
            Self::UnconfirmedPublish => "a publish whose response was lost",
            Self::LateCommit => "a delayed transaction commit",
            Self::MisdirectedOffsetFetch => "NOT_COORDINATOR at OffsetFetch",
        }
    }

    /// Whether it has happened to this service, or for `None` to any. A fault that was planned but
    /// not injected does not count.
    pub(crate) fn has_happened(self, run: FailedRun<'_>, service: Option<&str>) -> bool {
        let is_meant = |name: &str| service.is_none_or(|service| service == name);
        let mut requests = run.disrupted_requests().filter(|fault| is_meant(&fault.at.worker));
        let is_publish = |fault: &InteractionFault| fault.at.operation == Operation::Publish;
        match self {
            Self::Nack => run.has_nack(service),
            Self::BrokerRestart => run.has_broker_restart(),
            Self::ConnectionLoss => {
                requests.any(closes_connection) || run.has_cut() || run.has_broker_restart()
            }
            Self::FailedPublish => requests.any(|fault| is_publish(fault) && fails(fault)),
            Self::UnconfirmedPublish => {
                requests.any(|fault| is_publish(fault) && is_unconfirmed(fault))
            }
            Self::LateCommit => requests.any(|fault| {
                fault.at.operation == Operation::Commit && fault.action == Action::DeliverLate
            }),
            Self::MisdirectedOffsetFetch => run.shows(TrafficFact::OffsetFetchMisdirected, service),
        }
    }
}

fn is_unconfirmed(fault: &InteractionFault) -> bool {
    matches!(fault.action, Action::LoseResponse | Action::Timeout | Action::DeliverLate)
}

fn fails(fault: &InteractionFault) -> bool {
    matches!(
        fault.action,
        Action::Error | Action::LastingError | Action::Outage | Action::NoResponse
    )
}

fn closes_connection(fault: &InteractionFault) -> bool {
    is_unconfirmed(fault)
        || fault.action == Action::NoResponse
        || fault.error == Some(RequestError::Disconnect)
}

impl<'a> FailedRun<'a> {
    fn was_injected(self, fault: &str) -> bool {
        self.history.fault_steps(fault).any(|(_, stage)| {
            matches!(stage, FaultStage::FrameInjected { .. } | FaultStage::Cut { .. })
        })
    }

    /// The injected faults at requests to the broker.
    fn disrupted_requests(self) -> impl Iterator<Item = &'a InteractionFault> {
        self.faults.iter().filter_map(move |fault| {
            let FaultSpec::Interaction(fault) = fault else { return None };
            let is_at_broker = fault.at.dependency == Dependency::Broker;
            (is_at_broker && self.was_injected(&fault.id)).then_some(fault)
        })
    }

    fn has_cut(self) -> bool {
        self.faults.iter().any(|fault| {
            matches!(fault, FaultSpec::Cut(cut)
                if cut.link == ServerRole::Broker && self.was_injected(&cut.id))
        })
    }

    fn has_broker_restart(self) -> bool {
        self.history.all_fault_steps().any(|step| {
            matches!(&step.stage, FaultStage::ServerBack { now, .. }
                if now.server != ServerKind::Postgres)
        })
    }

    fn shows(self, fact: TrafficFact, service: Option<&str>) -> bool {
        self.history.used_settings().any(|used| {
            used.setting == ClientSetting::Traffic(fact)
                && service.is_none_or(|name| name == used.worker)
        })
    }

    /// The requests must name the affected event, unless they name none and so cover all.
    fn has_nack(self, service: Option<&str>) -> bool {
        let nacks = self.history.traced_steps().filter(|step| step.action == TracedAction::Nack);
        let nacked = Vec::from_iter(nacks.map(|step| step.event.as_str()));
        let covers_event =
            nacked.is_empty() || self.event.is_none_or(|event| nacked.contains(&event));
        covers_event && self.shows(TrafficFact::RedeliveryRequest, service)
    }
}
