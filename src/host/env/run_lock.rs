//! Gives each run an id, Docker labels and a lock file. The run holds the lock while it is alive,
//! so the clean-up can recognise the objects of a dead run by their labels.

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};

use super::settings::xdg_folder;
use super::{EnvError, private_files};

/// Label with the run's id on every container, network and volume.
pub const LABEL_RUN: &str = "dev.ackproof.run";
/// Label with the id of the machine that has the lock file.
pub(crate) const LABEL_HOST: &str = "dev.ackproof.host";
/// Label with the path of the lock file.
pub(crate) const LABEL_LOCK: &str = "dev.ackproof.lock";
/// Label that protects a run from every clean-up except `clean --all`.
pub(crate) const LABEL_KEEP: &str = "dev.ackproof.keep";
/// Label with the identity of the runner's mount namespace.
const LABEL_MOUNTS: &str = "dev.ackproof.mounts";
/// Label with the identity of the directory that holds the lock file.
const LABEL_FOLDER: &str = "dev.ackproof.folder";
/// The kernel's fixed inode number for the host's pid namespace.
const HOST_PID_NAMESPACE: u64 = 0xEFFF_FFFC;

/// Whether a run leaves its containers, volumes and networks in place when it ends (`--keep`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keep {
    Nothing,
    Everything,
}

/// The lock of a live run. Dropping it removes the lock file and the run's temporary files.
#[derive(Debug)]
pub(crate) struct RunLock {
    id: String,
    path: PathBuf,
    keep: Keep,
    _lock: Flock<File>,
}

impl RunLock {
    /// Chooses a new run id and locks its file.
    pub(crate) fn acquire(keep: Keep) -> Result<Self, EnvError> {
        let folder = locks_folder();
        let failed = |e: &dyn std::fmt::Display| {
            EnvError::new(format!("cannot create a run lock in {}", folder.display()), e)
        };
        fs::create_dir_all(&folder).map_err(|e| failed(&e))?;
        let now = jiff::Timestamp::now().strftime("%y%m%d%H%M%S").to_string();
        let namespace = match pid_namespace() {
            0 => String::new(),
            number => format!("n{number:x}"),
        };
        for serial in 0..1000 {
            let id = format!("{now}-{:x}-{serial}{namespace}", std::process::id());
            let path = folder.join(format!("{id}.lock"));
            let file = match OpenOptions::new().write(true).create_new(true).open(&path) {
                Ok(file) => file,
                Err(e) if e.kind() == io::ErrorKind::AlreadyExists => continue,
                Err(e) => return Err(failed(&e)),
            };
            let Ok(lock) = Flock::lock(file, FlockArg::LockExclusiveNonblock) else { continue };
            if !path.exists() {
                // A clean-up removed the file before it was locked.
                continue;
            }
            // A service keeps its state there. A container mounts only a folder inside it.
            private_files::create_folder(&temp_folder_beside(&path)).map_err(|e| failed(&e))?;
            return Ok(Self { id, path, keep, _lock: lock });
        }
        Err(failed(&"no lock file name is available"))
    }

    /// The run's id: letters, digits and dashes.
    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// The labels for every Docker object that the run creates.
    pub(crate) fn labels(&self) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::from([
            (LABEL_RUN.to_owned(), self.id.clone()),
            (LABEL_HOST.to_owned(), machine_id()),
            (LABEL_LOCK.to_owned(), self.path.display().to_string()),
        ]);
        for (label, value) in visibility_labels(&self.path) {
            labels.insert(label.to_owned(), value);
        }
        if self.keep == Keep::Everything {
            labels.insert(LABEL_KEEP.to_owned(), String::from("yes"));
        }
        labels
    }
}

impl Drop for RunLock {
    fn drop(&mut self) {
        // The next clean-up removes anything else that remains of the run.
        let _ = fs::remove_dir_all(temp_folder_beside(&self.path));
        let _ = fs::remove_file(&self.path);
    }
}

fn locks_folder() -> PathBuf {
    state_folder().join("runs")
}

/// The lock file of a run on this machine.
pub(crate) fn lock_path(run: &str) -> PathBuf {
    locks_folder().join(format!("{run}.lock"))
}

/// The temporary directory for the workers of the run with these labels. Some client libraries
/// unpack native code there, and leave it behind when they are killed.
pub(crate) fn temp_folder_of(labels: &BTreeMap<String, String>) -> PathBuf {
    match labels.get(LABEL_LOCK) {
        Some(lock) => temp_folder_beside(Path::new(lock)),
        None => std::env::temp_dir(),
    }
}

fn temp_folder_beside(lock: &Path) -> PathBuf {
    lock.with_extension("tmp")
}

/// Removes the lock files and temporary files of dead runs.
pub(crate) fn remove_dead_locks() {
    let Ok(entries) = fs::read_dir(locks_folder()) else { return };
    let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
    for path in paths.filter(|path| path.extension().is_some_and(|extension| extension == "lock")) {
        remove_if_dead(&path);
    }
}

pub(crate) fn remove_if_dead(lock: &Path) {
    let Ok(file) = File::open(lock) else { return };
    // The lock is held during the removal, so that a new run cannot acquire this file meanwhile.
    if let Ok(_held) = Flock::lock(file, FlockArg::LockExclusiveNonblock) {
        let _ = fs::remove_dir_all(temp_folder_beside(lock));
        let _ = fs::remove_file(lock);
    }
}

/// Whether the lock file is missing or unlocked. An unreadable file counts as locked, because it
/// may belong to another user's live run.
pub(crate) fn is_unlocked(path: &Path) -> bool {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) => return error.kind() == io::ErrorKind::NotFound,
    };
    match Flock::lock(file, FlockArg::LockSharedNonblock) {
        Ok(_) => true,
        Err((_, errno)) => errno != nix::errno::Errno::EWOULDBLOCK,
    }
}

/// Whether the run with these labels is known to have ended. A runner in a container can share the
/// machine's name but not its files, so a missing lock file counts only if it would be visible.
pub(crate) fn has_ended(labels: &HashMap<String, String>) -> bool {
    let Some(lock) = labels.get(LABEL_LOCK).map(Path::new) else { return false };
    // Runs of version 0.1.0 lack these labels.
    let would_be_visible = !labels.contains_key(LABEL_MOUNTS)
        || visibility_labels(lock).iter().any(|(label, value)| labels.get(*label) == Some(value));
    (would_be_visible || lock.exists()) && is_unlocked(lock)
}

/// Two processes that agree on either label see the same file at this path.
fn visibility_labels(lock: &Path) -> Vec<(&'static str, String)> {
    let paths =
        [(LABEL_MOUNTS, Some(Path::new("/proc/self/ns/mnt"))), (LABEL_FOLDER, lock.parent())];
    let labels = paths.into_iter().filter_map(|(label, path)| {
        let metadata = fs::metadata(path?).ok()?;
        Some((label, format!("{}:{}", metadata.dev(), metadata.ino())))
    });
    labels.collect()
}

/// Distinguishes runners in different containers, which often have the same pid. 0 on the host.
pub(super) fn pid_namespace() -> u16 {
    let namespace = fs::metadata("/proc/self/ns/pid");
    namespace.map_or(0, |namespace| namespace.ino().wrapping_sub(HOST_PID_NAMESPACE) as u16)
}

/// Identifies this machine, so that the clean-up spares other users of a shared engine.
pub(crate) fn machine_id() -> String {
    fs::read_to_string("/etc/machine-id")
        .map(|id| id.trim().to_owned())
        .ok()
        .filter(|id| !id.is_empty())
        .unwrap_or_else(|| {
            nix::unistd::gethostname()
                .map(|name| name.to_string_lossy().into_owned())
                .unwrap_or_default()
        })
}

/// `$XDG_STATE_HOME/ackproof`, or else `~/.local/state/ackproof`, or else a directory in `/tmp`.
pub(crate) fn state_folder() -> PathBuf {
    let in_temp = || std::env::temp_dir().join(format!("ackproof-{}", nix::unistd::getuid()));
    xdg_folder("XDG_STATE_HOME", ".local/state").unwrap_or_else(in_temp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_held_while_the_run_lives_and_free_afterwards() {
        let first = RunLock::acquire(Keep::Nothing).expect("a run");
        let second = RunLock::acquire(Keep::Everything).expect("another run");
        assert_ne!(first.id(), second.id());
        assert!(!is_unlocked(&first.path), "the run lives");
        assert!(second.labels().contains_key(LABEL_KEEP));
        let path = first.path.clone();
        let scratch = temp_folder_of(&first.labels());
        fs::write(scratch.join("unpacked.so"), "left by a killed worker").expect("written");
        drop(first);
        assert!(is_unlocked(&path));
        assert!(!path.exists() && !scratch.exists());
    }

    #[test]
    fn a_lock_in_another_mount_namespace_is_not_taken_for_a_missing_one() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let lock = folder.path().join("run.lock");
        let mut labels = HashMap::from([(LABEL_LOCK.to_owned(), lock.display().to_string())]);
        assert!(has_ended(&labels), "a run without the namespace labels");
        labels.extend([LABEL_MOUNTS, LABEL_FOLDER].map(|name| (name.to_owned(), "0:0".to_owned())));
        assert!(!has_ended(&labels), "the lock may be held where it cannot be seen");
        for (label, value) in visibility_labels(&lock) {
            let mut shared = labels.clone();
            shared.insert(label.to_owned(), value);
            assert!(has_ended(&shared), "{label} matches");
        }
        fs::write(&lock, "").expect("written");
        assert!(has_ended(&labels), "the file is visible and unlocked");
    }

    #[test]
    fn an_unreadable_lock_counts_as_locked() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        assert!(!is_unlocked(&file.path().join("below-a-file.lock")));
    }
}
