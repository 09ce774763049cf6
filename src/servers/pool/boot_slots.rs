//! Limits how many brokers boot at once. Each needs a share of the CPU to meet its boot deadline.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::names::ServerKind;
use crate::names::pulsar_node::BOOKIES;
use crate::plan::ServerKey;

const BROKERS_PER_CORE: usize = 2;

#[derive(Clone)]
pub(super) struct BootSlots {
    free: Arc<Semaphore>,
    total: u32,
}

impl BootSlots {
    pub(super) fn for_cores(cores: usize) -> Self {
        let total = cores * BROKERS_PER_CORE;
        Self { free: Arc::new(Semaphore::new(total)), total: total.try_into().unwrap_or(u32::MAX) }
    }

    /// Waits for a slot for each broker and bookie of the server. A database needs none.
    pub(super) async fn reserve(&self, server: &ServerKey) -> Option<SemaphorePermit<'_>> {
        if server.kind == ServerKind::Postgres {
            return None;
        }
        let bookies = if server.is_pulsar_cluster() { BOOKIES } else { 0 };
        // The nodes of a cluster must boot together, even if there are fewer slots.
        let needed = (server.nodes + bookies).min(self.total);
        // The semaphore is never closed.
        self.free.acquire_many(needed).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn server(kind: ServerKind, nodes: u32) -> ServerKey {
        ServerKey { nodes, ..ServerKey::new(kind, "4") }
    }

    fn may_boot(slots: &BootSlots, kind: ServerKind, nodes: u32) -> bool {
        slots.reserve(&server(kind, nodes)).now_or_never().is_some()
    }

    #[tokio::test]
    async fn only_brokers_wait_for_other_brokers() {
        let slots = BootSlots::for_cores(2);
        let _cluster = slots.reserve(&server(ServerKind::Kafka, 3)).await;
        let pulsar = slots.reserve(&server(ServerKind::Pulsar, 1)).await;
        assert!(!may_boot(&slots, ServerKind::Kafka, 1));
        assert!(may_boot(&slots, ServerKind::Postgres, 1));
        drop(pulsar);
        assert!(may_boot(&slots, ServerKind::Kafka, 1));
        assert!(!may_boot(&slots, ServerKind::Kafka, 3));
    }

    #[test]
    fn cluster_boots_on_one_core() {
        assert!(may_boot(&BootSlots::for_cores(1), ServerKind::Kafka, 3));
    }
}
