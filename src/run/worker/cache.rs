//! The on-disk cache of built workers, keyed by the hash of their inputs.
//! Each entry has a checksum, so that an incomplete or modified one is removed instead of run.

pub(crate) mod installed;

use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

use super::content_hash;
use crate::host::env::checkout::cache_folder;

const CHECKSUM_FILE: &str = "artifact.sha256";

/// The build cache of one worker.
#[derive(Debug, Clone)]
pub(crate) struct BuildCache {
    folder: PathBuf,
}

impl BuildCache {
    pub(crate) fn for_worker(worker: &str) -> Self {
        Self::at(cache_folder().join("workers").join(worker))
    }

    pub(super) fn at(folder: PathBuf) -> Self {
        Self { folder }
    }

    /// The directory for the output of the worker's build tools: `{target}` in its manifest.
    pub(crate) fn target_dir(&self) -> PathBuf {
        self.folder.join("target")
    }

    /// Takes the lock for building this worker. Returns `None` if another run holds it.
    pub(crate) fn try_lock(&self) -> io::Result<Option<Flock<fs::File>>> {
        fs::create_dir_all(self.target_dir())?;
        let file = fs::File::create(self.folder.join("lock"))?;
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => Ok(Some(lock)),
            Err((_, Errno::EWOULDBLOCK)) => Ok(None),
            Err((_, errno)) => Err(errno.into()),
        }
    }

    /// The cached artifact for this key. Removes an entry that does not match its checksum.
    pub(crate) fn find(&self, key: &str) -> io::Result<Option<PathBuf>> {
        let entry = self.entry_dir(key);
        if !entry.exists() {
            return Ok(None);
        }
        let checksum = fs::read_to_string(entry.join(CHECKSUM_FILE)).unwrap_or_default();
        // An unreadable entry counts as damaged too.
        if let Ok(Some(artifact)) = artifact_in(&entry)
            && content_hash::hash_path(&artifact).is_ok_and(|hash| hash == checksum)
        {
            return Ok(Some(artifact));
        }
        remove_if_exists(&entry)?;
        Ok(None)
    }

    /// Removes the output of an earlier build, which could be mistaken for that of the next one.
    /// Leaves a path outside the target directory alone.
    pub(crate) fn remove_stale_output(&self, built: &Path) -> io::Result<()> {
        if self.is_inside_target(built) { remove_if_exists(built) } else { Ok(()) }
    }

    fn is_inside_target(&self, path: &Path) -> bool {
        let Ok(path) = path.canonicalize() else { return false };
        self.target_dir()
            .canonicalize()
            .is_ok_and(|target| path != target && path.starts_with(&target))
    }

    /// Moves a built directory, or copies a built file, into the entry for this key. The entry is
    /// not valid until it is sealed.
    pub(crate) fn store(&self, key: &str, built: &Path) -> io::Result<PathBuf> {
        if built.is_dir() && !self.is_inside_target(built) {
            return Err(io::Error::other(
                "a directory artifact is moved to the cache, so it must be inside `{target}`",
            ));
        }
        let entry = self.entry_dir(key);
        fs::create_dir_all(&entry)?;
        let name = built.file_name().map_or_else(|| PathBuf::from("worker"), PathBuf::from);
        let artifact = entry.join(name);
        if built.is_dir() {
            // Moving keeps the modification times, which some languages use to validate bytecode.
            fs::rename(built, &artifact)?;
        } else {
            fs::copy(built, &artifact)?;
        }
        Ok(artifact)
    }

    /// Makes an entry valid by writing the checksum of its artifact.
    pub(crate) fn seal(&self, key: &str, artifact: &Path) -> io::Result<()> {
        fs::write(self.entry_dir(key).join(CHECKSUM_FILE), content_hash::hash_path(artifact)?)
    }

    fn entry_dir(&self, key: &str) -> PathBuf {
        self.folder.join("built").join(key)
    }
}

fn remove_if_exists(path: &Path) -> io::Result<()> {
    let result = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// The file or directory next to an entry's checksum, if there is exactly one.
fn artifact_in(entry: &Path) -> io::Result<Option<PathBuf>> {
    let mut artifact = None;
    for file in fs::read_dir(entry)? {
        let file = file?;
        if file.file_name() != CHECKSUM_FILE && artifact.replace(file.path()).is_some() {
            return Ok(None);
        }
    }
    Ok(artifact)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache() -> (tempfile::TempDir, BuildCache) {
        let folder = tempfile::tempdir().unwrap();
        let cache = BuildCache { folder: folder.path().join("worker") };
        let lock = cache.try_lock().unwrap();
        assert!(lock.is_some() && cache.try_lock().unwrap().is_none(), "the lock is exclusive");
        (folder, cache)
    }

    fn store_and_seal(cache: &BuildCache, key: &str, built: &Path) -> PathBuf {
        let artifact = cache.store(key, built).unwrap();
        cache.seal(key, &artifact).unwrap();
        artifact
    }

    #[test]
    fn a_cached_file_is_found_until_it_is_modified() {
        let (_folder, cache) = cache();
        let file = cache.target_dir().join("program");
        fs::write(&file, "one").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None);
        let cached = store_and_seal(&cache, "aa", &file);
        assert!(file.exists(), "a file is copied, not moved");
        assert_eq!(cache.find("aa").unwrap(), Some(cached.clone()));
        fs::write(&cached, "two").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "a modified entry is invalid");
        assert!(!cached.exists());
    }

    #[test]
    fn the_checksum_of_a_directory_covers_all_its_files() {
        let (_folder, cache) = cache();
        let site = cache.target_dir().join("site");
        fs::create_dir_all(site.join("inside")).unwrap();
        fs::write(site.join("inside/a.py"), "a").unwrap();
        let cached = store_and_seal(&cache, "aa", &site);
        assert_eq!(cache.find("aa").unwrap(), Some(cached.clone()));
        fs::write(cached.join("inside/b.py"), "").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "an added file invalidates the entry");
        fs::write(cache.entry_dir("aa"), "").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "an entry must be a directory");
    }

    #[test]
    fn a_directory_outside_the_target_is_neither_moved_nor_removed() {
        let (folder, cache) = cache();
        let sources = folder.path().join("sources");
        fs::create_dir_all(&sources).unwrap();
        cache.remove_stale_output(&sources).unwrap();
        assert!(cache.store("aa", &sources).is_err() && sources.exists());
        let stale = cache.target_dir().join("made");
        fs::write(&stale, "earlier").unwrap();
        cache.remove_stale_output(&stale).unwrap();
        assert!(!stale.exists() && cache.remove_stale_output(&stale).is_ok());
    }

    #[test]
    fn an_entry_without_its_checksum_is_removed() {
        let (_folder, cache) = cache();
        let file = cache.target_dir().join("program");
        fs::write(&file, "one").unwrap();
        let unsealed = cache.store("aa", &file).unwrap();
        assert_eq!(cache.find("aa").unwrap(), None);
        assert!(!unsealed.exists());
        assert!(cache.store("bb", &cache.target_dir().join("nothing")).is_err());
        assert_eq!(cache.find("bb").unwrap(), None);
    }
}
