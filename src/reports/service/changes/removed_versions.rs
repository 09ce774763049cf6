//! Finds the request versions that Kafka 4 has removed (KIP-896).

use std::collections::BTreeSet;

use super::{Change, VersionRuns};
use crate::evidence::History;
use crate::evidence::event::{AttestedComponent, Event};
use crate::names::ServerKind;
use crate::names::client_setting::ClientSetting;
use crate::names::kafka_versions::{JOIN_GROUP, OLDEST_SERVED};

pub(super) struct RemovedVersion {
    pub api: &'static str,
    pub version: i16,
    pub oldest_served: i16,
    /// Whether the releases after 4.0.0 serve it again.
    pub is_restored: bool,
    pub senders: Senders,
}

/// The versions of the service that sent a request.
pub(super) enum Senders {
    Old,
    New,
    Both,
}

/// One request in any run is enough, because it may have ended that run.
pub(super) fn find(old: &VersionRuns<'_>, new: &VersionRuns<'_>) -> Vec<Change> {
    let sent_by_old = request_versions(old);
    let sent_by_new = request_versions(new);
    let uses_4_0_0 = old.histories().into_iter().chain(new.histories()).any(ran_on_4_0_0);
    let mut changes = Vec::new();
    for (key, api, oldest_served) in OLDEST_SERVED {
        let is_restored = key == JOIN_GROUP;
        if is_restored && !uses_4_0_0 {
            continue;
        }
        for version in 0..oldest_served {
            let request = (key, version);
            let senders = match (sent_by_old.contains(&request), sent_by_new.contains(&request)) {
                (true, true) => Senders::Both,
                (true, false) => Senders::Old,
                (false, true) => Senders::New,
                (false, false) => continue,
            };
            let removed = RemovedVersion { api, version, oldest_served, is_restored, senders };
            changes.push(Change::Removed(removed));
        }
    }
    changes
}

/// Pairs of an API key and a version.
fn request_versions(runs: &VersionRuns<'_>) -> BTreeSet<(i16, i16)> {
    let mut requests = BTreeSet::new();
    for history in runs.histories() {
        for used in history.used_settings() {
            if let ClientSetting::RequestVersion { api, version } = used.setting {
                requests.insert((api, version));
            }
        }
    }
    requests
}

fn ran_on_4_0_0(history: &History) -> bool {
    history.global_events().any(|event| match event {
        Event::Attested(attested) => {
            attested.subject == AttestedComponent::Server(ServerKind::Kafka)
                && attested.version == "4.0.0"
        }
        _ => false,
    })
}

#[cfg(all(test, feature = "servers"))]
mod tests {
    use kafka_protocol::messages::ApiKey;

    use super::*;

    /// The crate is generated from the broker's message definitions.
    #[test]
    fn the_table_agrees_with_the_message_definitions() {
        let mut expected = Vec::new();
        // Later keys had no versions to lose, or are internal.
        for key in 0..=51_i16 {
            let Ok(api) = ApiKey::try_from(key) else { continue };
            let oldest = if key == JOIN_GROUP { 2 } else { api.valid_versions().min };
            if oldest > 0 && api != ApiKey::WriteTxnMarkers {
                expected.push((key, format!("{api:?}"), oldest));
            }
        }
        let table = OLDEST_SERVED.map(|(key, api, oldest)| (key, api.to_owned(), oldest));
        assert_eq!(expected, table);
    }
}
