//! Finds the image for a server or a worker: one that the engine already has, one pulled from a
//! registry, or one built from `ci/images`.

mod platform;
mod registry;
mod releases;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

pub(super) use self::platform::is_foreign;
use self::registry::pull;
pub(crate) use self::releases::list_releases;
use super::engine::DockerEngine;
use super::spec::ServerSpec;
use crate::host::env::docker::inspect_image;
use crate::host::env::settings::RECIPES;
use crate::host::env::{EnvError, checkout, settings};
use crate::host::process::tool;

/// The source of an image that a pin names.
pub(super) const PINNED: &str = "pinned";

/// What `--images` asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum ImageChoice {
    /// A local image if there is one, else pull, else build.
    Auto,
    /// The image that the project behind the server publishes.
    Upstream,
    /// An image built by `ci/images`.
    Local,
}

/// An image that the engine has, with the origin that reports show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResolvedImage {
    pub name: String,
    /// Repository digest, or the image id where there is none.
    pub(crate) digest: String,
    /// `local`, `upstream`, `pinned` or `worker`.
    pub source: &'static str,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ImageError {
    #[error("{mismatch} and cannot execute it (replace it with an image for {native})")]
    Architecture { mismatch: String, native: String },
    #[error("{error} ({credentials})")]
    Pull { error: Box<bollard::errors::Error>, credentials: String },
    #[error("{pull}; {listing}; or pin a full version")]
    ReleaseLine { pull: Box<ImageError>, listing: EnvError },
    #[error(transparent)]
    Env(#[from] EnvError),
}

/// Names of the images that a choice allows, in the order in which they are tried.
pub fn candidate_names(spec: &ServerSpec, choice: ImageChoice) -> Vec<String> {
    let upstream = upstream_name(spec);
    match choice {
        _ if is_pinned(spec) => vec![spec.local_image.clone()],
        ImageChoice::Auto => vec![spec.local_image.clone(), upstream],
        ImageChoice::Upstream => vec![upstream],
        ImageChoice::Local => vec![spec.local_image.clone()],
    }
}

/// Finds, pulls or builds a server's image. `recipes` is the path of `ci/images`, if available.
///
/// # Errors
/// Lists every attempt that failed.
pub(crate) async fn resolve(
    engine: &DockerEngine,
    spec: &ServerSpec,
    choice: ImageChoice,
    recipes: Option<&Path>,
) -> Result<ResolvedImage, EnvError> {
    if is_pinned(spec) {
        return find_or_pull(engine, &spec.local_image, PINNED, None).await;
    }
    let local = &spec.local_image;
    let upstream = upstream_name(spec);
    let mut failures = Vec::new();
    if choice != ImageChoice::Upstream
        && let Some(image) = find_candidate(engine, local, "local", &mut failures).await
    {
        if spec.pulsar_node().is_none() || !is_standalone_only(engine, local).await {
            return Ok(image);
        }
        tracing::warn!("{local} can run only a standalone server; building it again");
        build(spec, recipes).await?;
        return find_or_pull(engine, local, "local", None).await;
    }
    if choice != ImageChoice::Local {
        if let Some(image) = find_candidate(engine, &upstream, "upstream", &mut failures).await {
            return Ok(image);
        }
        match pull_upstream(engine, spec, &upstream).await {
            Ok(name) => {
                if let Some(image) = find_candidate(engine, &name, "upstream", &mut failures).await
                {
                    return Ok(image);
                }
            }
            Err(error) => failures.push(format!("pulling {upstream}: {error}")),
        }
    }
    if choice != ImageChoice::Upstream {
        // A build takes minutes, and its success would hide a rate limit or an expired login.
        if !failures.is_empty() {
            tracing::warn!("{}; building {local} instead", failures.join("; "));
        }
        match build(spec, recipes).await {
            Ok(()) => {
                if let Some(image) = find_candidate(engine, local, "local", &mut failures).await {
                    return Ok(image);
                }
                failures.push(format!("the build did not produce image {local}"));
            }
            Err(error) => failures.push(format!("building {local}: {error}")),
        }
    }
    let context = format!("no image for {} {}", spec.kind, spec.pin);
    Err(EnvError::new(context, format!("{}\n{}", failures.join("; "), remedy(spec, &upstream))))
}

/// Whether the image comes from a recipe that lacked the commands of a cluster's roles.
async fn is_standalone_only(engine: &DockerEngine, name: &str) -> bool {
    let image = inspect_image(engine.docker(), name).await.ok();
    let labels = image.and_then(|image| image.config?.labels).unwrap_or_default();
    labels.contains_key("dev.ackproof.recipe") && !labels.contains_key("dev.ackproof.cluster")
}

/// A pinned image has no alternative: neither `--images` nor a registry prefix applies to it.
fn is_pinned(spec: &ServerSpec) -> bool {
    spec.local_image == spec.upstream_image
}

/// Returns the name to run. A release line that has no tag falls back to its newest release.
async fn pull_upstream(
    engine: &DockerEngine,
    spec: &ServerSpec,
    name: &str,
) -> Result<String, ImageError> {
    let Err(error) = pull(engine, name, None).await else { return Ok(name.to_owned()) };
    let newest = match releases::newest_of_line(spec.kind, &spec.pin).await {
        Ok(Some(newest)) => newest,
        Ok(None) => return Err(error),
        Err(listing) => return Err(ImageError::ReleaseLine { pull: Box::new(error), listing }),
    };
    let Some(repository) = name.strip_suffix(spec.pin.as_str()) else { return Err(error) };
    let image = find_or_pull(engine, &format!("{repository}{newest}"), "upstream", None).await;
    Ok(image?.name)
}

/// What the user can do when neither a pull nor a build has produced an image.
fn remedy(spec: &ServerSpec, upstream: &str) -> String {
    format!(
        "to fix this, set a registry that has {} in {}; add an image named {upstream} or {} \
         (`docker load`, `docker tag`); or pin an available version with --pin or in pins.yaml",
        spec.upstream_image,
        settings::REGISTRY,
        spec.local_image
    )
}

/// Finds or pulls a worker's image.
pub(crate) async fn resolve_for_worker(
    engine: &DockerEngine,
    name: &str,
) -> Result<ResolvedImage, EnvError> {
    find_or_pull(engine, name, "worker", None).await
}

/// `other_platform` is pulled only if the engine's own fails, because emulation is slow.
pub(super) async fn find_or_pull(
    engine: &DockerEngine,
    name: &str,
    source: &'static str,
    other_platform: Option<&str>,
) -> Result<ResolvedImage, EnvError> {
    let failed = |reason: String| EnvError::new(format!("image {name} is not available"), reason);
    if let Some(image) = find(engine, name, source).await.map_err(|e| failed(e.to_string()))? {
        return Ok(image);
    }
    let mut pulled = pull(engine, name, None).await;
    if pulled.is_err() && other_platform.is_some() {
        pulled = pull(engine, name, other_platform).await;
    }
    pulled.map_err(|e| failed(format!("pull failed: {e}")))?;
    let image = find(engine, name, source).await.map_err(|e| failed(e.to_string()))?;
    image.ok_or_else(|| failed("the image is missing after a successful pull".to_owned()))
}

fn upstream_name(spec: &ServerSpec) -> String {
    let registry = std::env::var(settings::REGISTRY).unwrap_or_default();
    settings::with_registry(&registry, &spec.upstream_image)
}

/// Like [`find`], for an image that has alternatives. An error is added to `failures`.
async fn find_candidate(
    engine: &DockerEngine,
    name: &str,
    source: &'static str,
    failures: &mut Vec<String>,
) -> Option<ResolvedImage> {
    find(engine, name, source).await.unwrap_or_else(|error| {
        let reason = error.to_string();
        if !failures.contains(&reason) {
            failures.push(reason);
        }
        None
    })
}

/// The engine's image of this name, if it has one. An image that it cannot execute is an error.
pub(super) async fn find(
    engine: &DockerEngine,
    name: &str,
    source: &'static str,
) -> Result<Option<ResolvedImage>, ImageError> {
    let Ok(image) = inspect_image(engine.docker(), name).await else { return Ok(None) };
    platform::check(engine, name, image.architecture.as_deref().unwrap_or_default()).await?;
    let pinned_digest = name.split_once('@').map_or("", |(_, digest)| digest);
    let digest = image
        .repo_digests
        .and_then(|digests| digests.into_iter().find(|digest| digest.ends_with(pinned_digest)))
        .or(image.id)
        .unwrap_or_default();
    Ok(Some(ResolvedImage { name: name.to_owned(), digest, source }))
}

/// A process tag that differs for each call. Several servers can need one image at once, and the
/// first tool to finish would otherwise kill the others.
pub(super) fn unique_tag(purpose: &str) -> String {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    tool::process_tag(&format!("{purpose}/{}", CALLS.fetch_add(1, Ordering::Relaxed)))
}

pub(crate) async fn build(spec: &ServerSpec, recipes: Option<&Path>) -> Result<(), EnvError> {
    let context = format!("{} {}", spec.kind, spec.pin);
    let script = recipes.map(|folder| folder.join("build"));
    let Some(script) = script.filter(|script| script.is_file()) else {
        let reason = "ci/images was not found; set ACKPROOF_ROOT to a checkout";
        return Err(EnvError::new(&context, reason));
    };
    let tag = unique_tag(&format!("image/{}-{}", spec.kind, spec.pin));
    let mut command = tokio::process::Command::new(&script);
    command.arg(spec.kind.to_string()).arg(&spec.pin);
    tool::run(&context, tag, command).await
}

/// The path of `ci/images`: in the checkout that `ACKPROOF_ROOT` names, or else in the working
/// directory, or else among the embedded files.
pub(crate) fn recipes_folder() -> Option<PathBuf> {
    let folder = match settings::folder_from_variable(settings::ROOT) {
        Some(_) => checkout::root()?.join(RECIPES),
        None => checkout::find(PathBuf::from(RECIPES)),
    };
    folder.is_dir().then(|| folder.canonicalize().unwrap_or(folder))
}
