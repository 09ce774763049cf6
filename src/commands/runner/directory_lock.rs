//! Keeps two commands from writing into one directory at the same time.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

use crate::commands::own_folders;
use crate::saved::{EvidenceError, evidence_error};

/// An output directory also has this file, because NFS cannot lock a directory.
pub(crate) const LOCK_FILE: &str = ".ackproof.lock";

/// Locks a directory until it is dropped or the process ends. Locking changes no file.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    locks: Vec<Flock<File>>,
    /// A directory that was created in order to lock it.
    created: Option<PathBuf>,
    /// A directory that may have been given a `.gitignore`.
    ignored: Option<PathBuf>,
}

impl DirectoryLock {
    /// Fails only if the directory is in use. Any other problem shows when it is read or written.
    pub(crate) fn acquire(dir: &Path) -> Result<Self, EvidenceError> {
        let mut files = Vec::new();
        if dir.is_dir() {
            files.extend(File::open(dir).ok());
        }
        // In a directory from elsewhere, this name could be a pipe or a link to any file.
        let lock_file = dir.join(LOCK_FILE);
        if lock_file.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) {
            files.extend(File::options().write(true).open(lock_file).ok());
        }
        let mut locks = Vec::new();
        for file in files {
            match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
                Ok(lock) => locks.push(lock),
                Err((_, Errno::EAGAIN)) => {
                    let fix = "wait for it or use a different directory";
                    return Err(evidence_error(dir, format!("it is in use by another run; {fix}")));
                }
                // The file system does not support this lock.
                Err(_) => {}
            }
        }
        Ok(Self { locks, created: None, ignored: None })
    }

    /// Creates the directory if it is missing, and keeps it out of Git. Both are undone if nothing
    /// is written to it.
    pub(crate) fn create_and_acquire(dir: &Path) -> Result<Self, EvidenceError> {
        let is_new = !dir.exists();
        fs::create_dir_all(dir).map_err(|e| evidence_error(dir, e))?;
        let mut lock = Self::acquire(dir)?;
        lock.created = is_new.then(|| dir.to_owned());
        own_folders::ignore_in_git(dir);
        lock.ignored = Some(dir.to_owned());
        Ok(lock)
    }
}

impl Drop for DirectoryLock {
    fn drop(&mut self) {
        if let Some(dir) = &self.ignored {
            own_folders::remove_unused_git_ignore(dir);
        }
        if let Some(dir) = &self.created {
            // Fails unless the directory is empty.
            let _ = fs::remove_dir(dir);
        }
        self.locks.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_one_holder_and_an_unused_new_one_is_removed() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("new");
        let first = DirectoryLock::create_and_acquire(&dir).unwrap();
        assert!(DirectoryLock::create_and_acquire(&dir).is_err() && dir.is_dir());
        drop(first);
        assert!(!dir.exists());

        drop(DirectoryLock::create_and_acquire(parent.path()).unwrap());
        assert!(DirectoryLock::acquire(parent.path()).is_ok() && parent.path().is_dir());
    }
}
