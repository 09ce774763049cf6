//! Hashes the relative paths and the contents of files and directories with SHA-256.
//! The hash does not depend on location, times, owners or the order of directory listings.

use std::path::{Path, PathBuf};
use std::{fs, io};

use sha2::{Digest, Sha256};

/// Hashes a file, or everything in a directory.
pub(crate) fn hash_path(path: &Path) -> io::Result<String> {
    hash_paths(&[path.to_owned()], path)
}

/// Hashes files and directories, with their paths relative to `base`.
pub(crate) fn hash_paths(paths: &[PathBuf], base: &Path) -> io::Result<String> {
    let mut files = Vec::new();
    for path in paths {
        list_files(path, &mut Vec::new(), &mut files)?;
    }
    files.sort();
    files.dedup();
    let mut hasher = Sha256::new();
    let mut add = |bytes: &[u8]| {
        hasher.update((bytes.len() as u64).to_be_bytes());
        hasher.update(bytes);
    };
    for file in files {
        let name = file.strip_prefix(base).unwrap_or(&file).display().to_string();
        add(name.as_bytes());
        add(&read_regular_file(&file)?);
    }
    Ok(hex::encode(hasher.finalize()))
}

/// Rejects other files, because reading a pipe would block. Errors include the path.
fn read_regular_file(file: &Path) -> io::Result<Vec<u8>> {
    let result = match fs::metadata(file) {
        Ok(file_info) if !file_info.is_file() => {
            Err(io::Error::other("not a regular file or directory"))
        }
        Ok(_) => fs::read(file),
        Err(error) => Err(error),
    };
    result.map_err(|e| io::Error::new(e.kind(), format!("{}: {e}", file.display())))
}

/// Follows symbolic links. `parents` has the real paths of the directories that are being listed.
fn list_files(path: &Path, parents: &mut Vec<PathBuf>, files: &mut Vec<PathBuf>) -> io::Result<()> {
    if !path.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    let real_path = path.canonicalize()?;
    // The link closes a cycle, and the files behind it are listed anyway.
    if parents.contains(&real_path) {
        return Ok(());
    }
    parents.push(real_path);
    for entry in fs::read_dir(path)? {
        list_files(&entry?.path(), parents, files)?;
    }
    parents.pop();
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_are_followed_unless_they_close_a_cycle() {
        let dir = tempfile::tempdir().unwrap();
        let lib = dir.path().join("lib");
        fs::create_dir(&lib).unwrap();
        fs::write(lib.join("main.py"), "pass").unwrap();
        let without_links = hash_path(dir.path()).unwrap();

        symlink(".", lib.join("itself")).unwrap();
        symlink("..", lib.join("parent")).unwrap();
        assert_eq!(hash_path(dir.path()).unwrap(), without_links);

        symlink("lib", dir.path().join("lib64")).unwrap();
        assert_ne!(hash_path(dir.path()).unwrap(), without_links);
    }
}
