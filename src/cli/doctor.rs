//! `ackproof doctor`: checks each requirement of a run and says how to fix those that fail.
//! It installs and pulls nothing. One short-lived container tests published ports.

use std::path::Path;

use nix::unistd::{AccessFlags, access};

use super::hidden::hide_what_is_asked_for;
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

/// Looks at everything that a run needs.
pub async fn doctor(workers: &Path) -> u8 {
    let mut lines = Vec::new();
    let mut lacking = false;
    let mut line = |has: bool, what: &str, detail: String| {
        lacking |= !has;
        lines.push(format!("{} {what}: {detail}", if has { "ok  " } else { "FAIL" }));
    };
    let linux = cfg!(target_os = "linux");
    let os = std::env::consts::OS;
    line(
        linux,
        "system",
        if linux { os.into() } else { format!("{os} is not supported; use Linux") },
    );
    let problems = [hide_what_is_asked_for().err(), ServerSettings::from_environment().err()];
    match problems.into_iter().flatten().flatten().collect::<Vec<_>>() {
        none if none.is_empty() => line(true, "environment variables", "valid".into()),
        problems => problems.into_iter().for_each(|why| line(false, "environment variable", why)),
    }
    match DockerEngine::connect().await {
        Ok(engine) => {
            line(true, "container engine", engine.version().to_owned());
            line(true, "engine address", engine.address());
            if let Ok(left) = container_counts_by_run(&engine).await {
                let runs: Vec<String> = left
                    .iter()
                    .map(|(run, count)| {
                        format!("{run} ({})", format_count(*count as u64, "container"))
                    })
                    .collect();
                let detail = if runs.is_empty() { "none".into() } else { runs.join(", ") };
                line(true, "runs with containers", detail);
            }
            let (usable, detail) = check_ports(&engine).await;
            line(usable, "published ports", detail);
        }
        Err(error) => line(false, "container engine", error.to_string()),
    }
    match recipes_folder() {
        Some(folder) => line(true, "image recipes", folder.display().to_string()),
        None => line(true, "image recipes", "not found; images must be pulled".into()),
    }
    let paths = manifest_paths(workers);
    if paths.is_empty() {
        let folder = workers.display();
        let detail = format!("no worker.yaml in {folder} or its subdirectories; set --workers");
        line(false, "workers", detail);
    }
    for path in paths {
        let what = path.display().to_string();
        match check_worker(&path).await {
            Ok(detail) => line(true, &what, detail),
            Err(detail) => line(false, &what, detail),
        }
    }
    for (what, folder) in [("worker cache", cache::root()), ("run locks", state_folder())] {
        let shown = folder.display();
        match can_be_written(&folder) {
            true => line(true, what, shown.to_string()),
            false => line(false, what, format!("{shown} is not a writable directory")),
        }
    }
    let code = if lacking { exit::INCONCLUSIVE } else { exit::OK };
    output::result(&lines.join("\n"), code)
}

async fn check_ports(engine: &DockerEngine) -> (bool, String) {
    match engine.probe_ports().await {
        Ok(true) => (true, "reachable on 127.0.0.1".into()),
        Ok(false) => (true, "not tested without a server image; run `ackproof images`".into()),
        Err(error) => (false, error.to_string()),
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

/// Whether the folder is there and open to us, or could be made.
fn can_be_written(folder: &Path) -> bool {
    let nearest = folder.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    nearest.is_dir() && access(nearest, AccessFlags::W_OK | AccessFlags::X_OK).is_ok()
}
