//! The `http` fault: disrupts one request of a service to one of its recording endpoints.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::duration::DurationSpec;
use crate::names::ID_PATTERN;

/// A fault at a request to one of the `http` endpoints of a `program`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpFaultSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// The worker that sends the request.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) worker: String,
    /// The name of the endpoint.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) endpoint: String,
    /// Counts only the requests that contain the id of this workload event (1-based). Default: all
    /// requests after the first delivery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) event: Option<u32>,
    /// Selects the n-th of those requests. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) nth: Option<u32>,
    /// What happens to the request.
    pub(crate) action: HttpAction,
    /// For a kill, how long the request hangs first (default: 0). For `timeout`, the longest wait
    /// (default: 10 s). For an error status, how long all requests get it (default: only this one).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lasts: Option<DurationSpec>,
}

/// What happens to an HTTP request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HttpAction {
    /// Discard the request, then kill and restart the process.
    KillBefore,
    /// Apply the request, then kill and restart the process before it gets the response.
    KillAfter,
    /// Discard the request and close its connection.
    DropRequest,
    /// Apply the request and close its connection without a response.
    DropResponse,
    /// Apply the request and send no response. The connection stays open until the client gives
    /// up, or until `lasts` is over.
    Timeout,
    /// Respond with 429 and `Retry-After: 1`, without an effect.
    RateLimit,
    /// Respond with 503, without an effect.
    ServerError,
}

impl HttpAction {
    /// In the order in which a chaos schedule takes them. The first ones find the most bugs.
    pub(crate) const ALL: [Self; 7] = [
        Self::KillAfter,
        Self::ServerError,
        Self::DropResponse,
        Self::KillBefore,
        Self::Timeout,
        Self::RateLimit,
        Self::DropRequest,
    ];

    pub(crate) fn kills(self) -> bool {
        matches!(self, Self::KillBefore | Self::KillAfter)
    }

    /// Whether the request has its effect, although the client cannot know that.
    pub(crate) fn applies_request(self) -> bool {
        matches!(self, Self::KillAfter | Self::DropResponse | Self::Timeout)
    }

    /// The status of the error response, if the action sends one.
    pub(crate) fn error_status(self) -> Option<u16> {
        match self {
            Self::RateLimit => Some(429),
            Self::ServerError => Some(503),
            _ => None,
        }
    }

    /// Whether `lasts` means nothing for this action.
    pub(crate) fn is_instant(self) -> bool {
        matches!(self, Self::DropRequest | Self::DropResponse)
    }
}
