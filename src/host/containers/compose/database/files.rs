//! The files that a PostgreSQL service mounts: init scripts, their data, settings and secrets.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::evidence::secrets::register_dump;
use crate::host::containers::compose::mounts::file_mounts;
use crate::host::containers::compose::project::{Project, Service, Volume};
use crate::host::env::round::PerRound;
use crate::host::process::container::upload::{Content, Entry};
use crate::names::user_file::{self, FileKind};

const INIT_FOLDER: &str = "/docker-entrypoint-initdb.d";
/// The values in this much of a script already fill the search.
const MAX_SEED_BYTES: u64 = 64 << 20;
const DEFAULT_DATA_FOLDER: &str = "/var/lib/postgresql/data";
/// These hold the state of the user's own server, or describe the host.
const SKIPPED_TARGETS: [&str; 9] = [
    "/bitnami",
    "/var/log",
    "/var/run",
    "/dev",
    "/proc",
    "/sys",
    "/etc/passwd",
    "/etc/group",
    "/etc/localtime",
];

/// By their paths in the container. A folder comes before the mounts inside it.
pub(super) type MountedFiles = BTreeMap<PathBuf, Source>;

#[derive(Clone)]
pub(super) enum Source {
    Host(PathBuf),
    Inline(String),
}

impl Source {
    /// A BOM is kept, because the container takes it for a part of the password.
    pub(super) fn text(&self) -> Option<String> {
        match self {
            Self::Host(path) => {
                String::from_utf8(user_file::read_bytes(path, FileKind::PROJECT_FILE).ok()?).ok()
            }
            Self::Inline(text) => Some(text.clone()),
        }
    }

    /// Adds a copy of it, under the name `path`.
    pub(super) fn add_entries(&self, path: PathBuf, entries: &mut Vec<Entry>) -> io::Result<()> {
        match self {
            Self::Host(source) => add_tree(source.canonicalize()?, path, entries),
            Self::Inline(text) => {
                let content = Content::Bytes(text.clone().into_bytes());
                entries.push(Entry { path, mode: 0o444, owner: (0, 0), content });
                Ok(())
            }
        }
    }
}

pub(super) fn mounted_files(project: &Project, service: &Service) -> MountedFiles {
    let mut files = MountedFiles::new();
    for bind in service.volumes.iter().filter(|volume| is_input(service, volume)) {
        files.insert(PathBuf::from(&bind.target), Source::Host(PathBuf::from(&bind.source)));
    }
    for (target, definition) in file_mounts(project, service) {
        let file = definition.file.clone().filter(|file| file.exists()).map(Source::Host);
        let source = file.or_else(|| definition.content.clone().map(Source::Inline));
        files.extend(source.map(|source| (target, source)));
    }
    files
}

/// The host's file for each name in the folder of init scripts.
pub(super) fn init_files(files: &MountedFiles) -> BTreeMap<String, PathBuf> {
    let init_folder = Path::new(INIT_FOLDER);
    let name_of = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut by_name = BTreeMap::new();
    for (target, source) in files {
        let Source::Host(source) = source else { continue };
        if target == init_folder {
            let entries = source.read_dir().into_iter().flatten().flatten();
            by_name.extend(entries.map(|entry| (name_of(&entry.path()), entry.path())));
        } else if target.parent() == Some(init_folder) {
            by_name.insert(name_of(target), source.clone());
        }
    }
    by_name
}

/// Lets reports show the text in the init scripts of PostgreSQL or MySQL by its origin.
pub(super) fn register_seeds(files: &MountedFiles) {
    static READ: PerRound<BTreeSet<PathBuf>> = PerRound::new(BTreeSet::new());
    for (name, path) in init_files(files) {
        if name.ends_with(".sql") && path.is_file() && READ.lock().insert(path.clone()) {
            let mut bytes = Vec::new();
            // The server reports a script that cannot be read.
            let _ =
                File::open(path).and_then(|file| file.take(MAX_SEED_BYTES).read_to_end(&mut bytes));
            register_dump(&String::from_utf8_lossy(&bytes));
        }
    }
}

fn is_input(service: &Service, volume: &Volume) -> bool {
    let source = Path::new(&volume.source);
    let target = Path::new(&volume.target);
    let data_folders = service.variable("PGDATA").into_iter().chain([DEFAULT_DATA_FOLDER]);
    let mut skipped = data_folders.chain(SKIPPED_TARGETS).map(Path::new);
    volume.kind == "bind"
        && (source.is_file() || source.is_dir() && !is_server_state(source))
        && !skipped.any(|folder| target.starts_with(folder) || folder.starts_with(target))
}

/// A data folder usually belongs to the server's user, so others cannot even list it.
fn is_server_state(folder: &Path) -> bool {
    folder.read_dir().is_err() || folder.join("PG_VERSION").exists()
}

fn add_tree(source: PathBuf, path: PathBuf, entries: &mut Vec<Entry>) -> io::Result<()> {
    let metadata = source.symlink_metadata()?;
    let mode = metadata.permissions().mode() & 0o777;
    let entry = |content| Entry { path: path.clone(), mode, owner: (0, 0), content };
    if metadata.is_symlink() {
        entries.push(entry(Content::Link(source)));
    } else if metadata.is_file() {
        entries.push(entry(Content::File(source)));
    } else if metadata.is_dir() && !is_server_state(&source) {
        entries.push(entry(Content::Folder));
        for child in source.read_dir()? {
            let child = child?;
            add_tree(child.path(), path.join(child.file_name()), entries)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {

    use serde_json::json;

    use super::*;

    #[test]
    fn scripts_are_copied_but_the_data_of_the_users_server_is_not() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("data")).unwrap();
        for name in ["1.sql", "data/PG_VERSION"] {
            std::fs::write(folder.path().join(name), "").unwrap();
        }
        let volumes = ["/docker-entrypoint-initdb.d", "/var/lib/postgresql", "/pg"]
            .map(|target| json!({"type": "bind", "source": folder.path(), "target": target}));
        let definition = json!({"volumes": volumes, "environment": {"PGDATA": "/pg/data"}});
        let service: Service = serde_json::from_value(definition).unwrap();
        let mut entries = Vec::new();
        for (target, source) in mounted_files(&Project::default(), &service) {
            source.add_entries(target, &mut entries).unwrap();
        }
        let paths = Vec::from_iter(entries.iter().map(|entry| entry.path.to_str().unwrap()));
        assert_eq!(paths, ["/docker-entrypoint-initdb.d", "/docker-entrypoint-initdb.d/1.sql"]);
    }
}
