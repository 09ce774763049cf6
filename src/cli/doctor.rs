//! `ackproof doctor`: checks each requirement of a run and says how to fix those that fail.
//! It installs and pulls nothing. One short-lived container tests published ports.

use std::path::Path;

use nix::unistd::{AccessFlags, access};

use super::redaction::load_redaction_patterns;
use super::{exit, output};
use crate::checks::format_count;
use crate::containers::cleanup::container_counts_by_run;
use crate::containers::engine::DockerEngine;
use crate::containers::image::recipes_folder;
use crate::drivers::planning::worker_dirs::manifest_paths;
use crate::env::run_lock::state_folder;
use crate::env::settings::ServerSettings;
use crate::suite::manifest;
use crate::workers::build::probe_toolchain;
use crate::workers::cache;

/// Prints one line for each check, and returns the exit code.
pub async fn doctor(workers: &Path) -> u8 {
    let mut lines = Vec::new();
    let mut code = exit::OK;
    let mut record = |name: &str, result: Result<String, String>| match result {
        Ok(detail) => lines.push(format!("ok   {name}: {detail}")),
        Err(detail) => {
            lines.push(format!("FAIL {name}: {detail}"));
            code = exit::INCONCLUSIVE;
        }
    };
    match std::env::consts::OS {
        "linux" => record("system", Ok("linux".into())),
        os => record("system", Err(format!("{os} is not supported; use Linux"))),
    }
    let mut problems = load_redaction_patterns().err().unwrap_or_default();
    problems.extend(ServerSettings::from_environment().err().unwrap_or_default());
    if problems.is_empty() {
        record("environment variables", Ok("valid".into()));
    }
    for problem in problems {
        record("environment variable", Err(problem));
    }
    match DockerEngine::connect().await {
        Ok(engine) => {
            record("container engine", Ok(engine.version().to_owned()));
            record("engine address", Ok(engine.address()));
            if let Ok(counts) = container_counts_by_run(&engine).await {
                let mut runs = Vec::new();
                for (run, count) in counts {
                    runs.push(format!("{run} ({})", format_count(count as u64, "container")));
                }
                let detail = if runs.is_empty() { "none".into() } else { runs.join(", ") };
                record("runs with containers", Ok(detail));
            }
            let ports = check_ports(&engine).await;
            record("published ports", ports);
        }
        Err(error) => record("container engine", Err(error.to_string())),
    }
    match recipes_folder() {
        Some(dir) => record("image recipes", Ok(dir.display().to_string())),
        None => record("image recipes", Ok("not found; images must be pulled".into())),
    }
    let paths = manifest_paths(workers);
    if paths.is_empty() {
        let dir = workers.display();
        let detail = format!("no worker.yaml in {dir} or its subdirectories; set --workers");
        record("workers", Err(detail));
    }
    for path in paths {
        let result = check_worker(&path).await;
        record(&path.display().to_string(), result);
    }
    record("worker cache", check_writable(&cache::root()));
    record("run locks", check_writable(&state_folder()));
    output::print_result(&lines.join("\n"), code)
}

async fn check_ports(engine: &DockerEngine) -> Result<String, String> {
    match engine.probe_ports().await {
        Ok(true) => Ok("reachable on 127.0.0.1".into()),
        Ok(false) => Ok("not tested without a server image; run `ackproof images`".into()),
        Err(error) => Err(error.to_string()),
    }
}

/// Describes how the worker of a manifest is obtained, or why it is unavailable.
async fn check_worker(path: &Path) -> Result<String, String> {
    let manifest = manifest::load(path).map_err(|problems| {
        format!("{}; run `validate`", format_count(problems.len() as u64, "problem"))
    })?;
    let Some(toolchain) = &manifest.toolchain else {
        let image = manifest.image.as_deref().unwrap_or_default();
        return Ok(format!("image {image}, pulled if missing"));
    };
    let unusable = match cache::installed::find(&manifest, path.parent().unwrap_or(path)).await {
        Ok(Some(executable)) => return Ok(format!("installed at {}", executable.display())),
        Ok(None) => String::new(),
        Err(error) => format!("{error}; "),
    };
    match probe_toolchain(toolchain, &manifest.name).await {
        Ok(version) => Ok(format!("{unusable}toolchain {version}")),
        Err(error) => Err(format!("{unusable}{error}")),
    }
}

/// Passes if the directory is writable or can be created.
fn check_writable(dir: &Path) -> Result<String, String> {
    let nearest = dir.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    if nearest.is_dir() && access(nearest, AccessFlags::W_OK | AccessFlags::X_OK).is_ok() {
        return Ok(dir.display().to_string());
    }
    Err(format!("{} is not a writable directory", dir.display()))
}
