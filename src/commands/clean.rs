//! `ackproof clean`: removes the containers, volumes and networks of runs that have ended.

use super::error::Error;
use super::{exit, output};
use crate::checks::format_count;
use crate::host::containers::cleanup::{CleanupScope, remove_dead_runs};
use crate::host::containers::engine::DockerEngine;

/// Cleans up, prints what was removed and returns the exit code. Active runs are left alone.
pub(crate) async fn clean(scope: CleanupScope) -> Result<u8, Error> {
    let engine = DockerEngine::connect().await.map_err(Error::inconclusive)?;
    let summary = remove_dead_runs(&engine, scope).await.map_err(Error::inconclusive)?;
    let runs = Vec::from_iter(summary.runs);
    let removed = format!(
        "removed {}, {}, {} from {}{}{}",
        format_count(summary.containers as u64, "container"),
        format_count(summary.volumes as u64, "volume"),
        format_count(summary.networks as u64, "network"),
        format_count(runs.len() as u64, "run"),
        if runs.is_empty() { "" } else { ": " },
        runs.join(", ")
    );
    let code = output::print_result(&removed, exit::OK);
    if summary.kept.is_empty() {
        return Ok(code);
    }
    let kept = Vec::from_iter(summary.kept).join(", ");
    let skipped = format!(
        "skipped runs started with --keep ({kept}); remove them with `ackproof clean --all`"
    );
    Ok(output::print_result(&skipped, code))
}
