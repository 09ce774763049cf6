//! Builds the run record (`run.json`), and saves it while the run is in progress.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use parking_lot::Mutex;

use super::error::RunError;
use super::options::KnownDeviations;
use super::{output_dir, previous_run};
use crate::evidence::secrets::redact;
use crate::host::containers::engine::DockerEngine;
use crate::host::env::health::cpu_count;
use crate::host::env::run_lock::RunLock;
use crate::host::wait::millis;
use crate::reports::service::facts::ServiceFacts;
use crate::run::execute::ExecutedRun;
use crate::run::execute::checkpoint::Checkpoint;
use crate::saved::RUN_VERSION;
use crate::verdict::{Host, RunRecord};

/// The record of a run that starts now.
pub(crate) fn start(lock: &RunLock, command: Vec<String>, known: KnownDeviations) -> RunRecord {
    RunRecord {
        version: RUN_VERSION,
        id: lock.id().to_owned(),
        started: jiff::Timestamp::now().to_string(),
        ackproof: env!("CARGO_PKG_VERSION").to_owned(),
        command: command.iter().map(|word| redact(word).into_owned()).collect(),
        host: host(None),
        duration_ms: 0,
        cancelled: false,
        stopped_after: None,
        strict: known == KnownDeviations::Failure,
        servers: Vec::new(),
        workers: Vec::new(),
        plan_sha256: String::new(),
        units: BTreeMap::new(),
    }
}

/// Describes this machine and its container engine.
pub(crate) fn host(engine: Option<&DockerEngine>) -> Host {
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
        cpus: u32::try_from(cpu_count()).unwrap_or(u32::MAX),
        memory_mb: memory_kib / 1024,
        engine: engine.map_or_else(|| String::from("none"), |engine| engine.version().to_owned()),
    }
}

/// Keeps `run.json` current, so that a killed run can be judged.
pub(super) struct RecordWriter<'a> {
    pub(super) out: &'a Path,
    pub(super) initial: RunRecord,
    /// Each stage replaces the plan.
    plan_sha256: Mutex<String>,
    epoch: Instant,
}

impl<'a> RecordWriter<'a> {
    pub(super) fn new(out: &'a Path, initial: RunRecord, epoch: Instant) -> Self {
        let plan_sha256 = Mutex::new(initial.plan_sha256.clone());
        Self { out, initial, plan_sha256, epoch }
    }

    pub(super) fn set_plan_sha256(&self, sha256: String) {
        *self.plan_sha256.lock() = sha256;
    }

    fn current(&self) -> RunRecord {
        let plan_sha256 = self.plan_sha256.lock().clone();
        RunRecord { plan_sha256, duration_ms: millis(self.epoch.elapsed()), ..self.initial.clone() }
    }

    /// A failure is only a warning, because the final record can still succeed.
    pub(super) fn save_checkpoint(&self, Checkpoint { servers, units, has_result }: Checkpoint) {
        let record = RunRecord { cancelled: true, servers, units, ..self.current() };
        if let Err(error) = output_dir::write_record(self.out, &record, None, false) {
            tracing::warn!(%error, "cannot save the progress of the run");
        } else if has_result && let Err(error) = previous_run::discard(self.out) {
            tracing::warn!(%error, "cannot remove the previous run");
        }
    }

    /// `stopped_after` is the cell at which `--fail-fast` stopped the run.
    pub(super) fn save_final(
        &self,
        ExecutedRun { servers, workers, units, cancelled }: ExecutedRun,
        stopped_after: Option<String>,
        facts: Option<ServiceFacts>,
    ) -> Result<(), RunError> {
        let record =
            RunRecord { cancelled, stopped_after, servers, workers, units, ..self.current() };
        output_dir::write_record(self.out, &record, facts.as_ref(), true)
            .map(drop)
            .map_err(RunError::SaveRecord)
    }
}
