//! Lets the brokers of a plan take turns, if the machine is too small for all of them. Even an idle
//! broker uses the CPU, and a cluster that boots delays the timers of every unit beside it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SetOnce};

use super::SharedState;
use crate::names::pulsar_node::PulsarNode;
use crate::plan::{LeaseKind, ServerKey, Unit};
use crate::servers::pool::Lease;
use crate::servers::pool::broker_session::boot_key;

const NODES_PER_CORE: usize = 3;

/// Without any turn, all brokers boot at the start, and stay until the end.
#[derive(Default)]
pub(super) struct ServerTurns {
    /// By the ids of the units that have not taken theirs.
    by_unit: Mutex<BTreeMap<String, Arc<Turn>>>,
}

/// The time in which one broker or cluster is up. Its units share this, and the last one ends it.
pub(super) struct Turn {
    /// With its boot key. `None` for a dedicated broker, which its unit boots and stops itself.
    broker: Option<(Lease, ServerKey)>,
    /// One permit for each node.
    permits: SetOnce<OwnedSemaphorePermit>,
}

impl ServerTurns {
    /// Single servers come first, and among them those with the most units.
    pub(super) fn schedule(units: &[Unit], cores: usize) -> Self {
        let capacity = cores * NODES_PER_CORE;
        let mut groups = units_by_broker(units);
        let total_nodes: usize = groups.iter().map(|group| node_count(group[0])).sum();
        // The unit of a service waits for its fault-free runs, which can use another broker.
        let has_services = units.iter().any(|unit| unit.state_check().is_some());
        // An existing cluster is not ours to stop.
        let is_external = units.iter().any(|unit| unit.server.cluster_file.is_some());
        if total_nodes <= capacity || has_services || is_external {
            return Self::default();
        }
        groups.sort_by_key(|group| (node_count(group[0]), Reverse(group.len())));
        let mut by_unit = BTreeMap::new();
        let mut queue = Vec::new();
        for group in groups {
            let [lease, _] = group[0].leases();
            let key = (lease.1 != LeaseKind::Own).then(|| boot_key(&lease, units));
            let turn = Arc::new(Turn { broker: Some(lease).zip(key), permits: SetOnce::new() });
            // A cluster that is too large for the machine runs alone.
            queue.push((Arc::downgrade(&turn), node_count(group[0]).min(capacity)));
            by_unit.extend(group.iter().map(|unit| (unit.id.clone(), Arc::clone(&turn))));
        }
        tokio::spawn(grant_in_order(queue, capacity));
        Self { by_unit: Mutex::new(by_unit) }
    }

    /// The brokers that boot only when their turn begins.
    pub(super) fn leases(&self) -> BTreeSet<Lease> {
        self.by_unit
            .lock()
            .values()
            .filter_map(|turn| Some(turn.broker.as_ref()?.0.clone()))
            .collect()
    }

    pub(super) fn take(&self, unit: &Unit) -> Option<Arc<Turn>> {
        self.by_unit.lock().remove(&unit.id)
    }
}

impl Turn {
    /// Waits for the turn, and starts to boot its broker unless that is dedicated.
    pub(super) async fn begin(&self, shared: &SharedState) {
        self.permits.wait().await;
        if let Some((lease, key)) = &self.broker {
            shared.servers.add_as(lease, key.clone());
        }
    }

    pub(super) async fn end(self, shared: &SharedState) {
        if let Some((lease, _)) = &self.broker
            && let Ok(server) = shared.servers.acquire(lease).await
        {
            shared.call_workers.drop_clients_of(&server);
            server.shut_down().await;
        }
    }
}

/// No group is empty. Scripts with a dedicated broker are in none, because they form cohorts.
fn units_by_broker(units: &[Unit]) -> Vec<Vec<&Unit>> {
    let mut groups: BTreeMap<_, Vec<&Unit>> = BTreeMap::new();
    for unit in units {
        let owner = (unit.lease == LeaseKind::Own).then_some(&unit.id);
        if owner.is_none() || unit.script().is_none() {
            groups.entry((&unit.server, unit.lease, owner)).or_default().push(unit);
        }
    }
    groups.into_values().collect()
}

fn node_count(unit: &Unit) -> usize {
    if unit.server.is_pulsar_cluster() {
        PulsarNode::all(unit.server.nodes).count()
    } else {
        unit.server.nodes as usize
    }
}

/// A turn is gone if the run has ended early.
async fn grant_in_order(queue: Vec<(Weak<Turn>, usize)>, capacity: usize) {
    let free = Arc::new(Semaphore::new(capacity));
    for (turn, nodes) in queue {
        let permits = Arc::clone(&free).acquire_many_owned(nodes as u32).await;
        if let (Some(turn), Ok(permits)) = (turn.upgrade(), permits) {
            let _ = turn.permits.set(permits);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::ServerKind;
    use crate::run::testdata;

    /// Units named after their index, on Pulsar servers with these numbers of brokers.
    fn units(servers: &[(u32, LeaseKind)]) -> Vec<Unit> {
        let runs = testdata::unpack("fixtures/testdata/saved-runs/conformance-2.tar.gz");
        let plan = crate::saved::read_plan(&runs.path().join("power")).expect("a plan");
        let on_server = |(index, &(nodes, lease)): (usize, &(u32, LeaseKind))| {
            let server = ServerKey { nodes, ..ServerKey::new(ServerKind::Pulsar, "5.0.2") };
            Unit { id: index.to_string(), server, lease, ..plan.units[0].clone() }
        };
        servers.iter().enumerate().map(on_server).collect()
    }

    #[tokio::test]
    async fn a_cluster_runs_alone_after_the_last_unit_of_each_single_server() {
        use LeaseKind::{Own, Shared};
        let units = units(&[(3, Own), (1, Shared), (1, Shared), (1, Own)]);
        assert!(ServerTurns::schedule(&units, 3).leases().is_empty());
        let mut external = units.clone();
        external[1].server.cluster_file = Some(String::from("cluster.yaml"));
        assert!(ServerTurns::schedule(&external, 2).leases().is_empty());

        let turns = ServerTurns::schedule(&units, 2);
        let mut held = Vec::from_iter(units.iter().filter_map(|unit| turns.take(unit)));
        let cluster = held.remove(0);
        while let Some(turn) = held.pop() {
            turn.permits.wait().await;
            tokio::task::yield_now().await;
            assert!(!cluster.permits.initialized());
        }
        assert_eq!(cluster.permits.wait().await.num_permits(), 6);
    }
}
