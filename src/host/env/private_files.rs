//! Creates files and folders that only their owner can read, for copies of the user's data.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

const GROUP_AND_OTHERS: u32 = 0o077;

/// Creates or truncates a file. An existing one is restricted before it gets new content.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    restrict(path);
    Ok(file)
}

pub(crate) fn write(path: &Path, text: &str) -> io::Result<()> {
    create(path)?.write_all(text.as_bytes())
}

/// Creates a folder and its missing parents, or restricts it if it exists.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    restrict(path);
    Ok(())
}

/// Removes the access of other users. Some file systems have no modes, so a failure only warns.
pub(crate) fn restrict(path: &Path) {
    let Ok(metadata) = path.metadata() else { return };
    let mode = metadata.permissions().mode();
    if mode & GROUP_AND_OTHERS != 0
        && let Err(error) = fs::set_permissions(path, Permissions::from_mode(mode & 0o700))
    {
        tracing::warn!(%error, path = %path.display(), "other users can read a copy of your data");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_and_existing_copies_are_private() {
        let parent = tempfile::tempdir().expect("a directory");
        let folder = parent.path().join("state/run");
        let file = folder.join("samples.json");
        for _ in ["new", "left readable"] {
            create_folder(&folder).and_then(|()| write(&file, "[]")).expect("written");
            for (path, expected) in [(&folder, 0o700), (&file, 0o600)] {
                let mode = path.metadata().expect("a file").permissions().mode();
                assert_eq!(mode & 0o777, expected);
                fs::set_permissions(path, Permissions::from_mode(expected | 0o044)).expect("set");
            }
        }
    }
}
