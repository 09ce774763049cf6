//! Chooses what stands in for each mount of a service. A container cannot change the user's files
//! or volumes: each unit has new volumes, and copies of the files.

use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use bollard::models::{Mount, MountType};

use super::project::{FileSource, Project, Service, Volume};
use crate::evidence::hashing::sha256_of;
use crate::names::user_file::real_path;

/// Where the images of common stores keep their data.
const DATA_FOLDERS: [&str; 4] = ["/data", "/var/lib", "/var/log", "/bitnami"];
/// These describe the engine's machine, and cannot be copied.
const SYSTEM_PATHS: [&str; 4] = ["/proc", "/sys", "/etc/localtime", "/var/lib/docker/containers"];

/// These types have no `Debug`, because a text can be a secret.
#[derive(Clone)]
pub(super) struct PlannedMount {
    pub source: Source,
    pub target: String,
    pub is_read_only: bool,
}

/// Services that share a source in the Compose file share this replacement.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Source {
    Tmpfs,
    /// A new volume, by the end of its name.
    Volume(String),
    /// A path of the engine, which is always read-only.
    System(PathBuf),
    /// A relative path among the copies.
    Stored {
        path: PathBuf,
        origin: Origin,
    },
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Origin {
    Host(PathBuf),
    /// Unlike in a new volume, every user can write here.
    EmptyFolder,
    Text(String),
}

/// `subjects` are the services under test.
pub(super) fn of_service(
    project: &Project,
    service: &Service,
    subjects: &[Service],
) -> Vec<PlannedMount> {
    let mut mounts = Vec::new();
    for volume in &service.volumes {
        let source = source_of(service, volume, subjects);
        let is_read_only = volume.read_only || matches!(source, Source::System(_));
        mounts.push(PlannedMount { source, target: volume.target.clone(), is_read_only });
    }
    for (target, definition) in file_mounts(project, service) {
        let target = target.display().to_string();
        let source = match (&definition.file, &definition.content) {
            (Some(file), _) => source_of_path(file),
            (None, Some(text)) => {
                let path = short_hash(&format!("{}:{target}", service.name)).into();
                Source::Stored { path, origin: Origin::Text(text.clone()) }
            }
            (None, None) => continue,
        };
        mounts.push(PlannedMount { source, target, is_read_only: true });
    }
    mounts
}

fn source_of(service: &Service, volume: &Volume, subjects: &[Service]) -> Source {
    let identity = match volume.source.as_str() {
        "" => short_hash(&format!("{}:{}", service.name, volume.target)),
        source => short_hash(source),
    };
    let mut subject_volumes = subjects.iter().flat_map(|subject| &subject.volumes);
    let is_of_subject = subject_volumes.any(|other| other.source == volume.source);
    let path = Path::new(&volume.source);
    match volume.kind.as_str() {
        "tmpfs" => Source::Tmpfs,
        "bind" if is_system_path(path) || !holds_state(volume) => source_of_path(path),
        "bind" if is_of_subject => {
            Source::Stored { path: identity.into(), origin: Origin::EmptyFolder }
        }
        // A store may have to own its folder, and a volume gets its owner from the image.
        _ => Source::Volume(identity),
    }
}

/// A copy keeps its whole path, so that mounts of a folder and of its parent show the same files.
fn source_of_path(path: &Path) -> Source {
    if is_system_path(path) {
        return Source::System(path.to_owned());
    }
    let original = real_path(path);
    let path = Path::new("host").join(original.strip_prefix("/").unwrap_or(&original));
    Source::Stored { path, origin: Origin::Host(original) }
}

fn is_system_path(path: &Path) -> bool {
    // Projects hide a file behind `/dev/null`.
    let is_device = path.metadata().is_ok_and(|file| file.file_type().is_char_device());
    is_device || SYSTEM_PATHS.iter().any(|system| path.starts_with(system))
}

fn short_hash(text: &str) -> String {
    sha256_of(text.as_bytes())[..12].to_owned()
}

/// The path in the container and the definition of each secret and config.
pub(super) fn file_mounts<'a>(
    project: &'a Project,
    service: &Service,
) -> Vec<(PathBuf, &'a FileSource)> {
    let mut files = Vec::new();
    for (folder, mounts, definitions) in [
        ("/run/secrets", &service.secrets, &project.secrets),
        ("/", &service.configs, &project.configs),
    ] {
        for mount in mounts {
            let target = Path::new(folder).join(mount.target.as_ref().unwrap_or(&mount.source));
            files.extend(definitions.get(&mount.source).map(|definition| (target, definition)));
        }
    }
    files
}

/// Whether a folder of the host is there to be written to, so that a unit needs an empty one.
fn holds_state(bind: &Volume) -> bool {
    let source = Path::new(&bind.source);
    let is_empty = std::fs::read_dir(source).is_ok_and(|mut entries| entries.next().is_none());
    let is_data = DATA_FOLDERS.iter().any(|folder| Path::new(&bind.target).starts_with(folder));
    !source.exists() || is_empty || !bind.read_only && is_data && source.is_dir()
}

pub(super) fn bind(source: &Path, target: &str) -> Mount {
    Mount {
        typ: Some(MountType::BIND),
        source: Some(source.display().to_string()),
        target: Some(target.to_owned()),
        ..Mount::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_container_cannot_write_to_the_files_or_volumes_of_the_user() {
        let folder = tempfile::tempdir().expect("a folder");
        std::fs::write(folder.path().join("dump.rdb"), "").expect("written");
        let definition = json!({"volumes": [
            {"type": "bind", "source": folder.path(), "target": "/app"},
            {"type": "bind", "source": folder.path(), "target": "/data"},
            {"type": "volume", "source": "cache", "target": "/cache"},
            {"type": "bind", "source": "/etc/localtime", "target": "/etc/localtime"},
        ]});
        let service: Service = serde_json::from_value(definition).expect("a service");
        let mounts = of_service(&Project::default(), &service, &[]);
        assert!(matches!(&mounts[0].source, Source::Stored { path, .. } if path.is_relative()));
        assert!(matches!(mounts[1].source, Source::Volume(_)));
        assert!(mounts[2].source == Source::Volume(short_hash("cache")));
        assert!(!mounts[0].is_read_only && mounts[3].is_read_only);

        let mounts = of_service(&Project::default(), &service, std::slice::from_ref(&service));
        assert!(matches!(mounts[1].source, Source::Stored { origin: Origin::EmptyFolder, .. }));
    }
}
