//! Unpacks the recordings and saved runs that unit tests read.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

/// Unpacks a `.tar.gz` file into a new temporary directory.
pub(crate) fn unpack(archive: impl AsRef<Path>) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(archive.as_ref()).arg("-C").arg(dir.path());
    assert!(tar.status().expect("tar runs").success(), "{tar:?} failed");
    dir
}
