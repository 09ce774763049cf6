//! Finds the dependency files of a repository, and lets each lock file settle the ranges of its
//! project.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use ignore::{DirEntry, WalkBuilder};

use super::file::{self, Reading, clients_in};
use super::formats::{Format, ParseError};
use super::maven::{Maven, is_pom, modules_of};
use super::{Clients, DependencyError, Unlocked, is_dependency_file};
use crate::names::user_file::{self, FileKind, real_path};

/// Vendored, installed and built trees, for a repository that does not ignore them.
const SKIPPED_FOLDERS: [&str; 7] =
    ["node_modules", "vendor", "third_party", "site-packages", "target", "testdata", "__pycache__"];
/// These mark a build cache and a Python environment.
const SKIPPED_FOLDER_MARKERS: [&str; 3] = ["CACHEDIR.TAG", "pyvenv.cfg", "conda-meta"];

/// The clients of every project in a folder. A file that cannot be read is listed in
/// [`Clients::errors`], and does not hide the others. Given a file, this is [`clients_in`].
pub(crate) fn clients_of(checkout: &Path) -> Result<Clients, DependencyError> {
    if checkout.is_file() { clients_in(checkout) } else { search(checkout, &Maven::default()) }
}

pub(super) fn search(checkout: &Path, maven: &Maven) -> Result<Clients, DependencyError> {
    fs::read_dir(checkout).map_err(|error| unsearchable(checkout, error))?;
    let mut clients = Clients::default();
    let mut poms = Vec::new();
    let mut readings = Vec::new();
    for path in dependency_files(checkout, &mut clients.errors) {
        if is_pom(&path) {
            poms.push(path);
        } else if let Some(format) = Format::of(&path) {
            match file::read(&path, format) {
                Ok(reading) => readings.push(reading),
                // SPDX documents and Maven's BOMs have the same names.
                Err(DependencyError::Malformed { problem: ParseError::NotCycloneDx, .. }) => {}
                Err(error) => clients.errors.push(error),
            }
        }
    }
    drop_unused_constraints(&mut readings);
    let unlocked = unsettled(&readings);
    for mut reading in readings {
        reading.clients.unlocked.clear();
        clients.append(reading.clients);
    }
    clients.unlocked = unlocked;
    resolve_reactors(poms, maven, &mut clients);
    clients.sort();
    Ok(clients)
}

fn unsearchable(folder: &Path, error: std::io::Error) -> DependencyError {
    DependencyError::Search { folder: folder.to_owned(), error }
}

/// `.gitignore` applies only to folders, because a lock file is often ignored and yet committed.
fn dependency_files(checkout: &Path, errors: &mut Vec<DependencyError>) -> Vec<PathBuf> {
    let mut walk = WalkBuilder::new(checkout);
    walk.parents(false).ignore(false).git_global(false).require_git(false);
    let mut files = Vec::new();
    for folder in walk.filter_entry(is_searched_folder).build() {
        let folder = match folder {
            Ok(folder) => folder.into_path(),
            Err(error) => {
                errors.push(unsearchable(checkout, std::io::Error::other(error)));
                continue;
            }
        };
        // The walk reports a folder that cannot be listed.
        let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        files.extend(paths.filter(|path| is_dependency_file(path) && !path.is_dir()));
    }
    files.sort();
    files
}

fn is_searched_folder(entry: &DirEntry) -> bool {
    let path = entry.path();
    let is_folder = entry.file_type().is_some_and(|kind| kind.is_dir());
    is_folder
        && !SKIPPED_FOLDERS.iter().any(|name| entry.file_name() == *name)
        && !SKIPPED_FOLDER_MARKERS.iter().any(|marker| path.join(marker).exists())
        && !is_other_checkout(path)
}

/// Such as the base of a pull request. A submodule is part of the repository.
fn is_other_checkout(folder: &Path) -> bool {
    let git = folder.join(".git");
    let link = user_file::read_text(&git, FileKind::PROJECT_FILE).unwrap_or_default();
    git.exists() && !link.contains("/modules/")
}

fn project_folder(file: &Path) -> &Path {
    let folder = file.parent().unwrap_or(file);
    let is_catalog = file.to_string_lossy().ends_with(".versions.toml");
    let is_subfolder = folder.ends_with("requirements") || is_catalog && folder.ends_with("gradle");
    if is_subfolder { folder.parent().unwrap_or(folder) } else { folder }
}

fn is_requirements_for(reading: &Reading, purposes: &[&str]) -> bool {
    let name = reading.path.file_name().unwrap_or_default().to_string_lossy();
    let mut words = name.split(['-', '_', '.']);
    reading.format == Format::Requirements && words.any(|word| purposes.contains(&word))
}

/// A constraints file installs nothing, so its pins count only for the clients of its project.
fn drop_unused_constraints(readings: &mut [Reading]) {
    let is_constraints = |reading: &Reading| is_requirements_for(reading, &["constraints"]);
    let mut wanted = BTreeSet::new();
    for reading in readings.iter().filter(|reading| !is_constraints(reading)) {
        let project = project_folder(&reading.path);
        let unlocked = reading.clients.unlocked.iter();
        wanted.extend(unlocked.map(|client| (project.to_owned(), client.product.to_owned())));
    }
    for reading in readings.iter_mut().filter(|reading| is_constraints(reading)) {
        let project = project_folder(&reading.path).to_owned();
        let Clients { locked, unlocked, .. } = &mut reading.clients;
        locked.retain(|client| wanted.contains(&(project.clone(), client.release.product.clone())));
        unlocked.clear();
    }
}

/// The unlocked clients that no other file settles.
fn unsettled(readings: &[Reading]) -> Vec<Unlocked> {
    let mut unsettled = Vec::new();
    for reading in readings {
        for client in &reading.clients.unlocked {
            let settles = |lock: &Reading| decides(lock, client) && covers(lock, reading);
            if !client.reason.can_be_settled() || !readings.iter().any(settles) {
                unsettled.push(client.clone());
            }
        }
    }
    unsettled
}

/// Whether `lock` has the last word on this client. One that lacks it is out of date.
fn decides(lock: &Reading, client: &Unlocked) -> bool {
    let Clients { locked, unlocked, .. } = &lock.clients;
    let mut releases = locked.iter().flat_map(|other| other.bundled.iter().chain([&other.release]));
    let mut final_reasons = unlocked.iter().filter(|other| !other.reason.can_be_settled());
    let has_client = releases.any(|release| release.product == client.product)
        || final_reasons.any(|other| other.product == client.product);
    has_client && !unlocked.contains(client)
}

/// Whether `lock` is a lock file of the project that `declaring` belongs to.
fn covers(lock: &Reading, declaring: &Reading) -> bool {
    let lock_folder = project_folder(&lock.path);
    let folder = project_folder(&declaring.path);
    match lock.format {
        Format::CycloneDx => folder.starts_with(lock_folder),
        // A root script or a version catalog declares the dependencies of the projects below it.
        Format::GradleLock => lock_folder.starts_with(folder),
        // A pin for the tests leaves the range of production open.
        Format::Requirements if declaring.format == Format::Requirements => {
            const UNSHIPPED: [&str; 5] = ["dev", "development", "test", "tests", "docs"];
            let is_unshipped = |reading| is_requirements_for(reading, &UNSHIPPED);
            folder == lock_folder && (is_unshipped(declaring) || !is_unshipped(lock))
        }
        _ => {
            let is_member = declaring.projects.iter().any(|name| lock.projects.contains(name));
            folder == lock_folder || is_member && folder.starts_with(lock_folder)
        }
    }
}

/// Runs Maven once for each project that is not a module of another.
fn resolve_reactors(poms: Vec<PathBuf>, maven: &Maven, clients: &mut Clients) {
    let mut projects = Vec::new();
    for pom in poms.into_iter().filter(|pom| !is_resource(pom)) {
        match modules_of(&pom) {
            Ok(modules) => projects.push((pom, modules)),
            Err(error) => clients.errors.push(error),
        }
    }
    projects.sort_by_key(|(_, modules)| Reverse(modules.len()));
    let mut covered = BTreeSet::new();
    for (pom, modules) in projects {
        if covered.contains(&real_path(&pom)) {
            continue;
        }
        let built = modules.iter().filter(|module| module.is_always_built);
        covered.extend(built.map(|module| real_path(&module.path)));
        match maven.resolve(&pom) {
            Ok(resolved) => {
                covered.extend(resolved.files.iter().map(|file| real_path(file)));
                clients.append(resolved);
            }
            Err(error) => clients.errors.push(error),
        }
    }
}

/// Whether the POM is a template or a test's input among the sources of another project.
fn is_resource(pom: &Path) -> bool {
    pom.ancestors().any(|folder| {
        let is_source_set =
            ["src/main", "src/test", "src/it"].iter().any(|set| folder.ends_with(set));
        is_source_set && folder.join("../../pom.xml").is_file()
    })
}
