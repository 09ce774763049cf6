//! Lists the files to upload for a stack's mounts, and chooses their permissions.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::host::containers::compose::mounts::{Origin, PlannedMount, Source};
use crate::host::process::container::upload::{Content, Entry};

/// A rootless engine usually has no higher user or group id.
const MAX_ID: u32 = 65_535;

pub(super) struct ServiceMounts {
    pub mounts: Vec<PlannedMount>,
    /// Whether every user gets the owner's rights to a file, as to each folder. This is not the
    /// rule, because some programs refuse a key or a configuration with such permissions.
    pub needs_owner_rights: bool,
}

/// The entries are below `folder`, and each folder precedes its content.
pub(super) fn entries(services: &[ServiceMounts], folder: &Path) -> io::Result<Vec<Entry>> {
    let mut stored = Vec::new();
    for service in services {
        for mount in &service.mounts {
            if let Source::Stored { path, origin } = &mount.source {
                stored.push((folder.join(path), origin, Lister { service, mount }));
            }
        }
    }
    // The innermost mount of a file sets its permissions, and among equals the most demanding one.
    stored.sort_by_key(|(path, _, lister)| {
        (path.clone(), lister.service.needs_owner_rights, !lister.mount.is_read_only)
    });
    let mut entries = BTreeMap::new();
    for (path, origin, lister) in stored {
        let (mode, content) = match origin {
            Origin::EmptyFolder => (0o777, Content::Folder),
            Origin::Text(text) => (0o444, Content::Bytes(text.clone().into_bytes())),
            Origin::Host(source) => {
                let added = lister.add(source, Path::new(&lister.mount.target), path, &mut entries);
                added.map_err(|e| io::Error::other(format!("{}: {e}", source.display())))?;
                continue;
            }
        };
        entries.insert(path.clone(), Entry { path, mode, owner: (0, 0), content });
    }
    Ok(entries.into_values().collect())
}

struct Lister<'a> {
    service: &'a ServiceMounts,
    mount: &'a PlannedMount,
}

impl Lister<'_> {
    /// Adds a file or a tree. `target` is its path in the container, and `path` in the volume.
    fn add(
        &self,
        source: &Path,
        target: &Path,
        path: PathBuf,
        entries: &mut BTreeMap<PathBuf, Entry>,
    ) -> io::Result<()> {
        let metadata = source.symlink_metadata()?;
        let content = if metadata.is_symlink() {
            Content::Link(source.to_owned())
        } else if metadata.is_file() {
            // An unreadable file must not end the whole upload.
            fs::File::open(source)?;
            Content::File(source.to_owned())
        } else if metadata.is_dir() {
            Content::Folder
        } else {
            return Ok(());
        };
        if metadata.is_dir() && !self.is_covered(target) {
            for child in fs::read_dir(source)? {
                let name = child?.file_name();
                let file = source.join(&name);
                if let Err(error) = self.add(&file, &target.join(&name), path.join(&name), entries)
                {
                    tracing::warn!(%error, file = %file.display(), "a mounted file is left out");
                }
            }
        }
        let mut mode = metadata.mode() & 0o777;
        if metadata.is_dir() || self.service.needs_owner_rights {
            let needed = if self.mount.is_read_only { 0o5 } else { 0o7 };
            let rights = (mode >> 6) & needed;
            mode |= (rights << 3) | rights;
        }
        let owner = [metadata.uid(), metadata.gid()].map(|id| if id > MAX_ID { 0 } else { id });
        entries.insert(path.clone(), Entry { path, mode, owner: owner.into(), content });
        Ok(())
    }

    /// Whether another mount hides this folder, as a volume often hides `node_modules`.
    fn is_covered(&self, target: &Path) -> bool {
        let is_at = |mount: &PlannedMount| Path::new(&mount.target) == target;
        !is_at(self.mount) && self.service.mounts.iter().any(is_at)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::os::unix::net::UnixListener;

    use super::*;

    /// The path and mode of each entry for `.:/app` with a volume at `/app/modules`.
    fn list(folder: &Path, needs_owner_rights: bool) -> io::Result<Vec<String>> {
        let stored = Source::Stored { path: "app".into(), origin: Origin::Host(folder.into()) };
        let sources = [(stored, "/app"), (Source::Volume(String::new()), "/app/modules")];
        let mounts = sources.map(|(source, target)| PlannedMount {
            source,
            target: target.into(),
            is_read_only: false,
        });
        let service = ServiceMounts { mounts: mounts.into(), needs_owner_rights };
        let describe = |entry: &Entry| format!("{} {:o}", entry.path.display(), entry.mode);
        Ok(entries(&[service], Path::new(""))?.iter().map(describe).collect())
    }

    #[test]
    fn a_copy_has_no_socket_no_hidden_file_and_nothing_behind_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path();
        fs::create_dir_all(root.join("modules/large")).unwrap();
        fs::write(root.join("key"), "").unwrap();
        fs::set_permissions(root.join("key"), fs::Permissions::from_mode(0o600)).unwrap();
        symlink(root.join("modules"), root.join("link")).unwrap();
        let _socket = UnixListener::bind(root.join("socket")).unwrap();
        let expected = ["app 777", "app/key 600", "app/link 777", "app/modules 777"];
        assert_eq!(list(root, false).unwrap(), expected);
        assert_eq!(list(root, true).unwrap()[1], "app/key 666");
        assert!(list(&root.join("absent"), false).unwrap_err().to_string().contains("absent"));
    }
}
