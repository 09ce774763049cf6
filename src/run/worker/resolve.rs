//! Resolves an unlisted client version: runs `releases.resolve` in a cached copy of the worker.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use super::build::{probe_toolchain, wait_for_lock};
use super::cache::BuildCache;
use super::content_hash;
use super::releases::{WorkerBuildError, command_in};
use crate::evidence::hashing::sha256_of;
use crate::host::env::EnvError;
use crate::host::env::checkout::cache_folder;
use crate::host::process::tool;
use crate::names::setup_failure::SetupFailure;
use crate::suite::definition::manifest::{ClientReleases, WorkerManifest};

/// The directories of the copy that hold downloads and a local build. The lock hash covers both.
const RESOLVED: &str = "resolved";
const LOCAL: &str = "local";
const NOT_COPIED: [&str; 5] = [".git", "__pycache__", "ackproof-out", "node_modules", "target"];

/// The manifest and directory to build from. A worker with listed versions is returned unchanged.
pub(crate) async fn resolve_client_version(
    manifest: &WorkerManifest,
    folder: &Path,
) -> Result<(WorkerManifest, PathBuf), WorkerBuildError> {
    resolve_in(&BuildCache::for_worker(&manifest.name), manifest, folder).await
}

pub(super) async fn resolve_in(
    cache: &BuildCache,
    manifest: &WorkerManifest,
    folder: &Path,
) -> Result<(WorkerManifest, PathBuf), WorkerBuildError> {
    let Some((client, releases)) = manifest.unresolved_client() else {
        return Ok((manifest.clone(), folder.to_owned()));
    };
    let context = format!("sources of worker {}", manifest.name);
    let error = |e: io::Error| EnvError::new(&context, e);
    let _lock = wait_for_lock(cache, &context).await?;
    let draft = cache.target_dir().join("source");
    cache.remove_stale_output(&draft).map_err(error)?;
    let key = copy_sources(releases, folder, &draft).map_err(error)?;
    let source = match cache.find(&key).map_err(error)? {
        Some(source) => source,
        None => {
            if let Some(toolchain) = &manifest.toolchain {
                probe_toolchain(toolchain, &manifest.name).await?;
            }
            let pin = format!("{} {}", client.library, client.version);
            let failure = match &releases.local {
                Some(path) => format!("{pin} cannot be built from {}", path.display()),
                None => format!("{pin} cannot be fetched (check the version and your mirror)"),
            };
            let tag = tool::process_tag(&format!("resolve/{}", manifest.name));
            let result = tool::run(&failure, tag, command_in(&releases.resolve, &draft)).await;
            let setup_failure = releases.local.is_none().then_some(SetupFailure::ClientFetch);
            result.map_err(|error| WorkerBuildError::Fetch(EnvError { setup_failure, ..error }))?;
            let source = cache.store(&key, &draft).map_err(error)?;
            cache.seal(&key, &source).map_err(error)?;
            source
        }
    };
    let mut resolved = WorkerManifest { inputs: vec![String::from(".")], ..manifest.clone() };
    if !resolved.lock_files.is_empty() {
        let added = [RESOLVED, LOCAL].into_iter().filter(|name| source.join(name).exists());
        resolved.lock_files.extend(added.map(String::from));
    }
    Ok((resolved, source))
}

/// Copies the worker and the local build, and returns the cache key.
fn copy_sources(releases: &ClientReleases, folder: &Path, draft: &Path) -> io::Result<String> {
    fs::create_dir_all(draft.join(RESOLVED))?;
    for name in releases.sources.iter().flatten() {
        let mut parts = Path::new(name).components();
        if parts.any(|part| matches!(part, Component::ParentDir | Component::RootDir)) {
            let message = format!("input `{name}` must be inside the worker's directory");
            return Err(io::Error::other(message));
        }
        copy(&folder.join(name), &draft.join(name), &[])?;
    }
    if let Some(path) = &releases.local {
        copy(path, &draft.join(LOCAL).join(path.file_name().unwrap_or_default()), &[])?;
    }
    Ok(sha256_of(format!("{} {:?}", content_hash::hash_path(draft)?, releases.resolve).as_bytes()))
}

/// Follows symlinks, except those that dangle or lead back to one of `parents`.
fn copy(from: &Path, to: &Path, parents: &[PathBuf]) -> io::Result<()> {
    let with_path = |e: io::Error| io::Error::new(e.kind(), format!("{}: {e}", from.display()));
    let real = from.canonicalize().map_err(with_path)?;
    if real.is_file() {
        fs::create_dir_all(to.parent().unwrap_or(to))?;
        return fs::copy(from, to).map(drop).map_err(with_path);
    }
    // In CI, the cache is often inside the checkout that is being copied.
    if parents.contains(&real) || cache_folder().canonicalize().is_ok_and(|root| root == real) {
        return Ok(());
    }
    let mut parents = parents.to_vec();
    parents.push(real);
    // Even an empty local build must be visible, or `resolve` would fetch the published release.
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from).map_err(with_path)? {
        let name = entry?.file_name();
        let path = from.join(&name);
        if (path.is_file() || path.is_dir()) && !NOT_COPIED.iter().any(|skipped| name == *skipped) {
            copy(&path, &to.join(name), &parents)?;
        }
    }
    Ok(())
}
