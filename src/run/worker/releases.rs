//! Lists the published versions of a client library, and builds a worker for one of them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;

use tokio::process::Command;

use super::build::try_build;
use crate::host::env::EnvError;
use crate::host::process::tool;
use crate::suite::definition::manifest::{self, WorkerManifest};

/// The step that failed when a worker was fetched and built for a client version.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WorkerBuildError {
    #[error(transparent)]
    Fetch(EnvError),
    #[error(transparent)]
    Build(EnvError),
    /// A problem that other versions would have too, such as a missing toolchain.
    #[error(transparent)]
    Other(#[from] EnvError),
}

impl WorkerBuildError {
    pub(crate) fn into_error(self) -> EnvError {
        let (Self::Fetch(error) | Self::Build(error) | Self::Other(error)) = self;
        error
    }
}

/// The supported releases, oldest first and without pre-releases. Some may fail to build.
pub(crate) async fn list_versions(
    manifest: &WorkerManifest,
    folder: &Path,
    library: &str,
) -> Result<Vec<String>, EnvError> {
    let error = |e: String| EnvError::new(format!("cannot list the versions of {library}"), e);
    let (_, client) = manifest
        .client_named(library)
        .ok_or_else(|| error(format!("worker `{}` does not use it", manifest.name)))?;
    let mut versions: Vec<String> = Vec::new();
    if let Some(releases) = client.releases.as_ref().filter(|releases| !releases.list.is_empty()) {
        let line = releases.list.join(" ");
        let tag = tool::process_tag(&format!("versions/{library}"));
        let output = tool::output(tag, command_in(&releases.list, folder)).await;
        let output = output.map_err(|e| error(format!("cannot run `{line}`: {e}")))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !".-+".contains(c));
        let words = words.map(|word| word.trim_start_matches('v'));
        versions.extend(words.filter(|word| client.can_resolve(word)).map(String::from));
        if !output.status.success() || versions.is_empty() {
            let status = output.status;
            let stderr = String::from_utf8_lossy(&output.stderr);
            return Err(error(format!("`{line}` returned no list ({status}): {}", stderr.trim())));
        }
    }
    versions.extend(client.others.iter().map(|listed| listed.version.clone()));
    versions.push(client.version.clone());
    let ordered: BTreeMap<Vec<u64>, String> =
        versions.into_iter().filter_map(|version| Some((sort_key(&version)?, version))).collect();
    Ok(ordered.into_values().collect())
}

/// The numeric parts of a version. Returns `None` for a pre-release.
fn sort_key(version: &str) -> Option<Vec<u64>> {
    version.split('.').map(|part| part.parse().ok()).collect()
}

/// Fetches and builds the worker with this version, so that a run finds it in the cache.
pub(crate) async fn fetch_and_build(
    manifest: &WorkerManifest,
    folder: &Path,
    library: &str,
    version: &str,
) -> Result<(), WorkerBuildError> {
    let error = |e: String| EnvError::new(format!("worker {}", manifest.name), e);
    let folder = folder.canonicalize().map_err(|e| error(e.to_string()))?;
    let template = manifest::load(&folder.join("worker.yaml"))
        .map_err(|problems| error(problems.iter().map(ToString::to_string).collect()))?;
    let variant = template
        .pinned_variant(library, version, None)
        .ok_or_else(|| error(format!("{library} {version} is not a supported version")))?;
    try_build(&variant, &folder).await.map(drop)
}

pub(super) fn command_in(words: &[String], folder: &Path) -> Command {
    let mut command = Command::new(words.first().map_or("", String::as_str));
    command.args(words.iter().skip(1)).current_dir(folder).stdin(Stdio::null());
    command
}

#[cfg(test)]
mod tests;
