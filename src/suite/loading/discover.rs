//! Finds the YAML files under the given paths, and notes those that it skips.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};

use super::load::{display_path, unreadable};
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// Maximum directory depth below a given path.
const MAX_DEPTH: usize = 16;

/// A file to read, or a directory to search.
#[derive(Clone)]
pub(super) struct FoundPath {
    pub(super) path: PathBuf,
    /// Its name in the suite hash.
    pub(super) relative: String,
    /// The given or symlinked directory in which it was found.
    pub(super) folder: Option<PathBuf>,
}

#[derive(Default)]
pub(super) struct Search {
    pub(super) files: Vec<FoundPath>,
    pub(super) problems: Vec<Problem>,
    pub(super) notes: Vec<String>,
    visited: BTreeSet<PathBuf>,
    /// Symlinked directories and their depths. They come last, so a file keeps its direct path.
    symlinks: VecDeque<(FoundPath, usize)>,
}

pub(super) fn search<P: AsRef<Path>>(paths: &[P]) -> Search {
    let mut search = Search::default();
    for path in paths {
        search.visit_argument(path.as_ref());
    }
    let mut seen = BTreeSet::new();
    search.files.retain(|FoundPath { path, .. }| {
        seen.insert(if path.is_file() { canonical_path(path) } else { path.clone() })
    });
    search.files.sort_by(|a, b| a.path.cmp(&b.path));
    search
}

impl Search {
    fn visit_argument(&mut self, path: &Path) {
        if !path.is_dir() {
            let relative = file_name(path);
            self.files.push(FoundPath { path: path.to_owned(), relative, folder: None });
            return;
        }
        let counts_before = (self.files.len(), self.problems.len());
        self.visited.clear();
        let folder = Some(path.to_owned());
        let root = FoundPath { path: path.to_owned(), relative: String::new(), folder };
        self.visit_directory(&root, 0);
        while let Some((symlink, depth)) = self.symlinks.pop_front() {
            self.visit_directory(&symlink, depth);
        }
        if (self.files.len(), self.problems.len()) == counts_before {
            let details = ProblemDetails::new("no YAML files found in this directory");
            self.problems.push(Problem::in_file(Rule::NoSuiteFile, &display_path(path), details));
        }
    }

    fn visit_directory(&mut self, directory: &FoundPath, depth: usize) {
        let path = &directory.path;
        if !self.visited.insert(canonical_path(path)) {
            return;
        }
        if depth > MAX_DEPTH {
            let details =
                ProblemDetails::new(format!("directories are nested more than {MAX_DEPTH} deep"))
                    .help("move the directory up, or pass it directly".to_owned());
            if contains_yaml(path) {
                self.problems.push(Problem::in_file(Rule::TooLarge, &display_path(path), details));
            }
            return;
        }
        match sorted_entries(path) {
            Ok(entries) => {
                entries.into_iter().for_each(|entry| self.visit_entry(directory, entry, depth + 1));
            }
            Err(error) => self.problems.push(unreadable(path, &error)),
        }
    }

    fn visit_entry(&mut self, parent: &FoundPath, path: PathBuf, depth: usize) {
        let name = file_name(&path);
        let relative = Path::new(&parent.relative).join(&name).display().to_string();
        let entry = FoundPath { path: path.clone(), relative, folder: parent.folder.clone() };
        if name.starts_with('.') || name == "node_modules" {
            if name != ".git" && contains_yaml(&path) {
                self.skip(&path, "hidden paths and node_modules are read only if passed directly");
            }
        } else if path.is_dir() {
            if !path.is_symlink() {
                self.visit_directory(&entry, depth);
            } else if canonical_path(&parent.path).starts_with(canonical_path(&path)) {
                self.skip(&path, "the symlink points to a directory that contains it");
            } else {
                self.symlinks.push_back((FoundPath { folder: Some(path), ..entry }, depth));
            }
        } else if is_yaml(&path) {
            self.files.push(entry);
        } else if !path.exists() {
            self.skip(&path, "the symlink's target does not exist");
        } else if is_yaml(&path.with_extension("")) {
            self.skip(&path, "the name does not end in .yaml or .yml");
        }
    }

    fn skip(&mut self, path: &Path, reason: &str) {
        self.notes.push(format!("skipped {}: {reason}", display_path(path).escape_debug()));
    }
}

/// The nearest `pins.yaml` or `pins.yml`, in any letter case, beside or above a path.
pub(crate) fn nearest_pins(path: &Path) -> Option<PathBuf> {
    let folder = if path.is_dir() { path } else { path.parent()? };
    canonical_path(&Path::new(".").join(folder)).ancestors().find_map(|folder| {
        let exact = Some(folder.join("pins.yaml")).filter(|path| path.is_file());
        exact.or_else(|| sorted_entries(folder).ok()?.into_iter().find(|path| is_pins(path)))
    })
}

fn is_pins(path: &Path) -> bool {
    let is_named = path.file_stem().is_some_and(|stem| stem.eq_ignore_ascii_case("pins"));
    is_named && is_yaml(path) && path.is_file()
}

fn is_yaml(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    extension.eq_ignore_ascii_case("yaml") || extension.eq_ignore_ascii_case("yml")
}

fn contains_yaml(path: &Path) -> bool {
    let has_yaml = |path: &PathBuf| is_yaml(path) || !path.is_symlink() && contains_yaml(path);
    is_yaml(path) || sorted_entries(path).is_ok_and(|paths| paths.iter().any(has_yaml))
}

fn sorted_entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = std::fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The path without symlinks, or unchanged if it cannot be resolved.
pub(super) fn canonical_path(path: &Path) -> PathBuf {
    std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
