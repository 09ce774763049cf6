//! Reads the dependency files of both checkouts, beside the run because Maven is slow.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use crate::commands::stderr;
use crate::commands::try_command::ServiceTest;
use crate::commands::try_command::watch::WatchedPaths;
use crate::dependencies::{self, DependencyError};
use crate::plan::declared_clients::{DeclaredClient, DeclaredClients};

/// The files that change together with a lock file.
const MANIFESTS: [&str; 6] = [
    "pyproject.toml",
    "package.json",
    "Cargo.toml",
    "build.gradle",
    "build.gradle.kts",
    "libs.versions.toml",
];

#[derive(Debug, Default)]
pub(super) struct Checkouts {
    /// Empty unless they name different versions of a client.
    pub declared: DeclaredClients,
    /// Whether they do, and have the same code and settings.
    pub is_only_bump: bool,
    errors: Vec<DependencyError>,
}

/// One checkout. The paths are canonical.
struct Tree<'a> {
    root: &'a Path,
    /// CI systems often put one checkout inside the other.
    other: &'a Path,
}

pub(in crate::commands::try_command) struct CheckoutReader(JoinHandle<Checkouts>);

impl CheckoutReader {
    /// `None` unless the old version is a checkout.
    pub(in crate::commands::try_command) fn start(test: &ServiceTest) -> Option<Self> {
        let checkout = test.service.old_version.as_ref()?.checkout.as_ref()?;
        let old = checkout.directory.canonicalize().ok()?;
        let new = Path::new(".").canonicalize().ok()?;
        let generated = test.workspace.dir.clone();
        Some(Self(std::thread::spawn(move || read(&old, &new, &generated))))
    }

    pub(super) fn finish(self) -> Checkouts {
        let checkouts = self.0.join().unwrap_or_default();
        for error in &checkouts.errors {
            stderr::warn_once(&format!("a change of the client may go unnoticed: {error}"));
        }
        checkouts
    }
}

/// `generated` is the folder of the saved suite.
fn read(old: &Path, new: &Path, generated: &Path) -> Checkouts {
    let old_tree = Tree { root: old, other: new };
    let new_tree = Tree { root: new, other: old };
    let mut errors = Vec::new();
    let declared =
        DeclaredClients { old: old_tree.clients(&mut errors), new: new_tree.clients(&mut errors) };
    if declared.changes().is_empty() {
        return Checkouts { errors, ..Checkouts::default() };
    }
    let is_only_bump =
        have_same_content(&old_tree.sources(generated), &new_tree.sources(generated));
    Checkouts { declared, is_only_bump, errors }
}

impl Tree<'_> {
    /// `None` for a file of the other checkout.
    fn relative<'p>(&self, path: &'p Path) -> Option<&'p Path> {
        let is_of_other = path.starts_with(self.other) && !self.root.starts_with(self.other);
        path.strip_prefix(self.root).ok().filter(|_| !is_of_other)
    }

    fn clients(&self, errors: &mut Vec<DependencyError>) -> Vec<DeclaredClient> {
        let found = match dependencies::clients_of(self.root) {
            Ok(found) => found,
            Err(error) => {
                errors.push(error);
                return Vec::new();
            }
        };
        errors.extend(found.errors);
        let declared = found.locked.into_iter().filter_map(|client| {
            let file = self.relative(&client.file)?.display().to_string();
            Some(DeclaredClient { file, release: client.release, bundled: client.bundled })
        });
        declared.collect()
    }

    /// The files with code and settings, by their relative paths.
    fn sources(&self, generated: &Path) -> BTreeMap<PathBuf, PathBuf> {
        let mut paths = WatchedPaths::default();
        paths.add(self.root);
        paths.exclude(&self.root.join(generated));
        let mut files = paths.source_files();
        files.retain(|file| {
            let is_manifest = MANIFESTS.iter().any(|name| file.ends_with(name));
            !is_manifest && !dependencies::is_dependency_file(file)
        });
        let entry = |file: PathBuf| Some((self.relative(&file)?.to_owned(), file));
        files.into_iter().filter_map(entry).collect()
    }
}

fn have_same_content(old: &BTreeMap<PathBuf, PathBuf>, new: &BTreeMap<PathBuf, PathBuf>) -> bool {
    let content = |file: &PathBuf| std::fs::read(file).ok();
    old.keys().eq(new.keys()) && old.values().map(content).eq(new.values().map(content))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, files: &[(&str, &str)]) {
        for (name, text) in files {
            let path = root.join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
    }

    #[test]
    fn a_bump_is_found_beside_a_nested_checkout_and_a_broken_file() {
        let dir = tempfile::tempdir().unwrap();
        let new = dir.path().canonicalize().unwrap();
        let old = new.join("base");
        write(&old, &[("requirements.txt", "aiokafka==0.14.0\n"), ("main.py", "run()")]);
        write(&new, &[("requirements.txt", "aiokafka==0.15.0\n"), ("main.py", "run()")]);
        write(&new, &[("web/package-lock.json", "{"), ("try/try.yaml", "")]);

        let checkouts = read(&old, &new, Path::new("try"));
        let changes = Vec::from_iter(checkouts.declared.changes().iter().map(ToString::to_string));
        assert_eq!(changes, ["requirements.txt changes aiokafka 0.14.0 → 0.15.0"]);
        assert_eq!(checkouts.declared.new.len(), 1);
        assert!(checkouts.is_only_bump);

        write(&new, &[("main.py", "run(twice)")]);
        assert!(!read(&old, &new, Path::new("try")).is_only_bump);
    }
}
