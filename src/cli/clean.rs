//! `ackproof clean`: what dead runs left at the engine goes away, and is named.
//! A scope comes in; counts for people and an exit code come out.
//! It must never touch a run that lives.

use super::{exit, output};
use crate::checks::format_count;
use crate::containers::cleanup::{CleanupScope, remove_dead_runs};
use crate::containers::engine::DockerEngine;

/// Sweeps and says what was removed.
pub async fn clean(scope: CleanupScope) -> u8 {
    let swept = match DockerEngine::connect().await {
        Ok(engine) => remove_dead_runs(&engine, scope).await,
        Err(error) => Err(error),
    };
    match swept {
        Ok(swept) => {
            let runs: Vec<&str> = swept.runs.iter().map(String::as_str).collect();
            let removed = format!(
                "removed {}, {}, {} from {}{}{}",
                format_count(swept.containers as u64, "container"),
                format_count(swept.volumes as u64, "volume"),
                format_count(swept.networks as u64, "network"),
                format_count(runs.len() as u64, "run"),
                if runs.is_empty() { "" } else { ": " },
                runs.join(", ")
            );
            let mut code = output::result(&removed, exit::OK);
            if !swept.kept.is_empty() {
                let kept: Vec<&str> = swept.kept.iter().map(String::as_str).collect();
                let left = format!(
                    "skipped runs started with --keep ({}); remove them with `ackproof clean \
                     --all`",
                    kept.join(", ")
                );
                code = output::result(&left, code);
            }
            code
        }
        Err(error) => {
            output::message(&error.to_string());
            exit::INCONCLUSIVE
        }
    }
}
