//! Decides when a unit of a black-box service may start: after its fault-free runs, and alone where
//! it would otherwise collide with another unit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::store::history_path;
use crate::plan::{LeaseKind, Unit, UnitKind};

#[derive(Default)]
pub(super) struct Admission {
    /// Units that have not ended.
    pending: watch::Sender<BTreeSet<String>>,
    locks: Mutex<BTreeMap<String, Arc<RwLock<()>>>>,
}

/// Held while a unit runs.
pub(super) struct Admitted<'a> {
    admission: &'a Admission,
    unit: String,
    exclusive: Vec<OwnedRwLockWriteGuard<()>>,
    shared: Vec<OwnedRwLockReadGuard<()>>,
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        self.admission.pending.send_if_modified(|pending| pending.remove(&self.unit));
    }
}

/// The global records of a unit's fault-free runs.
pub(super) fn references(unit: &Unit, out: &Path) -> Vec<History> {
    let ids = unit.state_check().into_iter().flat_map(|state| &state.references);
    // A reference has the same workload as the unit.
    let paths = ids.map(|id| out.join(history_path(id, unit.workload.events)));
    paths.filter_map(|path| History::read_global(&path).ok()).collect()
}

/// A port on which a service listened in both fault-free runs.
pub(crate) fn fixed_port(references: &[History]) -> Option<u16> {
    let ports = |history: &History| {
        history.events().find_map(|event| match event {
            Event::Listening { ports } => Some(ports.clone()),
            _ => None,
        })
    };
    let (first, second) = (ports(references.first()?)?, ports(references.get(1)?)?);
    first.into_iter().find(|port| second.contains(port))
}

impl Admission {
    pub(super) fn announce(&self, units: &[Unit]) {
        self.pending.send_modify(|pending| pending.extend(units.iter().map(|own| own.id.clone())));
    }

    fn lock(&self, name: String) -> Arc<RwLock<()>> {
        let mut locks = self.locks.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(locks.entry(name).or_default())
    }

    pub(super) async fn admit(&self, unit: &Unit, out: &Path) -> Admitted<'_> {
        let (exclusive, shared) = Default::default();
        let mut admitted = Admitted { admission: self, unit: unit.id.clone(), exclusive, shared };
        for id in unit.state_check().into_iter().flat_map(|state| &state.references) {
            // The sender lives as long as `self`.
            let _ = self.pending.subscribe().wait_for(|pending| !pending.contains(id)).await;
        }
        // Controls and baselines go first, so that an interrupted schedule can still be judged.
        if unit.chaos().is_some() && unit.kind == UnitKind::Subject {
            let is_first = |id: &String| id.contains('~') || id.starts_with("baseline@");
            let _ = self.pending.subscribe().wait_for(|all| !all.iter().any(is_first)).await;
        }
        let is_fixed = unit.has_fixed_names()
            || fixed_port(&references(unit, out)).is_some()
            || unit.programs().any(|own| {
                own.single_instance
                    || own.broker_port.or(own.database_port).is_some()
                    || own.database_name.is_some()
                    || own.database_user.is_some()
            });
        // The fault-free runs have yet to show whether the service listens on a fixed port.
        let is_unknown = unit.kind == UnitKind::Baseline && unit.state_check().is_some();
        let command = unit.programs().next().filter(|_| is_fixed || is_unknown);
        // Every unit takes its locks in this order.
        let command = command.map(|own| format!("{:?} {:?}", own.image, own.command));
        for name in command.into_iter().chain(is_fixed.then(|| String::from("fixed"))) {
            admitted.exclusive.push(self.lock(name).write_owned().await);
        }
        if unit.lease == LeaseKind::Shared {
            let server = self.lock(format!("{:?}", unit.server));
            match unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind)) {
                true => admitted.exclusive.push(server.write_owned().await),
                false => admitted.shared.push(server.read_owned().await),
            }
        }
        admitted
    }
}
