//! Builds a worker with the commands in its manifest. The result is cached by the hash of its
//! inputs, so a worker is rebuilt exactly when they change.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::fcntl::Flock;

use super::cache::{BuildCache, installed};
use super::content_hash;
use super::releases::WorkerBuildError;
use super::resolve::resolve_client_version;
use crate::evidence::hashing::sha256_of;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image;
use crate::host::env::EnvError;
use crate::host::process::spawner::ProcessSpec;
use crate::host::process::tool;
use crate::host::wait::{self, PollOutcome};
use crate::suite::definition::manifest::{BuildSpec, Toolchain, WorkerManifest};

/// After this long, another run that is building the same worker is considered stuck.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1800);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Builds the worker of a manifest, unless it is installed or cached. The error of a failed build
/// includes its last lines of output.
pub async fn build(manifest: &WorkerManifest, folder: &Path) -> Result<ProcessSpec, EnvError> {
    try_build(manifest, folder).await.map_err(WorkerBuildError::into_error)
}

/// Like `build`, but the error identifies the step that failed.
pub(super) async fn try_build(
    manifest: &WorkerManifest,
    folder: &Path,
) -> Result<ProcessSpec, WorkerBuildError> {
    let (manifest, folder) = resolve_client_version(manifest, folder).await?;
    if let Some(image) = &manifest.image {
        return Ok(image_worker(&manifest, &folder, image).await?);
    }
    let context = format!("worker {}", manifest.name);
    let (Some(recipe), Some(toolchain)) = (&manifest.build, &manifest.toolchain) else {
        return Err(EnvError::new(context, "the manifest must set `build` or `image`").into());
    };
    let error = |e: std::io::Error| EnvError::new(&context, e);
    let hash = inputs_hash(&manifest.inputs, recipe, &folder).map_err(error)?;
    let cache = BuildCache::for_worker(&manifest.name);
    let paths = Placeholders { target: cache.target_dir(), folder: folder.clone(), artifact: None };
    let _lock = wait_for_lock(&cache, &context).await?;
    let installed = installed::find(&manifest, &folder).await;
    let existing = match &installed {
        Ok(Some(executable)) => Some(executable.clone()),
        Ok(None) | Err(_) => cache.find(&hash).map_err(error)?,
    };
    let artifact = match existing {
        Some(artifact) => artifact,
        None => {
            if let Err(unusable) = installed {
                tracing::warn!("{unusable}; building the worker with cargo instead");
            }
            probe_toolchain(toolchain, &manifest.name).await?;
            let built = build_into_cache(&manifest, recipe, &paths, &cache, &hash).await;
            built.map_err(WorkerBuildError::Build)?
        }
    };
    let command = paths.with_artifact(artifact).expand_command(&manifest.run);
    Ok(ProcessSpec { command, folder, env: Default::default(), image: None, network: None })
}

/// Waits until no other run is building this worker, and takes the lock.
pub(super) async fn wait_for_lock(
    cache: &BuildCache,
    context: &str,
) -> Result<Flock<File>, EnvError> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    wait::until(context, deadline, LOCK_POLL_INTERVAL, || async {
        match cache.try_lock() {
            Ok(Some(lock)) => PollOutcome::Done(Ok(lock)),
            Ok(None) => PollOutcome::NotYet(String::from("another run is building this worker")),
            Err(error) => PollOutcome::Done(Err(EnvError::new(context, error))),
        }
    })
    .await
    .map_err(|e| EnvError::new(context, e))?
}

/// The entry is sealed last, so that a failed warm-up leaves no valid entry in the cache.
async fn build_into_cache(
    manifest: &WorkerManifest,
    recipe: &BuildSpec,
    paths: &Placeholders,
    cache: &BuildCache,
    hash: &str,
) -> Result<PathBuf, EnvError> {
    let worker = manifest.name.as_str();
    let context = match manifest.clients.values().next().filter(|_| !manifest.is_usual) {
        Some(client) => {
            format!("the worker cannot be built with {} {}", client.library, client.version)
        }
        None => format!("building worker {worker}"),
    };
    let built = PathBuf::from(paths.expand(&recipe.artifact));
    let cache_error = |e| EnvError::new(&context, format!("cannot cache {}: {e}", built.display()));
    cache.remove_stale_output(&built).map_err(cache_error)?;
    run_build_command(&context, worker, &recipe.command, recipe, paths).await?;
    let artifact = cache.store(hash, &built).map_err(cache_error)?;
    if !recipe.warm_up.is_empty() {
        let paths = paths.with_artifact(artifact.clone());
        run_build_command(&context, worker, &recipe.warm_up, recipe, &paths).await?;
    }
    cache.seal(hash, &artifact).map_err(cache_error)?;
    Ok(artifact)
}

/// A worker in a container image needs no build.
async fn image_worker(
    manifest: &WorkerManifest,
    folder: &Path,
    image: &str,
) -> Result<ProcessSpec, EnvError> {
    let resolved = image::resolve_for_worker(&DockerEngine::connect().await?, image).await?;
    Ok(ProcessSpec {
        network: None,
        command: manifest.run.clone(),
        folder: folder.to_owned(),
        env: Default::default(),
        image: Some(resolved.name),
    })
}

/// Checks that a worker's toolchain is installed, and returns its version.
pub(crate) async fn probe_toolchain(
    toolchain: &Toolchain,
    worker: &str,
) -> Result<String, EnvError> {
    let context = format!("toolchain {} of worker {worker}", toolchain.name);
    let error = |e: String| EnvError::new(&context, e);
    let (program, arguments) = toolchain
        .probe
        .split_first()
        .ok_or_else(|| error(String::from("the manifest's probe command is empty")))?;
    let mut probe = tokio::process::Command::new(program);
    probe.args(arguments);
    let output = tool::output(tool::process_tag(&format!("probe/{worker}")), probe)
        .await
        .map_err(|e| error(format!("cannot run {program}: {e}; install it")))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        let command = toolchain.probe.join(" ");
        return Err(error(format!("`{command}` failed with {}: {stderr}", output.status)));
    }
    // Some tools colour their version, and print further lines.
    let stdout = console::strip_ansi_codes(&String::from_utf8_lossy(&output.stdout)).into_owned();
    Ok(stdout.lines().next().unwrap_or_default().trim().to_owned())
}

/// The values of `{target}`, `{folder}` and `{artifact}` in a manifest.
#[derive(Clone)]
struct Placeholders {
    target: PathBuf,
    folder: PathBuf,
    /// `None` until the artifact is in the cache.
    artifact: Option<PathBuf>,
}

impl Placeholders {
    fn with_artifact(&self, artifact: PathBuf) -> Self {
        Self { artifact: Some(artifact), ..self.clone() }
    }

    fn expand(&self, text: &str) -> String {
        let text = text
            .replace("{target}", &self.target.display().to_string())
            .replace("{folder}", &self.folder.display().to_string());
        match &self.artifact {
            Some(artifact) => text.replace("{artifact}", &artifact.display().to_string()),
            None => text,
        }
    }

    fn expand_command(&self, command: &[String]) -> Vec<String> {
        command.iter().map(|word| self.expand(word)).collect()
    }
}

async fn run_build_command(
    context: &str,
    worker: &str,
    command: &[String],
    recipe: &BuildSpec,
    paths: &Placeholders,
) -> Result<(), EnvError> {
    let command = paths.expand_command(command);
    let Some((program, arguments)) = command.split_first() else {
        return Err(EnvError::new(context, "the manifest's build command is empty"));
    };
    let mut build = tokio::process::Command::new(program);
    build.args(arguments).current_dir(&paths.folder);
    for (name, value) in &recipe.env {
        build.env(name, paths.expand(value));
    }
    let tag = tool::process_tag(&format!("build/{worker}"));
    tool::run(context, tag, build).await
}

/// The cache key: a SHA-256 of the input files and the build settings.
pub(super) fn inputs_hash(
    inputs: &[String],
    recipe: &BuildSpec,
    folder: &Path,
) -> std::io::Result<String> {
    let files_hash = hash_files(inputs, folder)?;
    let BuildSpec { command, env, artifact, warm_up } = recipe;
    let key = format!("{files_hash} {command:?} {env:?} {artifact} {warm_up:?}");
    Ok(sha256_of(key.as_bytes()))
}

/// A SHA-256 of the files that pin the worker's libraries: its lock files, or else all its inputs.
pub fn lock_files_hash(manifest: &WorkerManifest, folder: &Path) -> std::io::Result<String> {
    let files =
        if manifest.lock_files.is_empty() { &manifest.inputs } else { &manifest.lock_files };
    hash_files(files, folder)
}

fn hash_files(paths: &[String], folder: &Path) -> std::io::Result<String> {
    let paths: Vec<PathBuf> = paths.iter().map(|path| folder.join(path)).collect();
    content_hash::hash_paths(&paths, folder)
}
