//! Tells whose gap keeps a cell from running, so that a report blames no subject for ackproof's.

use super::server_features;
use crate::suite::definition::manifest::{ClientManifest, MissingCapability};
use crate::suite::definition::vocabulary::is_url;

/// The capability of an engine that can provide a disk which loses power.
pub(crate) const POWER_CONTROL: &str = "power control";

/// The party that lacks a capability.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gap {
    /// The client library, according to a `lacks` entry of its manifest.
    Client,
    /// The server, according to its version or its responses.
    Server,
    /// A worker, or ackproof's control of a server. This says nothing about the subject.
    Untested,
}

impl MissingCapability {
    /// Only a manifest's entry has a URL, because it must cite its source. All other gaps refer to
    /// a page of the manual.
    pub(crate) fn gap(&self) -> Gap {
        if is_url(&self.url) {
            Gap::Client
        } else if server_features::is_feature(&self.capability) {
            Gap::Server
        } else {
            Gap::Untested
        }
    }
}

/// `None` if the worker offers the capability with this client.
pub(super) fn missing_in(client: &ClientManifest, name: &str) -> Option<MissingCapability> {
    if client.capabilities.iter().any(|capability| capability == name) {
        return None;
    }
    let declared_lack = client.lacks.iter().find(|lack| lack.capability == name).cloned();
    Some(declared_lack.unwrap_or_else(|| MissingCapability {
        capability: format!("worker support for {name}"),
        reason: format!("untested, because the worker for {} does not offer it", client.library),
        url: String::from("docs/conformance/workers.md"),
    }))
}
