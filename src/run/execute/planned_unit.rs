//! Takes a planned unit from its wait for admission to the report of its end.

use std::sync::Arc;

use tokio::sync::SemaphorePermit;

use super::cohorts::Membership;
use super::unit_task::{Recorded, Start};
use super::{NextAction, SharedState, head_start, parking};
use crate::plan::Unit;
use crate::reports::progress::{ProgressEvent, UnitEnding};
use crate::run::execute::admission::AdmissionGuard;
use crate::run::unit::references::Status;
use crate::servers::pool::ServerReservation;
use crate::verdict::UnitRun;

/// Runs the unit that is at `index` among the `total` units planned so far.
pub(super) async fn run(shared: Arc<SharedState>, unit: Unit, index: usize, total: usize) {
    let turn = shared.turns.take(&unit);
    if let Some(turn) = &turn {
        tokio::select! {
            biased;
            () = shared.wait_for_cancellation() => {}
            () = shared.wait_for_fail_fast() => {}
            () = turn.begin(&shared) => {}
        }
    }
    let (membership, driver) = shared.cohorts.join(&unit, index, shared.setup.jobs);
    let own_run = Box::pin(run_and_report(&shared, &unit, index, total, membership));
    match driver {
        Some(driver) => tokio::join!(own_run, Box::pin(driver.run(&shared))).0,
        None => own_run.await,
    }
    if let Some(turn) = turn.and_then(Arc::into_inner) {
        turn.end(&shared).await;
    }
}

async fn run_and_report(
    shared: &SharedState,
    unit: &Unit,
    index: usize,
    total: usize,
    membership: Option<Membership>,
) {
    let end = UnitEnd { shared, unit, is_plain: false };
    let started =
        ProgressEvent::UnitStarted { unit: unit.id.clone(), ordinal: index + 1, of: total };
    if let Some(recorded) = head_start::claim(shared, unit, started.clone()).await {
        return end.report(recorded);
    }
    let (admission, _reservation, mut job_slot) = tokio::select! {
        permits = wait_for_start(shared, unit, index, membership.as_ref()) => permits,
        () = shared.wait_for_cancellation() => return,
        () = shared.wait_for_fail_fast() => return,
    };
    if shared.is_ending() {
        return;
    }
    let start = Start::Admitted { index, broker_copy: admission.broker_copy, started };
    match parking::record(shared, &mut job_slot, unit.clone(), start, membership).await {
        Ok(recorded) => end.report(recorded),
        Err(ending) => end.show(ending, 0),
    }
}

/// Releases the units that wait for this one, however it ends.
struct UnitEnd<'a> {
    shared: &'a SharedState,
    unit: &'a Unit,
    is_plain: bool,
}

impl UnitEnd<'_> {
    fn report(mut self, recorded: Recorded) {
        let Recorded { unit_run, ending, has_started, is_plain } = recorded;
        self.is_plain = is_plain && ending == UnitEnding::Recorded;
        let took_ms = unit_run.duration_ms;
        note_ended(self.shared, &self.unit.id, unit_run, &ending);
        // A unit that lacks a server or a worker never started. That was already reported once.
        if has_started {
            self.show(ending, took_ms);
        }
    }

    fn show(&self, ending: UnitEnding, took_ms: u64) {
        let event = ProgressEvent::UnitEnded { unit: self.unit.id.clone(), ending, took_ms };
        let _ = self.shared.progress.send(event);
    }
}

impl Drop for UnitEnd<'_> {
    fn drop(&mut self) {
        self.shared.admission.note_ended(&self.unit.id);
        self.shared.references.set(self.unit, Status::Ended { is_plain: self.is_plain });
    }
}

fn note_ended(shared: &SharedState, id: &str, unit_run: UnitRun, ending: &UnitEnding) {
    shared.checkpoint.lock().units.insert(id.to_owned(), unit_run);
    shared.checkpoint.lock().has_result |= matches!(ending, UnitEnding::Recorded);
    if (shared.setup.after_unit)(id) == NextAction::StartNoMore {
        shared.start_no_more.send_replace(true);
    }
}

async fn wait_for_start<'a>(
    shared: &'a SharedState,
    unit: &Unit,
    index: usize,
    membership: Option<&Membership>,
) -> (AdmissionGuard<'a>, Option<ServerReservation>, Option<SemaphorePermit<'a>>) {
    // These servers boot during the fault-free runs, which need no dedicated ones themselves.
    let boots_ahead = unit.state_check().is_some() && unit.chaos().is_none();
    let early_slot = if boots_ahead { shared.servers.boot_ahead(unit).await } else { None };
    let admission = shared.admission.admit(unit, index, &shared.setup.out).await;
    if let Some(membership) = membership {
        // Its cohort holds the server and the job slot. An error is recorded once it has a history.
        let _ = membership.server().await;
        return (admission, None, None);
    }
    // This comes before the job slot, so that a unit that waits for a server blocks no other unit.
    let reservation = shared.servers.reserve(unit, early_slot).await;
    // The semaphore is never closed.
    let job_slot = shared.slots_for(unit).acquire().await.ok();
    admission.note_started();
    (admission, Some(reservation), job_slot)
}
