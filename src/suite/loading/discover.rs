//! Finds the YAML files under the given paths, and notes those that it skips.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};

use super::load::{display, unreadable};
use crate::suite::problem::{Problem, Words};
use crate::suite::rule::Rule;

/// Maximum directory depth below a given path.
const MAX_DEPTH: usize = 16;

/// A file to read.
pub(super) struct Found {
    pub(super) path: PathBuf,
    /// Its name in the suite hash.
    pub(super) relative: String,
    /// The given or symlinked directory in which it was found.
    pub(super) folder: Option<PathBuf>,
}

#[derive(Default)]
pub(super) struct Search {
    pub(super) files: Vec<Found>,
    pub(super) problems: Vec<Problem>,
    pub(super) notes: Vec<String>,
    visited: BTreeSet<PathBuf>,
    /// Symlinked directories are read last, so that a file keeps its direct path.
    links: VecDeque<(Found, usize)>,
}

pub(super) fn search<P: AsRef<Path>>(paths: &[P]) -> Search {
    let mut search = Search::default();
    for path in paths {
        search.argument(path.as_ref());
    }
    let mut seen = BTreeSet::new();
    search.files.retain(|Found { path, .. }| {
        seen.insert(if path.is_file() { real(path) } else { path.clone() })
    });
    search.files.sort_by(|a, b| a.path.cmp(&b.path));
    search
}

impl Search {
    fn argument(&mut self, path: &Path) {
        if !path.is_dir() {
            self.files.push(Found { path: path.to_owned(), relative: name(path), folder: None });
            return;
        }
        let before = (self.files.len(), self.problems.len());
        self.visited.clear();
        let folder = Some(path.to_owned());
        self.directory(&Found { path: path.to_owned(), relative: String::new(), folder }, 0);
        while let Some((link, depth)) = self.links.pop_front() {
            self.directory(&link, depth);
        }
        if (self.files.len(), self.problems.len()) == before {
            let words = Words::new("no YAML files found in this directory");
            self.problems.push(Problem::of_file(Rule::NoSuiteFile, &display(path), words));
        }
    }

    fn directory(&mut self, parent: &Found, depth: usize) {
        if !self.visited.insert(real(&parent.path)) {
            return;
        }
        if depth > MAX_DEPTH {
            let words = Words::new(format!("directories are nested more than {MAX_DEPTH} deep"))
                .help("move the directory up, or pass it directly".to_owned());
            if contains_yaml(&parent.path) {
                self.problems.push(Problem::of_file(Rule::TooLarge, &display(&parent.path), words));
            }
            return;
        }
        match entries(&parent.path) {
            Ok(paths) => paths.into_iter().for_each(|path| self.entry(parent, path, depth + 1)),
            Err(error) => self.problems.push(unreadable(&parent.path, &error)),
        }
    }

    fn entry(&mut self, parent: &Found, path: PathBuf, depth: usize) {
        let name = name(&path);
        let relative = Path::new(&parent.relative).join(&name).display().to_string();
        let found = Found { path: path.clone(), relative, folder: parent.folder.clone() };
        if name.starts_with('.') || name == "node_modules" {
            if name != ".git" && contains_yaml(&path) {
                self.skip(&path, "hidden paths and node_modules are read only if passed directly");
            }
        } else if path.is_dir() {
            if !path.is_symlink() {
                self.directory(&found, depth);
            } else if real(&parent.path).starts_with(real(&path)) {
                self.skip(&path, "the symlink points to a directory that contains it");
            } else {
                self.links.push_back((Found { folder: Some(path), ..found }, depth));
            }
        } else if is_yaml(&path) {
            self.files.push(found);
        } else if !path.exists() {
            self.skip(&path, "the symlink's target does not exist");
        } else if is_yaml(&path.with_extension("")) {
            self.skip(&path, "the name does not end in .yaml or .yml");
        }
    }

    fn skip(&mut self, path: &Path, reason: &str) {
        self.notes.push(format!("skipped {}: {reason}", display(path).escape_debug()));
    }
}

/// The nearest `pins.yaml` or `pins.yml`, in any letter case, beside or above a path.
pub(crate) fn nearest_pins(path: &Path) -> Option<PathBuf> {
    let folder = if path.is_dir() { path } else { path.parent()? };
    real(&Path::new(".").join(folder)).ancestors().find_map(|folder| {
        let usual = Some(folder.join("pins.yaml")).filter(|path| path.is_file());
        usual.or_else(|| entries(folder).ok()?.into_iter().find(|path| is_pins(path)))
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
    let inside = |path: &PathBuf| is_yaml(path) || !path.is_symlink() && contains_yaml(path);
    is_yaml(path) || entries(path).is_ok_and(|paths| paths.iter().any(inside))
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = std::fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

pub(super) fn real(path: &Path) -> PathBuf {
    std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}
