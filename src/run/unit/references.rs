//! Tracks the fault-free runs that are in progress, for the units that start before they end.
//!
//! Such a unit assumes that the service is *plain*: its fault-free runs show nothing that the unit
//! would have needed at its start. It finishes only once they have ended, and have confirmed that.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::early_findings::EarlyFindings;
use super::leaders::Leaders;
use super::progress::UnitProgress;
use crate::checks::service::StateSpec;
use crate::host::progress::ProgressSender;
use crate::host::wait::Deadline;
use crate::plan::Unit;
use crate::reports::progress::ProgressEvent;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Pending,
    /// The unit has a head start, and holds its job slot and servers.
    Ahead,
    /// Its events are acknowledged, the service is plain so far, and only the settle time remains.
    Settling,
    /// The same, but it reads an undeclared topic, whose discovery would change every scenario.
    Discovering,
    Ended {
        is_plain: bool,
    },
}

/// Clones share their state.
#[derive(Debug, Clone)]
pub(crate) struct References {
    /// Of each planned fault-free unit, by id.
    statuses: watch::Sender<BTreeMap<String, Status>>,
    /// The run's display, until it has shown an early finding. A head start's own is held back.
    early_display: Arc<Mutex<Option<ProgressSender>>>,
    pub(crate) early_findings: EarlyFindings,
    pub(crate) leaders: Leaders,
}

/// A running unit's part in this.
#[derive(Debug, Default)]
pub(crate) struct ReferenceLink {
    pub references: OnceLock<References>,
    has_settled_plainly: AtomicBool,
}

/// The serial runs that a unit is compared with.
pub(crate) fn ids_of(unit: &Unit) -> &[String] {
    unit.state_check().map(|check| check.references.as_slice()).unwrap_or_default()
}

impl References {
    pub(crate) fn new(display: ProgressSender) -> Self {
        let early_display = Arc::new(Mutex::new(Some(display)));
        Self {
            statuses: watch::Sender::default(),
            early_display,
            early_findings: EarlyFindings::default(),
            leaders: Leaders::default(),
        }
    }

    /// A run shows only its first finding early, because the verdicts soon list them all.
    pub(crate) fn show_early_finding(&self, text: String) {
        if let Some(display) = self.early_display.lock().take() {
            let _ = display.send(ProgressEvent::Note { text });
        }
    }

    /// Ignores a unit that is not a fault-free run.
    pub(crate) fn set(&self, unit: &Unit, status: Status) {
        if unit.is_reference() {
            self.statuses.send_modify(|statuses| {
                statuses.insert(unit.id.clone(), status);
            });
        }
    }

    /// Waits until the unit may have a head start. Returns false if that time will not come.
    pub(crate) async fn wait_for_head_start(&self, unit: &Unit) -> bool {
        let decide = if unit.is_reference() { allows_head_start } else { allows_prediction };
        self.wait_for(&fault_free_ids(unit), decide).await
    }

    /// Waits until the unit's fault-free runs have shown whether the service is plain.
    pub(crate) async fn wait_for_confirmation(&self, unit: &Unit) -> bool {
        self.wait_for(&fault_free_ids(unit), confirmation).await
    }

    /// Like [`Self::wait_for_confirmation`], without the burst and its wait for a timer.
    pub(crate) async fn wait_for_serial_runs(&self, unit: &Unit) -> bool {
        self.wait_for(&Vec::from_iter(ids_of(unit)), confirmation).await
    }

    pub(crate) fn are_undecided(&self, unit: &Unit) -> bool {
        confirmation(&self.statuses_of(&fault_free_ids(unit))).is_none()
    }

    async fn wait_for(&self, ids: &[&String], decide: fn(&[Status]) -> Option<bool>) -> bool {
        let mut changes = self.statuses.subscribe();
        loop {
            if let Some(decision) = decide(&self.statuses_of(ids)) {
                return decision;
            }
            // This cannot fail, because the sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }

    fn statuses_of(&self, ids: &[&String]) -> Vec<Status> {
        let statuses = self.statuses.borrow();
        let unplanned = Status::Ended { is_plain: false };
        ids.iter().map(|id| statuses.get(*id).copied().unwrap_or(unplanned)).collect()
    }
}

fn fault_free_ids(unit: &Unit) -> Vec<&String> {
    unit.state_check().into_iter().flat_map(StateSpec::fault_free_ids).collect()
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

/// A scenario that will not count would only take CPU time from the fault-free runs.
fn allows_prediction(statuses: &[Status]) -> Option<bool> {
    if statuses.contains(&Status::Discovering) {
        return Some(false);
    }
    allows_head_start(statuses)
}

/// Returns at once, unless the unit has a head start.
pub(crate) async fn wait_for_end(unit: &Unit, progress: &UnitProgress, deadline: &Deadline) {
    if let Some(references) = progress.reference_link.references.get() {
        if references.are_undecided(unit) {
            progress.supervisor.note_long_wait();
        }
        let began = Instant::now();
        references.wait_for_confirmation(unit).await;
        deadline.postpone(began.elapsed());
    }
}

pub(crate) fn set_status(unit: &Unit, progress: &UnitProgress, status: Status) {
    if let Some(references) = progress.reference_link.references.get() {
        references.set(unit, status);
    }
}

pub(crate) fn note_settled_plainly(progress: &UnitProgress) {
    progress.reference_link.has_settled_plainly.store(true, Ordering::Relaxed);
}

/// Call it after the unit's release, which can still find the service unusable.
pub(crate) fn has_ended_plainly(progress: &UnitProgress) -> bool {
    progress.reference_link.has_settled_plainly.load(Ordering::Relaxed)
        && progress.halt_reason().is_none()
}

#[cfg(test)]
mod tests {
    use super::Status::{Ahead, Discovering, Pending, Settling};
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
    fn only_fault_free_runs_start_early_before_a_discovery() {
        assert_eq!(allows_head_start(&[Discovering]), Some(true));
        assert_eq!(allows_prediction(&[Discovering, Ahead]), Some(false));
        assert_eq!(allows_prediction(&[Settling, Ahead]), Some(true));
    }

    #[test]
    fn both_runs_confirm_a_head_start_and_either_refutes_it() {
        assert_eq!(confirmation(&[PLAIN, Settling]), None);
        assert_eq!(confirmation(&[PLAIN, PLAIN]), Some(true));
        assert_eq!(confirmation(&[PLAIN, UNUSUAL]), Some(false));
        assert_eq!(confirmation(&[UNUSUAL, Ahead]), Some(false));
    }
}
