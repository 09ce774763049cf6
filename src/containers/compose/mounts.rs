//! The mounts of a service's container. It cannot change the user's files or volumes: each unit has
//! new volumes, and the host's files are read-only.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use bollard::models::{Mount, MountType, MountVolumeOptions};

use super::project::{Project, Service, Volume};
use crate::evidence::hashing::sha256_of;

/// Where the images of common stores keep their data.
const DATA_FOLDERS: [&str; 4] = ["/data", "/var/lib", "/var/log", "/bitnami"];

/// The names of the volumes start with `prefix`. The engine creates them, with these labels.
pub(super) fn of_service(
    project: &Project,
    service: &Service,
    prefix: &str,
    labels: &HashMap<String, String>,
) -> Vec<Mount> {
    let mut mounts = Vec::new();
    for volume in &service.volumes {
        let mount = match volume.kind.as_str() {
            "tmpfs" => Mount { typ: Some(MountType::TMPFS), ..Mount::default() },
            "bind" if !holds_state(volume) => read_only(Path::new(&volume.source)),
            _ => {
                // Services that share a source share its replacement.
                let identity = match volume.source.as_str() {
                    "" => format!("{}:{}", service.name, volume.target),
                    source => source.to_owned(),
                };
                let labels = Some(labels.clone());
                Mount {
                    typ: Some(MountType::VOLUME),
                    source: Some(format!("{prefix}-{}", &sha256_of(identity.as_bytes())[..12])),
                    read_only: Some(volume.read_only),
                    volume_options: Some(MountVolumeOptions { labels, ..Default::default() }),
                    ..Mount::default()
                }
            }
        };
        mounts.push(Mount { target: Some(volume.target.clone()), ..mount });
    }
    for (target, source) in secrets_and_configs(project, service) {
        mounts.push(Mount { target: Some(target.display().to_string()), ..read_only(&source) });
    }
    mounts
}

/// The path in the container and the host's file of each secret and config.
pub(super) fn secrets_and_configs(project: &Project, service: &Service) -> Vec<(PathBuf, PathBuf)> {
    let mut files = Vec::new();
    for (folder, mounts, sources) in [
        ("/run/secrets", &service.secrets, &project.secrets),
        ("/", &service.configs, &project.configs),
    ] {
        for mount in mounts {
            let target = Path::new(folder).join(mount.target.as_ref().unwrap_or(&mount.source));
            let file = sources.get(&mount.source).and_then(|source| source.file.clone());
            files.extend(file.map(|file| (target, file)));
        }
    }
    files
}

/// Whether a folder of the host is there to be written to, so that a unit needs an empty one.
pub(super) fn holds_state(bind: &Volume) -> bool {
    let source = Path::new(&bind.source);
    let is_empty = std::fs::read_dir(source).is_ok_and(|mut entries| entries.next().is_none());
    let is_data = DATA_FOLDERS.iter().any(|folder| Path::new(&bind.target).starts_with(folder));
    !source.exists() || !bind.read_only && (is_empty || is_data && source.is_dir())
}

fn read_only(source: &Path) -> Mount {
    Mount {
        typ: Some(MountType::BIND),
        source: Some(source.display().to_string()),
        read_only: Some(true),
        ..Mount::default()
    }
}
