//! The two axes of the matrix that are the same for every service.

use crate::names::interaction::{Dependency, Interaction};
use crate::spec::interaction::{Action, InteractionFault, RequestError};
use crate::spec::outage::Interruption;
use crate::wire::SqlError;

/// An action of the `interaction` fault, with its error and its interruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::drivers::service) enum Disruption {
    KilledBefore,
    KilledAfter,
    Error,
    Disconnected,
    Cancelled,
    RateLimited,
    ResponseLost,
    Sigterm,
    KeepsFailing,
    Outage,
    Unreachable,
    Slow,
    NoResponse,
    Timeout,
    Rebalance,
    Takeover,
    FailingThen(Interruption),
    RetriesExhausted,
    Unauthorized,
    Forbidden,
    NotFound,
    Outlasts,
    ColdStart,
}

/// Where in the workload a fault is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::drivers::service) enum Position {
    /// No later update hides the loss of this event.
    LastOfKey,
    /// Later events of its key can overtake it, or meet what it left behind.
    WithSuccessors,
    /// Several partitions are waiting in one poll.
    Backlog,
    /// The first event of a group without committed offsets.
    NewGroup,
}

impl Disruption {
    pub const ALL: [Self; 25] = [
        Self::KilledBefore,
        Self::KilledAfter,
        Self::Error,
        Self::Disconnected,
        Self::Cancelled,
        Self::RateLimited,
        Self::ResponseLost,
        Self::Sigterm,
        Self::KeepsFailing,
        Self::Outage,
        Self::Unreachable,
        Self::Slow,
        Self::NoResponse,
        Self::Timeout,
        Self::Rebalance,
        Self::Takeover,
        Self::FailingThen(Interruption::Terminate),
        Self::FailingThen(Interruption::Kill),
        Self::FailingThen(Interruption::Rebalance),
        Self::RetriesExhausted,
        Self::Unauthorized,
        Self::Forbidden,
        Self::NotFound,
        Self::Outlasts,
        Self::ColdStart,
    ];

    /// The first is the usual one.
    pub fn positions(self) -> &'static [Position] {
        use Position::{Backlog, LastOfKey, NewGroup, WithSuccessors};
        match self {
            Self::KilledBefore => &[LastOfKey, WithSuccessors, NewGroup],
            Self::KilledAfter | Self::Error => &[LastOfKey, WithSuccessors, Backlog],
            Self::ResponseLost | Self::Sigterm | Self::NoResponse => &[LastOfKey, WithSuccessors],
            Self::KeepsFailing => &[WithSuccessors, LastOfKey],
            Self::Slow => &[WithSuccessors, LastOfKey, Backlog],
            Self::Rebalance | Self::FailingThen(Interruption::Rebalance) => &[Backlog],
            Self::Forbidden => &[LastOfKey, Backlog],
            _ => &[LastOfKey],
        }
    }

    pub fn action(self) -> Action {
        match self {
            Self::KilledBefore => Action::KillBefore,
            Self::KilledAfter => Action::KillAfter,
            Self::Error | Self::Disconnected | Self::Cancelled | Self::RateLimited => Action::Error,
            Self::ResponseLost => Action::LoseResponse,
            Self::Sigterm => Action::Terminate,
            Self::KeepsFailing
            | Self::FailingThen(_)
            | Self::RetriesExhausted
            | Self::Unauthorized
            | Self::Forbidden
            | Self::NotFound => Action::LastingError,
            Self::Outlasts => Action::Outlast,
            Self::ColdStart => Action::ColdStart,
            Self::Outage | Self::Unreachable => Action::Outage,
            Self::Slow => Action::Delay,
            Self::NoResponse => Action::NoResponse,
            Self::Timeout => Action::Timeout,
            Self::Rebalance => Action::Join,
            Self::Takeover => Action::TakeOver,
        }
    }

    /// The fault at the first such request, without a duration.
    pub fn fault_at(self, id: &str, request: &Interaction) -> InteractionFault {
        InteractionFault {
            error: self.error(request.dependency),
            until_exit: self == Self::RetriesExhausted,
            then: self.interruption(),
            ..InteractionFault::new(id, request.clone(), self.action())
        }
    }

    /// Whether a service is right to give the event up, if it leaves a trace of that.
    pub fn is_incurable(self) -> bool {
        matches!(
            self,
            Self::RetriesExhausted | Self::Unauthorized | Self::Forbidden | Self::NotFound
        )
    }

    /// `None` if it has no error, or the dependency's usual one.
    fn error(self, dependency: Dependency) -> Option<RequestError> {
        match (self, dependency) {
            (Self::Disconnected | Self::Unreachable, _) => Some(RequestError::Disconnect),
            (Self::Cancelled, _) => Some(RequestError::Sql(SqlError::StatementTimeout)),
            (Self::RateLimited, _) => Some(RequestError::RateLimit),
            (Self::Unauthorized, _) => Some(RequestError::Unauthorized),
            (Self::Forbidden, _) => Some(RequestError::Forbidden),
            (Self::NotFound, _) => Some(RequestError::NotFound),
            (Self::Outage, Dependency::Database) => Some(RequestError::Sql(SqlError::ReadOnly)),
            _ => None,
        }
    }

    fn interruption(self) -> Option<Interruption> {
        match self {
            Self::FailingThen(interruption) => Some(interruption),
            _ => None,
        }
    }

    pub fn starts_second_instance(self) -> bool {
        matches!(
            self,
            Self::Rebalance | Self::Takeover | Self::FailingThen(Interruption::Rebalance)
        )
    }
}
