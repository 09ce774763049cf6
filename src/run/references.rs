//! Tracks the fault-free runs that are in progress, for the units that start before they end.
//!
//! Such a unit assumes that the service is *plain*: its fault-free runs show nothing that the unit
//! would have needed at its start. It finishes only once they have ended, and have confirmed that.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use tokio::sync::watch;

use super::context::UnitContext;
use crate::checks::state::StateSpec;
use crate::plan::Unit;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Pending,
    /// It has a head start, and holds its job slot and servers.
    Ahead,
    /// Its events are acknowledged, the service is plain so far, and only the settle time remains.
    Settling,
    Ended {
        is_plain: bool,
    },
}

/// The status of each planned fault-free unit, by id. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct References(watch::Sender<BTreeMap<String, Status>>);

/// A running unit's part in this.
#[derive(Debug, Default)]
pub(super) struct ReferenceLink {
    pub references: OnceLock<References>,
    has_settled_plainly: AtomicBool,
}

/// The serial runs that a unit is compared with.
pub(super) fn ids_of(unit: &Unit) -> &[String] {
    unit.state_check().map(|check| check.references.as_slice()).unwrap_or_default()
}

impl References {
    /// Ignores a unit that is not a fault-free run.
    pub(super) fn set(&self, unit: &Unit, status: Status) {
        if unit.is_reference() {
            self.0.send_modify(|statuses| {
                statuses.insert(unit.id.clone(), status);
            });
        }
    }

    /// Waits until the unit may have a head start. Returns false if that time will not come.
    pub(super) async fn wait_for_head_start(&self, unit: &Unit) -> bool {
        self.wait_for(unit, allows_head_start).await
    }

    /// Waits until the unit's fault-free runs have shown whether the service is plain.
    pub(super) async fn wait_for_confirmation(&self, unit: &Unit) -> bool {
        self.wait_for(unit, confirmation).await
    }

    pub(super) fn are_undecided(&self, unit: &Unit) -> bool {
        confirmation(&self.statuses_for(unit)).is_none()
    }

    async fn wait_for(&self, unit: &Unit, decide: fn(&[Status]) -> Option<bool>) -> bool {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(decision) = decide(&self.statuses_for(unit)) {
                return decision;
            }
            // This cannot fail, because the sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }

    fn statuses_for(&self, unit: &Unit) -> Vec<Status> {
        let statuses = self.0.borrow();
        let unplanned = Status::Ended { is_plain: false };
        let ids = unit.state_check().into_iter().flat_map(StateSpec::fault_free_ids);
        ids.map(|id| statuses.get(id).copied().unwrap_or(unplanned)).collect()
    }
}

/// `None` while it is undecided.
fn confirmation(statuses: &[Status]) -> Option<bool> {
    if statuses.contains(&Status::Ended { is_plain: false }) {
        return Some(false);
    }
    statuses.iter().all(|status| matches!(status, Status::Ended { .. })).then_some(true)
}

/// A unit must not take the job slot or the server of a fault-free run that it will wait for.
fn allows_head_start(statuses: &[Status]) -> Option<bool> {
    if confirmation(statuses).is_some() {
        return Some(false);
    }
    (!statuses.contains(&Status::Pending)).then_some(true)
}

/// Returns at once, unless the unit has a head start.
pub(super) async fn wait_for_end(context: &UnitContext) {
    if let Some(references) = context.progress().reference_link.references.get() {
        if references.are_undecided(&context.unit) {
            context.progress().supervisor.note_long_wait();
        }
        let began = Instant::now();
        references.wait_for_confirmation(&context.unit).await;
        context.deadline.postpone(began.elapsed());
    }
}

pub(super) fn note_settling_plainly(context: &UnitContext) {
    if let Some(references) = context.progress().reference_link.references.get() {
        references.set(&context.unit, Status::Settling);
    }
}

pub(super) fn note_settled_plainly(context: &UnitContext) {
    context.progress().reference_link.has_settled_plainly.store(true, Ordering::Relaxed);
}

/// Call it after the unit's release, which can still find the service unusable.
pub(super) fn has_ended_plainly(context: &UnitContext) -> bool {
    let progress = context.progress();
    progress.reference_link.has_settled_plainly.load(Ordering::Relaxed)
        && progress.halt_reason().is_none()
}

#[cfg(test)]
mod tests {
    use super::Status::{Ahead, Pending, Settling};
    use super::*;

    const PLAIN: Status = Status::Ended { is_plain: true };
    const UNUSUAL: Status = Status::Ended { is_plain: false };

    #[test]
    fn a_head_start_needs_every_fault_free_run_to_be_under_way() {
        assert_eq!(allows_head_start(&[Pending]), None);
        assert_eq!(allows_head_start(&[Settling, Pending]), None);
        assert_eq!(allows_head_start(&[Settling]), Some(true));
        assert_eq!(allows_head_start(&[Settling, Ahead]), Some(true));
        for too_late in [&[][..], &[PLAIN, PLAIN], &[UNUSUAL, Ahead]] {
            assert_eq!(allows_head_start(too_late), Some(false));
        }
    }

    #[test]
    fn both_runs_confirm_a_head_start_and_either_refutes_it() {
        assert_eq!(confirmation(&[PLAIN, Settling]), None);
        assert_eq!(confirmation(&[PLAIN, PLAIN]), Some(true));
        assert_eq!(confirmation(&[PLAIN, UNUSUAL]), Some(false));
        assert_eq!(confirmation(&[UNUSUAL, Ahead]), Some(false));
    }
}
