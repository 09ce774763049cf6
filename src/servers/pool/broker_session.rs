//! Gives a long session to the Kafka brokers that no unit kills. The short default lets a killed
//! broker return quickly, but on a busy machine it expires, and the broker loses its partitions.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;

use super::{BootResult, Lease, Server, ServerPool};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::restart::ShutdownMode;
use crate::names::ServerKind;
use crate::plan::{LeaseKind, ServerKey, Unit};

const LONG_SESSION: (&str, &str) = ("broker.session.timeout.ms", "20000");
/// Kafka's default. A heartbeat or registration that takes longer than the interval times out.
const SLOW_HEARTBEAT: (&str, &str) = ("broker.heartbeat.interval.ms", "2000");

impl ServerPool {
    /// Starts to boot the unit's dedicated broker, as soon as there is room for it.
    pub(crate) async fn boot_ahead(&self, unit: &Unit) -> Option<OwnedSemaphorePermit> {
        let slot = self.take_dedicated_slot(unit).await;
        if unit.lease == LeaseKind::Own {
            let [lease, _] = unit.leases();
            let task = self.boot_dedicated(&boot_key(&lease, std::slice::from_ref(unit)));
            self.early_brokers.lock().insert(unit.id.clone(), task);
        }
        slot
    }

    /// The broker of the unit's lease, or from 1 on that copy of it. A unit that kills a shared
    /// broker with the long session, which a later stage can plan, gets one with the short session.
    pub(crate) async fn acquire_broker(&self, unit: &Unit, copy: usize) -> BootResult<Arc<Server>> {
        let [lease, _] = unit.leases();
        let needed_key = boot_key(&lease, std::slice::from_ref(unit));
        if unit.lease == LeaseKind::Own {
            let early_task = self.early_brokers.lock().remove(&unit.id);
            return early_task.unwrap_or_else(|| self.boot_dedicated(&needed_key)).wait().await;
        }
        let Some(pooled) = self.boot_task(&lease) else { return self.acquire(&lease).await };
        let key = if may_kill_broker(unit) { &needed_key } else { &pooled.key };
        if copy == 0 && *key == pooled.key {
            return pooled.wait().await;
        }
        self.acquire_copy(key, copy).await
    }
}

/// The key with which the server of a lease boots, if these units are planned.
pub(crate) fn boot_key((key, kind): &Lease, units: &[Unit]) -> ServerKey {
    let is_lone_broker =
        key.kind == ServerKind::Kafka && key.nodes == 1 && key.cluster_file.is_none();
    let mut users = units.iter().filter(|unit| unit.server == *key && unit.lease == *kind);
    // An exclusive broker exists to be taken down, perhaps by a unit of a later stage.
    let may_be_killed = *kind == LeaseKind::Exclusive || users.any(may_kill_broker);
    let mut booted = key.clone();
    if is_lone_broker && !may_be_killed && !key.settings.contains_key(LONG_SESSION.0) {
        for (name, value) in [LONG_SESSION, SLOW_HEARTBEAT] {
            booted.settings.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        }
    }
    booted
}

fn may_kill_broker(unit: &Unit) -> bool {
    !unit.server_wide_steps().is_empty() || unit.faults.iter().any(leaves_session_open)
}

fn leaves_session_open(fault: &FaultSpec) -> bool {
    let is_graceful = matches!(fault, FaultSpec::Swap(swap) if swap.how == ShutdownMode::Stopped);
    fault.takes_down(ServerKind::Kafka) && !is_graceful
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn session(kind: LeaseKind, nodes: u32, configured: Option<&str>) -> Option<String> {
        let (name, _) = LONG_SESSION;
        let settings = BTreeMap::from_iter(configured.map(|ms| (name.to_owned(), ms.to_owned())));
        let pin = String::from("4.3.1");
        let key = ServerKey { settings, nodes, ..ServerKey::new(ServerKind::Kafka, &pin) };
        boot_key(&(key, kind), &[]).settings.remove(name)
    }

    #[test]
    fn only_a_lone_broker_that_stays_up_gets_the_long_session() {
        assert_eq!(session(LeaseKind::Shared, 1, None).as_deref(), Some("20000"));
        assert_eq!(session(LeaseKind::Shared, 1, Some("500")).as_deref(), Some("500"));
        assert_eq!(session(LeaseKind::Exclusive, 1, None), None);
        assert_eq!(session(LeaseKind::Own, 3, None), None);
    }
}
