//! `pins.lock`: the hashes of the server images and worker lock files behind the pinned versions.
//! Only `ackproof images --lock` writes it, and `--locked` compares with it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::commands::planning::RunnablePlan;
use crate::host::containers::content_hash::hash_server_files;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image;
use crate::host::containers::image::{ImageChoice, ResolvedImage};
use crate::host::env::EnvError;
use crate::host::env::checkout::embedded;
use crate::names::user_file::{self, FileKind, ReadProblem};
use crate::plan::{Plan, ServerKey};
use crate::reports::write_atomically;
use crate::run::worker::build::lock_files_hash;
use crate::run::worker::releases::WorkerBuildError;
use crate::run::worker::resolve::resolve_client_version;
use crate::servers::pool::{NO_ADDRESSES, server_spec};
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::loading::parse::{DocumentError, parse_document};

/// The format version. Any other is rejected.
const VERSION: u32 = 1;
pub(crate) const FILE_NAME: &str = "pins.lock";
const BUILT_IN: &str = "suites/pins.lock";

/// Tells the user how to replace a missing or outdated file.
pub(crate) fn relock_hint(path: &Path) -> String {
    let command = match path.parent().filter(|dir| !dir.as_os_str().is_empty()) {
        _ if is_built_in(path) => String::from("`ackproof export pins && ackproof images --lock`"),
        // As a path, a repository's root would be searched for suites.
        Some(dir) if is_above_working_dir(dir) => {
            format!("`ackproof images --lock` in {}", dir.display())
        }
        Some(dir) => format!("`ackproof images --lock {}`", dir.display()),
        None => String::from("`ackproof images --lock` with the same paths"),
    };
    format!("run {command} to lock the current versions")
}

fn is_above_working_dir(dir: &Path) -> bool {
    std::env::current_dir().is_ok_and(|working| working != dir && working.starts_with(dir))
}

/// Whether the file is the cache's copy, where any change would be reverted.
pub(crate) fn is_built_in(path: &Path) -> bool {
    path.starts_with(embedded::store())
}

/// The contents of `pins.lock`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lock {
    pub version: u32,
    /// By pin, such as `kafka-4.3.1`: the SHA-256 of the server's software, on any machine.
    pub servers: BTreeMap<String, String>,
    /// By worker name.
    pub workers: BTreeMap<String, WorkerLock>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkerLock {
    /// By library: the version in the manifest, which a pin that follows a file does not change.
    pub clients: BTreeMap<String, String>,
    /// The SHA-256 of the worker's dependency lock files, which hold the hashes of its artifacts.
    pub lock_files: String,
}

#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}; {}", .path.display(), relock_hint(.path))]
pub struct UnusableLock {
    path: PathBuf,
    problem: LockProblem,
}

#[derive(Debug, thiserror::Error)]
enum LockProblem {
    #[error(transparent)]
    Unreadable(ReadProblem),
    #[error(transparent)]
    Malformed(DocumentError),
    #[error("unsupported version {0}, expected {VERSION}")]
    UnsupportedVersion(u32),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LockError {
    #[error(transparent)]
    Unusable(#[from] UnusableLock),
    #[error(transparent)]
    Serialize(#[from] serde_json::Error),
    #[error("{}: {error}", .path.display())]
    Write { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Inspect(#[from] EnvError),
    #[error(
        "--locked: images or workers do not match {}:\n  {}\n{}",
        .path.display(), .differences.join("\n  "), relock_hint(.path)
    )]
    Mismatch { path: PathBuf, differences: Vec<String> },
}

impl Lock {
    pub fn read(path: &Path) -> Result<Self, UnusableLock> {
        let unusable = |problem| UnusableLock { path: path.to_owned(), problem };
        let text = user_file::read_text(path, FileKind::LOCK)
            .map_err(|error| unusable(LockProblem::Unreadable(error.problem)))?;
        let lock: Self = parse_document(&text).map_err(LockProblem::Malformed).map_err(unusable)?;
        match lock.version {
            VERSION => Ok(lock),
            version => Err(unusable(LockProblem::UnsupportedVersion(version))),
        }
    }

    /// Writes these entries to the file, and keeps the entries of other pins.
    pub(crate) fn merge_into(self, path: &Path) -> Result<(), LockError> {
        let mut merged = if path.exists() { Self::read(path)? } else { Self::default() };
        merged.version = VERSION;
        merged.servers.extend(self.servers);
        merged.workers.extend(self.workers);
        let text = serde_json::to_string_pretty(&merged)? + "\n";
        // The parent of a bare file name is empty.
        let dir = Path::new(".").join(path.parent().unwrap_or(path));
        write_atomically(&dir, path.file_name().unwrap_or_default(), &text)
            .map_err(|error| LockError::Write { path: path.to_owned(), error })
    }

    /// A message for each entry of `actual` that this lock lacks or has with another value.
    pub(crate) fn differences(&self, actual: &Self) -> Vec<String> {
        let servers = actual.servers.iter().filter_map(|(pin, hash)| match self.servers.get(pin) {
            Some(locked) if locked == hash => None,
            Some(locked) => Some(format!("{pin}: expected sha256 {locked}, found {hash}")),
            None => {
                let option = format!("--pin {}", pin.replacen('-', "=", 1));
                Some(format!("{pin}: missing from the lock file; lock it with `{option}`"))
            }
        });
        let workers =
            actual.workers.iter().filter_map(|(name, worker)| match self.workers.get(name) {
                Some(locked) if locked == worker => None,
                Some(locked) => {
                    Some(format!("worker {name}: {}", worker_difference(locked, worker)))
                }
                None => Some(format!("worker {name}: missing from the lock file")),
            });
        servers.chain(workers).collect()
    }
}

fn worker_difference(locked: &WorkerLock, actual: &WorkerLock) -> String {
    for (library, version) in &actual.clients {
        let expected = locked.clients.get(library).map_or("none", String::as_str);
        if expected != version {
            return format!("expected {library} {expected}, found {version}");
        }
    }
    format!("lock files have sha256 {}, expected {}", actual.lock_files, locked.lock_files)
}

/// The lock file of these suites: next to the first `pins.yaml` at or above one of the paths.
pub(crate) fn path_for(paths: &[PathBuf]) -> PathBuf {
    let mut ancestors = paths.iter().flat_map(|path| path.ancestors());
    let with_pins = ancestors.find(|dir| dir.join("pins.yaml").is_file());
    let first = with_pins.or(paths.first().map(PathBuf::as_path));
    let dir = first.and_then(|path| if path.is_file() { path.parent() } else { Some(path) });
    dir.unwrap_or(Path::new(".")).join(FILE_NAME)
}

/// The workers that the lock covers for a plan. A client that follows a dependency file is locked
/// by that file, so the worker with its default version stands in for it.
pub(crate) fn locked_workers(runnable: &RunnablePlan) -> Vec<&(WorkerManifest, PathBuf)> {
    let mut workers = runnable.needed_manifests();
    for worker in &mut workers {
        let (manifest, dir) = *worker;
        if !manifest.is_usual && manifest.clients.values().any(|client| client.follows_file) {
            let mut all = runnable.manifests.iter();
            let default = all.find(|(other, other_dir)| other.is_usual && other_dir == dir);
            *worker = default.unwrap_or(*worker);
        }
    }
    workers
}

/// Hashes the images that a plan would use on this machine, and these workers. Also returns the
/// image behind each entry of `Lock::servers`.
pub(crate) async fn inspect(
    engine: &DockerEngine,
    plan: &Plan,
    workers: &[&(WorkerManifest, PathBuf)],
    choice: ImageChoice,
    labels: &BTreeMap<String, String>,
) -> Result<(Lock, BTreeMap<String, ResolvedImage>), EnvError> {
    let mut lock = Lock { version: VERSION, ..Lock::default() };
    let mut images = BTreeMap::new();
    let recipes = image::recipes_folder();
    for key in distinct_servers(plan) {
        let spec = server_spec(&key, NO_ADDRESSES)?;
        let image = image::resolve(engine, &spec, choice, recipes.as_deref()).await?;
        let hash = hash_server_files(engine, &image, &spec, labels).await?;
        let pin = format!("{}-{}", key.kind, key.pin);
        lock.servers.insert(pin.clone(), hash);
        images.insert(pin, image);
    }
    for (manifest, dir) in workers.iter().copied() {
        let context = format!("lock files of worker {}", manifest.name);
        let (resolved, source) =
            resolve_client_version(manifest, dir).await.map_err(WorkerBuildError::into_error)?;
        let lock_files =
            lock_files_hash(&resolved, &source).map_err(|e| EnvError::new(context, e))?;
        let clients = manifest.clients.values();
        let clients = clients.map(|client| (client.library.clone(), client.version.clone()));
        let worker = WorkerLock { clients: clients.collect(), lock_files };
        lock.workers.insert(manifest.name.clone(), worker);
    }
    Ok((lock, images))
}

/// The servers of a plan, without the settings that do not affect their images.
fn distinct_servers(plan: &Plan) -> BTreeSet<ServerKey> {
    let keys = plan.units.iter().flat_map(crate::plan::Unit::used_servers);
    let without_settings = keys
        .flat_map(ServerKey::versions)
        .map(|key| ServerKey { images: key.images, ..ServerKey::new(key.kind, &key.pin) });
    without_settings.collect()
}

/// `--locked`: fails unless the plan's images and workers match the lock file at `path`.
pub(crate) async fn verify(
    engine: &DockerEngine,
    runnable: &RunnablePlan,
    choice: ImageChoice,
    labels: &BTreeMap<String, String>,
    path: &Path,
) -> Result<(), LockError> {
    let locked = Lock::read(path)?;
    let workers = locked_workers(runnable);
    let (actual, images) = inspect(engine, &runnable.plan, &workers, choice, labels).await?;
    let mut differences = locked.differences(&actual);
    if differences.is_empty() {
        return Ok(());
    }
    differences.extend(published_image_notes(&locked, &actual, &images));
    Err(LockError::Mismatch { path: path.to_owned(), differences })
}

/// Explains the mismatches that need no changed image: the built-in lock file, and any copy of it,
/// has the hashes of local images, and the published ones have other files.
fn published_image_notes(
    locked: &Lock,
    actual: &Lock,
    images: &BTreeMap<String, ResolvedImage>,
) -> Vec<String> {
    let built_in: Lock = parse_document(embedded::text(BUILT_IN)).unwrap_or_default();
    let mut notes = Vec::new();
    for (pin, image) in images {
        let Some(expected) = locked.servers.get(pin) else { continue };
        let expects_local_image = built_in.servers.get(pin) == Some(expected);
        let is_different = actual.servers.get(pin) != Some(expected);
        if expects_local_image && is_different && image.source == "upstream" {
            notes.push(format!(
                "{pin}: the lock file describes the locally built image, not the published {}; \
                 use `--images local`, or lock the published image",
                image.name
            ));
        }
    }
    notes
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::commands::planning::selection::Selection;
    use crate::plan::Request;

    fn lock(kafka: &str, rdkafka: &str, files: &str) -> Lock {
        let clients = BTreeMap::from([(String::from("rdkafka"), rdkafka.to_owned())]);
        let worker = WorkerLock { clients, lock_files: files.to_owned() };
        Lock {
            version: VERSION,
            servers: BTreeMap::from([(String::from("kafka-4.3.1"), kafka.to_owned())]),
            workers: BTreeMap::from([(String::from("rust"), worker)]),
        }
    }

    #[test]
    fn the_lock_is_next_to_a_pins_file_of_any_name() {
        let dir = tempfile::tempdir().unwrap();
        let pins = dir.path().join("production.yaml");
        fs::write(&pins, "").unwrap();
        assert_eq!(path_for(&[pins]), dir.path().join(FILE_NAME));
    }

    #[test]
    fn a_client_that_follows_a_file_is_locked_as_its_default_worker() {
        let locked_names = |pin: &str| {
            let dir = tempfile::tempdir().unwrap();
            let pins = dir.path().join("pins.yaml");
            let text = format!("kind: pins\nclients:\n  current: {{confluent-kafka: {pin}}}\n");
            fs::write(&pins, text).unwrap();
            fs::write(dir.path().join("requirements.txt"), "confluent-kafka==2.12.1\n").unwrap();
            let selection = Selection {
                paths: vec![pins],
                workers: Some(PathBuf::from("fixtures/workers/python")),
                cluster: None,
                request: Request { without: vec![String::from("pulsar")], ..Request::default() },
            };
            let (runnable, _) = selection.load_and_plan().unwrap();
            assert!(runnable.plan.cells.iter().all(|cell| cell.client.version == "2.12.1"));
            Vec::from_iter(locked_workers(&runnable).iter().map(|(worker, _)| worker.name.clone()))
        };
        assert_eq!(locked_names("{file: requirements.txt}"), ["python"]);
        assert_eq!(locked_names("2.12.1"), ["python-confluent-kafka-2.12.1"]);
    }

    #[test]
    fn every_difference_is_named() {
        let locked = lock("aa", "0.39.0", "ff");
        assert_eq!(locked.differences(&locked), [""; 0]);
        let differences = |actual: &Lock| locked.differences(actual).join("|");
        let kafka = "kafka-4.3.1: expected sha256 aa, found bb";
        assert_eq!(differences(&lock("bb", "0.39.0", "ff")), kafka);
        let client = "worker rust: expected rdkafka 0.39.0, found 0.38.0";
        assert_eq!(differences(&lock("aa", "0.38.0", "ee")), client);
        let files = "worker rust: lock files have sha256 ee, expected ff";
        assert_eq!(differences(&lock("aa", "0.39.0", "ee")), files);
        let nothing = Lock { version: VERSION, ..Lock::default() };
        let missing = nothing.differences(&locked).join("|");
        let server = "kafka-4.3.1: missing from the lock file; lock it with `--pin kafka=4.3.1`";
        assert!(missing.contains(server));
        assert!(missing.contains("worker rust: missing from the lock file"));
        // The lock may have entries that this plan does not need.
        assert_eq!(locked.differences(&nothing), [""; 0]);
    }

    #[test]
    fn the_built_in_lock_explains_why_a_published_image_differs() {
        let built_in: Lock = parse_document(embedded::text(BUILT_IN)).unwrap();
        let notes = |locked: &Lock, actual: &Lock, source: &'static str| {
            let name = String::from("apache/kafka:4.3.1");
            let image = ResolvedImage { name, digest: String::new(), source };
            let images = BTreeMap::from([(String::from("kafka-4.3.1"), image)]);
            published_image_notes(locked, actual, &images).concat()
        };
        let published = lock("bb", "0.39.0", "ff");
        let note = notes(&built_in, &published, "upstream");
        assert!(note.contains("published apache/kafka:4.3.1; use `--images local`"), "{note}");
        assert_eq!(notes(&built_in, &built_in, "upstream"), "", "the contents are the same");
        assert_eq!(notes(&built_in, &published, "local"), "", "a local image changed");
        let written_by_user = lock("aa", "0.39.0", "ff");
        assert_eq!(notes(&written_by_user, &published, "upstream"), "", "the image changed");
    }

    #[test]
    fn adding_to_a_lock_keeps_other_entries() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("pins.yaml"), "").unwrap();
        let inside = dir.path().join("inbox/one.yaml");
        let path = path_for(&[inside]);
        assert_eq!(path, dir.path().join(FILE_NAME));
        assert!(Lock::read(&path).unwrap_err().to_string().contains("images --lock"));
        lock("aa", "0.39.0", "ff").merge_into(&path).unwrap();
        let mut older_kafka = lock("bb", "0.39.0", "ff");
        older_kafka.servers = BTreeMap::from([(String::from("kafka-4.1.2"), String::from("cc"))]);
        older_kafka.merge_into(&path).unwrap();
        let both = Lock::read(&path).unwrap();
        assert_eq!((both.servers["kafka-4.3.1"].as_str(), both.servers.len()), ("aa", 2));
        fs::write(&path, r#"{"version": 9, "servers": {}, "workers": {}}"#).unwrap();
        assert!(
            Lock::read(&path)
                .unwrap_err()
                .to_string()
                .contains("unsupported version 9, expected 1")
        );
        let servers = r#"{"kafka-4.3.1": "aa", "kafka-4.3.1": "bb"}"#;
        let merged = format!(r#"{{"version": 1, "servers": {servers}, "workers": {{}}}}"#);
        fs::write(&path, merged).unwrap();
        let error = Lock::read(&path).unwrap_err().to_string();
        assert!(error.contains("duplicate"), "{error}");
        fs::write(&path, "{").unwrap();
        assert!(Lock::read(&path).is_err() && lock("aa", "0", "f").merge_into(&path).is_err());
    }
}
