//! The record of a service's request to a recording endpoint. It has no path, header or body,
//! because those can hold credentials.

use serde::{Deserialize, Serialize};

use super::Process;

/// A request that an endpoint has handled. A fault may have kept the response from arriving.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpCall {
    /// `None` if the owner of the connection was not found.
    pub(crate) process: Option<Process>,
    pub(crate) endpoint: String,
    pub(crate) method: String,
    /// The workload events whose ids it contains.
    pub(crate) events: Vec<String>,
    /// Whether a request on its route can have an effect.
    pub(crate) is_write: bool,
    pub(crate) status: u16,
    /// Whether it changed the endpoint's table.
    pub(crate) is_effect: bool,
    /// Whether it repeats an idempotency key with other content, which a real API may reject.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) changes_body: bool,
}
