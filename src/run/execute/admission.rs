//! Decides when a unit may start, and on which broker. It starts after the fault-free runs that it
//! is compared with, and alone if it would collide with another unit over a port or a store. A unit
//! with fixed topic names, or one that restarts the broker, needs a broker to itself. Redrivers
//! with the same Kafka group take turns on each broker.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::select_all;
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};

use super::capacity::Machine;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::store::find_history;
use crate::names::Role;
use crate::plan::{LeaseKind, Unit, UnitRole};
use crate::run::unit::workload;
use crate::suite::definition::program::ServiceSpec;

/// Added to the priority of each unit that is not urgent.
const ORDINARY_PRIORITY: usize = usize::MAX / 2;

#[derive(Default)]
pub(crate) struct Admission {
    /// The ids of the units that were added to a running stage.
    urgent: Mutex<BTreeSet<String>>,
    /// The roles of the units that have not ended, by id.
    pending: watch::Sender<BTreeMap<String, UnitRole>>,
    /// The priorities of the service units that wait only for a broker or a job slot. Locks serve
    /// in order of arrival, so only the first of these may queue for one.
    ready: watch::Sender<BTreeSet<usize>>,
    locks: Mutex<BTreeMap<String, Arc<RwLock<()>>>>,
    /// How many copies of a shared broker the pending units may use besides it.
    extra_brokers: AtomicUsize,
    /// By the command of a service, whether its fault-free runs listened on a fixed port.
    fixed_ports: Mutex<BTreeMap<String, bool>>,
    /// By the command of a redriver that has run, whether its group has a fixed name.
    redrive_groups: Mutex<BTreeMap<String, bool>>,
}

/// Held while a unit runs.
pub(crate) struct AdmissionGuard<'a> {
    /// 0 for the broker of the unit's lease, or else the number of an extra copy of it.
    pub broker_copy: usize,
    admission: &'a Admission,
    unit: String,
    priority: usize,
    exclusive: Vec<OwnedRwLockWriteGuard<()>>,
    shared: Vec<OwnedRwLockReadGuard<()>>,
}

impl AdmissionGuard<'_> {
    /// Lets the next unit queue for a broker and a job slot.
    pub(crate) fn note_started(&self) {
        self.admission.ready.send_if_modified(|ready| ready.remove(&self.priority));
    }
}

impl Drop for AdmissionGuard<'_> {
    fn drop(&mut self) {
        self.note_started();
        self.admission.note_ended(&self.unit);
    }
}

impl Admission {
    /// Announces the units of a stage. `jobs` is how many may run at once.
    pub(crate) fn add_pending(&self, units: &[Unit], jobs: usize) {
        let roles = units.iter().map(|unit| (unit.id.clone(), unit.role.clone()));
        self.pending.send_modify(|pending| pending.extend(roles));
        let claimants = units.iter().filter(|unit| self.claims_broker(unit)).count();
        let worthwhile = Machine::now().extra_brokers(units.len()).min(claimants);
        // The copies of an earlier stage are still running.
        self.extra_brokers.fetch_max(worthwhile.min(jobs.saturating_sub(1)), Ordering::Relaxed);
    }

    /// Lets these units overtake the waiting ones. A fault-free run among them also starts beside
    /// another, unless its service is known to have a fixed port.
    pub(crate) fn mark_urgent(&self, units: &[Unit]) {
        self.urgent.lock().extend(units.iter().map(|unit| unit.id.clone()));
    }

    /// Lets the units start that wait for this one.
    pub(crate) fn note_ended(&self, unit: &str) {
        self.pending.send_if_modified(|pending| pending.remove(unit).is_some());
    }

    /// All workloads of a service have the same ports, so one pair of fault-free runs is enough.
    pub(crate) fn learn_ports(&self, finished: &[Unit], out: &Path) {
        for unit in finished.iter().filter(|unit| unit.is_reference()) {
            let may_be_fixed =
                |command: &String| self.fixed_ports.lock().get(command) != Some(&false);
            let Some(command) = command_of(unit).filter(may_be_fixed) else { continue };
            // The second run of a pair refers to the first.
            let mut references = fault_free_runs(unit, out);
            let own_path = out.join(unit.history_path());
            references.extend(History::read_global(&own_path).ok());
            if references.len() == 2 {
                self.fixed_ports.lock().insert(command, fixed_port(&references).is_some());
            }
        }
    }

    /// `priority` is unique in the run, and a lower one starts earlier.
    pub(crate) async fn admit(
        &self,
        unit: &Unit,
        priority: usize,
        out: &Path,
    ) -> AdmissionGuard<'_> {
        let is_urgent = self.urgent.lock().contains(&unit.id);
        let priority = if is_urgent { priority } else { ORDINARY_PRIORITY + priority };
        let mut guard = AdmissionGuard {
            broker_copy: 0,
            admission: self,
            unit: unit.id.clone(),
            priority,
            exclusive: Vec::new(),
            shared: Vec::new(),
        };
        self.wait_for_predecessors(unit).await;
        let runs_alone =
            fixed_port(&fault_free_runs(unit, out)).is_some() || is_declared_to_run_alone(unit);
        // Every unit takes its locks in this order, which prevents deadlocks.
        guard.exclusive.extend(self.lock_unknown_redriver(unit).await);
        if let Some(command) = command_of(unit) {
            let may_have_fixed_port = unit.is_reference()
                && unit.services().any(|service| !service.is_compose_service())
                && self.fixed_ports.lock().get(&command).copied().unwrap_or(!is_urgent);
            if runs_alone || may_have_fixed_port {
                guard.exclusive.push(self.named_lock(command).write_owned().await);
            }
        }
        if runs_alone {
            guard.exclusive.push(self.named_lock(String::from("fixed")).write_owned().await);
        }
        if unit.state_check().is_some() && unit.lease == LeaseKind::Shared {
            self.wait_for_turn(priority).await;
        }
        if self.claims_broker(unit) {
            // Only other redrivers are in its way, so the units behind it need not wait.
            if !needs_broker_to_itself(unit) {
                guard.note_started();
            }
            let (copy, lock) = self.claim_broker(unit, runs_alone).await;
            guard.broker_copy = copy;
            guard.exclusive.push(lock);
        }
        // A cohort locks the broker for all of its members.
        let is_in_cohort = !unit.server_wide_steps().is_empty();
        if unit.lease == LeaseKind::Shared && guard.broker_copy == 0 && !is_in_cohort {
            let broker_lock = self.broker_lock(unit);
            if takes_broker_down(unit) {
                guard.exclusive.push(broker_lock.write_owned().await);
            } else {
                guard.shared.push(broker_lock.read_owned().await);
            }
        }
        guard
    }

    /// Waits until no other unit uses the unit's broker. `None` if that is not shared.
    pub(crate) async fn lock_shared_broker(
        &self,
        unit: &Unit,
    ) -> Option<OwnedRwLockWriteGuard<()>> {
        if unit.lease != LeaseKind::Shared {
            return None;
        }
        Some(self.broker_lock(unit).write_owned().await)
    }

    /// `None` if another unit has the shared broker to itself, or is waiting for that.
    pub(crate) fn try_share_broker(&self, unit: &Unit) -> Option<OwnedRwLockReadGuard<()>> {
        self.broker_lock(unit).try_read_owned().ok()
    }

    fn broker_lock(&self, unit: &Unit) -> Arc<RwLock<()>> {
        self.named_lock(format!("{:?}", unit.server))
    }

    pub(crate) fn note_redrive_group(&self, unit: &Unit, is_fixed: bool) {
        if let Some(command) = redrive_command(unit) {
            *self.redrive_groups.lock().entry(command).or_default() |= is_fixed;
        }
    }

    /// The units of a redriver run one at a time, until one of them has shown its group.
    async fn lock_unknown_redriver(&self, unit: &Unit) -> Option<OwnedRwLockWriteGuard<()>> {
        let command = redrive_command(unit)?;
        let lock = self.named_lock(format!("redriver {command}")).write_owned().await;
        let is_known = self.redrive_groups.lock().contains_key(&command);
        (!is_known).then_some(lock)
    }

    fn claims_broker(&self, unit: &Unit) -> bool {
        let has_fixed_group =
            |command: String| self.redrive_groups.lock().get(&command) == Some(&true);
        needs_broker_to_itself(unit) || redrive_command(unit).is_some_and(has_fixed_group)
    }

    async fn wait_for_predecessors(&self, unit: &Unit) {
        for id in &unit.predecessor_ids() {
            // This cannot fail, because the sender lives as long as `self`.
            let _ = self.pending.subscribe().wait_for(|pending| !pending.contains_key(id)).await;
        }
        // Controls and baselines go first, so that an interrupted schedule can still be judged.
        if unit.chaos().is_some() && unit.role == UnitRole::Subject {
            let goes_first = |role: &UnitRole| role.is_control() || *role == UnitRole::Baseline;
            let _ = self.pending.subscribe().wait_for(|all| !all.values().any(goes_first)).await;
        }
    }

    async fn wait_for_turn(&self, priority: usize) {
        self.ready.send_if_modified(|ready| ready.insert(priority));
        let _ = self.ready.subscribe().wait_for(|ready| ready.first() == Some(&priority)).await;
    }

    /// Waits for the first copy of the unit's broker that no other such unit is using.
    async fn claim_broker(
        &self,
        unit: &Unit,
        runs_alone: bool,
    ) -> (usize, OwnedRwLockWriteGuard<()>) {
        let can_be_copied = unit.lease == LeaseKind::Shared && unit.server.cluster_file.is_none();
        let extra_brokers = self.extra_brokers.load(Ordering::Relaxed);
        let last = if can_be_copied && !runs_alone { extra_brokers } else { 0 };
        // A restart of the shared broker would make all other units wait.
        let first =
            if takes_broker_down(unit) && !unit.has_fixed_names() { last.min(1) } else { 0 };
        let claims = (first..=last).map(|copy| {
            let lock = self.named_lock(format!("{} copy {copy}", unit.server.kind));
            Box::pin(async move { (copy, lock.write_owned().await) })
        });
        select_all(claims).await.0
    }

    fn named_lock(&self, name: String) -> Arc<RwLock<()>> {
        let mut locks = self.locks.lock();
        Arc::clone(locks.entry(name).or_default())
    }
}

fn takes_broker_down(unit: &Unit) -> bool {
    unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind))
}

fn needs_broker_to_itself(unit: &Unit) -> bool {
    unit.has_fixed_names() || unit.lease == LeaseKind::Shared && takes_broker_down(unit)
}

/// Identifies the unit's service.
fn command_of(unit: &Unit) -> Option<String> {
    unit.services().next().map(identify)
}

/// Identifies the unit's redriver if it can collide with another. A Kafka group spans the topics of
/// all units, but a Pulsar subscription belongs to one topic.
fn redrive_command(unit: &Unit) -> Option<String> {
    let redriver = unit.workers.values().find(|worker| worker.role == Role::Redriver)?;
    let can_collide = unit.broker.semantics().assigns_partitions && !unit.has_fixed_names();
    redriver.program.as_ref().filter(|_| can_collide).map(identify)
}

fn identify(service: &ServiceSpec) -> String {
    format!("{:?} {:?} {:?}", service.image, service.directory, service.command)
}

/// Whether a unit of a plain service needs only a job slot and a share of the servers.
pub(crate) fn can_start_early(unit: &Unit) -> bool {
    // The four runs of a larger volume would need too much memory at once.
    let is_usual_volume = unit.is_scaled() && unit.workload.events <= workload::DEFAULT_VOLUME;
    let is_short = unit.chaos().is_none() && (is_usual_volume || !workload::is_large(unit));
    let shares_servers = [unit.lease, unit.database_lease] == [LeaseKind::Shared; 2]
        && unit.server.cluster_file.is_none()
        && !needs_broker_to_itself(unit)
        && redrive_command(unit).is_none();
    is_short
        && shares_servers
        && !is_declared_to_run_alone(unit)
        && unit.services().all(|service| service.compose.is_none())
}

/// Whether the unit would collide with another on the shared server, over a database or user name.
pub(crate) fn needs_database_server(unit: &Unit) -> bool {
    let has_fixed_name =
        |service: &ServiceSpec| service.database_name.is_some() || service.database_user.is_some();
    unit.database_lease == LeaseKind::Shared
        && unit.services().any(has_fixed_name)
        && !is_declared_to_run_alone(unit)
}

pub(crate) fn is_declared_to_run_alone(unit: &Unit) -> bool {
    unit.services().any(|service| {
        let has_fixed_port = service.broker_port.or(service.database_port).is_some();
        service.single_instance || has_fixed_port || shares_outside_store(service)
    })
}

/// Whether all units of this service use the same store, so that one would reset or read the
/// effects of another.
fn shares_outside_store(service: &ServiceSpec) -> bool {
    service.has_outside_store() && !service.has_stores_in_containers()
}

/// The global records of the fault-free runs that a unit is compared with.
pub(crate) fn fault_free_runs(unit: &Unit, out: &Path) -> Vec<History> {
    finished_runs(crate::run::unit::references::ids_of(unit), out)
}

pub(crate) fn finished_runs(ids: &[String], out: &Path) -> Vec<History> {
    let paths = ids.iter().map(|id| out.join(find_history(out, id)));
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

#[cfg(test)]
mod tests;
