//! Hashes the relative paths and the contents of files and directories with SHA-256.
//! The hash does not depend on location, times, owners or the order of directory listings.

use std::path::{Path, PathBuf};
use std::{fs, io};

use sha2::{Digest, Sha256};

/// Hashes a file, or everything in a directory.
pub fn hash_path(path: &Path) -> io::Result<String> {
    hash_paths(&[path.to_owned()], path)
}

/// Hashes files and directories, with their paths relative to `base`.
pub fn hash_paths(paths: &[PathBuf], base: &Path) -> io::Result<String> {
    let mut files = Vec::new();
    for path in paths {
        list_files(path, &mut files)?;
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
    Ok(hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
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

fn list_files(path: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    if !path.is_dir() {
        files.push(path.to_owned());
        return Ok(());
    }
    for entry in fs::read_dir(path)? {
        list_files(&entry?.path(), files)?;
    }
    Ok(())
}
