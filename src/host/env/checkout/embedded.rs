//! The files that `ci/cargo/build.rs` embeds in the executable, and their unpacked copy in the
//! cache.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use nix::fcntl::{Flock, FlockArg};

use super::listing;
use crate::evidence::hashing::sha256_of;

static EMBEDDED: &[File] = include!(concat!(env!("OUT_DIR"), "/embedded.rs"));

/// The shipped files. A debug build reads them from its checkout for as long as that exists, so
/// that editing a suite or a worker needs no rebuild.
pub(crate) fn files() -> &'static [File] {
    static FILES: OnceLock<&[File]> = OnceLock::new();
    FILES.get_or_init(|| debug_checkout().and_then(|root| read(root).ok()).unwrap_or(EMBEDDED))
}

/// The checkout that this executable was built from, in a debug build.
pub(crate) fn debug_checkout() -> Option<&'static Path> {
    option_env!("DEBUG_CHECKOUT").map(Path::new)
}

/// The contents of a shipped text file, by its path in a checkout.
pub(crate) fn text(path: &str) -> &'static str {
    let file = files().iter().find(|file| file.path == path);
    file.and_then(|file| str::from_utf8(file.bytes).ok()).expect("a shipped text file")
}

fn read(root: &Path) -> io::Result<&'static [File]> {
    let mut files = Vec::new();
    for path in listing::shipped_files(root)? {
        files.push(File {
            executable: listing::is_executable(&root.join(&path))?,
            bytes: fs::read(root.join(&path))?.leak(),
            path: path.display().to_string().leak(),
        });
    }
    Ok(files.leak())
}

pub(crate) struct File {
    /// Relative to the root of a checkout.
    pub(crate) path: &'static str,
    executable: bool,
    bytes: &'static [u8],
}

impl File {
    /// Creates the file and its parent directories. Fails if the file exists.
    pub(crate) fn create(&self, path: &Path) -> io::Result<()> {
        create_parent(path)?;
        let mode = if self.executable { 0o755 } else { 0o644 };
        fs::File::options()
            .write(true)
            .create_new(true)
            .mode(mode)
            .open(path)?
            .write_all(self.bytes)
    }

    fn is_intact_in(&self, root: &Path) -> bool {
        let path = root.join(self.path);
        fs::read(&path).is_ok_and(|bytes| bytes == self.bytes)
            && (!self.executable || listing::is_executable(&path).unwrap_or(false))
    }
}

/// The directory that holds the unpacked files of every installed version.
pub(crate) fn store() -> PathBuf {
    super::cache_folder().join("built-in")
}

/// Unpacks the files on first use and returns their root. A failure is reported once.
pub(crate) fn unpacked() -> Option<PathBuf> {
    static ROOT: OnceLock<Option<PathBuf>> = OnceLock::new();
    let report = |error: &io::Error| {
        // Argument parsing gets here before logging is set up.
        let _ = writeln!(
            io::stderr(),
            "cannot unpack the built-in files to {}: {error}; set ACKPROOF_CACHE to a writable \
             directory",
            store().display()
        );
    };
    ROOT.get_or_init(|| unpack(files(), &store()).inspect_err(report).ok()).clone()
}

fn unpack(files: &[File], store: &Path) -> io::Result<PathBuf> {
    let root = store.join(content_id(files));
    let damaged = || files.iter().filter(|file| !file.is_intact_in(&root)).collect::<Vec<_>>();
    if damaged().is_empty() {
        return Ok(root);
    }
    fs::create_dir_all(store)?;
    let _lock = Flock::lock(fs::File::create(store.join("lock"))?, FlockArg::LockExclusive)
        .map_err(|(_, errno)| io::Error::from(errno))?;
    // Another process may have unpacked the files while this one waited for the lock.
    let damaged = damaged();
    let staging = store.join("partial");
    if staging.exists() {
        fs::remove_dir_all(&staging)?;
    }
    fs::create_dir(&staging)?;
    for file in &damaged {
        file.create(&staging.join(file.path))?;
    }
    if !root.exists() {
        fs::rename(&staging, &root)?;
        return Ok(root);
    }
    // Other runs may be using the directory, so replace single files.
    for file in &damaged {
        let path = root.join(file.path);
        create_parent(&path)?;
        fs::rename(staging.join(file.path), path)?;
    }
    fs::remove_dir_all(&staging)?;
    Ok(root)
}

fn content_id(files: &[File]) -> String {
    let line = |file: &File| format!("{} {} {}", sha256_of(file.bytes), file.executable, file.path);
    let lines: Vec<String> = files.iter().map(line).collect();
    sha256_of(lines.join("\n").as_bytes()).chars().take(16).collect()
}

fn create_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const SAMPLE: &[File] = &[
        File { path: "bin/script", executable: true, bytes: b"#!/bin/sh\n" },
        File { path: "a/b/deleted", executable: false, bytes: b"one" },
        File { path: "edited", executable: false, bytes: b"two" },
    ];

    fn assert_complete(root: &Path) {
        for file in SAMPLE {
            let path = root.join(file.path);
            assert_eq!(fs::read(&path).unwrap(), file.bytes, "{}", file.path);
            let mode = fs::metadata(&path).unwrap().permissions().mode();
            assert_eq!(mode & 0o100 != 0, file.executable, "{}", file.path);
        }
    }

    #[test]
    fn concurrent_callers_get_a_complete_directory_after_an_interrupted_attempt() {
        let store = tempfile::tempdir().unwrap();
        SAMPLE[0].create(&store.path().join("partial/edited")).unwrap();
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| assert_complete(&unpack(SAMPLE, store.path()).unwrap()));
            }
        });
        assert!(!store.path().join("partial").exists());
    }

    #[test]
    fn damaged_files_are_restored() {
        let store = tempfile::tempdir().unwrap();
        let root = unpack(SAMPLE, store.path()).unwrap();
        fs::set_permissions(root.join("bin/script"), fs::Permissions::from_mode(0o644)).unwrap();
        fs::remove_dir_all(root.join("a")).unwrap();
        fs::write(root.join("edited"), "six").unwrap();
        assert_eq!(unpack(SAMPLE, store.path()).unwrap(), root);
        assert_complete(&root);
    }

    #[test]
    fn the_directory_name_depends_on_paths_modes_and_contents() {
        let id = |path, executable, text: &'static str| {
            content_id(&[File { path, executable, bytes: text.as_bytes() }])
        };
        for other in [id("b", false, "1"), id("a", true, "1"), id("a", false, "2")] {
            assert_ne!(id("a", false, "1"), other);
        }
    }

    #[test]
    fn the_image_build_script_starts_without_a_checkout() {
        let store = tempfile::tempdir().unwrap();
        let script = unpack(files(), store.path()).unwrap().join("ci/images/build");
        assert_ne!(fs::metadata(&script).unwrap().permissions().mode() & 0o100, 0);
        let output = std::process::Command::new("bash").arg(script).arg("--help").output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}
