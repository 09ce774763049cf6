//! The record of an address that a closed network has refused.

use serde::{Deserialize, Serialize};

/// An address outside the run that the processes of one worker have asked for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RefusedAddress {
    /// As `reach` takes it, except for text from samples and dumps.
    pub address: String,
    /// The worker, or `WORKER-migrate` for its migration and `WORKER-store` for its probes.
    pub worker: String,
    /// The name of the executable.
    pub program: String,
    /// Whether a process that had finished its start asked for it after the first event.
    pub(crate) during_events: bool,
    /// Whether the user has declared it unimportant.
    pub(crate) ignored: bool,
    /// The variables of the process whose value has the address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) variables: Vec<UrlVariable>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UrlVariable {
    pub name: String,
    /// Such as `https` or `jdbc:postgresql`. Empty for a list of `HOST:PORT`.
    pub(crate) scheme: String,
}

impl RefusedAddress {
    /// Whether an effect of an event may have been meant for it.
    pub(crate) fn may_hide_effect(&self) -> bool {
        self.during_events && !self.ignored
    }
}
