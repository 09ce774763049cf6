//! `ackproof list --clients`: the client libraries of the workers at hand, with their versions.
//! The folder of the workers comes in; a table for people or a document for programs comes out.
//! It must never build a worker: whether it is what its manifest says is found out by a run.

use std::path::Path;

use serde::Serialize;

use super::list::{Form, columns};
use crate::drivers::planning::worker_dirs;
use crate::names::BrokerKind;
use crate::suite::Problem;
use crate::suite::manifest::WorkerManifest;

/// The clients that a run could have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Clients {
    pub clients: Vec<Client>,
}

/// A client library on one broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Client {
    /// What filters, sets of clients and `--pin` call it.
    pub client: String,
    pub broker: BrokerKind,
    /// The version that is taken where none is chosen.
    pub version: String,
    /// Other versions whose lock files ship with the worker. `--pin` can also resolve more.
    pub others: Vec<String>,
    pub language: String,
    /// The name of its worker.
    pub worker: String,
    pub capabilities: Vec<String>,
}

/// The clients of every worker of a folder, by broker and name.
///
/// # Errors
/// Every problem of the manifests, or that there is none.
pub fn clients(workers: &Path) -> Result<Clients, Vec<Problem>> {
    let manifests = worker_dirs::manifests(workers, "--workers")?;
    let usual = manifests.iter().map(|(manifest, _)| manifest).filter(|one| one.is_usual);
    let mut clients: Vec<Client> = usual.flat_map(of).collect();
    clients.sort_by(|one, other| (one.broker, &one.client).cmp(&(other.broker, &other.client)));
    Ok(Clients { clients })
}

fn of(manifest: &WorkerManifest) -> impl Iterator<Item = Client> {
    manifest.clients.iter().map(|(broker, client)| Client {
        client: client.library.clone(),
        broker: *broker,
        version: client.version.clone(),
        others: client.others.iter().map(|other| other.version.clone()).collect(),
        language: manifest.language.clone(),
        worker: manifest.name.clone(),
        capabilities: client.capabilities.clone(),
    })
}

impl Clients {
    /// Writes the clients.
    ///
    /// # Errors
    /// When it cannot be written as JSON, which is a fault of this program.
    pub fn text(&self, form: Form) -> serde_json::Result<String> {
        if form == Form::Json {
            return serde_json::to_string_pretty(self);
        }
        let row = |one: &Client| {
            let (broker, others) = (one.broker.to_string(), one.others.join(", "));
            let Client { client, version, worker, .. } = one;
            [client.clone(), broker, worker.clone(), version.clone(), others]
        };
        let rows: Vec<_> = self.clients.iter().map(row).collect();
        Ok(columns(["client", "broker", "worker", "version", "other locked versions"], &rows))
    }
}
