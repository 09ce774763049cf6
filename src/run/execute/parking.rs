//! Lets units in a long wait, such as for a lease or for their serial runs, wait together. Such a
//! unit gives its job slot to the next one. It never takes a slot again, because little of its work
//! is left.

use std::sync::Arc;

use tokio::sync::{Notify, SemaphorePermit};

use super::SharedState;
use super::cohorts::Membership;
use super::unit_task::{self, Recorded, Start};
use crate::plan::Unit;
use crate::reports::progress::UnitEnding;

/// A parked unit needs no CPU, but keeps its memory and its database connections.
pub(super) const PARKED_UNITS_PER_JOB: usize = 4;

/// Records a unit. If it is parked, a parking slot replaces its job slot.
pub(super) async fn record<'a>(
    shared: &'a SharedState,
    slot: &mut Option<SemaphorePermit<'a>>,
    unit: Unit,
    start: Start,
    membership: Option<Membership>,
) -> Result<Recorded, UnitEnding> {
    let long_wait = Arc::new(Notify::new());
    let recording =
        Box::pin(unit_task::record(shared, unit, start, membership, Arc::clone(&long_wait)));
    let parking = async {
        long_wait.notified().await;
        // The semaphore is never closed.
        let parking_slot = shared.parking_slots.acquire().await.ok();
        *slot = parking_slot;
        shared.unit_parked.notify_waiters();
        std::future::pending::<Result<Recorded, UnitEnding>>().await
    };
    tokio::select! {
        outcome = recording => outcome,
        outcome = parking => outcome,
    }
}

/// Waits for a job slot that no other unit is queuing for.
pub(super) async fn take_free_slot(shared: &SharedState) -> SemaphorePermit<'_> {
    loop {
        let unit_parked = shared.unit_parked.notified();
        if let Ok(slot) = shared.job_slots.try_acquire() {
            return slot;
        }
        unit_parked.await;
    }
}
