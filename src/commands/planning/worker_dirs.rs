//! Finds worker directories, built-in or the user's, and loads their `worker.yaml` manifests.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use crate::host::env::checkout::{self, embedded};
use crate::host::env::settings;
use crate::names::BrokerKind;
use crate::suite::definition::manifest::{self, WorkerManifest};
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;
use crate::suite::{Problem, read_text};

/// The directory of the workers in an ackproof checkout.
pub(crate) const WORKERS_DIR: &str = "fixtures/workers";

/// Each manifest with its worker's directory.
pub(crate) type WorkerManifests = Vec<(WorkerManifest, PathBuf)>;

/// [`WORKERS_DIR`] in the working directory, or else the directory of all built-in workers.
pub(crate) fn all() -> PathBuf {
    checkout::find(PathBuf::from(WORKERS_DIR))
}

/// The directory of all workers, if ackproof runs from a checkout.
pub(super) fn in_checkout() -> Option<PathBuf> {
    let is_local = !manifest_paths(Path::new(WORKERS_DIR)).is_empty();
    (is_local || settings::folder_from_variable(settings::ROOT).is_some()).then(all)
}

/// Every worker of a checkout, or else the Rust worker, which needs no toolchain.
pub(crate) fn default_dir() -> PathBuf {
    in_checkout().unwrap_or_else(|| built_in("rust"))
}

fn built_in(name: &str) -> PathBuf {
    checkout::find(Path::new(WORKERS_DIR).join(name))
}

/// The names of the built-in workers, sorted.
pub(crate) fn built_in_names() -> Vec<&'static str> {
    let paths = embedded::files().iter().filter_map(|file| file.path.strip_prefix(WORKERS_DIR));
    paths.filter_map(|path| path.strip_prefix('/')?.strip_suffix("/worker.yaml")).collect()
}

/// Resolves `all` or the name of a built-in worker. A local directory with that name takes
/// precedence only if it has workers, because many projects have a `java/`.
pub(crate) fn resolve_name(path: &Path) -> Option<PathBuf> {
    match path.to_str()? {
        _ if !manifest_paths(path).is_empty() => None,
        "all" => Some(all()),
        name => built_in_names().contains(&name).then(|| built_in(name)),
    }
}

/// The `--workers` value for a directory. A built-in name also works on other machines.
pub(crate) fn to_argument(dir: &Path) -> String {
    let mut names = built_in_names().into_iter().chain(["all"]);
    let name = names.find(|name| resolve_name(Path::new(name)).as_deref() == Some(dir));
    name.map_or_else(|| dir.display().to_string(), str::to_owned)
}

/// The first matching built-in worker, with its default client versions.
pub(crate) fn find_built_in(
    matches: impl Fn(&WorkerManifest) -> bool,
) -> Option<(WorkerManifest, PathBuf)> {
    let workers = manifests(&all(), "--workers").unwrap_or_default();
    workers.into_iter().find(|(manifest, _)| manifest.is_usual && matches(manifest))
}

/// The `worker.yaml` in this directory, or else those in its subdirectories, sorted.
pub(crate) fn manifest_paths(dir: &Path) -> Vec<PathBuf> {
    let direct = dir.join("worker.yaml");
    if direct.is_file() {
        return vec![direct];
    }
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let candidates = entries.map(|entry| entry.path().join("worker.yaml"));
    let mut paths: Vec<PathBuf> = candidates.filter(|path| path.is_file()).collect();
    paths.sort();
    paths
}

/// Parses a valid manifest only once for each content. A command needs the manifests both to
/// validate and to plan, and does so again for each stage or round.
pub(crate) fn load_manifest(path: &Path) -> Result<WorkerManifest, Vec<Problem>> {
    static BY_TEXT: Mutex<BTreeMap<String, WorkerManifest>> = Mutex::new(BTreeMap::new());
    let Ok(text) = read_text(path, "") else { return manifest::load(path) };
    if let Some(parsed) = BY_TEXT.lock().get(&text) {
        return Ok(parsed.clone());
    }
    let parsed = manifest::load(path)?;
    BY_TEXT.lock().insert(text, parsed.clone());
    Ok(parsed)
}

/// Loads the manifests in a directory, with one variant for each client version. If there is none,
/// the problem names `option`, the flag that gave the directory.
pub fn manifests(dir: &Path, option: &str) -> Result<Vec<(WorkerManifest, PathBuf)>, Vec<Problem>> {
    let mut manifests = Vec::new();
    let mut problems = Vec::new();
    for path in manifest_paths(dir) {
        let worker_dir = path.parent().unwrap_or(dir);
        match load_manifest(&path) {
            Ok(manifest) => {
                let variants = manifest.variants().into_iter();
                manifests.extend(variants.map(|variant| (variant, worker_dir.to_owned())));
            }
            Err(manifest_problems) => problems.extend(manifest_problems),
        }
    }
    if manifests.is_empty() && problems.is_empty() {
        let message = format!("no worker.yaml in {} or its subdirectories", dir.display());
        let names = built_in_names().join(", ");
        let help = format!("set {option} to a worker directory or a built-in worker: {names}");
        problems.push(Problem::in_request(Rule::NoWorker, ProblemDetails::new(message).help(help)));
    }
    if problems.is_empty() { Ok(manifests) } else { Err(problems) }
}

/// Whether every worker that has a client for this broker lists the capability.
pub(crate) fn all_clients_have(
    manifests: &[(WorkerManifest, PathBuf)],
    broker: BrokerKind,
    capability: &str,
) -> bool {
    let mut clients = manifests.iter().filter_map(|(manifest, _)| manifest.clients.get(&broker));
    clients.all(|client| client.capabilities.iter().any(|name| name == capability))
}
