//! `pins.lock`: what was behind the pins when somebody wrote it down, for `--locked` to compare.
//! Hashes of images and worker lock files come in; a file beside `pins.yaml`, or what differs from
//! it, comes out. It must never be changed by a run: only `ackproof images --lock` writes it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::select::Selected;
use crate::env::EnvError;
use crate::env::checkout::embedded;
use crate::env::content::content;
use crate::env::engine::Engine;
use crate::env::image::{self, ImageChoice, ResolvedImage};
use crate::plan::{Plan, ServerKey};
use crate::run::servers::{NO_ADDRESSES, server_spec};
use crate::suite::parse::document;
use crate::workers::build::lock_hash;
use crate::workers::releases::Unobtainable;
use crate::workers::resolve::resolve;

/// Version of the file; a reader refuses any other.
const VERSION: u32 = 1;
/// Name of the file, beside the `pins.yaml` that it is about.
pub const NAME: &str = "pins.lock";
const BUILT_IN: &str = include_str!("../../suites/pins.lock");

/// What to do when the file is missing or old.
pub(super) fn next(path: &Path) -> String {
    let command = match path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        _ if is_built_in(path) => String::from("`ackproof export pins && ackproof images --lock`"),
        Some(folder) => format!("`ackproof images --lock {}`", folder.display()),
        None => String::from("`ackproof images --lock` with the same paths"),
    };
    format!("run {command} to lock the current versions")
}

/// Whether the file is the cache's copy, where any change would be reverted.
pub(super) fn is_built_in(path: &Path) -> bool {
    path.starts_with(embedded::store())
}

/// The whole file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lock {
    pub version: u32,
    /// By `kafka-4.3.1`: SHA-256 of the server's software, the same on every machine.
    pub servers: BTreeMap<String, String>,
    /// By name of the worker.
    pub workers: BTreeMap<String, WorkerLock>,
}

/// What is behind a worker's client versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkerLock {
    /// By library: the version in the manifest.
    pub clients: BTreeMap<String, String>,
    /// SHA-256 of the files that pin its libraries, which name the hashes of their artifacts.
    pub lock_files: String,
}

impl Lock {
    /// Reads the file.
    ///
    /// # Errors
    /// What is wrong with it, and what to do.
    pub fn read(path: &Path) -> Result<Self, String> {
        let error = |why: String| format!("{}: {why}; {}", path.display(), next(path));
        let text = fs::read_to_string(path).map_err(|e| error(e.to_string()))?;
        let lock: Self = document(&text).map_err(error)?;
        match lock.version {
            VERSION => Ok(lock),
            other => Err(error(format!("unsupported version {other}, expected {VERSION}"))),
        }
    }

    /// Puts these entries into the file; entries of other pins stay.
    ///
    /// # Errors
    /// When the file cannot be written, or the one that is there cannot be read.
    pub fn add_to(self, path: &Path) -> Result<(), String> {
        let mut all = match path.exists() {
            true => Self::read(path)?,
            false => Self::default(),
        };
        all.version = VERSION;
        all.servers.extend(self.servers);
        all.workers.extend(self.workers);
        let text = serde_json::to_string_pretty(&all).map_err(|e| e.to_string())? + "\n";
        let partial = path.with_extension("lock.partial");
        fs::write(&partial, text)
            .and_then(|()| fs::rename(&partial, path))
            .map_err(|e| format!("{}: {e}", path.display()))
    }

    /// Every entry that is otherwise here, as a sentence; nothing where all is as it is locked.
    pub fn differs_from(&self, here: &Self) -> Vec<String> {
        let servers = here.servers.iter().filter_map(|(pin, found)| match self.servers.get(pin) {
            Some(locked) if locked == found => None,
            Some(locked) => Some(format!("{pin}: expected sha256 {locked}, found {found}")),
            None => Some(format!("{pin}: missing from the lock file, found sha256 {found}")),
        });
        let workers =
            here.workers.iter().filter_map(|(name, found)| match self.workers.get(name) {
                Some(locked) if locked == found => None,
                Some(locked) => {
                    Some(format!("worker {name}: {}", worker_difference(locked, found)))
                }
                None => Some(format!("worker {name}: missing from the lock file")),
            });
        servers.chain(workers).collect()
    }
}

fn worker_difference(locked: &WorkerLock, found: &WorkerLock) -> String {
    for (library, version) in &found.clients {
        let known = locked.clients.get(library).map_or("none", String::as_str);
        if known != version {
            return format!("expected {library} {known}, found {version}");
        }
    }
    format!("lock files have sha256 {}, expected {}", found.lock_files, locked.lock_files)
}

/// Where the lock of these suites is: beside the first `pins.yaml` at or above a path.
pub fn place(paths: &[PathBuf]) -> PathBuf {
    let above = paths.iter().flat_map(|path| path.ancestors());
    let mut with_pins = above.filter(|folder| folder.join("pins.yaml").is_file());
    let first = with_pins.next().or(paths.first().map(PathBuf::as_path));
    let folder = first.and_then(|path| if path.is_file() { path.parent() } else { Some(path) });
    folder.unwrap_or(Path::new(".")).join(NAME)
}

/// What is behind the pins of a plan on this machine.
///
/// # Errors
/// When an image cannot be had or read, or a worker's files cannot be read.
pub async fn found(
    engine: &Engine,
    selected: &Selected,
    choice: ImageChoice,
    labels: &BTreeMap<String, String>,
) -> Result<Lock, EnvError> {
    found_with_images(engine, selected, choice, labels).await.map(|(lock, _)| lock)
}

/// Like [`found`], with the image behind each entry of `Lock::servers`.
async fn found_with_images(
    engine: &Engine,
    selected: &Selected,
    choice: ImageChoice,
    labels: &BTreeMap<String, String>,
) -> Result<(Lock, BTreeMap<String, ResolvedImage>), EnvError> {
    let mut lock = Lock { version: VERSION, ..Lock::default() };
    let mut images = BTreeMap::new();
    let recipes = image::recipes_folder();
    for key in servers(&selected.plan) {
        let spec = server_spec(&key, NO_ADDRESSES)?;
        let image = image::resolve(engine, &spec, choice, recipes.as_deref()).await?;
        let hash = content(engine, &image, &spec, labels).await?;
        let pin = format!("{}-{}", key.kind, key.pin);
        lock.servers.insert(pin.clone(), hash);
        images.insert(pin, image);
    }
    let is_needed =
        |name: &String| selected.plan.units.iter().any(|u| u.manifests().any(|own| own == name));
    let needed = selected.manifests.iter().filter(|(manifest, _)| is_needed(&manifest.name));
    for (manifest, folder) in needed {
        let what = format!("lock files of worker {}", manifest.name);
        let (resolved, source) =
            resolve(manifest, folder).await.map_err(Unobtainable::into_error)?;
        let lock_files = lock_hash(&resolved, &source).map_err(|e| EnvError::new(what, e))?;
        let clients = manifest.clients.values();
        let clients = clients.map(|client| (client.library.clone(), client.version.clone()));
        let worker = WorkerLock { clients: clients.collect(), lock_files };
        lock.workers.insert(manifest.name.clone(), worker);
    }
    Ok((lock, images))
}

/// The servers of a plan, each once, whatever their settings.
fn servers(plan: &Plan) -> Vec<ServerKey> {
    let keys = plan.units.iter().flat_map(|unit| [&unit.server, &unit.database]);
    let keys = keys.flat_map(ServerKey::versions);
    let plain = keys.map(|mut key| {
        key.settings.retain(|name, _| crate::plan::images::is_entry(name));
        ServerKey { nodes: 1, ..key }
    });
    plain.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// Says why this plan must not be run with `--locked`; nothing where all is as it is locked.
///
/// # Errors
/// When the lock cannot be read, or what is here cannot be found out, or is something else.
pub async fn refuse_others(
    engine: &Engine,
    selected: &Selected,
    choice: ImageChoice,
    labels: &BTreeMap<String, String>,
    path: &Path,
) -> Result<(), String> {
    let lock = Lock::read(path)?;
    let inspected = found_with_images(engine, selected, choice, labels).await;
    let (here, images) = inspected.map_err(|e| e.to_string())?;
    let mut differences = lock.differs_from(&here);
    if differences.is_empty() {
        return Ok(());
    }
    differences.extend(published_image_notes(&lock, &here, &images));
    let list = differences.join("\n  ");
    Err(format!(
        "--locked: images or workers do not match {}:\n  {list}\n{}",
        path.display(),
        next(path)
    ))
}

/// Explains the mismatches that need no changed image: the built-in lock file, and any copy of it,
/// has the hashes of local images, and the published ones have other files.
fn published_image_notes(
    locked: &Lock,
    here: &Lock,
    images: &BTreeMap<String, ResolvedImage>,
) -> Vec<String> {
    let built_in: Lock = document(BUILT_IN).unwrap_or_default();
    let mut notes = Vec::new();
    for (pin, image) in images {
        let Some(expected) = locked.servers.get(pin) else { continue };
        let expects_local_image = built_in.servers.get(pin) == Some(expected);
        let is_different = here.servers.get(pin) != Some(expected);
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
    #![allow(clippy::unwrap_used)]

    use super::*;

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
        let folder = tempfile::tempdir().unwrap();
        let pins = folder.path().join("production.yaml");
        fs::write(&pins, "").unwrap();
        assert_eq!(place(&[pins]), folder.path().join(NAME));
    }

    #[test]
    fn every_difference_is_named() {
        let locked = lock("aa", "0.39.0", "ff");
        assert_eq!(locked.differs_from(&locked), [""; 0]);
        let said = |here: &Lock| locked.differs_from(here).join("|");
        let kafka = "kafka-4.3.1: expected sha256 aa, found bb";
        assert_eq!(said(&lock("bb", "0.39.0", "ff")), kafka);
        let client = "worker rust: expected rdkafka 0.39.0, found 0.38.0";
        assert_eq!(said(&lock("aa", "0.38.0", "ee")), client);
        let files = "worker rust: lock files have sha256 ee, expected ff";
        assert_eq!(said(&lock("aa", "0.39.0", "ee")), files);
        let nothing = Lock { version: VERSION, ..Lock::default() };
        let missing = nothing.differs_from(&locked).join("|");
        assert!(missing.contains("kafka-4.3.1: missing from the lock file, found sha256 aa"));
        assert!(missing.contains("worker rust: missing from the lock file"));
        // What this plan does not need may be locked all the same.
        assert_eq!(locked.differs_from(&nothing), [""; 0]);
    }

    #[test]
    fn the_built_in_lock_says_why_a_published_image_differs() {
        let built_in: Lock = document(BUILT_IN).unwrap();
        let notes = |locked: &Lock, here: &Lock, source: &'static str| {
            let name = String::from("apache/kafka:4.3.1");
            let image = ResolvedImage { name, digest: String::new(), source };
            let images = BTreeMap::from([(String::from("kafka-4.3.1"), image)]);
            published_image_notes(locked, here, &images).concat()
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
    fn a_lock_keeps_what_others_have_written() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("pins.yaml"), "").unwrap();
        let inside = folder.path().join("inbox/one.yaml");
        let path = place(&[inside]);
        assert_eq!(path, folder.path().join(NAME));
        assert!(Lock::read(&path).unwrap_err().contains("images --lock"));
        lock("aa", "0.39.0", "ff").add_to(&path).unwrap();
        let mut other = lock("bb", "0.39.0", "ff");
        other.servers = BTreeMap::from([(String::from("kafka-4.1.2"), String::from("cc"))]);
        other.add_to(&path).unwrap();
        let both = Lock::read(&path).unwrap();
        assert_eq!((both.servers["kafka-4.3.1"].as_str(), both.servers.len()), ("aa", 2));
        fs::write(&path, r#"{"version": 9, "servers": {}, "workers": {}}"#).unwrap();
        assert!(Lock::read(&path).unwrap_err().contains("unsupported version 9, expected 1"));
        let servers = r#"{"kafka-4.3.1": "aa", "kafka-4.3.1": "bb"}"#;
        let merged = format!(r#"{{"version": 1, "servers": {servers}, "workers": {{}}}}"#);
        fs::write(&path, merged).unwrap();
        let twice = Lock::read(&path).unwrap_err();
        assert!(twice.contains("duplicate"), "{twice}");
        fs::write(&path, "{").unwrap();
        assert!(Lock::read(&path).is_err() && lock("aa", "0", "f").add_to(&path).is_err());
    }
}
