//! Runs units as they arrive, without a plan of the whole run. Servers boot when a unit first needs
//! them, and they and the call workers stay for later units.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{RwLock, Semaphore};

use super::checkpoint::Checkpoint;
use super::{RunSetup, SharedState, create_folder, planned_unit, shut_down};
use crate::host::containers::server_logs::ServerLogs;
use crate::host::env::EnvError;
use crate::host::progress::ProgressSender;
use crate::plan::{LeaseKind, Unit};
use crate::servers::pool::{Lease, ServerPool};

/// An idle server takes memory and some CPU time, but booting it again takes much more.
const MAX_IDLE_TIME: Duration = Duration::from_secs(90);
/// A server is replaced after this many units in a row could not use it.
const MAX_FAILURES: u32 = 6;

struct ServerUse {
    /// Units share it. Removing the server takes it exclusively.
    lock: Arc<RwLock<()>>,
    /// `None` while the server is not in the pool.
    last_used: Option<Instant>,
    failures: u32,
}

pub(crate) struct Executor {
    shared: Arc<SharedState>,
    logs: ServerLogs,
    next_index: AtomicUsize,
    uses: Mutex<BTreeMap<Lease, ServerUse>>,
}

impl Executor {
    pub(crate) fn new(setup: RunSetup, progress: ProgressSender) -> Result<Self, EnvError> {
        create_folder(&setup.out.join("histories"))?;
        create_folder(&setup.out.join("logs"))?;
        let logs = ServerLogs::in_folder(setup.out.join("logs"));
        let servers = ServerPool::start([], &setup.boot, &progress, logs.clone());
        let costly_slots = Some(Semaphore::new(setup.jobs.max(1)));
        let shared = SharedState::new(setup, servers, progress, false)?;
        let shared = Arc::new(SharedState { costly_slots, ..shared });
        Ok(Self { shared, logs, next_index: AtomicUsize::new(0), uses: Mutex::default() })
    }

    fn with_use<T>(&self, lease: &Lease, access: impl FnOnce(&mut ServerUse) -> T) -> T {
        let unused = || ServerUse { lock: Arc::default(), last_used: None, failures: 0 };
        access(self.uses.lock().entry(lease.clone()).or_insert_with(unused))
    }

    /// Runs a unit with a new id, and returns its entries for a run record.
    pub(crate) async fn run(&self, mut unit: Unit) -> Checkpoint {
        unit.lease = broker_lease(&unit);
        let leases: Vec<Lease> = reusable_leases(&unit).collect();
        let mut guards = Vec::new();
        // Every unit locks the broker first, which prevents deadlocks.
        for lease in &leases {
            let lock = self.with_use(lease, |server| Arc::clone(&server.lock));
            self.remove_if_broken(lease, &lock).await;
            guards.push(lock.read_owned().await);
        }
        if self.shared.is_cancelled() {
            return Checkpoint::default();
        }
        for lease in &leases {
            self.shared.servers.add(lease);
        }
        let index = self.next_index.fetch_add(1, Ordering::Relaxed);
        let task = planned_unit::run(Arc::clone(&self.shared), unit.clone(), index, index + 1);
        tokio::join!(Box::pin(task), self.remove_idle());
        for lease in &leases {
            self.with_use(lease, |server| server.last_used = Some(Instant::now()));
        }
        self.take_entries(&unit)
    }

    fn take_entries(&self, unit: &Unit) -> Checkpoint {
        let mut all = self.shared.checkpoint.lock();
        let mut taken = Checkpoint::default();
        taken.units.extend(all.units.remove_entry(&unit.id));
        for key in unit.used_servers() {
            for version in key.versions() {
                let mut runs = all.servers.iter();
                let newest = runs.rfind(|run| run.kind == key.kind && run.pin == version.pin);
                taken.servers.extend(newest.cloned());
            }
        }
        taken
    }

    /// Takes note of whether a unit that has ended found its broker usable.
    pub(crate) fn note_health(&self, unit: &Unit, is_usable: bool) {
        self.with_use(&(unit.server.clone(), broker_lease(unit)), |server| {
            server.failures = if is_usable { 0 } else { server.failures + 1 };
        });
    }

    async fn remove_if_broken(&self, lease: &Lease, lock: &RwLock<()>) {
        let is_broken = || {
            self.with_use(lease, |server| {
                server.failures >= MAX_FAILURES && server.last_used.is_some()
            })
        };
        if !is_broken() {
            return;
        }
        let _guard = lock.write().await;
        // Another unit may have removed it meanwhile.
        if is_broken() {
            self.remove(lease).await;
        }
    }

    async fn remove_idle(&self) {
        let mut idle = Vec::new();
        for (lease, server) in self.uses.lock().iter() {
            if server.last_used.is_some_and(|time| time.elapsed() > MAX_IDLE_TIME)
                && let Ok(guard) = Arc::clone(&server.lock).try_write_owned()
            {
                idle.push((lease.clone(), guard));
            }
        }
        for (lease, _guard) in idle {
            self.remove(&lease).await;
        }
    }

    /// The caller holds the server's lock exclusively.
    async fn remove(&self, lease: &Lease) {
        if let Ok(server) = self.shared.servers.acquire(lease).await {
            self.shared.call_workers.drop_clients_of(&server);
        }
        self.shared.servers.retire(lease).await;
        self.with_use(lease, |server| {
            server.last_used = None;
            server.failures = 0;
        });
    }

    /// Removes the workers and servers. No call of [`Self::run`] may be in progress.
    pub(crate) async fn shut_down(&self) {
        let SharedState { call_workers, servers, sandboxes, .. } = &*self.shared;
        tokio::join!(
            call_workers.shut_down(),
            shut_down(servers, &self.logs),
            sandboxes.shut_down()
        );
    }
}

/// A cohort that restarts a lone broker gets a second one, so that other units need not wait.
fn broker_lease(unit: &Unit) -> LeaseKind {
    let restarts_lone_broker = unit.server.nodes == 1 && !unit.server_wide_steps().is_empty();
    match unit.lease {
        LeaseKind::Shared if restarts_lone_broker => LeaseKind::Exclusive,
        planned => planned,
    }
}

fn reusable_leases(unit: &Unit) -> impl Iterator<Item = Lease> {
    let reusable = unit.used_leases().filter(|(_, kind)| *kind != LeaseKind::Own);
    reusable.map(|(server, kind)| (server.clone(), kind))
}
