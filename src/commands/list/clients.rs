//! `ackproof list --clients`: the client libraries and versions that the workers' manifests
//! declare. No worker is built, so only a run confirms them.

use std::path::Path;

use serde::Serialize;

use super::format_table;
use crate::commands::planning::worker_dirs;
use crate::names::BrokerKind;
use crate::suite::Problem;
use crate::suite::definition::manifest::WorkerManifest;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ClientList {
    pub clients: Vec<ClientEntry>,
}

/// A client library on one broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ClientEntry {
    /// The library's name in filters, client sets and `--pin`.
    pub client: String,
    pub broker: BrokerKind,
    /// The default version.
    pub version: String,
    /// Other versions whose lock files ship with the worker. `--pin` can also resolve more.
    pub others: Vec<String>,
    pub language: String,
    pub worker: String,
    pub capabilities: Vec<String>,
}

/// The clients of all workers in a directory, sorted by broker and name.
pub(crate) fn clients(workers: &Path) -> Result<ClientList, Vec<Problem>> {
    let manifests = worker_dirs::manifests(workers, "--workers")?;
    let defaults = manifests.iter().filter(|(manifest, _)| manifest.is_usual);
    let mut clients: Vec<ClientEntry> =
        defaults.flat_map(|(manifest, _)| entries(manifest)).collect();
    clients.sort_by_key(|entry| (entry.broker, entry.client.clone()));
    Ok(ClientList { clients })
}

fn entries(manifest: &WorkerManifest) -> impl Iterator<Item = ClientEntry> {
    manifest.clients.iter().map(|(broker, client)| ClientEntry {
        client: client.library.clone(),
        broker: *broker,
        version: client.version.clone(),
        others: client.others.iter().map(|variant| variant.version.clone()).collect(),
        language: manifest.language.clone(),
        worker: manifest.name.clone(),
        capabilities: client.capabilities.clone(),
    })
}

impl ClientList {
    pub(super) fn table(&self) -> String {
        let to_row = |entry: &ClientEntry| {
            let ClientEntry { client, broker, worker, version, others, .. } = entry;
            [client.clone(), broker.to_string(), worker.clone(), version.clone(), others.join(", ")]
        };
        let rows: Vec<_> = self.clients.iter().map(to_row).collect();
        format_table(["client", "broker", "worker", "version", "other locked versions"], &rows)
    }
}
