//! Collects the client libraries of all known worker manifests, with their versions and options.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::BrokerKind;
use crate::suite::definition::manifest::{ClientManifest, WorkerManifest};
use crate::suite::definition::options::ClientOptions;

/// A client library, merged from every manifest that uses it.
#[derive(Debug, Clone)]
pub struct ClientLibrary {
    pub broker: BrokerKind,
    /// One entry per manifest.
    clients: Vec<ClientManifest>,
    /// Whether one of the workers in `--workers` uses the library.
    is_selected: bool,
}

impl ClientLibrary {
    /// The versions that some manifest lists.
    pub(crate) fn versions(&self) -> BTreeSet<&str> {
        let defaults = self.clients.iter().map(|client| client.version.as_str());
        let others = self.clients.iter().flat_map(|client| &client.others);
        defaults.chain(others.map(|listed| listed.version.as_str())).collect()
    }

    /// Whether some worker lists this version or can resolve it.
    pub(crate) fn supports_version(&self, version: &str) -> bool {
        self.versions().contains(version)
            || self.clients.iter().any(|client| client.can_resolve(version))
    }

    /// `None` if no manifest declares the library's options.
    pub(crate) fn declared_options(&self) -> Option<Vec<&ClientOptions>> {
        let options = Vec::from_iter(self.clients.iter().flat_map(|client| &client.options));
        (!options.is_empty()).then_some(options)
    }
}

/// Client libraries by name. It is empty if no manifests were loaded, in which case a missing name
/// does not mean that the library is unknown.
#[derive(Debug, Clone, Default)]
pub struct ClientLibraries(BTreeMap<String, ClientLibrary>);

impl ClientLibraries {
    pub(crate) fn add_manifest(&mut self, manifest: &WorkerManifest) {
        for (broker, client) in &manifest.clients {
            let library = self.0.entry(client.library.clone()).or_insert_with(|| ClientLibrary {
                broker: *broker,
                clients: Vec::new(),
                is_selected: false,
            });
            library.clients.push(client.clone());
        }
    }

    /// Like `add_manifest`, but a library that is already known keeps its options.
    pub(crate) fn add_fallback_manifest(&mut self, mut manifest: WorkerManifest) {
        for client in manifest.clients.values_mut() {
            if self.0.contains_key(&client.library) {
                client.options = None;
            }
        }
        self.add_manifest(&manifest);
    }

    /// Marks the libraries of a manifest as selected. The manifest must have been added.
    pub(crate) fn mark_selected(&mut self, manifest: &WorkerManifest) {
        for name in manifest.libraries() {
            if let Some(library) = self.0.get_mut(name) {
                library.is_selected = true;
            }
        }
    }

    pub(crate) fn names_for_broker(&self, broker: BrokerKind) -> Vec<&str> {
        let libraries = self.0.iter().filter(|(_, library)| library.broker == broker);
        libraries.map(|(name, _)| name.as_str()).collect()
    }

    /// The names of a broker's selected libraries, or of all of them if none is selected.
    pub(crate) fn selected_names(&self, broker: BrokerKind) -> Vec<&str> {
        let all = self.names_for_broker(broker);
        let is_selected = |name: &&str| self.get(name).is_some_and(|library| library.is_selected);
        let selected: Vec<&str> = all.iter().copied().filter(is_selected).collect();
        if selected.is_empty() { all } else { selected }
    }

    pub fn get(&self, name: &str) -> Option<&ClientLibrary> {
        self.0.get(name)
    }

    /// All names, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The declared options of all of a broker's libraries. `None` if the broker has no library, or
    /// one of them declares no options.
    pub fn options(&self, broker: BrokerKind) -> Option<Vec<&ClientOptions>> {
        let mut options = Vec::new();
        for library in self.0.values().filter(|library| library.broker == broker) {
            options.extend(library.declared_options()?);
        }
        (!options.is_empty()).then_some(options)
    }
}
