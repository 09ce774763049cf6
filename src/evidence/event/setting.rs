//! The records of a service's request versions and group settings, and of a broker's settings.

use std::collections::BTreeMap;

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

/// Every setting that a running broker has listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerDefaults {
    pub(crate) pin: String,
    /// `None` if the broker does not tell the default, or if the value could be a secret.
    pub(crate) values: BTreeMap<String, Option<String>>,
}
