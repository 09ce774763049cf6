//! Tracks which units use each Kafka topic or Pulsar namespace of a broker. Parallel units can
//! share one with an undeclared name, so only the last of them removes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

/// By the port of the broker's proxy.
static LEASES: Mutex<BTreeMap<u16, Arc<AsyncMutex<Leases>>>> = Mutex::new(BTreeMap::new());

/// The tags of the units, by resource.
#[derive(Debug, Default)]
pub(super) struct Leases(BTreeMap<String, BTreeSet<String>>);

/// Keep the guard during a removal, so that no unit starts to use what is being removed.
pub(super) async fn lock(broker_port: u16) -> OwnedMutexGuard<Leases> {
    let leases = {
        let mut by_broker = LEASES.lock();
        Arc::clone(by_broker.entry(broker_port).or_default())
    };
    leases.lock_owned().await
}

impl Leases {
    pub(super) fn take(&mut self, resource: &str, unit: &str) {
        self.0.entry(resource.to_owned()).or_default().insert(unit.to_owned());
    }

    /// Ends a unit's leases, and returns the resources that no other unit uses.
    pub(super) fn release(&mut self, unit: &str) -> Vec<String> {
        let unused = self.0.extract_if(.., |_, units| units.remove(unit) && units.is_empty());
        unused.map(|(resource, _)| resource).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_user_removes_a_resource() {
        let mut leases = Leases::default();
        for (resource, unit) in [("labels", "u1"), ("labels", "u2"), ("audit", "u1")] {
            leases.take(resource, unit);
        }
        assert_eq!(leases.release("u1"), ["audit"]);
        assert_eq!(leases.release("u2"), ["labels"]);
    }
}
