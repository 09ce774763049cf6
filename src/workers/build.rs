//! Builds workers with their own language's tools, cached by the content of their inputs.
//! A manifest and its folder come in; a program that can be started comes out.
//! It must never build again what is unchanged, nor run an artifact whose inputs have changed.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::fcntl::Flock;

use super::cache::{Cache, installed};
use super::contents;
use super::releases::Unobtainable;
use super::resolve::resolve;
use crate::env::EnvError;
use crate::env::engine::Engine;
use crate::env::image;
use crate::env::process::Program;
use crate::env::tool;
use crate::evidence::seal::sha256_of;
use crate::suite::manifest::{Build, Manifest, Toolchain};
use crate::wait::{self, Seen};

/// After that another run that builds the same worker is taken for stuck.
const LONGEST_BUILD: Duration = Duration::from_secs(1800);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A worker that can be started, and what says which one it is.
#[derive(Debug, Clone)]
pub struct BuiltWorker {
    pub program: Program,
    /// SHA-256 of the inputs it was built from, or the digest of its image.
    pub inputs_sha256: String,
}

/// Gives the worker of a manifest, building it unless it is installed or cached.
///
/// # Errors
/// When the toolchain is missing or the build fails; the error shows the build's last lines.
pub async fn build(manifest: &Manifest, folder: &Path) -> Result<BuiltWorker, EnvError> {
    try_build(manifest, folder).await.map_err(Unobtainable::into_error)
}

/// Like `build`, but the error says which step failed.
pub(super) async fn try_build(
    manifest: &Manifest,
    folder: &Path,
) -> Result<BuiltWorker, Unobtainable> {
    let (resolved, source) = resolve(manifest, folder).await?;
    let (manifest, folder) = (&resolved, source.as_path());
    let what = format!("worker {}", manifest.name);
    let (how, toolchain) = match (&manifest.build, &manifest.toolchain, &manifest.image) {
        (Some(how), Some(toolchain), None) => (how, toolchain),
        (_, _, Some(image)) => return Ok(in_image(manifest, folder, image).await?),
        _ => return Err(EnvError::new(what, "the manifest must set `build` or `image`").into()),
    };
    let error = |e: std::io::Error| EnvError::new(&what, e);
    let hash = inputs_hash(&manifest.inputs, how, folder).map_err(error)?;
    let cache = Cache::of(&manifest.name);
    let paths = Paths { target: cache.target(), folder: folder.to_owned(), artifact: None };
    let _lock = lock(&cache, &what).await?;
    let installed = installed::find(manifest, folder).await;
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
            make(manifest, how, &paths, &cache, &hash).await.map_err(Unobtainable::Build)?
        }
    };
    let command = paths.with(artifact).in_command(&manifest.run);
    let (folder, env) = (folder.to_owned(), Default::default());
    Ok(BuiltWorker { program: Program { command, folder, env, image: None }, inputs_sha256: hash })
}

/// Waits until no other run builds this worker.
pub(super) async fn lock(cache: &Cache, what: &str) -> Result<Flock<File>, EnvError> {
    let deadline = Instant::now() + LONGEST_BUILD;
    wait::until(what, deadline, LOOK_EVERY, || async {
        match cache.try_lock() {
            Ok(Some(lock)) => Seen::Done(Ok(lock)),
            Ok(None) => Seen::NotYet(String::from("another run is building this worker")),
            Err(error) => Seen::Done(Err(EnvError::new(what, error))),
        }
    })
    .await
    .map_err(|e| EnvError::new(what, e))?
}

/// Builds a worker and keeps it; a warm-up that fails leaves nothing that could be taken for one.
async fn make(
    manifest: &Manifest,
    how: &Build,
    paths: &Paths,
    cache: &Cache,
    hash: &str,
) -> Result<PathBuf, EnvError> {
    let worker = manifest.name.as_str();
    let what = match manifest.clients.values().next().filter(|_| !manifest.is_usual) {
        Some(client) => {
            format!("the worker cannot be built with {} {}", client.library, client.version)
        }
        None => format!("building worker {worker}"),
    };
    let built = PathBuf::from(paths.in_text(&how.artifact));
    let kept = |e| EnvError::new(&what, format!("cannot cache {}: {e}", built.display()));
    cache.clear(&built).map_err(kept)?;
    execute(&what, worker, &how.command, how, paths).await?;
    let artifact = cache.place(hash, &built).map_err(kept)?;
    if !how.warm_up.is_empty() {
        execute(&what, worker, &how.warm_up, how, &paths.with(artifact.clone())).await?;
    }
    cache.seal(hash, &artifact).map_err(kept)?;
    Ok(artifact)
}

/// The worker that an image has: nothing is built, and the image's own digest says what will run.
async fn in_image(
    manifest: &Manifest,
    folder: &Path,
    image: &str,
) -> Result<BuiltWorker, EnvError> {
    let found = image::of_worker(&Engine::connect().await?, image).await?;
    let program = Program {
        command: manifest.run.clone(),
        folder: folder.to_owned(),
        env: Default::default(),
        image: Some(found.name),
    };
    Ok(BuiltWorker { program, inputs_sha256: found.digest })
}

/// Asks the toolchain for its version.
///
/// # Errors
/// When it is not there; the error names it and the worker that needs it.
pub async fn probe_toolchain(toolchain: &Toolchain, worker: &str) -> Result<String, EnvError> {
    let what = format!("toolchain {} of worker {worker}", toolchain.name);
    let error = |e: String| EnvError::new(&what, e);
    let (program, arguments) = toolchain
        .probe
        .split_first()
        .ok_or_else(|| error(String::from("the manifest's probe command is empty")))?;
    let mut probe = tokio::process::Command::new(program);
    probe.args(arguments);
    let output = tool::output(tool::mark(&format!("probe/{worker}")), probe)
        .await
        .map_err(|e| error(format!("cannot run {program}: {e}; install it")))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        let command = toolchain.probe.join(" ");
        return Err(error(format!("`{command}` failed with {}: {said}", output.status)));
    }
    // Some tools paint their version, and say more than it.
    let said = console::strip_ansi_codes(&String::from_utf8_lossy(&output.stdout)).into_owned();
    Ok(said.lines().next().unwrap_or_default().trim().to_owned())
}

/// What the words in braces of a manifest stand for.
#[derive(Clone)]
struct Paths {
    target: PathBuf,
    folder: PathBuf,
    /// Where the artifact is kept, once there is one.
    artifact: Option<PathBuf>,
}

impl Paths {
    fn with(&self, artifact: PathBuf) -> Self {
        Self { artifact: Some(artifact), ..self.clone() }
    }

    fn in_text(&self, text: &str) -> String {
        let text = text
            .replace("{target}", &self.target.display().to_string())
            .replace("{folder}", &self.folder.display().to_string());
        match &self.artifact {
            Some(artifact) => text.replace("{artifact}", &artifact.display().to_string()),
            None => text,
        }
    }

    fn in_command(&self, command: &[String]) -> Vec<String> {
        command.iter().map(|part| self.in_text(part)).collect()
    }
}

/// Runs one command of a build to its end.
async fn execute(
    what: &str,
    worker: &str,
    command: &[String],
    how: &Build,
    paths: &Paths,
) -> Result<(), EnvError> {
    let command = paths.in_command(command);
    let Some((program, arguments)) = command.split_first() else {
        return Err(EnvError::new(what, "the manifest's build command is empty"));
    };
    let mut build = tokio::process::Command::new(program);
    build.args(arguments).current_dir(&paths.folder);
    for (name, value) in &how.env {
        build.env(name, paths.in_text(value));
    }
    let mark = tool::mark(&format!("build/{worker}"));
    tool::run(what, mark, build).await
}

/// SHA-256 over all inputs and over how they are built.
pub(super) fn inputs_hash(
    inputs: &[String],
    how: &Build,
    folder: &Path,
) -> std::io::Result<String> {
    let files = hash_of(inputs, folder)?;
    let Build { command, env, artifact, warm_up } = how;
    let how = format!("{files} {command:?} {env:?} {artifact} {warm_up:?}");
    Ok(sha256_of(how.as_bytes()))
}

/// SHA-256 over the paths and bytes of the files that pin the worker's libraries.
///
/// # Errors
/// When one of them cannot be read.
pub fn lock_hash(manifest: &Manifest, folder: &Path) -> std::io::Result<String> {
    match manifest.lock_files.is_empty() {
        true => hash_of(&manifest.inputs, folder),
        false => hash_of(&manifest.lock_files, folder),
    }
}

fn hash_of(paths: &[String], folder: &Path) -> std::io::Result<String> {
    let paths: Vec<PathBuf> = paths.iter().map(|path| folder.join(path)).collect();
    contents::hash_below(&paths, folder)
}
