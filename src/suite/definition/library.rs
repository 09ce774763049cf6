//! Client libraries of the workers that are known, and what each can be told.
//! Manifests come in; what they say about each library, whoever has it, comes out.
//! It must never say that there is none of a name where nobody has looked for workers.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::BrokerKind;
use crate::suite::manifest::{ClientManifest, Manifest};
use crate::suite::options::ClientOptions;

/// A client library, by the word of every manifest that has it.
#[derive(Debug, Clone)]
pub struct Library {
    pub broker: BrokerKind,
    /// What it can be told, by each manifest that says so.
    options: Vec<ClientOptions>,
    /// Those that some worker can be built with.
    pub versions: BTreeSet<String>,
    clients: Vec<ClientManifest>,
    /// Whether one of the workers in `--workers` has it.
    is_selected: bool,
}

impl Library {
    /// Whether some worker lists this version or can resolve it.
    pub(crate) fn supports(&self, version: &str) -> bool {
        self.versions.contains(version) || self.clients.iter().any(|own| own.can_resolve(version))
    }

    /// None where no manifest says what it can be told.
    pub fn told(&self) -> Option<Vec<&ClientOptions>> {
        (!self.options.is_empty()).then(|| self.options.iter().collect())
    }
}

/// Libraries by name; empty where nobody has looked.
#[derive(Debug, Clone, Default)]
pub struct Libraries(BTreeMap<String, Library>);

impl Libraries {
    /// Adds what a manifest says.
    pub fn learn(&mut self, manifest: &Manifest) {
        for (broker, client) in &manifest.clients {
            let unknown = || Library {
                broker: *broker,
                options: Vec::new(),
                versions: BTreeSet::new(),
                clients: Vec::new(),
                is_selected: false,
            };
            let known = self.0.entry(client.library.clone()).or_insert_with(unknown);
            known.options.extend(client.options.clone());
            known.clients.push(client.clone());
            let others = client.others.iter().map(|other| other.version.clone());
            known.versions.extend(others.chain([client.version.clone()]));
        }
    }

    /// Like `learn`, but a library that is already known keeps its options.
    #[cfg(feature = "servers")]
    pub(crate) fn learn_fallback(&mut self, mut manifest: Manifest) {
        for client in manifest.clients.values_mut() {
            if self.0.contains_key(&client.library) {
                client.options = None;
            }
        }
        self.learn(&manifest);
    }

    /// Marks the libraries of a manifest that was learned as selected.
    #[cfg(feature = "servers")]
    pub(crate) fn select(&mut self, manifest: &Manifest) {
        for name in manifest.libraries() {
            if let Some(library) = self.0.get_mut(name) {
                library.is_selected = true;
            }
        }
    }

    /// The names of a broker's libraries.
    pub(crate) fn of_broker(&self, broker: BrokerKind) -> Vec<&str> {
        let libraries = self.0.iter().filter(|(_, library)| library.broker == broker);
        libraries.map(|(name, _)| name.as_str()).collect()
    }

    /// The names of a broker's selected libraries, or of all of them if none is selected.
    pub(crate) fn selected(&self, broker: BrokerKind) -> Vec<&str> {
        let all = self.of_broker(broker);
        let is_selected = |name: &&str| self.get(name).is_some_and(|library| library.is_selected);
        let selected: Vec<&str> = all.iter().copied().filter(is_selected).collect();
        if selected.is_empty() { all } else { selected }
    }

    /// What is known of one.
    pub fn get(&self, name: &str) -> Option<&Library> {
        self.0.get(name)
    }

    /// All names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// What each client of a broker can be told; none where one of them does not say, or there is
    /// no client.
    pub fn options(&self, broker: BrokerKind) -> Option<Vec<&ClientOptions>> {
        let own = self.0.values().filter(|library| library.broker == broker);
        let all: Option<Vec<_>> = own.map(Library::told).collect();
        all.map(|all| all.concat()).filter(|all| !all.is_empty())
    }
}
