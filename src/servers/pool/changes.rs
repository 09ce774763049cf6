//! Adds servers to a running pool and removes them, for a run whose units are not known in advance.

use std::collections::BTreeMap;

use super::broker_session::boot_key;
use super::{BootTask, Lease, ServerPool};
use crate::plan::{LeaseKind, ServerKey, Unit};

/// The servers that several units use.
#[derive(Default)]
pub(super) struct Boots {
    pub(super) tasks: BTreeMap<Lease, BootTask>,
    /// Includes the retired ones, so that no container name is used twice.
    count: usize,
}

impl ServerPool {
    pub(super) fn boot_task(&self, lease: &Lease) -> Option<BootTask> {
        self.boots.lock().tasks.get(lease).cloned()
    }

    /// Starts to boot a server, unless the pool has it or it is dedicated.
    pub(crate) fn add(&self, lease: &Lease) {
        self.add_as(lease, lease.0.clone());
    }

    /// The same, with the settings that suit the planned units.
    pub(crate) fn add_for(&self, lease: &Lease, units: &[Unit]) {
        self.add_as(lease, boot_key(lease, units));
    }

    /// The same, with a key from [`boot_key`].
    pub(crate) fn add_as(&self, lease: &Lease, key: ServerKey) {
        let (_, kind) = lease;
        let mut boots = self.boots.lock();
        if *kind != LeaseKind::Own && !boots.tasks.contains_key(lease) {
            let task = self.launcher.spawn(key, boots.count.to_string());
            boots.tasks.insert(lease.clone(), task);
            boots.count += 1;
        }
    }

    /// Saves the logs of a server that no unit uses, and removes it.
    pub(crate) async fn retire(&self, lease: &Lease) {
        let Some(task) = self.boots.lock().tasks.remove(lease) else { return };
        let Ok(server) = task.wait().await else { return };
        for node in &server.nodes {
            self.launcher.logs.save(&node.containers()).await;
        }
        server.remove().await;
    }
}
