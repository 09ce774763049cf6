//! The cache of prepared jars. It keeps the entries that were used last, and any that a run holds.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::fcntl::{Flock, FlockArg};

/// Each build adds an entry of more than twice the jar's size. This allows for two versions of two
/// services.
const KEPT_ENTRIES: usize = 4;

/// A directory that no run removes while this exists. Several runs can hold it, so each writes
/// under a name of its own, and then renames.
#[derive(Debug)]
pub(super) struct CacheEntry {
    pub(super) folder: PathBuf,
    _lock: Flock<File>,
}

impl CacheEntry {
    /// Opens an entry of the cache, and removes old entries. It blocks while another run does the
    /// same.
    pub(super) fn open(cache: &Path, key: &str) -> io::Result<Self> {
        fs::create_dir_all(cache)?;
        // Otherwise another run could remove the entry before it is locked.
        let _cache_lock = lock(cache, FlockArg::LockExclusive)?;
        let folder = cache.join(key);
        fs::create_dir_all(&folder)?;
        let entry_lock = lock(&folder, FlockArg::LockShared)?;
        entry_lock.set_modified(SystemTime::now())?;
        remove_old_entries(cache)?;
        Ok(Self { folder, _lock: entry_lock })
    }
}

fn lock(folder: &Path, kind: FlockArg) -> io::Result<Flock<File>> {
    Flock::lock(File::open(folder)?, kind).map_err(|(_, errno)| errno.into())
}

fn remove_old_entries(cache: &Path) -> io::Result<()> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(cache)? {
        let entry = entry?;
        entries.push((entry.metadata()?.modified()?, entry.path()));
    }
    entries.sort_unstable();
    for (_, folder) in entries.iter().rev().skip(KEPT_ENTRIES) {
        if let Ok(_unused) = lock(folder, FlockArg::LockExclusiveNonblock) {
            // Only a complete extraction may be found, even if the removal is interrupted.
            let removed = folder.with_extension("removed");
            let _ = fs::rename(folder, &removed).and_then(|()| fs::remove_dir_all(&removed));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_oldest_entries_are_removed_unless_a_run_holds_them() {
        let cache = tempfile::tempdir().expect("a directory");
        let open_at = |key: &str, second: u64| {
            let entry = CacheEntry::open(cache.path(), key).expect("an entry");
            let time = SystemTime::UNIX_EPOCH + Duration::from_secs(second);
            File::open(&entry.folder).and_then(|file| file.set_modified(time)).expect("a time");
            entry
        };
        let _held = open_at("a", 1);
        for (key, second) in [("b", 2), ("c", 3), ("d", 4), ("b", 5), ("e", 6), ("f", 7)] {
            open_at(key, second);
        }
        let mut kept = Vec::from("abcdef").into_iter().map(char::from).collect::<String>();
        kept.retain(|key| cache.path().join(key.to_string()).exists());
        assert_eq!(kept, "abdef");
        assert_eq!(fs::read_dir(cache.path()).expect("a directory").count(), 5);
    }
}
