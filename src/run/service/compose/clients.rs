//! Identifies the clients in a unit's Compose network. Each has an anchor, and so an address, to
//! itself.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use crate::evidence::event::Process;
use crate::run::unit::context::UnitContext;

#[derive(Default)]
pub(super) struct Clients {
    /// The latest process of the service at each address, including a migration command.
    pub processes: BTreeMap<IpAddr, Process>,
    /// The addresses that have used a proxy or an endpoint.
    pub seen: BTreeSet<IpAddr>,
}

/// The address of an anchor's client. One on the anchor's loopback shares its address.
pub(crate) fn container_address(client: SocketAddr, anchor: IpAddr) -> IpAddr {
    if client.ip().is_loopback() { anchor } else { client.ip() }
}

/// Notes that this address has connected, and returns its process. A dependency has none.
pub(crate) fn identify(context: &UnitContext, address: IpAddr) -> Option<Process> {
    let mut clients = super::of(context)?.clients.lock();
    clients.seen.insert(address);
    clients.processes.get(&address).cloned()
}

/// False for a migration, whose exit is not recorded, and beside which nothing else runs.
pub(crate) fn is_running_worker(context: &UnitContext, process: &Process) -> bool {
    process.belongs_to(context.worker_name(process))
        && context.progress().exit_status(process).is_none()
}
