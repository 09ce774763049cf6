//! The HTTP requests in which the runner sends events to a service's API.

use serde::{Deserialize, Serialize};

use super::Process;

/// One attempt, recorded when it has ended. Its headers and bodies are not stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SentRequest {
    pub(crate) event: String,
    pub(crate) process: Process,
    /// On the clock of `Record::at_us`.
    pub(crate) sent_us: u64,
    /// `None` if there was no response.
    pub(crate) status: Option<u16>,
}

impl SentRequest {
    pub(crate) fn has_succeeded(&self) -> bool {
        matches!(self.status, Some(200..300))
    }
}
