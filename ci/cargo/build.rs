//! Cargo build script: embeds the files that ship with ackproof, compiles the relay, and identifies
//! the Rust worker's build.
//!
//! A release build is repeated when one of those files changes. A debug build is not: it reads them
//! from the checkout at run time, and embeds copies only for use without that checkout.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

#[path = "../../fixtures/workers/rust/build.rs"]
mod client_versions;
#[path = "../../src/host/env/checkout/listing.rs"]
mod listing;

const WORKER_SOURCES: &str = "fixtures/workers/rust/src";
const RELAY_SOURCE: &str = "src/host/process/relay/program.rs";
const RELAY_PARTS: [&str; 3] = [
    "src/host/process/network/seccomp.rs",
    "src/host/process/relay/disk.rs",
    "fixtures/embedded/disk/ext4.blocks",
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=ci/cargo/build.rs");
    if env::var_os("CARGO_FEATURE_SERVERS").is_none() {
        return Ok(());
    }
    client_versions::main();
    let files = listing::shipped_files(Path::new("."))?;
    println!("cargo::rustc-env=WORKER_BUILD_ID={:016x}", worker_build_id(&files)?);
    let checkout = env::current_dir()?;
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-env=DEBUG_CHECKOUT={}", checkout.display());
    } else {
        for root in listing::SHIPPED {
            for watched in watched_paths(Path::new(root))? {
                println!("cargo::rerun-if-changed={}", watched.display());
            }
        }
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    compile_relay(&out.join("relay"))?;
    let mut entries = String::new();
    for (index, path) in files.iter().enumerate() {
        let entry = embed(path, &out.join(format!("embedded-{index}")));
        entries +=
            &entry.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
    }
    fs::write(out.join("embedded.rs"), format!("&[\n{entries}]\n"))
}

/// Without a static C library it leaves an empty file, because only containers need the relay.
fn compile_relay(executable: &Path) -> io::Result<()> {
    println!("cargo::rerun-if-changed={RELAY_SOURCE}");
    for part in RELAY_PARTS {
        println!("cargo::rerun-if-changed={part}");
    }
    let mut rustc = Command::new(env::var_os("RUSTC").expect("cargo sets RUSTC"));
    rustc.arg("--target").arg(env::var_os("TARGET").expect("cargo sets TARGET"));
    rustc.args(["--edition=2024", "-Copt-level=s", "-Cpanic=abort", "-Cstrip=symbols"]);
    rustc.arg("-Ctarget-feature=+crt-static");
    if let Ok(linker) = env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    if !rustc.arg(RELAY_SOURCE).arg("-o").arg(executable).status()?.success() {
        println!(
            "cargo::warning=cannot link the relay, so this build cannot run a service or worker in \
             a container: install the static C library (glibc-static)"
        );
        fs::write(executable, "")?;
    }
    Ok(())
}

/// Cargo watches a directory recursively, so one that contains skipped entries is watched through
/// its other entries.
fn watched_paths(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut children = Vec::new();
    let mut watched = Vec::new();
    for child in fs::read_dir(path)? {
        let child = child?;
        children.push(child.path());
        if !listing::is_skipped(&child.file_name().to_string_lossy()) {
            watched.extend(watched_paths(&child.path())?);
        }
    }
    Ok(if watched == children { vec![path.to_owned()] } else { watched })
}

/// Returns one element of `host::env::checkout::embedded::EMBEDDED`. It includes a copy of the file,
/// because the compiler would track the original.
fn embed(path: &Path, copy: &Path) -> io::Result<String> {
    fs::write(copy, fs::read(path)?)?;
    let executable = listing::is_executable(path)?;
    let bytes = format!("include_bytes!({copy:?})");
    Ok(format!("File {{ path: {path:?}, executable: {executable}, bytes: {bytes} }},\n"))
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
