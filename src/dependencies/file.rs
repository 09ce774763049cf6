//! Reads one dependency file of any format.

use std::path::{Component, Path, PathBuf};

use super::formats::{Content, Format};
use super::maven::{Maven, is_pom};
use super::{Clients, DependencyError, requirements};
use crate::names::user_file::{self, FileKind};

/// The clients whose versions this file decides or leaves open, with the files that it includes.
/// For a pom.xml it runs Maven, and blocks meanwhile.
pub(crate) fn clients_in(file: &Path) -> Result<Clients, DependencyError> {
    let mut clients = if is_pom(file) {
        Maven::default().resolve(file)?
    } else {
        let unknown = || DependencyError::UnknownFormat(file.to_owned());
        read(file, Format::of_named(file).ok_or_else(unknown)?)?.clients
    };
    if clients.locked.is_empty() && !clients.errors.is_empty() {
        return Err(clients.errors.remove(0));
    }
    clients.sort();
    Ok(clients)
}

/// What one file says.
pub(super) struct Reading {
    pub(super) path: PathBuf,
    pub(super) format: Format,
    pub(super) clients: Clients,
    /// As in [`Content::projects`].
    pub(super) projects: Vec<String>,
}

pub(super) fn read(path: &Path, format: Format) -> Result<Reading, DependencyError> {
    let mut content = parse(path, format)?;
    let projects = std::mem::take(&mut content.projects);
    let mut clients = Clients::default();
    if format == Format::Requirements {
        clients = requirements::resolve(path, content);
    } else {
        clients.files.push(path.to_owned());
        content.entries.into_iter().for_each(|entry| clients.add(path, entry));
    }
    Ok(Reading { path: path.to_owned(), format, clients, projects })
}

pub(super) fn parse(path: &Path, format: Format) -> Result<Content, DependencyError> {
    let text = user_file::read_text(path, FileKind::DEPENDENCIES)?;
    format.parse(&text).map_err(|problem| DependencyError::Malformed { file: path.into(), problem })
}

/// The path that `file` refers to, without `..` where possible, so that each file has one name.
pub(super) fn referenced_path(file: &Path, reference: &str) -> PathBuf {
    let mut path = file.parent().unwrap_or(file).to_owned();
    for component in Path::new(reference).components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if path.file_name().is_some() && !path.is_symlink() => {
                path.pop();
            }
            _ => path.push(component),
        }
    }
    path
}
