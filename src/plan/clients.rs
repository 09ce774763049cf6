//! Which versions of client libraries a plan is for: sets of pins files, and `--pin`.
//! Loaded files, names and the workers at hand come in; a choice, or located problems, comes out.
//! It must never choose a version in silence that no worker can be built with.

use std::collections::{BTreeMap, BTreeSet};

use super::request::Request;
use super::unit::Place;
use super::{ClientPin, OtherClient};
use crate::names::{BrokerKind, Role};
use crate::suite::Loaded;
use crate::suite::control::Story;
use crate::suite::manifest::{ClientManifest, Lack, Manifest};
use crate::suite::pins::ClientPath;
use crate::suite::problem::{Problem, Words, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::Route;

/// Who takes part in a cell.
#[derive(Clone, Copy)]
pub(super) struct Cast<'r> {
    pub(super) manifest: &'r Manifest,
    pub(super) client: &'r ClientManifest,
    /// The version before, where some workers have that.
    pub(super) earlier: Option<(&'r Manifest, &'r ClientManifest)>,
}

impl Cast<'_> {
    /// Both versions, where there are two.
    pub(super) fn clients(&self) -> impl Iterator<Item = &ClientManifest> {
        std::iter::once(self.client).chain(self.earlier.map(|(_, client)| client))
    }

    /// The first option that a worker is given and that its client version does not have.
    pub(super) fn lacks_option(
        &self,
        story: &Story,
        place: &Place,
        request: &Request,
    ) -> Option<Lack> {
        let producer = place.producer.as_ref().and_then(|other| {
            let mut manifests = request.manifests.iter().chain(&request.publisher);
            manifests.find(|own| own.name == other.manifest)?.clients.get(&place.broker)
        });
        story.workers.values().find_map(|spec| {
            let publisher = producer.filter(|_| spec.role.publishes());
            spec.options.get(&place.broker)?.keys().find_map(|option| match publisher {
                Some(client) => client.lacks_option(option),
                None => self.clients().find_map(|client| client.lacks_option(option)),
            })
        })
    }

    /// What workers with the version before are.
    pub(super) fn earlier(&self) -> Option<OtherClient> {
        self.earlier.map(|(manifest, client)| other(manifest, client))
    }
}

fn other(manifest: &Manifest, client: &ClientManifest) -> OtherClient {
    let ClientManifest { library, version, .. } = client;
    let client = ClientPin { library: library.clone(), version: version.clone() };
    OtherClient { client, manifest: manifest.name.clone() }
}

/// The clients of all workers at hand on a broker.
fn at_hand(
    request: &Request,
    broker: BrokerKind,
) -> impl Iterator<Item = (&Manifest, &ClientManifest)> {
    request.manifests.iter().filter_map(move |m| Some((m, m.clients.get(&broker)?)))
}

/// Sets of versions by library, one at least; what a set does not name is as the workers have it.
pub(super) struct Clients(Vec<BTreeMap<String, String>>);

impl Clients {
    /// Each client that one of the sets wants on a broker.
    pub(super) fn casts<'r>(&self, request: &'r Request, broker: BrokerKind) -> Vec<Cast<'r>> {
        let taken = at_hand(request, broker).filter(|(m, client)| self.take(m, client));
        taken.map(|(manifest, client)| Cast { manifest, client, earlier: None }).collect()
    }

    /// The same libraries, with each way between two versions that workers at hand have.
    pub(super) fn casts_on_paths<'r>(
        &self,
        request: &'r Request,
        broker: BrokerKind,
        paths: &[ClientPath],
    ) -> Vec<Cast<'r>> {
        let with = |library: &str, version: &str| {
            at_hand(request, broker).find(|(_, c)| c.library == library && c.version == version)
        };
        let on = |path: &ClientPath| {
            let (manifest, client) = with(&path.library, &path.to)?;
            Some(Cast { manifest, client, earlier: Some(with(&path.library, &path.from)?) })
        };
        let mut casts = Vec::new();
        let mut known = BTreeSet::new();
        for cast in self.casts(request, broker) {
            if !known.insert(&cast.client.library) {
                continue;
            }
            let own: Vec<_> =
                paths.iter().filter(|path| path.library == cast.client.library).collect();
            let ways: Vec<_> = own.iter().filter_map(|path| on(path)).collect();
            // What is missing is to be seen: without an older version the cell is unsupported.
            let is_whole = !ways.is_empty() && ways.len() == own.len();
            casts.extend(ways);
            casts.extend((!is_whole).then_some(cast));
        }
        casts
    }

    /// Whether one of the sets wants this client.
    fn take(&self, manifest: &Manifest, client: &ClientManifest) -> bool {
        self.0.iter().any(|set| match set.get(&client.library) {
            Some(version) => *version == client.version,
            None => manifest.is_usual,
        })
    }

    /// The client that publishes on a broker for a worker: the one that is to do so for all others,
    /// or one that plays the roles which the worker cannot.
    pub(super) fn producer<'r>(
        &self,
        request: &'r Request,
        broker: BrokerKind,
        worker: &Manifest,
        roles: &[Role],
    ) -> Option<(&'r Manifest, OtherClient)> {
        let plays = |manifest: &Manifest| roles.iter().all(|role| manifest.plays(*role));
        let is_wanted = |manifest: &Manifest, client: &ClientManifest| match &request.producer {
            Some(library) => client.library == *library,
            None => !plays(worker) && plays(manifest),
        };
        let mut own = at_hand(request, broker).filter(|(m, client)| is_wanted(m, client));
        let hired = || {
            let manifest = request.publisher.as_ref()?;
            manifest.clients.get(&broker).map(|client| (manifest, client))
        };
        let (manifest, client) = own.find(|(m, client)| self.take(m, client)).or_else(hired)?;
        Some((manifest, other(manifest, client)))
    }

    /// The sets that were asked for, with the versions of `--pin` in each.
    pub(super) fn read(
        loaded: &Loaded,
        request: &Request,
        pinned: BTreeMap<String, String>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut sets = Vec::new();
        for name in &request.clients {
            let named = loaded.pins.iter().find(|read| read.file.clients.contains_key(name));
            let Some(read) = named else {
                let known = loaded.pins.iter().flat_map(|read| read.file.clients.keys());
                let help = suggest(name, known.map(String::as_str));
                let words = Words::new(format!("unknown client set `{name}`")).help(help);
                problems.push(Problem::of_request(Rule::UnknownSet, words));
                continue;
            };
            let versions = &read.file.clients[name];
            for (library, version) in versions {
                // A set is for all workers that there are, whichever of them are at hand.
                let is_away = !libraries(request).any(|own| own == library);
                if is_away && loaded.libraries.get(library).is_some() {
                    continue;
                }
                if let Some((message, help)) = unknown(library, &version.value, request) {
                    let route = Route::default().key("clients").key(name).key(library);
                    let source = &read.source;
                    problems.push(source.problem_with_help(Rule::BadPin, &route, message, help));
                }
            }
            let versions = versions.iter().map(|(library, v)| (library.clone(), v.value.clone()));
            sets.push(versions.collect());
        }
        if request.clients.is_empty() {
            sets.push(BTreeMap::new());
        }
        if let Some(library) = &request.producer
            && request.publisher.is_none()
            && !libraries(request).any(|own| own == library)
        {
            let (message, help) = nobody_has(library, libraries(request));
            let words = Words::new(message).help(help);
            let range = 0..library.len();
            problems.push(Problem::at(Rule::BadOption, "--producer", library, range, words));
        }
        for set in &mut sets {
            set.extend(pinned.clone());
        }
        Self(sets)
    }
}

/// Libraries of the workers at hand.
pub(super) fn libraries(request: &Request) -> impl Iterator<Item = &str> {
    request.manifests.iter().flat_map(Manifest::libraries)
}

/// The library with this name or alias.
pub(super) fn library_named<'r>(request: &'r Request, name: &str) -> Option<&'r str> {
    let (_, client) = request.manifests.iter().find_map(|manifest| manifest.client_named(name))?;
    Some(client.library.as_str())
}

fn nobody_has<'a>(
    library: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> (String, Option<String>) {
    (format!("no worker has the client library `{library}`"), suggest(library, known))
}

/// Why no worker can have this version, with what there is.
pub(super) fn unknown(
    library: &str,
    version: &str,
    request: &Request,
) -> Option<(String, Option<String>)> {
    let clients = request.manifests.iter().flat_map(|manifest| manifest.clients.values());
    let of_library: Vec<_> = clients.filter(|client| client.library == library).collect();
    if of_library.iter().any(|client| client.version == version) {
        return None;
    }
    if of_library.is_empty() {
        return Some(nobody_has(library, libraries(request)));
    }
    let versions: Vec<&str> = of_library.iter().map(|client| client.version.as_str()).collect();
    let message = format!("no worker can be built with {library} {version}");
    if let Some(releases) = of_library.iter().find_map(|client| client.releases.as_ref()) {
        let (range, example) = (&releases.versions, versions[0]);
        let help = format!("use a full version in the range `{range}`, such as {example}");
        return Some((message, Some(help)));
    }
    let help = format!(
        "available versions: {}; add more under `others` in worker.yaml",
        versions.join(", ")
    );
    Some((message, Some(help)))
}
