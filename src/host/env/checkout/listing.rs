//! Lists the files that ship with ackproof. The build script and debug builds both use it.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub(crate) const SHIPPED: &[&str] = &[
    "ci/images",
    "ci/lib.sh",
    "fixtures/conformance",
    "fixtures/example-worker",
    "fixtures/schemas",
    "fixtures/workers",
    "suites",
];
const BUILD_OUTPUT: &[&str] = &["target", "node_modules", "__pycache__", "venv"];

/// The shipped files of a checkout, sorted and relative to its root.
pub(crate) fn shipped_files(root: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut pending: Vec<PathBuf> = SHIPPED.iter().map(PathBuf::from).collect();
    while let Some(path) = pending.pop() {
        if !root.join(&path).is_dir() {
            files.push(path);
            continue;
        }
        for entry in fs::read_dir(root.join(&path))? {
            let name = entry?.file_name();
            if !is_skipped(&name.to_string_lossy()) {
                pending.push(path.join(name));
            }
        }
    }
    files.sort();
    Ok(files)
}

pub(crate) fn is_executable(path: &Path) -> io::Result<bool> {
    Ok(fs::metadata(path)?.permissions().mode() & 0o100 != 0)
}

pub(crate) fn is_skipped(name: &str) -> bool {
    let is_hidden = name.starts_with('.') && name != ".gitignore";
    is_hidden || name.ends_with('~') || BUILD_OUTPUT.contains(&name)
}
