//! Finds the Rust reference worker that is installed with the runner, so that it needs no build.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};

use crate::host::env::EnvError;
use crate::host::env::checkout::embedded;
use crate::host::process::tool;
use crate::run::worker::build::inputs_hash;
use crate::suite::definition::manifest::{self, WorkerManifest};

const EXECUTABLE: &str = "ackproof-worker";
const SOURCES: &str = "fixtures/workers/rust";
/// The client versions in the package's `Cargo.lock`.
const CLIENTS: [(&str, &str); 2] =
    [("pulsar", env!("LOCKED_PULSAR")), ("rdkafka", env!("LOCKED_RDKAFKA"))];

/// Why the executable next to the runner cannot be used.
#[derive(Debug, thiserror::Error)]
enum BuildIdError {
    #[error(transparent)]
    CannotRun(#[from] std::io::Error),
    #[error("`--build-id` failed with {status}: {stderr}")]
    Failed { status: ExitStatus, stderr: String },
    #[error("it belongs to a different build of ackproof")]
    OtherBuild,
    #[error("its sources have changed, so run `cargo build`")]
    Outdated,
}

/// The installed executable, if it was built from this worker's sources and client versions.
/// Fails if the worker matches, but the executable is missing or comes from another build.
pub(crate) async fn find(
    manifest: &WorkerManifest,
    folder: &Path,
) -> Result<Option<PathBuf>, EnvError> {
    if !is_built_in(manifest, folder) {
        return Ok(None);
    }
    let runner = std::env::current_exe()
        .and_then(std::fs::canonicalize)
        .map_err(|e| EnvError::new("cannot locate the ackproof executable", e))?;
    let executable = runner.with_file_name(EXECUTABLE);
    check_build_id(&executable).await.map_err(|reason| {
        let fix = format!("install ackproof and {EXECUTABLE} together in one directory");
        EnvError::new(format!("cannot use {}", executable.display()), format!("{reason} ({fix})"))
    })?;
    Ok(Some(executable))
}

fn is_built_in(manifest: &WorkerManifest, folder: &Path) -> bool {
    has_installed_clients(manifest)
        && built_in_hash().is_some_and(|hash| Some(hash) == source_hash(manifest, folder))
}

fn has_installed_clients(manifest: &WorkerManifest) -> bool {
    let mut clients = manifest.clients.values();
    clients.all(|client| CLIENTS.contains(&(client.library.as_str(), client.version.as_str())))
}

/// Ignores `ACKPROOF_ROOT`, because a checkout can change after the executable is built.
fn built_in_hash() -> Option<String> {
    let folder = embedded::unpacked()?.join(SOURCES);
    source_hash(&manifest::load(&folder.join("worker.yaml")).ok()?, &folder)
}

fn source_hash(manifest: &WorkerManifest, folder: &Path) -> Option<String> {
    // The first variant has the version placeholders filled in.
    let variant = manifest.variants().into_iter().next()?;
    inputs_hash(&variant.inputs, variant.build.as_ref()?, folder).ok()
}

/// `cargo run` and partial upgrades replace the runner but leave an older worker next to it.
async fn check_build_id(executable: &Path) -> Result<(), BuildIdError> {
    let mut command = tokio::process::Command::new(executable);
    command.arg("--build-id").stdin(Stdio::null());
    let tag = tool::process_tag("probe/installed-worker");
    let output = tool::output(tag, command).await?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(BuildIdError::Failed { status: output.status, stderr });
    }
    if String::from_utf8_lossy(&output.stdout).trim() != env!("WORKER_BUILD_ID") {
        return Err(BuildIdError::OtherBuild);
    }
    if is_older_than_sources(executable) {
        return Err(BuildIdError::Outdated);
    }
    Ok(())
}

/// In a debug build, the build id does not change with the worker's sources.
fn is_older_than_sources(executable: &Path) -> bool {
    let Some(checkout) = embedded::debug_checkout() else { return false };
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    let built = modified(executable);
    let source_dir = Path::new(SOURCES).join("src");
    embedded::files()
        .iter()
        .filter(|file| Path::new(file.path).starts_with(&source_dir))
        .any(|file| modified(&checkout.join(file.path)) > built)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn reference() -> WorkerManifest {
        manifest::load(&Path::new(SOURCES).join("worker.yaml")).unwrap()
    }

    #[test]
    fn only_the_default_client_versions_are_installed() {
        let variants = reference().variants();
        assert!(variants.len() > 1);
        for variant in variants {
            let is_installed = is_built_in(&variant, Path::new(SOURCES));
            assert_eq!(is_installed, variant.is_usual, "{}", variant.name);
        }
    }

    #[test]
    fn changed_build_settings_need_a_build() {
        let mut manifest = reference();
        manifest.build.as_mut().unwrap().env.insert("RUSTFLAGS".into(), "-O".into());
        assert!(!is_built_in(&manifest, Path::new(SOURCES)));
    }

    /// `pins.lock` covers the worker's lock file, so that file must describe the installed clients.
    #[test]
    fn both_lock_files_have_the_same_client_crates() {
        let worker = Path::new(SOURCES).join(&reference().variants()[0].lock_files[0]);
        for name in ["pulsar", "rdkafka", "rdkafka-sys"] {
            let checksum = |path: &Path| {
                let lock = fs::read_to_string(path).unwrap();
                let (_, entry) = lock.split_once(&format!("name = \"{name}\"\n")).unwrap();
                entry.lines().find(|line| line.starts_with("checksum")).unwrap().to_owned()
            };
            assert_eq!(checksum(Path::new("Cargo.lock")), checksum(&worker), "{name}");
        }
    }

    #[test]
    fn an_unlocked_install_cannot_resolve_other_client_versions() {
        let manifest = fs::read_to_string("Cargo.toml").unwrap();
        for (library, version) in CLIENTS {
            assert!(manifest.contains(&format!("version = \"={version}\"")), "{library}");
        }
    }
}
