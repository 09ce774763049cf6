//! Cargo build script: lists the files to embed and identifies the Rust worker's build.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

#[path = "../fixtures/workers/rust/build.rs"]
mod client_versions;

const EMBEDDED: &[&str] = &[
    "ci/images",
    "ci/lib.sh",
    "fixtures/conformance",
    "fixtures/example-worker",
    "fixtures/schemas",
    "fixtures/workers",
    "suites",
];
const BUILD_OUTPUT: &[&str] = &["target", "node_modules", "__pycache__", "venv"];
const WORKER_SOURCES: &str = "fixtures/workers/rust/src";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=ci/build.rs");
    if env::var_os("CARGO_FEATURE_SERVERS").is_none() {
        return Ok(());
    }
    client_versions::main();
    let mut files = Vec::new();
    for root in EMBEDDED {
        for watched in collect(Path::new(root), &mut files)? {
            println!("cargo::rerun-if-changed={}", watched.display());
        }
    }
    files.sort();
    println!("cargo::rustc-env=WORKER_BUILD_ID={:016x}", worker_build_id(&files)?);
    let entries = files.iter().map(|path| entry(path)).collect::<io::Result<String>>()?;
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    fs::write(out.join("embedded.rs"), format!("&[\n{entries}]\n"))
}

/// Adds the files below `path` and returns the paths to watch. Cargo watches a directory
/// recursively, so one that contains skipped entries is watched through its other entries.
fn collect(path: &Path, files: &mut Vec<PathBuf>) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        files.push(path.to_owned());
        return Ok(vec![path.to_owned()]);
    }
    let (mut children, mut watched) = (Vec::new(), Vec::new());
    for child in fs::read_dir(path)? {
        let child = child?;
        children.push(child.path());
        if !is_skipped(&child.file_name().to_string_lossy()) {
            watched.extend(collect(&child.path(), files)?);
        }
    }
    Ok(if watched == children { vec![path.to_owned()] } else { watched })
}

fn is_skipped(name: &str) -> bool {
    let is_hidden = name.starts_with('.') && name != ".gitignore";
    is_hidden || name.ends_with('~') || BUILD_OUTPUT.contains(&name)
}

/// One element of `env::checkout::embedded::FILES`.
fn entry(path: &Path) -> io::Result<String> {
    let name = path.display().to_string();
    let executable = is_executable(path).map_err(|e| io::Error::other(format!("{name}: {e}")))?;
    let bytes = format!(r#"include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/", {name:?}))"#);
    Ok(format!("File {{ path: {name:?}, executable: {executable}, bytes: {bytes} }},\n"))
}

fn is_executable(path: &Path) -> io::Result<bool> {
    Ok(fs::metadata(path)?.permissions().mode() & 0o100 != 0)
}

/// Compiled into both executables, so that the runner can detect a worker from another build.
fn worker_build_id(files: &[PathBuf]) -> io::Result<u64> {
    let mut hasher = DefaultHasher::new();
    fs::read("Cargo.lock")?.hash(&mut hasher);
    for path in files.iter().filter(|path| path.starts_with(WORKER_SOURCES)) {
        (path, fs::read(path)?).hash(&mut hasher);
    }
    Ok(hasher.finish())
}
