//! The record of a request version or a group setting of a service.

use serde::{Deserialize, Serialize};

use crate::names::client_setting::ClientSetting;

/// A fault-free run has one for each distinct setting of each service, and a redrive for the
/// redriver's initial position. Any run of a service has those of `ClientSetting::Traffic`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UsedSetting {
    pub(crate) worker: String,
    pub(crate) setting: ClientSetting,
}
