//! Built workers on disk, by the hash of what they were built from, each with its own checksum.
//! What a build made comes in; the place where it is kept, whole and unchanged, comes out.
//! It must never give out an entry that is torn or was changed: such a one is removed.

pub(crate) mod installed;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

use super::contents;
use crate::env::checkout;

/// Name of the file beside an artifact that says what it is.
const CHECKSUM: &str = "artifact.sha256";

/// The cache of one worker.
#[derive(Debug, Clone)]
pub struct Cache {
    folder: PathBuf,
}

impl Cache {
    /// The cache of a worker with this name.
    pub fn of(worker: &str) -> Self {
        Self::at(root().join("workers").join(worker))
    }

    pub(super) fn at(folder: PathBuf) -> Self {
        Self { folder }
    }

    /// Where the worker's tools put what they make.
    pub fn target(&self) -> PathBuf {
        self.folder.join("target")
    }

    /// Takes the right to build this worker; `None` while another run has it. Dropped, it is free.
    ///
    /// # Errors
    /// When there is no place for the lock.
    pub fn try_lock(&self) -> io::Result<Option<Flock<fs::File>>> {
        fs::create_dir_all(self.target())?;
        let file = fs::File::create(self.folder.join("lock"))?;
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => Ok(Some(lock)),
            Err((_, Errno::EWOULDBLOCK)) => Ok(None),
            Err((_, errno)) => Err(errno.into()),
        }
    }

    /// What was built from these inputs, if it is here and as it was; anything else goes away.
    ///
    /// # Errors
    /// When it cannot be read, or removed.
    pub fn find(&self, inputs: &str) -> io::Result<Option<PathBuf>> {
        let entry = self.entry(inputs);
        if !entry.exists() {
            return Ok(None);
        }
        let noted = fs::read_to_string(entry.join(CHECKSUM)).unwrap_or_default();
        // What cannot be read to its end is damaged as well.
        if let Ok(Some(artifact)) = artifact_in(&entry)
            && contents::hash(&artifact).is_ok_and(|hash| hash == noted)
        {
            return Ok(Some(artifact));
        }
        remove(&entry)?;
        Ok(None)
    }

    /// Removes what an earlier build has left, which could be taken for the result of the next one.
    ///
    /// # Errors
    /// When it is there and cannot be removed.
    pub fn clear(&self, built: &Path) -> io::Result<()> {
        match self.is_own(built) {
            true => remove(built),
            false => Ok(()),
        }
    }

    /// Whether it is something that tools have made in the folder for that.
    fn is_own(&self, built: &Path) -> bool {
        let paths = (built.canonicalize(), self.target().canonicalize());
        matches!(paths, (Ok(built), Ok(target)) if built != target && built.starts_with(&target))
    }

    /// Brings what was built to its place: a folder is moved, a file is copied. It is a torso there
    /// until it is sealed.
    ///
    /// # Errors
    /// When it is not there, or cannot be kept, or is a folder that was not made for it.
    pub fn place(&self, inputs: &str, built: &Path) -> io::Result<PathBuf> {
        if built.is_dir() && !self.is_own(built) {
            let why = "a directory artifact is moved to the cache, so it must be inside `{target}`";
            return Err(io::Error::other(why));
        }
        let entry = self.entry(inputs);
        fs::create_dir_all(&entry)?;
        let name = built.file_name().map_or_else(|| PathBuf::from("worker"), PathBuf::from);
        let artifact = entry.join(name);
        match built.is_dir() {
            // Its files keep their times, by which some languages know what they have compiled.
            true => fs::rename(built, &artifact)?,
            false => drop(fs::copy(built, &artifact)?),
        }
        Ok(artifact)
    }

    /// Makes what is at its place an entry, as it is now.
    ///
    /// # Errors
    /// When it cannot be read, or its checksum not be written.
    pub fn seal(&self, inputs: &str, artifact: &Path) -> io::Result<()> {
        fs::write(self.entry(inputs).join(CHECKSUM), contents::hash(artifact)?)
    }

    fn entry(&self, inputs: &str) -> PathBuf {
        self.folder.join("built").join(inputs)
    }
}

/// Removes a file or a folder, if there is one.
fn remove(path: &Path) -> io::Result<()> {
    let removed = match path.is_dir() {
        true => fs::remove_dir_all(path),
        false => fs::remove_file(path),
    };
    removed.or_else(|error| match error.kind() {
        io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    })
}

/// The only thing in an entry beside its checksum.
fn artifact_in(entry: &Path) -> io::Result<Option<PathBuf>> {
    let mut found = None;
    for file in fs::read_dir(entry)? {
        let file = file?;
        if file.file_name() != CHECKSUM && found.replace(file.path()).is_some() {
            return Ok(None);
        }
    }
    Ok(found)
}

/// Where built workers are kept: `$ACKPROOF_CACHE`, else `ackproof` in the user's cache folder.
pub fn root() -> PathBuf {
    checkout::cache_folder()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn cache() -> (tempfile::TempDir, Cache) {
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache { folder: folder.path().join("worker") };
        let held = cache.try_lock().unwrap();
        assert!(held.is_some() && cache.try_lock().unwrap().is_none(), "one at a time");
        (folder, cache)
    }

    fn keep(cache: &Cache, inputs: &str, built: &Path) -> PathBuf {
        let artifact = cache.place(inputs, built).unwrap();
        cache.seal(inputs, &artifact).unwrap();
        artifact
    }

    #[test]
    fn what_was_kept_is_found_until_it_is_changed() {
        let (_folder, cache) = cache();
        let file = cache.target().join("program");
        fs::write(&file, "one").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None);
        let kept = keep(&cache, "aa", &file);
        assert!(file.exists(), "a file that was built stays with the tools");
        assert_eq!(cache.find("aa").unwrap(), Some(kept.clone()));
        fs::write(&kept, "two").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "a changed entry is no entry");
        assert!(!kept.exists());
    }

    #[test]
    fn a_folder_is_kept_whole() {
        let (_folder, cache) = cache();
        let site = cache.target().join("site");
        fs::create_dir_all(site.join("inside")).unwrap();
        fs::write(site.join("inside/a.py"), "a").unwrap();
        let kept = keep(&cache, "aa", &site);
        assert_eq!(cache.find("aa").unwrap(), Some(kept.clone()));
        fs::write(kept.join("inside/b.py"), "").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "one file more is another folder");
        fs::write(cache.entry("aa"), "").unwrap();
        assert_eq!(cache.find("aa").unwrap(), None, "a file is no entry");
    }

    #[test]
    fn folders_of_others_stay_where_they_are() {
        let (folder, cache) = cache();
        let sources = folder.path().join("sources");
        fs::create_dir_all(&sources).unwrap();
        cache.clear(&sources).unwrap();
        assert!(cache.place("aa", &sources).is_err() && sources.exists());
        let own = cache.target().join("made");
        fs::write(&own, "earlier").unwrap();
        cache.clear(&own).unwrap();
        assert!(!own.exists() && cache.clear(&own).is_ok());
    }

    #[test]
    fn an_entry_without_its_checksum_is_a_torso() {
        let (_folder, cache) = cache();
        let file = cache.target().join("program");
        fs::write(&file, "one").unwrap();
        let torso = cache.place("aa", &file).unwrap();
        assert_eq!(cache.find("aa").unwrap(), None);
        assert!(!torso.exists());
        assert!(cache.place("bb", &cache.target().join("nothing")).is_err());
        assert_eq!(cache.find("bb").unwrap(), None);
    }
}
