//! Lists the watched files. They are polled, which also works on network and container mounts and
//! needs no inotify watches.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use ignore::{DirEntry, WalkBuilder};

use crate::commands::runner::directory_lock::LOCK_FILE;

/// For a project without a `.gitignore`.
const SKIPPED_FOLDERS: [&str; 2] = ["node_modules", "__pycache__"];
/// These mark a build cache, a virtual environment and an output directory.
const SKIPPED_FOLDER_MARKERS: [&str; 3] = ["CACHEDIR.TAG", "pyvenv.cfg", LOCK_FILE];
const SKIPPED_SUFFIXES: [&str; 4] = [".log", ".tmp", "~", "#"];
/// Code and settings, which a running service seldom writes.
const SOURCE_EXTENSIONS: &str = "avsc c cc cjs clj conf cpp cs dll erl ex exs fs go gradle groovy \
    h hs ini jar java js kt kts lua mjs php pl properties proto py rb rs scala sh sql swift toml \
    ts yaml yml";
const SOURCE_NAMES: [&str; 6] =
    ["Dockerfile", ".env", "go.mod", "package.json", "pom.xml", "requirements.txt"];

/// What is watched. All paths are canonical.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct WatchedPaths {
    /// These count even if they are hidden or ignored by Git. Such files inside them do not.
    roots: BTreeSet<PathBuf>,
    /// The files that ackproof itself reads.
    inputs: BTreeSet<PathBuf>,
    excluded: BTreeSet<PathBuf>,
}

/// Differs after each write to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    modified: (i64, i64),
    size: u64,
    mode: u32,
}

pub(super) type Snapshot = BTreeMap<PathBuf, Stamp>;

impl WatchedPaths {
    /// Adds a file or folder, if it exists.
    pub(crate) fn add(&mut self, path: &Path) {
        self.roots.extend(path.canonicalize().ok());
    }

    pub(crate) fn add_input(&mut self, path: &Path) {
        self.add(path);
        self.inputs.extend(path.canonicalize().ok());
    }

    /// The folder need not exist yet.
    pub(crate) fn exclude(&mut self, folder: &Path) {
        self.excluded.extend(folder.canonicalize().or_else(|_| std::path::absolute(folder)).ok());
    }

    pub(super) fn is_source(&self, path: &Path) -> bool {
        let extension = path.extension().unwrap_or_default();
        let is_executable = path.metadata().is_ok_and(|file| file.mode() & 0o100 != 0);
        self.inputs.contains(path)
            || SOURCE_EXTENSIONS.split(' ').any(|known| extension == known)
            || SOURCE_NAMES.iter().any(|name| path.ends_with(name))
            || is_executable && extension.is_empty()
    }

    pub(crate) fn source_files(&self) -> Vec<PathBuf> {
        self.snapshot().into_keys().filter(|path| self.is_source(path)).collect()
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot::new();
        for root in &self.roots {
            let excluded = self.excluded.clone();
            let is_watched =
                move |entry: &DirEntry| !excluded.contains(entry.path()) && !is_skipped(entry);
            let walk = WalkBuilder::new(root).require_git(false).filter_entry(is_watched).build();
            for path in walk.flatten().map(DirEntry::into_path) {
                snapshot.extend(stamp_of(&path).map(|stamp| (path, stamp)));
            }
        }
        snapshot
    }
}

fn is_skipped(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    if entry.file_type().is_some_and(|kind| kind.is_dir()) {
        return SKIPPED_FOLDERS.contains(&&*name)
            || SKIPPED_FOLDER_MARKERS.iter().any(|marker| entry.path().join(marker).exists());
    }
    SKIPPED_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

fn stamp_of(path: &Path) -> Option<Stamp> {
    let file = path.metadata().ok().filter(|metadata| metadata.is_file())?;
    Some(Stamp { modified: (file.mtime(), file.mtime_nsec()), size: file.len(), mode: file.mode() })
}

/// The files that were created, written or removed.
pub(super) fn changed(before: &Snapshot, after: &Snapshot) -> BTreeSet<PathBuf> {
    let paths = before.keys().chain(after.keys());
    paths.filter(|path| before.get(*path) != after.get(*path)).cloned().collect()
}
