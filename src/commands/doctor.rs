//! `ackproof doctor`: checks each requirement of a run and says how to fix those that fail.
//! It installs and pulls nothing. Short-lived containers test ports and Compose networks.

use std::path::{Path, PathBuf};
use std::process::Command;

use nix::unistd::{AccessFlags, access};

use super::arguments::images_variable_problem;
use super::redaction::load_redaction_patterns;
use super::{exit, init, output, service_file};
use crate::checks::format_count;
use crate::commands::planning::worker_dirs::manifest_paths;
use crate::host::containers::cleanup::container_counts_by_run;
use crate::host::containers::compose::error::ComposeError;
use crate::host::containers::compose::files::compose_command;
use crate::host::containers::compose::relays;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::recipes_folder;
use crate::host::env::EnvError;
use crate::host::env::checkout::cache_folder;
use crate::host::env::run_lock::state_folder;
use crate::host::env::settings::ServerSettings;
use crate::run::worker::build::probe_toolchain;
use crate::run::worker::cache;
use crate::suite::definition::manifest;
use crate::suite::loading::parse::parse_document;

/// Why a requirement is not met.
#[derive(Debug, thiserror::Error)]
enum CheckError {
    #[error("{0} is not supported; use Linux")]
    UnsupportedSystem(&'static str),
    /// An entry of `commands::error::Error::Environment`.
    #[error("{0}")]
    InvalidVariable(String),
    #[error(transparent)]
    Environment(#[from] EnvError),
    #[error(transparent)]
    Compose(#[from] ComposeError),
    #[error("{version} is too old; install Docker Compose 2 or newer")]
    OldCompose { version: String },
    #[error("`docker` is not on the PATH; install the Docker CLI")]
    NoDockerCli,
    #[error("no worker.yaml in {} or its subdirectories; set --workers", .0.display())]
    NoWorkers(PathBuf),
    #[error("{}; run `validate`", format_count(*.problems as u64, "problem"))]
    InvalidManifest { problems: usize },
    #[error("{installed}; {toolchain}")]
    UnusableWorker { installed: EnvError, toolchain: EnvError },
    #[error("{} is not a writable directory", .0.display())]
    NotWritable(PathBuf),
}

/// Prints one line for each check, and returns the exit code.
pub(crate) async fn doctor(workers: &Path) -> u8 {
    let mut lines = Vec::new();
    let mut warnings = Vec::new();
    let mut code = exit::OK;
    let mut record = |name: &str, result: Result<String, CheckError>| match result {
        Ok(detail) => lines.push(format!("ok   {name}: {detail}")),
        Err(detail) => {
            lines.push(format!("FAIL {name}: {detail}"));
            code = exit::INCONCLUSIVE;
        }
    };
    match std::env::consts::OS {
        "linux" => record("system", Ok("linux".into())),
        os => record("system", Err(CheckError::UnsupportedSystem(os))),
    }
    let mut problems = load_redaction_patterns().err().unwrap_or_default();
    problems.extend(ServerSettings::from_environment().err().unwrap_or_default());
    problems.extend(images_variable_problem());
    if problems.is_empty() {
        record("environment variables", Ok("valid".into()));
    }
    for problem in problems {
        record("environment variable", Err(CheckError::InvalidVariable(problem)));
    }
    let engine = DockerEngine::connect().await;
    match &engine {
        Ok(engine) => {
            record("container engine", Ok(engine.version().to_owned()));
            record("engine address", Ok(engine.address()));
            if let Ok(counts) = container_counts_by_run(engine).await {
                let mut runs = Vec::new();
                for (run, count) in counts {
                    runs.push(format!("{run} ({})", format_count(count as u64, "container")));
                }
                let detail = if runs.is_empty() { "none".into() } else { runs.join(", ") };
                record("runs with containers", Ok(detail));
            }
            let ports = check_ports(engine).await;
            record("published ports", ports);
        }
        Err(error) => record("container engine", Err(error.clone().into())),
    }
    match recipes_folder() {
        Some(dir) => record("image recipes", Ok(dir.display().to_string())),
        None => record("image recipes", Ok("not found; images must be pulled".into())),
    }
    let paths = manifest_paths(workers);
    if paths.is_empty() {
        record("workers", Err(CheckError::NoWorkers(workers.to_owned())));
    }
    for path in paths {
        let result = check_worker(&path).await;
        record(&path.display().to_string(), result);
    }
    record("worker cache", check_writable(&cache_folder()));
    record("run locks", check_writable(&state_folder()));
    for (name, result) in check_compose(engine.as_ref().ok()).await {
        match result {
            Err(problem) if !needs_compose() => warnings.push(format!("warn {name}: {problem}")),
            result => record(name, result),
        }
    }
    output::print_result(&[lines, warnings].concat().join("\n"), code)
}

/// Whether a test in this directory would use Compose. Elsewhere, its problems are only warnings.
fn needs_compose() -> bool {
    let Some(file) = service_file::default_file(Path::new(".")) else {
        return init::default_compose_file().is_some();
    };
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let keys: serde_json::Value = parse_document(&text).unwrap_or_default();
    [&keys, &keys["try"], &keys["chaos"]].iter().any(|section| !section["compose"].is_null())
}

async fn check_compose(
    engine: Option<&DockerEngine>,
) -> Vec<(&'static str, Result<String, CheckError>)> {
    let mut results =
        vec![("Compose", check_compose_version()), ("Compose builds", check_builder())];
    if let Some(engine) = engine {
        let probed = relays::probe(engine).await.map_err(CheckError::from);
        results.push(("Compose networks", probed.map(|()| "reachable through a relay".into())));
    }
    results
}

fn check_compose_version() -> Result<String, CheckError> {
    let mut compose = compose_command()?;
    let version = output_of(compose.args(["version", "--short"])).unwrap_or_default();
    if version.starts_with("1.") {
        return Err(CheckError::OldCompose { version });
    }
    Ok(version)
}

fn check_builder() -> Result<String, CheckError> {
    output_of(Command::new("docker").arg("--version")).ok_or(CheckError::NoDockerCli)?;
    Ok(match output_of(Command::new("docker").args(["buildx", "version"])) {
        Some(_) => "with Buildx".into(),
        None => "without Buildx; install it if a Dockerfile needs BuildKit".into(),
    })
}

/// `None` if the command fails.
fn output_of(command: &mut Command) -> Option<String> {
    let output = command.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

async fn check_ports(engine: &DockerEngine) -> Result<String, CheckError> {
    match engine.probe_ports().await {
        Ok(true) => Ok("reachable on 127.0.0.1".into()),
        Ok(false) => Ok("not tested without a server image; run `ackproof images`".into()),
        Err(error) => Err(error.into()),
    }
}

/// Describes how the worker of a manifest is obtained, or why it is unavailable.
async fn check_worker(path: &Path) -> Result<String, CheckError> {
    let manifest = manifest::load(path)
        .map_err(|problems| CheckError::InvalidManifest { problems: problems.len() })?;
    let Some(toolchain) = &manifest.toolchain else {
        let image = manifest.image.as_deref().unwrap_or_default();
        return Ok(format!("image {image}, pulled if missing"));
    };
    let unusable = match cache::installed::find(&manifest, path.parent().unwrap_or(path)).await {
        Ok(Some(executable)) => return Ok(format!("installed at {}", executable.display())),
        Ok(None) => None,
        Err(error) => Some(error),
    };
    match (unusable, probe_toolchain(toolchain, &manifest.name).await) {
        (None, probed) => Ok(format!("toolchain {}", probed?)),
        (Some(installed), Ok(version)) => Ok(format!("{installed}; toolchain {version}")),
        (Some(installed), Err(toolchain)) => {
            Err(CheckError::UnusableWorker { installed, toolchain })
        }
    }
}

/// Passes if the directory is writable or can be created.
fn check_writable(dir: &Path) -> Result<String, CheckError> {
    let nearest = dir.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    if nearest.is_dir() && access(nearest, AccessFlags::W_OK | AccessFlags::X_OK).is_ok() {
        return Ok(dir.display().to_string());
    }
    Err(CheckError::NotWritable(dir.to_owned()))
}
