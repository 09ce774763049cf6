//! Decides when a unit may start: after the fault-free runs that it is compared with, and alone if
//! it would collide with another unit over a fixed name, a port or a restart of the broker.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::store::history_path;
use crate::plan::{LeaseKind, Unit, UnitKind};
use crate::suite::program::ProgramSpec;

#[derive(Default)]
pub(super) struct Admission {
    /// The ids of the units that have not ended.
    pending: watch::Sender<BTreeSet<String>>,
    locks: Mutex<BTreeMap<String, Arc<RwLock<()>>>>,
}

/// Held while a unit runs.
pub(super) struct AdmissionGuard<'a> {
    admission: &'a Admission,
    unit: String,
    exclusive: Vec<OwnedRwLockWriteGuard<()>>,
    shared: Vec<OwnedRwLockReadGuard<()>>,
}

impl Drop for AdmissionGuard<'_> {
    fn drop(&mut self) {
        self.admission.pending.send_if_modified(|pending| pending.remove(&self.unit));
    }
}

impl Admission {
    pub(super) fn add_pending(&self, units: &[Unit]) {
        let ids = units.iter().map(|unit| unit.id.clone());
        self.pending.send_modify(|pending| pending.extend(ids));
    }

    pub(super) async fn admit(&self, unit: &Unit, out: &Path) -> AdmissionGuard<'_> {
        let mut guard = AdmissionGuard {
            admission: self,
            unit: unit.id.clone(),
            exclusive: Vec::new(),
            shared: Vec::new(),
        };
        for id in unit.state_check().into_iter().flat_map(|check| &check.references) {
            // This cannot fail, because the sender lives as long as `self`.
            let _ = self.pending.subscribe().wait_for(|pending| !pending.contains(id)).await;
        }
        // Controls and baselines go first, so that an interrupted schedule can still be judged.
        if unit.chaos().is_some() && unit.kind == UnitKind::Subject {
            let goes_first = |id: &String| id.contains('~') || id.starts_with("baseline@");
            let _ = self.pending.subscribe().wait_for(|ids| !ids.iter().any(goes_first)).await;
        }
        let has_fixed_resources = unit.has_fixed_names()
            || fixed_port(&fault_free_runs(unit, out)).is_some()
            || unit.programs().any(declares_fixed_resources);
        // The fault-free runs have yet to show whether the service listens on a fixed port.
        let may_have_fixed_port = unit.kind == UnitKind::Baseline && unit.state_check().is_some();
        // Every unit takes its locks in this order, which prevents deadlocks.
        let program = unit.programs().next().filter(|_| has_fixed_resources || may_have_fixed_port);
        if let Some(program) = program {
            let command = format!("{:?} {:?}", program.image, program.command);
            guard.exclusive.push(self.named_lock(command).write_owned().await);
        }
        if has_fixed_resources {
            guard.exclusive.push(self.named_lock(String::from("fixed")).write_owned().await);
        }
        if unit.lease == LeaseKind::Shared {
            let broker_lock = self.named_lock(format!("{:?}", unit.server));
            if unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind)) {
                guard.exclusive.push(broker_lock.write_owned().await);
            } else {
                guard.shared.push(broker_lock.read_owned().await);
            }
        }
        guard
    }

    fn named_lock(&self, name: String) -> Arc<RwLock<()>> {
        let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(locks.entry(name).or_default())
    }
}

fn declares_fixed_resources(program: &ProgramSpec) -> bool {
    program.single_instance
        || program.broker_port.or(program.database_port).is_some()
        || program.database_name.is_some()
        || program.database_user.is_some()
}

/// The global records of the fault-free runs that a unit is compared with.
pub(super) fn fault_free_runs(unit: &Unit, out: &Path) -> Vec<History> {
    let ids = unit.state_check().into_iter().flat_map(|check| &check.references);
    // They have the same workload as the unit.
    let paths = ids.map(|id| out.join(history_path(id, unit.workload.events)));
    paths.filter_map(|path| History::read_global(&path).ok()).collect()
}

/// A port on which a service listened in both fault-free runs.
pub(crate) fn fixed_port(histories: &[History]) -> Option<u16> {
    let listening_ports = |history: &History| {
        history.events().find_map(|event| match event {
            Event::Listening { ports } => Some(ports.clone()),
            _ => None,
        })
    };
    let first_ports = listening_ports(histories.first()?)?;
    let second_ports = listening_ports(histories.get(1)?)?;
    first_ports.into_iter().find(|port| second_ports.contains(port))
}
