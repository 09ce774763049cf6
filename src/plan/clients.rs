//! Chooses the client libraries and versions of a plan, from the client sets in pins files and from
//! `--pin`. A version that no worker can be built with is an error.

use std::collections::{BTreeMap, BTreeSet};

use super::request::{Request, unresolved_pin};
use super::unit::UnitTarget;
use super::{ClientPin, OtherClient};
use crate::names::{BrokerKind, Role};
use crate::suite::LoadedFiles;
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::manifest::{ClientManifest, MissingCapability, WorkerManifest};
use crate::suite::definition::pins::ClientUpgradePath;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;

/// A client library in one version, with the worker that provides it.
#[derive(Clone, Copy)]
pub(super) struct WorkerClient<'r> {
    pub(super) manifest: &'r WorkerManifest,
    pub(super) client: &'r ClientManifest,
}

impl WorkerClient<'_> {
    pub(super) fn to_other_client(self) -> OtherClient {
        let client = ClientPin::from_manifest(self.client);
        OtherClient { client, manifest: self.manifest.name.clone() }
    }
}

impl ClientPin {
    pub(super) fn from_manifest(client: &ClientManifest) -> Self {
        Self { library: client.library.clone(), version: client.version.clone() }
    }
}

/// The client under test in a cell.
#[derive(Clone, Copy)]
pub(super) struct CellClient<'r> {
    pub(super) current: WorkerClient<'r>,
    /// The older version, which workers with `client: old` use.
    pub(super) old: Option<WorkerClient<'r>>,
}

impl CellClient<'_> {
    pub(super) fn versions(&self) -> impl Iterator<Item = &ClientManifest> {
        std::iter::once(self.current.client).chain(self.old.map(|old| old.client))
    }

    /// The first option that a worker is given and that its client version does not have.
    pub(super) fn missing_option(
        &self,
        variant: &EffectiveScenario,
        target: &UnitTarget,
        request: &Request,
    ) -> Option<MissingCapability> {
        let producer = target.producer.as_ref().and_then(|producer| {
            let manifest =
                request.all_manifests().find(|worker| worker.name == producer.manifest)?;
            manifest.clients.get(&target.broker)
        });
        variant.workers.values().find_map(|worker| {
            let publisher = producer.filter(|_| worker.role.publishes());
            worker.options.get(&target.broker)?.keys().find_map(|option| match publisher {
                Some(client) => client.missing_option(option),
                None => self.versions().find_map(|client| client.missing_option(option)),
            })
        })
    }
}

/// One or more sets of versions by library. A library that a set omits has its default version.
pub(super) struct ClientSets(Vec<BTreeMap<String, String>>);

impl ClientSets {
    /// Reads the requested sets, and applies the versions of `--pin` to each.
    pub(super) fn read(
        loaded: &LoadedFiles,
        request: &Request,
        overrides: &BTreeMap<String, String>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut sets = Vec::new();
        for name in &request.clients {
            sets.extend(read_set(name, loaded, request, overrides, problems));
        }
        if request.clients.is_empty() {
            sets.push(BTreeMap::new());
        }
        if let Some(library) = &request.producer
            && request.publisher.is_none()
            && !has_library(request, library)
        {
            let diagnostic = unknown_library(library, request);
            let span = 0..library.len();
            problems.push(Problem::at(Rule::BadOption, "--producer", library, span, diagnostic));
        }
        for set in &mut sets {
            set.extend(overrides.clone());
        }
        Self(sets)
    }

    fn selects(&self, worker: WorkerClient<'_>) -> bool {
        self.0.iter().any(|set| match set.get(&worker.client.library) {
            Some(version) => *version == worker.client.version,
            None => worker.manifest.is_usual,
        })
    }

    /// Each client for this broker that one of the sets selects.
    pub(super) fn selected<'r>(
        &self,
        request: &'r Request,
        broker: BrokerKind,
    ) -> Vec<CellClient<'r>> {
        let selected = available_clients(request, broker).filter(|worker| self.selects(*worker));
        selected.map(|current| CellClient { current, old: None }).collect()
    }

    /// For each selected library, the upgrade paths whose two versions are available.
    pub(super) fn selected_upgrades<'r>(
        &self,
        request: &'r Request,
        broker: BrokerKind,
        paths: &[ClientUpgradePath],
    ) -> Vec<CellClient<'r>> {
        let find_version = |library: &str, version: &str| {
            available_clients(request, broker)
                .find(|worker| worker.client.library == library && worker.client.version == version)
        };
        let resolve_path = |path: &ClientUpgradePath| {
            let current = find_version(&path.library, &path.to)?;
            let old = find_version(&path.library, &path.from)?;
            Some(CellClient { current, old: Some(old) })
        };
        let mut clients = Vec::new();
        let mut seen_libraries = BTreeSet::new();
        for selected in self.selected(request, broker) {
            let library = &selected.current.client.library;
            if !seen_libraries.insert(library) {
                continue;
            }
            let declared = paths.iter().filter(|path| path.library == *library);
            let upgrades: Vec<_> = declared.clone().filter_map(resolve_path).collect();
            let is_complete = !upgrades.is_empty() && upgrades.len() == declared.count();
            clients.extend(upgrades);
            // A cell without an older version is reported as unsupported, which shows the gap.
            if !is_complete {
                clients.push(selected);
            }
        }
        clients
    }

    /// The client that publishes in place of `worker`: the one that `--producer` names, or else
    /// one that supports the roles that `worker` does not.
    pub(super) fn producer<'r>(
        &self,
        request: &'r Request,
        broker: BrokerKind,
        worker: &WorkerManifest,
        roles: &[Role],
    ) -> Option<WorkerClient<'r>> {
        let has_all_roles =
            |manifest: &WorkerManifest| roles.iter().all(|role| manifest.supports_role(*role));
        let is_wanted = |candidate: &WorkerClient<'_>| match &request.producer {
            Some(library) => candidate.client.library == *library,
            None => !has_all_roles(worker) && has_all_roles(candidate.manifest),
        };
        available_clients(request, broker)
            .find(|candidate| is_wanted(candidate) && self.selects(*candidate))
            .or_else(|| client_for(request.publisher.as_ref()?, broker))
    }
}

fn read_set(
    name: &str,
    loaded: &LoadedFiles,
    request: &Request,
    overrides: &BTreeMap<String, String>,
    problems: &mut Vec<Problem>,
) -> Option<BTreeMap<String, String>> {
    let Some(pins) = loaded.pins.iter().find(|pins| pins.file.clients.contains_key(name)) else {
        let known_names = loaded.pins.iter().flat_map(|pins| pins.file.clients.keys());
        let help = suggest(name, known_names.map(String::as_str));
        let diagnostic = ProblemDetails::new(format!("unknown client set `{name}`")).help(help);
        problems.push(Problem::in_request(Rule::UnknownSet, diagnostic));
        return None;
    };
    let mut versions = BTreeMap::new();
    for (library, version) in &pins.file.clients[name] {
        versions.insert(library.clone(), version.value.clone());
        // A set may name the library of a known worker that is not part of this run.
        if !has_library(request, library) && loaded.libraries.get(library).is_some() {
            continue;
        }
        if let Some(diagnostic) = unavailable_version(library, &version.value, request) {
            let yaml_path = YamlPath::default().key("clients").key(name).key(library);
            problems.push(pins.source.problem_with_details(Rule::BadPin, &yaml_path, diagnostic));
        }
    }
    for library in pins.file.followed.libraries_of(name) {
        if !versions.contains_key(library) && !overrides.contains_key(library) {
            problems.push(unresolved_pin(&pins.source, ["clients", name, library]));
        }
    }
    Some(versions)
}

fn client_for(manifest: &WorkerManifest, broker: BrokerKind) -> Option<WorkerClient<'_>> {
    Some(WorkerClient { manifest, client: manifest.clients.get(&broker)? })
}

fn available_clients(
    request: &Request,
    broker: BrokerKind,
) -> impl Iterator<Item = WorkerClient<'_>> {
    request.manifests.iter().filter_map(move |manifest| client_for(manifest, broker))
}

pub(super) fn available_libraries(request: &Request) -> impl Iterator<Item = &str> {
    request.manifests.iter().flat_map(WorkerManifest::libraries)
}

fn has_library(request: &Request, library: &str) -> bool {
    available_libraries(request).any(|available| available == library)
}

/// The library with this name or alias.
pub(super) fn library_named<'r>(request: &'r Request, name: &str) -> Option<&'r str> {
    let (_, client) = request.manifests.iter().find_map(|manifest| manifest.client_named(name))?;
    Some(client.library.as_str())
}

fn unknown_library(library: &str, request: &Request) -> ProblemDetails {
    let help = suggest(library, available_libraries(request));
    ProblemDetails::new(format!("no worker has the client library `{library}`")).help(help)
}

/// A diagnostic that lists the alternatives, if no worker can be built with this version.
pub(super) fn unavailable_version(
    library: &str,
    version: &str,
    request: &Request,
) -> Option<ProblemDetails> {
    let all_clients = request.manifests.iter().flat_map(|manifest| manifest.clients.values());
    let clients: Vec<_> = all_clients.filter(|client| client.library == library).collect();
    let versions: Vec<&str> = clients.iter().map(|client| client.version.as_str()).collect();
    if versions.contains(&version) {
        return None;
    }
    let Some(example) = versions.first() else { return Some(unknown_library(library, request)) };
    let help = match clients.iter().find_map(|client| client.releases.as_ref()) {
        Some(releases) => {
            format!("use a full version in the range `{}`, such as {example}", releases.versions)
        }
        None => format!(
            "available versions: {}; add more under `others` in worker.yaml",
            versions.join(", ")
        ),
    };
    Some(ProblemDetails::new(format!("no worker can be built with {library} {version}")).help(help))
}
