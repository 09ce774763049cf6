//! Resolves the pins that follow a dependency file or a Compose service into plain versions, before
//! anything is planned. It starts nothing, and never falls back to a default version.

mod releases;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(crate) use self::releases::{PinnedRelease, pinned_releases};
use super::defaults::sets_or_default;
use super::pin;
use crate::commands::stderr;
use crate::dependencies::{self, Client, Clients, DependencyError, Unlocked};
use crate::host::containers::compose::files::with_override;
use crate::host::containers::compose::server_version::VersionError;
use crate::host::containers::compose::stack;
use crate::names::ServerKind;
use crate::names::release::Release;
use crate::plan::Request;
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::followed_pins::pin_at;
use crate::suite::definition::pins::{PinsFile, is_pin};
use crate::suite::loading::notation::strip_version_prefix;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, ParsedFile, Problem};

/// The name of Pulsar's Rust crate in pins files, and everywhere else.
const PULSAR_CRATE: (&str, &str) = ("pulsar", "pulsar-rs");

/// The name under which `--pin` and dependency files know a library of a pins file.
fn product_of(library: &str) -> &str {
    if library == PULSAR_CRATE.0 { PULSAR_CRATE.1 } else { library }
}

/// The inverse of [`product_of`].
pub(crate) fn library_of(product: &str) -> &str {
    if product == PULSAR_CRATE.1 { PULSAR_CRATE.0 } else { product }
}

/// A dependency file's version as a pin: `3.14.0a1` is written `3.14.0-a1`.
pub(crate) fn to_pin(version: &str) -> String {
    let version = strip_version_prefix(version).unwrap_or(version);
    match version.find(|c: char| c.is_ascii_alphabetic()) {
        Some(start) if !version.contains('-') => {
            format!("{}-{}", version[..start].trim_end_matches('.'), &version[start..])
        }
        _ => version.to_owned(),
    }
}

/// The pins to resolve. The others are not read, because Maven takes seconds.
#[derive(Default)]
struct Wanted {
    sets: Vec<String>,
    client_sets: Vec<String>,
    /// The servers and clients that the command line overrides or leaves out.
    replaced: BTreeSet<String>,
}

/// Resolves the pins that the request uses, and prints their versions. A failure is added to the
/// problems of the files.
pub(crate) fn resolve_for(loaded: &mut LoadedFiles, request: &Request) {
    let overridden = request.overrides.iter().filter_map(|text| pin::split(text));
    let overridden = overridden.map(|(name, _)| name.to_owned());
    let wanted = Wanted {
        sets: sets_or_default(loaded, &request.sets),
        client_sets: request.clients.clone(),
        replaced: overridden.chain(request.without.iter().cloned()).collect(),
    };
    resolve(loaded, &wanted);
}

/// Like [`resolve_for`], for every set.
pub(crate) fn resolve_all(loaded: &mut LoadedFiles) {
    let mut wanted = Wanted::default();
    for read in &loaded.pins {
        wanted.sets.extend(read.file.sets.keys().cloned());
        wanted.client_sets.extend(read.file.clients.keys().cloned());
    }
    resolve(loaded, &wanted);
}

fn resolve(loaded: &mut LoadedFiles, wanted: &Wanted) {
    let mut resolver = Resolver::new(wanted, Some(&loaded.libraries));
    loaded.pins.iter_mut().for_each(|pins| resolver.resolve(pins));
    let describe = |pin: &PinnedRelease| format!("{} from {}", pin.release, pin.file.display());
    let versions: Vec<String> = resolver.resolved.iter().map(describe).collect();
    if !versions.is_empty() {
        stderr::message(&format!("the pins follow the repository: {}", versions.join(", ")));
    }
    loaded.problems.extend(resolver.problems);
}

/// Why a dependency file gives no version that can be tested.
#[derive(Debug, thiserror::Error)]
enum ClientError<'a> {
    #[error("{0}")]
    Unreadable(&'a DependencyError),
    #[error("{0}")]
    Unlocked(&'a Unlocked),
    #[error("the file does not have this library{}", list_others(.0))]
    Missing(Vec<&'a str>),
    #[error("the file has the versions {}", .0.join(" and "))]
    SeveralVersions(Vec<&'a str>),
    #[error("no worker can be built with its version, {0}")]
    Unsupported(String),
    #[error("no worker has this library")]
    NoWorker,
}

fn list_others(libraries: &[&str]) -> String {
    if libraries.is_empty() { String::new() } else { format!(", only {}", libraries.join(", ")) }
}

impl ClientError<'_> {
    fn help(&self) -> &'static str {
        match self {
            Self::Unreadable(_) => "correct `file`, which is relative to the pins file",
            Self::Unlocked(_) => "name the file that has the exact version in `file`",
            Self::Missing(_) => "name the file that has it in `file`, or remove the pin",
            Self::SeveralVersions(_) => "name a file that has only one, or write the version",
            Self::Unsupported(_) | Self::NoWorker => {
                "`ackproof list --clients` shows the supported ones; for any other, remove the pin \
                 and test your service with `ackproof try`"
            }
        }
    }
}

struct Resolver<'a> {
    wanted: &'a Wanted,
    /// The libraries that the workers support. `None` accepts every version.
    libraries: Option<&'a ClientLibraries>,
    /// Each dependency file is read once.
    files: BTreeMap<PathBuf, Result<Clients, DependencyError>>,
    resolved: BTreeSet<PinnedRelease>,
    problems: Vec<Problem>,
}

impl<'a> Resolver<'a> {
    fn new(wanted: &'a Wanted, libraries: Option<&'a ClientLibraries>) -> Self {
        let (files, resolved, problems) = Default::default();
        Self { wanted, libraries, files, resolved, problems }
    }

    fn resolve(&mut self, pins: &mut ParsedFile<PinsFile>) {
        self.resolve_servers(pins);
        self.resolve_clients(pins);
    }

    fn resolve_servers(&mut self, ParsedFile { source, file: pins }: &mut ParsedFile<PinsFile>) {
        let wanted = self.wanted;
        for (set, servers) in pins.followed.sets.iter().filter(|(set, _)| wanted.sets.contains(set))
        {
            for (server, reference) in servers {
                let name = server.to_string();
                if wanted.replaced.contains(&name) {
                    continue;
                }
                let file = source.path_beside(&reference.file.value);
                match server_version(&file, *server, reference.service.as_deref()) {
                    Ok(version) => {
                        let release = Release::new(&name, &version);
                        self.resolved.insert(PinnedRelease { release, file, bundled: None });
                        let pin = pin_at(&reference.file, version);
                        pins.sets.entry(set.clone()).or_default().insert(*server, pin);
                    }
                    Err(error) => {
                        let help = format!("correct that, or write `{name}: VERSION`");
                        let details = cannot_follow(&name, &file, &error).help(help);
                        self.report(source, ["sets", set, &name], details);
                    }
                }
            }
        }
    }

    fn resolve_clients(&mut self, ParsedFile { source, file: pins }: &mut ParsedFile<PinsFile>) {
        let wanted = self.wanted;
        let sets = pins.followed.clients.iter();
        for (set, libraries) in sets.filter(|(set, _)| wanted.client_sets.contains(set)) {
            for (library, reference) in libraries {
                if wanted.replaced.contains(product_of(library)) {
                    continue;
                }
                let file = source.path_beside(&reference.file.value);
                let found = self.client(&file, library).map_err(|error| {
                    cannot_follow(library, &file, &error).help(error.help().to_owned())
                });
                match found {
                    Ok(Client { release, file, bundled }) => {
                        let pin = pin_at(&reference.file, to_pin(&release.version));
                        self.resolved.insert(PinnedRelease { release, file, bundled });
                        pins.clients.entry(set.clone()).or_default().insert(library.clone(), pin);
                    }
                    Err(details) => self.report(source, ["clients", set, library], details),
                }
            }
        }
    }

    fn client(&mut self, file: &Path, library: &str) -> Result<Client, ClientError<'_>> {
        // A suite can be validated on a machine that has no workers.
        let known = self.libraries.filter(|known| known.names().next().is_some());
        let read = self.files.entry(file.to_owned());
        let clients = read.or_insert_with(|| dependencies::clients_in(file));
        let client = only_version(clients.as_ref().map_err(ClientError::Unreadable)?, library)?;
        let Some(known) = known else { return Ok(client.clone()) };
        let version = to_pin(&client.release.version);
        let supported = known.get(library).ok_or(ClientError::NoWorker)?;
        if !is_pin(&version) || !supported.supports_version(&version) {
            return Err(ClientError::Unsupported(version));
        }
        Ok(client.clone())
    }

    fn report(&mut self, source: &SourceFile, keys: [&str; 3], details: ProblemDetails) {
        let path = keys.iter().fold(YamlPath::default(), |path, key| path.key(key));
        self.problems.push(source.problem_with_details(Rule::BadPin, &path, details));
    }
}

fn cannot_follow(name: &str, file: &Path, error: &dyn std::error::Error) -> ProblemDetails {
    ProblemDetails::new(format!(
        "cannot take the version of {name} from {}: {error}",
        file.display()
    ))
}

fn server_version(
    file: &Path,
    server: ServerKind,
    service: Option<&str>,
) -> Result<String, VersionError> {
    let files = with_override(&[file.display().to_string()]);
    stack::load_project(&files)?.server_version(server, service)
}

fn only_version<'a>(clients: &'a Clients, library: &str) -> Result<&'a Client, ClientError<'a>> {
    let product = product_of(library);
    if let Some(unlocked) = clients.unlocked.iter().find(|client| client.product == product) {
        return Err(ClientError::Unlocked(unlocked));
    }
    let mut found: Vec<&Client> = clients.locked.iter().collect();
    found.retain(|client| client.release.product == product);
    found.dedup_by(|one, other| one.release == other.release);
    match found.as_slice() {
        [client] => Ok(*client),
        [] => {
            let others = clients.locked.iter().map(|client| library_of(&client.release.product));
            Err(ClientError::Missing(others.collect::<BTreeSet<_>>().into_iter().collect()))
        }
        several => {
            let versions = several.iter().map(|client| client.release.version.as_str());
            Err(ClientError::SeveralVersions(versions.collect()))
        }
    }
}
