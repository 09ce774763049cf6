//! Rejects an image that was built for an architecture that the engine cannot execute.

use super::ImageError;
use crate::host::containers::content_hash::run_script;
use crate::host::containers::engine::DockerEngine;
use crate::host::env::run_lock::{Keep, RunLock};

/// `architecture` is the image's. It may differ from the engine's if the engine can emulate it.
pub(super) async fn check(
    engine: &DockerEngine,
    image: &str,
    architecture: &str,
) -> Result<(), ImageError> {
    let native = native_architecture(engine).await;
    if architecture.is_empty() || native.is_empty() || architecture == native {
        return Ok(());
    }
    let mismatch = format!("{image} is built for {architecture}, but the engine runs on {native}");
    let lock = RunLock::acquire(Keep::Nothing)?;
    let outcome = run_script(engine, image, String::from("exit 0"), &lock.labels()).await;
    // Depending on the runtime, the kernel's error is in the log or in the engine's response.
    let output = outcome.unwrap_or_else(|error| error.to_string());
    if output.to_lowercase().contains("exec format error") {
        return Err(ImageError::Architecture { mismatch, native });
    }
    tracing::warn!("{mismatch}; it needs emulation, which can make scenarios time out");
    Ok(())
}

/// Whether a platform such as `linux/arm64/v8` has another architecture than the engine.
pub(in crate::host::containers) async fn is_foreign(engine: &DockerEngine, platform: &str) -> bool {
    let native = native_architecture(engine).await;
    !platform.split('/').any(|part| part == native)
}

/// Empty if the engine does not tell.
async fn native_architecture(engine: &DockerEngine) -> String {
    let version = engine.docker().version().await;
    version.ok().and_then(|version| version.arch).unwrap_or_default()
}
