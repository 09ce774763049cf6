//! Which image a server runs from: a local one, an upstream one, or one built on the spot.
//! A `ServerSpec` and the user's choice come in; an image that the engine has comes out.
//! It must never run an image without saying which one and from where.

mod platform;
mod registry;
mod releases;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use self::registry::pull;
pub(crate) use self::releases::releases;
use super::EnvError;
use super::container::ServerSpec;
use super::engine::Engine;
use super::{checkout, settings, tool};

/// Folder of the image recipes in a checkout.
pub(super) const RECIPES: &str = "ci/images";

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

/// An image that the engine has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedImage {
    pub name: String,
    /// Repository digest, or the image id where there is none.
    pub digest: String,
    /// `local`, `upstream`, `pinned` or `worker`.
    pub source: &'static str,
}

/// Names of the images that a choice allows, in the order in which they are tried.
pub fn candidates(spec: &ServerSpec, choice: ImageChoice) -> Vec<String> {
    let upstream = upstream_name(spec);
    match choice {
        _ if is_pinned(spec) => vec![spec.local_image.clone()],
        ImageChoice::Auto => vec![spec.local_image.clone(), upstream],
        ImageChoice::Upstream => vec![upstream],
        ImageChoice::Local => vec![spec.local_image.clone()],
    }
}

/// Gets an image for a server; `recipes` is the folder of `ci/images`, if this is a checkout.
///
/// # Errors
/// When none can be had; the error names every way that was tried.
pub async fn resolve(
    engine: &Engine,
    spec: &ServerSpec,
    choice: ImageChoice,
    recipes: Option<&Path>,
) -> Result<ResolvedImage, EnvError> {
    if is_pinned(spec) {
        return named(engine, &spec.local_image, PINNED).await;
    }
    let upstream = upstream_name(spec);
    let mut tried = Vec::new();
    if choice != ImageChoice::Upstream
        && let Some(found) = usable(engine, &spec.local_image, "local", &mut tried).await
    {
        return Ok(found);
    }
    if choice != ImageChoice::Local {
        if let Some(found) = usable(engine, &upstream, "upstream", &mut tried).await {
            return Ok(found);
        }
        match pull_upstream(engine, spec, &upstream).await {
            Ok(name) => {
                if let Some(found) = usable(engine, &name, "upstream", &mut tried).await {
                    return Ok(found);
                }
            }
            Err(error) => tried.push(format!("pulling {upstream}: {error}")),
        }
    }
    if choice != ImageChoice::Upstream {
        // A build takes minutes, and its success would hide a rate limit or an expired login.
        if !tried.is_empty() {
            tracing::warn!("{}; building {} instead", tried.join("; "), spec.local_image);
        }
        match build(spec, recipes).await {
            Ok(()) => {
                if let Some(found) = usable(engine, &spec.local_image, "local", &mut tried).await {
                    return Ok(found);
                }
                tried.push(format!("the build did not produce image {}", spec.local_image));
            }
            Err(error) => tried.push(format!("building {}: {error}", spec.local_image)),
        }
    }
    let what = format!("no image for {} {}", spec.kind, spec.pin);
    Err(EnvError::new(what, format!("{}\n{}", tried.join("; "), way_out(spec, &upstream))))
}

/// A pinned image has no alternative: neither `--images` nor a registry prefix applies to it.
fn is_pinned(spec: &ServerSpec) -> bool {
    spec.local_image == spec.upstream_image
}

/// Returns the name to run. A release line that has no tag falls back to its newest release.
async fn pull_upstream(engine: &Engine, spec: &ServerSpec, name: &str) -> Result<String, String> {
    let Err(error) = pull(engine, name).await else { return Ok(name.to_owned()) };
    let newest = releases::newest_of_line(spec.kind, &spec.pin).await;
    let newest = newest.map_err(|why| format!("{error}; {why}; or pin a full version"))?;
    let (Some(newest), Some(repository)) = (newest, name.strip_suffix(spec.pin.as_str())) else {
        return Err(error);
    };
    let found = named(engine, &format!("{repository}{newest}"), "upstream").await;
    found.map(|image| image.name).map_err(|error| error.to_string())
}

/// What is left to do when neither a pull nor a build has given an image.
fn way_out(spec: &ServerSpec, upstream: &str) -> String {
    format!(
        "to fix this, set a registry that has {} in {}; add an image named {upstream} or {} \
         (`docker load`, `docker tag`); or pin an available version with --pin or in pins.yaml",
        spec.upstream_image,
        settings::REGISTRY,
        spec.local_image
    )
}

/// Gets the image of a worker: the engine has it, or pulls it.
///
/// # Errors
/// When it can do neither.
pub async fn of_worker(engine: &Engine, name: &str) -> Result<ResolvedImage, EnvError> {
    named(engine, name, "worker").await
}

async fn named(
    engine: &Engine,
    name: &str,
    source: &'static str,
) -> Result<ResolvedImage, EnvError> {
    let error = |why: String| EnvError::new(format!("image {name} is not available"), why);
    if let Some(found) = present(engine, name, source).await.map_err(error)? {
        return Ok(found);
    }
    pull(engine, name).await.map_err(|e| error(format!("pull failed: {e}")))?;
    let found = present(engine, name, source).await.map_err(error)?;
    found.ok_or_else(|| error("the image is missing after a successful pull".to_owned()))
}

fn upstream_name(spec: &ServerSpec) -> String {
    let registry = std::env::var(settings::REGISTRY).unwrap_or_default();
    settings::prefixed(&registry, &spec.upstream_image)
}

/// Like [`present`], for an image that has alternatives. The reason to reject it goes to `tried`.
async fn usable(
    engine: &Engine,
    name: &str,
    source: &'static str,
    tried: &mut Vec<String>,
) -> Option<ResolvedImage> {
    present(engine, name, source).await.unwrap_or_else(|reason| {
        if !tried.contains(&reason) {
            tried.push(reason);
        }
        None
    })
}

/// The engine's image of this name, if it has one. An image that it cannot execute is an error.
async fn present(
    engine: &Engine,
    name: &str,
    source: &'static str,
) -> Result<Option<ResolvedImage>, String> {
    let Ok(image) = engine.docker().inspect_image(name).await else { return Ok(None) };
    platform::check(engine, name, image.architecture.as_deref().unwrap_or_default()).await?;
    let wanted = name.split_once('@').map_or("", |(_, digest)| digest);
    let digest = image
        .repo_digests
        .and_then(|digests| digests.into_iter().find(|digest| digest.ends_with(wanted)))
        .or(image.id)
        .unwrap_or_default();
    Ok(Some(ResolvedImage { name: name.to_owned(), digest, source }))
}

/// Unique for each call: several servers can need one image at once, and the first tool to finish
/// would otherwise kill the others.
fn mark(purpose: &str) -> String {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    tool::mark(&format!("{purpose}/{}", CALLS.fetch_add(1, Ordering::Relaxed)))
}

async fn build(spec: &ServerSpec, recipes: Option<&Path>) -> Result<(), EnvError> {
    let what = format!("{} {}", spec.kind, spec.pin);
    let script =
        recipes.map(|folder| folder.join("build")).filter(|script| script.is_file()).ok_or_else(
            || EnvError::new(&what, "ci/images was not found; set ACKPROOF_ROOT to a checkout"),
        )?;
    let mark = mark(&format!("image/{}-{}", spec.kind, spec.pin));
    let mut build = tokio::process::Command::new(&script);
    build.arg(spec.kind.to_string()).arg(&spec.pin);
    tool::run(&what, mark, build).await
}

/// The folder of the image recipes: of the checkout that `ACKPROOF_ROOT` names, or else of the
/// working directory, or of the checkout in which this program was built.
pub fn recipes_folder() -> Option<PathBuf> {
    let folder = match settings::folder(settings::ROOT) {
        Some(_) => checkout::root()?.join(RECIPES),
        None => checkout::find(PathBuf::from(RECIPES)),
    };
    folder.is_dir().then(|| folder.canonicalize().unwrap_or(folder))
}
