//! The record of a request version or a group setting of a service.

use serde::{Deserialize, Serialize};

use super::Event;
use crate::evidence::History;
use crate::names::client_setting::ClientSetting;

/// A fault-free run has one for each distinct setting of each service, and a redrive for the
/// redriver's initial position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UsedSetting {
    pub(crate) worker: String,
    pub(crate) setting: ClientSetting,
}

impl UsedSetting {
    pub(crate) fn all_in(history: &History) -> impl Iterator<Item = &Self> {
        history.global_events().filter_map(|event| match event {
            Event::UsedSetting(used) => Some(used),
            _ => None,
        })
    }
}
