//! A run's identity and its lock: while the file is locked, the run lives.
//! Nothing comes in but a clock and a process id; an id, a lock file and labels come out.
//! It must never remove another run's lock, and never trust a file that is not locked.

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};

use super::EnvError;
use super::settings::own_folder;

/// Label with the run's id on every container, network and volume.
pub const LABEL_RUN: &str = "dev.ackproof.run";
/// Label with the machine on which the lock file lies.
pub const LABEL_HOST: &str = "dev.ackproof.host";
/// Label with the path of the lock file.
pub const LABEL_LOCK: &str = "dev.ackproof.lock";
/// Label that spares a run from sweeps until `clean --all`.
pub const LABEL_KEEP: &str = "dev.ackproof.keep";
/// Label with the identity of the runner's mount namespace.
const LABEL_MOUNTS: &str = "dev.ackproof.mounts";
/// Label with the identity of the directory that holds the lock file.
const LABEL_FOLDER: &str = "dev.ackproof.folder";
/// The kernel's fixed inode number for the host's pid namespace.
const HOST_PID_NAMESPACE: u64 = 0xEFFF_FFFC;

/// Whether what a run started is left standing at its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    Nothing,
    Everything,
}

/// A run that holds its lock.
#[derive(Debug)]
pub struct RunLock {
    id: String,
    path: PathBuf,
    keep: Keep,
    _lock: Flock<File>,
}

impl RunLock {
    /// Takes a new id and locks its file.
    ///
    /// # Errors
    /// When the state folder cannot be written.
    pub fn take(keep: Keep) -> Result<Self, EnvError> {
        let folder = state_folder().join("runs");
        let error = |e: &dyn std::fmt::Display| {
            EnvError::new(format!("cannot create a run lock in {}", folder.display()), e)
        };
        fs::create_dir_all(&folder).map_err(|e| error(&e))?;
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
                Err(e) => return Err(error(&e)),
            };
            let Ok(lock) = Flock::lock(file, FlockArg::LockExclusiveNonblock) else { continue };
            if !path.exists() {
                // A sweep took the file between its creation and its lock.
                continue;
            }
            fs::create_dir(scratch_beside(&path)).map_err(|e| error(&e))?;
            return Ok(Self { id, path, keep, _lock: lock });
        }
        Err(error(&"no lock file name is available"))
    }

    /// The run's id: letters, digits and dashes.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Labels for everything that the run creates at the engine.
    pub fn labels(&self) -> BTreeMap<String, String> {
        let mut labels: BTreeMap<String, String> = [
            (LABEL_RUN, self.id.clone()),
            (LABEL_HOST, machine()),
            (LABEL_LOCK, self.path.display().to_string()),
        ]
        .into_iter()
        .chain(view_of(&self.path))
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
        if self.keep == Keep::Everything {
            labels.insert(LABEL_KEEP.to_owned(), String::from("yes"));
        }
        labels
    }
}

impl Drop for RunLock {
    fn drop(&mut self) {
        // Whatever is left of the run after this point belongs to the next sweep.
        let _ = fs::remove_dir_all(scratch_beside(&self.path));
        let _ = fs::remove_file(&self.path);
    }
}

/// The lock file of a run on this machine.
pub fn lock_of(run: &str) -> PathBuf {
    state_folder().join("runs").join(format!("{run}.lock"))
}

/// Where the processes of the run that these labels belong to put their temporary files: a client
/// library unpacks native code there, and leaves it when it is killed.
pub fn scratch_of(labels: &BTreeMap<String, String>) -> PathBuf {
    labels.get(LABEL_LOCK).map_or_else(std::env::temp_dir, |lock| scratch_beside(Path::new(lock)))
}

fn scratch_beside(lock: &Path) -> PathBuf {
    lock.with_extension("tmp")
}

/// Removes lock files that nobody holds, of runs that are dead, and their temporary files.
pub fn remove_dead_locks() {
    let Ok(entries) = fs::read_dir(state_folder().join("runs")) else { return };
    let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
    for path in paths.filter(|path| path.extension().is_some_and(|kind| kind == "lock")) {
        remove_if_dead(&path);
    }
}

pub(super) fn remove_if_dead(lock: &Path) {
    let Ok(file) = File::open(lock) else { return };
    // Held while it is removed, so that no run can take this very file meanwhile.
    if let Ok(_held) = Flock::lock(file, FlockArg::LockExclusiveNonblock) {
        let _ = fs::remove_dir_all(scratch_beside(lock));
        let _ = fs::remove_file(lock);
    }
}

/// Whether the run that owns this lock file is gone: nobody holds the lock. One that may not be
/// read is another user's, of whom nothing is known.
pub fn is_free(path: &Path) -> bool {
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
pub(super) fn has_ended(labels: &HashMap<String, String>) -> bool {
    let Some(lock) = labels.get(LABEL_LOCK).map(Path::new) else { return false };
    // Runs of version 0.1.0 lack these labels.
    let visible = !labels.contains_key(LABEL_MOUNTS)
        || view_of(lock).iter().any(|(label, ours)| labels.get(*label) == Some(ours));
    (visible || lock.exists()) && is_free(lock)
}

/// Two processes that agree on either label see the same file at this path.
fn view_of(lock: &Path) -> Vec<(&'static str, String)> {
    let places =
        [(LABEL_MOUNTS, Some(Path::new("/proc/self/ns/mnt"))), (LABEL_FOLDER, lock.parent())];
    let identities = places.into_iter().filter_map(|(label, path)| {
        let found = fs::metadata(path?).ok()?;
        Some((label, format!("{}:{}", found.dev(), found.ino())))
    });
    identities.collect()
}

/// Tells apart runners in different containers, which often have the same pid. It is 0 on the host.
pub(super) fn pid_namespace() -> u16 {
    let own = fs::metadata("/proc/self/ns/pid");
    own.map_or(0, |own| own.ino().wrapping_sub(HOST_PID_NAMESPACE) as u16)
}

/// What names this machine, so that a shared engine's other users are left alone.
pub fn machine() -> String {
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

/// Where locks lie: `$XDG_STATE_HOME/ackproof`, `~/.local/state/ackproof`, or below `/tmp`.
pub fn state_folder() -> PathBuf {
    let below_temp = || std::env::temp_dir().join(format!("ackproof-{}", nix::unistd::getuid()));
    own_folder("XDG_STATE_HOME", ".local/state").unwrap_or_else(below_temp)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_held_while_the_run_lives_and_free_afterwards() {
        let first = RunLock::take(Keep::Nothing).expect("a run");
        let second = RunLock::take(Keep::Everything).expect("another run");
        assert_ne!(first.id(), second.id());
        assert!(!is_free(&first.path), "the run lives");
        assert!(second.labels().contains_key(LABEL_KEEP));
        let path = first.path.clone();
        let scratch = scratch_of(&first.labels());
        fs::write(scratch.join("unpacked.so"), "left by a killed worker").expect("written");
        drop(first);
        assert!(is_free(&path));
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
        for (label, ours) in view_of(&lock) {
            let mut shared = labels.clone();
            shared.insert(label.to_owned(), ours);
            assert!(has_ended(&shared), "{label} matches");
        }
        fs::write(&lock, "").expect("written");
        assert!(has_ended(&labels), "the file is visible and unlocked");
    }

    #[test]
    fn a_lock_that_cannot_be_looked_at_is_not_free() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        assert!(!is_free(&file.path().join("below-a-file.lock")));
    }
}
