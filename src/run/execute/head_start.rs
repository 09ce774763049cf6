//! Starts units of a service speculatively, to shorten a run.
//!
//! A unit normally waits for the fault-free runs that it is compared with. Those end with an idle
//! wait for late effects (the settle time). During that wait, a free job slot can already run the
//! unit, even if `try` has only predicted it and not planned it yet. That is a head start.
//!
//! The early attempt counts as the unit's run if an identical unit is planned, and the fault-free
//! runs show nothing that it needed to know at its start (see `run::unit::references`). Otherwise
//! its history and logs are deleted. Whether it passed or failed has no part in that decision.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::{RwLock, SemaphorePermit, watch};
use tokio::task::JoinHandle;

use super::unit_task::{Recorded, Start};
use super::{SharedState, parking};
use crate::checks::completion::limits::SECOND_RUN_DELAY;
use crate::host::progress::ProgressSender;
use crate::host::wait;
use crate::plan::Unit;
use crate::reports::progress::ProgressEvent;
use crate::run::execute::admission;
use crate::run::unit::references::{self, Status};

#[derive(Default)]
pub(super) struct HeadStarts {
    /// The attempts that no planned unit has claimed, by unit id.
    unclaimed: Mutex<BTreeMap<String, Attempt>>,
    /// By the id of a first fault-free run. The attempts beside it share the lock.
    running: Mutex<BTreeMap<String, Arc<RwLock<()>>>>,
}

struct Attempt {
    unit: Unit,
    is_withdrawn: watch::Sender<bool>,
    /// They are shown only if the attempt counts.
    progress_events: UnboundedReceiver<ProgressEvent>,
    task: JoinHandle<Option<Recorded>>,
}

/// What a running attempt knows of itself.
pub(super) struct HeadStart {
    /// Unique in the process.
    pub number: usize,
    pub progress: ProgressSender,
    is_withdrawn: watch::Receiver<bool>,
}

impl HeadStart {
    /// Call it once the unit has its servers.
    pub(super) async fn begin(shared: &SharedState, unit: &Unit) {
        if unit.is_reference() {
            shared.references.set(unit, Status::Ahead);
            wait::sleep_until(Instant::now() + SECOND_RUN_DELAY).await;
        }
    }

    /// Returns only if the attempt will not count.
    pub(super) async fn wait_until_void(&self, shared: &SharedState, unit: &Unit) {
        tokio::select! {
            false = shared.references.wait_for_confirmation(unit) => {}
            () = self.wait_for_withdrawal() => {}
        }
    }

    async fn wait_for_withdrawal(&self) {
        let _ = self.is_withdrawn.clone().wait_for(|is_withdrawn| *is_withdrawn).await;
    }
}

impl HeadStarts {
    fn running_beside(&self, unit: &Unit) -> Option<Arc<RwLock<()>>> {
        let first_run = references::ids_of(unit).first()?;
        let mut running = self.running.lock();
        Some(Arc::clone(running.entry(first_run.clone()).or_default()))
    }
}

/// Offers a head start to each of these units that can have one.
pub(super) fn offer(shared: &Arc<SharedState>, units: &[Unit]) {
    let mut unclaimed = shared.head_starts.unclaimed.lock();
    // A schedule needs the footprints of the finished runs from its first step on.
    for unit in units.iter().filter(|unit| unit.schedule().is_none()) {
        if shared.references.are_undecided(unit) && admission::can_start_early(unit) {
            unclaimed.entry(unit.id.clone()).or_insert_with(|| Attempt::spawn(shared, unit));
        }
    }
}

/// Like [`offer`], for the units of a later stage. A wrong prediction of one must not take the
/// place of its real head start, as that of a large volume would.
pub(super) async fn offer_again(shared: &Arc<SharedState>, units: &[Unit]) {
    for unit in units.iter().filter(|unit| shared.references.are_undecided(unit)) {
        let predicted = shared.head_starts.unclaimed.lock().remove(&unit.id);
        if let Some(attempt) = predicted {
            attempt.discard(shared).await;
        }
    }
    offer(shared, units);
}

/// Waits for the attempts that have repeated a row. With `--fail-fast`, the first of them to be
/// judged would cancel the others, and with them a simpler form of the same failure.
pub(super) async fn wait_for_early_findings(shared: &SharedState) {
    let findings = &shared.references.early_findings;
    let mut withdrawals = Vec::new();
    for attempt in shared.head_starts.unclaimed.lock().values() {
        if findings.contains(&attempt.unit) {
            withdrawals.push(attempt.is_withdrawn.clone());
        }
    }
    // An attempt holds the receivers until it has ended.
    join_all(withdrawals.iter().map(watch::Sender::closed)).await;
}

pub(super) async fn discard_unclaimed(shared: &SharedState) {
    let attempts = std::mem::take(&mut *shared.head_starts.unclaimed.lock());
    join_all(attempts.into_values().map(|attempt| attempt.discard(shared))).await;
}

/// The result of the unit's head start. `None` if it has to run in the usual way. `started` is the
/// event that announces the unit.
pub(super) async fn claim(
    shared: &SharedState,
    unit: &Unit,
    started: ProgressEvent,
) -> Option<Recorded> {
    let mut attempt = shared.head_starts.unclaimed.lock().remove(&unit.id);
    let is_confirmed = shared.references.wait_for_confirmation(unit).await;
    if let Some(void) = attempt.take_if(|attempt| !is_confirmed || !attempt.unit.runs_like(unit)) {
        void.discard(shared).await;
    }
    if !is_confirmed {
        // Another void attempt may still hold a port or a group that this unit needs.
        drop(shared.head_starts.running_beside(unit)?.write_owned().await);
        return None;
    }
    let mut attempt = attempt?;
    let mut announcement = Some(started);
    while let Some(event) = attempt.progress_events.recv().await {
        for event in announcement.take().into_iter().chain([event]) {
            let _ = shared.progress.send(event);
        }
    }
    match attempt.task.await {
        Ok(recorded) => recorded,
        Err(error) => std::panic::resume_unwind(Box::new(error)),
    }
}

impl Attempt {
    fn spawn(shared: &Arc<SharedState>, unit: &Unit) -> Self {
        let (is_withdrawn, withdrawal) = watch::channel(false);
        let (progress, progress_events) = unbounded_channel();
        let task = tokio::spawn(run_early(Arc::clone(shared), unit.clone(), progress, withdrawal));
        Self { unit: unit.clone(), is_withdrawn, progress_events, task }
    }

    async fn discard(self, shared: &SharedState) {
        self.is_withdrawn.send_replace(true);
        if matches!(self.task.await, Ok(None)) {
            return;
        }
        let out = &shared.setup.out;
        let history = self.unit.history_path();
        // The attempt may have ended before it had these.
        let _ = std::fs::remove_file(out.join(history));
        let _ = std::fs::remove_dir_all(out.join("logs").join(&self.unit.id));
    }
}

/// `None` if the unit did not start.
async fn run_early(
    shared: Arc<SharedState>,
    unit: Unit,
    progress: ProgressSender,
    is_withdrawn: watch::Receiver<bool>,
) -> Option<Recorded> {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    let _running = shared.head_starts.running_beside(&unit)?.try_read_owned().ok()?;
    if !shared.references.wait_for_head_start(&unit).await {
        return None;
    }
    let mut job_slot = tokio::select! {
        biased;
        _ = shared.references.wait_for_confirmation(&unit) => return None,
        slot = take_job_slot(&shared, &unit) => slot,
    };
    let _broker = shared.admission.try_share_broker(&unit).filter(|_| !shared.is_ending())?;
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    let start = Start::Early(HeadStart { number, progress, is_withdrawn });
    Box::pin(parking::record(&shared, &mut job_slot, unit, start, None)).await.ok()
}

/// Only a fault-free run, which others wait for, and a large volume, which would otherwise end
/// last, may delay a unit that is ready to run.
async fn take_job_slot<'a>(shared: &'a SharedState, unit: &Unit) -> Option<SemaphorePermit<'a>> {
    if unit.is_reference() || unit.is_scaled() {
        // The semaphore is never closed.
        return shared.job_slots.acquire().await.ok();
    }
    Some(parking::take_free_slot(shared).await)
}
