//! Builds the run record, and saves it while the run is in progress.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use super::run::Known;
use super::{evidence, previous};
use crate::env::engine::Engine;
use crate::env::run_lock::RunLock;
use crate::evidence::secrets::hide;
use crate::run::execute::checkpoint::Checkpoint;
use crate::verdict::{Host, RunRecord};
use crate::wait::millis;

/// The record of a run that begins now.
pub fn begun(lock: &RunLock, command: Vec<String>, known: Known) -> RunRecord {
    RunRecord {
        version: evidence::RUN_VERSION,
        id: lock.id().to_owned(),
        started: jiff::Timestamp::now().to_string(),
        ackproof: env!("CARGO_PKG_VERSION").to_owned(),
        command: command.iter().map(|word| hide(word).into_owned()).collect(),
        host: host(None),
        duration_ms: 0,
        cancelled: false,
        stopped_after: None,
        strict: known == Known::Failure,
        servers: Vec::new(),
        workers: Vec::new(),
        plan_sha256: String::new(),
        units: BTreeMap::new(),
    }
}

/// This machine, and the engine that answered.
pub fn host(engine: Option<&Engine>) -> Host {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let memory_kib: u64 = read("/proc/meminfo")
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok())
        .unwrap_or(0);
    let os = read("/etc/os-release")
        .lines()
        .find_map(|line| Some(line.strip_prefix("PRETTY_NAME=")?.trim_matches('"').to_owned()))
        .unwrap_or_else(|| std::env::consts::OS.to_owned());
    Host {
        os,
        kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
        cpus: u32::try_from(cpus()).unwrap_or(u32::MAX),
        memory_mb: memory_kib / 1024,
        engine: engine.map_or_else(|| String::from("none"), |e| e.version().to_owned()),
    }
}

/// How many cores this program may use; 1 where nobody knows.
pub fn cpus() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// Keeps `run.json` current, so that a killed run can be judged.
pub(super) struct Journal<'a> {
    pub(super) out: &'a Path,
    pub(super) begun: RunRecord,
    /// The hash of the plan, once it has grown.
    pub(super) grown: Arc<OnceLock<String>>,
    pub(super) epoch: Instant,
}

impl Journal<'_> {
    pub(super) fn current(&self) -> RunRecord {
        let plan_sha256 = self.grown.get().unwrap_or(&self.begun.plan_sha256).clone();
        RunRecord { plan_sha256, duration_ms: millis(self.epoch.elapsed()), ..self.begun.clone() }
    }

    /// A failure is only a warning, because the final record can still succeed.
    pub(super) fn save(&self, Checkpoint { servers, units, has_result }: Checkpoint) {
        let record = RunRecord { cancelled: true, servers, units, ..self.current() };
        if let Err(error) = evidence::write_record(self.out, &record, false) {
            tracing::warn!(%error, "cannot save the progress of the run");
        } else if has_result && let Err(error) = previous::discard(self.out) {
            tracing::warn!(%error, "cannot remove the previous run");
        }
    }
}
